//! An exchange is one turn of a user with the assistant's replies to it.

use waggle_domain::base::kind::Role;
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

/// The positions on each side of a turn that are read.
const REACH: u32 = 64;

const fn is_prompt(turn: &Turn) -> bool {
    matches!(turn.role, Role::User | Role::System)
}

fn has_speaker(rows: TenantRows<'_>, turn: &Turn) -> bool {
    rows.turn(turn.id)
        .is_some_and(|whole| speaker::of(&whole.text).is_some())
}

/// Without a session, or across a gap, a neighbour may belong to any exchange.
fn is_together(earlier: &Turn, later: &Turn) -> bool {
    let is_next = !earlier.scope.session_id.is_empty() && later.turn_index.checked_sub(1) == Some(earlier.turn_index);
    earlier.pair == later.pair || (is_next && earlier.author == later.author)
}

/// The rows of the turns that answer a prompt or continue a reply, also after further messages of the same block.
pub fn replies_to(rows: TenantRows<'_>, turn: &Turn) -> Vec<Turn> {
    let next = turn.turn_index.saturating_add(1);
    let later = rows.turns_from(&turn.scope.project_key(), &turn.scope.session_id, next, REACH as usize);
    let mut replies = Vec::new();
    let mut last = turn.clone();
    for other in later.into_iter().filter_map(|(_, id)| rows.turn_row(id)) {
        let is_new_prompt = is_prompt(&other) && (!is_prompt(&last) || other.pair != turn.pair);
        if is_new_prompt || !is_together(&last, &other) {
            break;
        }
        if !is_prompt(&other) && !has_speaker(rows, &other) {
            replies.push(other.clone());
        }
        last = other;
    }
    replies
}

/// The rows of a turn's exchange, in order. Among named speakers it is the turn alone.
pub fn exchange(rows: TenantRows<'_>, turn: &Turn) -> Vec<Turn> {
    if has_speaker(rows, turn) {
        return vec![turn.clone()];
    }
    let mut first = turn.clone();
    for index in (turn.turn_index.saturating_sub(REACH)..turn.turn_index).rev() {
        if is_prompt(&first) {
            break;
        }
        let id = rows.turn_at(&turn.scope.project_key(), &turn.scope.session_id, index);
        match id.and_then(|id| rows.turn_row(id)) {
            Some(earlier) if is_together(&earlier, &first) && !has_speaker(rows, &earlier) => first = earlier,
            Some(_) => break,
            None => {}
        }
    }
    let mut all = replies_to(rows, &first);
    all.insert(0, first);
    if all.iter().all(|one| one.id != turn.id) {
        all.push(turn.clone());
    }
    all
}
