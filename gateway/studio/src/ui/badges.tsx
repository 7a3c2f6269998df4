import type { Memory } from "../api/types.ts";
import { typeOf } from "../graph/model.ts";
import { projectName } from "./format.ts";

export const TypeBadge = ({ type }: { type: string }) => (
    <span class="type" data-type={type}>
        {type}
    </span>
);

export function MemoryBadges({ memory, withProject = true }: { memory: Memory; withProject?: boolean }) {
    const state = memory.superseded_by && memory.state === "closed" ? "outdated" : memory.state;
    const isContested = memory.conflicts?.some((conflict) => conflict.state === "open");
    return (
        <span class="badges">
            {memory.suggested ? <span class="badge">suggestion</span> : <TypeBadge type={typeOf(memory)} />}
            {state && state !== "current" && <span class="badge">{state}</span>}
            {memory.possibly_outdated && <span class="badge">possibly outdated</span>}
            {isContested && <span class="badge bad">conflict</span>}
            {memory.confidence === "weak" && <span class="badge">weak</span>}
            {memory.confidence === "inferred" && (
                <span class="badge">{memory.tags?.includes("curated") ? "curated" : "extracted"}</span>
            )}
            {memory.origin_site && <span class="badge">from {memory.origin_site}</span>}
            {withProject && memory.project && <span class="project">{projectName(memory.project)}</span>}
        </span>
    );
}
