// Gives memories from every route the fields of a search result.
import type { Memory, MemoryHit } from "./types.js";

export function described<T extends Memory | MemoryHit>(memory: T): T {
    const speaker = ["user", "assistant"].find((role) => memory.tags?.includes(`speaker:${role}`));
    return {
        source: "memory",
        said_at: memory.valid_from ?? memory.updated_at,
        ...(speaker && { speaker }),
        ...memory,
    };
}
