//! Finds statements that may revise a hit although they hardly match the query.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Modality, Role};
use waggle_domain::graph::attributes::Provenance;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::metadata::CallerMetadata;
use waggle_domain::state::curation::is_from_chat;
use waggle_domain::state::tables::Form;
use waggle_language::text::cues::chosen_terms;
use waggle_language::text::{speaker_of, word_terms};

use super::exchange;
use super::request::Context;
use super::statement::{REPLY_BYTES_MAX, Statement};
use crate::index::{Hit, Items};

/// A statement with more terms beside the query's is about too many things to tell which one was chosen.
const NAMES_MAX: usize = 6;
/// A term in more later statements than this is an everyday word.
const MENTIONS_MAX: usize = 8;

/// A change of mind often names only the old choice: "drop celery, take huey" after "We use Celery for background jobs".
pub(super) fn mentions(cx: &Context<'_>, earlier: &Statement, names: &BTreeSet<String>) -> BTreeSet<Item> {
    let mut mentions = BTreeSet::new();
    for name in names.iter().filter(|_| names.len() <= NAMES_MAX) {
        let within = (&cx.filter, cx.rows.permissions());
        let found = cx
            .source
            .index
            .read()
            .later_mentions(name, earlier.latest, within, MENTIONS_MAX + 1);
        if found.len() <= MENTIONS_MAX {
            mentions.extend(found.into_iter().filter(|item| !is_retracted(cx, *item)));
        }
    }
    mentions
}

/// The last thing that a person has said against a note since it was stated, such as another value for its setting.
pub(super) fn objection(cx: &Context<'_>, item: Item) -> Option<Memory> {
    let Item::Memory(id) = item else { return None };
    let note = cx.memory(id).filter(|memory| !is_from_chat(memory))?;
    let since = cx.time_of(&note);
    let mut found = Vec::new();
    for claim in &note.statement.claims {
        let objects = |other: &Memory| {
            is_from_chat(other)
                && !other.attributes.has(Provenance::Assistant)
                && other.statement.modality == Modality::Asserted
                && other.statement.claims.iter().any(|own| own.opposes(claim))
                && cx.holds(other)
                && cx.has_type(other)
                && cx.is_in_scope(other)
                && !CallerMetadata::of(other).differs_from(&CallerMetadata::of(&note))
                && cx.time_of(other) > since
        };
        let project = note.scope.project_key();
        found.extend(
            cx.rows
                .newest_with_fingerprint(&project, Form::Slot, claim.slot, 1, objects),
        );
    }
    found.into_iter().max_by_key(|memory| cx.time_of(memory))
}

/// The short reply of a hit's exchange. It may name the subject that the user left out: "argon from today", then "Switched
/// password hashing to Argon2".
pub(super) fn reply(cx: &Context<'_>, hit: &Hit) -> Option<Item> {
    // The reply is not found through the index, which applies these.
    let filter = &cx.filter;
    let leaves_out_turns = filter.items == Items::Memories || filter.leaves_out_turns();
    if leaves_out_turns || filter.session.is_some() || filter.agent_key.is_some() || hit.superseded {
        return None;
    }
    if !cx.source.index.read().may_have_short_reply(hit.item) {
        return None;
    }
    // In an episode, the index knows the answer and whether it is long.
    if let Some(episode) = super::episodes::episode(cx, hit.item)
        && let Item::Turn(id) = hit.item
    {
        let index = cx.source.index.read();
        let own = index.turn(id)?;
        let answer = episode.answer.and_then(|answer| index.turn(answer));
        if own.is_by_tool || own.is_prompt && answer.is_none_or(|answer| answer.is_long) {
            return None;
        }
    }
    let turn = cx.turn_row(match hit.item {
        Item::Turn(id) => id,
        Item::Memory(id) => cx.rows.evidence_of(&cx.memory(id)?, 1).pop()?.1.turn?.turn,
    })?;
    let id = if turn.role == Role::Assistant {
        turn.id
    } else {
        exchange::other_side(cx, &turn)?
    };
    (cx.rows.turn_without_body(id)?.1.original_size <= REPLY_BYTES_MAX as u64).then_some(Item::Turn(id))
}

/// The terms by which a later statement may refer to what a text chose: its capitalised names, or else all its terms,
/// without the query's.
pub(super) fn names(cx: &Context<'_>, text: &str) -> BTreeSet<String> {
    let speaker = word_terms(speaker_of(text).unwrap_or_default());
    let own = |text: &str| &(&chosen_terms(text) - &cx.terms) - &speaker;
    let words: Vec<&str> = text.split_whitespace().collect();
    let inner = words
        .windows(2)
        .filter(|pair| !pair[0].ends_with(['.', '!', '?', ':']))
        .map(|pair| pair[1]);
    let capitalised: Vec<&str> = inner.filter(|word| word.starts_with(char::is_uppercase)).collect();
    Some(own(&capitalised.join(" ")))
        .filter(|names| !names.is_empty())
        .unwrap_or_else(|| own(text))
}

/// Whether an item is a turn that has memories, none of them current.
fn is_retracted(cx: &Context<'_>, item: Item) -> bool {
    let Item::Turn(id) = item else { return false };
    let ids = cx.rows.turn_row(id).map(|turn| turn.memories);
    let mut memories = ids.into_iter().flatten().filter_map(|id| cx.memory(id)).peekable();
    memories.peek().is_some() && memories.all(|memory| memory.state_at(cx.request.now) != State::Current)
}
