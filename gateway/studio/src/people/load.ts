import { hasStatus, request } from "../api/client.ts";
import type { Key, PersonName, Schemas } from "../api/types.ts";
import { fetchPages } from "../ui/async.ts";

const PAGES_MAX = 50;

export const personPath = (id: string) => `api/people/${encodeURIComponent(id)}`;

export const byName = (a: PersonName, b: PersonName) => a.name.localeCompare(b.name);

const listAll = <P extends { next?: string | null }>(path: string) =>
    fetchPages(PAGES_MAX, async (after) => {
        const page = await request<P>("GET", path, { query: { after } });
        return { ...page, next_cursor: page.next };
    });

export const loadKeys = async (): Promise<Key[]> =>
    (await listAll<Schemas["KeyPage"]>("api/admin/keys")).flatMap((page) => page.keys);

export async function loadPeople() {
    const pages = await listAll<Schemas["PeoplePage"]>("api/people");
    return { people: pages.flatMap((page) => page.people).sort(byName), truncated: !!pages.at(-1)?.truncated };
}

/** Null for a key with namespace permissions, which may not list people or their usage. */
export async function loadNames(): Promise<PersonName[] | null> {
    try {
        const pages = await listAll<Schemas["NamesPage"]>("api/people/names");
        return pages.flatMap((page) => page.people).sort(byName);
    } catch (error) {
        if (hasStatus(error, 403)) return null;
        throw error;
    }
}
