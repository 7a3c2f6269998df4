//! How a load reads its documents.

use waggle_domain::base::id::{Item, TenantId};

use super::Source;
use crate::index::{Document, TenantIndex};
use crate::project::Summaries;

/// Few enough that a page of the longest turns, of 1 MiB each, fits into memory beside everything else.
const PAGE: usize = 64;

/// A source that chooses its own order and threads.
pub trait Scan {
    /// Why a read failed.
    type Error;
    /// Whether [`Self::scan`] heeds the budget.
    const CAN_BE_CUT: bool = true;

    /// The index from its files, within about `bytes_max` and with all changes so far. `None` if it has to be scanned.
    fn open(&self, _tenant: &TenantId, _bytes_max: usize) -> Option<TenantIndex> {
        None
    }

    /// Passes pages of documents with their summaries to `add`, which returns whether there is room for more. Returns whether it
    /// passed all.
    fn scan(
        &self,
        tenant: &TenantId,
        add: &(dyn Fn(&[Document], Summaries) -> bool + Sync),
    ) -> Result<bool, Self::Error>;

    /// As [`Source::document`].
    fn document(&self, tenant: &TenantId, item: Item) -> Result<Option<Document>, Self::Error>;

    /// As [`Source::summaries`].
    fn summaries(&self, _tenant: &TenantId, _documents: &[Document]) -> Summaries {
        Summaries::default()
    }
}

/// Reads a source page by page, to its end.
pub(super) struct Paged<'a, S>(pub(super) &'a S);

impl<S: Source> Scan for Paged<'_, S> {
    type Error = S::Error;
    const CAN_BE_CUT: bool = false;

    fn scan(&self, tenant: &TenantId, add: &(dyn Fn(&[Document], Summaries) -> bool + Sync)) -> Result<bool, S::Error> {
        let mut last: Option<Document> = None;
        loop {
            let page = self.0.page(tenant, last.as_ref(), PAGE)?;
            if page.is_empty() {
                return Ok(true);
            }
            add(&page, self.summaries(tenant, &page));
            last = page.into_iter().next_back();
        }
    }

    fn document(&self, tenant: &TenantId, item: Item) -> Result<Option<Document>, S::Error> {
        self.0.document(tenant, item)
    }

    fn summaries(&self, tenant: &TenantId, documents: &[Document]) -> Summaries {
        self.0.summaries(tenant, documents)
    }
}
