// Who added, replaced, retired or deleted what.
import { useCallback } from "preact/hooks";
import { memoryPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { FullMemory, Schemas } from "../api/types.ts";
import { Decisions } from "../context/Lines.tsx";
import { EVERYWHERE, reopen } from "../context/load.ts";
import { partsOf, useMayWrite } from "../project/names.ts";
import { Age } from "../ui/Age.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { count, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { href, toPage } from "../ui/route.ts";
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
                    {line?.project !== project && (
                        <span class="project">{partsOf(line?.project ?? EVERYWHERE).name}</span>
                    )}
                </span>
                <p>
                    <WithCode text={shorten(line?.content ?? "", 400)} />
                </p>
                {hasEnded && successor && (
                    <p class="muted">
                        Replaced by: <WithCode text={successor.content ?? ""} />
                    </p>
                )}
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
                    <span class="project">{partsOf(project || EVERYWHERE).name}</span>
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

export function Changes({ limit }: { limit: number }) {
    const { project, revision } = useWorkspace();
    const load = useCallback(
        () => tool("timeline", { project, activity: true, limit, token_budget: PAGE_BUDGET }),
        [project, limit],
    );
    return (
        <Await value={useLoad(load, revision)}>
            {({ items }) =>
                items.length ? (
                    <ul class="card lines">
                        {items.map((change) => {
                            const key = `${change.node_id} ${change.kind} ${change.timestamp}`;
                            const isLatest = items.find(({ node_id }) => node_id === change.node_id) === change;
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
