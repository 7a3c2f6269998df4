// The first administrator's one page.
import { useRef, useState } from "preact/hooks";
import { patiently, request } from "../api/client.ts";
import type { ManagedProject, PersonName } from "../api/types.ts";
import { loadPeople, personPath } from "../people/load.ts";
import { isSame, readersOf } from "../project/names.ts";
import { projectName } from "../ui/format.ts";
import { useAction, useLoad } from "../ui/async.ts";
import { SelectField, TextField } from "../ui/fields.tsx";
import { useTypedText } from "../ui/leaving.ts";
import { href, toPage } from "../ui/route.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AccessFields, type Option } from "./AccessFields.tsx";
import { entryIn, invite, setAdministrator, type Invited } from "./api.ts";
import { Links } from "./Invitations.tsx";
import { check, inviteAll, INVITEES_HINT, inviteesOf } from "./invitees.ts";
import { editProjects, groupId, toChange, type ProjectChange, type Sharing } from "./projects.ts";
import { RepositoriesField } from "./RepositoriesField.tsx";

/** The name that `waggle standalone` gives them. */
export const FIRST_ADMINISTRATOR = "Administrator";

/** No sign-in survives a restore, so its first administrator invites the listed people again, and themselves among them. */
export function Restored({ own }: { own: PersonName }) {
    const people = useLoad(loadPeople);
    const [chosen, setChosen] = useState("");
    const [done, setDone] = useState<{ link: string; invited: Invited[] }>();
    const action = useAction();
    const listed =
        people.data?.people.filter(({ id, kind, removed_at }) => id !== own.id && kind === "person" && !removed_at) ??
        [];
    const save = async () => {
        if (!chosen) throw new Error("Choose your name.");
        await setAdministrator(chosen, true);
        const all = [];
        for (const { id, name } of listed) all.push({ id, ...(await patiently(() => invite(name, id))) });
        setDone({
            link: all.find(({ id }) => id === chosen)?.link ?? "",
            invited: all.filter(({ id }) => id !== chosen),
        });
    };
    return (
        <main class="page">
            <h1>Bring your team back</h1>
            <section class="card stack">
                {done ? (
                    <>
                        <Links invited={done.invited} />
                        <p>
                            When you have copied them, <a href={done.link}>continue under your own name</a>. Under
                            People, then remove “{own.name}” and promote the other administrators again.
                        </p>
                    </>
                ) : (
                    <>
                        <p>
                            A restore ends every sign-in and promotion. Say who you are, and everybody gets a new link
                            to their own memory.
                        </p>
                        <SelectField
                            label="Your name"
                            options={Object.fromEntries([
                                ["", "Choose"] as const,
                                ...listed.map(({ id, name }) => [id, name] as const),
                            ])}
                            value={chosen}
                            onChange={setChosen}
                        />
                        <ErrorNotice error={action.error ?? people.error} />
                        <div class="row end">
                            <button
                                type="button"
                                class="primary"
                                aria-disabled={action.busy}
                                onClick={() => action.run(save)}
                            >
                                Invite everybody again
                            </button>
                        </div>
                    </>
                )}
            </section>
        </main>
    );
}

/** Each line keeps its choice while it is corrected, and while lines above it come and go. */
function followLines<T>(choices: (T | undefined)[], before: string[], after: string[]): (T | undefined)[] {
    let atEnd = 0;
    while (atEnd < Math.min(before.length, after.length) && before.at(-1 - atEnd) === after.at(-1 - atEnd)) atEnd++;
    const edited = before.length - atEnd;
    return after.map((line, at) => {
        if (at >= after.length - atEnd) return choices[at + before.length - after.length];
        const same = line.trim() ? before.indexOf(line) : -1;
        if (same >= 0) return choices[same];
        return at < edited ? choices[at] : undefined;
    });
}

