//! The jobs that make a node do what the registry and the policies say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch::Receiver;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::federation::call::Kind;

use super::health::PeerGauges;
use super::policy::ClusterPolicy;
use super::registry::encode_policy;
use super::verification::Verification;
use super::{Directory, Site, call};
use crate::engine::agenda::MetaChanges;
use crate::jobs::{Job, Jobs, Round};

const ROUND_EVERY: Duration = Duration::from_millis(100);
/// How often a node without a meta replica asks for the directory.
const FETCH_EVERY: Duration = Duration::from_secs(1);

impl Site {
    pub(crate) fn start_jobs(self: &Arc<Self>, jobs: &Jobs) {
        let site = || Arc::clone(self);
        jobs.start(Connections {
            site: site(),
            changes: self.engine.agenda.meta_changes(),
            loaded_at: None,
            cannot_listen: false,
        });
        jobs.start(TenantPolicies(site(), BTreeMap::new(), self.directory.subscribe()));
        jobs.start(ClusterPolicy(site(), BTreeMap::new()));
        jobs.start(PeerGauges(site(), BTreeMap::new()));
        jobs.start(Verification::new(site()));
    }

    pub(crate) fn close(&self) {
        self.network.close();
    }
}

struct Connections {
    site: Arc<Site>,
    changes: MetaChanges,
    /// Their count when the directory was last loaded.
    loaded_at: Option<u64>,
    cannot_listen: bool,
}

impl Job for Connections {
    const NAME: &str = "peer_connections";
    const CALLS_PEERS: bool = true;
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let site = &self.site;
        let meta = site.engine.shards.get(ShardId::META);
        let applied = meta.and(Some(self.changes.count()));
        if (applied.is_none() || applied != self.loaded_at) && site.refresh().await.is_ok() {
            self.loaded_at = applied;
        }
        // No port is opened before an operator invites a peer.
        let directory = site.directory();
        let now = site.engine.clock.wall();
        let mut invited = directory.sites.peers.iter().filter(|peer| !peer.invitation.is_empty());
        if site.listen.get().is_some()
            && invited.any(|peer| !peer.fingerprint.is_empty() || now < peer.invitation_expires)
            && let Err(error) = site.listen()
            && !std::mem::replace(&mut self.cannot_listen, true)
        {
            tracing::error!(%error, "peers cannot reach this node; retrying");
        }
        site.network.dial_peers();
        round.next_in = (applied.is_none() || directory.sites.peers.is_empty()).then_some(FETCH_EVERY);
    }

    async fn woken(&mut self) {
        self.changes.next().await;
    }
}

/// The meta leader installs each policy in its data shard and drives the scan that it needs. Holds the installed versions.
struct TenantPolicies(Arc<Site>, BTreeMap<TenantId, u64>, Receiver<Arc<Directory>>);

impl Job for TenantPolicies {
    const NAME: &str = "tenant_policies";
    const CALLS_PEERS: bool = true;
    const INTERVAL: Duration = FETCH_EVERY;
    /// The other tenants wait as long as the one that failed.
    const BACKOFF_MAX: Duration = FETCH_EVERY;

    async fn woken(&mut self) {
        let _ = self.2.changed().await;
    }

    async fn run(&mut self, round: &mut Round) {
        let Self(site, installed, _) = self;
        for (tenant, policy) in &site.directory().policies {
            if installed.get(tenant) == Some(&policy.version) || !site.leads(ShardId::META) {
                continue;
            }
            match site
                .at_leader(call(tenant, "", Kind::Install(encode_policy(policy))))
                .await
            {
                Ok(reply) if reply.scanning => round.next_in = Some(Duration::ZERO),
                Ok(_) => match site.forget_names(tenant).await {
                    Ok(()) => _ = installed.insert(tenant.clone(), policy.version),
                    Err(error) => round.fail(&format!("{tenant} still has the names of a former peer: {error:?}")),
                },
                Err(error) => round.fail(&format!("the policy of {tenant} is not installed yet: {error}")),
            }
        }
    }
}
