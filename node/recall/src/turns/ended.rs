//! The parts of a turn that say what has been retired, replaced or corrected since.

use std::ops::Range;

use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Provenance;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::{is_extracted, is_from_chat, is_only_curated};
use waggle_domain::state::tables::Form;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::correction::Correction;
use waggle_language::fragment::sentences;
use waggle_language::read::{StatementInput, read_statement};
use waggle_language::text::cues::informative_terms;

/// Memories of one turn, and evidence records of one memory, that are examined.
const PARTS_MAX: usize = 32;
/// Successors of one memory that are followed.
const REWORDINGS_MAX: usize = 8;
/// Reading sentences is costly, and a direct answer comes first.
const QUOTING_BYTES_MAX: usize = 300;

/// Judges turns as of one moment.
#[derive(Clone, Copy)]
pub struct Ended<'a> {
    pub rows: TenantRows<'a>,
    pub at: Millis,
}

impl Ended<'_> {
    /// Whether a turn that is shown whole needs a mark.
    pub fn is_in(self, turn: &Turn) -> bool {
        if !self.passages(turn, &self.memories(turn)).is_empty() {
            return true;
        }
        if turn.role != Role::Assistant {
            return false;
        }
        let first = super::exchange(self.rows, turn).into_iter().next();
        let prompt = first.and_then(|first| super::read(self.rows, first.id));
        let repeats = |prompt: Turn| !self.repetitions(&prompt, &self.memories(&prompt), turn).is_empty();
        prompt.is_some_and(repeats) || !self.quotations(turn).is_empty()
    }

    /// Whether a part of a chat's turn has ended, as its own memories or those of the turn before it show. A search shows such a
    /// turn whole, because questions about the past need it.
    pub fn is_in_part_of(self, turn: &Turn) -> bool {
        let project = turn.scope.project_key();
        if CODING_CLIENTS.contains(&turn.scope.agent_id.as_str()) {
            return false;
        }
        let has_ended = |turn: &Turn| self.memories(turn).iter().any(|memory| self.has_ended(turn, memory));
        if has_ended(turn) {
            return true;
        }
        let before = turn.turn_index.checked_sub(1).filter(|_| turn.role == Role::Assistant);
        let before = before.and_then(|index| self.rows.turn_at(&project, &turn.scope.session_id, index));
        let prompt = before.and_then(|id| self.rows.turn_row(id)).filter(has_ended);
        let prompt = prompt.and_then(|prompt| super::read(self.rows, prompt.id));
        prompt.is_some_and(|prompt| !self.repetitions(&prompt, &self.memories(&prompt), turn).is_empty())
    }

    fn memories(self, turn: &Turn) -> Vec<Memory> {
        let ids = turn.memories.iter().take(PARTS_MAX);
        ids.filter_map(|id| self.rows.memory(*id)).collect()
    }

    /// Whether what a memory took from a turn no longer holds.
    pub(crate) fn has_ended(self, turn: &Turn, memory: &Memory) -> bool {
        let continuation = self.rows.line(memory).continuation();
        let memory = continuation.as_ref().unwrap_or(memory);
        if memory.state_at(self.at) == State::Closed {
            return !self.is_restated(turn, memory);
        }
        self.is_corrected(turn, memory)
    }

    /// Whether a curator has closed a memory only to say the same in its own words, and those words still hold.
    fn is_restated(self, turn: &Turn, closed: &Memory) -> bool {
        if closed.superseded_by.is_none() {
            return self.has_note_on_its_passage(turn, closed);
        }
        let mut earlier = closed.clone();
        for _ in 0..REWORDINGS_MAX {
            let Some(later) = earlier.superseded_by.and_then(|id| self.rows.resolved(id)) else {
                return false;
            };
            let cites_turn = later.attributes.has(Provenance::Curated) && turn.memories.contains(&later.id);
            if !cites_turn && !self.rows.is_rewording(later.id, earlier.id) {
                return false;
            }
            if self.holds(turn, &later) {
                return true;
            }
            earlier = later;
        }
        false
    }

    /// A curator may also retire what the rules have extracted, and write its note beside it.
    fn has_note_on_its_passage(self, turn: &Turn, retired: &Memory) -> bool {
        if !is_from_chat(retired) || self.rows.was_dismissed(retired) {
            return false;
        }
        let passages = self.source_ranges(turn, retired);
        let overlaps = |cited: &Range<usize>| {
            passages
                .iter()
                .any(|own| own.start < cited.end && cited.start < own.end)
        };
        self.memories(turn).iter().any(|note| {
            note.attributes.has(Provenance::Curated)
                && self.source_ranges(turn, note).iter().any(overlaps)
                && (self.holds(turn, note) || (note.superseded_by.is_some() && self.is_restated(turn, note)))
        })
    }

    fn holds(self, turn: &Turn, memory: &Memory) -> bool {
        let continuation = self.rows.line(memory).continuation();
        let memory = continuation.as_ref().unwrap_or(memory);
        memory.state_at(self.at) != State::Closed && !self.is_corrected(turn, memory)
    }

    /// Whether an edit has given a memory another value than the one that it took from a turn.
    fn is_corrected(self, turn: &Turn, memory: &Memory) -> bool {
        if is_only_curated(memory) || is_extracted(memory) || !has_changed_value(self.rows, memory) {
            return false;
        }
        self.rows.evidence_of(memory, PARTS_MAX).iter().any(|(_, evidence)| {
            evidence.turn.as_ref().is_some_and(|span| span.turn == turn.id)
                && Correction::of(&evidence.text, &memory.content, evidence.observed_at).is_some()
        })
    }

    /// The parts of a turn on which a memory rests.
    pub(crate) fn source_ranges(self, turn: &Turn, memory: &Memory) -> Vec<Range<usize>> {
        let evidence = self.rows.evidence_of(memory, PARTS_MAX);
        let spans = evidence.into_iter().filter_map(|(_, evidence)| evidence.turn);
        let own = spans.filter(|span| span.turn == turn.id);
        own.map(|span| span.start as usize..span.end as usize).collect()
    }

    /// The parts on which the ended ones among a turn's memories rest.
    pub(crate) fn passages(self, turn: &Turn, memories: &[Memory]) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        for memory in memories {
            if self.has_ended(turn, memory) {
                ranges.extend(self.source_ranges(turn, memory));
            }
        }
        ranges
    }

    /// The sentences of an answer that have half of the words of such a passage of its prompt, as a confirmation does.
    pub(crate) fn repetitions(self, prompt: &Turn, memories: &[Memory], answer: &Turn) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        for rule in self.passages(prompt, memories) {
            let terms = informative_terms(prompt.text.get(rule).unwrap_or_default());
            for sentence in sentences(&answer.text) {
                let shared = informative_terms(&answer.text[sentence.clone()])
                    .intersection(&terms)
                    .count();
                if shared > 1 && 2 * shared >= terms.len() {
                    ranges.push(sentence);
                }
            }
        }
        ranges
    }

    /// The first sentences of an answer that say exactly what an ended memory of its project said, as when an agent cites a rule.
    pub(crate) fn quotations(self, answer: &Turn) -> Vec<Range<usize>> {
        let project = answer.scope.project_key();
        if self
            .rows
            .project(&project)
            .is_none_or(|project| project.counters.memories_closed == 0)
        {
            return Vec::new();
        }
        let start = &answer.text[..answer.text.floor_char_boundary(QUOTING_BYTES_MAX)];
        let mut ranges = sentences(start);
        ranges.retain(|sentence| {
            let statement = read_statement(&StatementInput {
                label: "",
                content: without_markdown(&start[sentence.clone()]),
                kind: Kind::Fact,
                author: &answer.author.0,
                observed_at: answer.observed_at,
            });
            let Some(form) = statement.canonical else { return false };
            let newest = self
                .rows
                .newest_with_fingerprint(&project, Form::Canonical, form, 1, |_| true);
            newest.iter().any(|memory| self.has_ended(answer, memory))
        });
        ranges
    }
}

/// Whether an edit has given a memory another value. A note may have had other words than its turn from the start.
pub fn has_changed_value(rows: TenantRows<'_>, memory: &Memory) -> bool {
    if memory.text_version <= 1 {
        return false;
    }
    let versions = rows.versions(memory.id, PARTS_MAX);
    // A peer or an export may bring the memory without them.
    versions.is_empty()
        || versions
            .iter()
            .any(|earlier| Correction::of(&earlier.content, &memory.content, memory.valid_from).is_some())
}

/// A sentence without the marks of a list item, a block quote or emphasis around it.
fn without_markdown(sentence: &str) -> &str {
    let mut rest = sentence;
    // Without the space, a hyphen may be a minus sign.
    while let Some(("-" | "*" | "+" | "•" | ">", item)) = rest.split_once(' ') {
        rest = item.trim_start();
    }
    rest.trim_matches('*')
}
