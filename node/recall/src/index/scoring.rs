//! Scores the candidates of a search, decides whether any of them matches, and folds turns into their memories.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::graph::attributes::Provenance;
use waggle_language::text::QueryTerms;

use super::TenantIndex;
use super::columns::flag;
use super::filter::Compiled;
use super::meaning::Pool;
use super::query::{Hit, IndexQuery};
use super::ranking::{Overall, Place};
use super::scratch::Scratch;
use crate::lexical::bit;
use crate::rank::score::{Signals, Similarity, score};

/// Terms of a document whose vector reflects each of them.
const SHORT_TERMS_MAX: u16 = 24;
/// Candidates that are returned when nothing matches.
pub(super) const CLOSEST_MAX: usize = 8;
/// A result is weak unless one of its first hits is strong.
pub(super) const JUDGED_HITS: usize = 5;
const IDF_WEIGHT: f32 = 0.3;
const STRONG: f32 = 0.55;
/// Where all of a scope is on the query's subject, centring leaves no hit a high score.
const STRONG_COSINE: f32 = 0.55;

/// Scores one segment.
pub(super) struct Scorer<'a> {
    pub(super) index: &'a TenantIndex,
    pub(super) query: &'a IndexQuery<'a>,
    pub(super) terms: &'a QueryTerms,
    pub(super) filter: &'a Compiled,
    pub(super) scratch: &'a Scratch,
    pub(super) pool: &'a Pool,
}

#[derive(Clone, Copy)]
struct Scored {
    slot: u32,
    cosine: Option<f32>,
    score: f32,
    /// Its score before it was merged with its turns.
    own_score: f32,
    superseded: bool,
}

impl<'a> Scorer<'a> {
    pub(super) fn named_speakers(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let (index, words) = (self.index, self.terms.terms.iter().filter(|term| term.form.is_word()));
        let numbers = words.flat_map(|term| index.speakers.named(&term.text));
        numbers.map(|speaker| index.names.speakers.name(speaker))
    }

    pub(super) fn best_said(&self) -> f32 {
        self.best_words_by_conversation().into_values().fold(0.0, f32::max)
    }

    /// A few words that were cut out of a turn match better than the turn does, but say nothing more about its conversation.
    fn best_words_by_conversation(&self) -> BTreeMap<(u32, u32), f32> {
        let mut all = BTreeMap::new();
        for (slot, _) in self.candidates() {
            let words = self.scratch.words[slot];
            if words > 0.0
                && let Some(conversation) = self.conversation(slot)
                && !self.is_part_of_a_turn(slot)
            {
                let best = all.entry(conversation).or_insert(words);
                *best = words.max(*best);
            }
        }
        all
    }

    /// A few plain words in common are no match where the vectors disagree: "which shampoo should I use" and "We use
    /// PostgreSQL". They are where there is no vector to trust, and so is an identifier. `known` says which terms occur.
    pub(super) fn anything_matches(&self, known: &[bool]) -> bool {
        let (columns, tuning) = (&self.index.columns, self.query.tuning);
        let occurring = || {
            self.terms
                .terms
                .iter()
                .zip(known)
                .filter(|(_, known)| **known)
                .map(|(term, _)| term)
        };
        let is_plain = |term: &str| {
            term.trim_start_matches('=')
                .bytes()
                .all(|byte| byte.is_ascii_alphabetic())
        };
        occurring().any(|term| !is_plain(&term.text))
            || 2 * occurring().filter(|term| term.form.is_word()).count() > self.terms.words
            || self.candidates().any(|(slot, cosine)| {
                let words = self.scratch.words[slot];
                let is_short = columns.length[slot] <= SHORT_TERMS_MAX && columns.flags[slot] & flag::LONG == 0;
                cosine.is_some_and(|cosine| cosine >= tuning.meaning_floor)
                    || words >= tuning.words_floor
                    || words > 0.0 && !(is_short && cosine.is_some())
            })
    }

