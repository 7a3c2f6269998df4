// The first administrator's one page.
import { useRef, useState } from "preact/hooks";
import { patiently, request } from "../api/client.ts";
import type { PersonName } from "../api/types.ts";
import { loadPeople, personPath } from "../people/load.ts";
import { useAction, useLoad } from "../ui/async.ts";
import { SelectField, TextField } from "../ui/fields.tsx";
import { href, toPage } from "../ui/route.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AccessFields, type Option } from "./AccessFields.tsx";
import { entriesOf, invite, setAdministrator, useSaveRepositories, type Invited } from "./api.ts";
import { Links } from "./Invitations.tsx";
import { check, inviteAll, INVITEES_HINT, inviteesOf } from "./invitees.ts";
import { changeMembers, groupId, type Sharing } from "./projects.ts";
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

export function Setup({ own }: { own: PersonName }) {
    const { changed } = useWorkspace();
    const [name, setName] = useState(own.name === FIRST_ADMINISTRATOR ? "" : own.name);
    const [repositories, setText] = useState("");
    const [colleagues, setColleagues] = useState("");
    const [invited, setInvited] = useState<Invited[]>([]);
    const [isDone, setDone] = useState(false);
    const action = useAction();
    const saveRepositories = useSaveRepositories();
    const done = useRef<Invited[]>([]);
    const [chosen, setChosen] = useState(new Map<string, Sharing>());
    const projects = (entriesOf(repositories).repositories ?? []).filter((project) => project !== "*");
    const sharingOf = (project: string): Sharing => chosen.get(project) ?? { access: "open", members: [own.id] };
    const invitees = inviteesOf(colleagues);
    const groups = new Map(invitees.flatMap((invitee) => invitee.groups).map((group) => [groupId(group), group]));
    // Colleagues have no IDs yet, and the server also finds a member by name.
    const candidates: Option[] = [
        { id: own.id, name: name || "You" },
        ...[...groups].map(([id, group]) => ({ id, name: group, note: "group" })),
        ...invitees.map((invitee) => ({ id: invitee.name, name: invitee.name })),
    ];
    const save = async () => {
        check(invitees, [name]);
        const limited = projects.filter((project) => sharingOf(project).access !== "open");
        const membersOf = (project: string) =>
            sharingOf(project).members.filter((id) => candidates.some((one) => one.id === id));
        const empty = limited.find((project) => !membersOf(project).length);
        if (empty) throw new Error(`Choose at least one member of ${empty}.`);
        await saveRepositories(entriesOf(repositories));
        await request("PATCH", personPath(own.id), { body: { name } });
        await inviteAll(invitees, done.current, setInvited);
        for (const project of limited) {
            const everybody_reads = sharingOf(project).access === "read_only";
            await patiently(() => changeMembers({ name: project, members: membersOf(project), everybody_reads }));
        }
        setDone(true);
        changed("Your team is set up.");
    };
    return (
        <main class="page">
            <h1>Set up your team</h1>
            {!isDone && (
                <form
                    class="card stack"
                    onSubmit={(event) => {
                        event.preventDefault();
                        action.run(save);
                    }}
                >
                    <TextField label="Your name" value={name} onChange={setName} required autofocus />
                    <RepositoriesField value={repositories} onChange={setText} required />
                    <TextField
                        label="Colleagues"
                        hint={`${INVITEES_HINT} You can invite more under People.`}
                        rows={3}
                        value={colleagues}
                        onChange={setColleagues}
                    />
                    <div class="columns">
                        {projects.map((project) => (
                            <div key={project} class="stack">
                                <AccessFields
                                    project={project}
                                    value={sharingOf(project)}
                                    candidates={candidates}
                                    onChange={(sharing) => setChosen(new Map(chosen).set(project, sharing))}
                                />
                            </div>
                        ))}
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
                    When you have copied the links, <a href={href(toPage("home"))}>connect your own app</a>.
                </p>
            )}
        </main>
    );
}
