// The page that every agent of a repository reads first, as a document.
import { useCallback, useState } from "preact/hooks";
import { Sections } from "../context/Lines.tsx";
import { EVERYWHERE, loadPage } from "../context/load.ts";
import { ConnectCommands } from "../team/Invitations.tsx";
import { RenameRepository } from "../team/Repositories.tsx";
import { useLoad, type Loaded } from "../ui/async.ts";
import { projectName } from "../ui/format.ts";
import { Icon } from "../ui/Icon.tsx";
import { href } from "../ui/route.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AddLine } from "./AddLine.tsx";

const OTHERS_SHOWN = 8;

/** `recent` has the projects, the last used first. Without a choice, the page is that of the first shared one. */
export function Project({ recent }: { recent: Loaded<string[]> }) {
    const { project: chosen } = useWorkspace();
    return (
        <main class="page">
            <Await value={recent}>
                {(all) => {
                    const shared = all.filter((name) => name && projectName(name) === name);
                    const project = chosen || (shared[0] ?? "");
                    return (
                        <Document key={project} project={project} others={shared.filter((name) => name !== project)} />
                    );
                }}
            </Await>
        </main>
    );
}

function Document({ project, others }: { project: string; others: string[] }) {
    const { revision, canWrite, team } = useWorkspace();
    const page = useLoad(
        useCallback(() => loadPage(project || EVERYWHERE), [project]),
        revision,
    );
    const [dialog, setDialog] = useState<"add" | "rename">();
    const close = () => setDialog(undefined);
    return (
        <>
            <div class="row between">
                <div>
                    <h1>{projectName(project) || "Every repository"}</h1>
                    <p class="muted">Agents read this page at the start of each conversation.</p>
                </div>
                <div class="row">
                    {team && project && projectName(project) === project && (
                        <button type="button" onClick={() => setDialog("rename")}>
                            Repository renamed
                        </button>
                    )}
                    {canWrite && (
                        <button type="button" class="primary" onClick={() => setDialog("add")}>
                            <Icon name="plus" /> Add a line
                        </button>
                    )}
                </div>
            </div>
            <section class="card stack document" aria-label="Project page">
                <Await value={page}>
                    {(found) => <Sections project={project} page={found} empty={<HowToFill />} />}
                </Await>
            </section>
            {others.length > 0 && (
                <p class="row muted">
                    Other projects:
                    {others.slice(0, OTHERS_SHOWN).map((name) => (
                        <a key={name} href={href({ project: name })}>
                            {name}
                        </a>
                    ))}
                </p>
            )}
            {dialog === "add" && <AddLine project={project} onClose={close} />}
            {dialog === "rename" && <RenameRepository project={project} onClose={close} />}
        </>
    );
}

function HowToFill() {
    return (
        <>
            <h2>This page is still empty</h2>
            <p>Add a rule here, or connect your coding clients and correct them as you work:</p>
            <ConnectCommands />
            <p>
                If you let your client curate when <code>connect</code> asks, it turns corrections, traps and decisions
                into lines. To start from your existing logs, run <code>waggle import --find-logs</code> and then{" "}
                <code>waggle curate</code>.
            </p>
        </>
    );
}
