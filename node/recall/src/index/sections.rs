//! Which items are sections of documents, without reading them.

use waggle_domain::base::id::Item;
use waggle_domain::graph::attributes::tags;

use super::TenantIndex;

impl TenantIndex {
    pub(crate) fn is_section(&self, item: Item) -> bool {
        matches!(item, Item::Memory(_)) && self.with_slot(item, Self::has_section_in) == Some(true)
    }

    pub(super) fn has_section_in(&self, slot: usize) -> bool {
        let mut own = self.columns.tags(slot).iter();
        own.any(|tag| tags::is_of_document(self.names.tags.name(*tag)))
    }
}
