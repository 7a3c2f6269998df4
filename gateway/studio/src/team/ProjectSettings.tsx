// Creates a project, or changes its name, its description and who has access.
import { useCallback, useState } from "preact/hooks";
import type { ManagedProject, Person } from "../api/types.ts";
import { loadPeople } from "../people/load.ts";
import { isSame } from "../project/names.ts";
import { useLoad } from "../ui/async.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { projectName } from "../ui/format.ts";
import { navigate, toPage } from "../ui/route.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AccessFields, type Option } from "./AccessFields.tsx";
import { loadTeam, repositoryName } from "./api.ts";
import { EndProject, type Step } from "./EndProject.tsx";
import {
    consequencesOf,
    editProjects,
    groupId,
    loadManaged,
    toChange,
    type Access,
    type ProjectChange,
    type Sharing,
} from "./projects.ts";

async function load(name?: string) {
    const [project] = name ? await loadManaged(name) : [];
    return { project, people: (await loadPeople()).people, list: (await loadTeam())?.repositories };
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

/** Without `project`, it creates one, for which `proposed` is the name. */
export function ProjectSettings({
    project,
    proposed,
    onClose,
}: Pick<Props, "proposed" | "onClose"> & { project?: string }) {
    const loaded = useLoad(useCallback(() => load(project), [project]));
    const title = project ? `Settings of ${projectName(project)}` : "New project";
    if (loaded.data) return <Form title={title} proposed={proposed} {...loaded.data} onClose={onClose} />;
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
    list?: string[];
    proposed?: string;
    onClose: () => void;
}

function Form({ title, project, people, list, proposed, onClose }: Props) {
    const { own, projects, changed } = useWorkspace();
    const wasOpen = !project || project.access === "open";
    const members = project?.members.map(({ id }) => id) ?? [];
    const before: Sharing = {
        access: (project?.access ?? "open") as Access,
        members: wasOpen && own ? [own.id] : members,
    };
    const shown = project?.shown_name ?? project?.name ?? "";
    const [typed, setName] = useState(proposed ?? shown);
    const [step, setStep] = useState<Step>();
    const [description, setDescription] = useState(project?.description ?? "");
    const [sharing, setSharing] = useState(before);
    const [warned, setWarned] = useState<string[]>([]);
    const newName = typed === shown ? shown : repositoryName(typed);
    const name = project?.name ?? newName;
    const changesOf = () => {
        const changes: ProjectChange[] = [];
        if (list && !project?.listed && !project?.finished) changes.push({ action: "add", name });
        const isUnchanged = sharing.access === before.access && (wasOpen || sharing.members.join() === members.join());
        // A new project below another would otherwise gain whoever is added to that one.
        if (!isUnchanged) changes.push(toChange(name, sharing, project && members));
        if (project?.suspended && !project.members_of && sharing.access !== "open")
            changes.push({ action: "confirm", name });
        if (description !== (project?.description ?? "")) changes.push({ action: "describe", name, description });
        if (project && newName !== shown) changes.push({ action: "rename", name, new_name: newName });
        return changes;
    };
    const save = async () => {
        if (newName.startsWith(".")) throw new Error("A name that starts with a dot is reserved. Choose another.");
        if (!project) {
            const taken = [...projects, ...(await loadManaged())].some((other) => isSame(other.name, name));
            if (taken) throw new Error(`“${name}” exists already. Open it, and choose Settings.`);
        }
        const lacksMembers = sharing.access !== "open" && !sharing.members.length;
        if (lacksMembers && (wasOpen || members.length)) throw new Error("Choose at least one member.");
        const changes = changesOf();
        const consequences = consequencesOf(await editProjects(changes, true));
        if (consequences.length && consequences.join() !== warned.join()) {
            setWarned(consequences);
            return;
        }
        await editProjects(changes);
        onClose();
        if (!project && !proposed) navigate(toPage("project", name));
        changed(project ? `Saved ${newName}.` : `Created ${name}.`);
    };
    const change = (next: Sharing) => {
        setSharing(next);
        setWarned([]);
    };
    if (step) return <EndProject name={name} step={step} onClose={onClose} />;
    const steps: Step[] = [project?.finished ? "Resume" : "Finish"];
    // Off the list, the notes of members would become personal.
    if (wasOpen && list?.some((entry) => isSame(entry, name))) steps.push("Remove");
    const verb = project ? "Save" : "Create";
    return (
        <FormDialog title={title} submit={warned.length ? `${verb} anyway` : verb} onSubmit={save} onClose={onClose}>
            <TextField
                label="Name"
                placeholder="sales"
                hint={project && "After a rename, earlier names keep working."}
                value={typed}
                onChange={setName}
                required
                autofocus={!project}
            />
            <TextField
                label="Description"
                hint="Tells assistants what belongs here."
                value={description}
                onChange={setDescription}
            />
            {project?.members_of && (
                <p class="notice">It has the members of “{project.members_of}”, and gets whoever is added there.</p>
            )}
            {project?.inherits_from && (
                <p class="notice">Whoever is added to “{project.inherits_from}” is added here too.</p>
            )}
            {project?.decided_by && (
                <p class="notice">
                    The site {project.decided_by} decides about this project. Your changes hold only at this site.
                </p>
            )}
            {project?.suspended && (
                <p class="notice">These members come from a backup, and have no access until you save.</p>
            )}
            <AccessFields value={sharing} candidates={candidatesOf(people, project)} onChange={change} />
            {project && (
                <div class="row">
                    {steps.map((one) => (
                        <button key={one} type="button" onClick={() => setStep(one)}>
                            {one} project
                        </button>
                    ))}
                </div>
            )}
            {warned.length > 0 && (
                <p class="notice" role="alert">
                    {warned.join(" ")}
                </p>
            )}
        </FormDialog>
    );
}
