//! Memories by what they say.

use super::{ID_MAX, ID_MIN, TenantRows};
use crate::base::id::MemoryId;
use crate::base::statement::Fingerprint;
use crate::graph::memory::Memory;
use crate::state::tables::{Form, Key, TenantKey};

/// Memories that are read at once, and in a row without a wanted one: all shards of a node wait for this.
const STEP: usize = 64;
const IN_VAIN_MAX: usize = 128;

impl TenantRows<'_> {
    /// Memories of a project that have a fingerprint and are `wanted`: the newest ones, at most `limit`, oldest first. Closed
    /// memories keep their fingerprints; the search ends after 128 of them in a row.
    pub fn newest_with_fingerprint(
        &self,
        project_key: &str,
        form: Form,
        fingerprint: Fingerprint,
        limit: usize,
        wanted: impl Fn(&Memory) -> bool,
    ) -> Vec<Memory> {
        let (from, mut to) = self.fingerprint_range(project_key, form, fingerprint);
        let (mut found, mut in_vain, mut is_first) = (Vec::new(), 0, true);
        loop {
            let rows = self.tables.scan_back(&from, &to, STEP);
            let is_last = rows.len() < STEP;
            for (key, _) in rows {
                // The last one of a step is the first of the next.
                let is_known = !is_first && key == to;
                if let Key::Tenant(_, TenantKey::Fingerprint(_, _, _, id)) = &key
                    && !is_known
                {
                    match self.memory(*id).filter(&wanted) {
                        Some(memory) => {
                            found.push(memory);
                            in_vain = 0;
                        }
                        None => in_vain += 1,
                    }
                }
                if found.len() == limit || in_vain == IN_VAIN_MAX {
                    found.reverse();
                    return found;
                }
                to = key;
            }
            if is_last {
                found.reverse();
                return found;
            }
            is_first = false;
        }
    }

    /// Memories of a project that have a fingerprint, oldest id first.
    pub(crate) fn with_fingerprint(
        &self,
        project_key: &str,
        form: Form,
        fingerprint: Fingerprint,
        limit: usize,
    ) -> Vec<MemoryId> {
        let (from, to) = self.fingerprint_range(project_key, form, fingerprint);
        self.tables
            .scan(&from, &to, limit)
            .into_iter()
            .filter_map(|(key, _)| match key {
                Key::Tenant(_, TenantKey::Fingerprint(_, _, _, id)) => Some(id),
                _ => None,
            })
            .collect()
    }

    fn fingerprint_range(&self, project_key: &str, form: Form, fingerprint: Fingerprint) -> (Key, Key) {
        let at = |id| {
            let id = MemoryId::from_bytes(id);
            self.key(TenantKey::Fingerprint(project_key.to_owned(), form, fingerprint, id))
        };
        (at(ID_MIN), at(ID_MAX))
    }
}
