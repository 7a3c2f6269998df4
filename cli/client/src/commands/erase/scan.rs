//! Erases the caller's own conversation, and runs the scan of any erasure.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};

use crate::client::Client;
use crate::connect::hooks::quoted;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, escape, print_error, table};

/// Of each list. A list that cannot be fetched again is worth its length.
const SHOWN_MAX: usize = 1_000;
/// The erasure of a project takes every page.
const FILES_SHOWN_MAX: usize = 50;
const COUNTS: [&str; 5] = ["memories", "evidence", "turns", "links", "sessions"];

pub(super) const OWN_PATH: &str = "/api/me/erasures";

pub(super) fn own(client: &Client, body: Value, output: OutputArgs) -> Result<()> {
    let dry_run = body["dry_run"] == true;
    let mut report = json!({"own_only": true});
    scan(client, OWN_PATH, body, &mut report)?;
    output.show(&report, || {
        let verdict = if dry_run {
            "Dry run: nothing was erased."
        } else {
            "What you wrote there is erased. The nodes remove it from their files in the background."
        };
        format!("{}{verdict}\n{}", findings(&report), left_to_do(&report))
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
    if body["author"].is_string() {
        report["author"] = body["author"].clone();
    }
    loop {
        let mut page = client.post(path, &body).inspect_err(|_| print_lists(report))?;
        report["tenant_id"] = page["tenant_id"].take();
        for name in COUNTS {
            report[name] = json!(report[name].as_u64().unwrap_or(0) + page[name].as_u64().unwrap_or(0));
        }
        for (kind, count) in page["residue"].as_object().into_iter().flatten() {
            let sum = report["residue"][kind].as_u64().unwrap_or(0) + count.as_u64().unwrap_or(0);
            report["residue"][kind] = json!(sum);
        }
        add_lists(report, &page);
        add_distinct(report, &page, "sources");
        add_distinct(report, &page, "files");
        if let Some(count) = page["unreadable_files"].as_u64() {
            report["unreadable_files"] = json!(count + report["unreadable_files"].as_u64().unwrap_or(0));
        }
        for name in ["other_authors", "receipt", "not_recorded", "guessable"] {
            if let Some(value) = page.get(name) {
                report[name] = value.clone();
            }
        }
        if page["next"].is_null() {
            report["nothing_matched"] =
                json!(COUNTS.iter().all(|name| report[name] == 0) && report.get("sources").is_none());
            return Ok(());
        }
        eprintln!(
            "scanning: {} memories and {} messages so far",
            report["memories"], report["turns"]
        );
        body["after"] = page["next"].take();
    }
}

fn add_distinct(report: &mut Value, page: &Value, name: &str) {
    let mut all = report[name].as_array().cloned().unwrap_or_default();
    for item in page[name].as_array().into_iter().flatten() {
        if !all.contains(item) {
            all.push(item.clone());
        }
    }
    if !all.is_empty() {
        report[name] = json!(all);
    }
}

/// The files that still have the erased text. Each whose page may wait comes with the import that releases it.
fn files_to_clean(report: &Value) -> String {
    let mut text = String::new();
    let all = report["files"].as_array().into_iter().flatten();
    let (masked, files): (Vec<_>, Vec<_>) = all.partition(|file| file["masked"] == true);
    if !masked.is_empty() {
        text += "These files still have the erased text. Remove it there. Their next import brings back the rest of each section:\n";
        let rows = masked.iter().take(FILES_SHOWN_MAX);
        let rows = rows.map(|file| Vec::from(["project", "source", "path"].map(|name| cell(&file[name]))));
        text += &table(&["PROJECT", "SOURCE", "FILE"], &Vec::from_iter(rows));
        if masked.len() > FILES_SHOWN_MAX {
            text += &format!("and {} more, which --json lists\n", masked.len() - FILES_SHOWN_MAX);
        }
    }
    if !files.is_empty() {
        text += "These files still have the erased text. Remove it there. If a file then has new text too, its page is held until you \
                 release it:\n";
        for file in files.iter().take(FILES_SHOWN_MAX) {
            let [project, path] = ["project", "path"].map(|name| quoted(&cell(&file[name])));
            let source = file["source"]
                .as_str()
                .map(|name| format!(" --source {}", quoted(&escape(name))));
            let source = source.unwrap_or_default();
            text += &format!("  waggle import --documents --project {project}{source} --release {path} FOLDER\n");
        }
        if files.len() > FILES_SHOWN_MAX {
            text += &format!("  and {} more, which --json lists\n", files.len() - FILES_SHOWN_MAX);
        }
    }
    if let Some(count) = report["unreadable_files"].as_u64() {
        text += &format!(
            "Files with the erased text in projects that you cannot read: {count}. Their next import names them.\n"
        );
    }
    text
}

/// For a command that fails halfway, because a second run cannot list what is already gone.
pub(super) fn print_lists(report: &Value) {
    if ["removed", "review", "files"]
        .iter()
        .any(|name| report[name].is_array())
    {
        print_error(&format!("So far:\n{}{}", findings(report), left_to_do(report)));
    }
}

/// Adds the memories that a page lists. One that goes is no longer to be reviewed.
pub(super) fn add_lists(report: &mut Value, page: &Value) {
    let [mut review, removed] = ["review", "removed"].map(|name| {
        let listed = [&report[name], &page[name]]
            .into_iter()
            .filter_map(Value::as_array)
            .flatten();
        listed.map(cell).collect::<BTreeSet<_>>()
    });
    review.retain(|id| !removed.contains(id));
    report["needs_review"] = json!(!review.is_empty());
    for (name, ids) in [("review", review), ("removed", removed)] {
        if !ids.is_empty() {
            report[name] = json!(ids);
        } else if let Some(fields) = report.as_object_mut() {
            fields.shift_remove(name);
        }
    }
}

/// The counts of a scan, and the memories that it takes from others.
pub(super) fn findings(report: &Value) -> String {
    let head = ["MEMORIES", "EVIDENCE", "MESSAGES", "LINKS", "CONVERSATIONS"];
    let mut text = table(&head, &[COUNTS.map(|name| cell(&report[name])).to_vec()]);
    if report["nothing_matched"] == true {
        text += match report["author"].as_str() {
            Some(author) if author.starts_with("site:") => {
                "Nothing matched, which is usual once that site's deletions have arrived.\n"
            }
            Some(_) => "Nothing matched. Check the spelling; an author of another site is site:SITE/key:ID here.\n",
            None => "Nothing matched. Check the spelling.\n",
        };
    }
    text += &files_to_clean(report);
    if let Some(sources) = report["sources"].as_array() {
        text += "These sources of documents belong to their projects, and stay without that person's name and edits:\n";
        let rows = sources
            .iter()
            .map(|source| vec![cell(&source["project"]), cell(&source["source"])]);
        text += &table(&["PROJECT", "SOURCE"], &Vec::from_iter(rows));
    }
    if let Some(removed) = report["removed"].as_array() {
        let verb = if report["dry_run"] == true { "would go" } else { "went" };
        text += &format!(
            "These memories {verb} whole, with whatever others gave to them:\n{}",
            listed(removed)
        );
    }
    text
}

/// The last lines of a report that leaves work to do.
pub(super) fn left_to_do(report: &Value) -> String {
    let Some(review) = report["review"].as_array() else {
        return String::new();
    };
    let state = if report["nothing_matched"] == true {
        "These memories do not record all their contributors"
    } else if report["dry_run"] == true {
        "These memories would stay"
    } else {
        "Not finished: these memories stay"
    };
    format!(
        "{state}, and may have erased words:\n{}Read each with `waggle memory show ID`. If it has any, store its clean text with \
         `waggle memory add`, and have the old one erased with `waggle erase --stdin` and those words. An edit would keep them in \
         its history.\n",
        listed(review)
    )
}

fn listed(ids: &[Value]) -> String {
    let mut text: String = ids
        .iter()
        .take(SHOWN_MAX)
        .map(|id| format!("  {}\n", crate::output::short_id(&cell(id))))
        .collect();
    if ids.len() > SHOWN_MAX {
        text += &format!("  and {} more, which --json lists\n", ids.len() - SHOWN_MAX);
    }
    text
}
