//! Asks Git which files it ignores, and when the others last changed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use jiff::Timestamp;
use tokio::process::Command;

use crate::converter::program::{self, Ending};

const TIME_MAX: Duration = Duration::from_secs(120);
/// Of a longer history, the oldest part gives no dates.
const OUTPUT_BYTES_MAX: usize = 128 << 20;
/// Starts a commit's line in the log.
const COMMIT: char = '\u{1}';

fn git(folder: &Path, arguments: &[&str]) -> Result<Ending> {
    let mut command = Command::new("git");
    command
        .args(["-c", "core.fsmonitor=false", "--no-optional-locks"])
        .args(arguments);
    command.current_dir(folder).env("GIT_NO_LAZY_FETCH", "1");
    // In a hook, these name the repository that runs it.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        command.env_remove(name);
    }
    program::run(command, &[], TIME_MAX, OUTPUT_BYTES_MAX)
}

fn output(folder: &Path, arguments: &[&str]) -> Result<String> {
    match git(folder, arguments)? {
        Ending::Done(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Ending::Cut(_) => bail!("its answer has more than {} MiB", OUTPUT_BYTES_MAX >> 20),
        Ending::Failed(_, why) => bail!("{why}"),
        Ending::NotInstalled => bail!("it is not installed"),
    }
}

/// Paths from the folder, where those of folders end in `/`. Whoever names a folder that is itself ignored means all of it.
pub(in crate::commands::transfer) fn ignored(folder: &Path) -> Result<Vec<String>> {
    if matches!(git(folder, &["check-ignore", "--quiet", "."])?, Ending::Done(_)) && !folder.join(".git").exists() {
        return Ok(Vec::new());
    }
    let listed = output(
        folder,
        &[
            "ls-files",
            "-z",
            "--others",
            "--ignored",
            "--exclude-standard",
            "--directory",
        ],
    )?;
    Ok(listed.split_terminator('\0').map(str::to_owned).collect())
}

/// The last commit that changed the text of each of these files. One that has changed since, or whose history is not here,
/// has none. With `is_alone`, the folder's other files are not looked at.
pub(super) fn last_changes(folder: &Path, paths: &BTreeSet<String>, is_alone: bool) -> BTreeMap<String, Timestamp> {
    let scope = paths
        .first()
        .filter(|_| is_alone)
        .map_or(".".to_owned(), |path| format!(":(literal){path}"));
    let read = || -> Result<_> {
        let changed = output(
            folder,
            &[
                "diff",
                "-z",
                "--name-only",
                "--relative",
                "--no-renames",
                "HEAD",
                "--",
                &scope,
            ],
        )?;
        let changed = BTreeSet::from_iter(changed.split('\0'));
        let is_shallow = output(folder, &["rev-parse", "--is-shallow-repository"])?.trim() == "true";
        let format = format!("--format={COMMIT}%ct %P");
        let options = [
            "log",
            "-z",
            "--name-status",
            // With `log.showRoot=false`, the first commit would list no files.
            "--root",
            "--relative",
            "--find-renames=100%",
            "--no-show-signature",
        ];
        let (Ending::Done(log) | Ending::Cut(log)) = git(folder, &[&options[..], &[&format, "--", &scope]].concat())?
        else {
            bail!("there is no history");
        };
        let wanted = paths.iter().filter(|path| !changed.contains(path.as_str()));
        Ok(dates_in(&String::from_utf8_lossy(&log), wanted.cloned(), is_shallow))
    };
    // A page without a date is only later than nothing.
    read().unwrap_or_default()
}

fn dates_in(log: &str, paths: impl Iterator<Item = String>, is_shallow: bool) -> BTreeMap<String, Timestamp> {
    // The present paths by the names that they had at the commit being read.
    let mut wanted = BTreeMap::from_iter(paths.map(|path| (path.clone(), path)));
    let mut dates = BTreeMap::new();
    let mut date = None;
    let mut fields = log.split('\0').map(|field| field.trim_start_matches('\n'));
    while let Some(field) = fields.next() {
        if let Some(commit) = field.strip_prefix(COMMIT) {
            let (seconds, parents) = commit.split_once(' ').unwrap_or((commit, ""));
            // A shallow clone's oldest commit seems to have added every file.
            let is_cut_off = is_shallow && parents.trim().is_empty();
            let seconds = seconds.parse().ok().filter(|_| !is_cut_off);
            date = seconds.and_then(|seconds| Timestamp::from_second(seconds).ok());
        } else if field.starts_with('R') {
            if let Some((old, new)) = fields.next().zip(fields.next())
                && let Some(path) = wanted.remove(new)
            {
                wanted.insert(old.to_owned(), path);
            }
        } else if !field.is_empty()
            && let Some(path) = fields.next().and_then(|name| wanted.remove(name))
        {
            dates.extend(date.map(|date| (path, date)));
        }
    }
    dates
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_is_no_change_and_a_shallow_clone_has_no_beginning() {
        let log = "\u{1}30 b\0\nR100\0old.md\0new.md\0\u{1}20 a\0\nM\0old.md\0\u{1}10 \0\nA\0old.md\0A\0first.md\0";
        let seconds = |is_shallow| {
            let dates = dates_in(log, ["new.md", "first.md"].map(str::to_owned).into_iter(), is_shallow);
            Vec::from_iter(dates.into_iter().map(|(path, at)| format!("{path} {}", at.as_second())))
        };
        assert_eq!(seconds(false), ["first.md 10", "new.md 20"]);
        assert_eq!(seconds(true), ["new.md 20"]);
    }
}
