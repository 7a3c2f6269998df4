//! Finds by their short handles the items that no index has any more.

use crate::base::handle::Handle;
use crate::base::id::{ErasedId, MemoryId};
use crate::graph::removal::RemovalKey;
use crate::state::tables::TenantKey;
use crate::state::tables::typed::TenantRows;

const PAGE: usize = 1_024;

impl TenantRows<'_> {
    /// The IDs of the deleted and the merged items that have one of these handles.
    pub fn removed_with_handles(&self, handles: &[Handle]) -> Vec<[u8; 16]> {
        let kinds: [fn([u8; 16]) -> TenantKey; 2] = [
            |id| TenantKey::Removal(RemovalKey::Record(ErasedId::from_bytes(id))),
            |id| TenantKey::Redirect(MemoryId::from_bytes(id)),
        ];
        let mut found = Vec::new();
        for kind in kinds {
            let mut next = Some(kind([0; 16]));
            while let Some(from) = next.take() {
                let mut page = self.range(from, kind([0xff; 16]), PAGE + 1);
                if page.len() > PAGE {
                    next = page.pop().map(|(key, _)| key);
                }
                for (key, _) in page {
                    let id = match key {
                        TenantKey::Removal(RemovalKey::Record(id)) => id.bytes(),
                        TenantKey::Redirect(id) => id.bytes(),
                        _ => continue,
                    };
                    found.extend(handles.contains(&Handle::of(&id)).then_some(id));
                }
            }
        }
        found
    }
}
