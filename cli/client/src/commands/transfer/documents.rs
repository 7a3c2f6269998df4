//! `waggle import --documents`: makes a project's pages match a folder, or one page its file.

pub(super) mod archive;
mod choose;
mod convert;
pub(super) mod git;
mod paths;
mod pdf;
mod release;
mod tally;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_formats::vault::documents::Source;

use super::progress::Progress;
use super::source::Upload;
use super::vault;
use crate::client::Client;
use crate::commands::source::{Pages, Sources, pause};
use crate::failure::{self, Failure};
use crate::output::{agrees, print_error};
pub(super) use choose::FURTHER_KINDS;
use choose::{Chosen, File};
use tally::Tally;

/// A request has further files until it has this many, or this many bytes.
const FILES_ENOUGH: usize = 50;
const BYTES_ENOUGH: usize = 256 << 10;
/// As many as a request may name.
const KEYS_MAX: usize = 10_000;
/// The wait for vectors ends when none has come for this long.
const STALL_TIME: Duration = Duration::from_secs(60);
const POLL_TIMES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// A pause lasts at least this many times as long as the poll before it.
const PAUSE_PER_POLL: u32 = 20;

pub(super) struct Request<'a> {
    pub(super) path: &'a Path,
    pub(super) source: Source,
    pub(super) modified_at: Option<jiff::Timestamp>,
    pub(super) dry_run: bool,
    /// Most pages may go, and held text may be released, without a question.
    pub(super) yes: bool,
    /// The pages whose held text is to be stored.
    pub(super) release: &'a [String],
    pub(super) release_all: bool,
    /// The page that a single file becomes.
    pub(super) page: Option<&'a str>,
    /// Those of [`FURTHER_KINDS`] that a folder's files may have.
    pub(super) kinds: &'a [String],
    /// Of the files that are not Unicode.
    pub(super) charset: Option<&'static str>,
    /// Where the originals are.
    pub(super) base_url: Option<&'a str>,
}

/// `send_vault` imports the files that are no pages.
pub(super) fn import(
    request: &Request<'_>,
    client: &Client,
    progress: &Progress,
    send_vault: impl Fn(&Upload) -> Result<Value>,
) -> Result<Value> {
    let is_named = request.source.is_named();
    let sources = Sources::new(client, &request.source);
    sources.check_access()?;
    let mut stored = Pages::default();
    if request.path.is_dir() {
        stored = sources.pages(true)?;
    }
    let chosen = Chosen::of(request, &stored, progress);
    let mut chosen = chosen.with_context(|| format!("read {}", request.path.display()))?;
    let mut tally = Tally::new(request.dry_run);

    let mut missing = Missing::default();
    if is_named {
        paths::assign(request, &mut chosen, &sources, &mut stored)?;
    }
    if chosen.is_folder {
        missing = Missing::of(&chosen, &stored, &request.source);
    }
    let mut sender = Sender {
        request,
        sources: &sources,
        missing: &missing,
        progress,
        is_single_file: !chosen.is_folder,
        skips_takeover: stored.nothing_to_take_over,
        released: BTreeSet::new(),
        has_all_files: !chosen.skipped.has_unstored(),
    };
    let files = Vec::from_iter(&chosen.pages);
    sender.released = release::confirm(&mut sender, &files, &stored, client)?;
    sender.confirm(&files, &stored)?;
    let moved = sender.moved_sections(&files, &stored)?;
    sender.send(&files, &moved, &mut tally)?;
    missing.pages.retain(|key, _| !tally.continues(key));
    if !request.dry_run {
        progress.step("moving missing pages to the trash", None);
        sources.remove(&Vec::from_iter(missing.pages.keys().cloned()), &mut tally.batch)?;
    }
    for key in stored
        .corrected
        .iter()
        .filter(|key| !stored.only_guarded.contains(*key))
    {
        if let Some((path, _)) = missing.pages.get(key) {
            tally.add_removed_correction(path);
        }
    }
    tally.add_removed(missing.pages.into_values());
    if !chosen.notes.is_empty() {
        tally.add_vault(&send_vault(&vault::upload_of_documents(&chosen.notes)?)?);
    }
    if tally.has_new_text() && !request.dry_run {
        let list = || match chosen.pages.as_slice() {
            [file] if is_named => sources.page_at(&file.path),
            _ => sources.pages(false),
        };
        tally.pending_vectors = wait_for_vectors(list, progress)?;
    }
    if chosen.is_folder && !request.dry_run {
        tally.unnamed_pages = sources.pages(true)?.unnamed_pages;
    }
    let mut report = tally.into_report(&request.source, &missing.paths);
    chosen.skipped.report(&mut report);
    if let [file] = chosen.pages.as_slice()
        && is_named
        && !chosen.is_folder
    {
        report["page"] = json!(file.path);
    }
    Ok(report)
}

