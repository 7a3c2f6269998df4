//! `waggle import`: sends each kind of source to the route that takes it.

use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use waggle_config::limits::UPLOAD_BYTES_MAX;
use waggle_formats::foreign::{Format, Skipped};
use waggle_formats::vault::documents::Source as DocumentSource;

use super::How;
use super::destination::Destination;
use super::documents;
use super::logs::{self, Folder};
use super::progress::Progress;
use super::report::{check_complete, describe};
use super::source::{self, Source, Upload};
use crate::client::{Client, ClientArgs};
use crate::commands::handoff;
#[cfg(feature = "sqlite")]
use crate::commands::migrate;
use crate::converter::decode::charset_named;
use crate::failure::{self, Failure};
use crate::input::STDIN;
use crate::output::{Detail, OutputArgs, decode, print_error, table};
use crate::project::Project;
use crate::responses::{ImportConflicts, ImportReport};

const ROUTE: &str = "/api/graph/import";
/// The size of an empty list with some white space.
const EMPTY_BYTES_MAX: u64 = 16;
pub(super) const UNKNOWN_FORMAT: &str = "the format was not recognised; `waggle import` reads its own and the original Waggle's exports, \
    Markdown notes, exports of mem0, ai-memory, Letta, ChatGPT, Claude.ai and the MCP memory server, messages of chat APIs, \
    and logs of Claude Code, Codex, Gemini CLI, Cursor, Pi, Cline, OpenCode, Qwen Code, Copilot CLI, Copilot Chat, aider and SpecStory";
