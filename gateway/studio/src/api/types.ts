// Studio's names for the types that are generated from the gateway's OpenAPI document.
import type { components, operations } from "./openapi.d.ts";

export type Schemas = components["schemas"];

/** The schemas make a field optional if any response omits it. This marks those that Studio's requests always get. */
type With<T, K extends keyof T> = T & { [P in K]-?: NonNullable<T[P]> };
type Override<T, U> = Omit<T, keyof U> & U;

type Json<T> = T extends { content: { "application/json": infer Body } } ? Body : never;
type Input<N extends keyof operations> = Json<operations[N]["requestBody"]>;
type Output<N extends keyof operations> = operations[N]["responses"] extends { 200: infer R } ? Json<R> : never;
type Tool<N extends keyof operations, Narrowed = object> = { input: Input<N>; output: Override<Output<N>, Narrowed> };

export type MemoryType = Input<"store_node">["node_type"];
export type Relationship = Input<"store_edge">["relationship"];

export type Memory = With<Schemas["BriefNode"], "label" | "content"> &
    Pick<Schemas["Node"], "session_id"> &
    Pick<Schemas["NodeHit"], "possibly_outdated" | "suggested">;
export type FullMemory = With<Schemas["Node"], "label" | "content" | "node_type" | "updated_at" | "version">;
export type MemoryHit = With<Schemas["NodeHit"], "label" | "content">;
export type Link = Schemas["BriefEdge"] & Pick<Schemas["Edge"], "resolution">;
export type FullLink = With<
    Schemas["Edge"],
    "source_id" | "target_id" | "relationship" | "confidence" | "origin" | "weight" | "created_at" | "version"
>;
export type Version = Schemas["NodeVersion"];
export type Turn = Schemas["Turn"];
export type TurnHit = Schemas["TurnHit"];
export type ReplayEntry = Schemas["ReplayEntry"];
export type Conflict = Override<Schemas["ListedConflict"], { source_node: Memory; target_node: Memory }>;
export type DuplicatePair = Override<Schemas["DuplicatePair"], { a: Memory; b: Memory }>;
export type GraphPage = Override<Schemas["GraphPage"], { nodes: FullMemory[]; edges: FullLink[] }>;
export type TurnPage = With<Schemas["GraphPage"], "transcripts">;
export type ImportReport = Schemas["FileImported"];
export type Converted = Schemas["Converted"];
export type HandoffReport = Schemas["HandoffReport"];
export type Session = With<Schemas["ScopeDetail"], "session_id">;
export type Key = Schemas["ListedKey"];
export type Person = Schemas["Person"];
export type PersonName = Schemas["PersonName"];
export type Team = Schemas["Team"];
export type OwnProject = Schemas["OwnProject"];
export type ManagedProject = Schemas["Project"];
export type Approval = Schemas["Approval"];
export type AuditEvent = Schemas["AuditEvent"];
export type AuditQuery = NonNullable<operations["list_audit_events"]["parameters"]["query"]>;
export type ChainPage = Schemas["ChainPage"];
export type Cluster = Schemas["ClusterStatus"];
export type Conditions = Schemas["Conditions"];
export type Sites = Schemas["Overview"];

export interface Tools {
    canonicalize_node: Tool<"canonicalize_node">;
    dedup_candidates: Tool<"dedup_candidates", { pairs: DuplicatePair[] }>;
    delete_node: Tool<"delete_node">;
    get_node_history: Tool<"get_node_history", { node: FullMemory | Schemas["Tombstone"]; related_nodes?: Memory[] }>;
    get_stats: Tool<"get_stats">;
    list_conflicts: Tool<"list_conflicts", { conflicts: Conflict[] }>;
    list_context_scopes: Tool<"list_context_scopes">;
    memory_capabilities: Tool<"memory_capabilities", { tenant_id: string; author: string; scopes: string[] }>;
    memory_replay: Tool<"memory_replay">;
    prime_context: Tool<"prime_context">;
    query_graph: Tool<"query_graph", { nodes: MemoryHit[] }>;
    resolve_conflict: Tool<"resolve_conflict">;
    store_edge: Tool<"store_edge">;
    store_node: Tool<"store_node">;
    timeline: Tool<"timeline">;
}
