//! Repeats later erasures on the rows of a backup.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::apply::restore::{adopt_records, erase_page, erased_names};
use waggle_domain::base::id::{ErasedId, MemoryId, TenantId};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::Target;
use waggle_domain::governance::erasure::record::{ErasureRecord, SelectorKind};
use waggle_domain::graph::removal::{RemovalCause, RemovalKey};
use waggle_domain::query::erasure::search::Search;
use waggle_domain::query::erasure::select::Cursor;
use waggle_domain::state::recovery::RemovalRow;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, Row, TenantKey};
use waggle_proto::wire::erase_request::Selector;

use super::{Rebuild, RebuildError, take_batch};
use crate::rpc::erasure::selection::Selection;

/// What later backups say.
#[derive(Default)]
pub(super) struct Later {
    records: BTreeMap<TenantId, Vec<ErasureRecord>>,
    /// Set for the restore of one tenant, which undoes deletions unless they were final before this search.
    searched_at: Option<Millis>,
    /// Set for a restore to a moment, which does the same by each tenant's last erasure by text.
    undoes_deletions: bool,
    /// Those deletions. A file has their records before their tombstones.
    undone: BTreeSet<ErasedId>,
}

impl Later {
    pub(super) fn is_replayed(&mut self, key: &Key, row: &Row) -> bool {
        let Key::Tenant(tenant, key) = key else { return true };
        let last_search = || {
            let records = self.records.get(tenant).into_iter().flatten();
            let searches = records.filter(|one| {
                matches!(
                    one.kind,
                    SelectorKind::Text | SelectorKind::PeerText | SelectorKind::Unnamed
                )
            });
            searches.map(|search| search.at).max().unwrap_or_default()
        };
        let Some(searched_at) = self.searched_at.or_else(|| self.undoes_deletions.then(last_search)) else {
            return true;
        };
        match (key, row) {
            (TenantKey::Removal(RemovalKey::Record(id)), Row::Removal(row)) => {
                let RemovalRow::Record(removal) = &**row else {
                    return true;
                };
                let is_unsearched =
                    removal.cause != RemovalCause::Restored && removal.gone_at.is_some_and(|gone| gone <= searched_at);
                let holds = removal.cause == RemovalCause::Erased || is_unsearched;
                for id in [*id, RemovalFlag::Deleted(MemoryId::from_bytes(id.bytes())).key()] {
                    _ = if holds {
                        self.undone.remove(&id)
                    } else {
                        self.undone.insert(id)
                    };
                }
                holds
            }
            (TenantKey::Tombstone(id), _) => !self.undone.contains(&(*id).into()),
            (TenantKey::Erased(id), _) => !self.undone.contains(id),
            (TenantKey::Retention, _) => searched_at > Millis(0),
            _ => true,
        }
    }
}

