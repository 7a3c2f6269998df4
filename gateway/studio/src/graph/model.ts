import type { Link, Memory, MemoryType, Relationship } from "../api/types.ts";

/** The most memories in one view. */
export const MEMORIES_MAX = 300;

export const MEMORY_TYPES: Record<MemoryType, string> = {
    rule: "Rule",
    trap: "Trap",
    fact: "Fact",
    decision: "Decision",
    preference: "Preference",
    concept: "Concept",
    entity: "Entity",
    question: "Question",
    note: "Note",
};

/** A rule is stored as a concept and a trap as a fact, and responses name the category in a tag. */
export function typeOf({ node_type, tags = [] }: Pick<Memory, "node_type" | "tags">): string {
    if (tags.includes("trap")) return "trap";
    return tags.includes("constraint") || tags.includes("requirement") ? "rule" : node_type;
}

export const RELATIONSHIPS: Record<Relationship, string> = {
    relates_to: "relates to",
    depends_on: "depends on",
    part_of: "is part of",
    derived_from: "is derived from",
    similar_to: "is similar to",
    reflects_on: "reflects on",
    contradicts: "contradicts",
    updates: "updates",
};

export interface Graph {
    memories: Memory[];
    links: Link[];
    /** The graph is incomplete because a limit was reached. */
    truncated?: boolean;
}

/** The union of graphs, without dangling links. Of two records with one ID, the first is kept. */
export function merge(...graphs: Graph[]): Graph {
    const all = unique(graphs.flatMap((graph) => graph.memories));
    const memories = all.slice(0, MEMORIES_MAX);
    const ids = new Set(memories.map((memory) => memory.id));
    const links = unique(graphs.flatMap((graph) => graph.links));
    return {
        memories,
        links: links.filter((link) => ids.has(link.source_id) && ids.has(link.target_id)),
        truncated: all.length > MEMORIES_MAX || graphs.some((graph) => graph.truncated),
    };
}

function unique<T extends { id: string }>(items: T[]): T[] {
    const seen = new Set<string>();
    return items.filter(({ id }) => !seen.has(id) && seen.add(id));
}

export const isOpenConflict = (link: Link) => (link.state ?? link.resolution?.state) === "open";

/** Many labels only repeat the start of the content. */
export function hasOwnLabel({ label, content }: Pick<Memory, "label" | "content">): boolean {
    return !content.toLowerCase().startsWith(
        label
            .replace(/(…|\.+)$/, "")
            .trimEnd()
            .toLowerCase(),
    );
}

export const titleOf = (memory: Memory) => (hasOwnLabel(memory) ? memory.label : memory.content);

/** A conversation, drawn as a node that joins the memories which no link does. */
export interface Hub {
    id: string;
    session: string;
    project?: string;
    members: Memory[];
}

export function hubsOf({ memories, links }: Graph): Hub[] {
    const linked = new Set(links.flatMap((link) => [link.source_id, link.target_id]));
    const hubs = new Map<string, Hub>();
    for (const memory of memories) {
        const { project, session_id: session } = memory;
        if (!session || linked.has(memory.id)) continue;
        const id = JSON.stringify([project, session]);
        hubs.set(id, { id, session, project, members: [...(hubs.get(id)?.members ?? []), memory] });
    }
    return [...hubs.values()].filter(({ members }) => members.length > 1);
}
