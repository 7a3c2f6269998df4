// Who added, replaced or retired which line.
import { useCallback } from "preact/hooks";
import { memoryPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { FullMemory, Schemas } from "../api/types.ts";
import { Decisions } from "../context/Lines.tsx";
import { EVERYWHERE, reopen } from "../context/load.ts";
import { partsOf } from "../project/names.ts";
import { Age } from "../ui/Age.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { WithCode } from "../ui/highlight.tsx";
import { Await, Empty, ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

type Change = Schemas["Event"];

const CHANGES_MAX = 100;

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
    const { project, canWrite, changed } = useWorkspace();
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
                    <WithCode text={line?.content ?? ""} />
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

export function Changes() {
    const { project, revision } = useWorkspace();
    const load = useCallback(
        () => tool("timeline", { project, lines: true, limit: CHANGES_MAX, token_budget: PAGE_BUDGET }),
        [project],
    );
    return (
        <section class="card" aria-label="Changes">
            <h2>Latest changes</h2>
            <Await value={useLoad(load, revision)}>
                {({ items }) =>
                    items.length ? (
                        <ul class="lines">
                            {items.map((change) => (
                                <Item
                                    key={`${change.node_id} ${change.kind} ${change.timestamp}`}
                                    change={change}
                                    isLatest={items.find(({ node_id }) => node_id === change.node_id) === change}
                                />
                            ))}
                        </ul>
                    ) : (
                        <Empty title="No line has changed yet" />
                    )
                }
            </Await>
        </section>
    );
}
