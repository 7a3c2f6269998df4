//! Hears of placements from whichever node answers, so that routes are known before they are needed and stay known while
//! the meta shard is away.

use std::time::Duration;

use tokio::time::Instant;
use tokio_stream::StreamExt as _;
use tokio_util::sync::CancellationToken;
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use super::{Cluster, META_DEADLINE, NodeChannel};

const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// How long a node is listened to that tells of no new placement. It may have left the cluster, and hear of nothing itself.
const NO_NEWS_MAX: Duration = Duration::from_secs(10);

impl Cluster {
    /// Until `shutdown`.
    pub(crate) async fn watch(&self, shutdown: &CancellationToken) {
        let mut turn = 0_usize;
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = self.confirm_cluster(Instant::now() + META_DEADLINE) => {}
            }
            let nodes = self.nodes.all();
            let at = turn.checked_rem(nodes.len()).unwrap_or(0);
            turn = turn.wrapping_add(1);
            let following = async {
                if let Some((node, channel)) = nodes.get(at) {
                    let why = self.follow(channel.clone()).await;
                    tracing::debug!(%node, why, "this node stopped sending placement updates");
                }
            };
            tokio::select! {
                () = shutdown.cancelled() => return,
                ((), ()) = async { tokio::join!(following, self.relay_addresses()) } => {}
            }
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(AGAIN_AFTER) => {}
            }
        }
    }

    async fn follow(&self, channel: NodeChannel) -> String {
        let known_version = self.known_placement().map_or(0, |placement| placement.version);
        let mut client = MetaServiceClient::new(channel).max_decoding_message_size(RPC_BYTES_MAX);
        let request = wire::WatchPlacementRequest { known_version };
        let mut placements = match tokio::time::timeout(NO_NEWS_MAX, client.watch_placement(request)).await {
            Ok(Ok(answer)) => answer.into_inner(),
            Ok(Err(status)) => return status.message().to_owned(),
            Err(_) => return "no answer".to_owned(),
        };
        loop {
            match tokio::time::timeout(NO_NEWS_MAX, placements.next()).await {
                Ok(Some(Ok(placement))) => {
                    self.update_placement(placement);
                }
                Ok(Some(Err(status))) => return status.message().to_owned(),
                Ok(None) => return "the stream has ended".to_owned(),
                Err(_) => return "no news".to_owned(),
            }
        }
    }
}
