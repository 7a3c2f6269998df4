// Creates a project, or changes its description and who has access.
import { useCallback, useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { ManagedProject, Person } from "../api/types.ts";
import { loadPeople } from "../people/load.ts";
import { keyOf } from "../project/names.ts";
import { useLoad } from "../ui/async.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { navigate, toPage } from "../ui/route.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AccessFields, type Option } from "./AccessFields.tsx";
import { repositoryName } from "./api.ts";
import { consequencesOf, describe, groupId, loadManaged, share, type Access, type Sharing } from "./projects.ts";

async function load(name?: string) {
    const [project] = name ? await loadManaged(name) : [];
    return { project, people: (await loadPeople()).people };
}

/** Groups, people and services, and the members that are none of those any more. */
function candidatesOf(people: Person[], project?: ManagedProject): Option[] {
    const active = people.filter(({ removed_at }) => !removed_at);
    const options = new Map<string, Option>();
    for (const name of active.flatMap(({ groups }) => groups).sort())
        options.set(groupId(name), { id: groupId(name), name, note: "group" });
    for (const { id, name, kind } of active) options.set(id, { id, name, note: kind === "person" ? undefined : kind });
    for (const { id, name } of project?.members ?? []) if (!options.has(id)) options.set(id, { id, name });
    return [...options.values()];
}

/** Without `project`, it creates one. */
export function ProjectSettings({ project, onClose }: { project?: string; onClose: () => void }) {
    const loaded = useLoad(useCallback(() => load(project), [project]));
    const title = project ? `Settings of ${project}` : "New project";
    if (loaded.data) return <Form title={title} {...loaded.data} onClose={onClose} />;
    return (
        <Dialog title={title} onClose={onClose}>
            <Await value={loaded}>{() => null}</Await>
        </Dialog>
    );
}

interface Props {
    title: string;
    project?: ManagedProject;
    people: Person[];
    onClose: () => void;
}

function Form({ title, project, people, onClose }: Props) {
    const { own, projects, changed } = useWorkspace();
    const wasOpen = !project || project.access === "open";
    const members = project?.members.map(({ id }) => id) ?? [];
    const before: Sharing = {
        access: (project?.access ?? "open") as Access,
        members: wasOpen && own ? [own.id] : members,
    };
    const [typed, setName] = useState(project?.name ?? "");
    const [description, setDescription] = useState(project?.description ?? "");
    const [sharing, setSharing] = useState(before);
    const [warned, setWarned] = useState<string[]>([]);
    const save = async () => {
        const name = project?.name ?? repositoryName(typed);
        if (!project) {
            const taken = [...projects, ...(await loadManaged())].some((other) => keyOf(other.name) === keyOf(name));
            if (taken) throw new Error(`“${name}” exists already. Open it, and choose Settings.`);
        }
        if (sharing.access !== "open" && !sharing.members.length) throw new Error("Choose at least one member.");
        const isShared = sharing.access === before.access && (wasOpen || sharing.members.join() === members.join());
        if (!isShared) {
            // A project that has only had the members of the one above it gets all of its own.
            const known = project?.members_of ? [] : members;
            const consequences = consequencesOf(await share(name, sharing, known, true));
            if (consequences.length && consequences.join() !== warned.join()) {
                setWarned(consequences);
                return;
            }
            // Before it is listed, so that a new project is never open.
            await share(name, sharing, known);
        }
        if (project?.suspended && sharing.access !== "open")
            await request("POST", "api/admin/projects/confirm", { body: { name } });
        if (!project?.listed || description !== (project.description ?? "")) await describe(name, description.trim());
        onClose();
        if (!project) navigate(toPage("project", name));
        changed(project ? `Saved ${name}.` : `Created ${name}.`);
    };
    const change = (next: Sharing) => {
        setSharing(next);
        setWarned([]);
    };
    const verb = project ? "Save" : "Create";
    return (
        <FormDialog title={title} submit={warned.length ? `${verb} anyway` : verb} onSubmit={save} onClose={onClose}>
            {!project && (
                <TextField label="Name" placeholder="sales" value={typed} onChange={setName} required autofocus />
            )}
            <TextField
                label="Description"
                hint="Tells assistants what belongs here."
                value={description}
                onChange={setDescription}
            />
            {project?.members_of && (
                <p class="notice">It has the members of “{project.members_of}”, whose limits also hold here.</p>
            )}
            {project?.suspended && (
                <p class="notice">These members come from a backup, and have no access until you save.</p>
            )}
            <AccessFields value={sharing} candidates={candidatesOf(people, project)} onChange={change} />
            {warned.length > 0 && (
                <p class="notice" role="alert">
                    {warned.join(" ")}
                </p>
            )}
        </FormDialog>
    );
}
