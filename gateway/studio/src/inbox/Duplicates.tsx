import { useState } from "preact/hooks";
import { linkPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { DuplicatePair, Memory } from "../api/types.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { Facts } from "../ui/Facts.tsx";
import { words } from "../ui/format.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { Side } from "./Side.tsx";
import { useMayWrite } from "../project/names.ts";

const PAIRS_PER_STEP = 10;

export const loadPairs = (project: string) =>
    tool("dedup_candidates", { project, only_mergeable: true, token_budget: PAGE_BUDGET });

export function Duplicates({ pairs, truncated, warnings }: Awaited<ReturnType<typeof loadPairs>>) {
    const [shown, setShown] = useState(PAIRS_PER_STEP);
    return (
        <>
            {pairs.slice(0, shown).map((pair) => (
                <DuplicateCard key={pair.a.id + pair.b.id} pair={pair} />
            ))}
            {pairs.length > shown && (
                <button type="button" onClick={() => setShown(shown + PAIRS_PER_STEP)}>
                    Show more
                </button>
            )}
            {(truncated || warnings?.includes("scan_cut")) && (
                <p class="muted">
                    These are the closest pairs among the newest memories. Choose a project to see others.
                </p>
            )}
            {warnings?.includes("vectors_pending") && <p class="muted">Some memories are still being indexed.</p>}
        </>
    );
}

function DuplicateCard({ pair: { a, b, similarity, blocked_by } }: { pair: DuplicatePair }) {
    const { changed } = useWorkspace();
    const canWrite = useMayWrite()(a.project);
    const [merging, setMerging] = useState<{ kept: Memory; merged: Memory }>();
    const action = useWrite();
    const dismiss = async () => {
        const link = await tool("store_edge", {
            source_id: a.id,
            target_id: b.id,
            relationship: "similar_to",
            weight: 0,
        });
        changed("Kept both memories.", async () => {
            await request("DELETE", linkPath(link.id));
            changed("They are possible duplicates again.");
        });
    };
    const side = (kept: Memory, merged: Memory) => (
        <Side memory={kept} other={merged}>
            {canWrite && (
                <button type="button" onClick={() => setMerging({ kept, merged })}>
                    Merge into this
                </button>
            )}
        </Side>
    );
    return (
        <article class="card pair">
            {side(a, b)}
            {side(b, a)}
            <div class="row verdict">
                <small>
                    Similarity {similarity.toFixed(2)}
                    {blocked_by.length > 0 && ` · differences: ${blocked_by.map(words).join(", ")}`}
                </small>
                {canWrite && (
                    <button type="button" aria-disabled={action.busy} onClick={() => action.run(dismiss)}>
                        Not duplicates
                    </button>
                )}
            </div>
            <ErrorNotice error={action.error} />
            {merging && (
                <FormDialog
                    title="Merge these memories?"
                    submit="Merge"
                    danger
                    onClose={() => setMerging(undefined)}
                    onSubmit={async () => {
                        await tool("canonicalize_node", {
                            canonical_id: merging.kept.id,
                            node_ids: [merging.merged.id],
                        });
                        setMerging(undefined);
                        changed("Memories merged.");
                    }}
                >
                    <Facts items={{ Keep: merging.kept.content, Merge: merging.merged.content }} />
                    <p>
                        The kept memory receives the other’s wording, evidence, tags and links, but not its earlier
                        versions. <strong>A merge is final.</strong>
                    </p>
                </FormDialog>
            )}
        </article>
    );
}
