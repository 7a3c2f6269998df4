//! Shows what came of a match in an episode: the matching passage, the person's corrections, the closing answer, and what
//! amends it elsewhere. A prompt resembles the opening of a conversation, whose first answer was often rejected.

use std::collections::BTreeMap;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::is_extracted;
use waggle_language::dialogue::is_question;
use waggle_language::extract::mask_own_output;
use waggle_language::passage::PassageFinder;

use super::request::Context;
use super::result::{Body, Entry, TurnHit};
use super::stretch::{Exchange, Stretch, Terms};
use super::{episodes, excerpt, exchange, order};
use crate::briefing::is_others_taste;
use crate::index::{Filter, Items};

/// The size for which the following ones are meant. They grow with a larger one.
const USUAL_BYTES: usize = 3_200;
const CLOSING_ANSWER_BYTES: usize = 1_200;
const PASSAGE_BYTES: usize = 700;
const CORRECTION_BYTES: usize = 600;
const PROMPT_BYTES: usize = 300;
/// A line's handle, date and marks.
const OVERHEAD_BYTES: usize = 56;
/// A shorter excerpt says nothing.
const PART_BYTES_MIN: usize = 160;
const NOTE_BYTES_MAX: usize = 400;
/// The TF-IDF cosine from which another conversation has the same subject.
const AMENDMENT_COSINE: f32 = 0.3;
const AMENDMENTS_MAX: usize = 2;
/// Conversations that are read to find those, and the terms by which they are sought.
const COMPARED_MAX: usize = 4;
const SOUGHT_TERMS: usize = 16;
/// The cohesion from which a later note is on the subject.
const NOTE_COHESION: f32 = 0.35;
const NOTES_MAX: usize = 2;

/// Turns of one conversation, and the notes that amend them, in the order of time.
#[derive(Debug)]
pub struct Thread {
    /// The entry that it is shown in place of. Amendments are further threads of the same entry. `None` if only a whole
    /// conversation matched.
    pub entry: Option<Item>,
    /// Their texts may be excerpts.
    pub turns: Vec<TurnHit>,
    /// So may theirs.
    pub notes: Vec<Memory>,
}

/// A match with everything on its subject.
pub(super) struct Outcome {
    pub(super) entry: Option<Item>,
    /// The one that matched, then those of other conversations.
    pub(super) stretches: Vec<Stretch>,
    pub(super) notes: Vec<Memory>,
}

impl Outcome {
    /// `hits` are the memories that match the query.
    pub(super) fn of(cx: &Context<'_>, entry: Option<Item>, stretch: Stretch, hits: &[MemoryId]) -> Self {
        let (amendments, notes) = (amendments(cx, &stretch), notes(cx, &stretch, hits));
        let stretches = std::iter::once(stretch).chain(amendments).collect();
        Self {
            entry,
            stretches,
            notes,
        }
    }

    /// Adds a further match, if it is in one of the stretches. Returns whether it is.
    pub(super) fn absorb(&mut self, turn: &Turn) -> bool {
        let stretch = self.stretches.iter_mut().find(|stretch| stretch.covers(turn));
        stretch
            .map(|stretch| stretch.other_matches.push(turn.clone()))
            .is_some()
    }

