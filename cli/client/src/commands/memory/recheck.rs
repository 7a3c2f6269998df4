//! `waggle memory recheck`: lists and undoes merges and closings that the current rules would not make.

use std::io::{BufReader, Seek as _};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_domain::base::scope::name_key;
use waggle_formats::backup::{Options, Reader};
use waggle_language::recheck::{Finding, Recheck};

use crate::client::{Client, ClientArgs};
use crate::output::short_id;
use crate::output::{OutputArgs, cell, decode};
use crate::responses::Memory;

#[derive(clap::Args)]
pub struct Args {
    /// Bring back the retired memories, and restore the merged statements as memories of their own.
    #[arg(long)]
    undo: bool,
    /// Check only this project.
    #[arg(long)]
    project: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let client = args.client.public()?;
    let mut findings = find(&client)?;
    if let Some(project) = &args.project {
        findings.retain(|finding| name_key(&finding.project) == name_key(project));
    }
    let (mut entries, mut undone, mut failure) = (Vec::new(), 0_usize, None);
    for finding in &findings {
        let mut entry = json!({
            "kind": if finding.link.is_some() { "closing" } else { "merge" },
            "node_id": finding.memory.to_string(),
            "project": finding.project,
            "content": finding.content,
            "statement": finding.statement,
            "undone": false,
        });
        match args.undo.then(|| undo(&client, finding)) {
            Some(Ok(id)) => {
                undone += 1;
                entry["undone"] = json!(true);
                entry["restored_id"] = json!(id);
            }
            Some(Err(error)) => {
                entry["error"] = json!(error.to_string());
                failure = failure.or(Some(error));
            }
            None => {}
        }
        entries.push(entry);
    }
    let report = json!({"found": entries.len(), "undone": undone, "findings": entries});
    args.output.show(&report, || describe(&entries, undone))?;
    failure.map_or(Ok(()), Err)
}

fn find(client: &Client) -> Result<Vec<Finding>> {
    // Redaction changes the texts that are compared, but only a key that may write gets them without it.
    let may_write = client.me()?.scopes.iter().any(|scope| scope == "graph:write");
    let secrets = if may_write { "include" } else { "redact" };
    let query = [("format", "json".to_owned()), ("secrets", secrets.to_owned())];
    // The file has no name and is gone on exit.
    let mut file = tempfile::tempfile().context("create a temporary file")?;
    client.download("/api/graph/export", &query, &mut file)?;
    file.rewind()?;
    let mut reader = Reader::open(BufReader::new(file), Options { allow_dangling: true })?;
    let mut recheck = Recheck::default();
    while let Some(record) = reader.next_record()? {
        recheck.add(record);
    }
    Ok(recheck.findings())
}

/// Returns the id of the memory that was reopened or restored.
fn undo(client: &Client, finding: &Finding) -> Result<String> {
    let id = finding.memory.to_string();
    if let Some(link) = finding.link {
        let arguments = json!({"edge_id": link.to_string(), "resolution_note": "reopened by waggle memory recheck"});
        client.tool("resolve_conflict", &arguments)?;
        return Ok(id);
    }
    let restored = client.post(
        "/api/graph/split-alias",
        &json!({"node_id": id, "alias": finding.statement}),
    )?;
    Ok(decode::<Memory>(&restored)?.id)
}

fn describe(entries: &[Value], undone: usize) -> String {
    let mut lines = Vec::new();
    for entry in entries {
        lines.push(format!(
            "{} {}",
            cell(&entry["kind"]),
            short_id(&cell(&entry["node_id"]))
        ));
        let cause = if entry["kind"] == "merge" {
            "merged in"
        } else {
            "retired by"
        };
        for (title, field) in [
            ("project", "project"),
            ("memory", "content"),
            (cause, "statement"),
            ("restored", "restored_id"),
            ("failed", "error"),
        ] {
            if let Some(text) = entry[field].as_str().filter(|text| !text.is_empty()) {
                let text = if field == "restored_id" { &short_id(text) } else { text };
                // Debug formatting escapes control characters.
                lines.push(format!("  {title:<9}  {text:?}"));
            }
        }
    }
    let hint = if undone < entries.len() {
        "; run with --undo to undo the rest"
    } else {
        ""
    };
    lines.push(format!("{} found, {undone} undone{hint}\n", entries.len()));
    lines.join("\n")
}
