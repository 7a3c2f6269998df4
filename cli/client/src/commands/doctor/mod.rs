//! `waggle doctor`: from this machine to the gateway, one check after the other. A check that cannot be made because an
//! earlier one failed is left out.

mod language;
mod local;
mod quorum;
mod remote;
mod team;

use anyhow::Result;
use serde_json::{Value, json};

use super::agent_hook::background;
use super::agent_hook::spool::Spool;
use crate::client::ClientArgs;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, table};
use crate::peers as health;
use crate::program;

#[derive(clap::Args)]
pub struct Args {
    /// Also store, find and delete a memory, in the project waggle-doctor.
    #[arg(long)]
    write: bool,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    Ok,
    Warn,
    Fail,
}

/// One finding.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Check {
    id: &'static str,
    status: Status,
    detail: String,
    next: Option<String>,
}

impl Check {
    fn ok(id: &'static str, detail: impl Into<String>) -> Self {
        Self {
            id,
            status: Status::Ok,
            detail: detail.into(),
            next: None,
        }
    }

    fn warn(id: &'static str, detail: impl Into<String>, next: impl Into<String>) -> Self {
        Self {
            status: Status::Warn,
            next: Some(next.into()),
            ..Self::ok(id, detail)
        }
    }

    fn fail(id: &'static str, error: &anyhow::Error, next: &str) -> Self {
        let failure = Failure::from_error(error);
        Self {
            status: Status::Fail,
            next: Some(failure.next.unwrap_or_else(|| next.to_owned())),
            ..Self::ok(id, failure.what)
        }
    }

    fn json(&self) -> Value {
        json!({"id": self.id, "status": self.status.word(), "detail": self.detail, "next": self.next})
    }
}

impl Status {
    fn word(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warn => "warn",
            Self::Fail => "fail",
        }
    }
}

pub fn run(args: Args) -> Result<()> {
    let mut checks = local::context(&args.client);
    if checks.iter().all(|check| check.status != Status::Fail) {
        checks.extend(remote::checks(&args.client, args.write));
        if checks.iter().all(|check| check.status != Status::Fail) {
            checks.extend(peers(&args.client));
            checks.extend(team::checks(&args.client));
        }
        checks.extend(local::data_dir(&args.client));
        checks.extend(local::clients(&args.client));
    }
    checks.extend(hooks());
    checks.extend(work_tree());
    checks.extend(unknown_records());
    checks.extend(Spool::all().iter().flat_map(curator));
    let count = |status| checks.iter().filter(|check| check.status == status).count();
    let (warned, failed) = (count(Status::Warn), count(Status::Fail));
    let status = match (failed, warned) {
        (0, 0) => Status::Ok,
        (0, _) => Status::Warn,
        _ => Status::Fail,
    };
    let data = json!({
        "status": status.word(),
        "version": env!("CARGO_PKG_VERSION"),
        "commit": waggle_config::release::commit(),
        "checks": checks.iter().map(Check::json).collect::<Vec<_>>(),
    });
    args.output.show(&data, || screen(&checks))?;
    if failed > 0 {
        let what = format!("{failed} of {} checks failed", checks.len());
        return Err(Failure::new(failure::CHECK_FAILED, what)
            .next(program::advice(
                "`waggle explain doctor` describes each check",
                "follow the advice above, or send this output to your administrator",
            ))
            .into());
    }
    Ok(())
}

/// `None` if no hook has run, and the current directory's settings are in order.
fn hooks() -> Option<Check> {
    let spools = Spool::all();
    let mut problems: Vec<String> = spools.iter().flat_map(|spool| spool.problems()).collect();
    let project = crate::project::Project::of(&std::env::current_dir().unwrap_or_default());
    problems.extend(project.as_ref().err().map(|error| format!("{error:#}")));
    if !problems.is_empty() {
        let next = "fix the cause, and the next hook delivers what is pending; only a rejected file needs \
                    `waggle import FILE`, after which you delete it";
        return Some(Check::warn("hooks", problems.join("; "), next));
    }
    let here = project
        .ok()
        .flatten()
        .map_or("has opted out".to_owned(), |project| match project.is_personal {
            true => format!(
                "is in no repository that has a name, so it uses personal memory, or without that the project {}",
                project.name
            ),
            false => format!("is the project {}", project.name),
        });
    (!spools.is_empty()).then(|| Check::ok("hooks", format!("nothing is stuck; this directory {here}")))
}

