//! `waggle export` and `waggle import`: whole graphs as files, streamed.

use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_config::limits::UPLOAD_BYTES_MAX;

mod logs;
pub(super) mod progress;
pub(crate) mod remote;
mod source;
mod vault;

use super::{handoff, migrate};
use crate::client::{Client, ClientArgs};
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, print};
use progress::Progress;
use source::Source;

#[derive(clap::Args)]
pub(crate) struct Export {
    /// Output format. Only json contains all data.
    #[arg(long, default_value = "json", value_parser = ["json", "abhi", "graphml", "html", "bundle", "vault"])]
    format: String,
    /// Output file. Default: standard output. An existing file is replaced once the export is complete.
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Only this project.
    #[arg(long)]
    project: Option<String>,
    /// Only what this agent wrote or provided evidence for.
    #[arg(long)]
    agent_id: Option<String>,
    /// Only what is derived from this session.
    #[arg(long)]
    session_id: Option<String>,
    /// How to handle text that looks like a credential.
    #[arg(long, default_value = "refuse", value_parser = ["refuse", "redact", "include"])]
    secrets: String,
    /// Include low-confidence links in formats that omit them by default.
    #[arg(long)]
    include_low_confidence_edges: bool,
    #[command(flatten)]
    client: ClientArgs,
}

/// Import options.
#[derive(clap::Args)]
pub(crate) struct How {
    /// How to handle records that already exist.
    #[arg(long, default_value = "merge", value_parser = ["merge", "skip-existing", "overwrite", "branch"])]
    strategy: String,
    /// Import everything into this project.
    #[arg(long)]
    project: Option<String>,
    /// Skip links with a missing endpoint instead of rejecting the file.
    #[arg(long)]
    allow_dangling: bool,
    /// Report what would be imported, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Bring deleted memories back, under new IDs. Erased ones never return. Needs admin:write.
    #[arg(long)]
    undelete: bool,
}

impl How {
    pub(super) fn query(self) -> Vec<(&'static str, String)> {
        let mut query = vec![("strategy", self.strategy)];
        query.extend(self.project.map(|project| ("project", project)));
        for (name, on) in [
            ("allow_dangling", self.allow_dangling),
            ("dry_run", self.dry_run),
            ("undelete", self.undelete),
        ] {
            if on {
                query.push((name, "true".to_owned()));
            }
        }
        query
    }
}

#[derive(clap::Args)]
pub(crate) struct Import {
    /// A file that `waggle export` or the original Waggle wrote; a Markdown note or vault (folder or ZIP); an export of mem0, ai-memory or
    /// the MCP memory server; a log of Claude Code, Codex, Gemini CLI, Cursor or Pi, or a folder of them; or
    /// conversations of ChatGPT, Claude.ai or a chat API. The format is detected.
    file: PathBuf,
    #[command(flatten)]
    how: How,
    /// Source tenant, required if the original Waggle's database has several. Data is always imported into the API key's
    /// tenant.
    #[arg(long, value_name = "ID")]
    tenant_id: Option<String>,
    /// The session of a conversation, instead of the file's own.
    #[arg(long)]
    session_id: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn export(args: Export) -> Result<()> {
    let mut query: Vec<(&str, String)> = vec![("format", args.format), ("secrets", args.secrets)];
    for (name, value) in [
        ("project", args.project),
        ("agent_id", args.agent_id),
        ("session_id", args.session_id),
    ] {
        query.extend(value.map(|value| (name, value)));
    }
    if args.include_low_confidence_edges {
        query.push(("include_low_confidence_edges", "true".to_owned()));
    }
    let client = args.client.public()?;
    match args.output {
        None if io::stdout().is_terminal() => {
            let mut bytes = Vec::<u8>::new();
            client.download("/api/graph/export", &query, &mut bytes)?;
            print(&String::from_utf8_lossy(&bytes))
        }
        None => client.download("/api/graph/export", &query, &mut io::stdout().lock()),
        Some(path) => {
            // Under another name until it is complete: an export that breaks off leaves no file that looks like one.
            let part = part_of(&path);
            let mut file = create_private(&part).with_context(|| format!("write {}", part.display()))?;
            let done = client
                .download("/api/graph/export", &query, &mut file)
                .and_then(|()| Ok(file.flush()?))
                .and_then(|()| Ok(file.sync_all()?))
                .and_then(|()| std::fs::rename(&part, &path).with_context(|| format!("write {}", path.display())));
            if done.is_err() {
                let _ = std::fs::remove_file(&part);
            }
            done?;
            if std::fs::metadata(&path).is_ok_and(|file| file.len() > UPLOAD_BYTES_MAX as u64) {
                eprintln!(
                    "warning: {} exceeds the import limit of {} MiB; export each project separately (--project)",
                    path.display(),
                    UPLOAD_BYTES_MAX >> 20
                );
            }
            Ok(())
        }
    }
}

/// An export has what agents know, with `--secrets include` credentials too: it is for its user only.
fn create_private(path: &Path) -> io::Result<File> {
    // What an earlier call left behind keeps the rights that it has.
    if let Err(error) = std::fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }
    let mut options = File::options();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)
}

fn part_of(path: &Path) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".part");
    path.with_file_name(name)
}

const UNKNOWN_FORMAT: &str = "the format was not recognised; `waggle import --help` lists those that it reads";

