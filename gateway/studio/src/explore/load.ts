// The requests behind the graph. Their number and size do not depend on the size of the tenant.
import { hasStatus, memoryPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { FullMemory, GraphPage, Memory, MemoryHit, MemoryType, TurnHit } from "../api/types.ts";
import { merge, type Graph } from "../graph/model.ts";
import { fetchPages } from "../ui/async.ts";

/** Up to this many memories, the overview shows all of them. */
const OVERVIEW_ALL_MAX = 100;
/** Otherwise it shows the newest ones, then the most linked ones with some neighbours, up to this many. */
const OVERVIEW_MAX = 48;
const OVERVIEW_NEWEST = 24;
const OVERVIEW_NEIGHBOURS_MAX = 7;
/** Memories of its conversation that are drawn around a selection without links. */
const SIBLINGS_MAX = 6;
const HITS_MAX = 25;
const PARALLEL_REQUESTS = 6;

export type Hit = { memory: MemoryHit } | { turn: TurnHit };

export const idOf = (hit: Hit) => ("memory" in hit ? hit.memory.id : hit.turn.turn_id);

export interface View extends Graph {
    /** Search results, best first. */
    hits?: Hit[];
    query?: string;
    /** The number of memories in the scope, if the overview shows only a selection. */
    total?: number;
}

export const EMPTY: View = { memories: [], links: [] };

/** Uses the history, because `get_related` would count as a use of each memory. */
export async function loadNeighbourhood(id: string, token_budget = PAGE_BUDGET): Promise<Graph> {
    try {
        const history = await tool("get_node_history", { node_id: id, max_depth: 1, token_budget });
        if ("deleted" in history.node) return EMPTY;
        return {
            memories: [history.node, ...(history.related_nodes ?? [])],
            links: history.edges ?? [],
            truncated: history.truncated || history.warnings?.includes("neighbourhood_cut"),
        };
    } catch (error) {
        if (hasStatus(error, 404) || hasStatus(error, 400)) return EMPTY;
        throw error;
    }
}

/** Adds other memories of its conversation to a memory that has no neighbours. */
export async function withSessionOf(graph: Graph): Promise<Graph> {
    const [{ project, session_id } = {}, neighbour] = graph.memories;
    if (neighbour || !session_id) return graph;
    const query = { project, session_id, order: "newest", limit: SIBLINGS_MAX };
    return merge(graph, { memories: (await request<GraphPage>("GET", "api/graph/nodes", { query })).nodes, links: [] });
}

export async function loadOverview(project: string): Promise<View> {
    const stats = await tool("get_stats", { project });
    if (stats.total_nodes <= OVERVIEW_ALL_MAX) {
        const pages = await fetchPages(4, (cursor) =>
            request<GraphPage>("GET", "api/graph", {
                query: { project, include_invalidated: true, limit: 200, cursor },
            }),
        );
        const memories = pages.flatMap((page) => page.nodes).sort((a, b) => b.updated_at.localeCompare(a.updated_at));
        return merge({ memories, links: pages.flatMap((page) => page.edges), truncated: !!pages.at(-1)?.next_cursor });
    }
    const query = { project, order: "newest", limit: OVERVIEW_NEWEST };
    const [newest, ...parts] = await Promise.all([
        request<GraphPage>("GET", "api/graph/nodes", { query }),
        ...stats.most_connected_nodes.map(({ id }) => loadNeighbourhood(id, 4000)),
    ]);
    const linked = parts.flatMap((part) => part.memories.slice(0, OVERVIEW_NEIGHBOURS_MAX + 1));
    const { memories } = merge({ memories: [...newest.nodes, ...linked], links: [] });
    const links = parts.flatMap((part) => part.links);
    return { ...merge({ memories: memories.slice(0, OVERVIEW_MAX), links }), total: stats.total_nodes };
}

/** The first memories of these types, which the overview of a large project may lack. */
export async function loadOfTypes(project: string, types: MemoryType[], include_invalidated: boolean): Promise<Graph> {
    const query = { project, node_type: types.join(), include_invalidated, limit: OVERVIEW_ALL_MAX };
    const pages = await fetchPages(2, (cursor) =>
        request<GraphPage>("GET", "api/graph/nodes", { query: { ...query, cursor } }),
    );
    return { memories: pages.flatMap((page) => page.nodes), links: [], truncated: !!pages.at(-1)?.next_cursor };
}

export interface Search {
    query: string;
    project: string;
    node_types: MemoryType[];
    include_invalidated: boolean;
    as_of?: string;
}

export async function search(parameters: Search): Promise<View> {
    const result = await tool("query_graph", {
        ...parameters,
        explain: true,
        max_nodes: HITS_MAX,
        max_depth: 1,
        token_budget: PAGE_BUDGET,
    });
    const memories = result.nodes;
    const ranks = new Map(result.fusion_hits?.map(({ id }, rank) => [id, rank]));
    const rank = (hit: Hit) => ranks.get(idOf(hit)) ?? ranks.size;
    const hits: Hit[] = [...memories.map((memory) => ({ memory })), ...result.replay_hits.map((turn) => ({ turn }))];
    return {
        memories,
        links: result.edges,
        truncated: result.truncated,
        hits: hits.sort((a, b) => rank(a) - rank(b)),
        query: parameters.query,
    };
}

/** Lists omit `valid_from` if it equals the time of storage, so a point-in-time view has to look it up. */
export async function withValidFrom(memories: Memory[], cache: RequestCache): Promise<Memory[]> {
    const completed = [...memories];
    const queue = completed.entries();
    const worker = async () => {
        for (const [index, memory] of queue) {
            if (memory.valid_from) continue;
            const { valid_from } = await cache.get(["memory", memory.id], () =>
                request<FullMemory>("GET", memoryPath(memory.id)),
            );
            completed[index] = { ...memory, valid_from };
        }
    };
    await Promise.all(Array.from({ length: PARALLEL_REQUESTS }, worker));
    return completed;
}

/** Remembers successful requests, so that expanding one memory does not reload the rest of the view. */
export class RequestCache {
    private readonly entries = new Map<string, Promise<unknown>>();

    get<T>(key: unknown, load: () => Promise<T>): Promise<T> {
        const name = JSON.stringify(key);
        const entry = this.entries.get(name) ?? load();
        this.entries.set(name, entry);
        entry.catch(() => this.entries.delete(name));
        return entry as Promise<T>;
    }
}
