import { useCallback } from "preact/hooks";
import { PAGE_BUDGET, tool } from "../api/client.ts";
import { useLoad } from "../ui/async.ts";
import { WithCode } from "../ui/highlight.tsx";
import { ErrorNotice } from "../ui/states.tsx";

/** The lines that this one has replaced. */
export function Predecessors({ id }: { id: string }) {
    const { data, error } = useLoad(
        useCallback(() => tool("get_node_history", { node_id: id, max_depth: 1, token_budget: PAGE_BUDGET }), [id]),
    );
    const replaced = data?.related_nodes?.filter(({ superseded_by }) => superseded_by === id) ?? [];
    return (
        <>
            {replaced.map((memory) => (
                <p key={memory.id} class="muted">
                    It replaced: <WithCode text={memory.content} />
                </p>
            ))}
            <ErrorNotice error={error} />
        </>
    );
}