const NO_CONVERSATION: &str = "--session-id is for conversations, and this file contains memories";

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("asks").args(["find_logs", "source", "release", "release_all"]).multiple(true))]
pub struct Import {
    /// A file that `waggle export` or the original Waggle wrote; a Markdown note or vault (folder or ZIP); an export of mem0,
    /// ai-memory, Letta or the MCP memory server; a log of Claude Code, Codex, Gemini CLI, Cursor, Pi, Cline, OpenCode,
    /// Qwen Code, Copilot CLI, Copilot Chat, aider or SpecStory, or a
    /// folder of them; or conversations of ChatGPT, Claude.ai or a chat API. The format is detected; - reads an export or a conversation from standard input.
    #[arg(required_unless_present = "find_logs")]
    file: Option<PathBuf>,
    /// Import the logs of the installed coding clients, after a preview.
    #[arg(long, conflicts_with_all = ["file", "tenant_id"])]
    find_logs: bool,
    /// Import the logs that were found without asking. With --source, go on although most of its pages would go. With
    /// --release, store the held text without asking.
    #[arg(long, requires = "asks")]
    yes: bool,
    #[command(flatten)]
    how: How,
    /// Make a folder of documents, its ZIP file, or one document searchable by section.
    #[arg(long, requires = "project", conflicts_with_all = ["find_logs", "tenant_id"])]
    documents: bool,
    /// Make the project's source of this name match the folder, from any machine. Missing files go to the trash. Required for a folder.
    #[arg(long, value_name = "NAME", requires = "documents", value_parser = crate::commands::source::source_name)]
    source: Option<String>,
    /// Also read a folder's files of these kinds, separated by commas.
    #[arg(long, value_name = "KINDS", requires = "source", value_delimiter = ',', value_parser = super::documents::FURTHER_KINDS)]
    include: Vec<String>,
    /// The charset of the text files that are not Unicode, such as windows-1252 or shift_jis.
    #[arg(long, value_name = "CHARSET", requires = "documents", value_parser = charset_named)]
    encoding: Option<&'static encoding_rs::Encoding>,
    /// Link each page to its path below this URL. The source keeps the URL, and an empty one removes it.
    #[arg(long, value_name = "URL", requires = "source")]
    base_url: Option<String>,
    /// Show the held text of this page, and then import it too. Can be repeated.
    #[arg(long, value_name = "PAGE", requires = "documents")]
    release: Vec<String>,
    /// The same for every page that has held text.
    #[arg(long, requires = "documents", conflicts_with = "release")]
    release_all: bool,
    /// Fail if a page is held, which is the default. The other pages are still imported.
    #[arg(long, requires = "documents")]
    strict: bool,
    /// Succeed although a page is held.
    #[arg(long, requires = "documents", conflicts_with = "strict")]
    no_strict: bool,
    /// The path in the source at which a single file is stored, whatever page is there.
    #[arg(long, value_name = "PATH", requires = "source")]
    page: Option<String>,
    /// Source tenant, required if the original Waggle's database has several. Data is always imported into the API key's
    /// tenant.
    #[arg(long, value_name = "ID")]
    tenant_id: Option<String>,
    /// The ID of a conversation, instead of the file's own.
    #[arg(long)]
    session_id: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

pub fn import(args: Import) -> Result<()> {
    let client = args.connect()?;
    let output = args.output.with(args.detail);
    let project = args.how.project.clone();
    let is_strict = args.strict || !args.no_strict;
    let mut report = match args.file.clone() {
        Some(path) if path == Path::new(STDIN) => import_stdin(args, &client)?,
        Some(path) => import_path(&path, args, &client)?,
        None => import_found(&args, &client)?,
    };
    let held = report["held_pages"].as_array().map_or(0, Vec::len);
    if !io::stdout().is_terminal() {
        super::report::withhold_restricted(&mut report, &client, project.as_deref());
    }
    super::report::show(&report, output)?;
    if is_strict && held > 0 {
        let what = match held {
            1 => "1 page is held, and stays as it was".to_owned(),
            _ => format!("{held} pages are held, and stay as they were"),
        };
        let next = "check their new text and store it with --release PAGE; --no-strict lets a job go on meanwhile";
        return Err(Failure::new(failure::PARTIAL, what).next(next).into());
    }
    Ok(())
}

fn usage<T>(what: &str) -> Result<T> {
    Err(Failure::new(failure::USAGE, what).into())
}

impl Import {
    /// Only an administrator may bring deleted memories back or release a shared page, and their ordinary sign-in lacks that right.
    fn connect(&self) -> Result<Client> {
        let is_personal = self.how.project.as_deref() == Some(".personal");
        let releases = (self.release_all || !self.release.is_empty()) && !is_personal;
        if (self.how.undelete || releases)
            && !self.client.names_key()
            && let Ok(administrator) = self.client.as_administrator()
        {
            return Ok(administrator);
        }
        self.client.public()
    }

    fn has_options_for_memories(&self) -> bool {
        self.how.strategy != "merge" || self.how.allow_dangling || self.how.undelete
    }