    pub(super) fn render(self, cx: &Context<'_>, bytes: usize) -> Vec<Thread> {
        let mut notes = self.notes;
        for note in &mut notes {
            note.content = PassageFinder::default().excerpt(&note.content, NOTE_BYTES_MAX.min(bytes / 6));
        }
        let taken: usize = notes
            .iter()
            .map(|note| note.label.len() + note.content.len() + OVERHEAD_BYTES)
            .sum();
        let (room, mut stretches) = (bytes.saturating_sub(taken), self.stretches);
        // With little room, the latest word on the subject is kept.
        stretches.truncate((room / (3 * (PART_BYTES_MIN + OVERHEAD_BYTES))).max(2));
        let parts_max = room / (PROMPT_BYTES + OVERHEAD_BYTES) / stretches.len();
        let chosen = stretches
            .iter()
            .enumerate()
            .map(|(number, stretch)| choose(cx, number, stretch, parts_max));
        let mut parts: Vec<Part<'_>> = chosen.flatten().collect();
        for part in &mut parts {
            part.bytes_max = part.bytes_max * bytes.max(USUAL_BYTES) / USUAL_BYTES;
        }
        fit(&mut parts, room);
        parts.order_by_key(|part| {
            (
                stretches[part.stretch].turn.observed_at,
                part.stretch,
                part.turn.turn_index,
            )
        });
        let thread = |parts: &[Part<'_>]| Thread {
            entry: self.entry,
            turns: parts.iter().map(|part| shown(cx, part)).collect(),
            notes: Vec::new(),
        };
        let mut threads: Vec<Thread> = parts.chunk_by(|a, b| a.stretch == b.stretch).map(thread).collect();
        for first in threads.iter_mut().filter_map(|thread| thread.turns.first_mut()) {
            first.branch = episodes::branch_of(cx, first.turn.id);
        }
        if let Some(last) = threads.last_mut() {
            last.notes = notes;
        }
        threads
    }
}

/// The best hit among the turns, unless several notes precede it.
pub(super) fn best_turn(entries: &[Entry]) -> Option<&Entry> {
    let mut leading = entries.iter().take(NOTES_MAX + 1);
    leading.find(|entry| matches!(entry.body, Body::Turn(..)))
}

/// The threads for a search: that of the wanted turn, or of the [`best_turn`].
pub(super) fn for_search(cx: &Context<'_>, best: Option<&Entry>, hits: &[MemoryId]) -> Vec<Thread> {
    let best = best.and_then(|entry| match &entry.body {
        Body::Turn(hit, _) => Some((Some(entry.hit.item), hit.turn.id)),
        Body::Memory(_) => None,
    });
    let wanted = cx.request.thread_of.map(|turn| (None, turn)).or(best);
    let outcome = wanted.and_then(|(entry, turn)| Some(Outcome::of(cx, entry, Stretch::around(cx, turn)?, hits)));
    outcome.map_or_else(Vec::new, |outcome| outcome.render(cx, cx.request.thread_bytes))
}

/// Stretches of other conversations on the same subject, latest first. An earlier one may have the rule that the match amends.
fn amendments(cx: &Context<'_>, own: &Stretch) -> Vec<Stretch> {
    let mut filter = Filter {
        items: Items::Turns,
        period: None,
        ..cx.filter.clone()
    };
    // Only the match's own project amends it, so a search of the whole tenant need not rank the conversations of all others.
    if filter.projects.is_none() {
        let key = own.turn.scope.project_key();
        filter.tenant_wide = key.is_empty();
        filter.projects = Some(vec![key]);
    }
    let terms = own.subject.leading(SOUGHT_TERMS);
    let (hits, _) = cx
        .source
        .index
        .read()
        .conversations(&terms, &filter, cx.rows.permissions(), COMPARED_MAX + 1);
    let is_other = |turn: &Turn| {
        let is_readers = cx.is_for_prompt() && turn.scope.session_id == cx.request.scope.session_id;
        !own.is_in_conversation_of(turn) && !is_readers && turn.scope.project_key() == own.turn.scope.project_key()
    };
    let matching = hits.into_iter().filter(|hit| 3 * hit.terms >= terms.len());
    let mut turns: Vec<Turn> = matching
        .filter_map(|hit| cx.rows.turn_row(hit.turn))
        .filter(is_other)
        .collect();
    turns.order_by_key(|turn| std::cmp::Reverse(turn.observed_at));
    turns
        .iter()
        .filter_map(|turn| Stretch::around(cx, turn.id))
        .filter(|other| other.subject.cosine(&own.subject) >= AMENDMENT_COSINE)
        .take(AMENDMENTS_MAX)
        .collect()
}

