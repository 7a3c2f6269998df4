// Gives memories from every route the fields of a search result.
import { isDeepStrictEqual } from "node:util";
import type { Memory, MemoryHit, Metadata } from "./types.js";

export function described<T extends Memory | MemoryHit>(memory: T): T {
    const speaker = ["user", "assistant"].find((role) => memory.tags?.includes(`speaker:${role}`));
    return {
        source: "memory",
        said_at: memory.valid_from ?? memory.updated_at,
        ...(speaker && { speaker }),
        ...memory,
    };
}

export function matches(memory: Memory, tags: string[] = [], metadata: Metadata = {}): boolean {
    return (
        tags.every((tag) => memory.tags?.some((held) => held.toLowerCase() === tag.trim().toLowerCase())) &&
        Object.entries(metadata).every(([key, value]) => isDeepStrictEqual(memory.metadata?.[key], value))
    );
}