    /// Best first. `judged` gets the first few, each with whether it is strong.
    pub(super) fn hits(
        &self,
        overall: Overall<'_>,
        idf_share: f32,
        judged: &mut Vec<(Place, bool)>,
    ) -> Vec<(Place, Hit)> {
        let tuning = self.query.tuning;
        let floor = tuning.centred_floor.max(tuning.centred_share * overall.best_meaning);
        let scored = self.scored(overall, |signals, cosine| {
            let related = signals.own.meaning + tuning.question_weight * signals.question_words;
            signals.own.words > 0.0
                || cosine.is_some_and(|cosine| cosine >= tuning.meaning_floor)
                || self.pool.is_centred && related >= floor
        });
        let is_strong = |one: &Scored| {
            self.similarity(one.slot as usize).combined(tuning) + IDF_WEIGHT * idf_share >= STRONG
                || one.cosine.is_some_and(|cosine| cosine >= STRONG_COSINE)
        };
        // A few words that were cut out of a turn resemble many a question by chance.
        let leading = scored.iter().filter(|one| !self.is_part_of_a_turn(one.slot as usize));
        for one in leading.take(JUDGED_HITS) {
            // The pipeline judges a section, because that takes its text.
            let is_section = self.index.has_section_in(one.slot as usize);
            judged.push((self.place(one), is_strong(one) && !is_section));
        }
        self.merge(scored, self.query.limit)
    }

    /// Whether it was extracted from a turn that passes the filter.
    fn is_part_of_a_turn(&self, slot: usize) -> bool {
        let (index, columns) = (self.index, &self.index.columns);
        let mut turns = columns
            .source_turns(slot)
            .iter()
            .filter_map(|turn| index.slot_of(Item::Turn(*turn)));
        !self.is_stored(slot)
            && turns.any(|turn| bit(&self.scratch.passes, turn))
            && index
                .names
                .tags
                .find(Provenance::Extracted.tag())
                .is_some_and(|tag| columns.tags(slot).contains(&tag))
    }

    /// By similarity alone: the other terms of a score would outweigh it here.
    pub(super) fn closest(&self, overall: Overall<'_>) -> Vec<(Place, Hit)> {
        let mut scored = self.scored(overall, |_, _| true);
        for one in &mut scored {
            one.score = self.similarity(one.slot as usize).combined(self.query.tuning);
            one.own_score = one.score;
        }
        scored.sort_unstable_by(|a, b| self.order(a, b));
        self.merge(scored, CLOSEST_MAX)
    }

    fn candidates(&self) -> impl Iterator<Item = (usize, Option<f32>)> {
        let slots = self.pool.slots.iter().map(|slot| *slot as usize);
        slots.zip(self.pool.cosines.iter().copied())
    }

    fn meaning(&self, slot: usize) -> Option<f32> {
        self.scratch.meaning(slot)
    }

    fn similarity(&self, slot: usize) -> Similarity {
        Similarity::new(self.meaning(slot), self.scratch.words[slot], self.query.tuning)
    }

    fn is_stored(&self, slot: usize) -> bool {
        let columns = &self.index.columns;
        !columns.is_turn(slot) && columns.confidence[slot] == Confidence::Explicit
    }

    /// The project and session in which something was said.
    fn conversation(&self, slot: usize) -> Option<(u32, u32)> {
        let columns = &self.index.columns;
        (columns.session[slot] != 0 && !self.is_stored(slot)).then(|| (columns.project[slot], columns.session[slot]))
    }

