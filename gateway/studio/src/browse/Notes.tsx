// The notes of a project, a page at a time, filtered and sorted by the server.
import { useCallback, useState } from "preact/hooks";
import { patiently, request } from "../api/client.ts";
import type { FullMemory, GraphPage, MemoryType } from "../api/types.ts";
import { EVERYWHERE } from "../context/load.ts";
import { KindFilter } from "../explore/filters.tsx";
import { CreateMemory } from "../inspector/CreateMemory.tsx";
import { AuthorFilter } from "../people/AuthorFilter.tsx";
import { AddLine } from "../project/AddLine.tsx";
import { heldBy, useMayAdd, useMayWrite } from "../project/names.ts";
import { useAction, useLoad } from "../ui/async.ts";
import { Checkbox } from "../ui/fields.tsx";
import { count } from "../ui/format.ts";
import { Icon } from "../ui/Icon.tsx";
import { Pager } from "../ui/Pager.tsx";
import { useShortcut } from "../ui/shortcut.ts";
import { Await, Empty, ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { BulkDialog, type BulkAction } from "./BulkDialog.tsx";
import { MemoryTable } from "./MemoryTable.tsx";
import { Part, ShowAll, type Preview } from "./Part.tsx";

const PAGE_SIZE = 100;
/** Everybody's notes are picked from those of all projects. */
const SIFTED_PAGES_MAX = 10;

interface Query {
    types: MemoryType[];
    closed: boolean;
    newestFirst: boolean;
    /** The first and the last day on which a note was last changed, as a date input gives them. Empty for no limit. */
    from: string;
    to: string;
}

const NEWEST: Query = { types: [], closed: false, newestFirst: true, from: "", to: "" };

function DayFilter({ label, value, onChange }: { label: string; value: string; onChange: (day: string) => void }) {
    return (
        <label class="check">
            {label}
            <input type="date" value={value} onChange={({ currentTarget }) => onChange(currentTarget.value)} />
        </label>
    );
}

/** In the reader's time zone. */
function startOf(day: string, daysLater = 0): string | undefined {
    const start = new Date(`${day}T00:00`);
    start.setDate(start.getDate() + daysLater);
    return Number.isNaN(start.getTime()) ? undefined : start.toISOString();
}

/** `opened` is the note in the inspector. */
export function Notes({ opened, preview }: { opened?: string; preview?: Preview }) {
    const { project, authorFilter } = useWorkspace();
    const mayWrite = useMayAdd()(project);
    const [query, setQuery] = useState(NEWEST);
    const [creating, setCreating] = useState(false);
    const close = () => setCreating(false);
    useShortcut("n", mayWrite && (() => setCreating(true)));
    const add = mayWrite && (
        <button type="button" onClick={() => setCreating(true)}>
            <Icon name="plus" /> Add a note
        </button>
    );
    return (
        <Part title="Notes" actions={add}>
            {preview ? (
                <Newest opened={opened} preview={preview} />
            ) : (
                <>
                    <div class="row between">
                        <div class="row">
                            <KindFilter types={query.types} onChange={(types) => setQuery({ ...query, types })} />
                            <AuthorFilter />
                            <DayFilter
                                label="Changed from"
                                value={query.from}
                                onChange={(from) => setQuery({ ...query, from })}
                            />
                            <DayFilter label="until" value={query.to} onChange={(to) => setQuery({ ...query, to })} />
                        </div>
                        <div class="row">
                            <Checkbox value={query.closed} onChange={(closed) => setQuery({ ...query, closed })}>
                                Include closed
                            </Checkbox>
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
                    <Pages key={JSON.stringify([query, authorFilter])} query={query} opened={opened} />
                </>
            )}
            {creating &&
                (project ? <AddLine project={project} isNote onClose={close} /> : <CreateMemory onClose={close} />)}
        </Part>
    );
}

function NoNotes() {
    return <p class="muted">There are no notes yet. They are what people and their assistants want remembered.</p>;
}

function Newest({ opened, preview }: { opened?: string; preview: Preview }) {
    const { project, authorFilter, revision } = useWorkspace();
    const load = useCallback(() => loadPage(project, authorFilter, NEWEST), [project, authorFilter]);
    return (
        <Await value={useLoad(load, revision)}>
            {({ memories, cursor }) => (
                <>
                    {memories.length > 0 && <MemoryTable memories={memories.slice(0, preview.limit)} opened={opened} />}
                    {(memories.length > preview.limit || cursor) && <ShowAll preview={preview}>notes</ShowAll>}
                    {!memories.length && !cursor && <NoNotes />}
                </>
            )}
        </Await>
    );
}

async function loadPage(
    project: string,
    person: string,
    { types, closed, newestFirst, from, to }: Query,
    cursor?: string,
) {
    const filter = {
        project,
        worded_by: person,
        updated_since: startOf(from),
        updated_before: startOf(to, 1),
        node_type: types.join(),
        include_invalidated: closed,
        without_documents: true,
        order: newestFirst ? "newest" : "oldest",
    };
    const memories: FullMemory[] = [];
    for (let left = project === EVERYWHERE ? SIFTED_PAGES_MAX : 1; left > 0; left--) {
        const page = await request<GraphPage>("GET", "api/graph/nodes", {
            query: { ...filter, limit: PAGE_SIZE, cursor },
        });
        memories.push(...heldBy(project, page.nodes));
        cursor = page.next_cursor;
        if (!cursor || memories.length >= PAGE_SIZE) break;
    }
    return { memories, cursor };
}

/** One action takes this many notes. */
const MATCHING_MAX = 5_000;

async function loadMatching(project: string, person: string, query: Query): Promise<FullMemory[]> {
    const all: FullMemory[] = [];
    let cursor: string | undefined;
    do {
        const page = await patiently(() => loadPage(project, person, query, cursor));
        all.push(...page.memories);
        cursor = page.cursor;
        if (all.length > MATCHING_MAX)
            throw new Error(
                `More than ${count(MATCHING_MAX, "note")} match. Choose an author, a kind or a date first.`,
            );
    } while (cursor);
    return all;
}

function Pages({ query, opened }: { query: Query; opened?: string }) {
    const { project, authorFilter, revision } = useWorkspace();
    const canWrite = useMayWrite()(project);
    const [cursors, setCursors] = useState<string[]>([]);
    const [selected, setSelected] = useState<string[]>([]);
    const [action, setAction] = useState<{ kind: BulkAction; memories: FullMemory[] }>();
    const load = useCallback(
        async () => ({ ...(await loadPage(project, authorFilter, query, cursors.at(-1))), cursors }),
        [project, authorFilter, query, cursors],
    );
    const page = useLoad(load, revision);
    const [matching, setMatching] = useState<FullMemory[]>([]);
    const search = useAction();
    const listed = new Map([...matching, ...(page.data?.memories ?? [])].map((memory) => [memory.id, memory]));
    const chosen = selected.flatMap((id) => listed.get(id) ?? []);
    const selectMatching = () =>
        search.run(async () => {
            const all = await loadMatching(project, authorFilter, query);
            setMatching(all);
            setSelected(all.map(({ id }) => id));
        });
    const endAction = () => {
        setAction(undefined);
        setMatching([]);
    };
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
                                        value={chosen.length > 0 && chosen.length >= memories.length}
                                        onChange={(all) => setSelected(all ? memories.map(({ id }) => id) : [])}
                                    >
                                        Select this page
                                    </Checkbox>
                                    {(!!cursor || shown.length > 0) && (
                                        <button
                                            type="button"
                                            class="link"
                                            aria-disabled={search.busy}
                                            onClick={selectMatching}
                                        >
                                            {search.busy ? "Selecting…" : "Select all that match"}
                                        </button>
                                    )}
                                    {chosen.length > 0 && <span class="muted">{chosen.length} selected</span>}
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
                            Page {shown.length + 1}: {count(memories.length, "note")}
                        </Pager>
                    </div>
                    <ErrorNotice error={search.error} />
                    {memories.length > 0 ? (
                        <MemoryTable
                            memories={memories}
                            opened={opened}
                            selected={selected}
                            onSelect={canWrite ? setSelected : undefined}
                        />
                    ) : cursor ? (
                        <Empty title="Nothing on this page matches; there are more" />
                    ) : query.types.length || query.from || query.to || shown.length ? (
                        <Empty title="No more notes match" />
                    ) : authorFilter ? (
                        <Empty title="No notes by this author" />
                    ) : (
                        <NoNotes />
                    )}
                    {action && <BulkDialog action={action.kind} memories={action.memories} onClose={endAction} />}
                </>
            )}
        </Await>
    );
}
