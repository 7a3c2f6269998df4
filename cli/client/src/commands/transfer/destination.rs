//! Where an import goes without `--project`, and who can read it there.

use std::path::Path;

use anyhow::Result;
use serde_json::Value;
use waggle_domain::base::owner::{PERSONAL, is_end_user, person_of};
use waggle_domain::governance::repositories::ALL;
use waggle_domain::governance::repositories::is_shared_name;
use waggle_formats::foreign::Format;
use waggle_formats::vault::is_rule_file;

use super::source::Source;
use super::{logs, vault};
use crate::client::Client;
use crate::failure::{self, Failure};
use crate::output::print_error;
use crate::project::Project;

const PERSONAL_FORMATS: [Format; 4] = [
    Format::ChatGpt,
    Format::ClaudeAi,
    Format::ClaudeMemories,
    Format::McpMemory,
];

#[derive(Clone, Default, PartialEq)]
pub(super) struct Destination {
    /// `None` leaves each record where its file says, which is mostly in no project.
    pub(super) project: Option<String>,
    pub(super) per_user: bool,
}

impl Destination {
    /// `dry_run` reports what an import to a destination would do. Earlier releases gave these files no project, and what
    /// they imported must not be imported a second time.
    pub(super) fn choose(
        path: &Path,
        source: &Source,
        client: &Client,
        dry_run: impl Fn(&Self) -> Result<Value>,
    ) -> Result<Self> {
        let (format, upload) = match source {
            Source::Conversations(_, format, _) => (Some(*format), None),
            Source::Both(_, upload, _) | Source::Upload(upload) => (upload.original, Some(upload)),
        };
        let is_rules = path.is_file() && is_rule_file(&path.file_stem().unwrap_or_default().to_string_lossy());
        let project = match format {
            Some(format) if PERSONAL_FORMATS.contains(&format) => {
                // Without a project, the whole team would read it.
                Some(
                    client
                        .me()?
                        .personal_project
                        .unwrap_or_else(|| format.word().to_owned()),
                )
            }
            _ if upload.is_some_and(|upload| upload.format == "vault")
                && (is_rules || !vault::names_projects(path)) =>
            {
                repository(path, client)?
            }
            _ => return Ok(Self::default()),
        };
        let (own, shared) = (
            Self {
                project,
                per_user: false,
            },
            Self::default(),
        );
        let is_repeat = || {
            let Ok(before) = dry_run(&shared) else { return false };
            // What is new in a person's or a user's file never follows the old part into the open.
            let has_grown = format.is_some()
                && ["nodes_created", "transcript_records_written"]
                    .iter()
                    .any(|name| before[name].as_u64() > Some(0));
            !has_grown && known(&before) > 0 && known(&before) > dry_run(&own).map_or(0, |report| known(&report))
        };
        if own != shared && !is_rules && is_repeat() {
            print_error(
                "warning: an earlier import gave this no project, so it stays readable in every project until it is deleted",
            );
            return Ok(shared);
        }
        Ok(own)
    }

    /// The readers of a project that the tenant's list does not share, and that therefore became personal.
    pub(super) fn unshared(&self, client: &Client) -> Option<String> {
        let me = client.me().ok().filter(|_| !self.per_user)?;
        let Some(project) = self.project.as_deref() else {
            let is_personal = me.personal_project.is_some();
            return is_personal
                .then(|| "only you, unless a record names a shared project; then that project's readers".to_owned());
        };
        if !is_shared_name(project) {
            return None;
        }
        (me.personal_project.is_some() && !crate::sharing::is_listed(&me, project, true))
            .then(|| format!("only you, because {project} is not among the shared projects of `waggle project list`"))
    }

    pub(super) fn readers(&self, report: &Value) -> String {
        let readers = match report["scope"]["project"]
            .as_str()
            .filter(|stored| person_of(stored).is_some() || report["conversation_count"] == 1)
            .or(self.project.as_deref())
            .or(report["scope"]["project"].as_str())
        {
            Some(project) if self.per_user => format!("each user their own, and the keys that read {project}/users"),
            Some(project) if project == PERSONAL || person_of(project).is_some() => "only you".to_owned(),
            Some(project) if is_end_user(project) => format!("that end user, and the keys that read {project}"),
            Some(ALL) => "everybody in the tenant, and no end user".to_owned(),
            None | Some("") => "everybody in the tenant and no end user, unless a record names its project".to_owned(),
            Some(project) => {
                let shown = report["scope"]["shown_name"].as_str().unwrap_or(project);
                format!("everybody who reads the project {shown}")
            }
        };
        let mut conflicts = report["conflicts"].as_array().into_iter().flatten();
        let has_strays = conflicts.any(|conflict| {
            conflict["fields"]
                .as_str()
                .is_some_and(|fields| fields.contains("project"))
        });
        readers
            + if has_strays {
                "; but the records under conflicts already exist, and stay where they are (`--strategy branch` copies them, \
                 and after a renaming, `waggle project rename OLD NEW` keeps all of the memory)"
            } else {
                ""
            }
    }
}

/// The records that a dry run met where it would put them.
fn known(report: &Value) -> u64 {
    let count = |name: &str| report[name].as_u64().unwrap_or(0);
    let met = [
        "transcript_records_skipped",
        "nodes_unchanged",
        "nodes_updated",
        "unchanged",
    ]
    .map(count);
    met.iter().sum::<u64>().saturating_sub(count("conflict_count"))
}

fn repository(path: &Path, client: &Client) -> Result<Option<String>> {
    let inside = if path.is_dir() {
        path.join("note.md")
    } else {
        path.to_owned()
    };
    let Some(folder) = logs::repository_of(&inside) else {
        return Ok(None);
    };
    let what = "this repository has opted out in .waggle.toml; pass --project to import the file anyway";
    let project = Project::of(&folder)?.ok_or_else(|| Failure::new(failure::USAGE, what))?;
    Ok(Some(match project.is_personal {
        true => client.personal_project_or(&project.name, project.is_work_tree)?,
        false => project.name,
    }))
}
