import { useCallback } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { useLoad } from "./async.ts";

const names = new Map<string, Promise<string | undefined>>();

async function nameOf(author: string): Promise<string | undefined> {
    if (!author.startsWith("key:")) return author.replace(/^user:/, "");
    try {
        const found = await request<Schemas["Authors"]>("GET", "api/authors", { query: { authors: author } });
        return found.authors[0]?.name;
    } catch {
        names.delete(author);
    }
}

/** An author by the name of their key. Whoever creates a key chooses that name, so the ID stays at hand. */
export function Author({ id }: { id: string }) {
    const load = useCallback(() => {
        const name = names.get(id) ?? nameOf(id);
        names.set(id, name);
        return name;
    }, [id]);
    const { data, loading } = useLoad(load);
    return <span title={id}>{loading ? "…" : (data ?? id)}</span>;
}
