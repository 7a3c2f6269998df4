//! The jobs that make a node do what the registry and the policies say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch::Receiver;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_federation::telemetry;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::site::Peer;

use super::policy::ClusterPolicy;
use super::registry::encode_policy;
use super::verification::Verification;
use super::{Directory, Site, call};
use crate::engine::agenda::MetaChanges;
use crate::jobs::{Job, Jobs, Round};

const ROUND_EVERY: Duration = Duration::from_millis(100);
/// How often a node without a meta replica asks for the directory.
const FETCH_EVERY: Duration = Duration::from_secs(1);

/// A change of leader disconnects a peer for a shorter time.
const LOST_AFTER_ROUNDS: u32 = 4;
/// A new connection takes a moment to bring the peer's rules.
const IDLE_AFTER_ROUNDS: u32 = 3;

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
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let site = &self.site;
        let meta = site.engine.shards.get(ShardId::META);
        let applied = meta.and(Some(self.changes.count()));
        let is_active = site.engine.placement.load().may_use(FormatVersion::SECOND);
        if is_active && (applied.is_none() || applied != self.loaded_at) && site.refresh().await.is_ok() {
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

/// The meta leader reports for the whole site. Any other node resets what it reported before.
struct PeerGauges(Arc<Site>, BTreeMap<String, Rounds>);

/// For how many rounds in a row a peer has been disconnected, or has shared nothing.
#[derive(Clone, Copy, Default)]
struct Rounds {
    disconnected: u32,
    idle: u32,
}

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
        let mut current = BTreeMap::new();
        let mut lost = BTreeMap::new();
        let mut idle = BTreeMap::new();
        for peer in peers {
            let before = reported.get(&peer.name).copied().unwrap_or_default();
            let count = |holds: bool, rounds: u32| if holds { rounds.saturating_add(1) } else { 0 };
            let rounds = Rounds {
                disconnected: count(peer.state == "disconnected", before.disconnected),
                idle: count(peer.warning.is_some(), before.idle),
            };
            if rounds.disconnected >= LOST_AFTER_ROUNDS {
                lost.insert(peer.name.clone(), peer.error().to_owned());
            }
            if rounds.idle >= IDLE_AFTER_ROUNDS {
                idle.insert(peer.name.clone(), peer.warning().to_owned());
            }
            current.insert(peer.name, rounds);
        }
        *site.engine.repair.lost_peers.lock() = lost;
        *site.engine.repair.idle_peers.lock() = idle;
        for name in reported.keys().filter(|name| !current.contains_key(*name)) {
            telemetry::set_gauges(&Peer {
                name: name.clone(),
                ..Peer::default()
            });
        }
        *reported = current;
    }
}
