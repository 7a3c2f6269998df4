//! `waggle status`: one screen.

use std::fmt::Write as _;

use anyhow::Result;
use serde_json::Value;
use waggle_client::client::ClientArgs;
use waggle_client::output::{OutputArgs, cell, table};
use waggle_client::peers as health;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(args: Args) -> Result<()> {
    let client = args.client.admin()?;
    let mut status = client.get("/status")?;
    // Without a working meta shard, asking for the peers would only time out.
    let is_sound = status["degraded"].as_array().is_none_or(Vec::is_empty);
    let peers = if is_sound { health::peers(&client) } else { Vec::new() };
    if let Some(fields) = status.as_object_mut().filter(|_| !peers.is_empty()) {
        fields.insert("peers".to_owned(), serde_json::json!(peers));
    }
    let lines = peers.iter().map(|peer| {
        let state = health::trouble(peer).unwrap_or_else(|| "is connected".to_owned());
        format!("\npeer {} {state}\n", peer.name)
    });
    args.output
        .show(&status, || screen(&status) + &lines.collect::<String>())
}

fn screen(status: &Value) -> String {
    let nodes = status["nodes"].as_array().map(Vec::as_slice).unwrap_or_default();
    let (answering, silent): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| node["answers"] == true);
    let mut text = String::new();
    // Writing to a String cannot fail.
    let _ = writeln!(text, "cluster  {}", cell(&status["cluster_id"]));
    let draining = if status["draining"] == true { ", draining" } else { "" };
    let _ = writeln!(text, "gateway  {}{draining}", cell(&status["version"]));
    let _ = writeln!(text);
    let rows: Vec<_> = answering
        .iter()
        .map(|node| {
            let shards = node["shards"].as_array().map(Vec::as_slice).unwrap_or_default();
            let leads = |shard: &&Value| shard["is_leader"] == true && shard["is_led"] == true;
            let led = shards.iter().filter(leads).count();
            let is_well = node["degraded"].as_array().is_none_or(Vec::is_empty);
            vec![
                cell(&node["node"]),
                cell(&node["version"]),
                if node["read_only"] == true {
                    "read-only".to_owned()
                } else if is_well {
                    "ok".to_owned()
                } else {
                    "degraded".to_owned()
                },
                format!("{led}/{}", shards.len()),
                free(node),
                bytes(node["index_bytes"].as_u64()),
                cell(&node["encoder"]["without_vectors"]),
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
        let _ = writeln!(text, "{}  DOES NOT ANSWER", cell(&node["node"]));
    }
    for reason in status["degraded"].as_array().map(Vec::as_slice).unwrap_or_default() {
        let _ = writeln!(text, "\ndegraded: {}", cell(reason));
    }
    if let Some(reason) = status["under_replicated"].as_str() {
        let _ = writeln!(text, "\nunder-replicated: {reason}; add or replace nodes");
    }
    for node in answering {
        for reason in node["degraded"].as_array().map(Vec::as_slice).unwrap_or_default() {
            let _ = writeln!(text, "\n{} degraded: {}", cell(&node["node"]), cell(reason));
        }
    }
    text
}

#[expect(clippy::cast_precision_loss, reason = "one decimal of a size for people")]
fn bytes(count: Option<u64>) -> String {
    let Some(count) = count else { return "-".to_owned() };
    let mut amount = count as f64;
    for unit in ["B", "KiB", "MiB", "GiB"] {
        if amount < 1024.0 {
            return if unit == "B" {
                format!("{count} B")
            } else {
                format!("{amount:.1} {unit}")
            };
        }
        amount /= 1024.0;
    }
    format!("{amount:.1} TiB")
}

fn free(node: &Value) -> String {
    match (node["disk_free_bytes"].as_u64(), node["disk_total_bytes"].as_u64()) {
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
    fn one_screen_shows_who_is_well_and_who_is_not() {
        let status = json!({
            "cluster_id": "07", "version": "0.1.0", "draining": false, "degraded": ["no node that answers has a replica of shd_3"],
            "nodes": [
                {"node": "nod_1", "answers": true, "version": "0.1.0", "read_only": false, "degraded": ["disk: 1 %"],
                 "disk_free_bytes": 1_073_741_824_u64, "disk_total_bytes": 4_294_967_296_u64, "index_bytes": 1_572_864,
                 "encoder": {"queue": 0, "without_vectors": 12}, "shards": [{"is_leader": true, "is_led": true}, {"is_leader": true, "is_led": false}]},
                {"node": "nod_2", "answers": false},
            ],
        });
        assert_eq!(
            screen(&status),
            "cluster  07\ngateway  0.1.0\n\n\
             NODE   VERSION  STATE     LEADS  DISK FREE      INDEX    WITHOUT VECTORS\n\
             nod_1  0.1.0    degraded  1/2    1.0 GiB (25%)  1.5 MiB  12\n\
             nod_2  DOES NOT ANSWER\n\n\
             degraded: no node that answers has a replica of shd_3\n\n\
             nod_1 degraded: disk: 1 %\n"
        );
    }
}
