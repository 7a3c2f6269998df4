//! What operators see of peers, feeds and quarantines.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::time::Instant;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::{name_key, namespace_of};
use waggle_domain::cluster::meta::{NodeId, NodeState};
use waggle_domain::federation::{OfficeRole, Peer, Sharing, site_of};
use waggle_domain::governance::policy::Policy;
use waggle_domain::governance::repositories::{ALL, THIS_SITE};
use waggle_domain::graph::attributes::Audience;
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::federation::feed::Outbound;
use waggle_domain::query::federation::foreign::of_third_sites;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_federation::invitation::show_fingerprint;
use waggle_federation::tls::SiteKey;
use waggle_federation::{Directory, convert};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Call, Link, Reply};
use waggle_proto::wire::site;

use super::{Site, call, overlap};
use crate::engine::Engine;

const LINKS_TIMEOUT: Duration = Duration::from_secs(1);
const DELETIONS_LISTED_MAX: usize = 100;

impl Site {
    /// Each peer's link, from the node that holds its connection, or else from one that knows why there is none.
    pub(super) async fn links(&self) -> BTreeMap<String, (NodeId, Link)> {
        let placement = self.engine.placement.load().clone();
        let asked = placement
            .nodes
            .iter()
            .filter(|node| node.state != NodeState::Gone)
            .map(|node| async {
                let call = Call {
                    kind: Some(Kind::Links(true)),
                    ..Call::default()
                };
                let links = self
                    .at_node(node.id, call, LINKS_TIMEOUT)
                    .await
                    .unwrap_or_default()
                    .links;
                links
                    .into_iter()
                    .map(|(peer, link)| (peer, (node.id, link)))
                    .collect::<Vec<_>>()
            });
        let mut links = join_all(asked).await.concat();
        links.order_by_key(|(_, (_, link))| (link.connected, !link.errors.is_empty()));
        links.into_iter().collect()
    }

    /// This site with one peer, or with all of them if `only` is empty.
    pub(super) async fn overview(&self, only: &str) -> site::Overview {
        self.overview_of(&self.directory(), only).await
    }

    /// As far as it concerns one tenant.
    pub(super) async fn overview_for(&self, tenant: &TenantId) -> site::Overview {
        let all = self.directory();
        let policy = all.policies.get(tenant).cloned().unwrap_or_default();
        let mut directory = Directory {
            sites: all.sites.clone(),
            policies: [(tenant.clone(), policy)].into(),
        };
        directory
            .sites
            .peers
            .retain(|peer| all.sharing(tenant, &peer.name).rules().next().is_some());
        // A team that shares nothing learns nothing of the site.
        if directory.sites.peers.is_empty() {
            return site::Overview::default();
        }
        self.overview_of(&directory, "").await
    }

    async fn overview_of(&self, directory: &Directory, only: &str) -> site::Overview {
        let mut links = self.links().await;
        let mut peers = Vec::new();
        for peer in directory
            .sites
            .peers
            .iter()
            .filter(|peer| only.is_empty() || peer.name == only)
        {
            let link = links.remove(&peer.name).map(|(_, link)| link).unwrap_or_default();
            peers.push(self.describe(directory, peer, &link).await);
        }
        let fingerprint = SiteKey::from_pkcs8(&directory.sites.private_key).map(|key| key.fingerprint());
        site::Overview {
            name: directory.sites.name.clone(),
            fingerprint: show_fingerprint(&fingerprint.unwrap_or_default()),
            peers,
        }
    }

    async fn describe(&self, directory: &Directory, peer: &Peer, link: &Link) -> site::Peer {
        let feeds = directory.tenants(&peer.name).into_iter().map(|tenant| async move {
            let (reply, error) = match self.at_leader(call(&tenant, &peer.name, Kind::Status(true))).await {
                Ok(reply) => (
                    reply,
                    link.errors.get(tenant.as_str()).filter(|_| !peer.paused).cloned(),
                ),
                Err(error) => (Reply::default(), Some(error.to_string())),
            };
            let ours = overlap::Side {
                name: &directory.sites.name,
                sharing: directory.sharing(&tenant, &peer.name),
            };
            let mut feed = site::Feed {
                tenant: tenant.to_string(),
                rules: convert::rules(&ours.sharing),
                sends_names: ours.sharing.sends_names(),
                error,
                peer_error: link.obstacles.get(tenant.as_str()).filter(|_| link.connected).cloned(),
                ..reply.feed.unwrap_or_default()
            };
            overlap::describe(&mut feed, &ours, &peer.name, link, &reply.projects);
            feed
        });
        let feeds = join_all(feeds).await;
        let state = match (peer.paused, peer.fingerprint.is_empty(), link.connected) {
            (true, ..) => "paused",
            (_, true, _) => "invited",
            (.., true) => "connected",
            _ => "disconnected",
        };
        let is_restored = |tenant: &TenantId| directory.sharing(tenant, &peer.name).is_restored();
        site::Peer {
            is_paused_by_restore: peer.paused && directory.tenants(&peer.name).iter().any(is_restored),
            name: peer.name.clone(),
            state: state.to_owned(),
            fingerprint: show_fingerprint(&peer.fingerprint),
            addresses: peer.addresses.clone(),
            error: link.errors.get("").filter(|_| state.ends_with("connected")).cloned(),
            warning: overlap::warning(&directory.sites.name, &peer.name, link, &feeds).filter(|_| state == "connected"),
            feeds,
        }
    }
}

