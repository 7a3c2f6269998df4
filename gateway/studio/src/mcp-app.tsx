// The entry point of the MCP App: Studio's graph under a tool result. It has no credential and calls tools through its host.
import { App } from "@modelcontextprotocol/ext-apps";
import { render } from "preact";
import { useState } from "preact/hooks";
import type { Tools, TurnHit } from "./api/types.ts";
import { GraphView } from "./graph/GraphView.tsx";
import { merge, titleOf, type Graph } from "./graph/model.ts";
import { useAction } from "./ui/async.ts";
import { MemoryBadges } from "./ui/badges.tsx";
import { capitalize, formatTime, shorten, words } from "./ui/format.ts";
import { Empty, ErrorNotice, Spinner } from "./ui/states.tsx";
import { applyTheme } from "./ui/theme.ts";

type ToolResult = Pick<Awaited<ReturnType<App["callServerTool"]>>, "isError" | "content" | "structuredContent">;

const app = new App({ name: "waggle-graph", version: "1" });

function graphOf({ isError, content, structuredContent }: ToolResult): Graph {
    if (isError) throw new Error(content.map((block) => (block.type === "text" ? block.text : "")).join(" "));
    const { nodes = [], edges = [] } = (structuredContent ?? {}) as Partial<Tools["query_graph"]["output"]>;
    // A very small token budget leaves only the ID of a memory.
    return { memories: nodes.filter((node) => node.label && node.content), links: edges };
}

function Result({ initial }: { initial: Graph }) {
    const [graph, setGraph] = useState(initial);
    const [selected, setSelected] = useState<string>();
    const action = useAction();
    const memory = graph.memories.find(({ id }) => id === selected);
    const link = graph.links.find(({ id }) => id === selected);
    const canExpand = !!app.getHostCapabilities()?.serverTools;
    const expand = (node_id: string) => {
        if (!canExpand) return;
        action.run(async () => {
            const parameters = { node_id, max_depth: 1, token_budget: 10_000 };
            setGraph(merge(graph, graphOf(await app.callServerTool({ name: "get_related", arguments: parameters }))));
        });
    };
    return (
        <main class="embedded">
            <GraphView
                graph={graph}
                visible={graph}
                selected={selected}
                onSelectMemory={setSelected}
                onSelectLink={setSelected}
                onExpand={expand}
            />
            <div class="stack selection">
                <div class="row between">
                    <select
                        aria-label="Memory"
                        value={memory?.id ?? ""}
                        onChange={(event) => setSelected(event.currentTarget.value)}
                    >
                        <option value="">Select a memory</option>
                        {graph.memories.map((option) => (
                            <option key={option.id} value={option.id}>
                                {shorten(titleOf(option), 60)}
                            </option>
                        ))}
                    </select>
                    {memory && <MemoryBadges memory={memory} />}
                    {memory && canExpand && (
                        <button type="button" aria-disabled={action.busy} onClick={() => expand(memory.id)}>
                            Expand
                        </button>
                    )}
                </div>
                {memory && <p class="text">{memory.content}</p>}
                {link && (
                    <p>
                        <span class="badge">{link.confidence}</span> {words(link.relationship)}
                    </p>
                )}
                <ErrorNotice error={action.error} />
            </div>
        </main>
    );
}

function Turns({ turns }: { turns: TurnHit[] }) {
    return (
        <ol class="stack selection" aria-label="Turns">
            {turns.map(({ turn_id, role, written_by, observed_at, text }) => (
                <li key={turn_id} class="turn" data-role={role}>
                    <small>{[capitalize(role), written_by, formatTime(observed_at)].filter(Boolean).join(" · ")}</small>
                    <p class="text">{text}</p>
                </li>
            ))}
        </ol>
    );
}

/** The agents' endpoint returns only lines, because clients would give their model any other copy too. */
function Lines({ content }: ToolResult) {
    const lines = content.flatMap((block) => (block.type === "text" ? block.text.split("\n") : []));
    return (
        <ol class="stack selection" aria-label="Results">
            {lines.filter(Boolean).map((line) => {
                const [, date, marks, text = line] = /^#\w+ (\S+) (?:\[(.*?)\] )?(.*)$/.exec(line) ?? [];
                return (
                    <li key={line} class={date ? "turn" : "muted"}>
                        {date && <small>{[date, marks].filter(Boolean).join(" · ")}</small>}
                        <p class="text">{text}</p>
                    </li>
                );
            })}
        </ol>
    );
}

const fail = (error: unknown) => render(<ErrorNotice error={error} />, document.body);

app.addEventListener("toolresult", (result) => {
    try {
        const graph = merge(graphOf(result));
        const { replay_hits: turns = [] } = (result.structuredContent ?? {}) as Partial<Tools["query_graph"]["output"]>;
        const view = (
            <>
                {graph.memories.length > 0 && <Result key={graph} initial={graph} />}
                {turns.length > 0 && <Turns turns={turns} />}
                {!graph.memories.length && !turns.length && <Empty title="No memories found" />}
            </>
        );
        render(result.structuredContent ? view : <Lines content={result.content} />, document.body);
    } catch (error) {
        fail(error);
    }
});
app.addEventListener("toolcancelled", () => render(<Empty title="The search was cancelled" />, document.body));
app.addEventListener("hostcontextchanged", ({ theme }) => {
    if (theme) applyTheme(theme);
});
render(<Spinner />, document.body);
app.connect().then(() => applyTheme(app.getHostContext()?.theme ?? "light"), fail);
