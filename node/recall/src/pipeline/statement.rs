//! A hit as something that was said at one time, and that a later one may revise.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Confidence, Kind, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_domain::graph::metadata::CallerMetadata;
use waggle_domain::graph::speaker;
use waggle_domain::state::curation::is_from_chat;
use waggle_language::text::cues::is_change;
use waggle_language::text::word_terms;
use waggle_language::values::{Value, values};

use super::exchange;
use super::request::Context;
use crate::index::Hit;
use crate::rank::durability::cosine;

/// A longer reply has some word of change by chance.
pub(super) const REPLY_BYTES_MAX: usize = 240;
/// The part of a long text that is compared: the passage that matches the query.
const PASSAGE_BYTES: usize = 400;

/// Whether a memory asserts something that can become outdated.
pub fn is_statement(memory: &Memory) -> bool {
    !matches!(memory.kind, Kind::Entity | Kind::Question) && memory.confidence != Confidence::Weak
}

/// What a hit says.
pub(super) struct Statement {
    /// The turn that it comes from, or itself.
    pub(super) origin: Item,
    pub(super) at: Millis,
    /// Only a statement after this can revise it. For an undated section, that is when it was imported.
    pub(super) latest: Millis,
    pub(super) score: f32,
    /// Of the memory and of its turn.
    pub(super) vectors: Vec<Vector>,
    pub(super) text: String,
    /// The memory's content; for a turn, the same as `text`.
    pub(super) claim: String,
    /// It is a turn, and not the user's.
    pub(super) is_reply: bool,
    pub(super) is_decision: bool,
    /// It was stored directly.
    pub(super) stored: bool,
    /// It contains no question.
    pub(super) asserts: bool,
    /// Its memories have all ended.
    pub(super) retracted: bool,
    pub(super) is_section: bool,
    /// It was stored, curated or confirmed, and is no section.
    pub(super) is_note: bool,
    speaker: Option<String>,
    metadata: CallerMetadata,
    /// The text is analysed at most once, and only if a comparison needs it.
    terms: OnceCell<BTreeSet<String>>,
    values: OnceCell<Vec<Value>>,
    is_change: OnceCell<bool>,
}

impl Statement {
    pub(super) fn of(cx: &Context<'_>, hit: &Hit) -> Option<Self> {
        let (source, memory) = match hit.item {
            Item::Turn(id) => (Some(exchange::read(cx, id)?), None),
            Item::Memory(id) => {
                let memory = cx.memory(id)?;
                let is_current = memory.state_at(cx.request.now) == State::Current;
                let source = hit.turns.first().and_then(|id| exchange::read(cx, *id));
                // A turn that found a question or a name may still state something.
                if !is_current || !is_statement(&memory) && source.is_none() {
                    return None;
                }
                (source, Some(memory).filter(is_statement))
            }
        };
        let is_users = source.as_ref().is_none_or(|turn| turn.role == Role::User);
        let said = source.as_ref().map_or("", |turn| turn.text.as_str());
        if !is_users && memory.is_none() && said.len() > REPLY_BYTES_MAX {
            return None;
        }
        let speaker = speaker::of(memory.as_ref().map_or(said, |memory| &memory.content)).map(str::to_owned);
        let relevant = source.as_ref().map(|turn| cx.relevant_text(turn)).unwrap_or_default();
        let said = cx.passages.excerpt(&relevant, PASSAGE_BYTES);
        let origin = source.as_ref().map_or(hit.item, |turn| Item::Turn(turn.id));
        let (at, text, asserts) = match &memory {
            Some(memory) if said.contains(speaker::split(&memory.content).1) => (cx.time_of(memory), said, true),
            Some(memory) => {
                let content = cx.passages.excerpt(&memory.content, PASSAGE_BYTES);
                (cx.time_of(memory), format!("{content} {said}"), true)
            }
            None => (source?.observed_at, said.clone(), !said.contains('?')),
        };
        let undated = memory
            .as_ref()
            .filter(|memory| at == Millis(0) && memory.attributes.is_document());
        Some(Self {
            latest: undated.map_or(at, |section| section.recorded_at),
            is_section: memory.as_ref().is_some_and(|memory| memory.attributes.is_document()),
            is_note: memory
                .as_ref()
                .is_some_and(|memory| !is_from_chat(memory) && !memory.attributes.is_document()),
            speaker,
            metadata: memory.as_ref().map(CallerMetadata::of).unwrap_or_default(),
            is_reply: !is_users && memory.is_none(),
            is_decision: memory.as_ref().is_some_and(|memory| memory.kind == Kind::Decision),
            terms: OnceCell::new(),
            values: OnceCell::new(),
            origin,
            at,
            score: hit.score,
            vectors: BTreeSet::from([origin, hit.item])
                .into_iter()
                .filter_map(|item| cx.rows.vector(item))
                .collect(),
            claim: memory
                .as_ref()
                .map_or_else(|| text.clone(), |memory| memory.content.clone()),
            text,
            stored: memory.is_some_and(|memory| memory.confidence == Confidence::Explicit),
            asserts,
            retracted: hit.superseded,
            is_change: OnceCell::new(),
        })
    }

    /// Whether the two are of different speakers or of different records, or are both sections, so that neither revises the other.
    pub(super) fn is_apart_from(&self, other: &Self) -> bool {
        (self.is_section && other.is_section)
            || (!self.is_reply && self.speaker != other.speaker)
            || self.metadata.differs_from(&other.metadata)
    }

    pub(super) fn terms(&self) -> &BTreeSet<String> {
        self.terms.get_or_init(|| word_terms(&self.text))
    }

    pub(super) fn values(&self) -> &[Value] {
        self.values.get_or_init(|| values(&self.text, self.at))
    }

    pub(super) fn is_change(&self) -> bool {
        *self.is_change.get_or_init(|| is_change(&self.text))
    }

    /// The best cosine between the two; 0 without vectors.
    pub(super) fn cosine(&self, other: &Self) -> f32 {
        let pairs = self
            .vectors
            .iter()
            .flat_map(|own| other.vectors.iter().map(move |other| cosine(own, other)));
        pairs.fold(0.0, f32::max)
    }
}
