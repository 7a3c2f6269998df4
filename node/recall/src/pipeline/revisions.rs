//! Places later statements by what they mean for the best hits. [`judge`] alone decides that.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_language::revision::{is_one_of_several, is_past_event, shows_change};
use waggle_language::text::cues::{gives_up, is_about_sibling, is_change, is_hypothetical, values_asked};

use super::later;
use super::order::rearrange;
use super::request::Context;
use super::statement::Statement;
use crate::index::Hit;
use crate::rank::durability::durability;

/// Best hits that are compared with each other.
const COMPARED_MAX: usize = 12;
/// Best hits that a reply may revise, and hits whose replies are read.
const LEADING_MAX: usize = 4;
const REPLIES_MAX: usize = 20;

/// What a later statement is to an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Revision {
    /// It concerns the same thing, and is shown after it.
    Follows,
    /// It answers the query too, and goes first. Both may be true.
    Precedes,
    /// Its wording shows a change. Only this marks the earlier one.
    Replaces,
}

/// `names` are those of the earlier statement, if the later one was found by them and not by the query.
fn judge(cx: &Context<'_>, new: &Statement, old: &Statement, names: Option<&BTreeSet<String>>) -> Option<Revision> {
    if new.at <= old.latest || new.origin == old.origin || new.retracted || new.is_apart_from(old) {
        return None;
    }
    let cosine = new.cosine(old);
    let is_near = cosine >= cx.tuning.follow_up_cosine;
    let may_end =
        || !(is_past_event(&old.claim) || is_one_of_several(&old.claim)) || shows_change(&new.text, &old.claim);
    let revision = match names {
        _ if new.is_reply => {
            let first = new.text.split(". ").next().unwrap_or_default();
            return (is_near && is_change(first) && !first.contains('?') && !is_hypothetical(&new.text))
                .then_some(Revision::Follows);
        }
        Some(_) if !new.asserts => return None,
        Some(names) => match (gives_up(&new.text, names), old.is_decision) {
            (true, is_decision) if (is_decision || is_near) && may_end() => Revision::Replaces,
            _ if cx.request.later_first && is_near => Revision::Precedes,
            (true, _) if is_near || names.len() <= 2 => Revision::Follows,
            (_, true) if is_near || new.is_change() => Revision::Follows,
            _ => return None,
        },
        None if cosine >= cx.tuning.update_cosine && answers_anew(cx, new, old) => {
            if shows_change(&new.text, &old.claim) {
                Revision::Replaces
            } else {
                Revision::Precedes
            }
        }
        None if cx.request.later_first && is_near && new.is_change() && new.asserts => Revision::Precedes,
        None => return None,
    };
    // "The Pro plan now costs 65" has the words of a change for the Team plan too, and a chat may only recall an old value. Whoever
    // stores a note can say what it supersedes, so no note is marked by a guess. A section's file often lags behind what people know.
    let revision = match revision {
        Revision::Replaces if old.is_note => Revision::Precedes,
        other => other,
    };
    (!is_hypothetical(&new.text) && !is_about_sibling(&cx.request.query, old.terms(), &new.text)).then_some(revision)
}

/// Whether the later hit answers the query about as well, with another value or as a lasting statement.
fn answers_anew(cx: &Context<'_>, new: &Statement, old: &Statement) -> bool {
    let tuning = cx.tuning;
    let has_new_value = has_new_value(cx, new, old);
    let is_stored = new.stored || old.stored;
    let may_restate = !is_stored && new.asserts && new.score >= old.score * tuning.restatement_score_share;
    if !has_new_value && !may_restate {
        return false;
    }
    let words = old.terms() & &cx.terms;
    let shared = words.intersection(new.terms()).count();
    if is_stored {
        // Who stores two memories and closes neither usually means both.
        return shared == words.len() && new.is_change();
    }
    let is_alike = shared as f32 >= tuning.update_word_share * words.len() as f32
        && new.score >= old.score - tuning.update_score_margin;
    let is_durable = |vector| durability(vector).is_some_and(|p| p >= tuning.restatement_durability);
    has_new_value && (is_alike || new.is_change() && new.score >= old.score * tuning.change_score_share)
        || may_restate && shared == words.len() && new.vectors.iter().any(is_durable)
}

/// Whether the two differ in a value of the kind that the query asks for.
fn has_new_value(cx: &Context<'_>, new: &Statement, old: &Statement) -> bool {
    let kinds = values_asked(&cx.request.query);
    if kinds.is_empty() {
        return false;
    }
    let before = old.values();
    !before.is_empty()
        && new.values().iter().any(|value| {
            kinds.contains(&value.kind) && before.iter().any(|old| old.kind == value.kind) && !before.contains(value)
        })
}

