// Long-term memory for TypeScript agents, backed by Waggle Cluster.
export { Client, type Kind, type Memory, type MemoryHit, type Options, type Version } from "./client.js";
export * from "./errors.js";
