//! What is wrong with the cluster: the one list behind `waggle status`, Studio and the gauge `waggle_condition`.

mod backups;
mod causes;
mod kinds;
mod nodes;
mod replicas;

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use waggle_config::certificates::HttpsStatus;
use waggle_config::checked::BackupChoice;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeId, NodeState, ShardId};
use waggle_proto::wire;

use crate::model::{output, time};
use crate::state::App;
use kinds::*;
pub(crate) use replicas::{under_replicated, unreached};

const CERTIFICATE_NOTICE: i64 = 14 * Millis::DAY;
const CERTIFICATE_DEADLINE: i64 = 3 * Millis::DAY;
/// Far more than the time for which a gateway waits for the nodes' status.
const GATEWAY_SKEW_MAX: i64 = 60 * Millis::SECOND;
/// Clocks that differ by less are not reported.
const CLOCK_SKEW_MAX: i64 = 300 * Millis::SECOND;
const SECOND_LOOK_AFTER: Duration = Duration::from_millis(700);
/// A message names this many shards, and counts the rest.
const NAMED_MAX: usize = 10;

/// How soon an operator should act.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    Critical,
    #[default]
    #[serde(other)]
    Warning,
}

output! {
    #[derive(Deserialize)]
    pub struct Condition {
        /// Stable, and the `name` label of `waggle_condition`.
        name: String,
        severity: Severity,
        message: String,
        remedy: String,
        /// The node at fault, if it is one.
        node?: String,
        /// The name of the condition of which this one is only a consequence.
        caused_by?: String,
    }
}

/// A kind of condition.
#[derive(Clone, Copy)]
struct Kind(&'static str, Severity);

impl Kind {
    fn with(self, message: impl Into<String>, remedy: impl Into<String>) -> Condition {
        Condition {
            name: self.0.to_owned(),
            severity: self.1,
            message: message.into(),
            remedy: remedy.into(),
            ..Condition::default()
        }
    }
}

impl Condition {
    fn on(self, node: NodeId) -> Self {
        Self {
            node: node.to_string(),
            ..self
        }
    }

    fn critical_if(self, is_critical: bool) -> Self {
        let severity = if is_critical { Severity::Critical } else { self.severity };
        Self { severity, ..self }
    }

    fn is(&self, kind: Kind) -> bool {
        self.name == kind.0
    }
}

impl Severity {
    fn word(self) -> &'static str {
        if self == Self::Critical { "critical" } else { "warning" }
    }
}

type Statuses = [(NodeId, Option<wire::NodeStatusReply>)];

/// The placement, and what the nodes have just answered.
struct Cluster<'a> {
    placement: &'a wire::Placement,
    statuses: &'a Statuses,
}

impl Cluster<'_> {
    fn status(&self, node: u64) -> Option<&wire::NodeStatusReply> {
        self.statuses.iter().find(|(known, _)| known.0 == node)?.1.as_ref()
    }

    fn findings(&self) -> impl Iterator<Item = (NodeId, &wire::NodeFindings)> {
        let present = self.nodes().map(|node| node.id);
        present.filter_map(|node| Some((NodeId(node), self.status(node)?.findings.as_ref()?)))
    }

    /// The median of the clocks of the nodes that answer.
    fn time(&self) -> Option<Millis> {
        let mut times = Vec::from_iter(
            self.nodes()
                .filter_map(|node| self.status(node.id))
                .map(|status| status.wall_ms),
        );
        times.retain(|time| *time > 0);
        times.sort_unstable();
        times.get(times.len() / 2).copied().map(Millis)
    }

    fn nodes(&self) -> impl Iterator<Item = &wire::NodeInfo> {
        self.placement
            .nodes
            .iter()
            .filter(|node| !has_state(node, NodeState::Gone))
    }
}

fn has_state(node: &wire::NodeInfo, state: NodeState) -> bool {
    node.state == u32::from(state.number())
}

