//! `waggle import`: sends each kind of source to the route that takes it.

use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use waggle_config::limits::UPLOAD_BYTES_MAX;
use waggle_formats::foreign::Format;
use waggle_formats::vault::is_rule_file;

use super::How;
use super::logs::{self, Folder};
use super::progress::Progress;
use super::report::{check_complete, lines};
use super::source::{self, Source, Upload};
use crate::client::{Client, ClientArgs};
use crate::commands::{handoff, migrate};
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, decode, print_error, table};
use crate::project::Project;
use crate::responses::{ImportConflicts, ImportReport};

const ROUTE: &str = "/api/graph/import";
const UNKNOWN_FORMAT: &str = "the format was not recognised; `waggle import` reads its own and the original Waggle's exports, \
    Markdown notes, exports of mem0, ai-memory, Letta, ChatGPT, Claude.ai and the MCP memory server, messages of chat APIs, \
    and logs of Claude Code, Codex, Gemini CLI, Cursor, Pi, Cline, OpenCode, Qwen Code, Copilot Chat, aider and SpecStory";
const NO_CONVERSATION: &str = "--session-id is for conversations, and this file contains memories";

#[derive(clap::Args)]
pub struct Import {
    /// A file that `waggle export` or the original Waggle wrote; a Markdown note or vault (folder or ZIP); an export of mem0,
    /// ai-memory, Letta or the MCP memory server; a log of Claude Code, Codex, Gemini CLI, Cursor, Pi, Cline, OpenCode,
    /// Qwen Code, Copilot Chat, aider or SpecStory, or a
    /// folder of them; or conversations of ChatGPT, Claude.ai or a chat API. The format is detected.
    #[arg(required_unless_present = "find_logs")]
    file: Option<PathBuf>,
    /// Import the logs of the installed coding clients, after a preview.
    #[arg(long, conflicts_with_all = ["file", "tenant_id"])]
    find_logs: bool,
    /// Import the logs that were found without asking.
    #[arg(long, requires = "find_logs", conflicts_with = "file")]
    yes: bool,
    #[command(flatten)]
    how: How,
    /// Put the memories of each user of a mem0 export where the SDKs look for that `user_id`.
    #[arg(long, requires = "project", conflicts_with = "find_logs")]
    per_user: bool,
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

pub fn import(args: Import) -> Result<()> {
    let (client, output) = (args.client.public()?, args.output);
    let report = match args.file.clone() {
        Some(path) => import_path(&path, args, &client)?,
        None => import_found(&args, &client)?,
    };
    output.show(&report, || lines(&report))?;
    check_complete(&report)
}

fn usage<T>(what: &str) -> Result<T> {
    Err(Failure::new(failure::USAGE, what).into())
}

impl Import {
    fn has_options_for_memories(&self) -> bool {
        self.how.strategy != "merge" || self.how.allow_dangling || self.how.undelete || self.per_user
    }

    fn import_folder(&self, folder: &Folder, client: &Client, dry_run: bool) -> Result<Value> {
        if self.session_id.is_some() || self.has_options_for_memories() {
            return usage("a folder of logs takes only --project and --dry-run");
        }
        folder.import(client, self.how.project.as_deref(), dry_run, &Progress::start())
    }

    fn import_conversations(&self, path: &Path, text: File, client: &Client, progress: &Progress) -> Result<Value> {
        let overrides = handoff::Overrides {
            project: self.how.project.clone(),
            agent_id: None,
            session_id: self.session_id.clone(),
            directory: logs::directory_of(path, &text)?,
        };
        handoff::import(client, text, &overrides, self.how.dry_run, progress)
    }
}

/// Nothing leaves this machine before the user has agreed.
fn import_found(args: &Import, client: &Client) -> Result<Value> {
    let folder = Folder::of_clients()?;
    if !args.yes && !args.how.dry_run {
        let found = folder.preview(args.how.project.as_deref(), &Progress::start());
        let rows = found
            .iter()
            .map(|(project, (logs, messages))| vec![project.clone(), logs.to_string(), messages.to_string()]);
        eprint!("{}", table(&["PROJECT", "LOGS", "MESSAGES"], &rows.collect::<Vec<_>>()));
        let mut answer = String::new();
        if io::stdin().is_terminal() {
            eprint!("Import them to {}? [y/N] ", client.base());
            io::stdin().read_line(&mut answer)?;
        }
        if !matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
            return Err(Failure::new(failure::USAGE, "nothing was imported")
                .next("pass --yes to import them")
                .into());
        }
    }
    args.import_folder(&folder, client, args.how.dry_run)
}

