//! Words that must not appear in any file.

use std::fs;

use anyhow::Result;
use waggle_tests::workspace::root;

use super::repository::{read, report, tracked_files};

/// A download address in a lock file, or the address of a package index in a setting.
fn names_registry(line: &str) -> bool {
    let line = line
        .to_lowercase()
        .replace([' ', '"', '\'', '=', ':'], "")
        .replace('_', "-");
    ["resolved", "registry", "index-url", "sparse+", "goproxy"]
        .iter()
        .any(|key| line.contains(&format!("{key}http")))
}

#[test]
fn nothing_names_the_machine_it_was_written_on() -> Result<()> {
    let folders = [Some(root().canonicalize()?), std::env::home_dir()];
    // A folder at the top of the file system, such as a container's, may be named for other reasons.
    let folders = folders
        .iter()
        .flatten()
        .map(|folder| match folder.components().count() {
            ..=2 => format!("{}/.", folder.display()),
            _ => format!("{}/", folder.display()),
        });
    let folders: Vec<String> = folders.collect();
    let mut problems = Vec::new();
    for path in tracked_files()? {
        // Binary files have no words.
        let Ok(text) = fs::read_to_string(root().join(&path)) else {
            continue;
        };
        for (number, line) in text.lines().enumerate() {
            let is_real_address = line.contains("://") && !line.contains(".example.");
            if (is_real_address && names_registry(line)) || folders.iter().any(|folder| has(line, folder)) {
                problems.push(format!("{}:{}", path.display(), number + 1));
            }
        }
    }
    report(problems)
}

/// A folder counts where a path begins with it: `c:/x/` and `src/x/` are other folders.
fn has(line: &str, folder: &str) -> bool {
    line.match_indices(folder).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        before.is_none_or(|before| !before.is_alphanumeric() && !":.-_~".contains(before))
    })
}

#[test]
fn a_registry_is_recognised_by_its_setting() {
    let with = |start: &str| names_registry(&format!("{start}https://mirror.example.org/"));
    assert!(with("\"resolved\": \"") && with("registry=") && with("PIP_INDEX_URL=") && !with("See "));
}

/// Rustdoc would read every crate again to look for examples, so `make test` does not run it.
#[test]
fn no_doc_comment_has_an_example_that_only_rustdoc_would_run() -> Result<()> {
    let mut problems = Vec::new();
    for path in tracked_files()? {
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let mut is_in_block = false;
        for line in read(&path)?.lines().map(str::trim) {
            if let Some(language) = line.strip_prefix("/// ```").or(line.strip_prefix("//! ```")) {
                if !is_in_block && language != "text" {
                    problems.push(format!("{}: mark the block as text, or make it a test", path.display()));
                }
                is_in_block = !is_in_block;
            }
        }
    }
    report(problems)
}
