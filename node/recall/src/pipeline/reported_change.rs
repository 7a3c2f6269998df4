//! The user may change their mind in words that match no question, while the reply names the subject: "argon from today", then
//! "Switched password hashing to Argon2". Such a reply is shown beside the earlier answer, and replaces nothing.

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Role;
use waggle_domain::graph::transcript::Turn;
use waggle_language::text::cues::{is_change, is_hypothetical};

use super::exchange;
use super::request::Context;
use crate::index::{Hit, Items};
use crate::rank::durability::cosine;

/// Best hits that may be outdated, and hits among which the change is looked for.
const LEADING_MAX: usize = 4;
const HITS_MAX: usize = 20;
/// A longer reply has some word of change by chance.
const REPLY_BYTES_MAX: u64 = 240;

pub(super) fn add(cx: &Context<'_>, hits: &mut Vec<Hit>) -> Option<()> {
    // The reply is not found through the index, which applies these.
    let filter = &cx.filter;
    let leaves_out_turns = filter.items == Items::Memories || !filter.kinds.is_empty() || !filter.tags.is_empty();
    if leaves_out_turns || filter.session.is_some() || filter.agent_key.is_some() || cx.terms.is_empty() {
        return None;
    }
    let following = hits.iter().take(HITS_MAX).skip(LEADING_MAX);
    let changes = following
        .filter(|hit| !hit.superseded)
        .filter_map(|hit| change_in(cx, hit));
    let placed = changes.filter_map(|reply| {
        let vector = cx.rows.vector(Item::Turn(reply.id))?;
        let is_outdated = |hit: &Hit| {
            source(cx, hit).is_some_and(|earlier| earlier.observed_at < reply.observed_at && earlier.pair != reply.pair)
                && cx
                    .rows
                    .vector(hit.item)
                    .is_some_and(|own| cosine(&own, &vector) >= cx.tuning.follow_up_cosine)
        };
        Some((
            reply.observed_at,
            reply.id,
            hits.iter().take(LEADING_MAX).rposition(is_outdated)?,
        ))
    });
    let (_, reply, earlier) = placed.max()?;
    hits.insert(earlier + 1, Hit::implied(Item::Turn(reply), hits[earlier].score));
    Some(())
}

/// The turn that a hit is or comes from, without its text.
fn source(cx: &Context<'_>, hit: &Hit) -> Option<Turn> {
    let id = match hit.item {
        Item::Turn(id) => id,
        Item::Memory(id) => cx.rows.evidence_of(&cx.rows.memory(id)?, 1).pop()?.1.turn?.turn,
    };
    cx.rows.turn_row(id)
}

/// The reply of a hit's exchange, if it is short and begins by stating a change.
fn change_in(cx: &Context<'_>, hit: &Hit) -> Option<Turn> {
    let turn = source(cx, hit)?;
    let id = if turn.role == Role::Assistant {
        turn.id
    } else {
        exchange::other_side(cx, &turn)?
    };
    cx.rows
        .turn_without_body(id)
        .filter(|(_, info)| info.original_size <= REPLY_BYTES_MAX)?;
    exchange::read(cx, id).filter(|reply| {
        let first = reply.text.split(". ").next().unwrap_or_default();
        is_change(first) && !is_hypothetical(first) && !first.contains('?')
    })
}
