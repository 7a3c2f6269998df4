//! The one way in which a reader gets the text of a turn. A tidy test forbids any other.

mod ended;
mod exchange;

use std::ops::Range;

use waggle_domain::base::id::{PairId, Principal, TurnId};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::scope::{Scope, name_key};
use waggle_domain::graph::memory::Evidence;
use waggle_domain::graph::transcript::{Session, Turn};
use waggle_domain::state::command::NewTurn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::deleted::{blank_for_export, without_deleted};

pub use ended::{Ended, has_changed_value};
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

/// It needs no text, so it also serves for a turn that is too large to read.
pub fn may_have_hidden_words(rows: TenantRows<'_>, turn: TurnId) -> bool {
    rows.hidden_spans(turn).is_some() || rows.has_flag(RemovalFlag::HasDeletedPassage(turn))
}

/// A conversation's title is the start of its first turn, and is empty if that would show hidden words.
pub fn title(rows: TenantRows<'_>, session: &Session) -> String {
    let first = rows
        .turns_from(&name_key(&session.project), &session.session_id, 0, 1)
        .pop();
    let Some((_, first)) = first.filter(|(_, id)| may_have_hidden_words(rows, *id)) else {
        return session.title.clone();
    };
    match read(rows, first) {
        Some(rest) if rest.text.starts_with(&session.title) => session.title.clone(),
        _ => String::new(),
    }
}

/// Evidence quotes its turn, so it gets the same blanks.
pub fn blank_quote(rows: TenantRows<'_>, mut evidence: Evidence) -> Evidence {
    if let Some(span) = &evidence.turn
        && may_have_hidden_words(rows, span.turn)
        && let Some(mut turn) = rows.turn(span.turn)
    {
        let quoted = span.start as usize..span.start as usize + evidence.text.len();
        if turn.text.get(quoted.clone()) == Some(&evidence.text) && blank_for_export(rows, &mut turn) {
            evidence.text = turn.text[quoted].to_owned();
        }
    }
    evidence
}

/// The text of a turn that waits for approval, as readers would get it.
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