    /// The candidates that `is_hit` accepts, best first.
    fn scored(&self, overall: Overall<'_>, is_hit: impl Fn(&Signals, Option<f32>) -> bool) -> Vec<Scored> {
        let (index, columns, query) = (self.index, &self.index.columns, self.query);
        let ordering = query.tuning.for_ordering(self.terms.words);
        let best_words = self.best_words_by_conversation();
        let named = overall.speaker.and_then(|name| index.names.speakers.find(name));
        let session = index.names.sessions.find(query.prefer.session).filter(|n| *n != 0);
        let agent = index.names.agents.find(query.prefer.agent_key).filter(|n| *n != 0);
        let analysis = &self.terms.analysis;
        let asks =
            (flag::SAYS_WHEN * u16::from(analysis.asks_when)) | (flag::SAYS_NUMBER * u16::from(analysis.asks_number));

        // What a coding agent found out matters as much as what it was asked.
        let coding: Vec<u32> = index.coding_agents().collect();

        let mut scored = Vec::with_capacity(self.pool.slots.len());
        for (slot, cosine) in self.candidates() {
            let (own, flags) = (self.similarity(slot), columns.flags[slot]);
            let [_, previous, ..] = index.around(slot, &self.scratch.passes);
            // A reply shares its hit with the question anyway, and the words of a long turn need not be those of its question.
            let asks_briefly = |before: &u32| {
                columns.flags[*before as usize] & (flag::ENDS_WITH_QUESTION | flag::LONG) == flag::ENDS_WITH_QUESTION
            };
            let question = previous.filter(asks_briefly).filter(|_| flags & flag::SECONDARY == 0);
            let conversation_words = match self.conversation(slot) {
                Some(conversation) => best_words.get(&conversation).copied().unwrap_or(0.0),
                None => overall.best_said.max(own.words),
            };
            let signals = Signals {
                own,
                conversation_words,
                question_words: question.map_or(0.0, |before| self.scratch.words[before as usize]),
                named: named.is_some_and(|speaker| self.is_by(slot, speaker)),
                answers: asks & flags != 0,
                same_polarity: analysis.negated && flags & flag::NEGATED != 0,
                same_session: session == Some(columns.session[slot]),
                same_agent: agent == Some(columns.agent[slot]),
                stored: self.is_stored(slot),
                secondary: overall.prefers_user
                    && flags & flag::SECONDARY != 0
                    && !(columns.is_turn(slot) && coding.contains(&columns.agent[slot])),
                confidence: columns.confidence[slot],
                at: columns.stated_at(slot),
            };
            let is_left_out = !query.tuning.finds_fragments
                && [Kind::Question, Kind::Entity]
                    .map(Kind::number)
                    .contains(&columns.kind[slot])
                && self.is_part_of_a_turn(slot);
            if !is_left_out && is_hit(&signals, cosine) {
                let score = score(&signals, query.now, &ordering);
                scored.push(Scored {
                    slot: slot as u32,
                    cosine,
                    score,
                    own_score: score,
                    superseded: self.is_superseded(slot),
                });
            }
        }
        scored.sort_unstable_by(|a, b| self.order(a, b));
        scored
    }

    fn place(&self, one: &Scored) -> Place {
        Place {
            superseded: one.superseded,
            score: one.score,
            own_score: one.own_score,
            age: self.index.columns.age(one.slot),
        }
    }

    /// The order of [`Place`]s, without reading the columns unless there is a tie.
    fn order(&self, a: &Scored, b: &Scored) -> Ordering {
        let by_score = a.superseded.cmp(&b.superseded).then(b.score.total_cmp(&a.score));
        let by_own_score = by_score.then(b.own_score.total_cmp(&a.own_score));
        by_own_score.then_with(|| self.index.columns.tie(a.slot, b.slot))
    }

    /// Whether a speaker said it: a turn of theirs, or a memory that came from one.
    fn is_by(&self, slot: usize, speaker: u32) -> bool {
        let columns = &self.index.columns;
        let turns = columns.source_turns(slot).iter();
        let mut turns = turns.filter_map(|turn| self.index.slot_of(Item::Turn(*turn)));
        columns.speaker[slot] == speaker || turns.any(|turn| columns.speaker[turn as usize] == speaker)
    }

