import { ApiError, patiently, request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";

export type Item = Schemas["TrashItem"];
export type Counts = Omit<Schemas["TrashCounts"], "next">;
type Page = Schemas["TrashPage"];

const PAGE_SIZE = 50;

async function list(project: string, limit: number, after?: string | null): Promise<Page> {
    try {
        return await request<Page>("GET", "api/trash", { query: { project, limit, after } });
    } catch (error) {
        // Before format 4 there is no trash.
        if (error instanceof ApiError && error.field === "format_version") return { items: [], days: 0, next: null };
        throw error;
    }
}

/** How many days a deletion in this project stays in the trash. */
export const loadPeriod = async (project: string) => (await list(project, 1)).days;

/** A response can be short or empty before the end, so this reads on until the page is full. */
export async function loadPage(project: string, after?: string): Promise<Page> {
    let page = await list(project, PAGE_SIZE, after);
    while (page.next && page.items.length < PAGE_SIZE) {
        const more = await list(project, PAGE_SIZE - page.items.length, page.next);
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
