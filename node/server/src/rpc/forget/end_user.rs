//! A deletion by ID need not name the end user whose items it deletes. One key writes the exchanges of all users, and the same words of
//! another user are about that user. So such a deletion goes on as if it had named the user.

use std::collections::BTreeSet;

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::scope::name_key;
use waggle_domain::state::tables::typed::TenantRows;

use crate::call::{Call, ReadAccess};
use crate::error::CallError;

/// Also of a deleted memory, because a retry and a later request to forget are about the same user.
fn project_key(rows: TenantRows<'_>, id: MemoryId) -> Option<String> {
    if let Some(memory) = rows.resolved(id) {
        return Some(memory.scope.project_key());
    }
    if let Some(turn) = rows.turn_row(TurnId::from_bytes(id.bytes())) {
        return Some(turn.scope.project_key());
    }
    if let Some(entry) = rows.trash_entry(id) {
        return Some(name_key(&entry.project));
    }
    Some(rows.tombstone(rows.follow(id))?.of?.scope.project_key())
}

/// The call for the end user who has the named items, or the same call if no user has any.
pub(super) async fn call_for_items(call: &Call, named: Vec<MemoryId>) -> Result<Call, CallError> {
    if call.rights.viewer.end_user.is_some() {
        return Ok(call.clone());
    }
    let reader = call.with_access(ReadAccess::ItemNamedById);
    let keys = reader.read(move |_, rows| {
        Ok(BTreeSet::from_iter(
            named.iter().filter_map(|id| project_key(rows, *id)),
        ))
    });
    let keys = keys.await?;
    let Some(user) = keys.iter().find(|key| is_end_user(key)) else {
        return Ok(call.clone());
    };
    if keys.len() > 1 {
        let what = "names an end user's item beside those of another project; make a call of its own for each end user";
        return Err(CallError::invalid("also", what));
    }
    Ok(call.for_end_user(user))
}
