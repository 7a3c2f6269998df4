import { PAGE_BUDGET, tool } from "../api/client.ts";
import type { MemoryHit, TurnHit } from "../api/types.ts";
import { fetchPages } from "../ui/async.ts";

export const MATCHES_MAX = 50;
const PAGES_MAX = 4;

export type Match = { id: string; by: string; at: string } & (
    { memory: MemoryHit } | { turn: TurnHit; prompt?: TurnHit }
);

/** A note, or the matching turns of one conversation. */
export type Group = [Match, ...Match[]];

/** A hit names only other people than its reader. */
const speakerOf = ({ written_by, written_as, origin_site }: MemoryHit | TurnHit) =>
    written_by ?? origin_site ?? (written_as === "curated" ? "Curator" : "You");

const isPromptOf = (answer: TurnHit, { role, project, session_id, turn_index }: TurnHit) =>
    role === "user" &&
    project === answer.project &&
    session_id === answer.session_id &&
    turn_index === answer.turn_index - 1;

const DAY_MS = 86_400_000;

export interface Filters {
    /** A writer's name, or `me`. */
    by: string;
    /** How far back to look. Empty for any time. */
    days: string;
    order: string;
}

export async function search(project: string, query: string, filters: Filters) {
    const since =
        Number(filters.days) > 0 ? new Date(Date.now() - Number(filters.days) * DAY_MS).toISOString() : undefined;
    const order = filters.order === "newest" ? ("newest" as const) : undefined;
    const parameters = {
        query,
        project,
        by: filters.by,
        since,
        order,
        explain: true,
        max_nodes: MATCHES_MAX,
        token_budget: PAGE_BUDGET,
    };
    const pages = await fetchPages(PAGES_MAX, (cursor) => tool("query_graph", { ...parameters, cursor }));
    const [memories, turns] = [pages.flatMap((page) => page.nodes), pages.flatMap((page) => page.replay_hits)];
    const ranking = new Set(pages.flatMap((page) => page.fusion_hits ?? []).map(({ id }) => id));
    const matches = [...ranking].flatMap((id): Match[] => {
        const memory = memories.find((node) => node.id === id);
        if (memory)
            return [
                {
                    id,
                    memory,
                    by: memory.source_name ? "Document" : speakerOf(memory),
                    at: memory.stated_at ?? memory.updated_at,
                },
            ];
        const turn = turns.find((hit) => hit.turn_id === id && !hit.context);
        const prompt = turn && turns.find((hit) => hit.context && isPromptOf(turn, hit));
        return turn ? [{ id, turn, prompt, by: speakerOf(turn), at: turn.observed_at }] : [];
    });
    const words = new Set([...memories, ...turns].flatMap((hit) => hit.explain?.matched_words ?? []));
    const isCut = matches.length >= MATCHES_MAX || !!pages.at(-1)?.next_cursor;
    return { matches, words: [...words], isCut, isWeak: !!pages[0].weak };
}

export function grouped(matches: Match[]): Group[] {
    const groups = new Map<string, Group>();
    for (const match of matches) {
        const turn = "turn" in match ? match.turn : undefined;
        const key = turn?.session_id ? JSON.stringify([turn.project, turn.session_id]) : match.id;
        const earlier = groups.get(key);
        groups.set(key, earlier ? [...earlier, match] : [match]);
    }
    return [...groups.values()];
}
