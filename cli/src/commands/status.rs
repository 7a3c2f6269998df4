//! `waggle status`: one screen.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use anyhow::Result;
use serde::Deserialize;
use waggle_client::client::ClientArgs;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, decode, table};
use waggle_client::peers as health;
use waggle_config::release::describe;
use waggle_gateway::CuratorStatus;
use waggle_gateway::api::{Condition, Severity};

use super::load::bytes;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Exit with 9 if a condition is critical. With =warning, exit with 9 for any condition.
    #[arg(long, value_name = "SEVERITY", num_args = 0..=1, require_equals = true, default_missing_value = "critical")]
    #[arg(value_parser = ["critical", "warning"])]
    check: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    cluster_id: Option<String>,
    version: String,
    commit: String,
    draining: bool,
    degraded: Vec<String>,
    conditions: Vec<Condition>,
    curator: Option<CuratorStatus>,
    nodes: Vec<Node>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Node {
    node: String,
    answers: bool,
    version: String,
    commit: String,
    read_only: bool,
    degraded: Vec<String>,
    disk_free_bytes: Option<u64>,
    disk_total_bytes: Option<u64>,
    index_bytes: Option<u64>,
    encoder: Encoder,
    shards: Vec<Shard>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Encoder {
    without_vectors: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Shard {
    is_leader: bool,
    is_led: bool,
}

pub(crate) fn run(args: Args) -> Result<()> {
    let client = args.client.admin()?;
    let mut status = client.get("/status").map_err(for_operators)?;
    let summary: Status = decode(&status)?;
    // Without a working meta shard, asking for the peers would only time out.
    let mut conditions = summary.conditions.iter();
    let is_sound = summary.degraded.is_empty() && conditions.all(|condition| condition.name != "shard_unavailable");
    let peers = if is_sound { health::peers(&client) } else { Vec::new() };
    if let Some(fields) = status.as_object_mut().filter(|_| !peers.is_empty()) {
        fields.insert("peers".to_owned(), serde_json::json!(peers));
    }
    let lines = peers.iter().map(|peer| {
        let state = health::trouble(peer).unwrap_or_else(|| "is connected".to_owned());
        format!("\npeer {} {state}\n", peer.name)
    });
    args.output
        .show(&status, || screen(&summary) + &lines.collect::<String>())?;
    match args.check.and_then(|least| failing(&summary, least == "warning")) {
        Some(what) => Err(Failure::new(failure::CHECK_FAILED, what).into()),
        None => Ok(()),
    }
}

fn for_operators(error: anyhow::Error) -> anyhow::Error {
    let refusal = Failure::from_error(&error);
    if !matches!(refusal.code.as_deref(), Some("not_found" | "authorization_failed")) {
        return error;
    }
    refusal
        .next("run `waggle doctor`, which checks the server with your own sign-in; `waggle status` is for its operator")
        .into()
}

/// The first condition that fails the check.
fn failing(status: &Status, has_warnings: bool) -> Option<String> {
    let mut causes = status
        .conditions
        .iter()
        .filter(|condition| condition.caused_by.is_empty());
    let found = causes.find(|condition| has_warnings || condition.severity == Severity::Critical);
    found.map(|condition| format!("{}: {}", condition.name, condition.message))
}

/// A leader fails its own health check while a follower is away. The conditions know whose fault that is.
pub(super) fn is_at_fault(node: &str, conditions: &[Condition]) -> bool {
    conditions
        .iter()
        .any(|condition| condition.node == node && condition.caused_by.is_empty())
}

fn screen(status: &Status) -> String {
    let nodes = &status.nodes;
    let (answering, silent): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| node.answers);
    let mut text = String::new();
    // Writing to a String cannot fail.
    let _ = writeln!(text, "cluster  {}", status.cluster_id.as_deref().unwrap_or("-"));
    let draining = if status.draining { ", draining" } else { "" };
    let _ = writeln!(text, "gateway  {}{draining}", describe(&status.version, &status.commit));
    text.extend(status.curator.as_ref().map(curator));
    let _ = writeln!(text);
    let rows: Vec<_> = answering
        .iter()
        .map(|node| {
            let shards = &node.shards;
            let leads = |shard: &&Shard| shard.is_leader && shard.is_led;
            let led = shards.iter().filter(leads).count();
            let is_well = node.degraded.is_empty() || !is_at_fault(&node.node, &status.conditions);
            vec![
                node.node.clone(),
                describe(&node.version, &node.commit),
                if node.read_only {
                    "read-only".to_owned()
                } else if is_well {
                    "ok".to_owned()
                } else {
                    "degraded".to_owned()
                },
                format!("{led}/{}", shards.len()),
                free(node),
                bytes(node.index_bytes),
                node.encoder.without_vectors.to_string(),
            ]
        })
        .collect();
    text.push_str(&table(
        &[
            "NODE",
            "VERSION",
            "STATE",
            "LEADS",
            "DISK FREE",
            "INDEX",
            "WITHOUT VECTORS",
        ],
        &rows,
    ));
    for node in silent {
        let _ = writeln!(text, "{}  DOES NOT ANSWER", node.node);
    }
    let conditions = &status.conditions;
    for condition in conditions.iter().filter(|condition| condition.caused_by.is_empty()) {
        let severity = if condition.severity == Severity::Critical {
            "critical"
        } else {
            "warning"
        };
        let _ = writeln!(
            text,
            "\n{severity}: {}\n  remedy: {}",
            condition.message, condition.remedy
        );
        let consequences = conditions.iter().filter(|other| other.caused_by == condition.name);
        let names = Vec::from_iter(BTreeSet::from_iter(consequences.map(|other| other.name.as_str())));
        if !names.is_empty() {
            let _ = writeln!(text, "  leads to: {}", names.join(", "));
        }
    }
    text
}

fn curator(status: &CuratorStatus) -> String {
    let budget = if status.over_budget {
        ", today's tokens are used up"
    } else {
        ""
    };
    let mut text = format!("curator  {}, backlog {}{budget}\n", status.model, status.backlog);
    if let Some((error, at)) = status.last_error.as_ref().zip(status.last_error_at.as_ref()) {
        text += &format!(
            "         last error at {at}: {}\n",
            error.replace(char::is_control, " ")
        );
    }
    text
}

fn free(node: &Node) -> String {
    match (node.disk_free_bytes, node.disk_total_bytes) {
        (Some(free), Some(total)) if total > 0 => {
            format!("{} ({}%)", bytes(Some(free)), free.saturating_mul(100) / total)
        }
        _ => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_leader_that_misses_a_follower_is_well() {
        let condition =
            |name, node| json!({"name": name, "severity": "warning", "message": "m", "remedy": "r", "node": node});
        let status = json!({
            "conditions": [condition("node_unreachable", "nod_3"), condition("disk_space_low", "nod_2")],
            "nodes": [
                {"node": "nod_1", "answers": true, "degraded": ["replicas: shd_1 misses nod_3"]},
                {"node": "nod_2", "answers": true, "degraded": ["disk: 1 %"]},
                {"node": "nod_3", "answers": false},
            ],
        });
        let text = screen(&decode(&status).unwrap());
        let degraded = Vec::from_iter(text.lines().filter(|line| line.contains("degraded")));
        assert!(degraded.len() == 1 && degraded[0].starts_with("nod_2"), "{text}");
    }

    #[test]
    fn one_screen_shows_who_is_well_and_who_is_not() {
        let status = json!({
            "cluster_id": "07", "version": "0.2.0", "commit": "1a2b3c4d", "draining": false, "degraded": ["no node that answers has a replica of shd_3"],
            "conditions": [{"name": "disk_full", "severity": "critical", "node": "nod_1", "message": "nod_1 has no room", "remedy": "add a disk"}],
        "nodes": [
                {"node": "nod_1", "answers": true, "version": "0.1.0", "read_only": false, "degraded": ["disk: 1 %"],
                 "disk_free_bytes": 1_073_741_824_u64, "disk_total_bytes": 4_294_967_296_u64, "index_bytes": 1_572_864,
                 "encoder": {"queue": 0, "without_vectors": 12}, "shards": [{"is_leader": true, "is_led": true}, {"is_leader": true, "is_led": false}]},
                {"node": "nod_2", "answers": false},
            ],
        });
        assert_eq!(
            screen(&decode(&status).unwrap()),
            "cluster  07\ngateway  0.2.0 (1a2b3c4d)\n\n\
             NODE   VERSION  STATE     LEADS  DISK FREE      INDEX    WITHOUT VECTORS\n\
             nod_1  0.1.0    degraded  1/2    1.0 GiB (25%)  1.5 MiB  12\n\
             nod_2  DOES NOT ANSWER\n\n\
             critical: nod_1 has no room\n  remedy: add a disk\n"
        );
    }
}