    /// Whether a turn's memories were ended, and none of them holds.
    fn is_superseded(&self, slot: usize) -> bool {
        let columns = &self.index.columns;
        let memories = match columns.item[slot] {
            Item::Turn(turn) if self.index.ended > 0 => self.index.memories_of.get(&turn),
            _ => None,
        };
        let memories = memories.into_iter().flatten().map(|memory| *memory as usize);
        let mut readable = memories.filter(|memory| self.filter.readable(columns, *memory));
        readable.clone().any(|memory| !self.is_note_on(memory, slot))
            && readable.all(|memory| columns.valid_to[memory] <= self.filter.moment())
    }

    /// Whether a memory was written about a turn of an episode, and so neither stands for that turn nor ends with it.
    fn is_note_on(&self, memory: usize, turn: usize) -> bool {
        let agents = &self.index.columns.agent;
        agents[memory] != agents[turn] && self.index.coding_agents().any(|agent| agent == agents[turn])
    }

    /// One hit for a memory and the turns it came from: the memory, with the better score of the two. A turn with several
    /// memories lends its score to the best of them only; else one utterance would fill the answer.
    ///
    /// Some fragment of a few words resembles any long query. So an extracted memory scores no more than its best turn, and no more than
    /// the last hit if none of its turns is a hit.
    fn merge(&self, scored: Vec<Scored>, limit: usize) -> Vec<(Place, Hit)> {
        let columns = &self.index.columns;
        let turn_at = |place: usize| match columns.item[scored[place].slot as usize] {
            Item::Turn(turn) => Some(turn),
            Item::Memory(_) => None,
        };
        let places = (0..scored.len()).filter_map(|place| Some((turn_at(place)?, place)));
        let places: HashMap<TurnId, usize> = places.collect();
        let mut is_taken = vec![false; scored.len()];
        let mut merged: Vec<(Scored, Vec<TurnId>)> = Vec::with_capacity(scored.len());
        let lowest = scored.iter().map(|one| one.score).fold(f32::INFINITY, f32::min);
        for one in &scored {
            let sources = columns.source_turns(one.slot as usize).iter();
            let mut sources: Vec<usize> = sources.filter_map(|turn| places.get(turn).copied()).collect();
            sources.retain(|at| !self.is_note_on(one.slot as usize, scored[*at].slot as usize));
            sources.sort_unstable();
            sources.dedup();
            let mut own = one.score;
            if self.is_part_of_a_turn(one.slot as usize) {
                own = own.min(sources.iter().map(|at| scored[*at].score).fold(lowest, f32::max));
            }
            let unclaimed = sources
                .iter()
                .filter(|at| !std::mem::replace(&mut is_taken[**at], true));
            let score = unclaimed.map(|at| scored[*at].score).fold(own, f32::max);
            merged.push((
                Scored { score, ..*one },
                sources.into_iter().filter_map(turn_at).collect(),
            ));
        }
        let mut is_taken = is_taken.into_iter();
        merged.retain(|_| is_taken.next() != Some(true));
        merged.sort_by(|(a, _), (b, _)| self.order(a, b));
        merged.truncate(limit);
        merged
            .into_iter()
            .map(|(one, turns)| (self.place(&one), self.hit(one, turns)))
            .collect()
    }

    fn hit(&self, one: Scored, turns: Vec<TurnId>) -> Hit {
        let slot = one.slot as usize;
        // Where a turn of an episode is shown in place of what was cut out of it, the hit is as close as that turn.
        let source = turns
            .first()
            .filter(|turn| !self.query.tuning.finds_fragments && self.index.coding_turn(**turn).is_some())
            .and_then(|turn| self.index.slot_of(Item::Turn(*turn)));
        let candidate = source.and_then(|source| self.candidates().find(|(slot, _)| *slot == source as usize));
        let (slot, cosine) = candidate
            .filter(|(source, _)| self.scratch.words[*source] >= self.scratch.words[slot])
            .unwrap_or((slot, one.cosine));
        Hit {
            turns,
            superseded: one.superseded,
            bm25: self.scratch.words[slot],
            cosine,
            meaning: self.meaning(slot),
            ..Hit::implied(self.index.columns.item[one.slot as usize], one.score)
        }
    }
}
