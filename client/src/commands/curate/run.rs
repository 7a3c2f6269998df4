//! One round over the uncurated conversations, oldest first. The cluster keeps the progress, so a round can end anywhere.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Args;
use super::model::Model;
use super::operations::{Batch, Proposed};
use super::report::{Report, Totals};
use crate::client::{Client, percent};
use crate::commands::transfer::progress::Progress;
use crate::failure::{self, Failure};
use crate::output::decode;

/// Conversations of one round. The rest waits for the next.
const SESSIONS_MAX: usize = 100_000;
/// Conversations in a row for which the model cannot be reached before a round ends.
const OUTAGES_MAX: usize = 3;
const BUDGET_PERIOD: Duration = Duration::from_secs(24 * 3_600);
/// With `--watch`, a conversation whose reply was unusable would otherwise use up the budget.
const RETRY_AFTER: Duration = Duration::from_secs(6 * 3_600);
const GATEWAY_ATTEMPTS_MAX: u32 = 5;

#[derive(Deserialize)]
pub(super) struct Session {
    pub(super) project: String,
    pub(super) session_id: String,
    from: u32,
    turn_count: u32,
    observed_at: String,
}

/// Why a conversation was not finished.
enum Stop {
    Budget,
    Unreachable(anyhow::Error),
    Failed(anyhow::Error),
}

pub(super) struct Curator<'a> {
    args: &'a Args,
    client: Client,
    model: Model<'a>,
    totals: Totals,
    /// When the current budget began, and the tokens used since.
    spent: (Instant, u64),
    failed_at: HashMap<(String, String), Instant>,
}

#[expect(
    clippy::disallowed_methods,
    reason = "the command has one thread, and nothing to do meanwhile"
)]
pub(super) fn pause(time: Duration) {
    std::thread::sleep(time);
}

/// Repeats a call while the gateway is busy or unavailable.
pub(super) fn patiently(call: impl Fn() -> Result<Value>) -> Result<Value> {
    for attempt in 1..GATEWAY_ATTEMPTS_MAX {
        let result = call();
        let failure = result.as_ref().err().map(Failure::from_error);
        if !failure.is_some_and(|failure| {
            failure.exit == failure::UNAVAILABLE && failure.code.as_deref() != Some("quota_exceeded")
        }) {
            return result;
        }
        pause(Duration::from_millis(250 << attempt));
    }
    call()
}

impl<'a> Curator<'a> {
    pub(super) fn new(args: &'a Args, client: Client, model: Model<'a>) -> Self {
        Self {
            args,
            client,
            model,
            totals: Totals::default(),
            spent: (Instant::now(), 0),
            failed_at: HashMap::new(),
        }
    }

    pub(super) fn round(&mut self, idle_seconds: u32) -> Result<Report> {
        if self.spent.0.elapsed() > BUDGET_PERIOD {
            self.spent = (Instant::now(), 0);
        }
        self.failed_at.retain(|_, at| at.elapsed() < RETRY_AFTER);
        let (progress, sessions) = (Progress::start(), self.uncurated(idle_seconds)?);
        let (mut report, mut outages) = (Report::new(self.args.dry_run, sessions.len()), 0);
        for (number, session) in sessions.iter().enumerate() {
            let key = (session.project.clone(), session.session_id.clone());
            if self.failed_at.contains_key(&key) {
                continue;
            }
            progress.step(
                &format!("curating conversation {} of {}", number + 1, sessions.len()),
                None,
            );
            let result = self.curate(session, &mut report);
            outages = if matches!(result, Err(Stop::Unreachable(_))) {
                outages + 1
            } else {
                0
            };
            match result {
                Ok(()) => report.finish_conversation(),
                Err(Stop::Budget) => report.is_over_budget = true,
                Err(Stop::Unreachable(error)) => report.fail(session, &error),
                Err(Stop::Failed(error)) => {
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
            let page = patiently(|| self.client.get(&path))?;
            sessions.extend(decode::<Vec<Session>>(&page["sessions"])?);
            let Some(next) = page["next_after"].as_str() else { break };
            path = format!("{first}&after={}", percent(next));
        }
        sessions.sort_by(|a, b| a.observed_at.cmp(&b.observed_at));
        Ok(sessions)
    }

    fn curate(&mut self, session: &Session, report: &mut Report) -> Result<(), Stop> {
        let mut from = session.from;
        while from < session.turn_count {
            // Without `from`, the cluster leaves out what another curator has done since.
            let mut place = json!({"project": session.project, "session_id": session.session_id, "from": self.args.dry_run.then_some(from)});
            let turns = patiently(|| self.client.post("/api/curation/turns", &place));
            let batch: Batch = turns.and_then(|turns| decode(&turns)).map_err(Stop::Failed)?;
            if batch.from == batch.to {
                break;
            }
            let (mut request, mut proposed) = self.ask(&batch, report)?;
            (place["from"], place["to"], place["dry_run"]) =
                (json!(batch.from), json!(batch.to), json!(self.args.dry_run));
            for (name, value) in place.as_object().into_iter().flatten() {
                request[name] = value.clone();
            }
            match patiently(|| self.client.post("/api/curation", &request)) {
                Ok(done) if done["already_curated"] == true => proposed.clear(),
                Ok(done) if done["error_code"] == "pending_approval" => report.held_writes += 1,
                Ok(done) => note_skipped(&done, &mut proposed),
                Err(error) if Failure::from_error(&error).code.as_deref() == Some("pending_approval") => {
                    report.held_writes += 1
                }
                Err(error) => return Err(Stop::Failed(error)),
            }
            report.count(session, proposed);
            from = batch.to;
        }
        Ok(())
    }

    fn ask(&mut self, batch: &Batch, report: &mut Report) -> Result<(Value, Vec<Proposed>), Stop> {
        if batch.is_empty() {
            return Ok((json!({}), Vec::new()));
        }
        let input = batch.to_input();
        if self.spent.1.saturating_add(self.model.cost_max(&input)) > self.args.token_budget {
            return Err(Stop::Budget);
        }
        let reply = self.model.ask(&input).map_err(Stop::Unreachable)?;
        self.spent.1 = self
            .spent
            .1
            .saturating_add(reply.input_tokens)
            .saturating_add(reply.output_tokens);
        report.input_tokens = report.input_tokens.saturating_add(reply.input_tokens);
        report.output_tokens = report.output_tokens.saturating_add(reply.output_tokens);
        let read = || {
            ensure!(!reply.is_truncated, "the reply was cut off; raise --max-reply-tokens");
            batch.read_reply(&reply.text)
        };
        read().map_err(Stop::Failed)
    }
}

fn note_skipped(done: &Value, proposed: &mut [Proposed]) {
    let skipped = done["skipped"].as_array().map(Vec::as_slice).unwrap_or_default();
    for operation in proposed.iter_mut().filter(|operation| operation.skipped.is_none()) {
        let refusal = skipped
            .iter()
            .find(|one| one["list"] == operation.list && one["position"] == operation.position);
        operation.skipped = refusal
            .and_then(|refusal| refusal["reason"].as_str())
            .map(str::to_owned);
    }
}
