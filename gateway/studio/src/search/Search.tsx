// Search over notes and conversations, for people.
import { useCallback, useState } from "preact/hooks";
import { PAGE_BUDGET, tool } from "../api/client.ts";
import { SearchBox } from "../explore/SearchBox.tsx";
import { EraseText } from "../team/Erase.tsx";
import { useLoad } from "../ui/async.ts";
import { href } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { MemoryMatch, TurnMatch } from "./matches.tsx";

const MATCHES_MAX = 15;

async function search(project: string, query: string) {
    const found = await tool("query_graph", { query, project, max_nodes: MATCHES_MAX, token_budget: PAGE_BUDGET });
    const matches = (found.fusion_hits ?? []).flatMap(({ id }) => {
        const memory = found.nodes.find((node) => node.id === id);
        const turn = found.replay_hits.find((hit) => hit.turn_id === id && !hit.context);
        return memory || turn ? [{ id, memory, turn }] : [];
    });
    return { matches, isWeak: !!found.weak };
}

export function Search({ query }: { query: string }) {
    const { project, revision, team, changed } = useWorkspace();
    const [erasing, setErasing] = useState<string>();
    const loaded = useLoad(
        useCallback(async () => (query ? search(project, query) : undefined), [project, query]),
        revision,
    );
    const onErase =
        team && ((text: string) => setErasing(text.toLowerCase().includes(query.toLowerCase()) ? query : text));
    const onErased = (message: string) => {
        // The query may be the secret.
        location.replace(href({ q: "" }));
        changed(message);
    };
    return (
        <main class="page wide">
            <h1 class="visually-hidden">Search</h1>
            <div class="row">
                <SearchBox query={query} page="search" />
                {team && (
                    <button type="button" onClick={() => setErasing("")}>
                        Erase a text
                    </button>
                )}
            </div>
            {query ? (
                <Await value={loaded}>
                    {(found) =>
                        found?.matches.length ? (
                            <>
                                {found.isWeak && <p class="notice">Nothing matches closely. These are the nearest.</p>}
                                <ol class="stack" aria-label="Results">
                                    {found.matches.map(({ id, memory, turn }) => (
                                        <li key={id} class="card stack match">
                                            {memory && <MemoryMatch memory={memory} onErase={onErase} />}
                                            {turn && <TurnMatch turn={turn} onErase={onErase} />}
                                        </li>
                                    ))}
                                </ol>
                            </>
                        ) : (
                            <Empty title="Nothing found">
                                {project ? "Try other words, or all projects." : "Try other words."}
                            </Empty>
                        )
                    }
                </Await>
            ) : (
                <Empty title="Search your team’s notes and conversations">
                    Each match shows who said it, when, and what came of it.
                </Empty>
            )}
            {erasing !== undefined && (
                <EraseText text={erasing} onErased={onErased} onClose={() => setErasing(undefined)} />
            )}
        </main>
    );
}
