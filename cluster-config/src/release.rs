//! The commit that this program was built from. The binary sets it at startup, so that a new commit rebuilds no library.

use std::sync::OnceLock;

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Only the first call has an effect.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// An abbreviated hash, or `unknown`.
pub fn commit() -> &'static str {
    COMMIT.get().unwrap_or(&"unknown")
}

/// `0.2.0 (1a2b3c4d)`. Releases before 0.2.0 report no commit.
pub fn describe(version: &str, commit: &str) -> String {
    if commit.is_empty() {
        version.to_owned()
    } else {
        format!("{version} ({commit})")
    }
}
