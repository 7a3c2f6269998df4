//! One round over the uncurated conversations, oldest first. The cluster keeps the progress, so a round can end anywhere.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::Deserialize;

use super::Args;
use super::report::{Report, Totals};
use super::repository::Checkout;
use super::session::{Curator, Session, Stop, patiently};
use crate::client::percent;
use crate::commands::transfer::progress::Progress;
use crate::output::decode;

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

pub(super) struct Rounds<'a> {
    args: &'a Args,
    curator: Curator<'a>,
    totals: Totals,
    failed_at: HashMap<(String, String), Instant>,
}

impl<'a> Rounds<'a> {
    pub(super) fn new(args: &'a Args, curator: Curator<'a>) -> Self {
        Self {
            args,
            curator,
            totals: Totals::default(),
            failed_at: HashMap::new(),
        }
    }

    pub(super) fn round(&mut self, idle_seconds: u32) -> Result<Report> {
        self.curator.asker.budget.renew();
        self.failed_at.retain(|_, at| at.elapsed() < RETRY_AFTER);
        let (progress, sessions) = (Progress::start(), self.uncurated(idle_seconds)?);
        let (mut report, mut outages) = (Report::new(self.args.dry_run, sessions.len()), 0);
        let checkout = if self.args.instructions.is_empty() {
            Checkout::here()?
        } else {
            None
        };
        for (number, session) in sessions.iter().enumerate() {
            let key = (session.project.clone(), session.session_id.clone());
            if self.failed_at.contains_key(&key) {
                continue;
            }
            progress.step(
                &format!("curating conversation {} of {}", number + 1, sessions.len()),
                None,
            );
            if let Some(checkout) = &checkout {
                checkout
                    .instructions_for(&session.project)
                    .clone_into(&mut self.curator.asker.repository_instructions);
            }
            let result = self.curator.curate(session, &mut report);
            outages = match result {
                Err(Stop::UsageLimit(_)) => OUTAGES_MAX,
                Err(Stop::Unreachable(_)) => outages + 1,
                _ => 0,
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
            if report.is_over_budget || outages == OUTAGES_MAX {
                break;
            }
        }
        if let Some(path) = &self.args.metrics_file {
            self.totals.add(&report);
            self.totals.write(path)?;
        }
        Ok(report)
    }

    fn uncurated(&self, idle_seconds: u32) -> Result<Vec<Session>> {
        let project = self
            .args
            .project
            .as_deref()
            .map(|name| format!("&project={}", percent(name)));
        let first = format!(
            "/api/curation/sessions?idle_seconds={idle_seconds}{}",
            project.unwrap_or_default()
        );
        let (mut sessions, mut path) = (Vec::<Session>::new(), first.clone());
        while sessions.len() < SESSIONS_MAX {
            let page: SessionList = decode(&patiently(|| self.curator.client.get(&path))?)?;
            sessions.extend(page.sessions);
            let Some(next) = &page.next_after else { break };
            path = format!("{first}&after={}", percent(next));
        }
        sessions.sort_by(|a, b| a.observed_at.cmp(&b.observed_at));
        Ok(sessions)
    }
}
