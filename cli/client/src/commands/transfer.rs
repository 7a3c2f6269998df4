//! `waggle export` and `waggle import`: whole graphs as files, streamed.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::Value;
use tempfile::TempPath;
use waggle_config::limits::UPLOAD_BYTES_MAX;
use waggle_domain::base::scope::name_key;

mod cursor_rules;
mod destination;
mod documents;
mod import;
mod logs;
mod memory_folder;
pub mod progress;
pub mod report;
mod rule_files;
mod source;
mod summary;
mod vault;

use crate::client::{Client, ClientArgs, percent};
use crate::output::{print, print_error};
pub(super) use import::offer_import;
pub use import::{Import, import};
pub(super) use logs::Folder;

/// As on Linux.
const LINKS_MAX: usize = 40;

#[derive(clap::Args)]
pub struct Export {
    /// Output format. Only json contains all data.
    #[arg(long, default_value = "json", value_parser = ["json", "abhi", "graphml", "html", "bundle", "vault"])]
    format: String,
    /// Output file. Default: standard output. An existing file, also behind a link, is replaced once the export is complete.
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Only this project.
    #[arg(long)]
    project: Option<String>,
    /// Only what this agent wrote or provided evidence for.
    #[arg(long)]
    agent_id: Option<String>,
    /// Only what is derived from this conversation.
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
pub struct How {
    /// How to handle records that already exist. `branch` copies everything into `--project` under new IDs.
    #[arg(long, default_value = "merge", value_parser = ["merge", "skip-existing", "overwrite", "branch"])]
    pub strategy: String,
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
    /// Also take records of an evicted peer that an erasure by text could not search. Needs admin:write.
    #[arg(long)]
    accept_unsearched: bool,
}

impl How {
    pub fn query(self) -> Vec<(&'static str, String)> {
        let mut query = vec![("strategy", self.strategy)];
        query.extend(self.project.map(|project| ("project", project)));
        for (name, on) in [
            ("allow_dangling", self.allow_dangling),
            ("dry_run", self.dry_run),
            ("undelete", self.undelete),
            ("accept_unsearched", self.accept_unsearched),
        ] {
            if on {
                query.push((name, "true".to_owned()));
            }
        }
        query
    }
}

pub fn export(args: Export) -> Result<()> {
    let is_to_file = args
        .output
        .as_deref()
        .is_some_and(|path| path.as_os_str() != "-" && !is_stream(path));
    let client = if is_to_file {
        args.client.public()?
    } else {
        args.client.for_reading()?
    };
    let mut is_empty = false;
    if let Some(project) = &args.project {
        let pages = first_items(&client, project);
        is_empty = pages.iter().all(has_nothing);
        if is_empty {
            print_error("warning: that project has nothing that you can read; check its name");
        }
        warn_of_stored_name(project, &pages);
    }
    if args.project.is_none() {
        warn_of_restricted(&client);
    }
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
    match args.output.filter(|path| path.as_os_str() != "-") {
        None if io::stdout().is_terminal() => {
            let mut bytes = Vec::<u8>::new();
            client.download("/api/graph/export", &query, &mut bytes)?;
            print(&String::from_utf8_lossy(&bytes))
        }
        None => client.download("/api/graph/export", &query, &mut io::stdout().lock()),
        Some(path) if is_stream(&path) => {
            let opened = File::options().append(true).open(&path);
            let mut stream = opened.with_context(|| format!("write {}", path.display()))?;
            client.download("/api/graph/export", &query, &mut stream)
        }
        Some(path) => {
            let path = behind_links(path)?;
            // Under another name until it is complete: an export that breaks off leaves no file that looks like one.
            let part = TempPath::try_from_path(part_of(&path))?;
            let mut file = create_private(&part).with_context(|| format!("write {}", part.display()))?;
            client.download("/api/graph/export", &query, &mut file)?;
            file.sync_all()?;
            if is_empty {
                keep_previous(&path)?;
            }
            part.persist(&path)
                .with_context(|| format!("write {}", path.display()))?;
            print(&format!("Exported to {}.\n", path.display()))?;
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

/// A file has no members, so it gets a restricted project only by name.
fn warn_of_restricted(client: &Client) {
    // The export itself reports a gateway that does not respond.
    let me = client.get("/api/me").unwrap_or_default();
    if me["restricted_projects"].is_array() && me["kind"] != "restore" {
        print_error(&format!(
            "warning: this leaves out the restricted projects {}; a member can export each with --project",
            me["restricted_projects"]
        ));
    }
}

/// A page with one memory of a project, and a page with one turn. A page that cannot be read is null.
fn first_items(client: &Client, project: &str) -> [Value; 2] {
    ["nodes?include_invalidated=true&", "transcripts?"].map(|list| {
        let page = client.get(&format!("/api/graph/{list}limit=1&project={}", percent(project)));
        page.unwrap_or_default()
    })
}

fn has_nothing(page: &Value) -> bool {
    let is_none = |list: &Value| list.as_array().is_none_or(Vec::is_empty);
    !page.is_null() && is_none(&page["nodes"]) && is_none(&page["transcripts"]) && page["next_cursor"].is_null()
}

/// A file has a renamed project under its stored name. Elsewhere that name may have other readers than the one that was exported.
fn warn_of_stored_name(project: &str, [memories, turns]: &[Value; 2]) {
    let stored = memories["nodes"][0]["project"].as_str();
    let stored = stored
        .or(turns["transcripts"][0]["project"].as_str())
        .unwrap_or_default();
    if !stored.is_empty() && !stored.starts_with('.') && name_key(stored) != name_key(project) {
        print_error(&format!(
            "warning: the file has this project under its stored name {stored:?}; to import it as {project:?}, pass --project"
        ));
    }
}

/// An empty export, such as that of a mistyped project, must not destroy a larger one.
fn keep_previous(path: &Path) -> Result<()> {
    let size = |path: &Path| path.metadata().map_or(0, |file| file.len());
    if size(path) > size(&part_of(path)) {
        let previous = path.with_added_extension("previous");
        std::fs::rename(path, &previous).with_context(|| format!("write {}", previous.display()))?;
        print_error(&format!("warning: the earlier file is now {}", previous.display()));
    }
    Ok(())
}

/// Whether a path names a pipe, a device or an open file of this process, which cannot be replaced.
fn is_stream(path: &Path) -> bool {
    ["/dev/fd", "/dev/stdout", "/dev/stderr", "/proc"]
        .iter()
        .any(|start| path.starts_with(start))
        || path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// The file that a path leads to, which need not exist yet.
fn behind_links(mut path: PathBuf) -> Result<PathBuf> {
    for _ in 0..LINKS_MAX {
        let Ok(target) = path.read_link() else { return Ok(path) };
        path.pop();
        path.push(target);
    }
    anyhow::bail!(
        "write {}: more than {LINKS_MAX} symbolic links follow each other",
        path.display()
    )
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_another_name_until_it_is_complete() {
        assert_eq!(part_of(Path::new("/a/b.json")), Path::new("/a/b.json.part"));
    }
}
