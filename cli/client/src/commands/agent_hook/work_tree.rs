//! Compares notes with the work tree. A note is marked and never hidden, because a squash merge or an old clone looks the
//! same as abandoned work.

use std::collections::HashMap;
use std::fs;
use std::io::Write as _;
use std::path::{Component, Path};
use std::process::{Output, Stdio};
use std::time::{Duration, Instant};

use waggle_config::identity::{self, Access};

use super::spool::Spool;
use crate::client::block_on;
use crate::project;
use crate::responses::ContextLine;

/// For all calls of Git together. Later notes get no mark.
const GIT_TIME_MAX: Duration = Duration::from_secs(1);

pub(super) struct WorkTree<'a> {
    root: &'a Path,
    dir: &'a Path,
    branch: Option<String>,
    until: Instant,
    merged: HashMap<String, Option<bool>>,
}

fn is_commit(text: &str) -> bool {
    text.len() >= 7 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl<'a> WorkTree<'a> {
    pub(super) fn of(dir: &'a Path) -> Option<Self> {
        let root = project::work_tree(dir)?;
        Some(Self {
            root,
            dir,
            branch: project::branch(root),
            until: Instant::now() + GIT_TIME_MAX,
            merged: HashMap::new(),
        })
    }

    pub(super) fn marks(&mut self, note: &ContextLine) -> Vec<&'static str> {
        let inside = note
            .files
            .iter()
            .map(Path::new)
            .filter(|path| path.components().all(|part| matches!(part, Component::Normal(_))));
        let exist: Vec<bool> = inside
            .map(|path| self.root.join(path).exists() || self.dir.join(path).exists())
            .collect();
        // A rule holds on every branch.
        let is_unmerged = note.section != "Rules" && self.has_reached(note) == Some(false);
        // The file of a colleague's unpushed work is not gone. It has yet to come.
        let is_gone = exist.contains(&false) && self.is_known_here(note);
        let marks = [(is_gone, "file gone"), (is_unmerged, "not merged here")];
        marks
            .into_iter()
            .filter_map(|(holds, mark)| holds.then_some(mark))
            .collect()
    }

    fn is_known_here(&mut self, note: &ContextLine) -> bool {
        if is_commit(&note.commit) {
            return self.is_ancestor(&note.commit) == Some(true);
        }
        self.has_reached(note) == Some(true)
    }

    fn is_ancestor(&self, revision: &str) -> Option<bool> {
        let output = self.git(&["merge-base", "--is-ancestor", revision, "HEAD"])?;
        Some(output.status.success())
    }

    /// `None` if that cannot be told.
    fn has_reached(&mut self, note: &ContextLine) -> Option<bool> {
        if note.branch.is_empty() || self.branch.as_ref() == Some(&note.branch) {
            return Some(true);
        }
        let is_commit = is_commit(&note.commit);
        if !is_commit && matches!(note.branch.as_str(), "main" | "master") {
            return None;
        }
        let key = format!("{} {}", note.branch, note.commit);
        if let Some(known) = self.merged.get(&key) {
            return *known;
        }
        // No form can pass for an option. A branch that is gone was merged, squashed or given up.
        let places = [
            format!("refs/heads/{}", note.branch),
            format!("refs/remotes/*/{}", note.branch),
        ];
        let listed = self.git(&[
            "for-each-ref",
            "--count=1",
            "--format=%(refname)",
            &places[0],
            &places[1],
        ]);
        let branch = listed.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
        let is_merged = branch.filter(|branch| !branch.is_empty()).and_then(|branch| {
            let revision = if is_commit { &note.commit } else { &branch };
            self.is_ancestor(revision)
        });
        self.merged.insert(key, is_merged);
        is_merged
    }

    fn git(&self, arguments: &[&str]) -> Option<Output> {
        let left = self.until.checked_duration_since(Instant::now())?;
        let mut git = tokio::process::Command::new("git");
        git.args(arguments).current_dir(self.root).env("GIT_NO_LAZY_FETCH", "1");
        git.stdin(Stdio::null()).kill_on_drop(true);
        block_on(async { Ok(tokio::time::timeout(left, git.output()).await??) }).ok()
    }

    /// Says once that this work tree used to be another project, as after a repository was renamed.
    pub(super) fn renaming(&self, spool: &Spool, name: &str) -> Option<String> {
        let file = spool.session_file(&format!("project of {}", self.root.display()));
        let saved = fs::read_to_string(&file).ok();
        if saved.as_deref() == Some(name) {
            // Writing the same bytes keeps the file from being pruned, and needs no flush.
            drop(
                fs::File::options()
                    .write(true)
                    .open(&file)
                    .and_then(|mut file| file.write_all(name.as_bytes())),
            );
            return None;
        }
        identity::write(&file, name.as_bytes(), Access::Owner).ok()?;
        let earlier = saved?;
        Some(format!(
            "earlier memory of this repository may be in the project {earlier:?}; to go on there, name it in .waggle.toml"
        ))
    }
}
