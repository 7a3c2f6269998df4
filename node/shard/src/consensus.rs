//! The beginning and the end of consensus of one replica.

use std::sync::Arc;

use openraft::RaftNetworkFactory;
use openraft::network::NetSnapshot;
use openraft::storage::RaftLogStorage;
use tokio::time::{Instant, timeout_at};

use crate::handle::{Consensus, ShardHandle};
use crate::machine::Machine;
use crate::state_files::SnapshotData;
use crate::types::{ReplicaId, Types};

pub(crate) async fn build<N, L>(
    replica: ReplicaId,
    config: Arc<openraft::Config>,
    network: N,
    mut log: L,
    machine: Machine,
) -> Result<Consensus, String>
where
    N: RaftNetworkFactory<Types>,
    N::Network: NetSnapshot<Types, SnapshotData = SnapshotData>,
    L: RaftLogStorage<Types>,
{
    machine
        .count_inherited_entries(&mut log)
        .await
        .map_err(|error| error.to_string())?;
    Consensus::new(replica, config, network, log, machine)
        .await
        .map_err(|fatal| fatal.to_string())
}

/// Whether the stored membership shows that this replica does not belong to the shard.
///
/// An empty membership shows nothing. Each founding replica writes its own first entry, which the first leader truncates before
/// it sends its own. A replica that stops in between has a vote but no log, and catches up like any follower.
pub(crate) async fn is_excluded(raft: &Consensus, replica: ReplicaId) -> Result<bool, String> {
    raft.with_raft_state(move |state| {
        let membership = state.membership_state.effective();
        membership.nodes().next().is_some() && membership.get_node(&replica).is_none()
    })
    .await
    .map_err(|fatal| fatal.to_string())
}

pub(crate) async fn elect_single_voter(raft: &Consensus, replica: ReplicaId) -> Result<(), String> {
    let voters: Vec<ReplicaId> = raft
        .with_raft_state(|state| state.membership_state.effective().voter_ids().collect())
        .await
        .map_err(|fatal| fatal.to_string())?;
    if voters != [replica] {
        return Ok(());
    }
    raft.trigger().elect(false).await.map_err(|fatal| fatal.to_string())
}

pub(crate) async fn stop(raft: &Consensus) {
    // It fails only if openraft's own task panicked, and then there is nothing to stop.
    let _ = raft.shutdown().await;
}

/// Stops consensus of a replica. Whether its task ended well is all the same: it has ended.
pub(crate) async fn ends(handle: &ShardHandle, deadline: Instant) -> bool {
    // openraft lets the calls of its replication tasks run to their end, and those tasks keep the database open.
    handle.dormancy().signals.stopping.send_replace(true);
    timeout_at(deadline, handle.raft().shutdown()).await.is_ok()
}