/// Since when each feed has had changes waiting at one position. Stamps cannot tell that while the shard's clock is ahead.
#[derive(Default)]
pub(super) struct Stalls(Mutex<BTreeMap<(TenantId, String), (u64, Instant)>>);

impl Stalls {
    /// `position` is what the peer has acknowledged, if changes are waiting.
    pub(super) fn observe(&self, tenant: &TenantId, peer: &str, position: Option<u64>) -> Duration {
        let (mut all, key) = (self.0.lock(), (tenant.clone(), peer.to_owned()));
        let known = all.remove(&key).filter(|(known, _)| Some(*known) == position);
        let since = known.map_or_else(Instant::now, |(_, since)| since);
        all.extend(position.map(|position| (key, (position, since))));
        known.map_or(Duration::ZERO, |_| since.elapsed())
    }
}

/// A feed's status, and its position for [`Stalls`].
pub(super) fn feed(engine: &Engine, rows: TenantRows<'_>, peer: &str) -> (site::Feed, Option<u64>) {
    let (state, backlog) = (rows.peer_state(peer), Outbound::new(rows, peer, None).backlog());
    let view = rows.peer_view(peer);
    let sharing = rows.sharing(peer);
    let (peer_role, differences) = match sharing.role() {
        Some(OfficeRole::Main) => ("main_office", rows.project_settings().differences_from(peer)),
        Some(OfficeRole::Branch) if sharing.main_office().is_none() => ("branch", Vec::new()),
        _ => ("", Vec::new()),
    };
    let feed = site::Feed {
        peer_role: peer_role.to_owned(),
        differences,
        refused_by_peer: view.refused,
        skipped_deletions: view.skipped.len() as u32,
        scanning: rows.needs_scan(),
        outbound_lag_records: backlog.records,
        outbound_lag_seconds: backlog
            .oldest
            .map_or(0.0, |oldest| (engine.now(rows).0 - oldest.0) as f64 / 1_000.0),
        truncated: backlog.truncated,
        unconfirmed_deletions: backlog.deletions.len() as u64,
        unconfirmed: backlog
            .deletions
            .iter()
            .take(DELETIONS_LISTED_MAX)
            .map(ToString::to_string)
            .collect(),
        inbound_lag_records: state.head.saturating_sub(state.checkpoint.sequence),
        quarantined: state.quarantined,
        ..site::Feed::default()
    };
    (feed, backlog.oldest.map(|_| state.acknowledged))
}

/// The projects that a policy lets leave, with their sizes.
pub(super) fn plan(rows: TenantRows<'_>, policy: Policy, peer: &str) -> Vec<site::Planned> {
    let sharing = Sharing::new(policy, peer);
    let mut planned = Vec::new();
    let of_third_sites = of_third_sites(rows, peer);
    for project in rows.projects(usize::MAX) {
        let share = sharing.of_project(&project.name);
        let counters = &project.counters;
        let transit = if project.name.is_empty() {
            sharing.of_team().transit || share.transit
        } else {
            share.transit
        };
        let withheld = of_third_sites.get(&name_key(&project.name)).filter(|_| !transit);
        let (foreign_memories, foreign_turns) = withheld.copied().unwrap_or_default();
        let mut memories = counters.memories().saturating_sub(foreign_memories);
        if project.name.is_empty() && sharing.of_team().send != share.send {
            let ids = rows.memories_of_project("", None, usize::MAX).into_iter();
            let is_teams = |memory: &Memory| {
                let crosses = transit || site_of(&memory.author).is_none_or(|site| site == peer);
                crosses && memory.attributes.audience("") == Audience::Team
            };
            let lines = ids.filter_map(|(_, id)| rows.memory(id)).filter(is_teams).count() as u64;
            memories = memories.saturating_sub(lines);
            if !share.send {
                planned.push(site::Planned {
                    namespace: ALL.to_owned(),
                    project: ALL.to_owned(),
                    memories: lines,
                    ..site::Planned::default()
                });
            }
        }
        if share.send && project.name != THIS_SITE {
            planned.push(site::Planned {
                namespace: namespace_of(&project.name),
                project: project.name.clone(),
                memories,
                links: counters.links_total(),
                turns: if share.turns {
                    counters.turns.saturating_sub(foreign_turns)
                } else {
                    0
                },
            });
        }
    }
    planned
}

/// The stored projects that are named exactly like a rule's pattern or prefix.
pub(super) fn named_projects(rows: TenantRows<'_>, peer: &str) -> Vec<String> {
    let sharing = rows.sharing(peer);
    let names = sharing
        .rules()
        .map(|(pattern, _)| pattern.to_string().trim_end_matches("/*").to_owned());
    names.filter(|name| rows.project(name).is_some()).collect()
}

pub(super) fn quarantine(rows: TenantRows<'_>, peer: &str) -> (Vec<Vec<u8>>, Vec<site::Quarantined>) {
    let entries = rows.quarantine(peer).into_iter().map(|(key, entry)| {
        (
            key.to_bytes(),
            site::Quarantined {
                record: key.to_string(),
                reason: entry.reason.code().to_owned(),
                at: entry.at.to_string(),
            },
        )
    });
    entries.unzip()
}
