import { useCallback } from "preact/hooks";
import { request } from "../api/client.ts";
import type { PersonName, Schemas } from "../api/types.ts";
import { useLoad } from "./async.ts";

const names = new Map<string, Promise<string | undefined>>();

export const forgetAuthors = () => names.clear();

async function nameOf(author: string): Promise<string | undefined> {
    if (!/^(key|user|site):\S+$/.test(author)) return author;
    try {
        const found = await request<Schemas["Authors"]>("GET", "api/authors", { query: { authors: author } });
        return found.authors[0]?.name;
    } catch {
        names.delete(author);
    }
}

/** An author by the name of their person. Two people can have one name, so the ID stays at hand. */
export function Author({ id, person }: { id: string; person?: PersonName | null }) {
    return person ? <span title={id}>{person.name}</span> : <LookedUp id={id} />;
}

function LookedUp({ id }: { id: string }) {
    const load = useCallback(() => {
        const name = names.get(id) ?? nameOf(id);
        names.set(id, name);
        return name;
    }, [id]);
    const { data, loading } = useLoad(load);
    return <span title={id}>{loading ? "…" : (data ?? id.replace(/^user:/, ""))}</span>;
}