/** It only adds to `managed`, the projects that there are. Who reads one of those is changed under its own Settings. */
export function Setup({ own, managed }: { own: PersonName; managed: ManagedProject[] }) {
    const { changed, names } = useWorkspace();
    const [name, setName] = useState(own.name === FIRST_ADMINISTRATOR ? "" : own.name);
    const [lines, setLines] = useState([""]);
    const [colleagues, setColleagues] = useState("");
    const [invited, setInvited] = useState<Invited[]>([]);
    const [isDone, setDone] = useState(false);
    const action = useAction();
    const typed = useTypedText();
    const done = useRef<Invited[]>([]);
    const [chosen, setChosen] = useState<(Sharing | undefined)[]>([]);
    const setText = (text: string) => {
        setChosen(followLines(chosen, lines, text.split("\n")));
        setLines(text.split("\n"));
    };
    const listed = managed.filter((project) => project.listed);
    const projects = lines
        .map((line, at) => ({ ...entryIn(line), at, sharing: chosen[at] ?? { access: "open", members: [own.id] } }))
        .filter((project) => project.name && !listed.some((other) => isSame(other.name, project.name)));
    const invitees = inviteesOf(colleagues);
    const groups = new Map(invitees.flatMap((invitee) => invitee.groups).map((group) => [groupId(group), group]));
    // Colleagues have no IDs yet, and the server also finds a member by name.
    const candidates: Option[] = [
        { id: own.id, name: name || "You" },
        ...[...groups].map(([id, group]) => ({ id, name: group, note: "group" })),
        ...invitees.map((invitee) => ({ id: invitee.name, name: invitee.name })),
    ];
    const save = async () => {
        const others = names.filter(
            ({ id, name: known }) => id !== own.id && !done.current.some((one) => one.name === known),
        );
        check(invitees, [name, ...others.map((other) => other.name)]);
        const twice = projects.find(
            (project) => projects.find((other) => isSame(other.name, project.name)) !== project,
        );
        if (twice) throw new Error(`“${twice.name}” is on the list twice.`);
        const limited = projects.filter(({ sharing }) => sharing.access !== "open");
        const membersOf = ({ members }: Sharing) => members.filter((id) => candidates.some((one) => one.id === id));
        const empty = limited.find(({ sharing }) => !membersOf(sharing).length);
        if (empty) throw new Error(`Choose at least one member of ${empty.name}.`);
        // The colleagues do not exist yet, so a project is first the administrator's alone. No failure can then leave it open.
        const changes: ProjectChange[] = [];
        for (const project of projects) {
            const { description, sharing } = project;
            changes.push({ action: "add", name: project.name });
            if (description) changes.push({ action: "describe", name: project.name, description });
            if (sharing.access !== "open") changes.push(toChange(project.name, { ...sharing, members: [own.id] }));
        }
        for (const { name: project, description } of lines.map(entryIn)) {
            const known = listed.find((other) => isSame(other.name, project));
            if (known && description) changes.push({ action: "describe", name: known.name, description });
        }
        if (changes.length) await editProjects(changes);
        await request("PATCH", personPath(own.id), { body: { name } });
        await inviteAll(invitees, done.current, setInvited);
        const members = limited.map((project) =>
            toChange(project.name, { ...project.sharing, members: membersOf(project.sharing) }),
        );
        if (members.length) await patiently(() => editProjects(members));
        setDone(true);
        changed("Your team is set up.");
    };
    return (
        <main class="page">
            <h1>Set up your team</h1>
            {!isDone && (
                <form
                    class="card stack"
                    onInput={typed.onInput}
                    onSubmit={(event) => {
                        event.preventDefault();
                        action.run(() => typed.whileSaving(save));
                    }}
                >
                    <TextField label="Your name" value={name} onChange={setName} required autofocus />
                    {listed.length > 0 && (
                        <ul aria-label="Listed projects">
                            {listed.map((project) => (
                                <li key={project.name}>
                                    <a href={href(toPage("project", project.name))}>{projectName(project.name)}</a> is
                                    listed. {readersOf(project.name, project.access)}
                                </li>
                            ))}
                        </ul>
                    )}
                    <RepositoriesField value={lines.join("\n")} onChange={setText} required={!listed.length} />
                    <TextField
                        label="Colleagues"
                        hint={`${INVITEES_HINT} You can invite more under People.`}
                        rows={3}
                        value={colleagues}
                        onChange={setColleagues}
                    />
                    <div class="columns">
                        {projects.map(
                            ({ name: project, at, sharing }) =>
                                project !== "*" && (
                                    <div key={at} class="stack">
                                        <AccessFields
                                            project={project}
                                            value={sharing}
                                            candidates={candidates}
                                            onChange={(next) =>
                                                setChosen(lines.map((_, line) => (line === at ? next : chosen[line])))
                                            }
                                        />
                                    </div>
                                ),
                        )}
                    </div>
                    <ErrorNotice error={action.error} />
                    <div class="row end">
                        <button class="primary" aria-disabled={action.busy}>
                            Save and invite
                        </button>
                    </div>
                </form>
            )}
            {invited.length > 0 && (
                <section class="card stack">
                    <h2>Invitations</h2>
                    <Links invited={invited} />
                </section>
            )}
            {isDone && (
                <p>
                    {invited.length ? "When you have copied the links, " : "Next, "}
                    <a href={href(toPage("home"))}>connect your own app</a>.
                </p>
            )}
        </main>
    );
}
