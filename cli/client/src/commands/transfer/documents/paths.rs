//! Gives each file the path that its page has in the source.
//!
//! A Mac spells "ü" with two characters where other systems have one. Paths are compared in the composed form, but a stored page keeps
//! its spelling, from which its key is derived.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;
use unicode_normalization::UnicodeNormalization as _;
use waggle_formats::vault::documents::Syntax;

use super::choose::{Chosen, File};
use super::{Request, key_of};
use crate::commands::source::{Page, Pages, Sources};
use crate::failure::{self, Failure};
use crate::project::relative;

/// The pages that are looked for beside a single file, to learn where its folder starts.
const LOOKED_FOR_MAX: usize = 200;
const SAMPLE_MIN: usize = 20;
/// The pages that the refusal of an ambiguous file names.
const NAMED_MAX: usize = 5;

pub(super) fn composed(path: &str) -> String {
    path.nfc().collect()
}

fn usage(what: String, next: &str) -> anyhow::Error {
    Failure::new(failure::USAGE, what + "; nothing was changed")
        .next(next)
        .into()
}

/// For a source with a name. For a single file, it fetches those of the `stored` pages that the import must know.
pub(super) fn assign(
    request: &Request<'_>,
    chosen: &mut Chosen,
    sources: &Sources<'_>,
    stored: &mut Pages,
) -> Result<()> {
    if chosen.is_folder && request.page.is_some() {
        return Err(usage("--page is for a single file".to_owned(), "leave it out"));
    }
    match chosen.pages.as_mut_slice() {
        _ if chosen.is_folder => {}
        [file] => *stored = place_file(file, request.page, sources)?,
        _ => *stored = sources.pages(true)?,
    }
    respell(request, chosen, stored);
    Ok(())
}

/// The whole source is listed only if the file's page must be looked for by its name.
fn place_file(file: &mut File, page: Option<&str>, sources: &Sources<'_>) -> Result<Pages> {
    let mut known = page.map(str::to_owned);
    if let Some(page) = page {
        check_kind(page, &file.path)?;
    } else {
        let sample = sources.sample()?.pages;
        // A few pages may lie beside the file by chance, and a source of so few costs little to list.
        known = path_in_copy(&file.place, &sample).filter(|_| sample.len() >= SAMPLE_MIN);
    }
    if let Some(path) = known {
        file.path = path;
        return spellings_of(&file.path, sources);
    }
    let stored = sources.pages(true)?;
    let (path, of_other_folder) = page_of_file(&file.place, &stored.pages)?;
    // The import reports a file that cannot be read.
    if let Some(page) = of_other_folder
        && let Ok(text) = file.read().map(|read| read.text)
        && !share_half(&sources.text_of(&page.key)?, &text)
    {
        let what = format!("the page {path} has this file's name, but another folder and other text");
        return Err(usage(what, "name the page to replace, or a new one, with --page PATH"));
    }
    file.path = path;
    Ok(stored)
}

fn check_kind(page: &str, file: &str) -> Result<()> {
    let extension = |path: &str| path.rsplit_once('.').map(|(_, end)| end.to_lowercase());
    let is_markdown = |path: &str| Syntax::of(path) == Some(Syntax::Markdown);
    if extension(page) == extension(file) || (is_markdown(page) && is_markdown(file)) {
        return Ok(());
    }
    let what = format!("{page:?} is another kind of file");
    Err(usage(what, "give --page the file's extension"))
}

/// The pages under each spelling of a path.
fn spellings_of(path: &str, sources: &Sources<'_>) -> Result<Pages> {
    let mut all = Pages::default();
    for spelling in BTreeSet::from([path.to_owned(), composed(path), path.nfd().collect()]) {
        let found = sources.page_at(&spelling)?;
        all.pages.extend(found.pages);
        all.gone.extend(found.gone);
    }
    // A stored path may mix both forms, and only the whole list shows that one.
    if all.pages.is_empty() && !path.nfd().eq(path.nfc()) {
        return sources.pages(true);
    }
    Ok(all)
}

fn respell(request: &Request<'_>, chosen: &mut Chosen, stored: &Pages) {
    let keys = BTreeSet::from_iter(stored.pages.iter().map(|page| &page.key).chain(&stored.gone));
    let spellings = BTreeMap::from_iter(stored.pages.iter().map(|page| (composed(&page.path), &page.path)));
    let present = BTreeSet::from_iter(chosen.pages.iter().map(|file| file.path.clone()));
    let is_stored = |path: &String| keys.contains(&key_of(&request.source, path));
    for path in chosen
        .pages
        .iter_mut()
        .map(|file| &mut file.path)
        .chain(&mut chosen.unreadable)
    {
        if path.is_ascii() || is_stored(path) {
            continue;
        }
        // Of a page in the trash, only the key is known.
        let of_live_page = spellings.get(&composed(path)).map(|stored| (*stored).clone());
        let mut others = of_live_page.into_iter().chain([composed(path), path.nfd().collect()]);
        if let Some(other) = others.find(|other| is_stored(other) && !present.contains(other)) {
            *path = other;
        }
    }
}

