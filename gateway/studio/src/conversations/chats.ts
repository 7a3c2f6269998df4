// The chats of a project: its sessions, and the exchanges that a chat app recorded without one.
import { PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { PersonName, Session, Turn, TurnPage } from "../api/types.ts";
import { heldBy } from "../project/names.ts";
import { fetchPages } from "../ui/async.ts";
import { shorten } from "../ui/format.ts";

const REQUESTS_MAX = 20;
const TURN_PAGES_MAX = 5;
/** It holds about a screen of chats. */
const LATEST_BUDGET = 8000;

export interface Chat {
    key: string;
    project: string;
    title: string;
    time: string;
    length: number;
    author?: string;
    person?: PersonName | null;
    session?: string;
    /** Those of a chat without a session. */
    turns?: Turn[];
}

/** The stored title is the start of the first message, where clients put elements of their own. */
export function titleOf(start: string): string {
    const typed = start.replace(/^(\s*<([a-z][\w-]*)\b[^>]*>.*?(<\/\2>|$))+/is, "").trim();
    return shorten(typed || start.replace(/<[^>]*>?/g, " ").trim(), 90);
}

function chatOf(session: Session): Chat {
    const { project = "", session_id, author, person } = session;
    return {
        key: JSON.stringify([project, session_id]),
        project,
        title: titleOf(session.title ?? "") || session_id,
        time: session.ended_at ?? session.last_used_at ?? "",
        length: session.turns ?? 0,
        author,
        person,
        session: session_id,
    };
}

/** Each message of a person starts an exchange, and takes the replies that their app recorded after it. */
function exchangesOf(turns: Turn[]): Chat[] {
    const chats: Chat[] = [];
    const latest = new Map<string, Chat>();
    for (const turn of turns.toSorted((a, b) => a.turn_index - b.turn_index)) {
        const { project = "", author, person } = turn;
        const speaker = JSON.stringify([project, author]);
        const open = latest.get(speaker);
        if (turn.role !== "user" && open?.turns?.at(-1)?.turn_index === turn.turn_index - 1) {
            open.turns.push(turn);
            open.length++;
            continue;
        }
        const title = titleOf(turn.text?.slice(0, 400) ?? "") || "A chat";
        const chat = {
            key: turn.transcript_id,
            project,
            title,
            time: turn.observed_at,
            length: 1,
            author,
            person,
            turns: [turn],
        };
        latest.set(speaker, chat);
        chats.push(chat);
    }
    return chats;
}

/** The newest come first. Each chat costs the server several reads, so older ones wait until somebody `wantsOlder`. */
export async function loadChats(project: string, person: string, wantsOlder: boolean) {
    const token_budget = wantsOlder ? PAGE_BUDGET : LATEST_BUDGET;
    const query = { project, person, without_session: true, limit: 200 };
    const [scopes, loose] = await Promise.all([
        fetchPages(wantsOlder ? REQUESTS_MAX : 1, (cursor) =>
            tool("list_context_scopes", { project, person: person || undefined, token_budget, cursor }),
        ),
        fetchPages(TURN_PAGES_MAX, (cursor) =>
            request<TurnPage>("GET", "api/graph/transcripts", { query: { ...query, cursor } }),
        ),
    ]);
    const details = scopes.flatMap((page) => page.details);
    const sessions = details.filter(
        (detail): detail is Session => detail.kind === "session" && !!detail.session_id && !!detail.turns,
    );
    const chats = [...sessions.map(chatOf), ...exchangesOf(loose.flatMap((page) => page.transcripts))];
    const isCut =
        !!scopes.at(-1)?.next_cursor || !!loose.at(-1)?.next_cursor || !!scopes[0].warnings?.includes("list_cut");
    const hasOlder = !wantsOlder && !!scopes[0].next_cursor;
    return { chats: heldBy(project, chats).sort((a, b) => b.time.localeCompare(a.time)), isCut, hasOlder };
}
