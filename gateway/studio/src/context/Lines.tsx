// Lines that an agent is given, each with who said it, its evidence and the ways to change it.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { Conversation } from "../inspector/Conversation.tsx";
import { EditMemory } from "../inspector/EditMemory.tsx";
import { Evidence } from "../inspector/Evidence.tsx";
import { Author } from "../ui/Author.tsx";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { applyEverywhere, headOf, sectionsOf, setPinned, toMarkdown, type Context, type Line } from "./load.ts";

const ORIGINS: Record<string, string> = {
    explicit: "Stored or confirmed on purpose",
    curated: "Written by the curator",
    extracted: "Stated in a conversation",
    turn: "From an earlier conversation",
};

export function Sections({ project, page, empty }: { project: string; page: Context; empty: ComponentChildren }) {
    const suggestions = page.others?.filter((line) => line.suggested) ?? [];
    const others = page.others?.filter((line) => !line.suggested) ?? [];
    return (
        <>
            {sectionsOf(page).map(({ title, lines }) => (
                <div key={title}>
                    <h3>{title}</h3>
                    <Lines lines={lines} />
                </div>
            ))}
            {page.lines.length ? (
                <a
                    download="project-page.md"
                    href={`data:text/markdown;charset=utf-8,${encodeURIComponent(toMarkdown(project, page))}`}
                >
                    Export as Markdown
                </a>
            ) : (
                empty
            )}
            {suggestions.length > 0 && (
                <details>
                    <summary>Suggestions from conversations ({suggestions.length})</summary>
                    <Lines lines={suggestions} />
                </details>
            )}
            {others.length > 0 && (
                <details>
                    <summary>Not on the page, but found by search ({others.length})</summary>
                    <Lines lines={others} />
                </details>
            )}
        </>
    );
}

export function Lines({ lines }: { lines: Line[] }) {
    return (
        <ul class="lines">
            {lines.map((line) => (
                <Item key={line.node_id ?? line.text} line={line} />
            ))}
        </ul>
    );
}

/** A line names only other people than its reader, and for a note, who said it. */
function Byline({ line }: { line: Line }) {
    const { date, labels } = headOf(line);
    const speaker = labels.find((label) => label.startsWith("by "))?.slice(3);
    return (
        <span class="badges">
            <span>
                {date} · by{" "}
                {speaker ? (
                    <Author id={speaker} />
                ) : line.origin === "curated" ? (
                    <Author id={line.author} person={line.person} />
                ) : (
                    "you"
                )}
            </span>
            {labels
                .filter((label) => !label.startsWith("by "))
                .map((label) => (
                    <span class="badge">{label}</span>
                ))}
            {line.everywhere && <span class="badge">every repository</span>}
            {line.branch && <span class="badge">branch {line.branch}</span>}
            <span>{ORIGINS[line.origin]}</span>
        </span>
    );
}

function Item({ line }: { line: Line }) {
    const { content, node_id: memoryId, turn, pinned } = line;
    const { canWrite, changed } = useWorkspace();
    const action = useWrite();
    const [opened, setOpened] = useState<{ view: "edit" | "evidence" | "everywhere"; memory: FullMemory }>();
    const [reading, setReading] = useState(false);
    const close = () => setOpened(undefined);
    const open = (view: "edit" | "evidence" | "everywhere") => async (id: string) =>
        setOpened({ view, memory: await request<FullMemory>("GET", memoryPath(id)) });
    const togglePin = async (id: string) => {
        await setPinned(id, !pinned);
        changed(pinned ? "Line unpinned." : "Line pinned. No agent or curator will change it.");
    };
    const confirm = async (id: string) => {
        await request("PATCH", memoryPath(id), { body: { confirm: true } });
        changed("The suggestion is now a line of the page.");
    };
    const retire = async (id: string) => {
        await request("PATCH", memoryPath(id), { body: { valid_to: "now" } });
        changed("Memory retired. To reopen it, clear its end date.");
    };
    const spread = async (memory: FullMemory) => {
        await applyEverywhere(line, memory);
        close();
        changed("The line now applies to every repository.");
    };
    const button = (title: string, work: (id: string) => Promise<void>) =>
        memoryId && (
            <button
                type="button"
                class="small quiet"
                aria-disabled={action.busy}
                onClick={() => action.run(() => work(memoryId))}
            >
                {title}
            </button>
        );
    return (
        <li>
            <div>
                <p>{content}</p>
                <Byline line={line} />
                <ErrorNotice error={action.error} />
            </div>
            <span class="actions">
                {canWrite && line.suggested && button("Confirm", confirm)}
                {button("Evidence", open("evidence"))}
                {canWrite && button("Correct", open("edit"))}
                {canWrite && button(pinned ? "Unpin" : "Pin", togglePin)}
                {canWrite && button(line.suggested ? "Dismiss" : "Retire", retire)}
                {canWrite && !line.everywhere && button("Apply everywhere", open("everywhere"))}
                {turn && (
                    <button type="button" class="small quiet" onClick={() => setReading(true)}>
                        Open turn
                    </button>
                )}
            </span>
            {opened?.view === "edit" && <EditMemory memory={opened.memory} onClose={close} />}
            {opened?.view === "evidence" && (
                <Dialog title="Evidence" onClose={close}>
                    <p class="text">{opened.memory.content}</p>
                    <Byline line={line} />
                    <Evidence memory={opened.memory} />
                </Dialog>
            )}
            {opened?.view === "everywhere" && (
                <FormDialog
                    title="Apply to every repository?"
                    submit="Apply"
                    onSubmit={() => spread(opened.memory)}
                    onClose={close}
                >
                    <p class="turn text">{opened.memory.content}</p>
                    <p>
                        Every colleague’s agent then reads it, in your name. The line of this project is retired, and
                        keeps its evidence.
                    </p>
                </FormDialog>
            )}
            {turn && reading && (
                <Conversation
                    turn={{ ...turn, transcript_id: turn.turn_id }}
                    spans={[]}
                    onClose={() => setReading(false)}
                />
            )}
        </li>
    );
}