/// What has replaced or corrected a memory from the stretch, and later notes on its subject.
fn notes(cx: &Context<'_>, stretch: &Stretch, hits: &[MemoryId]) -> Vec<Memory> {
    let is_current = |memory: &Memory| memory.state_at(cx.request.now) == State::Current;
    let ended_at = stretch.turns().map(|turn| turn.observed_at).max();
    let revisions = stretch.turns().flat_map(|turn| &turn.memories).filter_map(|id| {
        let edited = cx
            .memory(*id)
            .filter(|memory| memory.text_version > 1 && is_current(memory));
        edited.or_else(|| order::successors(cx, *id).find(is_current))
    });
    let later = hits.iter().filter_map(|id| cx.memory(*id)).filter(|memory| {
        !is_extracted(memory)
            && is_current(memory)
            && Some(cx.time_of(memory)) > ended_at
            && Terms::of(cx, &memory.content, stretch.turn.id).cohesion(&stretch.subject) >= NOTE_COHESION
    });
    let is_for_reader = |memory: &Memory| cx.is_in_scope(memory) && !is_others_taste(cx.rows, cx.request, memory);
    let found = revisions.chain(later).filter(is_for_reader);
    let by_time: BTreeMap<_, Memory> = found.map(|memory| ((cx.time_of(&memory), memory.id), memory)).collect();
    let older = by_time.len().saturating_sub(NOTES_MAX);
    by_time.into_values().skip(older).collect()
}

struct Part<'s> {
    stretch: usize,
    turn: &'s Turn,
    bytes_max: usize,
    /// Otherwise it is shown only if room is left.
    is_needed: bool,
    /// It is cut to the passage that matches.
    is_match: bool,
}

/// The parts of one stretch, as they are chosen.
struct Choice<'s> {
    number: usize,
    stretch: &'s Stretch,
    parts: Vec<Part<'s>>,
}

