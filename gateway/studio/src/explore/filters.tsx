import type { Memory, MemoryType } from "../api/types.ts";
import { MEMORY_TYPES, merge, typeOf, type Graph } from "../graph/model.ts";
import { Checkbox } from "../ui/fields.tsx";
import { capitalize } from "../ui/format.ts";

export interface Filters {
    /** Empty selects every type. */
    types: MemoryType[];
    weakLinks: boolean;
    closed: boolean;
}

export const DEFAULT_FILTERS: Filters = { types: [], weakLinks: true, closed: false };

export const validFrom = (memory: Memory) => Date.parse(memory.valid_from ?? memory.updated_at);

/** `keep` is the selected memory, which stays visible even if it is closed. */
export function applyFilters(graph: Graph, filters: Filters, asOf: number | undefined, keep?: string): Graph {
    const isShown = (memory: Memory) => {
        if (asOf === undefined)
            return filters.closed || memory.id === keep || (memory.state ?? "current") === "current";
        return validFrom(memory) <= asOf && (filters.closed || !memory.valid_to || asOf < Date.parse(memory.valid_to));
    };
    const hasType = (memory: Memory) => !filters.types.length || filters.types.some((type) => type === typeOf(memory));
    const valid = graph.memories.filter((memory) => hasType(memory) && isShown(memory));
    // A memory that is closed today is drawn as current at a time when it was valid.
    const stateThen = (memory: Memory, time: number) =>
        memory.valid_to && Date.parse(memory.valid_to) <= time ? "closed" : "current";
    return merge({
        memories: asOf === undefined ? valid : valid.map((memory) => ({ ...memory, state: stateThen(memory, asOf) })),
        links: graph.links.filter((link) => filters.weakLinks || link.confidence !== "weak"),
    });
}

export function KindFilter({ types, onChange }: { types: MemoryType[]; onChange: (types: MemoryType[]) => void }) {
    const kinds = Object.keys(MEMORY_TYPES) as MemoryType[];
    return (
        <select
            class="filter"
            aria-label="Kind"
            value={types[0] ?? ""}
            onChange={({ currentTarget }) => onChange(kinds.filter((kind) => kind === currentTarget.value))}
        >
            <option value="">All kinds</option>
            {kinds.map((kind) => (
                <option key={kind} value={kind}>
                    {capitalize(kind)}
                </option>
            ))}
        </select>
    );
}

export function FilterBar({ filters, onChange }: { filters: Filters; onChange: (filters: Filters) => void }) {
    return (
        <div class="filters">
            <KindFilter types={filters.types} onChange={(types) => onChange({ ...filters, types })} />
            <div class="row">
                <Checkbox value={filters.weakLinks} onChange={(weakLinks) => onChange({ ...filters, weakLinks })}>
                    Weak links
                </Checkbox>
                <Checkbox value={filters.closed} onChange={(closed) => onChange({ ...filters, closed })}>
                    Closed
                </Checkbox>
            </div>
        </div>
    );
}
