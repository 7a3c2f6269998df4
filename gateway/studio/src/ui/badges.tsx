import type { Memory } from "../api/types.ts";

export const TypeBadge = ({ type }: { type: string }) => (
    <span class="type" data-type={type}>
        {type}
    </span>
);

export function MemoryBadges({ memory }: { memory: Memory }) {
    return (
        <span class="badges">
            <TypeBadge type={memory.node_type} />
            {memory.state && memory.state !== "current" && <span class="badge">{memory.state}</span>}
            {memory.confidence === "weak" && <span class="badge">weak</span>}
            {memory.confidence === "inferred" && memory.tags?.includes("curated") && <span class="badge">curated</span>}
            {memory.origin_site && <span class="badge">from {memory.origin_site}</span>}
            {memory.project && <span class="project">{memory.project}</span>}
        </span>
    );
}
