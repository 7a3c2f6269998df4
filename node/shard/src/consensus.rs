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

pub(crate) async fn is_member(raft: &Consensus, replica: ReplicaId) -> Result<bool, String> {
    raft.with_raft_state(move |state| state.membership_state.effective().get_node(&replica).is_some())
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
