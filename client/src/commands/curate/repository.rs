//! A repository's own instructions for agents, which the page need not repeat.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use waggle_formats::foreign::without_private;
use waggle_formats::redaction::redact;

use crate::project;

const NAMES: [&str; 4] = ["AGENTS.md", "CLAUDE.md", "GEMINI.md", ".github/copilot-instructions.md"];
const BYTES_MAX: usize = 24_000;

/// The files at the root of a directory's work tree. A link must not make the curator read a file outside it.
pub(super) fn instruction_files(dir: &Path) -> Vec<PathBuf> {
    let Some(root) = project::work_tree(dir).and_then(|root| root.canonicalize().ok()) else {
        return Vec::new();
    };
    let files = NAMES.iter().filter_map(|name| root.join(name).canonicalize().ok());
    files.filter(|file| file.starts_with(&root) && file.is_file()).collect()
}

pub(super) fn instructions(files: &[PathBuf]) -> Result<String> {
    let mut texts = Vec::new();
    for file in files {
        let text = project::read(file).with_context(|| format!("read {}", file.display()))?;
        texts.extend(Some(text).filter(|text| !texts.contains(text)));
    }
    let mut text = redact(&without_private(&texts.join("\n"))).text;
    if text.len() > BYTES_MAX {
        text.replace_range(text.floor_char_boundary(BYTES_MAX).., "\n[the rest is left out]");
    }
    Ok(text)
}