pub(crate) fn import(args: Import) -> Result<()> {
    let (client, output) = (args.client.public()?, args.output);
    let report = import_file(args, &client)?;
    output.show(&report, || lines(&report))?;
    logs::check_complete(&report)
}

fn import_file(args: Import, client: &Client) -> Result<Value> {
    let usage = |what: &str| -> Result<Value> { Err(Failure::new(failure::USAGE, what).into()) };
    let no_conversation = "--session-id is for conversations, and this file contains memories";
    let progress = Progress::start();
    if migrate::is_one(&args.file) {
        if args.session_id.is_some() {
            return usage(no_conversation);
        }
        progress.step("migrating", None);
        return migrate::migrate(&args.file, args.tenant_id.as_deref(), args.how, client);
    }
    if args.tenant_id.is_some() {
        return usage("--tenant-id applies only to Waggle's SQLite database, and this file is not one");
    }
    if let Some(folder) = logs::Folder::of(&args.file) {
        if args.session_id.is_some() || args.how.strategy != "merge" || args.how.allow_dangling || args.how.undelete {
            return usage("a folder of logs takes only --project and --dry-run");
        }
        return folder.import(client, args.how.project.as_deref(), args.how.dry_run, &progress);
    }
    match source::open(&args.file, &progress).with_context(|| format!("read {}", args.file.display()))? {
        Source::Conversations(_) if args.how.strategy != "merge" || args.how.allow_dangling || args.how.undelete => {
            usage("--strategy and --allow-dangling are for memories, and this file contains conversations")
        }
        Source::Conversations(text) => {
            let overrides = handoff::Overrides {
                project: args.how.project,
                agent_id: None,
                session_id: args.session_id,
            };
            handoff::import(client, text, &overrides, args.how.dry_run, &progress)
        }
        Source::Upload(upload) if args.session_id.is_some() => usage(if upload.is_unknown {
            UNKNOWN_FORMAT
        } else {
            no_conversation
        }),
        Source::Upload(mut upload) => {
            let mut query = args.how.query();
            query.push(("format", upload.format.to_owned()));
            upload.file.rewind().context("read the file to upload")?;
            progress.step("importing", Some(&upload.file));
            let uploaded = client.upload("/api/graph/import", &query, upload.file);
            let mut report = uploaded.map_err(|error| match Failure::from_error(&error) {
                refused if upload.is_unknown && refused.exit == failure::GENERAL => refused.next(UNKNOWN_FORMAT).into(),
                _ => error,
            })?;
            if let (Some(original), Some(format)) = (upload.original, report.get_mut("format")) {
                *format = json!(original.word());
            }
            upload.skipped.report(&mut report);
            Ok(report)
        }
    }
}

fn lines(report: &Value) -> String {
    let is_vault = report.get("format").and_then(Value::as_str) == Some("vault");
    let mut text = String::new();
    for (key, value) in report.as_object().into_iter().flatten() {
        if !matches!(key.as_str(), "conflicts" | "renamed" | "losses" | "skipped") {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            text.push_str(&format!("{key}: {value}\n"));
        }
    }
    for skipped in report.get("skipped").and_then(Value::as_array).into_iter().flatten() {
        text.push_str(&format!(
            "skipped: {}: {}\n",
            cell(&skipped["place"]),
            cell(&skipped["reason"])
        ));
    }
    for loss in report.get("losses").and_then(Value::as_array).into_iter().flatten() {
        let words = ["record", "id", "reason", "field"].map(|name| loss[name].as_str().unwrap_or_default());
        text.push_str(&format!("loss: {}\n", words.join(" ")));
    }
    let conflicts = report.get("conflicts").and_then(Value::as_array);
    for conflict in conflicts.into_iter().flatten() {
        let field = |name: &str| conflict.get(name).and_then(Value::as_str).unwrap_or_default();
        text.push_str(&format!(
            "conflict: {} {} {} {}\n",
            field(if is_vault { "path" } else { "record" }),
            field(if is_vault { "node_id" } else { "id" }),
            field("reason"),
            field(if is_vault { "field" } else { "fields" })
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_shown_with_its_conflicts_last() {
        let report = json!({
            "format": "json", "nodes_created": 2, "dry_run": false,
            "conflicts": [{"record": "node", "id": "x", "reason": "differs", "fields": "content"}],
        });
        let expected = "format: json\nnodes_created: 2\ndry_run: false\nconflict: node x differs content\n";
        assert_eq!(lines(&report), expected);
        let report = json!({
            "format": "vault", "nodes_updated": 0,
            "conflicts": [{"path": "a.md", "node_id": "x", "reason": "both_changed", "field": "content"}],
        });
        let expected = "format: vault\nnodes_updated: 0\nconflict: a.md x both_changed content\n";
        assert_eq!(lines(&report), expected);
    }

    #[test]
    fn a_file_has_another_name_until_it_is_complete() {
        assert_eq!(part_of(Path::new("/a/b.json")), Path::new("/a/b.json.part"));
    }

    #[test]
    fn a_report_names_what_was_truncated() {
        let report = json!({"losses": [{"record": "node", "id": "x", "field": "content", "reason": "truncated"}]});
        assert_eq!(lines(&report), "loss: node x truncated content\n");
    }
}
