// A deleted memory's text stays in the turns that it came from.
import { ApiError, hasStatus, memoryPath, PAGE_BUDGET, patiently, request, tool, turnPath } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { fetchPages } from "../ui/async.ts";
import { Checkbox } from "../ui/fields.tsx";

export function SourceChoice(props: { value: boolean; onChange: (value: boolean) => void }) {
    return <Checkbox {...props}>Also delete the source turns, which otherwise stay in their conversation</Checkbox>;
}

/** Kept until all are deleted, because a retry can no longer read them from the memory. */
const unfinished = new Map<string, string[]>();

async function sourcesOf(memory_id: string): Promise<string[]> {
    const pages = await fetchPages(Infinity, (cursor) =>
        patiently(() => tool("memory_replay", { memory_id, depth: 0, token_budget: PAGE_BUDGET, cursor })),
    );
    return pages.flatMap((page) => page.entries).map((entry) => entry.transcript_id);
}

/** Returns the number of source turns. If any deletion is held for approval, it requests the others and then throws that. */
export async function deleteMemory({ id, version }: FullMemory, withSources: boolean): Promise<number> {
    const turns = withSources ? (unfinished.get(id) ?? (await sourcesOf(id))) : [];
    if (withSources) unfinished.set(id, turns);
    let held: ApiError | undefined;
    for (const path of [`${memoryPath(id)}?expected_version=${String(version)}`, ...turns.map(turnPath)]) {
        try {
            await patiently(() => request("DELETE", path));
        } catch (error) {
            if (error instanceof ApiError && error.code === "pending_approval") held = error;
            else if (!hasStatus(error, 404)) throw error;
        }
    }
    unfinished.delete(id);
    if (held) throw held;
    return turns.length;
}
