// What hooks give a model: the briefing at the start of a conversation, and the context for one prompt.
import { useCallback, useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { Conversation } from "../inspector/Conversation.tsx";
import { EditMemory } from "../inspector/EditMemory.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { shorten } from "../ui/format.ts";
import { href, toSearch } from "../ui/route.ts";
import { Await, Empty, ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { loadBriefing, loadRecall, type Line } from "./load.ts";

export function AgentContext() {
    const { project, revision } = useWorkspace();
    const [typed, setTyped] = useState("");
    const [prompt, setPrompt] = useState("");
    const briefing = useLoad(
        useCallback(() => loadBriefing(project), [project]),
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
                        {(lines) => <Lines lines={lines ?? []} empty="Nothing is added to this prompt" />}
                    </Await>
                )}
            </section>
            <section class="card stack" aria-labelledby="briefing">
                <h2 id="briefing">At the start of a conversation</h2>
                <Await value={briefing}>{(lines) => <Lines lines={lines} empty="The briefing is empty" />}</Await>
            </section>
        </main>
    );
}

function Lines({ lines, empty }: { lines: Line[]; empty: string }) {
    if (!lines.length) return <Empty title={empty} />;
    return (
        <>
            {[...new Set(lines.map(({ section }) => section))].map((section) => (
                <div key={section}>
                    {section && <h3 class="muted">{section}</h3>}
                    <ul class="lines">
                        {lines
                            .filter((line) => line.section === section)
                            .map((line) => (
                                <Item key={`${line.memoryId ?? ""} ${line.text}`} line={line} />
                            ))}
                    </ul>
                </div>
            ))}
        </>
    );
}

function Item({ line: { text, date, labels, reason, memoryId, statement, turn } }: { line: Line }) {
    const { canWrite, changed } = useWorkspace();
    const action = useWrite();
    const [editing, setEditing] = useState<FullMemory>();
    const [reading, setReading] = useState(false);
    const correct = async (id: string) => setEditing(await request<FullMemory>("GET", memoryPath(id)));
    const retire = async (id: string) => {
        await request("PATCH", memoryPath(id), { body: { valid_to: "now" } });
        changed("Memory retired. To reopen it, clear its end date.");
    };
    return (
        <li>
            <div>
                <p>{text}</p>
                {statement && <p class="muted">Memory: {shorten(statement, 200)}</p>}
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
                    {reason && <span class="project">{reason}</span>}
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
            {!memoryId && !turn && <a href={href(toSearch(shorten(text, 200)))}>Find</a>}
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
