import { useState } from "preact/hooks";
import { linkPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { Conflict, FullLink, Memory } from "../api/types.ts";
import { isOpenConflict } from "../graph/model.ts";
import { useMayWrite } from "../project/names.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { Side } from "./Side.tsx";

const CONFLICTS_MAX = 25;

export const loadConflicts = (project: string) =>
    tool("list_conflicts", { project, limit: CONFLICTS_MAX, token_budget: PAGE_BUDGET });

export function Conflicts({ conflicts, truncated, warnings }: Awaited<ReturnType<typeof loadConflicts>>) {
    return (
        <>
            {conflicts.map((conflict) => (
                <ConflictCard key={conflict.edge.id} conflict={conflict} />
            ))}
            {(truncated || warnings?.includes("list_cut")) && (
                <p class="muted">Older conflicts appear as you resolve these.</p>
            )}
        </>
    );
}

function ConflictCard({ conflict: { edge, reason, source_node, target_node } }: { conflict: Conflict }) {
    const { changed } = useWorkspace();
    const canWrite = useMayWrite()(source_node.project);
    const [note, setNote] = useState("");
    const action = useWrite();
    const resolve = (winner?: string) =>
        action.run(async () => {
            // This page may have been open for hours, and a second resolution would reverse the first.
            if (!isOpenConflict(await request<FullLink>("GET", linkPath(edge.id)))) {
                changed("Somebody has resolved this conflict meanwhile, so nothing was changed.");
                return;
            }
            await tool("resolve_conflict", { edge_id: edge.id, winner, resolution_note: note });
            const undo = async () => {
                await tool("resolve_conflict", { edge_id: edge.id });
                changed("Both memories are valid again.");
            };
            if (winner) changed("Conflict resolved. The other memory is closed.", undo);
            else changed("Conflict resolved. Both memories stay valid.");
        });
    const side = (memory: Memory, other: Memory) => (
        <Side memory={memory} other={other}>
            {canWrite && (
                <button type="button" aria-disabled={action.busy} onClick={() => resolve(memory.id)}>
                    Keep this
                </button>
            )}
        </Side>
    );
    return (
        <article class="card pair">
            {side(target_node, source_node)}
            {side(source_node, target_node)}
            <div class="row verdict">
                <small>
                    {edge.relationship === "updates" ? "The second may replace the first" : "Contradiction"}
                    {reason && `: ${reason}`}
                </small>
                {canWrite && (
                    <>
                        <input
                            aria-label="Resolution note"
                            placeholder="Note (optional)"
                            value={note}
                            onInput={(event) => setNote(event.currentTarget.value)}
                        />
                        <button type="button" aria-disabled={action.busy} onClick={() => resolve()}>
                            Keep both
                        </button>
                    </>
                )}
            </div>
            <ErrorNotice error={action.error} />
        </article>
    );
}
