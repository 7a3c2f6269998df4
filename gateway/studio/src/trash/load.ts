import { hasStatus, patiently, request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { count } from "../ui/format.ts";

export type Item = Schemas["TrashItem"];
export type Counts = Omit<Schemas["TrashCounts"], "next">;
type Page = Schemas["TrashPage"];

/** One item, or everything that went with several turns or sections, such as a conversation or a document. */
export type Row = [Item, ...Item[]];

const PAGE_SIZE = 50;
const ITEMS_PER_PAGE_MAX = 2000;

export function rowsOf(items: Item[]): Row[] {
    const keyOf = ({ batch, project }: Item) => `${batch} ${project}`;
    const parts = new Map<string, number>();
    for (const item of items) {
        if (item.kind === "turn" || item.is_section) parts.set(keyOf(item), (parts.get(keyOf(item)) ?? 0) + 1);
    }
    const rows = new Map<string, Row>();
    for (const item of items) {
        const key = (parts.get(keyOf(item)) ?? 0) > 1 ? keyOf(item) : item.id;
        const row = rows.get(key);
        if (row) row.push(item);
        else rows.set(key, [item]);
    }
    return [...rows.values()];
}

function list(project: string, limit: number, after?: string | null): Promise<Page> {
    return request<Page>("GET", "api/trash", { query: { project, limit, after } });
}

/** How many days a deletion in this project stays in the trash. */
export const loadPeriod = async (project: string) => (await list(project, 1)).days;

/** A response can be short or empty before the end, so this reads on until the page is full. */
export async function loadPage(project: string, after?: string): Promise<Page> {
    let page = await list(project, PAGE_SIZE, after);
    while (page.next && page.items.length < ITEMS_PER_PAGE_MAX) {
        const room = PAGE_SIZE - rowsOf(page.items).length;
        if (room <= 0) break;
        const more = await list(project, room, page.next);
        page = { ...more, items: [...page.items, ...more.items] };
    }
    return page;
}

/** Yields the running totals after each step, because a later one can fail. */
export async function* takeOut(
    action: "restore" | "empty",
    selection: { id?: string; batch?: number; project?: string; confirm?: true },
): AsyncGenerator<Counts> {
    const total = { memories: 0, links: 0, turns: 0, kept: 0 };
    let after: string | undefined;
    do {
        const body = { ...selection, after };
        const step = await patiently(() => request<Schemas["TrashCounts"]>("POST", `api/trash/${action}`, { body }));
        for (const kind of ["memories", "links", "turns", "kept"] as const) total[kind] += step[kind];
        yield total;
        after = step.next ?? undefined;
    } while (after);
}

/** Returns a message with the outcome. A note may be restored already, or its project may have no trash, which must not stop the others. */
export async function restoreEach(ids: string[]): Promise<string> {
    let missing = 0;
    for (const id of ids) {
        try {
            await patiently(() => request("POST", "api/trash/restore", { body: { id } }));
        } catch (error) {
            if (!hasStatus(error, 404)) throw error;
            missing++;
        }
    }
    const restored = `Restored ${count(ids.length - missing, "note")}.`;
    return missing ? `${restored} Not in the trash: ${count(missing, "note")}.` : restored;
}

/** The action that takes back a note's deletion, unless the project's trash is off. */
export async function undoOf(id: string, project: string | undefined, report: (message: string) => void) {
    const days = await loadPeriod(project ?? "").catch(() => 0);
    const undo = async () => report(await restoreEach([id]));
    return days ? undo : undefined;
}

/** The action that takes back a deletion of several items. */
export function undoOfBatches(batches: number[], report: (message: string) => void) {
    const undo = async () => {
        for (const batch of batches) await restoreBatch(batch);
        report("Restored.");
    };
    return batches.length ? undo : undefined;
}

export async function restoreBatch(batch: number): Promise<void> {
    const steps = takeOut("restore", { batch });
    while (!(await steps.next()).done);
}

/** Studio deletes a selection note by note, with less than this between two. */
const RUN_GAP_MS = 60_000;
const RUN_ITEMS_MAX = 20_000;
const RUN_PAGE_SIZE = 200;

/** The memories that one person deleted one after another with this item. */
export async function loadRun(project: string, item: Item): Promise<Item[]> {
    let run: Item[] = [];
    let after: string | null | undefined;
    for (let read = 0; after !== null && read < RUN_ITEMS_MAX; read += RUN_PAGE_SIZE) {
        const page = await patiently(() => list(project, RUN_PAGE_SIZE, after));
        for (const next of page.items.filter(
            ({ kind, deleted_by }) => kind === "memory" && deleted_by === item.deleted_by,
        )) {
            const gap = Date.parse(run.at(-1)?.deleted_at ?? next.deleted_at) - Date.parse(next.deleted_at);
            if (gap > RUN_GAP_MS && run.some(({ id }) => id === item.id)) return run;
            if (gap > RUN_GAP_MS) run = [];
            run.push(next);
        }
        after = page.next;
    }
    return run.some(({ id }) => id === item.id) ? run : [item];
}
