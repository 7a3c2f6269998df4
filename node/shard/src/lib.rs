//! Shards: every shard is a Raft group over a replicated log, and this crate is the only one (with the log module of
//! waggle-store) that names openraft. It proposes, applies, reads and answers other replicas; what commands mean is
//! waggle-domain's, bytes on disk are waggle-store's, the network is waggle-node's. It never opens a file or a socket.
//!
//! Traps of openraft and the reasons of the settings: docs/develop/design/replication.md and `settings.rs`.

mod apply_backlog;
mod check_quorum;
mod codec;
mod consensus;
mod dormant;
mod error;
mod handle;
mod machine;
mod membership;
mod message;
mod network;
mod node_heartbeat;
#[cfg(feature = "planted-bugs")]
pub mod planted;
mod ports;
mod proposal_batch;
mod propose;
mod replica;
mod settings;
mod snapshot_need;
mod state_files;
mod status;
mod sync_barrier;
mod telemetry;
mod types;
mod worker;

pub use codec::{
    Malformed, Position, decode_log_id, decode_record, decode_vote, encode_log_id, encode_record, encode_vote,
    payload_bytes,
};
pub use error::{Fault, Indeterminate, ProposeError, ShutdownTimeout, StartError, Unavailable};
pub use handle::{Proposed, ReadPoint, ShardHandle};
pub use machine::{Machine, Services};
pub use membership::Follower;
pub use ports::{
    ApplyObserver, CHECKPOINT_AUTHOR, CallKind, Clock, Frame, NoObserver, NoRemote, SnapshotFiles, StateStore, Storage,
    Target, Transaction, Transport, TransportError,
};
pub use propose::Proposal;
pub use replica::{Config, Origin, Ports, ReplicaConfig, Shards};
pub use settings::Settings;
pub use status::{Role, Status};
pub use types::{
    Answer, Command, Flushed, LeaderId, LogEntry, LogId, Member, Membership, Payload, ReplicaId, SnapshotMeta,
    StoredMembership, Types, Vote,
};
