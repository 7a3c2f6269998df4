//! The stretch of a conversation that stays on the subject of one turn. Only the rarity of shared terms decides, so it works
//! in any language.

use std::collections::BTreeMap;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::transcript::Turn;
use waggle_language::text::word_terms;

use super::exchange;
use super::request::Context;
use crate::index::IndexedTurn;

/// Positions before and after the turn that are looked at.
const BEFORE: u32 = 12;
const AFTER: u32 = 48;
/// The start of a turn that is analysed.
const ANALYSED_BYTES_MAX: usize = 3_000;
/// The cohesion from which an exchange is on the subject.
const COHESION_MIN: f32 = 0.16;
/// Exchanges in a row that may be about something else, or about nothing, such as "go on".
const GAP_MAX: usize = 5;
/// The terms of a usual turn.
const TURN_TERMS: f32 = 40.0;

/// Terms, each with its weight and the number of turns that have it. One that no other text has says nothing here.
#[derive(Clone, Default)]
pub(super) struct Terms(BTreeMap<String, (f32, u32)>);

impl Terms {
    /// Weighed in the project of the turn `beside`.
    pub(super) fn of(cx: &Context<'_>, text: &str, beside: TurnId) -> Self {
        let terms = word_terms(&text[..text.floor_char_boundary(ANALYSED_BYTES_MAX)]);
        let rarities = cx.source.index.read().rarities_beside(Item::Turn(beside), &terms);
        let weighed = terms.into_iter().zip(rarities);
        Self(
            weighed
                .filter_map(|(term, (weight, is_elsewhere))| is_elsewhere.then_some((term, (weight, 1))))
                .collect(),
        )
    }

    fn add(&mut self, other: &Self) {
        for (term, (weight, turns)) in &other.0 {
            match self.0.get_mut(term) {
                Some(known) => known.1 += turns,
                None => _ = self.0.insert(term.clone(), (*weight, *turns)),
            }
        }
    }

    /// The share of their weight that a subject has too. A large subject has common terms by chance, so those count less.
    pub(super) fn cohesion(&self, subject: &Self) -> f32 {
        let by_chance = (subject.0.len() as f32 / TURN_TERMS).max(1.0).ln();
        let shared = self.0.iter().filter(|(term, _)| subject.has(term));
        let shared: Vec<f32> = shared.map(|(_, (weight, _))| (weight - by_chance).max(0.0)).collect();
        let total: f32 = self.0.values().map(|(weight, _)| weight).sum();
        if shared.len() < 2 {
            0.0
        } else {
            shared.iter().sum::<f32>() / total
        }
    }

    pub(super) fn has(&self, term: &str) -> bool {
        self.0.contains_key(term)
    }

    fn tf_idf(&self) -> impl Iterator<Item = (&str, f32)> {
        let weighted = self.0.iter();
        weighted.map(|(term, (weight, turns))| (term.as_str(), weight * *turns as f32))
    }

    pub(super) fn cosine(&self, other: &Self) -> f32 {
        let length = |terms: &Self| terms.tf_idf().map(|(_, weight)| weight * weight).sum::<f32>().sqrt();
        let of_other = |term: &str| other.0.get(term).map_or(0.0, |(weight, turns)| weight * *turns as f32);
        let dot: f32 = self.tf_idf().map(|(term, weight)| weight * of_other(term)).sum();
        dot / (length(self) * length(other)).max(f32::EPSILON)
    }

    /// The terms that say most about the subject.
    pub(super) fn leading(&self, count: usize) -> Vec<&str> {
        let mut terms: Vec<(&str, f32)> = self.tf_idf().collect();
        terms.order_by(|a, b| b.1.total_cmp(&a.1));
        terms.into_iter().take(count).map(|(term, _)| term).collect()
    }
}

/// What was asked, and what the agent answered. Its activity is left out.
pub(super) struct Exchange {
    pub(super) prompts: Vec<Turn>,
    pub(super) answers: Vec<Turn>,
    terms: Terms,
    pub(super) is_on_subject: bool,
}

impl Exchange {
    fn read(cx: &Context<'_>, turns: &[IndexedTurn]) -> Self {
        let said = |is_prompt: bool| -> Vec<Turn> {
            let wanted = turns
                .iter()
                .filter(|turn| !turn.is_by_tool && turn.is_prompt == is_prompt);
            wanted.filter_map(|turn| exchange::read(cx, turn.id)).collect()
        };
        let (prompts, answers, mut terms) = (said(true), said(false), Terms::default());
        prompts
            .iter()
            .chain(&answers)
            .for_each(|turn| terms.add(&cx.terms_of(turn)));
        Self {
            prompts,
            answers,
            terms,
            is_on_subject: true,
        }
    }