fn import_path(path: &Path, args: Import, client: &Client) -> Result<Value> {
    if migrate::is_one(path) {
        if args.session_id.is_some() {
            return usage(NO_CONVERSATION);
        }
        let progress = Progress::start();
        progress.step("migrating", None);
        return migrate::migrate(path, args.tenant_id.as_deref(), args.how, client);
    }
    if args.tenant_id.is_some() {
        return usage("--tenant-id applies only to Waggle's SQLite database, and this file is not one");
    }
    if let Some(folder) = Folder::of(path) {
        return args.import_folder(&folder, client, args.how.dry_run);
    }
    let (progress, per_user) = (Progress::start(), args.how.project.as_deref().filter(|_| args.per_user));
    match source::open(path, per_user, &progress).with_context(|| format!("read {}", path.display()))? {
        Source::Conversations(_) if args.has_options_for_memories() => {
            usage("--strategy and --allow-dangling are for memories, and this file contains conversations")
        }
        Source::Conversations(text) => args.import_conversations(path, text, client, &progress),
        Source::Upload(upload) | Source::Both(_, upload) if args.per_user && upload.original != Some(Format::Mem0) => {
            usage("--per-user is for an export of mem0")
        }
        Source::Both(text, upload) => {
            let conversations = args.import_conversations(path, text, client, &progress)?;
            let mut report = send(path, upload, args, client, &progress)?;
            for name in [
                "transcript_records_written",
                "transcript_records_skipped",
                "unstored_count",
            ] {
                let count = |report: &Value| report[name].as_u64().unwrap_or(0);
                report[name] = json!(count(&report) + count(&conversations));
            }
            Ok(report)
        }
        Source::Upload(upload) if args.session_id.is_some() => usage(if upload.is_unknown {
            UNKNOWN_FORMAT
        } else {
            NO_CONVERSATION
        }),
        Source::Upload(upload) => send(path, upload, args, client, &progress),
    }
}

fn send(path: &Path, upload: Upload, args: Import, client: &Client, progress: &Progress) -> Result<Value> {
    let bytes = upload.file.metadata()?.len();
    if bytes > UPLOAD_BYTES_MAX as u64 {
        let what = format!(
            "the import has {bytes} bytes, and the limit is {} MiB",
            UPLOAD_BYTES_MAX >> 20
        );
        let failure = Failure::new(failure::exit_of_status(413), what).code("payload_too_large");
        return Err(failure
            .next("split it, for example by exporting each project separately")
            .into());
    }
    let post = |query: &[(&str, String)]| {
        let mut file = upload.file.try_clone()?;
        file.rewind().context("read the file to upload")?;
        progress.step("importing", Some(&file));
        client.upload(ROUTE, &[query, &[("format", upload.format.to_owned())]].concat(), file)
    };
    let mut how = args.how;
    if args.per_user {
        how.project = None;
    } else if how.project.is_none() && upload.format == "vault" {
        how.project = project_of_rules(path)?;
    }
    // These IDs are made from names, which the files of other projects share.
    let has_project = how.project.as_ref().is_some_and(|project| !project.trim().is_empty());
    let has_shared_ids = matches!(upload.original, Some(Format::McpMemory | Format::Letta));
    let is_branch = has_shared_ids && has_project && how.strategy == "merge" && !how.undelete && {
        let trial = [
            ("project", how.project.clone().unwrap_or_default()),
            ("dry_run", "true".to_owned()),
        ];
        post(&trial).is_ok_and(|report| !is_imported_here(&report))
    };
    if is_branch {
        "branch".clone_into(&mut how.strategy);
    }
    let query = how.query();
    let folder = folder_name(path).filter(|_| upload.format == "vault");
    let uploaded = match folder.map(|folder| post(&[query.clone(), vec![("folder", folder)]].concat())) {
        // A gateway of format 2 does not know the parameter.
        Some(Err(error)) if format!("{error:#}").contains("'folder'") => post(&query),
        other => other.unwrap_or_else(|| post(&query)),
    };
    let mut report = uploaded.map_err(|error| match Failure::from_error(&error) {
        refused if upload.is_unknown && refused.exit == failure::GENERAL => refused.next(UNKNOWN_FORMAT).into(),
        _ => error,
    })?;
    if let (Some(original), Some(fields)) = (upload.original, report.as_object_mut()) {
        fields.insert("format".to_owned(), json!(original.word()));
        fields.retain(|name, _| !is_branch || name != "renamed");
    }
    upload.skipped.report(&mut report);
    Ok(report)
}

/// Whether a dry run met the file's own IDs in the project, where earlier releases stored them.
fn is_imported_here(report: &Value) -> bool {
    let ImportConflicts { conflicts } = decode(report).unwrap_or_default();
    let is_elsewhere = conflicts.iter().any(|conflict| conflict.fields.contains("project"));
    !is_elsewhere && decode(report).is_ok_and(|report: ImportReport| report.nodes_unchanged > report.conflict_count)
}

/// A digest of where a vault or a note's folder is. Within a repository, it is the same for every clone.
fn folder_name(path: &Path) -> Option<String> {
    let path = path.canonicalize().ok()?;
    let is_note = path.is_file()
        && path
            .extension()
            .is_some_and(|ending| !ending.eq_ignore_ascii_case("zip"));
    let folder = if is_note { path.parent()? } else { &path };
    let in_repository = folder
        .ancestors()
        .find(|dir| logs::is_repository(dir))
        .and_then(|root| {
            let project = Project::of(root).ok()??;
            Some(Path::new(&project.name).join(folder.strip_prefix(root).ok()?))
        });
    let digest = Sha256::digest(
        in_repository
            .as_deref()
            .unwrap_or(folder)
            .as_os_str()
            .as_encoded_bytes(),
    );
    Some(digest.iter().take(16).map(|byte| format!("{byte:02x}")).collect())
}

/// AGENTS.md and CLAUDE.md belong to their repository.
fn project_of_rules(path: &Path) -> Result<Option<String>> {
    if !path.is_file() || !is_rule_file(&path.file_stem().unwrap_or_default().to_string_lossy()) {
        return Ok(None);
    }
    let Some(folder) = logs::repository_of(path) else {
        print_error("warning: this file is in no repository, so its rules apply to every project; --project names one");
        return Ok(None);
    };
    match Project::of(&folder)? {
        Some(project) => Ok(Some(project.name)),
        None => usage("this repository has opted out in .waggle.toml; pass --project to import the file anyway"),
    }
}