impl<'s> Choice<'s> {
    fn add(&mut self, turn: &'s Turn, bytes_max: usize, is_needed: bool) -> &mut Part<'s> {
        let at = self
            .parts
            .iter()
            .position(|part| part.turn.id == turn.id)
            .unwrap_or_else(|| {
                self.parts.push(Part {
                    stretch: self.number,
                    turn,
                    bytes_max,
                    is_needed,
                    is_match: false,
                });
                self.parts.len() - 1
            });
        let part = &mut self.parts[at];
        (part.bytes_max, part.is_needed) = (part.bytes_max.max(bytes_max), part.is_needed || is_needed);
        part
    }

    /// An answer of the exchange at a position, and in any case the reaction to it.
    fn add_answer(&mut self, position: usize, answer: &'s Turn, bytes_max: usize, is_needed: bool) -> &mut Part<'s> {
        if let Some(reaction) = self.stretch.reaction_to(position) {
            let is_on_subject = self
                .stretch
                .exchanges
                .get(position + 1)
                .is_some_and(|next| next.is_on_subject);
            self.add(
                reaction,
                if is_on_subject { CORRECTION_BYTES } else { PROMPT_BYTES },
                true,
            );
        }
        self.add(answer, bytes_max, is_needed)
    }

    /// A prompt that matches comes with its answer. If others followed, only a question needs that one.
    fn add_match(&mut self, turn: &'s Turn, is_asked: bool) {
        let exchanges = &self.stretch.exchanges;
        let begins_before = |one: &Exchange| {
            one.prompts
                .first()
                .is_none_or(|first| first.turn_index <= turn.turn_index)
        };
        let position = exchanges.iter().rposition(begins_before).unwrap_or(0);
        let is_prompt = matches!(turn.role, Role::User | Role::System);
        if let Some(answer) = if is_prompt {
            exchanges[position].answer()
        } else {
            Some(turn)
        } {
            self.add_answer(position, answer, PASSAGE_BYTES, is_asked || !is_prompt)
                .is_match = true;
        }
        match exchanges[position].prompts.first() {
            _ if is_prompt && position > 0 => self.add(turn, CORRECTION_BYTES, true).is_match = true,
            _ if is_prompt => self.add(turn, PROMPT_BYTES, true).is_match = true,
            Some(prompt) => _ = self.add(prompt, PROMPT_BYTES, true),
            None => {}
        }
    }
}

/// The matches, the closing answer, and the person's other prompts on the subject, latest first.
fn choose<'s>(cx: &Context<'_>, number: usize, stretch: &'s Stretch, parts_max: usize) -> Vec<Part<'s>> {
    let mut choice = Choice {
        number,
        stretch,
        parts: Vec::new(),
    };
    // An amendment has no match, and counts from its start.
    let first = if number == 0 { stretch.matched } else { 0 };
    for turn in (number == 0)
        .then_some(&stretch.turn)
        .into_iter()
        .chain(&stretch.other_matches)
    {
        choice.add_match(turn, is_question(&cx.request.query));
    }
    let exchanges = stretch
        .exchanges
        .iter()
        .enumerate()
        .rev()
        .filter(|(_, exchange)| exchange.is_on_subject);
    let mut answers = exchanges
        .clone()
        .filter_map(|(position, exchange)| Some((position, exchange.answer()?)));
    if let Some((position, closing)) = answers.next().filter(|(position, _)| *position >= first) {
        choice.add_answer(position, closing, CLOSING_ANSWER_BYTES, true);
    }
    for (position, exchange) in exchanges {
        for prompt in exchange.prompts.iter().rev() {
            let has_room = choice.parts.iter().filter(|part| part.is_needed).count() < parts_max;
            if number > 0 || prompt.id != stretch.turn.id || stretch.exchanges.len() == 1 {
                choice.add(prompt, CORRECTION_BYTES, position >= first && has_room);
            }
        }
    }
    choice.parts
}

/// Shrinks the needed parts alike until they fit, and keeps as many of the others as there is room for.
fn fit(parts: &mut Vec<Part<'_>>, room: usize) {
    let size = |part: &Part<'_>| part.turn.text.len().min(part.bytes_max) + OVERHEAD_BYTES;
    let needed = |parts: &[Part<'_>]| parts.iter().filter(|part| part.is_needed).map(size).sum::<usize>();
    while needed(parts) > room && parts.iter().any(|part| part.bytes_max > PART_BYTES_MIN / 2) {
        parts
            .iter_mut()
            .for_each(|part| part.bytes_max = (part.bytes_max * 15 / 16).max(PART_BYTES_MIN / 2));
    }
    let mut left = room.saturating_sub(needed(parts));
    parts.retain_mut(|part| {
        if part.is_needed {
            return true;
        }
        part.bytes_max = part.bytes_max.min(left.saturating_sub(OVERHEAD_BYTES));
        let fits = part.bytes_max >= PART_BYTES_MIN.min(part.turn.text.len());
        left -= if fits { size(part).min(left) } else { 0 };
        fits
    });
}

fn shown(cx: &Context<'_>, part: &Part<'_>) -> TurnHit {
    let mut hit = exchange::context(cx, part.turn.clone());
    hit.turn.text = mask_own_output(&hit.turn.text).into_owned();
    let (text, bytes_max) = (&hit.turn.text, part.bytes_max);
    if text.len() <= bytes_max {
        return hit;
    }
    if part.is_match {
        excerpt::cut_turn(cx, &mut hit, bytes_max);
        return hit;
    }
    let outside_code = text.split("```").step_by(2).collect::<Vec<_>>().join(" … ");
    let prose = outside_code.split_whitespace().collect::<Vec<_>>().join(" ");
    let excerpt = if hit.turn.role == Role::Assistant || prose.len() <= bytes_max {
        cx.passages.excerpt(&prose, bytes_max)
    } else {
        // A person writes before or after what they paste.
        let tail = &prose[prose.ceil_char_boundary(prose.len() - bytes_max / 3)..];
        PassageFinder::default().excerpt(&prose, bytes_max - tail.len()) + tail
    };
    hit.cut_to(excerpt);
    hit
}
