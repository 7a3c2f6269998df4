//! A tenant that was restored into a site of another name takes over the revisions of its former one.

use std::collections::BTreeSet;

use super::records::Records;
use crate::federation::{FederationKey, Record, RecordKey, Revision, RevisionId, Value};
use crate::state::federation_rows::FederationRow;
use crate::state::tables::TenantKey;

/// Records that one step reads.
const PAGE: usize = 500;

impl Records<'_, '_> {
    /// Starts or continues the take-over, as the first phase of the scan. Returns whether this step was part of it.
    pub(super) fn rename(&mut self, site: &str) -> bool {
        let mut from = RecordKey::FIRST;
        let former = match (self.tx.rows().federation(FederationKey::FormerName), &self.state.scan) {
            (Some(FederationRow::FormerName(former)), Some(TenantKey::Federation(FederationKey::Record(next)))) => {
                from = *next;
                former
            }
            _ if self.state.site.is_empty() || self.state.site == site => return false,
            _ => std::mem::replace(&mut self.state.site, site.to_owned()),
        };
        let [from, to] = [from, RecordKey::LAST].map(FederationKey::Record);
        let mut page = self.tx.rows().federation_range(from, to, PAGE + 1);
        if let Some((next, _)) = page.split_off(page.len().min(PAGE)).pop() {
            self.state.scan = Some(TenantKey::Federation(next));
            self.put(FederationKey::FormerName, FederationRow::FormerName(former.clone()));
        } else {
            self.state.scan = Some(TenantKey::TurnAt(String::new(), String::new(), 0));
            self.tx.delete(TenantKey::Federation(FederationKey::FormerName));
        }
        for (_, row) in page {
            if let FederationRow::Record(_, record) = row {
                self.take_over(record, &former);
            }
        }
        true
    }

    /// The revision keeps its time, so that it loses to what peers wrote since.
    fn take_over(&mut self, record: Record, former: &str) {
        let Some(old) = record.winner().filter(|head| head.id.site == former).cloned() else {
            return;
        };
        let mut value = self.outgoing(old.value.localized(former));
        if let (Value::Memory(memory), RecordKey::Memory(id)) = (&mut value, record.key) {
            // A conflict copy is tied to the id of its first revision.
            memory.id = id;
        }
        let id = RevisionId {
            stamp: old.id.stamp.next(),
            site: self.state.site.clone(),
        };
        self.store(Record {
            heads: vec![Revision { id, value, mac: None }],
            superseded: BTreeSet::from([old.id]),
            ..record
        });
    }
}
