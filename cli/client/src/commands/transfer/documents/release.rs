//! `--release` and `--release-all`: shows the text that an import would hold, and asks before it is stored.

use std::collections::BTreeSet;
use std::io::IsTerminal as _;

use anyhow::Result;

use super::Sender;
use super::choose::File;
use super::paths::composed;
use crate::client::Client;
use crate::commands::source::Pages;
use crate::failure::{self, Failure};
use crate::output::{agrees, print_error};

/// Returns the paths of the pages to release.
pub(super) fn confirm(
    sender: &mut Sender<'_>,
    files: &[&File],
    stored: &Pages,
    client: &Client,
) -> Result<BTreeSet<String>> {
    let request = sender.request;
    let mut named = Vec::new();
    for page in request.release {
        let Some(file) = files.iter().find(|file| composed(&file.path) == composed(page)) else {
            let failure = Failure::new(
                failure::NOT_FOUND,
                format!("this import has no page {page:?}; nothing was changed"),
            );
            return Err(failure.next("give --release the path that the warning names").into());
        };
        named.push(*file);
    }
    if request.release_all {
        named = files.to_vec();
    }
    if named.is_empty() {
        return Ok(BTreeSet::new());
    }
    // An erased section that has moved here holds text too, which must be shown before it is stored.
    let moved = sender.moved_sections(files, stored)?;
    let mut held = sender.dry_run(&named, &moved)?.held;
    // Naming a page that does not wait brings its deleted sentences back, which only a dry run of that release shows.
    let mut others = named.clone();
    others.retain(|file| !request.release_all && !held.contains_key(&file.path));
    if !others.is_empty() {
        sender.released = BTreeSet::from_iter(others.iter().map(|file| file.path.clone()));
        held.extend(sender.dry_run(&others, &moved)?.held);
    }
    sender.progress.step("", None);
    // The log of a CI job has other readers than the project.
    let may_show =
        std::io::stderr().is_terminal() || client.me().is_ok_and(|me| !me.restricts(&request.source.project));
    for file in named {
        match held.get(&file.path) {
            None if request.release_all => {}
            None => print_error(&format!("note: nothing of {} is held", file.path)),
            Some(page) if page.text.is_empty() => print_error(&format!(
                "note: {} has no new text; a release ends those of its corrections that are not found again",
                file.path
            )),
            Some(_) if !may_show => print_error(&format!("note: only a terminal shows what is held of {}", file.path)),
            Some(page) => {
                print_error(&format!("This text of {} is held:", file.path));
                page.text.lines().for_each(|line| print_error(&format!("    {line}")));
            }
        }
    }
    if held.is_empty() || request.yes || request.dry_run || agrees("Store it? [y/N] ") {
        return Ok(held.into_keys().collect());
    }
    let failure = Failure::new(
        failure::USAGE,
        "the held text was not released, and nothing was changed",
    );
    Err(failure.next("answer the question at a terminal, or pass --yes").into())
}
