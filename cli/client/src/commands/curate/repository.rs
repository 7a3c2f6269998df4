//! A repository's own instructions for agents, which the page need not repeat.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::name_key;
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

/// The repository that the command runs in.
pub(super) struct Checkout {
    project: String,
    instructions: String,
}

impl Checkout {
    /// `None` in a folder that has turned recording off.
    pub(super) fn here() -> Result<Option<Self>> {
        let dir = std::env::current_dir().context("find the current directory")?;
        let Some(project) = project::Project::of(&dir)? else {
            return Ok(None);
        };
        Ok(Some(Self {
            project: name_key(&project.name),
            instructions: instructions(&instruction_files(&dir))?,
        }))
    }

    /// Empty for any other project. This one may be stored under its short name, or below a personal project.
    pub(super) fn instructions_for(&self, project: &str) -> &str {
        let project = name_key(project);
        let is_short_name = self.project.rsplit('/').next() == Some(&project);
        let is_personal = person_of(&project).is_some() && project.ends_with(&format!("/{}", self.project));
        if project == self.project || is_short_name || is_personal {
            &self.instructions
        } else {
            ""
        }
    }
}
