//! The node: wires storage, consensus, recall and the encoder together and serves them over gRPC. It plans writes
//! (extraction, embedding, similarity) before they are proposed and answers reads from applied state and its derived
//! indexes. It never parses MCP, never checks API keys, and never trusts a tenant that did not come with the call
//! context of an authenticated gateway.
//!
//! `rpc` serves calls, `guards` admit writes, and `jobs` run in the background. All three use `engine`, which uses none of them.

// The compiler computes a future's layout recursively, and openraft's futures inside ours nest deeper than the default allows.
#![recursion_limit = "256"]

mod admission;
mod backup;
mod call;
mod cluster;
mod engine;
mod error;
mod federation;
mod guards;
mod health;
mod jobs;
mod migrate;
mod node;
mod plan;
mod relay;
mod rpc;
mod serving;
mod start;
mod start_error;
mod status;
mod telemetry;
mod timings;
mod tls_dial;
mod wiring;

pub use backup::{Rebuild, RebuildError, Rebuilt, Replay, Shape, ShardSalvage, Survivors};
pub use cluster::{Dial, DialError, JoinError, JoinRequest, NoPeers, join};
pub use engine::EngineOptions;
pub use engine::embed::calibration::check_embeddings;
pub use engine::reranker::{Reranker, RerankerError};
pub use health::Health;
pub use jobs::JobStatus;
pub use node::{Admit, ClusterOrigin, Node, NodeOptions};
pub use relay::{Relay, RelayLayer};
pub use serving::{RunningNode, StopError};
pub use start::has_other_nodes;
pub use start_error::StartError;
pub use status::{Check, NodeStatus, ShardSummary};
pub use tls_dial::TlsDial;
pub use waggle_shard::Settings;
pub use waggle_store::{Identity, OpenError, Start, StoreOptions};
pub use wiring::{engine_options, raft_settings};
