//! The one way in which a reader gets the text of a turn. A tidy test forbids any other.

mod ended;
mod exchange;

use std::ops::Range;

use waggle_domain::base::id::{PairId, Principal, TurnId};
use waggle_domain::base::scope::Scope;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::NewTurn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::deleted::without_deleted;

pub use ended::Ended;
pub use exchange::{exchange, replies_to};

/// A turn with blanks for what was deleted, so that offsets still hold. `None` if it is gone, or nothing else is left.
pub fn read(rows: TenantRows<'_>, id: TurnId) -> Option<Turn> {
    without_deleted(rows, rows.turn(id)?)
}

/// The same for a list, which keeps a wholly hidden turn with an empty text.
pub fn blanked(rows: TenantRows<'_>, mut turn: Turn) -> Turn {
    turn.text = without_deleted(rows, turn.clone())
        .map(|rest| rest.text)
        .unwrap_or_default();
    turn
}

/// The text of a turn that waits for approval, as readers would get it.
#[doc(hidden)]
pub fn held_text(rows: TenantRows<'_>, scope: &Scope, held: &NewTurn) -> String {
    let turn = Turn {
        id: held.id,
        pair: PairId::from_bytes(held.id.bytes()),
        scope: scope.clone(),
        role: held.role,
        turn_index: 0,
        text: held.text.clone(),
        observed_at: held.observed_at,
        recorded_at: held.observed_at,
        author: Principal(String::new()),
        memories: Vec::new(),
    };
    blanked(rows, turn).text
}

/// The same as [`read`], with those of these ranges that have no blanks. A part of a sentence could say the opposite of the whole.
pub(crate) fn read_parts(
    rows: TenantRows<'_>,
    id: TurnId,
    ranges: &[Range<usize>],
) -> Option<(Turn, Vec<Range<usize>>)> {
    let whole = rows.turn(id)?;
    let rest = without_deleted(rows, whole.clone())?;
    let mut intact = ranges.to_vec();
    intact.retain(|range| rest.text.get(range.clone()) == whole.text.get(range.clone()));
    Some((rest, intact))
}