impl Rebuild {
    /// Reads a tenant as it is so far.
    pub fn peek<T>(&self, tenant: &TenantId, read: impl FnOnce(TenantRows<'_>) -> T) -> Result<T, RebuildError> {
        Ok(self
            .database
            .read(self.shard_of(tenant), |tables| read(TenantRows::new(tables, tenant)))?)
    }

    /// Reads the records of erasures in a file of a later backup, without replaying the file.
    pub fn note_erasures(&mut self, mut file: &[u8]) -> Result<(), RebuildError> {
        while !file.is_empty() {
            self.note(&take_batch(&mut file)?)?;
        }
        Ok(())
    }

    /// For a restore to a moment: later deletions are not replayed, unless they were final before an erasure by text, which could
    /// not search them.
    pub const fn undo_later_deletions(&mut self) {
        self.later.undoes_deletions = true;
    }

    /// Those that a tenant's rows have not been through.
    pub fn noted_erasures(&self, tenant: &TenantId) -> &[ErasureRecord] {
        self.later.records.get(tenant).map_or(&[], Vec::as_slice)
    }

    /// For a new cluster: erases the noted names from the memories that stay. It must precede the replay, which removes the
    /// evidence that tells whose text a memory has.
    pub fn erase_contributions(&self) -> Result<(), RebuildError> {
        let is_partial = |target: &Target| {
            matches!(
                target,
                Target::Contribution(_) | Target::Curation(_) | Target::Closure(_)
            )
        };
        self.later
            .records
            .iter()
            .try_for_each(|(tenant, records)| self.erase_names(tenant, records, is_partial))
    }

    pub(super) fn note(&mut self, rows: &[(Key, Row)]) -> Result<(), RebuildError> {
        for (key, row) in rows {
            let Key::Tenant(tenant, _) = key else { continue };
            let is_recorded = |at| {
                self.later
                    .records
                    .get(tenant)
                    .into_iter()
                    .flatten()
                    .any(|one| one.kind == SelectorKind::Text && one.at == at)
            };
            let record = match row {
                Row::Removal(row) if let RemovalRow::Erasure(record) = **row => record,
                Row::Retention(later) if !is_recorded(later.unmarked_until()) => {
                    ErasureRecord::unknown(later.unmarked_until())
                }
                _ => continue,
            };
            if self.peek(tenant, |rows| {
                !rows.project_keys("", 1).is_empty() && !rows.has_erasure(&record)
            })? {
                self.later.records.entry(tenant.clone()).or_default().push(record);
                self.to_sweep.insert(tenant.clone());
            }
        }
        Ok(())
    }

    /// For the restore of one tenant: repeats the erasures of these names, literals and patterns. Later backups then take only
    /// what they know as erased, or as gone for good before `searched_at`.
    pub fn repeat_erasures(
        &mut self,
        tenant: &TenantId,
        records: &[ErasureRecord],
        texts: &[Selector],
        searched_at: Millis,
    ) -> Result<(), RebuildError> {
        self.later.searched_at = Some(searched_at);
        self.erase_names(tenant, records, |_| true)?;
        for text in texts {
            let selection = Selection::of_text(Some(text.clone()))
                .map_err(|error| RebuildError::Refused(tonic::Status::from(error).message().to_owned()))?;
            selection.with_search(|search| self.erase(tenant, search, |_| true))?;
        }
        self.to_sweep.extend((!records.is_empty()).then(|| tenant.clone()));
        Ok(())
    }

    /// For a new cluster: erases what the replay of tombstones has left of the noted names, and keeps their records.
    pub(super) fn finish_erasures(&self, tenant: &TenantId) -> Result<(), RebuildError> {
        let Some(records) = self
            .later
            .records
            .get(tenant)
            .filter(|_| self.later.searched_at.is_none())
        else {
            return Ok(());
        };
        self.erase_names(tenant, records, |_| true)?;
        let mut tables = self.database.transaction(self.shard_of(tenant));
        adopt_records(&mut tables, self.stamp, tenant, records);
        tables.commit(&self.applied_state)?;
        Ok(())
    }

    fn erase_names(
        &self,
        tenant: &TenantId,
        records: &[ErasureRecord],
        takes: fn(&Target) -> bool,
    ) -> Result<(), RebuildError> {
        self.erase(
            tenant,
            &Search::Names(self.peek(tenant, |rows| erased_names(rows, records))?),
            takes,
        )
    }

    fn erase(&self, tenant: &TenantId, search: &Search<'_>, takes: fn(&Target) -> bool) -> Result<(), RebuildError> {
        let mut next = Cursor::parse("");
        while let Some(cursor) = next {
            let mut tables = self.database.transaction(self.shard_of(tenant));
            next = erase_page(&mut tables, self.stamp, tenant, search, cursor, &|rows, found| {
                found.targets.retain(takes);
                found.read_remainders(rows, &crate::rpc::statements::of_remainder);
            });
            tables.commit(&self.applied_state)?;
        }
        Ok(())
    }
}
