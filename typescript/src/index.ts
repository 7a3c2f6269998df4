// Long-term memory for TypeScript agents, backed by Waggle Cluster.
export { Client, type Options } from "./client.js";
export type { Content, Speaker } from "./content.js";
export type {
    CallOptions,
    Deleted,
    Details,
    Erased,
    Filters,
    Id,
    Kind,
    KindOrAlias,
    ListOptions,
    Memory,
    MemoryHit,
    MemoryPage,
    Metadata,
    RecordOptions,
    RecordReport,
    Time,
    UpdateOptions,
    User,
    Version,
} from "./types.js";
export * from "./errors.js";
