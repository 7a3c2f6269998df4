// Reads and deletes the stored turns of conversations.
import { allPages, ignoreMissing, PAGE_MAX, withQuery, type Api, type Page } from "./api.js";
import { labelOf } from "./arguments.js";
import type { Speaker } from "./content.js";
import type { Memory, Version } from "./types.js";

const REPLAY_TOKENS_MAX = 1024 * 1024;

interface Turn {
    transcript_id: string;
    project?: string;
    session_id?: string;
    turn_index: number;
    role: Speaker;
    observed_at: string;
    recorded_at: string;
}

interface Replay {
    entries: { transcript_id: string; session: string; content: string | null }[];
}

/** A turn in the shape of a memory. It must be in `project`, unless that is empty. */
export async function get(api: Api, id: string, project: string): Promise<(Memory & Version) | undefined> {
    const input = { memory_id: id, full: true, verbose: true, token_budget: REPLAY_TOKENS_MAX };
    const [entry] = (await api.call<Replay>("/api/tools/memory_replay", input)).entries;
    if (entry?.transcript_id !== id || !entry.content) return undefined;
    // Only the list tells a turn's project.
    const turn = (await ofSession(api, project, entry.session)).find((one) => one.transcript_id === id);
    if (!turn) return undefined;
    return {
        id,
        source: "turn",
        label: labelOf(entry.content),
        content: entry.content,
        node_type: "note",
        version: 1,
        speaker: turn.role,
        said_at: turn.observed_at,
        valid_from: turn.observed_at,
        recorded_at: turn.recorded_at,
        project: turn.project,
        session_id: entry.session,
        // The server does not name the tenant of a turn.
        tenant_id: "",
    };
}

/** The turns that say what a memory or turn says, and the replies to them, which tend to repeat it. */
export async function behind(api: Api, { id, source, session_id, project = "" }: Memory): Promise<string[]> {
    const evidence =
        source === "turn"
            ? [{ turn_id: id, session_id }]
            : (await api.history(id)).flatMap((page) => page.evidence_records);
    const sources = new Map(evidence.filter((one) => one.turn_id).map((one) => [one.turn_id, one.session_id ?? ""]));
    const found = [];
    for (const session of new Set(sources.values())) {
        let replyAt: number | undefined;
        for (const turn of await ofSession(api, project, session)) {
            if ((turn.project ?? "").toLowerCase() !== project.toLowerCase()) continue;
            const isReply = turn.role === "assistant" && turn.turn_index === replyAt;
            if (!isReply && !sources.has(turn.transcript_id)) continue;
            found.push(turn.transcript_id);
            replyAt = isReply || turn.role === "user" ? turn.turn_index + 1 : undefined;
        }
    }
    return found;
}

/** Leaves the turn's answer, and the memories that were extracted from either. */
export async function removeAlone(api: Api, id: string): Promise<void> {
    await api.call(`/api/transcripts/${id}?alone=true`, undefined, "DELETE").catch(ignoreMissing);
}

/** Also finds a turn whose words are hidden. */
export async function isIn(api: Api, id: string, project: string): Promise<boolean> {
    return (await ofSession(api, project, undefined)).some((turn) => turn.transcript_id === id);
}

export async function removeWithAnswer(api: Api, id: string): Promise<void> {
    await api.call(`/api/transcripts/${id}`, undefined, "DELETE");
}

/** The turns of a session in order, or those of all sessions, without their text. */
async function ofSession(api: Api, project: string, session_id: string | undefined): Promise<Turn[]> {
    const pages = await allPages(async (cursor) => {
        const path = withQuery("/api/graph/transcripts", { project, session_id, limit: PAGE_MAX, cursor });
        const { transcripts, next_cursor } = await api.call<Page & { transcripts: Turn[] }>(path);
        const turns = transcripts.filter((turn) => session_id === undefined || (turn.session_id ?? "") === session_id);
        return { turns: turns.map((turn) => ({ ...turn, text: undefined })), next_cursor };
    });
    return pages.flatMap((page) => page.turns).sort((a, b) => a.turn_index - b.turn_index);
}