fn shard_names(shards: &[u32]) -> String {
    let named: Vec<String> = shards
        .iter()
        .take(NAMED_MAX)
        .map(|shard| ShardId(*shard).to_string())
        .collect();
    match shards.len().saturating_sub(NAMED_MAX) {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}

/// A transfer of leadership leaves a shard without a leader for a moment, so that counts only if a second look agrees.
pub(crate) async fn statuses(app: &App, time_max: Duration) -> Vec<(NodeId, Option<wire::NodeStatusReply>)> {
    let leaderless = |statuses: &Statuses| match app.cluster.known_placement() {
        Some(placement) => {
            nodes::stopped_shards(&Cluster {
                placement: &placement,
                statuses,
            })
            .0
        }
        None => Vec::new(),
    };
    let first = app.cluster.statuses(time_max).await;
    let suspects = leaderless(&first);
    // A node that does not answer has used the time up, and explains a missing leader.
    if suspects.is_empty() || first.iter().any(|(_, status)| status.is_none()) {
        return first;
    }
    tokio::time::sleep(SECOND_LOOK_AFTER).await;
    let mut second = app.cluster.statuses(time_max).await;
    let shards = second
        .iter_mut()
        .flat_map(|(_, status)| status)
        .flat_map(|status| &mut status.shards);
    for shard in shards.filter(|shard| !suspects.contains(&shard.shard)) {
        // It had a leader at the first look.
        shard.is_led = true;
    }
    second
}

/// Critical ones first.
pub(crate) fn of(app: &App, statuses: &Statuses) -> Vec<Condition> {
    let now = app.clock.wall();
    let mut all = match app.cluster.known_placement() {
        Some(placement) => {
            let cluster = Cluster {
                placement: &placement,
                statuses,
            };
            let mut all = of_cluster(&cluster, app.backup_choice.get().copied().unwrap_or_default(), now);
            all.extend(short_list(&cluster, &app.cluster.listed_nodes()));
            all
        }
        None => vec![SHARD_UNAVAILABLE.with(
            "this gateway has reached no node",
            "start the nodes, and check gateway.nodes, the network and the certificates",
        )],
    };
    all.extend(of_gateway(
        waggle_config::certificates::expiries(),
        HttpsStatus::current(),
        now,
    ));
    for hook in app.hooks.blocking_writes() {
        all.push(HOOK_FAILING.with(
            format!("the hook '{hook}' keeps failing, so the writes that it covers are refused"),
            "this gateway's log has the cause; fix or disable the hook, and reload with SIGHUP",
        ));
    }
    if app.curator.get().is_some_and(|curator| curator.status.lock().failing) {
        all.push(CURATOR_FAILING.with(
            "the curator's last attempt has failed, so corrections wait to become rules",
            "`waggle status` on the server shows its last error",
        ));
    }
    for warning in crate::oauth::warnings(app) {
        all.push(match warning.rsplit_once("; ") {
            Some((message, remedy)) => GATEWAY_WARNING.with(message, remedy),
            None => GATEWAY_WARNING.with(warning, "check this gateway's configuration"),
        });
    }
    causes::mark(&mut all);
    all.order_by_key(|condition| condition.severity);
    all
}

/// A gateway that starts knows only the listed nodes. With fewer than three nodes, a failure stops the cluster anyway.
fn short_list(cluster: &Cluster<'_>, listed: &[u64]) -> Option<Condition> {
    let present = cluster.nodes().filter(|node| listed.contains(&node.id)).count();
    (present < 2 && cluster.nodes().count() >= 3).then(|| {
        GATEWAY_WARNING.with(
            format!("gateway.nodes names only {present} of the cluster's nodes, so one failure can keep this gateway from starting"),
            "list three nodes there; it takes effect at this gateway's next start",
        )
    })
}

fn of_cluster(cluster: &Cluster<'_>, backup_choice: BackupChoice, now: Millis) -> Vec<Condition> {
    let mut all = replicas::conditions(cluster);
    nodes::add_conditions(cluster, &mut all);
    for (node, findings) in cluster.findings() {
        let mut expiries = findings.certificates.clone();
        // A standalone server reports that one as a gateway.
        expiries.remove("https");
        all.extend(certificates(&node.to_string(), &expiries, now).map(|condition| condition.on(node)));
        for (peer, cause) in &findings.lost_peers {
            let cause = if cause.is_empty() {
                String::new()
            } else {
                format!(": {cause}")
            };
            all.push(PEER_DISCONNECTED.with(
                format!("the peer {peer} is disconnected, so nothing is exchanged with it{cause}"),
                format!("see `waggle site show {peer}`; if it stays away on purpose, run `waggle site pause {peer}`"),
            ));
        }
        for (peer, missing) in &findings.idle_peers {
            all.push(PEER_SHARES_NOTHING.with(
                format!("the peer {peer} is connected, but the share rules let nothing cross"),
                missing.clone(),
            ));
        }
        for (peer, blockage) in &findings.blocked_peers {
            let (cause, remedy) = blockage.rsplit_once("; ").unwrap_or((blockage, ""));
            all.push(PEER_BLOCKED.with(
                format!("changes do not arrive between this site and {peer}: {cause}"),
                remedy,
            ));
        }
        for (peer, count) in findings.differing_peers.iter().filter(|(_, count)| **count > 0) {
            all.push(PEER_DIFFERS.with(
                format!("{count} records of the peer {peer} are missing or different here"),
                format!("run `waggle site verify {peer}`, which repairs them"),
            ));
        }
        for (tenant, count) in &findings.suspended_projects {
            let projects = if *count == 1 { "project is" } else { "projects are" };
            all.push(PROJECTS_SUSPENDED.with(
                format!(
                    "{count} {projects} suspended in the tenant {tenant} since a restore, so members have no access"
                ),
                format!("check the members, and run `waggle project confirm --tenant-id {tenant}`"),
            ));
        }
        if findings.insufficient_index_bytes > 0 {
            let mebibytes = findings.insufficient_index_bytes >> 20;
            all.push(INDEX_BUDGET_LOW.with(
                format!("the recall indexes in use on {node} need more than {mebibytes} MiB, so searches are slower or refused"),
                "raise recall.index_bytes_max on that node, and restart it",
            ).on(node));
        }
    }
    let nodes_time = cluster.time().filter(|time| (now.0 - time.0).abs() > GATEWAY_SKEW_MAX);
    if let Some(time) = nodes_time {
        let direction = if now > time { "ahead of" } else { "behind" };
        let seconds = (now.0 - time.0).abs() / Millis::SECOND;
        all.push(CLOCK_DIFFERS.with(
            format!("this gateway's clock is {seconds} s {direction} that of the nodes"),
            "run NTP on every machine; keys and sign-ins end by this gateway's clock",
        ));
    }
    // The nodes have dated the backups.
    all.extend(backups::conditions(cluster, backup_choice, nodes_time.unwrap_or(now)));
    let newest = cluster.findings().map(|(_, findings)| findings.newest_stamp).max();
    all.extend(newest.filter(|at| at - now.0 > CLOCK_SKEW_MAX).map(|at| {
        TIMESTAMPS_AHEAD.with(
            format!("stored timestamps reach {}, which is ahead of this gateway's clock", time(at)),
            "correct the clock of every node and gateway; timestamps never go back, so new writes carry that time until it has passed",
        )
    }));
    all
}

fn of_gateway(mut expiries: BTreeMap<String, i64>, https: HttpsStatus, now: Millis) -> Vec<Condition> {
    let remedy =
        "let the authority reach this server at port 443 of its name, and then reload it with SIGHUP to order again";
    let mut all = Vec::new();
    if https.is_missing || https.overdue_at.is_some_and(|at| now < at) {
        expiries.remove("https");
    }
    let cause = https.order_failure.map(|cause| cause.replace(char::is_control, " "));
    if https.is_missing {
        let cause = cause.as_deref().unwrap_or("the first order has not finished");
        all.push(CERTIFICATE_MISSING.with(
            format!("this server has no HTTPS certificate, so no client can connect: {cause}"),
            remedy,
        ));
    } else if let Some(cause) = cause {
        all.push(CERTIFICATE_ORDER_FAILED.with(format!("the HTTPS certificate was not renewed: {cause}"), remedy));
    }
    all.extend(certificates("this gateway", &expiries, now));
    all
}

fn certificates(owner: &str, expiries: &BTreeMap<String, i64>, now: Millis) -> impl Iterator<Item = Condition> {
    let ending = expiries.iter().filter(move |(_, at)| **at - now.0 < CERTIFICATE_NOTICE);
    ending.map(move |(kind, at)| {
        let (what, remedy) = match kind.as_str() {
            "authority" => (
                "CA certificate",
                "replace the CA, as `waggle explain certificates` describes",
            ),
            "https" => ("HTTPS certificate", "renew it with its issuer, and replace the files"),
            _ => (
                "certificate",
                "run `waggle cert renew --all`, and copy the files to their machines",
            ),
        };
        let (kind, verb) = if *at > now.0 {
            (CERTIFICATE_EXPIRING, "expires")
        } else {
            (CERTIFICATE_EXPIRED, "expired")
        };
        let condition = kind.with(format!("the {what} of {owner} {verb} at {}", time(*at)), remedy);
        condition.critical_if(*at - now.0 < CERTIFICATE_DEADLINE)
    })
}

pub(crate) fn set_gauges(conditions: &[Condition]) {
    // The label is the severity of the kind, so that a series stays the same when its condition turns critical.
    for Kind(name, severity) in KINDS {
        let count = conditions.iter().filter(|condition| condition.name == *name).count();
        metrics::gauge!("waggle_condition", "name" => *name, "severity" => severity.word()).set(count as f64);
    }
    causes::set_gauges(conditions);
}

#[cfg(test)]
mod tests;