/// The source's pages that the folder no longer has, or now leaves out.
#[derive(Default)]
struct Missing {
    /// The paths and sizes of those that still have sections, by their keys.
    pages: BTreeMap<String, (String, u64)>,
    /// The same keys, and then those of pages that have gone before.
    keys: Vec<String>,
    paths: BTreeMap<String, String>,
}

impl Missing {
    fn of(chosen: &Chosen, stored: &Pages, source: &Source) -> Self {
        let present = chosen.pages.iter().map(|file| &file.path).chain(&chosen.unreadable);
        let present = BTreeSet::from_iter(present.map(|path| key_of(source, path)));
        let mut missing = Self::default();
        for page in &stored.pages {
            let is_inside = |folder: &String| page.path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
            if !present.contains(&page.key) && !chosen.unreadable.iter().any(is_inside) {
                missing
                    .pages
                    .insert(page.key.clone(), (page.path.clone(), page.sections));
                missing.paths.insert(page.key.clone(), page.path.clone());
                missing.keys.push(page.key.clone());
            }
        }
        missing
            .keys
            .extend(stored.gone.iter().filter(|key| !present.contains(*key)).cloned());
        missing.keys.truncate(KEYS_MAX);
        missing
    }
}

/// What the passes of an import over its files share.
struct Sender<'a> {
    request: &'a Request<'a>,
    sources: &'a Sources<'a>,
    missing: &'a Missing,
    progress: &'a Progress,
    is_single_file: bool,
    skips_takeover: bool,
    /// The paths of the pages whose held text is stored.
    released: BTreeSet<String>,
    /// No file or folder with text was left out because it could not be opened.
    has_all_files: bool,
}

