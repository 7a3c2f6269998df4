import { useEffect, useMemo, useState } from "preact/hooks";
import { GraphView } from "../graph/GraphView.tsx";
import { LinkInspector } from "../inspector/LinkInspector.tsx";
import { CreateMemory } from "../inspector/CreateMemory.tsx";
import { MemoryInspector } from "../inspector/MemoryInspector.tsx";
import { count, countMemories, formatTime } from "../ui/format.ts";
import { Icon, IconButton } from "../ui/Icon.tsx";
import { navigate, toConversation, toLink, toMemory, type Route } from "../ui/route.ts";
import { useShortcut } from "../ui/shortcut.ts";
import { Empty, ErrorNotice, Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { applyFilters, DEFAULT_FILTERS, FilterBar, validFrom } from "./filters.tsx";
import { EMPTY, type View } from "./load.ts";
import { Results } from "./Results.tsx";
import { SearchBox } from "./SearchBox.tsx";
import { TimeSlider } from "./TimeSlider.tsx";
import { useView } from "./useView.ts";

export function Explore({ route: { q: query = "", memory, link } }: { route: Route }) {
    const { canWrite } = useWorkspace();
    const [filters, setFilters] = useState(DEFAULT_FILTERS);
    const [asOf, setAsOf] = useState<number>();
    const [creating, setCreating] = useState(false);
    const { data, error, loading, reload, subject, expand } = useView(query, filters, asOf);
    const view = data ?? EMPTY;
    const visible = useMemo(() => applyFilters(view, filters, asOf, memory), [view, filters, asOf, memory]);
    const isAsked = !!view.hits || filters.types.length > 0;
    // Unlinked dots say nothing that the list beside them does not. A conversation links its memories, and what was asked for is drawn.
    const drawn = useMemo(() => {
        const linked = new Set(visible.links.flatMap(({ source_id, target_id }) => [source_id, target_id]));
        const memories = visible.memories.filter(
            ({ id, session_id }) => isAsked || id === memory || !!session_id || linked.has(id),
        );
        return { ...visible, memories };
    }, [isAsked, visible, memory]);
    const isEmpty = !visible.memories.length && !view.hits?.length;

    // A memory that was opened through a link may be outside the view.
    useEffect(() => {
        if (memory && data?.subject === subject && !data.memories.some(({ id }) => id === memory)) expand(memory);
    }, [memory, data, subject, expand]);

    const deselect = () => navigate(toMemory());
    useShortcut("Escape", !!(memory ?? link) && deselect);
    useShortcut("n", canWrite && (() => setCreating(true)));

    return (
        <main class="explore">
            <h1 class="visually-hidden">Graph</h1>
            <section class="list" aria-label="Search" aria-busy={loading}>
                <div class="row">
                    <SearchBox query={query} />
                    {canWrite && (
                        <button type="button" class="primary" aria-label="New memory" onClick={() => setCreating(true)}>
                            <Icon name="plus" /> New
                        </button>
                    )}
                </div>
                <ErrorNotice error={error} retry={reload} />
                {loading ? (
                    <Spinner />
                ) : (
                    <p class="summary" role="status">
                        {data && summary(data, visible.memories.length)}
                        {asOf !== undefined && ` as of ${formatTime(asOf)}`}
                        {view.truncated && " (more exist; narrow the search)"}
                    </p>
                )}
                {data && isEmpty ? (
                    <NoResults view={data} filtered={filters.types.length > 0 || asOf !== undefined} />
                ) : (
                    <Results key={data?.subject} view={view} visible={visible} selected={memory} />
                )}
            </section>
            <section class="stage" aria-label="Graph">
                <FilterBar filters={filters} onChange={setFilters} />
                {data && !isEmpty && !drawn.memories.length && (
                    <Empty title="Nothing is linked yet">
                        A link arises when a note replaces or contradicts another, or when an agent links two. To draw
                        one, open a note and choose Link.
                    </Empty>
                )}
                <GraphView
                    key={data?.subject}
                    graph={view}
                    visible={drawn}
                    selected={memory ?? link}
                    onSelectMemory={(id) => navigate(toMemory(id))}
                    onSelectLink={(id) => navigate(toLink(id))}
                    onSelectConversation={(session, project) => navigate(toConversation(session, project))}
                    onExpand={expand}
                />
                <TimeSlider earliest={Math.min(...view.memories.map(validFrom))} value={asOf} onChange={setAsOf} />
            </section>
            {(memory ?? link) && (
                <section class="inspector" aria-label="Inspector">
                    <IconButton icon="close" label="Close inspector" onClick={deselect} />
                    {memory ? (
                        <MemoryInspector key={memory} id={memory} candidates={visible.memories} onExpand={expand} />
                    ) : (
                        link && <LinkInspector key={link} id={link} />
                    )}
                </section>
            )}
            {creating && <CreateMemory onClose={() => setCreating(false)} />}
        </main>
    );
}

function summary(view: View, shown: number): string {
    if (view.hits) return count(view.hits.length, "result");
    if (view.total) return `Recent and most linked: ${shown} of ${countMemories(view.total)}`;
    return countMemories(shown);
}

function NoResults({ view, filtered }: { view: View; filtered: boolean }) {
    if (filtered) return <Empty title="Nothing matches the filters">Clear the type filter, or return to now.</Empty>;
    if (view.hits)
        return <Empty title="Nothing found">Try other words or all projects, or include closed memories.</Empty>;
    if (view.memories.length) return <Empty title="No current memories">Select “Closed” to see the others.</Empty>;
    return (
        <Empty title="No memories yet">
            <span>
                Connect an agent with <code>waggle connect</code>, import a file, or create a memory.
            </span>
        </Empty>
    );
}
