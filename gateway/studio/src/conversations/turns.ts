import { request } from "../api/client.ts";
import type { TurnPage } from "../api/types.ts";
import { fetchPages } from "../ui/async.ts";

const PAGES_MAX = 25;

/** The turns of a session in order. */
export async function loadTurns(project: string | undefined, session_id: string) {
    const pages = await fetchPages(PAGES_MAX, (cursor) =>
        request<TurnPage>("GET", "api/graph/transcripts", { query: { project, session_id, limit: 200, cursor } }),
    );
    const listed = pages.flatMap((page) => page.transcripts);
    const turns = project ? listed : listed.filter((turn) => !turn.project);
    const truncated = !!pages.at(-1)?.next_cursor;
    return {
        turns: turns.toSorted((a, b) => a.turn_index - b.turn_index),
        truncated,
    };
}