/// `None` unless the current directory is in a repository whose name is unknown.
fn work_tree() -> Option<Check> {
    let dir = std::env::current_dir().ok()?;
    let project = crate::project::Project::of(&dir).ok()??;
    let why = match project.folder {
        _ if !(project.is_personal && project.is_work_tree) => return None,
        Some(_) => "this repository has no remote",
        None => "the Git directory of this worktree is out of reach",
    };
    Some(Check::warn(
        "project",
        format!("{why}, so its conversations are personal if your key has personal memory"),
        "to share them, write `project = \"github.com/acme/api\"` into .waggle.toml at its root, or set WAGGLE_PROJECT",
    ))
}

fn unknown_records() -> Option<Check> {
    let found: Vec<String> = Spool::all().iter().flat_map(Spool::unknown_records).collect();
    let next = "they are not stored; if episodes lack something, update waggle";
    (!found.is_empty()).then(|| Check::warn("logs", found.join("; "), next))
}

fn curator(spool: &Spool) -> Vec<Check> {
    let Some(status) = background::status(spool) else {
        return Vec::new();
    };
    let waiting = format!("{} conversations are waiting", status.waiting);
    let queue = match status.causes.join("; ").as_str() {
        "" => Check::ok("curator", waiting),
        causes => Check::warn(
            "curator",
            format!("{waiting}: {causes}"),
            "fix the cause; the conversations are stored, and the curator tries them again",
        ),
    };
    let refusals = (!status.refusals.is_empty()).then(|| {
        Check::warn(
            "curator_notes",
            format!("memories were refused this week: {}", status.refusals.join("; ")),
            "if the page lacks a rule, state it in your own words, or store it with `waggle memory add --kind rule`",
        )
    });
    std::iter::once(queue).chain(refusals).collect()
}

/// `None` without peers or an administrator's credential.
fn peers(client: &ClientArgs) -> Option<Check> {
    let peers = health::peers(&client.admin().ok()?);
    let detail = Vec::from_iter(peers.iter().map(health::summary)).join("; ");
    match peers.iter().find(|peer| health::trouble(peer).is_some()) {
        Some(peer) => Some(Check::warn(
            "peers",
            detail,
            format!("at the server, run `waggle site show {}`", peer.name),
        )),
        None => (!peers.is_empty()).then(|| Check::ok("peers", detail)),
    }
}

fn screen(checks: &[Check]) -> String {
    let rows: Vec<_> = checks
        .iter()
        .map(|check| {
            vec![
                check.status.word().to_owned(),
                check.id.to_owned(),
                check.detail.clone(),
            ]
        })
        .collect();
    let mut text = table(&["STATUS", "CHECK", "DETAIL"], &rows);
    for check in checks {
        if let Some(next) = &check.next {
            text.push_str(&format!("{}: next: {next}\n", check.id));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_says_what_and_what_next() {
        let error = anyhow::Error::from(Failure::new(failure::UNAVAILABLE, "no route").next("look at the cable"));
        let check = Check::fail("reachable", &error, "another");
        assert_eq!(
            check.json(),
            json!({"id": "reachable", "status": "fail", "detail": "no route", "next": "look at the cable"})
        );
        assert_eq!(
            screen(&[Check::ok("context", "found"), check]),
            "STATUS  CHECK      DETAIL\nok      context    found\nfail    reachable  no route\n\
             reachable: next: look at the cable\n"
        );
    }
}
