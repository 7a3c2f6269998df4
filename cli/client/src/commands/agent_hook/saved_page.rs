//! The last page of each repository, so that an agent has the team's rules while the gateway is out of reach.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::time::Millis;

use super::spool::{Spool, create_parent, file_name};
use super::warn;
use crate::client::proxy::ProxyResponse;
use crate::client::sign_in::NOT_RENEWED;
use crate::client::{Known, without_mcp};
use crate::failure::{self, Failure};
use crate::project::Project;
use crate::responses::{AgentContext, ContextLine};

const AGE_MAX: i64 = 3 * Millis::DAY;

#[derive(Serialize, Deserialize)]
struct Saved<Lines> {
    saved_at: i64,
    sections: Vec<String>,
    lines: Lines,
    lines_omitted: usize,
}

impl<Lines> Saved<Lines> {
    /// A clock that was set back must not prolong a copy's life.
    fn has_expired(&self) -> bool {
        let age = System::new().wall().0.saturating_sub(self.saved_at);
        !(0..AGE_MAX).contains(&age)
    }
}

/// Where one repository's page is kept for one server and credential.
pub(super) struct SavedPage {
    file: PathBuf,
}

impl SavedPage {
    /// A spool outlives the key in its key file and serves any address, so the page's name depends on both.
    pub(super) fn of(spool: &Spool, known: &Known, project: &Project) -> Self {
        let owner = json!([without_mcp(&known.base), known.key(), project.name, project.is_personal]);
        Self {
            file: spool.pages_dir().join(file_name(&owner.to_string())),
        }
    }

    /// Keeps what the gateway has just sent, or else drops the earlier page.
    pub(super) fn replace(&self, page: &AgentContext) {
        if !page.cacheable || page.lines.is_empty() {
            drop(fs::remove_file(&self.file));
        } else if let Err(error) = self.write(page) {
            drop(fs::remove_file(&self.file));
            warn(&error.context("keep a copy of the page"));
        }
    }

    fn write(&self, page: &AgentContext) -> anyhow::Result<()> {
        let saved = Saved {
            saved_at: System::new().wall().0,
            sections: page.sections.clone(),
            lines: &page.lines,
            lines_omitted: page.lines_omitted,
        };
        create_parent(&self.file)?;
        Ok(identity::write(
            &self.file,
            &serde_json::to_vec(&saved)?,
            Access::Owner,
        )?)
    }

    /// The page and its age, such as `5min` or `40h`.
    pub(super) fn load(&self) -> Option<(AgentContext, String)> {
        let saved = read(&self.file).filter(|saved| !saved.has_expired())?;
        let minutes = (System::new().wall().0 - saved.saved_at) / (60 * Millis::SECOND);
        let age = if minutes < 60 {
            format!("{minutes}min")
        } else {
            format!("{}h", minutes / 60)
        };
        let page = AgentContext {
            lines: saved.lines,
            sections: saved.sections,
            lines_omitted: saved.lines_omitted,
            ..AgentContext::default()
        };
        Some((page, age))
    }
}

fn read(file: &Path) -> Option<Saved<Vec<ContextLine>>> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

/// Whether the gateway has answered no, as opposed to being out of reach or broken.
pub(super) fn is_refusal(error: &anyhow::Error) -> bool {
    if ProxyResponse::of(error).is_some() {
        return false;
    }
    let failure = Failure::from_error(error);
    match failure.code.as_deref() {
        Some("service_unavailable" | "internal_error" | NOT_RENEWED) => false,
        Some(_) => true,
        None => failure.exit == failure::PERMISSION,
    }
}

/// Drops the pages of one credential.
pub(super) fn drop_of(spool: &Spool) {
    drop(fs::remove_dir_all(spool.pages_dir()));
}

/// Drops the pages of every credential. The next conversation fetches those that may still be read.
pub(in crate::commands) fn drop_all() {
    Spool::all().iter().for_each(drop_of);
}

/// Covers every credential, because no hook opens the spool of one that has ended.
pub(super) fn drop_expired() {
    for spool in Spool::all() {
        for entry in fs::read_dir(spool.pages_dir()).into_iter().flatten().flatten() {
            // Another hook's half-written file is young.
            let written = entry.metadata().and_then(|file| file.modified());
            let is_being_written = written.is_ok_and(|at| at.elapsed().is_ok_and(|age| age.as_secs() < 1));
            if read(&entry.path()).map_or(!is_being_written, |saved| saved.has_expired()) {
                drop(fs::remove_file(entry.path()));
            }
        }
    }
}
