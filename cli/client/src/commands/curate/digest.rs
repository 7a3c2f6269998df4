//! Reads a backlog of coding conversations as one request, with only their prompts and failures. Each note then goes to the server
//! with the conversation that it quotes, and passes the same checks as any other.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_domain::graph::episode::{Activity, ExplainedActivity};

use super::batch::{Batch, Turn};
use super::operations::Proposed;
use super::report::Report;
use super::session::{Curator, Session, Stop};

/// The waiting conversations of one project that make a backlog.
pub(super) const BACKLOG_MIN: usize = 10;
pub(super) const CONVERSATIONS_MAX: usize = 40;
/// A digest takes no further conversation beyond this size.
const BYTES_MAX: usize = 90_000;
/// A longer prompt is mostly pasted material.
const PROMPT_BYTES_MAX: usize = 1_500;
const PROMPT_BYTES_SHOWN: usize = 500;

struct Conversation<'a> {
    session: &'a Session,
    parts: Vec<Batch>,
}

/// Where a turn of the digest is from.
struct Source {
    conversation: usize,
    turn_index: u32,
}

impl Curator<'_> {
    /// Returns a result for each of the first sessions, which are of one project. There is none if the first must be read in full,
    /// because it is no coding conversation or too large for the model.
    pub(super) fn curate_digest(&mut self, sessions: &[&Session], report: &mut Report) -> Vec<Result<(), Stop>> {
        let mut conversations = Vec::new();
        for session in sessions {
            match self.read_episodes(session) {
                Ok(Some(parts)) => conversations.push(Conversation { session, parts }),
                // Reading it in full reports the error.
                Ok(None) | Err(_) => break,
            }
        }
        let (mut digest, sources) = digest_of(&mut conversations);
        let (request, proposed) = match self.asker.ask(&mut digest, report) {
            Ok(answer) => answer,
            Err(Stop::Failed(error) | Stop::TimedOut(error)) => {
                let failed = |_| Err(Stop::Failed(anyhow::anyhow!("{error:#}")));
                return conversations.iter().map(failed).collect();
            }
            Err(stop) => return vec![Err(stop)],
        };
        // The model's context may have taken only the first turns.
        if let Some(unread) = sources.get(digest.turns.len()) {
            conversations.truncate(unread.conversation);
        }
        let mut notes = Vec::from_iter(conversations.iter().map(|_| Vec::new()));
        for one in proposed {
            let mut add = request["add"][one.position].clone();
            if one.skipped.is_some() {
                report.count(sessions[0], vec![one]);
            } else if let Some(source) = add["turn_index"].as_u64().and_then(|at| sources.get(at as usize))
                && let Some(own) = notes.get_mut(source.conversation)
            {
                add["turn_index"] = source.turn_index.into();
                own.push((add, one));
            }
        }
        let all = conversations.iter().zip(notes);
        all.map(|(conversation, notes)| self.store(conversation, notes, report))
            .collect()
    }

    /// `None` unless a coding client recorded it.
    fn read_episodes(&self, session: &Session) -> Result<Option<Vec<Batch>>> {
        let mut parts = Vec::new();
        let mut from = session.from;
        while from < session.turn_count {
            let part = self.read(session, Some(from))?;
            if part.to <= from {
                break;
            }
            if !part.has_page() && !part.is_empty() {
                return Ok(None);
            }
            from = part.to;
            parts.push(part);
        }
        Ok(Some(parts))
    }

    fn store(
        &self,
        conversation: &Conversation<'_>,
        mut notes: Vec<(Value, Proposed)>,
        report: &mut Report,
    ) -> Result<(), Stop> {
        for part in &conversation.parts {
            let own = notes.extract_if(.., |(add, _)| add["turn_index"].as_u64() < Some(part.to.into()));
            let (add, mut proposed): (Vec<Value>, Vec<Proposed>) = own.unzip();
            for (position, one) in proposed.iter_mut().enumerate() {
                one.position = position;
            }
            self.apply(conversation.session, part, json!({"add": add}), &mut proposed, report)?;
            report.show_new_lines(conversation.session, &proposed);
            report.count(conversation.session, proposed);
        }
        Ok(())
    }
}

/// Drops the conversations that do not fit.
fn digest_of(conversations: &mut Vec<Conversation<'_>>) -> (Batch, Vec<Source>) {
    let mut errors = count_errors(conversations);
    let mut digest = Batch::default();
    let mut sources = Vec::new();
    let mut bytes = 0;
    let mut taken = 0;
    while taken < conversations.len() && bytes < BYTES_MAX {
        for part in &conversations[taken].parts {
            digest.add_context_of(part);
            for turn in &part.turns {
                let Some(text) = excerpt(turn, &mut errors) else {
                    continue;
                };
                bytes += text.len();
                let mut shown = turn.clone();
                shown.text = text;
                shown.turn_index = sources.len() as u32;
                digest.turns.push(shown);
                sources.push(Source {
                    conversation: taken,
                    turn_index: turn.turn_index,
                });
            }
        }
        taken += 1;
    }
    conversations.truncate(taken);
    (digest, sources)
}

fn count_errors(conversations: &[Conversation<'_>]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    let parts = conversations.iter().flat_map(|one| &one.parts);
    for turn in parts.flat_map(|part| &part.turns) {
        let commands = Activity::parse(&turn.text).unwrap_or_default().commands;
        for error in commands.into_iter().filter_map(|run| run.error) {
            *counts.entry(error).or_default() += 1;
        }
    }
    counts
}

/// The start of a prompt, or the failures that recurred or got a comment. Each error is shown once, and then leaves `errors`.
fn excerpt(turn: &Turn, errors: &mut BTreeMap<String, usize>) -> Option<String> {
    if turn.role == "user" && turn.text.len() <= PROMPT_BYTES_MAX {
        return Some(turn.text[..turn.text.floor_char_boundary(PROMPT_BYTES_SHOWN)].to_owned());
    }
    let whole = ExplainedActivity::parse(&turn.text).filter(|_| turn.role == "tool")?;
    let mut text = String::new();
    for (position, run) in whole.activity.commands.iter().enumerate() {
        let comment = whole.explanations.get(&position);
        if let Some(error) = &run.error
            && let Some(&times) = errors.get(error)
            && (times > 1 || comment.is_some())
        {
            errors.remove(error);
            let _ = writeln!(text, "failed command: {}\nerror: {error}", run.command);
            text.extend(comment.map(|said| format!("then: {said}\n")));
            text.extend(
                whole
                    .activity
                    .commands
                    .get(position + 1)
                    .map(|next| format!("command: {}\n", next.command)),
            );
            let _ = writeln!(text, "times: {times}");
        }
    }
    (!text.is_empty()).then_some(text)
}