/// Returns the hits that are replaced.
pub(super) fn apply(cx: &Context<'_>, hits: &mut Vec<Hit>) -> Vec<Item> {
    if cx.terms.is_empty() {
        return Vec::new();
    }
    let mut outdated = reorder(cx, hits);
    outdated.extend(add_latest(cx, hits).into_iter().flatten());
    add_objections(cx, hits);
    outdated
}

fn reorder(cx: &Context<'_>, hits: &mut [Hit]) -> Vec<Item> {
    let (mut outdated, mut origins) = (Vec::new(), BTreeSet::new());
    let mut ordered: Vec<(usize, Option<Statement>)> = Vec::new();
    for (position, hit) in hits.iter().enumerate().take(COMPARED_MAX) {
        if origins.len() == cx.tuning.update_window {
            break;
        }
        let statement = Statement::of(cx, hit).filter(|statement| !statement.is_reply);
        origins.extend(statement.as_ref().map(|statement| statement.origin));
        let mut place = ordered.len();
        for (at, (other_position, other)) in ordered.iter().enumerate() {
            let Some((this, other)) = statement.as_ref().zip(other.as_ref()) else {
                continue;
            };
            let revision = judge(cx, this, other, None);
            place = revision.map_or(place, |_| place.min(at));
            if revision == Some(Revision::Replaces) {
                outdated.extend([hits[*other_position].item, other.origin]);
            } else if judge(cx, other, this, None) == Some(Revision::Replaces) {
                outdated.extend([hit.item, this.origin]);
            }
        }
        ordered.insert(place, (position, statement));
    }
    rearrange(hits, ordered.into_iter().map(|(position, _)| position));
    outdated
}

/// Puts the latest revision from outside the leading hits beside the one that it revises, and returns that if it is replaced.
fn add_latest(cx: &Context<'_>, hits: &mut Vec<Hit>) -> Option<[Item; 2]> {
    let said = |item: Item| Some((item, Statement::of(cx, &Hit::implied(item, 0.0))?));
    let following = hits.iter().take(REPLIES_MAX).skip(LEADING_MAX);
    let replies: BTreeSet<Item> = following.filter_map(|hit| later::reply(cx, hit)).collect();
    let replies: Vec<(Item, Statement)> = replies
        .into_iter()
        .filter_map(said)
        .filter(|(_, reply)| reply.is_reply)
        .collect();
    // Without replies, only the best hit can be revised, by a mention.
    let leading = if replies.is_empty() { 1 } else { LEADING_MAX };
    let revised = hits.iter().take(leading).enumerate().filter_map(|(at, hit)| {
        let old = Statement::of(cx, hit)?;
        let names = if at == 0 && !old.is_reply && old.asserts && !old.stored {
            later::names(cx, &old.claim)
        } else {
            BTreeSet::new()
        };
        let mentions = later::mentions(cx, &old, &names).into_iter().filter_map(said);
        let mentions: Vec<(Item, Statement)> = mentions.filter(|(_, new)| !new.is_reply).collect();
        let own_reply = later::reply(cx, hit);
        let others = mentions
            .iter()
            .chain(&replies)
            .filter(|(item, _)| !contains(hit, *item) && Some(*item) != own_reply);
        // The user's words before a reply, then the latest, and of a turn and its memory the memory.
        let judged = others.filter_map(|(item, new)| {
            Some((
                (!new.is_reply, new.at, matches!(item, Item::Memory(_))),
                *item,
                judge(cx, new, &old, Some(&names))?,
            ))
        });
        judged
            .max()
            .map(|(rank, item, revision)| (rank, at, item, revision, [hit.item, old.origin]))
    });
    let (_, at, item, revision, earlier) = revised.rev().max_by_key(|(rank, ..)| *rank)?;
    let mut hit = match hits.iter().position(|hit| contains(hit, item)) {
        Some(position) if position <= at => return None,
        Some(position) if position < LEADING_MAX || revision > Revision::Follows => hits.remove(position),
        _ => Hit::implied(item, 0.0),
    };
    hit.score = hits[at].score;
    hits.insert(at + usize::from(revision == Revision::Follows), hit);
    (revision == Revision::Replaces).then_some(earlier)
}

/// A chat opens no conflict with a note, so this puts what a person has said against one of the best notes before that note.
fn add_objections(cx: &Context<'_>, hits: &mut Vec<Hit>) {
    for at in 0..hits.len().min(LEADING_MAX) {
        let Some(objection) = later::objection(cx, hits[at].item) else {
            continue;
        };
        let item = Item::Memory(objection.id);
        let mut hit = match hits.iter().position(|hit| hit.item == item) {
            Some(position) if position < at => continue,
            Some(position) => hits.remove(position),
            None => Hit::implied(item, 0.0),
        };
        hit.score = hits[at].score;
        hits.insert(at, hit);
    }
}

fn contains(hit: &Hit, item: Item) -> bool {
    hit.item == item || matches!(item, Item::Turn(id) if hit.turns.contains(&id))
}
