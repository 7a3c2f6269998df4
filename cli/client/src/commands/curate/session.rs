//! Curates one conversation: reads its next turns, asks the model, and sends the operations.

use std::time::Duration;

use anyhow::Result;
use serde::Deserialize;
use serde_json::{Value, json};

use super::api::{CurationApi, Operation};
use super::ask::Asker;
use super::batch::Batch;
use super::operations::Proposed;
use super::report::Report;
use crate::failure::{self, Failure};
use crate::output::decode;

const GATEWAY_ATTEMPTS_MAX: u32 = 5;

#[expect(
    clippy::disallowed_methods,
    reason = "the command has one thread, and nothing to do meanwhile"
)]
pub(in crate::commands) fn pause(time: Duration) {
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

#[derive(Deserialize)]
pub(super) struct Session {
    pub(super) project: String,
    pub(super) session_id: String,
    pub(super) from: u32,
    pub(super) turn_count: u32,
    pub(super) observed_at: String,
}

/// Why a conversation was not finished.
#[derive(Debug, thiserror::Error)]
pub(in crate::commands) enum Stop {
    #[error("the token budget for today is used up")]
    Budget,
    #[error("{0:#}")]
    Unreachable(anyhow::Error),
    /// The account may not use its model for a while.
    #[error("{0:#}")]
    UsageLimit(anyhow::Error),
    #[error("{0:#}")]
    TimedOut(anyhow::Error),
    #[error("{0:#}")]
    Failed(anyhow::Error),
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Applied {
    already_curated: bool,
    error_code: String,
    skipped: Vec<Skipped>,
}

#[derive(Deserialize)]
struct Skipped {
    list: String,
    position: usize,
    reason: String,
}

pub(super) struct Curator<'a> {
    pub(super) api: &'a dyn CurationApi,
    pub(super) asker: Asker<'a>,
    pub(super) dry_run: bool,
    /// It skips a conversation that the server's own curator takes.
    pub(super) leaves_to_server: bool,
}

impl Curator<'_> {
    pub(super) fn curate(&mut self, session: &Session, report: &mut Report) -> Result<(), Stop> {
        let mut from = session.from;
        while from < session.turn_count {
            let mut batch = self.read(session, self.dry_run.then_some(from)).map_err(Stop::Failed)?;
            if batch.from == batch.to || (self.leaves_to_server && batch.left_to_server) {
                break;
            }
            let (request, mut proposed) = self.asker.ask(&mut batch, report)?;
            self.apply(session, &batch, request, &mut proposed, report)?;
            report.count(session, proposed);
            from = batch.to;
        }
        Ok(())
    }

    /// Sends the operations for a batch, and notes in `proposed` what the server has refused.
    pub(super) fn apply(
        &self,
        session: &Session,
        batch: &Batch,
        mut request: Value,
        proposed: &mut Vec<Proposed>,
        report: &mut Report,
    ) -> Result<(), Stop> {
        let place = json!({
            "project": session.project, "session_id": session.session_id,
            "from": batch.from, "to": batch.to, "dry_run": self.dry_run,
        });
        for (name, value) in place.as_object().into_iter().flatten() {
            request[name] = value.clone();
        }
        if let Some(erasures) = batch.erasures {
            request["erasures"] = erasures.into();
        }
        match patiently(|| self.api.call(Operation::Apply, &request)).and_then(|done| decode::<Applied>(&done)) {
            Ok(done) if done.already_curated => proposed.clear(),
            Ok(done) if done.error_code == "pending_approval" => report.held_writes += 1,
            Ok(done) => note_skipped(&done.skipped, proposed),
            Err(error) if Failure::from_error(&error).code.as_deref() == Some("pending_approval") => {
                report.held_writes += 1
            }
            Err(error) => return Err(Stop::Failed(error)),
        }
        Ok(())
    }

    /// Without `from`, the cluster leaves out what another curator has done since.
    pub(super) fn read(&self, session: &Session, from: Option<u32>) -> Result<Batch> {
        let request =
            json!({"project": session.project, "session_id": session.session_id, "from": from, "notes": true});
        decode(&patiently(|| self.api.call(Operation::Read, &request))?)
    }
}

fn note_skipped(skipped: &[Skipped], proposed: &mut Vec<Proposed>) {
    // Such a note is stored, but replaces less than the model asked for.
    let unreplaced = skipped.iter().filter(|one| one.list == "supersedes").filter_map(|one| {
        let is_its =
            |added: &&Proposed| added.list == "add" && added.position == one.position && added.skipped.is_none();
        Some(Proposed {
            list: "supersedes",
            position: one.position,
            description: proposed.iter().find(is_its)?.description.clone(),
            skipped: None,
        })
    });
    proposed.extend(unreplaced.collect::<Vec<_>>());
    for operation in proposed.iter_mut().filter(|operation| operation.skipped.is_none()) {
        let refusal = skipped
            .iter()
            .find(|one| one.list == operation.list && one.position == operation.position);
        operation.skipped = refusal.map(|refusal| refusal.reason.clone());
    }
}