/// Whether the words that both texts have make half of each. Longer words count for more.
fn share_half(one: &str, other: &str) -> bool {
    let words = |text: &str| {
        let mut all = BTreeSet::new();
        for word in text.split(|c: char| !c.is_alphanumeric()) {
            // A script without spaces gives whole clauses, which pairs of characters compare better.
            let characters = Vec::from_iter(word.chars());
            if characters.iter().any(|c| c.len_utf8() > 2) {
                all.extend(characters.windows(2).map(String::from_iter));
            } else {
                all.insert(word.to_lowercase());
            }
        }
        all
    };
    let [one, other] = [one, other].map(words);
    let bytes = |words: &BTreeSet<String>| words.iter().map(String::len).sum::<usize>();
    2 * bytes(&(&one & &other)) >= bytes(&one).max(bytes(&other))
}

/// Where most other pages lie around a file, it is in a copy of the whole folder, and has its path from there.
fn path_in_copy(file: &Path, pages: &[Page]) -> Option<String> {
    for root in file.ancestors().skip(1) {
        let own = relative(root, file);
        let others = pages.iter().filter(|page| composed(&page.path) != composed(&own));
        let others = Vec::from_iter(others.take(LOOKED_FOR_MAX));
        let found = others.iter().filter(|page| root.join(&page.path).is_file()).count();
        if 2 * found > others.len() {
            return Some(own);
        }
    }
    None
}

/// The path in the source of a file that is imported alone, and the page that has it if that lies in another folder than the file.
fn page_of_file<'a>(file: &Path, pages: &'a [Page]) -> Result<(String, Option<&'a Page>)> {
    if let Some(path) = path_in_copy(file, pages) {
        return Ok((path, None));
    }
    let own = relative(Path::new(file.ancestors().last().unwrap_or(file)), file);
    let ends = Vec::from_iter(own.rsplit('/').map(composed));
    let shared = |page: &Page| {
        page.path
            .rsplit('/')
            .zip(&ends)
            .take_while(|(a, b)| composed(a) == **b)
            .count()
    };
    let most = pages.iter().map(shared).max().unwrap_or(0);
    let best = Vec::from_iter(pages.iter().filter(|page| most > 0 && shared(page) == most));
    match best.as_slice() {
        [] => Ok((own.rsplit('/').next().unwrap_or_default().to_owned(), None)),
        [page] => {
            // Any folder may be the source's root, unless the source has a folder of that name.
            let has_folder = |name: &String| {
                pages
                    .iter()
                    .any(|page| page.path.rsplit('/').skip(1).any(|own| composed(own) == *name))
            };
            let is_elsewhere = most < page.path.split('/').count() || ends.get(most).is_some_and(has_folder);
            Ok((page.path.clone(), is_elsewhere.then_some(*page)))
        }
        several => {
            let paths = Vec::from_iter(several.iter().take(NAMED_MAX).map(|page| page.path.as_str()));
            let what = format!(
                "{} pages have this file's name, such as {}",
                several.len(),
                paths.join(" and ")
            );
            Err(usage(
                what,
                "name its page with --page PATH, or import the whole folder",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_single_file_finds_its_page_or_is_refused() -> Result<()> {
        let home = tempfile::tempdir()?;
        let paths = ["README.md", "hr/README.md", "hr/leave.md", "lunch.md"];
        for path in paths {
            let place = home.path().join("wiki").join(path);
            fs::create_dir_all(place.parent().unwrap())?;
            fs::write(place, "text")?;
        }
        let pages = paths.map(|path| Page {
            path: path.to_owned(),
            ..Page::default()
        });
        let page = |file: &str| page_of_file(&home.path().join(file), &pages).ok().map(|(path, _)| path);
        for (file, expected) in [
            ("wiki/README.md", Some("README.md")),
            ("wiki/it/README.md", Some("it/README.md")),
            ("downloads/leave.md", Some("hr/leave.md")),
            ("downloads/hr/README.md", Some("hr/README.md")),
            ("downloads/new.md", Some("new.md")),
            ("downloads/README.md", None),
        ] {
            assert_eq!(page(file).as_deref(), expected, "{file}");
        }
        let has_other_folder =
            |file: &str| page_of_file(&home.path().join(file), &pages).is_ok_and(|(_, other)| other.is_some());
        assert_eq!(
            ["downloads/leave.md", "downloads/hr/leave.md", "downloads/lunch.md"].map(has_other_folder),
            [true, false, false]
        );
        Ok(())
    }

    #[test]
    fn an_update_shares_half_of_its_page_and_a_namesake_does_not() {
        assert!(share_half("Everybody has 25 days.", "# Leave\nEverybody has 28 days."));
        assert!(!share_half("Ask Hana about contracts.", "# IT\nAsk Ben about laptops."));
    }
}
