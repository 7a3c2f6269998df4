// Every memory of a project, a page at a time.
import { useCallback, useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { GraphPage } from "../api/types.ts";
import { MEMORY_TYPES } from "../graph/model.ts";
import { useLoad } from "../ui/async.ts";
import { MemoryBadges } from "../ui/badges.tsx";
import { Checkbox, SelectField } from "../ui/fields.tsx";
import { countMemories, formatDate, shorten } from "../ui/format.ts";
import { href, toMemory } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";
import { BulkDialog, type BulkAction } from "./BulkDialog.tsx";

const PAGE_SIZE = 50;
const TYPES = { "": "All", ...Object.fromEntries(Object.keys(MEMORY_TYPES).map((type) => [type, type])) };

export function Memories() {
    const [type, setType] = useState<string>("");
    const [closed, setClosed] = useState(false);
    return (
        <main class="page">
            <h1>Memories</h1>
            <div class="row">
                <SelectField<string> label="Type" options={TYPES} value={type} onChange={setType} />
                <Checkbox value={closed} onChange={setClosed}>
                    Include closed
                </Checkbox>
            </div>
            <Pages key={`${type} ${String(closed)}`} type={type} closed={closed} />
        </main>
    );
}

function Pages({ type, closed }: { type: string; closed: boolean }) {
    const { project, revision, canWrite } = useWorkspace();
    const [cursors, setCursors] = useState<string[]>([]);
    const [selected, setSelected] = useState<string[]>([]);
    const [action, setAction] = useState<BulkAction>();
    const load = useCallback(() => {
        const query = {
            project,
            node_type: type,
            include_invalidated: closed,
            limit: PAGE_SIZE,
            cursor: cursors.at(-1),
        };
        return request<GraphPage>("GET", "api/graph/nodes", { query });
    }, [project, type, closed, cursors]);
    const page = useLoad(load, revision);
    const chosen = page.data?.nodes.filter(({ id }) => selected.includes(id)) ?? [];
    const turnTo = (next: string[]) => {
        setSelected([]);
        setCursors(next);
    };
    const toggle = (id: string) =>
        setSelected(selected.includes(id) ? selected.filter((other) => other !== id) : [...selected, id]);
    return (
        <Await value={page}>
            {({ nodes, next_cursor }) => (
                <>
                    <div class="row">
                        <button
                            type="button"
                            disabled={page.loading || !cursors.length}
                            onClick={() => turnTo(cursors.slice(0, -1))}
                        >
                            Previous
                        </button>
                        <span role="status">
                            Page {cursors.length + 1}: {countMemories(nodes.length)}
                        </span>
                        <button
                            type="button"
                            disabled={page.loading || !next_cursor}
                            onClick={() => turnTo([...cursors, next_cursor ?? ""])}
                        >
                            Next
                        </button>
                        {canWrite && (
                            <>
                                <Checkbox
                                    value={chosen.length > 0 && chosen.length === nodes.length}
                                    onChange={(all) => setSelected(all ? nodes.map(({ id }) => id) : [])}
                                >
                                    Select this page
                                </Checkbox>
                                <button type="button" disabled={!chosen.length} onClick={() => setAction("close")}>
                                    Close selected
                                </button>
                                <button
                                    type="button"
                                    class="danger"
                                    disabled={!chosen.length}
                                    onClick={() => setAction("delete")}
                                >
                                    Delete selected
                                </button>
                            </>
                        )}
                    </div>
                    {nodes.length === 0 ? (
                        <Empty title={next_cursor ? "Nothing on this page matches; there are more" : "No memories"} />
                    ) : (
                        <Table
                            label="Memories"
                            columns={[...(canWrite ? ["Select"] : []), "Memory", "Type", "Updated"]}
                        >
                            {nodes.map((memory) => (
                                <tr key={memory.id}>
                                    {canWrite && (
                                        <td>
                                            <input
                                                type="checkbox"
                                                aria-label={`Select ${shorten(memory.content, 60)}`}
                                                checked={selected.includes(memory.id)}
                                                onChange={() => toggle(memory.id)}
                                            />
                                        </td>
                                    )}
                                    <td class="wrap">
                                        <a href={href(toMemory(memory.id))}>{shorten(memory.content, 200)}</a>
                                    </td>
                                    <td>
                                        <MemoryBadges memory={memory} />
                                    </td>
                                    <td>{formatDate(memory.updated_at)}</td>
                                </tr>
                            ))}
                        </Table>
                    )}
                    {action && <BulkDialog action={action} memories={chosen} onClose={() => setAction(undefined)} />}
                </>
            )}
        </Await>
    );
}
