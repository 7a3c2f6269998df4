//! What the turns around a statement say about how long it holds.

use std::ops::RangeInclusive;

use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::Role;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::{is_answer, is_standing, promises, repairs};

use super::memo;
use crate::index::IndexedTurn;
use crate::pipeline::Source;

/// Turns after a statement in which its fix may be reported.
const FOLLOWING_MAX: i32 = 3;
/// A longer message says too many things to be about one statement.
pub(super) const REPLY_BYTES_MAX: usize = 600;
/// Without such a word, what is said while an agent works is nearly always about that work.
pub(super) const WORK_WEIGHT: i32 = -4;
const WORK_DISTANCE_MAX: i32 = 6;

/// What a turn of the assistant says about the turns before it.
#[derive(Clone, Copy)]
pub(super) struct Reply {
    promises: bool,
    repairs: bool,
}

impl Reply {
    pub(super) fn of(turn: &Turn) -> Self {
        let start = turn.text[..turn.text.floor_char_boundary(REPLY_BYTES_MAX)].to_lowercase();
        Self {
            promises: promises(&start),
            repairs: repairs(&start),
        }
    }
}

/// The turns of the session at these distances from a turn.
fn near(source: Source<'_>, turn: &Turn, distances: RangeInclusive<i32>) -> Vec<IndexedTurn> {
    let [first, last] = [distances.start(), distances.end()].map(|by| turn.turn_index.saturating_add_signed(*by));
    source.index.read().turns_near(turn.id, first..=last)
}

/// The assistant's turns among those that follow, each with whether it is the very next.
fn replies(source: Source<'_>, turn: &Turn, distance_max: i32) -> impl Iterator<Item = (bool, Reply)> {
    let following = near(source, turn, 1..=distance_max);
    let next = turn.turn_index.saturating_add(1);
    following
        .into_iter()
        .filter_map(move |near| Some((near.turn_index == next, memo::reply(source.rows, near)?)))
}

/// Whether the agent used a tool shortly before or after this turn.
pub(super) fn is_during_work(source: Source<'_>, turn: &Turn) -> bool {
    let near = near(source, turn, -WORK_DISTANCE_MAX..=WORK_DISTANCE_MAX);
    near.iter().any(|near| near.is_by_tool)
}

pub(super) fn work_weight(source: Source<'_>, turn: &Turn, text: &str) -> i32 {
    if is_during_work(source, turn) && !(turn.role == Role::User && is_standing(text)) {
        WORK_WEIGHT
    } else {
        0
    }
}

/// 1 if the reply promises to keep to what the user said, -1 if a statement that may describe a fault is followed by a fix.
pub(super) fn reply_weight(source: Source<'_>, turn: &Turn, may_be_fault: bool) -> i32 {
    for (is_next, reply) in replies(source, turn, if may_be_fault { FOLLOWING_MAX } else { 1 }) {
        if is_next && turn.role == Role::User && reply.promises {
            return 1;
        }
        if may_be_fault && reply.repairs {
            return -1;
        }
    }
    0
}

fn next_turn(rows: TenantRows<'_>, turn: &Turn) -> Option<Turn> {
    let next = turn.turn_index.checked_add(1)?;
    let (position, id) = rows
        .turns_from(&turn.scope.project_key(), &turn.scope.session_id, next, 1)
        .pop()?;
    crate::turns::read(rows, id).filter(|_| position == next)
}

/// Whether the reply promises to keep to what a user said, or is still to come.
pub(super) fn may_be_promised(rows: TenantRows<'_>, turn: &Turn) -> bool {
    turn.role == Role::User && next_turn(rows, turn).is_none_or(|reply| Reply::of(&reply).promises)
}

/// The assistant's answer in the same exchange.
pub(super) fn answer_to(rows: TenantRows<'_>, question: &Turn) -> Option<TurnId> {
    let reply = next_turn(rows, question)?;
    (reply.role == Role::Assistant && reply.pair == question.pair && is_answer(&reply.text)).then_some(reply.id)
}
