//! Asks the model about one batch, within the budget and within its context.

use anyhow::{Result, anyhow};
use serde_json::{Value, json};
use waggle_formats::model_api::{ApiError, ErrorKind};

use super::batch::Batch;
use super::budget::Budget;
use super::model::{Model, ModelArgs, Question, Reply};
use super::operations::Proposed;
use super::program::{NotSent, TimedOut, UsageLimit};
use super::report::Report;
use super::session::Stop;

/// Requests for one batch while the model's limits are learned.
const ATTEMPTS_MAX: usize = 8;

pub(super) struct Asker<'a> {
    pub(super) model: Model<'a>,
    pub(super) budget: Budget,
    pub(super) repository_instructions: String,
    /// What an application wants kept.
    pub(super) guidance: Option<&'a str>,
}

impl Asker<'_> {
    /// `batch` is shortened to what the model has read.
    pub(super) fn ask(&mut self, batch: &mut Batch, report: &mut Report) -> Result<(Value, Vec<Proposed>), Stop> {
        if batch.is_empty() {
            return Ok((json!({}), Vec::new()));
        }
        self.model.begin_batch();
        let (mut cause, mut last_cost) = (String::new(), 0);
        for _ in 0..ATTEMPTS_MAX {
            let question = self.fitting_question(batch);
            if std::mem::replace(&mut last_cost, self.model.cost_max(&question)) == last_cost {
                break;
            }
            let context;
            (cause, context) = match self.send(&question, report)? {
                Err(error) => match error
                    .downcast_ref::<ApiError>()
                    .map(|api| (api.kind, api.context_tokens))
                {
                    Some((ErrorKind::TooLong, context)) => (error.to_string(), context),
                    Some((ErrorKind::Refused, _)) => return Err(Stop::Failed(error)),
                    _ if error.is::<UsageLimit>() => return Err(Stop::UsageLimit(error)),
                    _ if is_timeout(&error) => return Err(Stop::TimedOut(error)),
                    _ => return Err(Stop::Unreachable(error)),
                },
                Ok(Reply {
                    refusal: Some(refusal), ..
                }) => return Err(unusable(anyhow!("the model refused: {refusal:.300}"))),
                Ok(reply) if reply.is_prompt_cut => (
                    format!("the server read only {} tokens", reply.input_tokens),
                    Some(self.model.note_cut(reply.input_tokens)),
                ),
                // The context ended before the limit of the reply did.
                Ok(reply)
                    if reply.is_truncated
                        && is_context_size(reply.input_tokens.saturating_add(reply.output_tokens)) =>
                {
                    (
                        "no room was left for the reply".to_owned(),
                        Some(self.model.note_cut(reply.input_tokens + reply.output_tokens)),
                    )
                }
                Ok(reply) if reply.is_truncated => {
                    let was_thinking =
                        reply.text.contains("<think>") || (reply.text.len() as u64) < reply.output_tokens.max(1);
                    if was_thinking && self.model.make_room_to_think() {
                        continue;
                    }
                    return Err(Stop::Failed(anyhow!("the reply was cut off; raise --max-reply-tokens")));
                }
                Ok(reply) => return batch.read_reply(&reply.text).map_err(unusable),
            };
            self.model.shrink(&question, context);
        }
        Err(Stop::Failed(anyhow!(
            "even one turn does not fit the model's context, so give it a larger one: {cause}"
        )))
    }

    fn fitting_question(&self, batch: &mut Batch) -> Question {
        let mut repository = if batch.has_page() {
            self.repository_instructions.as_str()
        } else {
            ""
        };
        loop {
            let mut question = batch.to_question(repository);
            if let Some(guidance) = self.guidance {
                question.instructions +=
                    &format!("\nThe application's own rules on what to keep come first:\n{guidance}\n");
            }
            if question.tokens() <= self.model.input_tokens_max || !batch.shrink(&mut repository) {
                return question;
            }
        }
    }

    fn send(&mut self, question: &Question, report: &mut Report) -> Result<Result<Reply>, Stop> {
        let reserved = self.model.cost_max(question);
        if !self.budget.reserve(reserved).map_err(Stop::Failed)? {
            return Err(Stop::Budget);
        }
        let reply = self.model.ask(question);
        let cost = match &reply {
            Ok(reply) => {
                report.input_tokens = report.input_tokens.saturating_add(reply.input_tokens);
                report.output_tokens = report.output_tokens.saturating_add(reply.output_tokens);
                reply.input_tokens.saturating_add(reply.output_tokens)
            }
            Err(error) if error.is::<NotSent>() || error.is::<UsageLimit>() => 0,
            Err(error) => match error.downcast_ref::<ApiError>().map(|api| api.kind) {
                // A wrong key must not use up the day on which somebody mends it.
                Some(ErrorKind::Misconfigured | ErrorKind::RateLimit) => 0,
                Some(_) => question.tokens(),
                None => reserved,
            },
        };
        self.budget.charge(reserved, cost).map_err(Stop::Failed)?;
        Ok(reply)
    }
}

/// The cause below it may quote the conversation.
#[derive(Debug, thiserror::Error)]
#[error("the model's reply cannot be used")]
pub(super) struct UnusableReply;

fn unusable(cause: anyhow::Error) -> Stop {
    Stop::Failed(cause.context(UnusableReply))
}

fn is_timeout(error: &anyhow::Error) -> bool {
    error.is::<TimedOut>()
        || error
            .downcast_ref::<reqwest::Error>()
            .is_some_and(reqwest::Error::is_timeout)
}

fn is_context_size(tokens: u64) -> bool {
    (1_024..1 << 24).contains(&tokens) && tokens.next_power_of_two() - tokens <= 4
}

/// Tries a model on two made-up conversations. Each result is a name, and what was seen or what will not work.
pub fn check_curator(args: &ModelArgs) -> Result<Vec<(&'static str, Result<String, String>)>> {
    let mut asker = Asker {
        model: Model::new(args)?,
        budget: Budget::new(u64::MAX),
        repository_instructions: String::new(),
        guidance: None,
    };
    let turn = |index: u32| {
        let text = match index {
            0 => "From now on, ferry tickets are refundable for nine days.".to_owned(),
            _ => format!("I have opened timetable {index} and am reading through its rows. ").repeat(12),
        };
        json!({"turn_index": index, "role": (["user", "assistant"][index as usize % 2]), "text": text, "observed_at": "2025-01-01", "node_ids": []})
    };
    let mut results = Vec::new();
    for (name, count) in [("short conversation", 1), ("long conversation", 24)] {
        let turns: Vec<Value> = (0..count).map(turn).collect();
        let mut batch =
            serde_json::from_value(json!({"from": 0, "to": count, "earlier": [], "turns": turns, "memories": []}))?;
        let result = match asker.ask(&mut batch, &mut Report::default()) {
            Err(stop @ (Stop::Unreachable(_) | Stop::UsageLimit(_) | Stop::TimedOut(_))) if results.is_empty() => {
                return Ok(vec![(name, Err(stop.to_string()))]);
            }
            Err(stop) => Err(stop.to_string()),
            Ok((request, _)) if request["add"][0].is_null() => {
                Err("it kept nothing of a plainly stated rule; try a larger model".to_owned())
            }
            Ok(_) if batch.to < count => Ok(format!(
                "works in requests of at most {} tokens",
                asker.model.input_tokens_max
            )),
            Ok(_) => Ok("works".to_owned()),
        };
        results.push((name, result));
    }
    Ok(results)
}
