//! Relative Markdown links, their anchors, and documentation paths named in source files must resolve.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::Result;
use waggle_tests::workspace::root;

use super::repository::{read, report, tracked_files};

/// Files whose documentation paths are test data or belong to another project.
const FOREIGN_PATHS: [&str; 3] = [
    "cli/client/src/connect/clients/pi.rs",
    "lib/language/tests/rows",
    "tests/tests/tidy/links.rs",
];

#[test]
fn relative_links_and_anchors_resolve() -> Result<()> {
    let mut problems = Vec::new();
    for path in tracked_files()?.iter().filter(|path| is_markdown(path)) {
        let page = root().join(path);
        for link in relative_links(&read(path)?) {
            let (file, anchor) = split_anchor(&link);
            let target = if file.is_empty() {
                page.clone()
            } else {
                page.with_file_name(file)
            };
            if let Some(reason) = why_broken(&target, anchor) {
                problems.push(format!("{}: {link}: {reason}", path.display()));
            }
        }
    }
    report(problems)
}

#[test]
fn pages_named_in_source_exist() -> Result<()> {
    let mut problems = Vec::new();
    for path in tracked_files()? {
        if FOREIGN_PATHS.iter().any(|foreign| path.starts_with(foreign)) {
            continue;
        }
        // Skip binary files.
        let Ok(text) = read(&path) else {
            continue;
        };
        for page in named_pages(&text) {
            let (file, anchor) = split_anchor(page);
            if let Some(reason) = why_broken(&root().join(file), anchor) {
                problems.push(format!("{}: {page}: {reason}", path.display()));
            }
        }
    }
    report(problems)
}

#[test]
fn the_check_finds_references_and_rejects_broken_ones() {
    let page = "# 1. A `b_c`\n[`x`](a.md#b) `[y](code)` [z](https://example.org)\n```\n# no\n[n](no)\n```\n## D\n## D";
    assert_eq!(relative_links(page), ["a.md#b"]);
    assert_eq!(Vec::from_iter(anchors(page)), ["1-a-b_c", "d", "d-1"]);

    let source = "docs/a.md. \"/../docs/b/c.md#d\" docs/errors/{code}.md https://example.org/docs/e.md";
    assert_eq!(named_pages(source), ["docs/a.md", "docs/b/c.md#d"]);

    assert!(why_broken(&root().join("missing.md"), "").is_some());
    assert!(why_broken(&root().join("README.md"), "missing").is_some());
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

fn split_anchor(link: &str) -> (&str, &str) {
    link.split_once('#').unwrap_or((link, ""))
}

fn why_broken(target: &Path, anchor: &str) -> Option<&'static str> {
    if !target.exists() {
        return Some("no such file");
    }
    if anchor.is_empty() || !is_markdown(target) {
        return None;
    }
    let found = fs::read_to_string(target).is_ok_and(|page| anchors(&page).contains(anchor));
    (!found).then_some("no such heading")
}

/// The lines outside fenced code blocks.
fn prose(page: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut fenced = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            fenced = !fenced;
        } else if !fenced {
            lines.push(line);
        }
    }
    lines
}

/// The targets of inline links that have no URL scheme.
fn relative_links(page: &str) -> Vec<String> {
    let mut links = Vec::new();
    for line in prose(page) {
        let without_code: String = line.split('`').step_by(2).collect();
        for rest in without_code.split("](").skip(1) {
            let target = rest.split([')', ' ']).next().unwrap_or_default();
            if !target.contains(':') {
                links.push(target.to_owned());
            }
        }
    }
    links
}

/// Heading anchors as GitHub generates them: repeated headings get the suffixes -1, -2 and so on.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in prose(page).into_iter().filter(|line| line.starts_with('#')) {
        let mut slug = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        slug.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

/// Paths of Markdown pages under `docs/`, relative to the repository root, with any anchor.
fn named_pages(text: &str) -> Vec<&str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-_#".contains(c))
        .map(|word| word.trim_start_matches(['.', '/']).trim_end_matches('.'))
        .filter(|word| word.starts_with("docs/") && is_markdown(Path::new(split_anchor(word).0)))
        .collect()
}
