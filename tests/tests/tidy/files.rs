//! Words that must not appear in any file.

use std::fs;

use anyhow::Result;
use waggle_tests::workspace::root;

use super::repository::{report, tracked_files};

#[test]
fn nothing_names_the_machine_it_was_written_on() -> Result<()> {
    // Put together from halves, or this file would find itself.
    let banned = [
        concat!("/wo", "rk/"),
        concat!("/ro", "ot/"),
        concat!("registry.", "npmjs"),
        concat!("registry.", "yarnpkg"),
        concat!("index.", "crates.io"),
        concat!("static.", "crates.io"),
        concat!("py", "pi.org"),
        concat!("python", "hosted.org"),
        concat!("deb.", "debian.org"),
        concat!("proxy.", "golang.org"),
    ];
    let mut problems = Vec::new();
    for path in tracked_files()? {
        // Binary files have no words.
        let Ok(text) = fs::read_to_string(root().join(&path)) else {
            continue;
        };
        for (number, line) in text.lines().enumerate() {
            for word in banned.iter().filter(|word| has(line, word)) {
                problems.push(format!("{}:{}: {word}", path.display(), number + 1));
            }
        }
    }
    report(problems)
}

/// A folder counts where a path begins with it: `c:/x/` and `src/x/` are other folders.
fn has(line: &str, word: &str) -> bool {
    line.match_indices(word).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        !word.starts_with('/') || before.is_none_or(|before| !before.is_alphanumeric() && !":.-_~".contains(before))
    })
}
