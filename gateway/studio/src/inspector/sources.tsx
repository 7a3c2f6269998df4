// A deleted memory's text stays in the turns that it came from.
import { ApiError, hasStatus, PAGE_BUDGET, patiently, tool } from "../api/client.ts";
import { fetchPages } from "../ui/async.ts";
import { Checkbox } from "../ui/fields.tsx";

export function SourceChoice(props: { value: boolean; onChange: (value: boolean) => void }) {
    return <Checkbox {...props}>Also delete the source turns, which otherwise stay in their conversation</Checkbox>;
}

/** The most items that one call deletes. */
const DELETED_AT_ONCE = 50;

/** Kept until all are deleted, because a retry can no longer read them from the memory. */
const unfinished = new Map<string, string[]>();

async function sourcesOf(memory_id: string): Promise<string[]> {
    const pages = await fetchPages(Infinity, (cursor) =>
        patiently(() => tool("memory_replay", { memory_id, depth: 0, token_budget: PAGE_BUDGET, cursor })),
    );
    return pages.flatMap((page) => page.entries).map((entry) => entry.transcript_id);
}

export interface Deleted {
    /** The whole ID, also if the note was named by its handle. */
    id: string;
    turns: number;
    /** What an undo restores. It is empty for a note that went alone, and where the trash is off. */
    batches: number[];
}

/** If any part is held for approval, it requests the others and then throws that. */
export async function deleteMemory(
    { id, version }: { id: string; version?: number },
    withSources: boolean,
    messages: string[] = [],
): Promise<Deleted> {
    const sources = withSources ? (unfinished.get(id) ?? (await sourcesOf(id))) : [];
    if (withSources) unfinished.set(id, sources);
    const turns = [...new Set([...sources, ...messages])];
    const batches: number[] = [];
    let held: ApiError | undefined;
    let wholeId = id;
    for (let start = 0; start === 0 || start < turns.length; start += DELETED_AT_ONCE) {
        const also = turns.slice(start, start + DELETED_AT_ONCE);
        try {
            const deleted = await patiently(() =>
                tool("delete_node", { node_id: id, also, expected_version: version }),
            );
            wholeId = deleted.id;
            if (typeof deleted.batch === "number") batches.push(deleted.batch);
        } catch (error) {
            if (error instanceof ApiError && error.code === "pending_approval") held = error;
            else if (turns.length || !hasStatus(error, 404)) throw error;
        }
    }
    unfinished.delete(id);
    if (held) throw held;
    return { id: wholeId, turns: turns.length, batches };
}
