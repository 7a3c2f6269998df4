//! Keeps the rows of sections in step with their memories. From format 8.

use super::Transaction;
use crate::base::format::FormatVersion;
use crate::base::removal_flag::RemovalFlag;
use crate::graph::memory::Memory;
use crate::graph::removal::RemovalCause;
use crate::graph::section::{Presence, SectionRow};
use crate::state::tables::{Row, TenantKey};

/// After a clear or a rollback, a page starts anew. Otherwise the row stays, so that an import knows what became of its section.
pub(in crate::apply) fn note_removal(tx: &mut Transaction<'_>, memory: &Memory) {
    let is_undone = matches!(
        tx.removing.cause,
        Some(RemovalCause::Cleared | RemovalCause::RolledBack)
    );
    let has_mark = || {
        let flags = [RemovalFlag::erased(memory.id), RemovalFlag::Deleted(memory.id)];
        flags.into_iter().any(|flag| tx.rows().has_flag(flag))
    };
    if is_undone && !tx.removing.needs_trash && !has_mark() {
        unindex(tx, memory);
    } else {
        index(tx, memory, Presence::Gone);
    }
}

/// Called for every memory that is written.
pub(in crate::apply) fn index(tx: &mut Transaction<'_>, memory: &Memory, presence: Presence) {
    if tx.format >= FormatVersion::EIGHTH
        && let Some((key, row)) = SectionRow::of(memory)
    {
        let row = SectionRow { presence, ..row };
        tx.put(TenantKey::Section(key), Row::Section(Box::new(row)));
    }
}

/// Called before a memory gets a new state, which may be in another page or in none.
pub(in crate::apply) fn unindex(tx: &mut Transaction<'_>, memory: &Memory) {
    if tx.format >= FormatVersion::EIGHTH
        && let Some((key, _)) = SectionRow::of(memory)
    {
        tx.delete(TenantKey::Section(key));
    }
}
