//! `waggle import --documents`: makes a project's pages match a folder, or one page its file.

mod choose;
mod convert;
mod git;
mod program;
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
use choose::{Chosen, File};
use tally::Tally;

/// A request has further files until it has this many, or this many bytes.
const FILES_ENOUGH: usize = 50;
const BYTES_ENOUGH: usize = 256 << 10;
/// As many as a request may name.
const MISSING_MAX: usize = 10_000;
/// The wait for vectors ends when none has come for this long.
const STALL_TIME: Duration = Duration::from_secs(60);
const POLL_TIMES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));

pub(super) struct Request<'a> {
    pub(super) path: &'a Path,
    pub(super) source: Source,
    pub(super) modified_at: Option<jiff::Timestamp>,
    pub(super) dry_run: bool,
    /// Most pages may go without a question.
    pub(super) yes: bool,
}

/// `send_vault` imports the files that are no pages, and all of them into a cluster before format 8.
pub(super) fn import(
    request: &Request<'_>,
    client: &Client,
    progress: &Progress,
    send_vault: impl Fn(&Upload) -> Result<Value>,
) -> Result<Value> {
    let is_named = request.source.is_named();
    let sources = Sources::new(client, &request.source);
    let has_pages = sources.is_supported()?;
    let chosen = Chosen::of(request.path, is_named, has_pages, progress);
    let mut chosen = chosen.with_context(|| format!("read {}", request.path.display()))?;
    let mut tally = Tally::new(request.dry_run);

    let mut missing = Missing::default();
    let mut new_pages = 0;
    if is_named {
        let stored = sources.pages(true)?;
        match chosen.pages.as_mut_slice() {
            [file] if !chosen.is_folder => file.path = choose::page_of_file(&file.place, &stored.pages)?,
            _ if chosen.is_folder => missing = Missing::of(&chosen, &stored, &request.source),
            _ => {}
        }
        confirm(request, &sources, &chosen.pages, &stored, &missing, progress)?;
        let paths = BTreeSet::from_iter(stored.pages.iter().map(|page| &page.path));
        chosen.pages.sort_by_key(|file| paths.contains(&file.path));
        new_pages = chosen.pages.partition_point(|file| !paths.contains(&file.path));
    }
    send(
        request,
        &sources,
        &chosen.pages,
        new_pages,
        &missing,
        &mut tally,
        progress,
    )?;
    missing.pages.retain(|key, _| !tally.renamed.contains_key(key));
    if !request.dry_run {
        progress.step("moving missing pages to the trash", None);
        sources.remove(&Vec::from_iter(missing.pages.keys().cloned()), &mut tally.batch)?;
    }
    tally.add_removed(missing.pages.into_values());
    if !chosen.notes.is_empty() {
        tally.add_vault(&send_vault(&vault::upload_of_documents(&chosen.notes)?)?);
    }
    if tally.has_new_text() && !request.dry_run {
        tally.pending_vectors = wait_for_vectors(&sources, progress)?;
    }
    if is_named && chosen.is_folder && !request.dry_run {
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
        let present = BTreeSet::from_iter(present.map(|path| format!("{:016x}", source.page_of(path))));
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
        missing.keys.truncate(MISSING_MAX);
        missing
    }
}

/// The wrong folder would take most of a source away. Nothing has changed yet.
fn confirm(
    request: &Request<'_>,
    sources: &Sources<'_>,
    files: &[File],
    stored: &Pages,
    missing: &Missing,
    progress: &Progress,
) -> Result<()> {
    let is_most = |count: usize| 2 * count > stored.pages.len();
    if request.yes || request.dry_run || !is_most(missing.pages.len()) {
        return Ok(());
    }
    // Pages that were only moved do not go.
    let trial = Request {
        source: request.source.clone(),
        dry_run: true,
        ..*request
    };
    let mut tally = Tally::new(true);
    send(&trial, sources, files, 0, missing, &mut tally, progress)?;
    let going = missing
        .pages
        .keys()
        .filter(|key| !tally.renamed.contains_key(*key))
        .count();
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

/// The first `new_pages` are stored before any other is planned, so that a correction can follow its section into one of them.
fn send(
    request: &Request<'_>,
    sources: &Sources<'_>,
    files: &[File],
    new_pages: usize,
    missing: &Missing,
    tally: &mut Tally,
    progress: &Progress,
) -> Result<()> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    for (number, file) in files.iter().enumerate() {
        progress.step(&format!("importing page {} of {}", number + 1, files.len()), None);
        match file.text() {
            Ok(text) => {
                bytes += text.len();
                batch.push(json!({"path": file.path, "text": text, "committed_at": file.committed_at}));
            }
            Err(error) => tally.add_unread(&file.path, &error),
        }
        let is_full =
            batch.len() >= FILES_ENOUGH || bytes >= BYTES_ENOUGH || [new_pages, files.len()].contains(&(number + 1));
        if is_full && !batch.is_empty() {
            let body = json!({
                "files": std::mem::take(&mut batch),
                "missing": missing.keys,
                "modified_at": request.modified_at.map(|at| at.to_string()),
                "batch": tally.batch,
                "dry_run": request.dry_run,
            });
            let imported = sources.import(body).inspect_err(|_| {
                if tally.has_new_text() {
                    print_error("Some pages were imported. Run this again to go on.");
                }
            })?;
            tally.add_pages(&imported)?;
            bytes = 0;
        }
    }
    Ok(())
}

/// Until then, only their words find the new sections. Returns how many still wait.
fn wait_for_vectors(sources: &Sources<'_>, progress: &Progress) -> Result<u64> {
    let (mut interval, longest) = POLL_TIMES;
    let mut last = (u64::MAX, Instant::now());
    loop {
        // The import is complete, and its key may only write.
        let pending = sources.pages(false).map_or(0, |pages| pages.pending_vectors);
        if pending < last.0 {
            last = (pending, Instant::now());
        }
        if pending == 0 || last.1.elapsed() >= STALL_TIME {
            return Ok(pending);
        }
        progress.step(
            &format!("all pages are stored; {pending} vectors remain, which need not be waited for"),
            None,
        );
        pause(interval)?;
        interval = longest.min(2 * interval);
    }
}
