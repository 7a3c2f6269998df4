import { useState } from "preact/hooks";
import { EVERYWHERE } from "../context/load.ts";
import { Dialog } from "../ui/Dialog.tsx";
import { projectName } from "../ui/format.ts";
import { navigate, toPage } from "../ui/route.ts";
import { useWorkspace } from "../workspace.ts";
import { distinct, isEndUser, isPersonal, isRepository, isShared, keyOf, partsOf } from "./names.ts";

const SHOWN_PER_GROUP = 30;
const PURPOSES: Record<string, string> = {
    "": "Search and browse everything",
    [EVERYWHERE]: "The notes that hold in every project",
};

interface Props {
    /** Empty for all projects. */
    chosen: string;
    projects: string[];
}

/** Narrows the page to one project. */
export function ProjectPicker({ chosen, projects }: Props) {
    const [isOpen, setOpen] = useState(false);
    const name = partsOf(chosen).name || "All projects";
    return (
        <>
            <button
                type="button"
                class="picker"
                aria-label={`Project: ${name}`}
                aria-haspopup="dialog"
                title={projectName(chosen)}
                onClick={() => setOpen(true)}
            >
                <span>{name}</span>
            </button>
            {isOpen && <Choices chosen={chosen} projects={projects} onClose={() => setOpen(false)} />}
        </>
    );
}

function moveFocus(event: KeyboardEvent & { currentTarget: HTMLElement }): void {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    const stops = [...event.currentTarget.querySelectorAll<HTMLElement>("input, button")];
    stops[stops.findIndex((stop) => stop === document.activeElement) + step]?.focus();
}

/** With `opens`, a choice leads to the project's own view. */
export function Choices({ chosen, projects, opens, onClose }: Props & { opens?: boolean; onClose: () => void }) {
    const [text, setText] = useState("");
    const typed = text.trim();
    const has = (name: string) => name.toLowerCase().includes(typed.toLowerCase());
    const titleOf = (project: string) => partsOf(project).name || "All projects";
    const finished = new Set(useWorkspace().projects.flatMap((one) => (one.finished ? keyOf(one.name) : [])));
    const isFinished = (project: string) => finished.has(keyOf(project));
    const matching = distinct(["", ...projects, chosen])
        .filter((project) => has(titleOf(project)) || has(projectName(project)) || (isShared(project) && has(project)))
        .toSorted((a, b) => Number(has(titleOf(b))) - Number(has(titleOf(a))));
    const groups = Object.entries({
        Everything: matching.filter((project) => !project || project === EVERYWHERE),
        Projects: matching.filter((project) => isShared(project) && !isRepository(project) && !isFinished(project)),
        Repositories: matching.filter((project) => isRepository(project) && !isFinished(project)),
        Finished: matching.filter(isFinished),
        "Only you": matching.filter(isPersonal),
        "End users": matching.filter((project) => isEndUser(project) && !isPersonal(project)),
        // The list has the projects that were used last.
        "Not listed": typed && !matching.length ? [typed] : [],
    }).filter(([, members]) => members.length);
    const choose = (project = "") => {
        navigate(opens ? toPage("project", project) : { project, memory: "", link: "", session: "", turn: "" });
        onClose();
    };
    return (
        <Dialog title="Choose a project" onClose={onClose}>
            <form
                class="stack"
                onKeyDown={moveFocus}
                onSubmit={(event) => {
                    event.preventDefault();
                    choose(groups[0]?.[1][0]);
                }}
            >
                <input
                    aria-label="Find a project"
                    placeholder="Find a project by name"
                    value={text}
                    onInput={(event) => setText(event.currentTarget.value)}
                    autofocus
                />
                <div class="options">
                    {groups.map(([title, members]) => (
                        <section key={title} aria-label={title}>
                            <h3>{title}</h3>
                            {members.slice(0, SHOWN_PER_GROUP).map((project) => (
                                <button
                                    key={project}
                                    type="button"
                                    aria-current={project === chosen}
                                    onClick={() => choose(project)}
                                >
                                    {titleOf(project)} <small>{PURPOSES[project] ?? partsOf(project).place}</small>
                                </button>
                            ))}
                            {members.length > SHOWN_PER_GROUP && (
                                <small>Type a name to find the other {members.length - SHOWN_PER_GROUP}.</small>
                            )}
                        </section>
                    ))}
                </div>
            </form>
        </Dialog>
    );
}
