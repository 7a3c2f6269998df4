//! One round over the uncurated conversations, oldest first. The cluster keeps the progress, so a round can end anywhere.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::Deserialize;
use serde_json::json;

use super::api::Operation;
use super::digest::{BACKLOG_MIN, CONVERSATIONS_MAX};
use super::report::Report;
use super::repository::Checkout;
use super::session::{Curator, Session, Stop, patiently};
use crate::output::{decode, print_error};

/// Conversations of one round. The rest waits for the next.
const SESSIONS_MAX: usize = 100_000;
/// Conversations in a row for which the model cannot be reached before a round ends.
const OUTAGES_MAX: usize = 3;
/// With `--watch`, a conversation whose reply was unusable would otherwise use up the budget.
const RETRY_AFTER: Duration = Duration::from_secs(6 * 3_600);

#[derive(Deserialize)]
struct SessionList {
    sessions: Vec<Session>,
    next_after: Option<String>,
}

/// Which conversations a round takes, and how it reads them.
pub(super) struct Selection {
    /// `None` for all that the key may read.
    pub(super) project: Option<String>,
    pub(super) idle_seconds: u32,
    /// The instructions of the repository in the current directory go with its conversations.
    pub(super) reads_checkout: bool,
    /// A backlog is read as digests. A service reads in full, or an outage of its model would cost the team its decisions of that time.
    pub(super) digests: bool,
}

pub(super) struct Rounds<'a> {
    selection: Selection,
    curator: Curator<'a>,
    failed_at: HashMap<(String, String), Instant>,
}

impl<'a> Rounds<'a> {
    pub(super) fn new(selection: Selection, curator: Curator<'a>) -> Self {
        Self {
            selection,
            curator,
            failed_at: HashMap::new(),
        }
    }

    /// `observe` gets the report so far before each conversation.
    pub(super) fn round(&mut self, observe: &dyn Fn(&Report)) -> Result<Report> {
        self.curator.asker.budget.renew();
        self.failed_at.retain(|_, at| at.elapsed() < RETRY_AFTER);
        let sessions = self.uncurated()?;
        let mut report = Report::new(self.curator.dry_run, sessions.len());
        let checkout = self.checkout();
        let mut backlogs = self.backlogs(&sessions);
        // A digest has results for sessions that are further down the list.
        let mut digested = HashMap::new();
        let mut outages = 0;
        for session in &sessions {
            let key = (session.project.clone(), session.session_id.clone());
            let result = match digested.remove(&key) {
                Some(result) => result,
                None if self.failed_at.contains_key(&key) || report.is_over_budget || outages == OUTAGES_MAX => {
                    continue;
                }
                None => {
                    observe(&report);
                    self.use_instructions(checkout.as_ref(), &session.project);
                    if let Some(backlog) = backlogs.get_mut(session.project.as_str()) {
                        let next = &backlog[..backlog.len().min(CONVERSATIONS_MAX)];
                        let results = self.curator.curate_digest(next, &mut report);
                        for (done, result) in backlog.drain(..results.len().max(1)).zip(results) {
                            digested.insert((done.project.clone(), done.session_id.clone()), result);
                        }
                    }
                    let result = digested
                        .remove(&key)
                        .unwrap_or_else(|| self.curator.curate(session, &mut report));
                    outages = match result {
                        Err(Stop::UsageLimit(_)) => OUTAGES_MAX,
                        Err(Stop::Unreachable(_)) => outages + 1,
                        _ => 0,
                    };
                    result
                }
            };
            match result {
                Ok(()) => report.finish_conversation(),
                Err(Stop::Budget) => report.is_over_budget = true,
                Err(Stop::Unreachable(error) | Stop::UsageLimit(error)) => report.fail(session, &error),
                Err(Stop::Failed(error) | Stop::TimedOut(error)) => {
                    report.fail(session, &error);
                    self.failed_at.insert(key, Instant::now());
                }
            }
        }
        Ok(report)
    }

    /// The directory that the command runs in must not stop it.
    fn checkout(&self) -> Option<Checkout> {
        if !self.selection.reads_checkout {
            return None;
        }
        let warn = |error: &anyhow::Error| {
            print_error(&format!(
                "warning: this repository's instructions are left out: {error:#}"
            ))
        };
        Checkout::here().inspect_err(warn).ok()?
    }

    fn use_instructions(&mut self, checkout: Option<&Checkout>, project: &str) {
        if self.selection.reads_checkout {
            let own = checkout.map_or("", |checkout| checkout.instructions_for(project));
            own.clone_into(&mut self.curator.asker.repository_instructions);
        }
    }

    /// By project.
    fn backlogs<'s>(&self, sessions: &'s [Session]) -> HashMap<&'s str, Vec<&'s Session>> {
        let mut by_project: HashMap<&str, Vec<&Session>> = HashMap::new();
        if self.selection.digests {
            for session in sessions {
                by_project.entry(&session.project).or_default().push(session);
            }
        }
        by_project.retain(|_, waiting| waiting.len() >= BACKLOG_MIN);
        by_project
    }

    fn uncurated(&self) -> Result<Vec<Session>> {
        let mut request = json!({"idle_seconds": self.selection.idle_seconds, "project": self.selection.project});
        let mut sessions = Vec::<Session>::new();
        while sessions.len() < SESSIONS_MAX {
            let page: SessionList = decode(&patiently(|| self.curator.api.call(Operation::List, &request))?)?;
            sessions.extend(page.sessions);
            let Some(next) = page.next_after else { break };
            request["after"] = next.into();
        }
        sessions.sort_by(|a, b| a.observed_at.cmp(&b.observed_at));
        Ok(sessions)
    }
}