    /// Beside a plan or a remark, the longest.
    pub(super) fn answer(&self) -> Option<&Turn> {
        let answers = self.answers.iter().filter(|turn| !exchange::is_filler(turn));
        answers.max_by_key(|turn| turn.text.len())
    }
}

pub(super) struct Stretch {
    /// The turn that matched, and further ones that did.
    pub(super) turn: Turn,
    pub(super) other_matches: Vec<Turn>,
    /// In order. The first and the last are on the subject.
    pub(super) exchanges: Vec<Exchange>,
    /// The position of the exchange with that turn.
    pub(super) matched: usize,
    /// The prompt after the last exchange. It may object in words of its own.
    pub(super) next_prompt: Option<Turn>,
    pub(super) subject: Terms,
}

impl Stretch {
    /// `None` for a turn that is not of an episode.
    pub(super) fn around(cx: &Context<'_>, id: TurnId) -> Option<Self> {
        let near = {
            let index = cx.source.index.read();
            let position = index.coding_turn(id)?.turn_index;
            index.turns_near(id, position.saturating_sub(BEFORE)..=position.saturating_add(AFTER))
        };
        let groups: Vec<&[IndexedTurn]> = near.chunk_by(|a, b| a.is_prompt || !b.is_prompt).collect();
        let own = groups.iter().position(|turns| turns.iter().any(|turn| turn.id == id))?;
        let (turn, matched) = (exchange::read(cx, id)?, Exchange::read(cx, groups[own]));
        let mut subject = matched.terms.clone();
        let mut later = follow(cx, &mut subject, groups[own + 1..].iter().copied());
        // A window may begin in the middle of an exchange.
        let before = groups[..own].iter().rev().copied().filter(|turns| turns[0].is_prompt);
        let mut exchanges = follow(cx, &mut subject, before);
        // A later exchange may have named the terms of one in a gap.
        for gap in later.iter_mut().filter(|exchange| !exchange.is_on_subject) {
            gap.is_on_subject = gap.terms.cohesion(&subject) >= COHESION_MIN;
        }
        exchanges.reverse();
        let next = groups.get(own + later.len() + 1);
        Some(Self {
            turn,
            other_matches: Vec::new(),
            matched: exchanges.len(),
            next_prompt: next.and_then(|turns| exchange::read(cx, turns[0].id)),
            exchanges: exchanges.into_iter().chain([matched]).chain(later).collect(),
            subject,
        })
    }

    pub(super) fn turns(&self) -> impl Iterator<Item = &Turn> {
        let exchanges = self.exchanges.iter();
        exchanges.flat_map(|exchange| exchange.prompts.iter().chain(&exchange.answers))
    }

    /// Whether it has a turn, or the exchange of that activity.
    pub(super) fn covers(&self, turn: &Turn) -> bool {
        let first = self.turns().next().unwrap_or(&self.turn).turn_index;
        let end = self
            .next_prompt
            .as_ref()
            .map_or(self.turn.turn_index + AFTER, |next| next.turn_index);
        self.is_in_conversation_of(turn) && (first..end).contains(&turn.turn_index)
    }

    pub(super) fn is_in_conversation_of(&self, turn: &Turn) -> bool {
        let (own, other) = (&self.turn.scope, &turn.scope);
        own.session_id == other.session_id && own.project_key() == other.project_key()
    }

    /// What the person said after the exchange at this position.
    pub(super) fn reaction_to(&self, position: usize) -> Option<&Turn> {
        match self.exchanges.get(position + 1) {
            Some(next) => next.prompts.first(),
            None => self.next_prompt.as_ref(),
        }
    }
}

/// The exchanges up to the last one on the subject, which grows by their terms.
fn follow<'t>(cx: &Context<'_>, subject: &mut Terms, groups: impl Iterator<Item = &'t [IndexedTurn]>) -> Vec<Exchange> {
    let (mut exchanges, mut length) = (Vec::new(), 0);
    for turns in groups {
        let mut exchange = Exchange::read(cx, turns);
        exchange.is_on_subject = exchange.terms.cohesion(subject) >= COHESION_MIN;
        if exchange.is_on_subject {
            subject.add(&exchange.terms);
            length = exchanges.len() + 1;
        } else if exchanges.len() - length == GAP_MAX {
            break;
        }
        exchanges.push(exchange);
    }
    exchanges.truncate(length);
    exchanges
}
