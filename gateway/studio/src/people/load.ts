import { hasStatus, request } from "../api/client.ts";
import type { PersonName, Schemas } from "../api/types.ts";
import { fetchPages } from "../ui/async.ts";

const PAGES_MAX = 50;

export const personPath = (id: string) => `api/people/${encodeURIComponent(id)}`;

export const byName = (a: PersonName, b: PersonName) => a.name.localeCompare(b.name);

export async function loadPeople() {
    const pages = await fetchPages(PAGES_MAX, async (after) => {
        const page = await request<Schemas["PeoplePage"]>("GET", "api/people", { query: { after } });
        return { ...page, next_cursor: page.next };
    });
    return { people: pages.flatMap((page) => page.people).sort(byName), truncated: !!pages.at(-1)?.truncated };
}

/** Null for a key with namespace permissions, which may not list people or their usage. */
export async function loadNames(): Promise<PersonName[] | null> {
    try {
        return (await request<Schemas["NamesPage"]>("GET", "api/people/names")).people.sort(byName);
    } catch (error) {
        if (hasStatus(error, 403)) return null;
        throw error;
    }
}
