// The main view: every memory of a project, a page at a time, filtered and sorted by the server.
import { useCallback, useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { FullMemory, GraphPage, MemoryType } from "../api/types.ts";
import { TypeChips } from "../explore/filters.tsx";
import { SearchBox } from "../explore/SearchBox.tsx";
import { CreateMemory } from "../inspector/CreateMemory.tsx";
import { AuthorFilter } from "../people/AuthorFilter.tsx";
import { useLoad } from "../ui/async.ts";
import { Checkbox } from "../ui/fields.tsx";
import { countMemories } from "../ui/format.ts";
import { Icon } from "../ui/Icon.tsx";
import { Pager } from "../ui/Pager.tsx";
import { useShortcut } from "../ui/shortcut.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { BulkDialog, type BulkAction } from "./BulkDialog.tsx";
import { MemoryTable } from "./MemoryTable.tsx";
import { Selection } from "./Selection.tsx";

const PAGE_SIZE = 100;

interface Query {
    types: MemoryType[];
    closed: boolean;
    newestFirst: boolean;
}

export function Memories({ selected, total }: { selected?: string; total?: number }) {
    const { canWrite, authorFilter } = useWorkspace();
    const [query, setQuery] = useState<Query>({ types: [], closed: false, newestFirst: true });
    const [creating, setCreating] = useState(false);
    useShortcut("n", canWrite && (() => setCreating(true)));
    return (
        <main class="explore">
            <div class="scroll">
                <div class="page wide dense">
                    <div class="row">
                        <h1>Memories</h1>
                        <span class="muted">{total !== undefined && !authorFilter && countMemories(total)}</span>
                        <SearchBox query="" />
                        {canWrite && (
                            <button
                                type="button"
                                class="primary"
                                aria-label="New memory"
                                onClick={() => setCreating(true)}
                            >
                                <Icon name="plus" /> New
                            </button>
                        )}
                    </div>
                    <div class="row between">
                        <TypeChips types={query.types} onChange={(types) => setQuery({ ...query, types })} />
                        <div class="row">
                            <Checkbox value={query.closed} onChange={(closed) => setQuery({ ...query, closed })}>
                                Include closed
                            </Checkbox>
                            <AuthorFilter />
                            <select
                                aria-label="Order"
                                onChange={({ currentTarget }) =>
                                    setQuery({ ...query, newestFirst: currentTarget.selectedIndex === 0 })
                                }
                            >
                                <option>Newest first</option>
                                <option>Oldest first</option>
                            </select>
                        </div>
                    </div>
                    <Pages key={JSON.stringify([query, authorFilter])} query={query} opened={selected} />
                </div>
            </div>
            {selected && <Selection key={selected} id={selected} />}
            {creating && <CreateMemory onClose={() => setCreating(false)} />}
        </main>
    );
}

async function loadPage(project: string, person: string, { types, closed, newestFirst }: Query, cursor?: string) {
    const filter = {
        project,
        person,
        node_type: types.join(),
        include_invalidated: closed,
        order: newestFirst ? "newest" : "oldest",
    };
    const page = await request<GraphPage>("GET", "api/graph/nodes", { query: { ...filter, limit: PAGE_SIZE, cursor } });
    return { memories: page.nodes, cursor: page.next_cursor };
}

function Pages({ query, opened }: { query: Query; opened?: string }) {
    const { project, authorFilter, revision, canWrite } = useWorkspace();
    const [cursors, setCursors] = useState<string[]>([]);
    const [selected, setSelected] = useState<string[]>([]);
    const [action, setAction] = useState<{ kind: BulkAction; memories: FullMemory[] }>();
    const load = useCallback(
        async () => ({ ...(await loadPage(project, authorFilter, query, cursors.at(-1))), cursors }),
        [project, authorFilter, query, cursors],
    );
    const page = useLoad(load, revision);
    const chosen = page.data?.memories.filter(({ id }) => selected.includes(id)) ?? [];
    const turnTo = (next: string[]) => () => {
        setSelected([]);
        setCursors(next);
    };
    // A cursor expires, and only the first page needs none.
    const retry = cursors.length ? turnTo([]) : page.reload;
    return (
        <Await value={{ ...page, reload: retry }}>
            {({ memories, cursor, cursors: shown }) => (
                <>
                    <div class="row between">
                        <div class="row">
                            {canWrite && (
                                <>
                                    <Checkbox
                                        value={chosen.length > 0 && chosen.length === memories.length}
                                        onChange={(all) => setSelected(all ? memories.map(({ id }) => id) : [])}
                                    >
                                        Select this page
                                    </Checkbox>
                                    <button
                                        type="button"
                                        hidden={!chosen.length}
                                        onClick={() => setAction({ kind: "close", memories: chosen })}
                                    >
                                        Retire selected
                                    </button>
                                    <button
                                        type="button"
                                        class="danger"
                                        hidden={!chosen.length}
                                        onClick={() => setAction({ kind: "delete", memories: chosen })}
                                    >
                                        Delete selected
                                    </button>
                                </>
                            )}
                        </div>
                        <Pager
                            previous={shown.length ? turnTo(shown.slice(0, -1)) : undefined}
                            next={cursor ? turnTo([...shown, cursor]) : undefined}
                        >
                            Page {shown.length + 1}: {countMemories(memories.length)}
                        </Pager>
                    </div>
                    {memories.length > 0 ? (
                        <MemoryTable memories={memories} opened={opened} selected={selected} onSelect={setSelected} />
                    ) : cursor ? (
                        <Empty title="Nothing on this page matches; there are more" />
                    ) : query.types.length || shown.length ? (
                        <Empty title="No more memories match" />
                    ) : authorFilter ? (
                        <Empty title="No memories by this author" />
                    ) : (
                        <Empty title="No memories yet">
                            <span>
                                Connect an agent with <code>waggle connect</code>, import a file, or create a memory.
                            </span>
                        </Empty>
                    )}
                    {action && (
                        <BulkDialog
                            action={action.kind}
                            memories={action.memories}
                            onClose={() => setAction(undefined)}
                        />
                    )}
                </>
            )}
        </Await>
    );
}
