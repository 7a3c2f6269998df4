//! Replaces rows in the trash by what the leader made of them under the present redaction rules. From format 5.

use super::put_trashed;
use crate::apply::transaction::Transaction;
use crate::base::id::Item;
use crate::base::scope::name_key;
use crate::graph::record::Record;
use crate::state::outcome::Rejection;
use crate::state::recovery::Difference;
use crate::state::tables::{Row, TenantKey};

pub(in crate::apply) fn apply(tx: &mut Transaction<'_>, erasures: u64, items: &[Difference]) -> Result<(), Rejection> {
    if erasures != tx.rows().retention().erasures {
        let why = "an erasure has changed the trash meanwhile; run this again".to_owned();
        return Err(Rejection::Invalid { field: "id", why });
    }
    for item in items.iter().cloned() {
        match item {
            Difference::Put(Record::Memory(record), _) => {
                let id = record.memory.id;
                for (number, evidence) in record.evidence {
                    replace(tx, TenantKey::Evidence(id, number), Row::Evidence(Box::new(evidence)));
                }
                replace(tx, TenantKey::Memory(id), Row::Memory(Box::new(record.memory)));
                tx.delete(TenantKey::Trash(Box::new(TenantKey::Vector(Item::Memory(id)))));
            }
            Difference::Put(Record::Turn(turn, _), _) => {
                tx.delete(TenantKey::Trash(Box::new(TenantKey::Vector(Item::Turn(turn.id)))));
                replace(tx, TenantKey::Turn(turn.id), Row::Turn(turn));
            }
            Difference::Put(Record::Link(link), _) => replace(tx, TenantKey::Link(link.id), Row::Link(link)),
            Difference::Put(Record::Session(session), _) => {
                replace(
                    tx,
                    TenantKey::Session(name_key(&session.project), session.session_id.clone()),
                    Row::Session(session),
                );
            }
            Difference::Version(id, version) => {
                replace(tx, TenantKey::Version(id, version.version), Row::Version(version))
            }
            Difference::Put(..)
            | Difference::Remove(..)
            | Difference::Hide(_)
            | Difference::HideSpans(_)
            | Difference::Section(_) => {}
        }
    }
    Ok(())
}

/// Only a row that is still the one that the leader read.
fn replace(tx: &mut Transaction<'_>, key: TenantKey, new: Row) {
    let is_same = tx.rows().trashed(&key).is_some_and(|old| match (&old, &new) {
        (Row::Memory(old), Row::Memory(new)) => old.version == new.version,
        (Row::Evidence(old), Row::Evidence(new)) => old.id == new.id,
        _ => true,
    });
    if is_same {
        put_trashed(tx, key, new);
    }
}
