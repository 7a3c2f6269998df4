//! The loops that make a node do what the registry and the policies say.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use waggle_federation::telemetry;
use waggle_memory::format::FormatVersion;
use waggle_memory::meta::ShardId;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::site::Peer;

use super::registry::encode_policy;
use super::{Site, call};

const ROUND_EVERY: Duration = Duration::from_millis(100);
/// How often a node without a meta replica asks for the directory.
const FETCH_EVERY: Duration = Duration::from_secs(1);
const GAUGES_EVERY: Duration = Duration::from_secs(5);

impl Site {
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let loops = async {
            tokio::join!(
                self.keep_connections(),
                self.install_policies(),
                self.keep_cluster_policy(),
                self.set_gauges(),
                self.verify_on_schedule()
            )
        };
        stop.run_until_cancelled(Box::pin(loops)).await;
        self.network.close();
    }

    async fn keep_connections(&self) {
        let (mut loaded_at, mut cannot_listen) = (None, false);
        loop {
            let applied = self
                .engine
                .shards
                .get(ShardId::META)
                .and_then(|meta| meta.status().applied_index);
            let is_active = self.engine.placement.load().may_use(FormatVersion::SECOND);
            if is_active && (applied.is_none() || applied != loaded_at) && self.refresh().await.is_ok() {
                loaded_at = applied;
            }
            // No port is opened before an operator invites a peer.
            if self.listen.get().is_some()
                && self
                    .directory()
                    .sites
                    .peers
                    .iter()
                    .any(|peer| !peer.invitation.is_empty())
                && let Err(error) = self.listen()
                && !std::mem::replace(&mut cannot_listen, true)
            {
                tracing::error!(%error, "peers cannot reach this node; retrying");
            }
            self.network.dial_peers();
            sleep(if applied.is_some() { ROUND_EVERY } else { FETCH_EVERY }).await;
        }
    }

    /// The meta leader installs each policy in its data shard and drives the scan that it needs.
    async fn install_policies(&self) {
        let mut installed = BTreeMap::new();
        loop {
            let mut is_scanning = false;
            for (tenant, policy) in &self.directory().policies {
                if installed.get(tenant) == Some(&policy.version) || !self.leads(ShardId::META) {
                    continue;
                }
                match self
                    .at_leader(call(tenant, "", Kind::Install(encode_policy(policy))))
                    .await
                {
                    Ok(reply) if reply.scanning => is_scanning = true,
                    Ok(_) => _ = installed.insert(tenant.clone(), policy.version),
                    Err(error) => {
                        tracing::warn!(%tenant, %error, "a policy is not installed yet; retrying");
                        sleep(FETCH_EVERY).await;
                    }
                }
            }
            if !is_scanning {
                sleep(ROUND_EVERY).await;
            }
        }
    }

    /// The meta leader reports for the whole site. Any other node resets what it reported before.
    async fn set_gauges(&self) {
        let mut reported = BTreeSet::new();
        loop {
            sleep(GAUGES_EVERY).await;
            let reports = !self.directory().sites.peers.is_empty() && self.leads(ShardId::META);
            let peers = if reports {
                self.overview("").await.peers
            } else {
                Vec::new()
            };
            peers.iter().for_each(telemetry::set_gauges);
            let current: BTreeSet<String> = peers.into_iter().map(|peer| peer.name).collect();
            for name in &reported - &current {
                telemetry::set_gauges(&Peer {
                    name,
                    ..Peer::default()
                });
            }
            reported = current;
        }
    }
}
