//! Loading an index past turns whose compressed text is corrupt.

use waggle_domain::base::id::{Item, TenantId, TurnId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_store::{Database, Fault};

/// Reads a page of memories or turns with `read`. The page ends before a corrupt turn, and the next one reports and skips it.
pub(crate) fn skip_corrupt_turns<T>(
    database: &Database,
    shard: ShardId,
    tenant: &TenantId,
    mut after: Option<Item>,
    mut limit: usize,
    read: impl Fn(Option<Item>, usize) -> Result<T, Fault>,
) -> Result<T, Fault> {
    loop {
        match read(after, limit) {
            Err(Fault::MalformedRow { .. }) if limit > 1 => limit /= 2,
            Err(fault @ Fault::MalformedRow { .. }) => {
                let Some(id) = database.read(shard, |tables| next_turn(TenantRows::new(tables, tenant), after))? else {
                    return Err(fault);
                };
                tracing::error!(%fault, %tenant, transcript_id = %id, "a corrupt transcript is left out of the index");
                after = Some(Item::Turn(id));
            }
            page => return page,
        }
    }
}

/// The item after `after`, if that is a turn.
fn next_turn(rows: TenantRows<'_>, after: Option<Item>) -> Option<TurnId> {
    let (has_memories, after) = match after {
        Some(Item::Turn(id)) => (false, Some(id)),
        Some(Item::Memory(id)) => (!rows.memories_after(Some(id), 1).is_empty(), None),
        None => (!rows.memories_after(None, 1).is_empty(), None),
    };
    let next = rows.turns_without_body(after, 1).pop();
    next.filter(|_| !has_memories).map(|(turn, _)| turn.id)
}
