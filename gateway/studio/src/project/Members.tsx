// Shows a member who else reads a restricted project, and anybody who writes a read-only one.
import { useLoad } from "../ui/async.ts";
import { Dialog } from "../ui/Dialog.tsx";
import { projectName } from "../ui/format.ts";
import { Await } from "../ui/states.tsx";
import { entryOf, loadOwnProjects, readersOf } from "./names.ts";

const load = () => loadOwnProjects(true);

export function Members({ project, onClose }: { project: string; onClose: () => void }) {
    const loaded = useLoad(load);
    const entry = entryOf(loaded.data ?? [], project);
    return (
        <Dialog title={`Members of ${projectName(project)}`} onClose={onClose}>
            <Await value={loaded}>
                {() => (
                    <div class="stack">
                        <p>{readersOf(project, entry?.access, entry?.finished)}</p>
                        <ul>
                            {entry?.members?.map(({ id, name, kind, people = [] }) => (
                                <li key={id}>
                                    {kind.endsWith("group") ? name.slice(name.indexOf(":") + 1) : name}{" "}
                                    {kind !== "person" && <span class="badge">{kind.replace("_", " ")}</span>}{" "}
                                    {people.map((person) => person.name).join(", ")}
                                </li>
                            ))}
                        </ul>
                        <p class="muted">An administrator can change the members.</p>
                    </div>
                )}
            </Await>
        </Dialog>
    );
}
