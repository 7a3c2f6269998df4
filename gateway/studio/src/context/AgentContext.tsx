// What hooks give a model: the briefing at the start of a conversation, and the context for one prompt.
import { useCallback, useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { Conversation } from "../inspector/Conversation.tsx";
import { EditMemory } from "../inspector/EditMemory.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { Await, Empty, ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { headOf, loadPage, loadRecall, sectionsOf, setPinned, toMarkdown, type Context, type Line } from "./load.ts";

const ORIGINS: Record<string, string> = {
    explicit: "Stored or confirmed on purpose",
    curated: "Written by the curator",
    extracted: "Stated in a conversation",
    turn: "From an earlier conversation",
};

export function AgentContext() {
    const { project, revision } = useWorkspace();
    const [typed, setTyped] = useState("");
    const [prompt, setPrompt] = useState("");
    const briefing = useLoad(
        useCallback(() => loadPage(project), [project]),
        revision,
    );
    const recall = useLoad(
        useCallback(async () => (prompt ? loadRecall(project, prompt) : undefined), [project, prompt]),
        revision,
    );
    return (
        <main class="page">
            <h1>What agents see</h1>
            {!project && <p class="notice">Hooks work in one project. Choose it at the top to see what they get.</p>}
            <section class="card stack" aria-labelledby="recall">
                <h2 id="recall">With each prompt</h2>
                <form
                    class="row"
                    onSubmit={(event) => {
                        event.preventDefault();
                        setPrompt(typed.trim());
                    }}
                >
                    <input
                        class="search"
                        aria-label="Prompt"
                        placeholder="Type a prompt, as you would to an agent"
                        onInput={(event) => setTyped(event.currentTarget.value)}
                    />
                    <button class="primary">Show context</button>
                </form>
                {prompt && (
                    <Await value={recall}>
                        {(found) =>
                            found?.lines.length ? (
                                <Lines lines={found.lines} />
                            ) : (
                                <Empty title="Nothing is added to this prompt" />
                            )
                        }
                    </Await>
                )}
            </section>
            <section class="card stack" aria-labelledby="briefing">
                <h2 id="briefing">At the start of a conversation</h2>
                <Await value={briefing}>{(page) => <ProjectPage page={page} />}</Await>
            </section>
        </main>
    );
}

function ProjectPage({ page }: { page: Context }) {
    const { project } = useWorkspace();
    return (
        <>
            {sectionsOf(page).map(({ title, lines }) => (
                <div key={title}>
                    <h3 class="muted">{title}</h3>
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
                <Empty title="The briefing is empty" />
            )}
            {page.others && (
                <details>
                    <summary>Not on the page, but found by search ({page.others.length})</summary>
                    <Lines lines={page.others} />
                </details>
            )}
        </>
    );
}

function Lines({ lines }: { lines: Line[] }) {
    return (
        <ul class="lines">
            {lines.map((line) => (
                <Item key={line.node_id ?? line.text} line={line} />
            ))}
        </ul>
    );
}

function Item({ line }: { line: Line }) {
    const { content, node_id: memoryId, turn, pinned } = line;
    const { date, labels } = headOf(line);
    const { canWrite, changed } = useWorkspace();
    const action = useWrite();
    const [editing, setEditing] = useState<FullMemory>();
    const [reading, setReading] = useState(false);
    const correct = async (id: string) => setEditing(await request<FullMemory>("GET", memoryPath(id)));
    const togglePin = async (id: string) => {
        await setPinned(id, !pinned);
        changed(pinned ? "Line unpinned." : "Line pinned. The curator will not change it.");
    };
    const retire = async (id: string) => {
        await request("PATCH", memoryPath(id), { body: { valid_to: "now" } });
        changed("Memory retired. To reopen it, clear its end date.");
    };
    return (
        <li>
            <div>
                <p>{content}</p>
                <span class="badges">
                    {date}
                    {labels.map((label) => (
                        <span class="badge">
                            {/^by \S+$/.test(label) ? (
                                <>
                                    by <Author id={label.slice(3)} />
                                </>
                            ) : (
                                label
                            )}
                        </span>
                    ))}
                    {pinned && <span class="badge">pinned</span>}
                    {line.branch && <span class="badge">branch {line.branch}</span>}
                    <span class="project">{ORIGINS[line.origin]}</span>
                </span>
                <ErrorNotice error={action.error} />
            </div>
            {canWrite && memoryId && (
                <>
                    <button type="button" class="small" onClick={() => action.run(() => correct(memoryId))}>
                        Correct
                    </button>
                    <button
                        type="button"
                        class="small"
                        aria-disabled={action.busy}
                        onClick={() => action.run(() => togglePin(memoryId))}
                    >
                        {pinned ? "Unpin" : "Pin"}
                    </button>
                    <button
                        type="button"
                        class="small"
                        aria-disabled={action.busy}
                        onClick={() => action.run(() => retire(memoryId))}
                    >
                        Retire
                    </button>
                </>
            )}
            {turn && (
                <button type="button" class="small" onClick={() => setReading(true)}>
                    Open turn
                </button>
            )}
            {editing && <EditMemory memory={editing} onClose={() => setEditing(undefined)} />}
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
