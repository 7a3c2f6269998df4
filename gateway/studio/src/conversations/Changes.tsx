// Who added, replaced, retired or deleted what.
import { useCallback, useState } from "preact/hooks";
import { memoryPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { FullMemory, Schemas } from "../api/types.ts";
import { Decisions } from "../context/Lines.tsx";
import { EVERYWHERE, reopen } from "../context/load.ts";
import { shortLabelOf, useMayWrite } from "../project/names.ts";
import { loadPage as loadTrash } from "../trash/load.ts";
import { Age } from "../ui/Age.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { count, formatNumber, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { href, toMemory, toPage } from "../ui/route.ts";
import { Await, ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

type Change = Schemas["Event"];

/** A change has its line's present state, which only the latest one of that line has caused. */
function verbOf({ kind, line, successor }: Change, isLatest: boolean): string {
    if (kind === "node_created") return "added";
    if (isLatest && line?.state === "closed") return successor ? "replaced" : "retired";
    return kind === "node_closed" ? "retired" : "changed";
}

/** A replaced line returns by replacing its successor, so that the two are never current together. */
async function restore({ node_id: id = "", successor }: Change): Promise<void> {
    if (!successor) {
        await reopen(id);
        return;
    }
    const { label, content, node_type, project, tags } = await request<FullMemory>("GET", memoryPath(id));
    const body = { label, content, node_type, tags, project: project || EVERYWHERE, supersedes: [successor.id] };
    await request("POST", "api/graph/nodes", { body });
}

function Struck({ text = "" }: { text?: string }) {
    return (
        <p class="muted">
            <del>
                <WithCode text={shorten(text, 400)} />
            </del>
        </p>
    );
}

function Linked({ note }: { note: Schemas["BriefNode"] }) {
    return (
        <p>
            <a class="title" href={href(toMemory(note.id))}>
                <WithCode text={shorten(note.content ?? "", 400)} />
            </a>
        </p>
    );
}

function Item({ change, isLatest }: { change: Change; isLatest: boolean }) {
    const { line, successor, author = "", timestamp } = change;
    const { project, changed } = useWorkspace();
    const canWrite = useMayWrite()(line?.project);
    const action = useWrite();
    const hasEnded = isLatest && line?.state === "closed";
    const onSelect = () =>
        action.run(async () => {
            await restore(change);
            changed("It is back.");
        });
    return (
        <li>
            <div>
                <span class="badges">
                    <span>
                        <Author id={author} /> {verbOf(change, isLatest)} · <Age time={timestamp} />
                    </span>
                    {!isLatest && <span class="badge">wording of a later edit</span>}
                    {line?.project !== project && (
                        <span class="project">{shortLabelOf(line?.project ?? EVERYWHERE)}</span>
                    )}
                </span>
                {hasEnded && successor && <Linked note={successor} />}
                {hasEnded ? <Struck text={line.content} /> : line && <Linked note={line} />}
                {hasEnded && canWrite && !successor?.state && (
                    <Decisions items={[{ title: "Restore", onSelect }]} busy={action.busy} />
                )}
                <ErrorNotice error={action.error} />
            </div>
        </li>
    );
}

/** Deletions, whose text is gone, or the changes of an import. */
function Run({ change: { line, author = "", timestamp, project = "", count: length = 0 } }: { change: Change }) {
    const what = line ? "updated documents" : `deleted ${count(length, "item")}`;
    const target = line
        ? { ...toPage("contents", project || EVERYWHERE), show: "documents" }
        : toPage("trash", project);
    return (
        <li>
            <div>
                <span class="badges">
                    <span>
                        <Author id={author} /> {what} · <Age time={timestamp} />
                    </span>
                    <span class="project">{shortLabelOf(project || EVERYWHERE)}</span>
                </span>
                <a href={href(target)}>
                    {line
                        ? `${line.label?.split(" › ")[0] ?? ""} (${count(length, "change")} in all)`
                        : "See the trash"}
                </a>
            </div>
        </li>
    );
}

/** As many as one request lists. */
const OPENED_MAX = 200;

/** Many notes of one writer in one project. */
function Fold({
    change: { author = "", timestamp, project = "", count: length = 0, folded_since, line },
}: {
    change: Change;
}) {
    const [isOpen, setOpen] = useState(false);
    return (
        <li>
            <div>
                <span class="badges">
                    <span>
                        <Author id={author} /> changed {count(length, "note")} · <Age time={timestamp} />
                    </span>
                    <span class="project">{shortLabelOf(project || EVERYWHERE)}</span>
                </span>
                <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
                    <summary>
                        {shorten(line?.content ?? "", 100)}{" "}
                        <span class="muted">(and {formatNumber(length - 1)} more)</span>
                    </summary>
                    {isOpen && (
                        <Changes
                            limit={OPENED_MAX}
                            within={{ project, author, since: folded_since ?? undefined, until: timestamp }}
                        />
                    )}
                    {isOpen && length > OPENED_MAX && (
                        <p class="muted">These are the latest. The project’s notes have all, by author.</p>
                    )}
                </details>
            </div>
        </li>
    );
}

/** A new note that has replaced another is in the other's entry, above what it replaced. */
function withoutRepeats(items: Change[]): Change[] {
    const latest = new Map(items.toReversed().map((change) => [change.node_id, change]));
    const replaced = items.filter(
        (change) => !change.count && change.successor && latest.get(change.node_id) === change,
    );
    const successors = new Set(replaced.map(({ successor }) => successor?.id));
    const shown = items.filter((change) => {
        const hasEnded = change.line?.state === "closed" && latest.get(change.node_id) !== change;
        return !!change.count || !(hasEnded || (change.kind === "node_created" && successors.has(change.node_id)));
    });
    // A replaced note's latest change may be somebody's edit, so the successor's writer is named.
    return shown.map((change) => {
        const isOrigin = ({ kind, node_id }: Change) => kind === "node_created" && node_id === change.successor?.id;
        const { author, timestamp } = (replaced.includes(change) && items.find(isOrigin)) || change;
        return { ...change, author, timestamp };
    });
}

/** Somebody's trash has only what they wrote or deleted, so a link to it would lead the others to nothing. */
async function withoutOthersDeletions(items: Change[]): Promise<Change[]> {
    const isDeletion = (change: Change) => !!change.count && !change.line && !change.folded_since;
    const deleters = new Set<string>();
    for (const project of new Set(items.filter(isDeletion).map((change) => change.project ?? ""))) {
        const trash = await loadTrash(project).catch(() => undefined);
        for (const item of trash?.items ?? []) deleters.add(`${project} ${item.deleted_by}`);
    }
    return items.filter((change) => !isDeletion(change) || deleters.has(`${change.project ?? ""} ${change.author}`));
}

interface Within {
    project: string;
    author: string;
    since?: string;
    until: string;
}

export function Changes({ limit, within }: { limit: number; within?: Within }) {
    const workspace = useWorkspace();
    const { project = workspace.project, author, since, until } = within ?? {};
    const load = useCallback(async () => {
        const { items } = await tool("timeline", {
            project,
            author,
            since,
            until,
            activity: true,
            fold: true,
            limit,
            token_budget: PAGE_BUDGET,
        });
        return withoutRepeats(workspace.canApprove ? items : await withoutOthersDeletions(items));
    }, [project, author, since, until, limit, workspace.canApprove]);
    return (
        <Await value={useLoad(load, workspace.revision)}>
            {(items) =>
                items.length ? (
                    <ul class={within ? "lines" : "card lines"}>
                        {items.map((change) => {
                            const key = `${change.node_id} ${change.kind} ${change.timestamp}`;
                            const isLatest = items.find(({ node_id }) => node_id === change.node_id) === change;
                            if (change.folded_since) return <Fold key={key} change={change} />;
                            return change.count ? (
                                <Run key={key} change={change} />
                            ) : (
                                <Item key={key} change={change} isLatest={isLatest} />
                            );
                        })}
                    </ul>
                ) : (
                    <p class="muted">Nothing has changed yet.</p>
                )
            }
        </Await>
    );
}
