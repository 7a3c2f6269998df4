//! `waggle site verify`: walks every shared feed in each direction, a page per request.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::Client;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{cell, print_error, table};
use waggle_proto::wire::site::{Overview, Verified, Verify};

use super::FeedArgs;

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

pub(super) fn run(args: &FeedArgs, dry_run: bool) -> Result<()> {
    let (client, peer) = (args.peer.common.client.admin()?, &args.peer.peer);
    let overview: Overview = serde_json::from_value(client.get(&args.peer.path())?)?;
    let feeds = overview.peers.iter().flat_map(|peer| &peer.feeds);
    let (mut results, mut remaining) = (Vec::new(), 0);
    for feed in feeds.filter(|feed| args.tenant.as_ref().is_none_or(|tenant| *tenant == feed.tenant)) {
        for (direction, outbound) in [("inbound", false), ("outbound", true)] {
            if !feed
                .rules
                .iter()
                .any(|rule| if outbound { rule.send } else { rule.receive })
            {
                continue;
            }
            let total = walk(
                &client,
                args,
                Verify {
                    tenant: feed.tenant.clone(),
                    outbound,
                    after: 0,
                    dry_run,
                },
            )?;
            remaining += (total.missing + total.different).saturating_sub(total.repaired);
            results.push(json!({
                "tenant": feed.tenant,
                "direction": direction,
                "compared": total.compared,
                "missing": total.missing,
                "different": total.different,
                "repaired": total.repaired,
            }));
        }
    }
    if results.is_empty() {
        return Err(
            Failure::new(failure::GENERAL, "no share rule matches, so there is nothing to verify")
                .next(format!("see `waggle site show {peer}`"))
                .into(),
        );
    }
    args.peer
        .common
        .output
        .show(&json!({"equal": remaining == 0, "feeds": results}), || {
            let head = ["TENANT", "DIRECTION", "COMPARED", "MISSING", "DIFFERENT", "REPAIRED"];
            let row = |result: &Value| head.map(|column| cell(&result[column.to_lowercase()])).to_vec();
            table(&head, &results.iter().map(row).collect::<Vec<_>>())
        })?;
    if remaining == 0 {
        return Ok(());
    }
    let next = if dry_run {
        "run it without --dry-run to repair them"
    } else {
        "see `waggle site quarantine list` at both sites"
    };
    Err(Failure::new(failure::GENERAL, format!("{remaining} records differ"))
        .next(next)
        .into())
}

fn walk(client: &Client, args: &FeedArgs, mut page: Verify) -> Result<Verified> {
    let (mut total, mut reported) = (Verified::default(), Instant::now());
    loop {
        let verified: Verified =
            serde_json::from_value(client.post(&format!("{}/verify", args.peer.path()), &json!(page))?)?;
        total.compared += verified.compared;
        total.missing += verified.missing;
        total.different += verified.different;
        total.repaired += verified.repaired;
        let Some(next) = verified.next else { return Ok(total) };
        page.after = next;
        if reported.elapsed() >= PROGRESS_EVERY {
            print_error(&format!("{}: {} records compared", page.tenant, total.compared));
            reported = Instant::now();
        }
    }
}
