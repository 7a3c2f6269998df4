import { useCallback, useState } from "preact/hooks";
import { useAction, useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { capitalize, count, countMemories, formatDate, formatTime, projectName, words } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { Menu } from "../ui/Menu.tsx";
import { Pager } from "../ui/Pager.tsx";
import { Await, Empty, ErrorNotice } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";
import { loadPage, loadRun, restoreEach, rowsOf, takeOut, type Counts, type Item, type Row } from "./load.ts";

function summarize(verb: string, { memories, links, turns, kept }: Counts): string {
    const parts = [memories && countMemories(memories), links && count(links, "link"), turns && count(turns, "turn")];
    const done = `${verb} ${new Intl.ListFormat("en").format(parts.filter((part) => part !== 0)) || "nothing"}.`;
    return kept
        ? `${done} ${count(kept, "link stays", "links stay")} in the trash, because an end is deleted or the link was drawn again.`
        : done;
}

function describePeriod(days: number, project: string): string {
    const rule = days
        ? `Deleted items stay here for ${count(days, "day")}`
        : "The trash is off and new deletions are final";
    return project ? `${rule}.` : `${rule}, unless their project has its own period.`;
}

export function Trash({
    isAdministrator,
    personalProject,
}: {
    isAdministrator: boolean;
    personalProject?: string | null;
}) {
    const { project, canWrite, revision, changed } = useWorkspace();
    const [cursors, setCursors] = useState<string[]>([]);
    const after = cursors.at(-1);
    const loaded = useLoad(
        useCallback(() => loadPage(project, after), [project, after]),
        revision,
    );
    const [asking, setAsking] = useState<Item | "empty">();
    const [run, setRun] = useState<Item[]>();
    const restoring = useAction();
    const canEmpty = canWrite && (isAdministrator || project === personalProject);
    const where = project ? `in “${projectName(project)}”` : "in all projects";
    const close = () => setAsking(undefined);

    const apply = async (...[action, selection]: Parameters<typeof takeOut>) => {
        let total: Counts | undefined;
        try {
            for await (const soFar of takeOut(action, { project, ...selection })) total = soFar;
            close();
            if (!selection.id) setCursors([]);
        } finally {
            if (total) changed(summarize(action === "restore" ? "Restored" : "Permanently deleted", total));
            else loaded.reload();
        }
    };

    const restore = ([{ id, batch, project: own }, ...others]: Row) =>
        apply("restore", others.length ? { batch, project: own } : { id });

    return (
        <main class="page wide dense listing trash">
            <div class="row between">
                <div>
                    <h1>Trash</h1>
                    <p class="muted">
                        {loaded.data && describePeriod(loaded.data.days, project)}
                        {!isAdministrator && " You see what you wrote or deleted."}
                    </p>
                </div>
                {canEmpty && (
                    <button type="button" class="danger" onClick={() => setAsking("empty")}>
                        Empty trash
                    </button>
                )}
            </div>
            <ErrorNotice error={restoring.error} />
            <Await value={loaded}>
                {({ items, next }) => (
                    <>
                        {(after ?? next) && (
                            <Pager
                                previous={after ? () => setCursors(cursors.slice(0, -1)) : undefined}
                                next={
                                    next && next !== after && !loaded.loading
                                        ? () => setCursors([...cursors, next])
                                        : undefined
                                }
                            >
                                Page {cursors.length + 1}
                            </Pager>
                        )}
                        {items.length ? (
                            <Table
                                label="Trash"
                                columns={["Item", "Removed", "Kept until", ...(canWrite ? ["Actions"] : [])]}
                            >
                                {rowsOf(items).map((row) => (
                                    <tr key={row[0].id}>
                                        <Cells row={row} />
                                        {canWrite && (
                                            <td>
                                                <div class="row end">
                                                    <button
                                                        type="button"
                                                        aria-disabled={restoring.busy}
                                                        onClick={() => restoring.run(() => restore(row))}
                                                    >
                                                        Restore
                                                    </button>
                                                    <Menu
                                                        label="Actions for this item"
                                                        items={[
                                                            {
                                                                title: "Restore all that went with it",
                                                                onSelect: () => setAsking(row[0]),
                                                            },
                                                            row[0].kind === "memory" && {
                                                                title: "Restore the notes deleted around it",
                                                                onSelect: () =>
                                                                    restoring.run(async () =>
                                                                        setRun(await loadRun(project, row[0])),
                                                                    ),
                                                            },
                                                        ]}
                                                    />
                                                </div>
                                            </td>
                                        )}
                                    </tr>
                                ))}
                            </Table>
                        ) : (
                            <Empty title={after ? "No more items" : "Nothing to restore"} />
                        )}
                    </>
                )}
            </Await>
            {asking === "empty" && (
                <FormDialog
                    title="Empty the trash?"
                    submit="Delete permanently"
                    danger
                    onSubmit={() => apply("empty", { confirm: true })}
                    onClose={close}
                >
                    <p>Every deletion {where} becomes final. This cannot be undone.</p>
                    {!project && <p>That includes other people’s personal items, which are not listed here.</p>}
                </FormDialog>
            )}
            {run && (
                <FormDialog
                    title={`Restore ${count(run.length, "note")}?`}
                    submit="Restore them"
                    onSubmit={async () => {
                        const outcome = await restoreEach(run.map(({ id }) => id));
                        setRun(undefined);
                        setCursors([]);
                        changed(outcome);
                    }}
                    onClose={() => setRun(undefined)}
                >
                    <p>
                        <Author id={run[0]?.deleted_by ?? ""} /> deleted them one after another, from{" "}
                        {formatTime(run.at(-1)?.deleted_at ?? "")} on.
                    </p>
                </FormDialog>
            )}
            {typeof asking === "object" && (
                <FormDialog
                    title="Restore all that went with it?"
                    submit="Restore all"
                    onSubmit={() => apply("restore", { batch: asking.batch })}
                    onClose={close}
                >
                    <p>
                        The items {project && where} that were {words(asking.cause)} together on{" "}
                        {formatTime(asking.deleted_at)} come back.
                    </p>
                </FormDialog>
            )}
        </main>
    );
}

function Cells({ row }: { row: Row }) {
    const turns = row.filter(({ kind }) => kind === "turn");
    const sections = row.filter(({ is_section }) => is_section);
    const memories = row.filter(({ kind, is_section }) => kind === "memory" && !is_section);
    // The list has the last turn first.
    const item = turns.at(-1) ?? sections.at(-1) ?? row[0];
    const counts = [
        turns.length && count(turns.length, "turn"),
        sections.length && count(sections.length, "section"),
        memories.length && countMemories(memories.length),
    ];
    const contents = counts.filter(Boolean).join(", ");
    return (
        <>
            <th scope="row">
                <span class="excerpt">
                    <WithCode text={item.preview} />
                </span>
                <span class="badges">
                    <span class="badge">{row.length > 1 || item.is_section ? contents : item.kind}</span>
                    {item.project && <span class="project">{projectName(item.project)}</span>}
                </span>
            </th>
            <td class="muted">
                <div>
                    {capitalize(words(item.cause))} by <Author id={item.deleted_by} />
                </div>
                <small>{formatTime(item.deleted_at)}</small>
            </td>
            <td class="muted" data-column="Kept until" title={formatTime(item.expires_at)}>
                {formatDate(item.expires_at)}
            </td>
        </>
    );
}
