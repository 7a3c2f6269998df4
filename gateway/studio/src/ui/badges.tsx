import type { Memory } from "../api/types.ts";
import { typeOf } from "../graph/model.ts";
import { labelOf } from "./format.ts";

export const TypeBadge = ({ type }: { type: string }) => (
    <span class="type" data-type={type}>
        {type}
    </span>
);

/** Whether a note is outdated or in conflict. */
export function StateBadges({ memory }: { memory: Memory }) {
    const state = memory.superseded_by && memory.state === "closed" ? "outdated" : memory.state;
    const isContested = memory.conflicts?.some((conflict) => conflict.state === "open");
    return (
        <>
            {state && state !== "current" && <span class="badge">{state}</span>}
            {memory.possibly_outdated && <span class="badge">possibly outdated</span>}
            {isContested && <span class="badge bad">conflict</span>}
        </>
    );
}

export function MemoryBadges({ memory, withProject = true }: { memory: Memory; withProject?: boolean }) {
    return (
        <span class="badges">
            {memory.suggested ? <span class="badge">suggestion</span> : <TypeBadge type={typeOf(memory)} />}
            <StateBadges memory={memory} />
            {memory.confidence === "weak" && <span class="badge">weak</span>}
            {memory.confidence === "inferred" && (
                <span class="badge">{memory.tags?.includes("curated") ? "curated" : "extracted"}</span>
            )}
            {memory.origin_site && <span class="badge">from {memory.origin_site}</span>}
            {withProject && memory.project && <span class="project">{labelOf(memory.project)}</span>}
        </span>
    );
}