    fn import_folder(&self, folder: &Folder, client: &Client, dry_run: bool) -> Result<Value> {
        if self.session_id.is_some() || self.has_options_for_memories() {
            return usage("a folder of logs takes only --project and --dry-run");
        }
        folder.import(client, self.how.project.as_deref(), dry_run, &Progress::start())
    }
}

/// Nothing leaves this machine before the user has agreed.
fn import_found(args: &Import, client: &Client) -> Result<Value> {
    let folder = Folder::of_clients()?;
    if !args.yes && !args.how.dry_run && !agrees_to_import(&folder, args.how.project.as_deref(), client)? {
        return Err(Failure::new(failure::USAGE, "nothing was imported")
            .next("pass --yes to import them")
            .into());
    }
    args.import_folder(&folder, client, args.how.dry_run)
}

/// Imports these logs if the user agrees after a preview.
pub(crate) fn offer_import(folder: &Folder, client: &Client) -> Result<()> {
    if !agrees_to_import(folder, None, client)? {
        return Ok(());
    }
    let report = folder.import(client, None, false, &Progress::start())?;
    crate::output::print(&describe(&report))?;
    check_complete(&report)?;
    print_error("They can be searched now. To make a project page of them, run `waggle curate` in each repository.");
    Ok(())
}

fn agrees_to_import(folder: &Folder, project: Option<&str>, client: &Client) -> Result<bool> {
    let mut rows = Vec::new();
    for (project, (logs, messages)) in folder.preview(project, &Progress::start()) {
        rows.push(vec![project, logs.to_string(), messages.to_string()]);
    }
    eprint!("{}", table(&["PROJECT", "LOGS", "MESSAGES"], &rows));
    let mut answer = String::new();
    if io::stdin().is_terminal() {
        print_error(&format!("For this key, {}.", crate::sharing::describe(&client.me()?)));
        eprint!("Import them to {}? [y/N] ", client.base());
        io::stdin().read_line(&mut answer)?;
    }
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Every reader needs a file in which it can seek. This one is private, and gone afterwards.
fn import_stdin(args: Import, client: &Client) -> Result<Value> {
    if args.documents {
        return usage("a document's file name decides its page and its format, so it cannot come from standard input");
    }
    let mut file = tempfile::NamedTempFile::new().context("create a temporary file")?;
    let mut input = io::Read::take(io::stdin(), UPLOAD_BYTES_MAX as u64 + 1);
    if io::copy(&mut input, &mut file).context("read standard input")? > UPLOAD_BYTES_MAX as u64 {
        return usage(&format!("standard input is larger than {} MiB", UPLOAD_BYTES_MAX >> 20));
    }
    let path = file.path();
    import_path(path, args, client).map_err(|error| match Failure::from_error(&error) {
        failure if failure.next.as_deref() == Some(UNKNOWN_FORMAT) => {
            let next =
                "a note is known by its file's name, so import the file, or store one text with `waggle memory add -`";
            Failure::new(failure::USAGE, "standard input is neither an export nor a conversation")
                .next(next)
                .into()
        }
        _ => error,
    })
}

fn import_path(path: &Path, args: Import, client: &Client) -> Result<Value> {
    #[cfg(not(feature = "sqlite"))]
    if is_sqlite(path) {
        let what = format!(
            "{} is an SQLite database, which only the server program imports",
            path.display()
        );
        return Err(Failure::new(failure::USAGE, what)
            .next(crate::command::SERVER_SOURCE)
            .into());
    }
    #[cfg(feature = "sqlite")]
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
    if args.documents {
        return import_documents(path, &args, client);
    }
    if let Some(folder) = Folder::of(path) {
        return args.import_folder(&folder, client, args.how.dry_run);
    }
    let progress = Progress::start();
    let source = source::open(path, args.how.project.as_deref(), &progress);
    let source = source.with_context(|| format!("read {}", path.display()))?;
    check_options(&source, &args)?;
    let run = |to: &Destination, dry_run: bool| {
        let how = How {
            // A branch derives its IDs from the project.
            project: to
                .project
                .clone()
                .filter(|_| !to.per_user || args.how.strategy == "branch"),
            dry_run,
            strategy: args.how.strategy.clone(),
            ..args.how
        };
        let conversations = |mut text: &File| {
            let overrides = handoff::Overrides {
                project: how.project.clone(),
                agent_id: None,
                session_id: args.session_id.clone(),
                directory: logs::directory_of(path, text)?,
            };
            text.rewind()?;
            handoff::import(client, text.try_clone()?, &overrides, dry_run, &progress)
        };
        let (mut report, others) = match &source {
            Source::Upload(upload) => return send(path, (upload, to.per_user), how, client, &progress),
            Source::Conversations(text, _, others) => (conversations(text)?, others),
            Source::Both(text, upload, others) => {
                let said = conversations(text)?;
                (
                    joined(send(path, (upload, false), how, client, &progress)?, &said),
                    others,
                )
            }
        };
        others.report(&mut report);
        Ok(report)
    };
    let application = match &source {
        Source::Upload(upload) => upload.application.clone(),
        Source::Conversations(..) | Source::Both(..) => None,
    };
    let per_user = application.is_some();
    let to = match application.or(args.how.project.clone()) {
        None => Destination::choose(path, &source, client, |to| run(to, true))?,
        project => Destination { project, per_user },
    };
    let mut report = run(&to, args.how.dry_run)?;
    if let Source::Conversations(text, format, _) = &source
        && report["input_message_count"] == 0
        && *format != Format::Transcript
        && text.metadata()?.len() > EMPTY_BYTES_MAX
    {
        let mut unread = Skipped::default();
        unread.add("the file", "it has no message that could be read");
        unread.report(&mut report);
    }
    report["readable_by"] = json!(to.unshared(client).unwrap_or_else(|| to.readers(&report)));
    Ok(report)
}

fn import_documents(path: &Path, args: &Import, client: &Client) -> Result<Value> {
    if args.session_id.is_some() || args.has_options_for_memories() {
        return usage("--session-id, --strategy, --allow-dangling and --undelete are not for documents");
    }
    // Without a source, the page of a deleted file would go on answering.
    let is_zip = documents::archive::is_zip(path);
    if args.source.is_none() && (path.is_dir() || is_zip) {
        let whole = path.canonicalize()?;
        let name = whole.file_name().unwrap_or_default().to_string_lossy();
        let next = format!(
            "add `--source {} --dry-run` and read the preview, because a source also reads Word, HTML and PDF files",
            crate::connect::hooks::quoted(&name)
        );
        let what = "a folder of documents needs --source; nothing was imported";
        return Err(Failure::new(failure::USAGE, what).next(next).into());
    }
    let progress = Progress::start();
    let mut skipped = Skipped::default();
    let mut unpacked = None;
    if is_zip {
        progress.step("unpacking", None);
        unpacked = Some(documents::archive::unpack(path, &mut skipped)?);
    }
    let request = documents::Request {
        path: unpacked.as_ref().map_or(path, tempfile::TempDir::path),
        source: DocumentSource {
            project: args.how.project.clone().unwrap_or_default(),
            name: args.source.clone().unwrap_or_default(),
            folder: folder_name(path).unwrap_or_default(),
        },
        modified_at: modified_at(path),
        dry_run: args.how.dry_run,
        yes: args.yes,
        release: &args.release,
        release_all: args.release_all,
        page: args.page.as_deref(),
        kinds: &args.include,
        charset: args.encoding.map(encoding_rs::Encoding::name),
        base_url: args.base_url.as_deref(),
    };
    let send_vault = |upload: &Upload| {
        let how = How {
            project: args.how.project.clone(),
            strategy: args.how.strategy.clone(),
            ..args.how
        };
        send(path, (upload, false), how, client, &progress)
    };
    let mut report = documents::import(&request, client, &progress, send_vault)?;
    drop(progress);
    skipped.report(&mut report);
    let to = Destination {
        project: args.how.project.clone(),
        per_user: false,
    };
    report["readable_by"] = json!(to.unshared(client).unwrap_or_else(|| to.readers(&report)));
    Ok(report)
}

fn check_options(source: &Source, args: &Import) -> Result<()> {
    match source {
        Source::Conversations(..) if args.has_options_for_memories() => {
            usage("--strategy and --allow-dangling are for memories, and this file contains conversations")
        }
        Source::Upload(upload) if args.session_id.is_some() => usage(if upload.is_unknown {
            UNKNOWN_FORMAT
        } else {
            NO_CONVERSATION
        }),
        _ => Ok(()),
    }
}

/// One report for the memories and the conversations of a file.
fn joined(mut report: Value, conversations: &Value) -> Value {
    for (name, value) in conversations.as_object().into_iter().flatten() {
        let is_summed =
            name.starts_with("transcript_records_") || ["unstored_count", "skipped_count"].contains(&name.as_str());
        match (&mut report[name], value) {
            (own, _) if own.is_null() || name == "format" => *own = value.clone(),
            (own, _) if is_summed => *own = json!(own.as_u64().unwrap_or(0) + value.as_u64().unwrap_or(0)),
            (Value::Array(own), Value::Array(more)) => own.extend(more.iter().cloned()),
            (Value::Object(own), Value::Object(more)) => own.extend(more.clone()),
            _ => {}
        }
    }
    report
}

fn send(
    path: &Path,
    (upload, per_user): (&Upload, bool),
    mut how: How,
    client: &Client,
    progress: &Progress,
) -> Result<Value> {
    let file = &upload.file;
    let bytes = file.metadata()?.len();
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
        let mut file = file.try_clone()?;
        file.rewind().context("read the file to upload")?;
        progress.step("importing", Some(&file));
        client.upload(ROUTE, &[query, &[("format", upload.format.to_owned())]].concat(), file)
    };
    // These IDs are made from names, which the files of other projects share.
    let has_project = how.project.as_ref().is_some_and(|project| !project.trim().is_empty());
    let has_shared_ids = matches!(
        upload.original,
        Some(Format::McpMemory | Format::Letta | Format::ClaudeMemories)
    );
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
    let mut query = how.query();
    if upload.format == "vault" {
        query.extend(folder_name(path).map(|folder| ("folder", folder)));
        query.extend(modified_at(path).map(|at| ("modified_at", at.to_string())));
    }
    if per_user && has_project {
        query.push(("per_user", "true".to_owned()));
    }
    if upload.has_documents {
        query.push(("documents", "true".to_owned()));
    }
    let mut report = post(&query).map_err(|error| match Failure::from_error(&error) {
        refused if upload.is_unknown && refused.exit == failure::GENERAL => refused.next(UNKNOWN_FORMAT).into(),
        _ => error,
    })?;
    if let (Some(original), Some(fields)) = (upload.original, report.as_object_mut()) {
        fields.insert("format".to_owned(), json!(original.word()));
        fields.retain(|name, _| !is_branch || name != "renamed");
    }
    upload.skipped.report(&mut report);
    if !upload.rules.is_empty() {
        report["rule_notes"] = json!(upload.rules);
    }
    Ok(report)
}

/// Whether a dry run met the file's own IDs in the project, where earlier releases stored them.
fn is_imported_here(report: &Value) -> bool {
    let ImportConflicts { conflicts } = decode(report).unwrap_or_default();
    let is_elsewhere = conflicts.iter().any(|conflict| conflict.fields.contains("project"));
    !is_elsewhere && decode(report).is_ok_and(|report: ImportReport| report.nodes_unchanged > report.conflict_count)
}

/// Of a single file, with five minutes added because clocks differ.
fn modified_at(path: &Path) -> Option<jiff::Timestamp> {
    let modified = path
        .metadata()
        .ok()
        .filter(std::fs::Metadata::is_file)?
        .modified()
        .ok()?;
    modified
        .checked_add(std::time::Duration::from_secs(300))?
        .try_into()
        .ok()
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
    // Clones on different systems must agree.
    let name = in_repository
        .as_deref()
        .unwrap_or(folder)
        .as_os_str()
        .as_encoded_bytes()
        .iter();
    let digest = Sha256::digest(Vec::from_iter(name.map(|byte| {
        if std::path::is_separator(char::from(*byte)) {
            b'/'
        } else {
            *byte
        }
    })));
    Some(hex::encode(&digest[..16]))
}

#[cfg(not(feature = "sqlite"))]
fn is_sqlite(path: &Path) -> bool {
    let mut header = [0; 16];
    path.is_file()
        && std::fs::OpenOptions::new()
            .read(true)
            .open(path)
            .and_then(|mut file| io::Read::read_exact(&mut file, &mut header))
            .is_ok()
        && header == *b"SQLite format 3\0"
}
