//! Erases what some authors changed in another person's memory, which stays.

use super::clear::mark;
use super::remember::prefix;
use super::transaction::Transaction;
use crate::base::id::{ErasedId, Item};
use crate::governance::erasure::ErasedEdits;
use crate::graph::change::ChangeKind;
use crate::graph::memory::{ChangeReason, Evidence, VectorDraft};
use crate::query::erasure::edits::{Unedited, without};
use crate::state::tables::{Row, TenantKey};

pub(super) fn erase(tx: &mut Transaction<'_>, edits: &ErasedEdits) {
    let id = edits.memory;
    let Some(old) = tx.rows().memory(id) else { return };
    let Unedited {
        memory: mut new,
        versions,
        erased,
        first_affected,
    } = without(tx.rows(), &old, &edits.authors);
    // Reopening it may have added a version since the leader read it, which leaves the text alone.
    if old.text_version > edits.version {
        return;
    }
    for version in versions.into_iter().chain([tx.version_of(&new, ChangeReason::Import)]) {
        if version.version >= first_affected {
            mark(tx, ErasedId::of_edited_version(id, version.version));
        }
        tx.put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
    }
    (new.version, new.updated_at) = (old.version.saturating_add(1), tx.now);
    if (&new.label, &new.content) != (&old.label, &old.content) {
        (new.statement, new.text_version) = (edits.statement.clone(), new.version);
        tx.set_vector(Item::Memory(id), &VectorDraft::Pending);
    }
    let quotes = |evidence: &Evidence, text: &str| evidence.text == prefix(text, Evidence::TEXT_BYTES_MAX);
    let kept = new.content.clone();
    tx.replace_memory(&old, new, ChangeKind::Updated);
    super::erasure::take_evidence(tx, id, |one| {
        one.turn.is_none() && !quotes(one, &kept) && erased.iter().any(|text| quotes(one, text))
    });
    super::conflicts::refresh_reasons(tx, id);
    // Peers drop their versions of it, too.
    tx.revived.insert(Item::Memory(id));
}
