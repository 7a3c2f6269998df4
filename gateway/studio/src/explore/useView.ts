import { useCallback, useEffect, useMemo, useState } from "preact/hooks";
import { merge } from "../graph/model.ts";
import { useLoad } from "../ui/async.ts";
import { useWorkspace } from "../workspace.ts";
import type { Filters } from "./filters.tsx";
import { loadNeighbourhood, loadOfTypes, loadOverview, RequestCache, search, withValidFrom } from "./load.ts";

const SLIDER_DEBOUNCE_MS = 200;

/** Loads the overview or the search results, plus the neighbourhoods that the user expanded. */
export function useView(query: string, { types, closed }: Filters, asOf: number | undefined) {
    const { project, revision } = useWorkspace();
    const subject = JSON.stringify([project, query]);
    // eslint-disable-next-line react-hooks/exhaustive-deps -- a write or a new search invalidates the cache
    const cache = useMemo(() => new RequestCache(), [subject, revision]);
    const [expansion, setExpansion] = useState({ subject, ids: [] as string[] });
    const expanded = useMemo(() => (expansion.subject === subject ? expansion.ids : []), [expansion, subject]);
    const expand = useCallback(
        (id: string) => {
            if (!expanded.includes(id)) setExpansion({ subject, ids: [...expanded, id] });
        },
        [expanded, subject],
    );

    const [time, setTime] = useState(asOf);
    useEffect(() => {
        const timer = setTimeout(() => setTime(asOf), SLIDER_DEBOUNCE_MS);
        return () => clearTimeout(timer);
    }, [asOf]);

    const load = useCallback(async () => {
        const as_of = time === undefined ? undefined : new Date(time).toISOString();
        const parameters = { query, project, node_types: types, include_invalidated: closed, as_of };
        const [base, ...neighbourhoods] = await Promise.all([
            query
                ? cache.get(parameters, () => search(parameters))
                : cache.get("overview", () => loadOverview(project)),
            ...expanded.map((id) => cache.get(id, () => loadNeighbourhood(id))),
        ]);
        if (base.total && types.length) {
            neighbourhoods.push(await cache.get([types, closed], () => loadOfTypes(project, types, closed)));
        }
        const view = { ...base, ...merge(base, ...neighbourhoods), subject };
        return as_of ? { ...view, memories: await withValidFrom(view.memories, cache) } : view;
    }, [cache, subject, project, query, types, closed, time, expanded]);

    return { ...useLoad(load), subject, expand };
}
