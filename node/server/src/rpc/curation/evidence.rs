//! Finds a curator's quote in its turn, and decides what the quote can support. The model read text that anybody may have
//! planted, so its word on who said what counts for nothing.

use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{NewEvidence, NewSpan};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::deleted::deleted_spans;
use waggle_language::extract::secrets::find_secrets;
use waggle_language::overlap::{is_worded_from, reverses};
use waggle_language::quotation::{borrows, copies, is_mostly_kept, typed, unquoted};
use waggle_language::text::cues::informative_terms;
use waggle_recall::episode::is_of_episode;

use crate::plan;

/// A shorter quote proves nothing, unless it is a whole line.
const QUOTE_BYTES_MIN: usize = 8;
/// Of a longer text, this much of each end is compared. The model saw less.
const END_BYTES: usize = 4_000;

/// Whose words a text is, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Authority {
    /// Tool output, a quotation or a program's prompt.
    Output,
    /// The assistant's words, or a long document in a prompt.
    Reported,
    /// Words that a user typed. Only these support a rule or a preference.
    Typed,
}

/// The turns that one call covers.
pub(super) struct Sources<'a> {
    pub(super) rows: TenantRows<'a>,
    /// Without their texts.
    pub(super) turns: Vec<Turn>,
    pub(super) are_episodes: bool,
    typed: String,
    /// Errors, quotations and programs' prompts.
    foreign: String,
    /// Of files and branches.
    names: String,
    /// Answers, commands and long documents.
    reported: String,
}

pub(super) struct Quote {
    pub(super) turn: Turn,
    pub(super) evidence: NewEvidence,
    pub(super) authority: Authority,
}

impl Quote {
    /// Typed words have no say on a rule about something else. A model often quotes the new choice, and the message names the old beside it.
    pub(super) fn authority_on(&self, note: &str) -> Authority {
        let mut said = self.evidence.text.clone();
        if self.turn.role == Role::User {
            said = format!("{said}\n{}", typed(&self.turn.text));
        }
        let is_related = !informative_terms(note).is_disjoint(&informative_terms(&said))
            || is_worded_from(note, &self.evidence.text);
        self.authority.min(if is_related {
            Authority::Typed
        } else {
            Authority::Reported
        })
    }

    /// Whether a note has the wording of the cited message's own speaker, or of the notes that it rewords.
    pub(super) fn has_wording_of(&self, note: &str, inherited: &str) -> bool {
        let mut own = inherited.to_owned();
        match self.turn.role {
            Role::User => append(&mut own, &typed(&self.turn.text)),
            _ => append(&mut own, &self.turn.text),
        }
        // The quote may be from the middle of a long message.
        is_worded_from(note, &format!("{own}{}", self.evidence.text)) && !reverses(note, &self.turn.text)
    }
}

impl<'a> Sources<'a> {
    pub(super) fn new(rows: TenantRows<'a>, turns: Vec<Turn>) -> Self {
        let are_episodes = turns.iter().any(|turn| is_of_episode(rows, turn));
        let [mut own, mut foreign, mut names, mut reported] = <[String; 4]>::default();
        for turn in turns
            .iter()
            .filter(|_| are_episodes)
            .filter_map(|turn| rows.turn(turn.id))
        {
            if turn.role == Role::User {
                let prose = unquoted(&turn.text);
                let quoted = turn
                    .text
                    .bytes()
                    .zip(prose.bytes())
                    .map(|(byte, kept)| if byte == kept { b'\n' } else { byte });
                append(&mut foreign, &String::from_utf8_lossy(&quoted.collect::<Vec<u8>>()));
                append(&mut own, &typed(&turn.text));
                append(&mut reported, &prose);
            } else if let Some(activity) = Activity::parse(&turn.text).filter(|_| turn.role == Role::Tool) {
                let errors = activity.commands.iter().filter_map(|run| run.error.as_ref());
                errors.for_each(|error| append(&mut foreign, error));
                activity
                    .edited
                    .iter()
                    .chain([&activity.branch])
                    .for_each(|name| append(&mut names, name));
                activity
                    .commands
                    .iter()
                    .for_each(|run| append(&mut reported, &run.command));
            } else if turn.role == Role::System {
                append(&mut foreign, &turn.text);
            } else {
                append(&mut reported, &unquoted(&turn.text));
            }
        }
        Self {
            rows,
            turns,
            are_episodes,
            typed: own,
            foreign,
            names,
            reported,
        }
    }

    pub(super) fn find(&self, turn_index: u32, quote: &str) -> Result<Quote, &'static str> {
        let quote = quote.trim();
        let position = self.turns.iter().position(|turn| turn.turn_index == turn_index);
        let turn = position
            .and_then(|at| self.rows.turn(self.turns[at].id))
            .ok_or("it names none of these turns")?;
        let start = turn.text.find(quote).ok_or("its quote is not in that turn")?;
        let end = start + quote.len();
        if quote.is_empty() || (quote.len() < QUOTE_BYTES_MIN && turn.text.lines().all(|line| line.trim() != quote)) {
            return Err("its quote is too short");
        }
        let overlaps = |(from, to): (usize, usize)| from < end && start < to;
        if find_secrets(&turn.text)
            .iter()
            .any(|secret| overlaps((secret.start, secret.end)))
        {
            return Err("it contains a secret");
        }
        if deleted_spans(self.rows, &turn).into_iter().any(overlaps) {
            return Err("it was deleted");
        }
        let is_mostly_in = |masked: String| is_mostly_kept(&masked, start..end);
        let authority = match turn.role {
            Role::User if is_mostly_in(typed(&turn.text)) => Authority::Typed,
            Role::User if is_mostly_in(unquoted(&turn.text)) => Authority::Reported,
            Role::Assistant => Authority::Reported,
            Role::User | Role::Tool | Role::System => Authority::Output,
        };
        let number = |offset: usize| u32::try_from(offset).unwrap_or(u32::MAX);
        let evidence = NewEvidence {
            id: plan::new_evidence_id(),
            span: position.map(|at| NewSpan {
                turn: number(at),
                start: number(start),
                end: number(end),
            }),
            text: quote.to_owned(),
            observed_at: Some(turn.observed_at),
        };
        Ok(Quote {
            turn,
            evidence,
            authority,
        })
    }

    /// The authority of a note's wording, whatever harmless passage it quotes. `inherited` has the rules that it rewords.
    pub(super) fn authority_of(&self, content: &str, inherited: &str) -> Authority {
        let own = format!("{}{inherited}", self.typed);
        let untrusted = format!("{}{}", self.foreign, self.names);
        // An answer that repeats an error does not make it the agent's finding.
        let is_copy = copies(content, &self.typed, inherited, &self.foreign);
        if !self.are_episodes || (!is_copy && !borrows(content, &own, &untrusted)) {
            Authority::Typed
        } else if is_copy || borrows(content, &(own + &self.reported), &untrusted) {
            Authority::Output
        } else {
            Authority::Reported
        }
    }
}

fn append(all: &mut String, text: &str) {
    let head = text.floor_char_boundary(END_BYTES);
    let tail = text.floor_char_boundary(text.len().saturating_sub(END_BYTES)).max(head);
    let ends = [&text[..head], &text[tail..]].concat();
    all.extend(
        ends.lines()
            .filter(|line| !line.is_empty())
            .flat_map(|line| [line, "\n"]),
    );
}
