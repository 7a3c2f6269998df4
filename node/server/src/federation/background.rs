//! The jobs that make a node do what the registry and the policies say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_federation::telemetry;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::site::Peer;

use super::policy::ClusterPolicy;
use super::registry::encode_policy;
use super::verification::Verification;
use super::{Site, call};
use crate::jobs::{Job, Jobs, Round};

const ROUND_EVERY: Duration = Duration::from_millis(100);
/// How often a node without a meta replica asks for the directory.
const FETCH_EVERY: Duration = Duration::from_secs(1);

/// A change of leader disconnects a peer for a shorter time.
const LOST_AFTER_ROUNDS: u32 = 4;

impl Site {
    pub(crate) fn start_jobs(self: &Arc<Self>, jobs: &Jobs) {
        let site = || Arc::clone(self);
        jobs.start(Connections {
            site: site(),
            loaded_at: None,
            cannot_listen: false,
        });
        jobs.start(TenantPolicies(site(), BTreeMap::new()));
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
    /// The meta shard's applied index when the directory was last loaded.
    loaded_at: Option<u64>,
    cannot_listen: bool,
}

impl Job for Connections {
    const NAME: &str = "peer_connections";
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let site = &self.site;
        let meta = site.engine.shards.get(ShardId::META);
        let applied = meta.and_then(|meta| meta.status().applied_index);
        let is_active = site.engine.placement.load().may_use(FormatVersion::SECOND);
        if is_active && (applied.is_none() || applied != self.loaded_at) && site.refresh().await.is_ok() {
            self.loaded_at = applied;
        }
        // No port is opened before an operator invites a peer.
        let directory = site.directory();
        if site.listen.get().is_some()
            && directory.sites.peers.iter().any(|peer| !peer.invitation.is_empty())
            && let Err(error) = site.listen()
            && !std::mem::replace(&mut self.cannot_listen, true)
        {
            tracing::error!(%error, "peers cannot reach this node; retrying");
        }
        site.network.dial_peers();
        round.next_in = applied.is_none().then_some(FETCH_EVERY);
    }
}

/// The meta leader installs each policy in its data shard and drives the scan that it needs. Holds the installed versions.
struct TenantPolicies(Arc<Site>, BTreeMap<TenantId, u64>);

impl Job for TenantPolicies {
    const NAME: &str = "tenant_policies";
    const INTERVAL: Duration = ROUND_EVERY;
    /// The other tenants wait as long as the one that failed.
    const BACKOFF_MAX: Duration = FETCH_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let Self(site, installed) = self;
        for (tenant, policy) in &site.directory().policies {
            if installed.get(tenant) == Some(&policy.version) || !site.leads(ShardId::META) {
                continue;
            }
            match site
                .at_leader(call(tenant, "", Kind::Install(encode_policy(policy))))
                .await
            {
                Ok(reply) if reply.scanning => round.next_in = Some(Duration::ZERO),
                Ok(_) => _ = installed.insert(tenant.clone(), policy.version),
                Err(error) => round.fail(&format!("the policy of {tenant} is not installed yet: {error}")),
            }
        }
    }
}

/// The meta leader reports for the whole site. Any other node resets what it reported before. Holds the rounds for which each peer has
/// been disconnected.
struct PeerGauges(Arc<Site>, BTreeMap<String, u32>);

impl Job for PeerGauges {
    const NAME: &str = "peer_gauges";
    const INTERVAL: Duration = Duration::from_secs(5);

    async fn run(&mut self, _: &mut Round) {
        let Self(site, reported) = self;
        let reports = !site.directory().sites.peers.is_empty() && site.leads(ShardId::META);
        let peers = if reports {
            site.overview("").await.peers
        } else {
            Vec::new()
        };
        peers.iter().for_each(telemetry::set_gauges);
        let rounds = |peer: &Peer| match peer.state.as_str() {
            "disconnected" => reported.get(&peer.name).map_or(1, |rounds| rounds.saturating_add(1)),
            _ => 0,
        };
        let current: BTreeMap<String, u32> = peers.iter().map(|peer| (peer.name.clone(), rounds(peer))).collect();
        let lost = peers.iter().filter(|peer| rounds(peer) >= LOST_AFTER_ROUNDS);
        *site.engine.repair.lost_peers.lock() = lost.map(|peer| (peer.name.clone(), peer.error().to_owned())).collect();
        for name in reported.keys().filter(|name| !current.contains_key(*name)) {
            telemetry::set_gauges(&Peer {
                name: name.clone(),
                ..Peer::default()
            });
        }
        *reported = current;
    }
}