impl Sender<'_> {
    /// The wrong folder would take most of a source away. Nothing has changed yet.
    fn confirm(&self, files: &[&File], stored: &Pages) -> Result<()> {
        let Self {
            request,
            missing,
            progress,
            ..
        } = self;
        let is_most = |count: usize| 2 * count > stored.pages.len();
        if request.yes || request.dry_run || !is_most(missing.pages.len()) {
            return Ok(());
        }
        // Pages that were only moved do not go.
        let tally = self.dry_run(files, &[])?;
        let going = missing.pages.keys().filter(|key| !tally.continues(key)).count();
        if !is_most(going) {
            return Ok(());
        }
        progress.step("", None);
        let what = format!(
            "{going} of the {} pages of {} are not in this folder, and would go to the trash",
            stored.pages.len(),
            request.source.name
        );
        if agrees(&format!("{}. Go on? [y/N] ", crate::output::escape(&what))) {
            return Ok(());
        }
        let failure = Failure::new(failure::USAGE, format!("{what}; nothing was changed"));
        Err(failure
            .next("check the folder; --dry-run lists them, and --yes goes on")
            .into())
    }

    /// The corrected or erased sections that one page has lost and another has gained. The leader sees only a few pages at a time.
    fn moved_sections(&self, files: &[&File], stored: &Pages) -> Result<Vec<Value>> {
        if stored.corrected.is_empty() || files.len() < 2 {
            return Ok(Vec::new());
        }
        // A new page may be a corrected one under another name.
        let mut plain = BTreeSet::from_iter(stored.pages.iter().map(|page| &page.key));
        for key in &stored.corrected {
            plain.remove(key);
        }
        let mut corrected = files.to_vec();
        corrected.retain(|file| !plain.contains(&key_of(&self.request.source, &file.path)));
        let departed = self.dry_run(&corrected, &[])?.departed;
        let mut moved = Vec::new();
        for some in departed.chunks(KEYS_MAX) {
            moved.extend(self.dry_run(files, some)?.arrived);
        }
        Ok(moved)
    }

    fn dry_run(&self, files: &[&File], moved: &[Value]) -> Result<Tally> {
        let mut tally = Tally::new(true);
        self.send(files, moved, &mut tally)?;
        Ok(tally)
    }

    fn send(&self, files: &[&File], moved: &[Value], tally: &mut Tally) -> Result<()> {
        let doing = if tally.dry_run { "comparing" } else { "importing" };
        let mut batch = Vec::new();
        let mut bytes = 0;
        for (number, file) in files.iter().enumerate() {
            self.progress
                .step(&format!("{doing} page {} of {}", number + 1, files.len()), None);
            let read = match file.read() {
                Ok(read) => read,
                Err(error) => {
                    tally.add_unread(&file.path, &error);
                    continue;
                }
            };
            // A full batch waits for the next readable file, so that the last request is known as such.
            if batch.len() >= FILES_ENOUGH || bytes >= BYTES_ENOUGH {
                self.send_batch(&std::mem::take(&mut batch), false, moved, tally)?;
                bytes = 0;
            }
            tally.add_read(&file.path, &read);
            bytes += read.text.len();
            batch.push(json!({
                "path": file.path,
                "text": read.text,
                "committed_at": file.committed_at,
                "reader": read.reader,
                "release": self.released.contains(&file.path),
            }));
        }
        if batch.is_empty() {
            return Ok(());
        }
        self.send_batch(&batch, self.has_all_files && !tally.has_failed_page(), moved, tally)
    }

    fn send_batch(&self, files: &[Value], ends_folder: bool, moved: &[Value], tally: &mut Tally) -> Result<()> {
        let mut body = json!({
            "files": files,
            "missing": self.missing.keys,
            "modified_at": self.request.modified_at.map(|at| at.to_string()),
            "batch": tally.batch,
            "moved": moved,
            "dry_run": tally.dry_run,
            "is_single_file": self.is_single_file,
            "skip_takeover": self.skips_takeover,
            "ends_folder": ends_folder,
        });
        if let Some(url) = self.request.base_url {
            body["base_url"] = json!(url);
        }
        let imported = self.sources.import(body).inspect_err(|_| {
            if tally.has_new_text() {
                print_error("Some pages were imported. Run this again to go on.");
            }
        })?;
        tally.add_pages(&imported)
    }
}

fn key_of(source: &Source, path: &str) -> String {
    format!("{:016x}", source.page_of(path))
}

/// Until then, only their words find the new sections. Returns how many still wait.
fn wait_for_vectors(list: impl Fn() -> Result<Pages>, progress: &Progress) -> Result<u64> {
    let (mut interval, longest) = POLL_TIMES;
    let mut last = (u64::MAX, Instant::now());
    loop {
        let asked_at = Instant::now();
        // The import is complete, and its key may only write.
        let pending = list().map_or(0, |pages| pages.pending_vectors);
        if pending < last.0 {
            last = (pending, Instant::now());
        }
        if pending == 0 || last.1.elapsed() >= STALL_TIME {
            return Ok(pending);
        }
        progress.step(
            &format!("all pages are stored, so you need not wait for their vectors: {pending} to go"),
            None,
        );
        // Listing a large source would take the time that its vectors need.
        let rest = asked_at.elapsed() * PAUSE_PER_POLL;
        pause(interval.max(rest.min(STALL_TIME / 2)))?;
        interval = longest.min(2 * interval);
    }
}
