// The arguments and results of a client.
import type { Speaker } from "./content.js";
import type { components, operations } from "./openapi.js";

export type Schemas = components["schemas"];
/** A kind, or one of the words that stand for a kind with a tag. */
export type KindOrAlias = operations["store_node"]["requestBody"]["content"]["application/json"]["node_type"];
export type Kind = Exclude<KindOrAlias, "rule" | "trap">;
export type Id = string | number | bigint;
/** Text is ISO 8601, and keeps its offset. */
export type Time = Date | string;
export type Metadata = Record<string, unknown>;

export interface Origin {
    /** `turn` for what only a conversation says. */
    source?: "memory" | "turn";
    speaker?: Speaker;
    said_at?: string;
}

export type Memory = Schemas["Node"] & Origin;
export type MemoryHit = Schemas["NodeHit"] & Origin & { metadata?: Metadata; speaker_name?: string };
export type Version = Schemas["NodeVersion"];

export interface CallOptions {
    /** Ends the call and its retries with the signal's reason. A write may have happened. */
    signal?: AbortSignal;
}

export interface Details extends CallOptions {
    tags?: string | readonly string[];
    metadata?: Metadata;
    saidAt?: Time;
    expiresAt?: Time;
}

/** A memory must have all of `tags` and `metadata`, and one of `kinds`. */
export interface Filters extends CallOptions {
    tags?: string | readonly string[];
    metadata?: Metadata;
    /** Conditions on metadata, such as `{ OR: [{ priority: { gte: 3 } }, { status: { in: ["open"] } }] }`. */
    filters?: Metadata;
    agentId?: Id;
    kinds?: KindOrAlias | readonly KindOrAlias[];
}

export interface ListOptions extends Filters {
    includeExpired?: boolean;
}

export interface RecordOptions extends CallOptions {
    sessionId: Id;
    saidAt?: Time;
}

export interface UpdateOptions extends Details {
    expectedVersion?: number | null;
    removeExpiry?: boolean;
}

/** What became of recorded messages. */
export interface RecordReport {
    transcript_records_written: number;
    transcript_records_skipped: number;
    nodes_created: number;
    nodes_reused: number;
    warnings: string[];
}

export interface MemoryPage {
    memories: Memory[];
    /** Absent on the last page. An earlier page can be short or empty. */
    next_cursor?: string;
}

export interface User {
    id: string;
    project: string;
    memories: number;
    turns: number;
    last_used_at: string;
}

export type Deleted = Record<`deleted_${"nodes" | "edges" | "transcripts" | "sessions"}`, number>;

export interface Erased extends Record<"memories" | "evidence" | "turns" | "links" | "sessions", number> {
    /** The rows that a search after the removal still found, by kind. */
    residue: Record<string, number>;
}
