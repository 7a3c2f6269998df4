//! Erases the caller's own conversation, and runs the scan of any erasure.

use anyhow::Result;
use serde_json::{Value, json};

use crate::client::Client;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, table};

const COUNTS: [&str; 5] = ["memories", "evidence", "turns", "links", "sessions"];

pub(super) fn own(
    client: &Client,
    session: &str,
    project: Option<&str>,
    dry_run: bool,
    output: OutputArgs,
) -> Result<()> {
    let mut report = json!({"own_only": true});
    scan(
        client,
        "/api/me/erasures",
        json!({"session_id": session, "project": project, "dry_run": dry_run}),
        &mut report,
    )?;
    output.show(&report, || {
        let verdict = if dry_run {
            "Dry run: nothing was erased."
        } else {
            "What you wrote there is erased. The nodes remove it from their files in the background."
        };
        format!("{}{verdict}\n", findings(&report))
    })?;
    if report["residue"].is_object() {
        return Err(
            Failure::new(failure::CHECK_FAILED, "the conversation went on during the erasure")
                .next("end it, and run this again")
                .into(),
        );
    }
    Ok(())
}

/// Scans the tenant call by call, and adds up the counts.
pub(super) fn scan(client: &Client, path: &str, mut body: Value, report: &mut Value) -> Result<()> {
    report["dry_run"] = json!(body["dry_run"] == true);
    loop {
        let mut page = client.post(path, &body)?;
        report["tenant_id"] = page["tenant_id"].take();
        for name in COUNTS {
            report[name] = json!(report[name].as_u64().unwrap_or(0) + page[name].as_u64().unwrap_or(0));
        }
        for (kind, count) in page["residue"].as_object().into_iter().flatten() {
            let sum = report["residue"][kind].as_u64().unwrap_or(0) + count.as_u64().unwrap_or(0);
            report["residue"][kind] = json!(sum);
        }
        if page["review"].is_array() {
            let listed = [&report["review"], &page["review"]]
                .into_iter()
                .filter_map(Value::as_array)
                .flatten();
            report["review"] = json!(listed.map(cell).collect::<std::collections::BTreeSet<_>>());
        }
        if page["next"].is_null() {
            return Ok(());
        }
        eprintln!(
            "scanning: {} memories and {} turns so far",
            report["memories"], report["turns"]
        );
        body["after"] = page["next"].take();
    }
}

/// The counts of a scan, and the memories to review.
pub(super) fn findings(report: &Value) -> String {
    let head = ["MEMORIES", "EVIDENCE", "TURNS", "LINKS", "SESSIONS"];
    let mut text = table(&head, &[COUNTS.map(|name| cell(&report[name])).to_vec()]);
    if let Some(review) = report["review"].as_array() {
        text += "These memories stay as later text, which may repeat erased words. Review each with `waggle memory show`:\n";
        text.extend(review.iter().map(|id| format!("  {}\n", cell(id))));
    }
    text
}
