//! Joins nodes into a cluster: peer discovery and health probes, the Raft transport, snapshot transfer and moves.
//!
//! The placement, stored in the meta shard, is the desired state. Level-triggered reconciliation brings each node's replicas, and
//! each shard's voters and leader, in line with it.

mod change;
mod disks;
mod hosted;
pub(crate) mod in_place;
mod join;
mod leader_transfer;
mod leading;
mod movers;
mod moving;
#[cfg(feature = "planted-bugs")]
mod planted;
mod reconciler;
mod snapshots;
mod transport;

pub use crate::engine::peers::{Dial, DialError, NoPeers};
pub use join::{JoinError, JoinRequest, join};

pub(crate) use crate::engine::peers::{PEER_BYTES_MAX, Peers};
pub(crate) use crate::engine::placement_cache::PlacementCache;
pub(crate) use change::change_placement_here;
pub(crate) use disks::NodeProbes;
pub(crate) use hosted::{Entry as HostedReplica, Hosted};
pub(crate) use leader_transfer::{PREPARE_TIMEOUT, prepare_transfer, transfer_leadership};
pub(crate) use leading::{best_target, transfer_all_for_shutdown};
pub(crate) use movers::Moves;
pub(crate) use moving::{at_leader, export_here, prove_here, pull_here, step_here};
pub(crate) use reconciler::{Reconciler, origin_if_empty};
pub(crate) use snapshots::Incoming;
pub(crate) use transport::GrpcTransport;
