//! The authors whose records cross to a peer.

use std::collections::BTreeMap;

use super::feed::Outbound;
use crate::base::id::Principal;
use crate::base::time::Millis;
use crate::federation::{Checkpoint, Record, site_of};
use crate::query::erasure::records::ErasedNames;
use crate::state::tables::typed::TenantRows;

/// Follows a feed from its start, and collects its authors as other sites write them.
#[derive(Default)]
pub struct Authors {
    read_until: Checkpoint,
    /// When each last wrote.
    seen: BTreeMap<Principal, Millis>,
}

impl Authors {
    /// Further authors stay without a name.
    pub const MAX: usize = 5_000;

    /// Reads one page. Returns whether it was the last.
    pub fn read_page(&mut self, rows: TenantRows<'_>, feed: &Outbound<'_>, peer: &str) -> bool {
        let from = feed.resume(self.read_until);
        if from != self.read_until {
            self.seen.clear();
        }
        self.read_until = feed.read(from, |record| {
            self.add(record, peer);
            true
        });
        self.read_until.sequence >= rows.feed_state().unwrap_or_default().head
    }

    /// The peer's own revisions do not count, or it could ask for anybody's name by writing it.
    fn add(&mut self, record: Record, peer: &str) {
        for mut head in record.heads.into_iter().filter(|head| head.id.site != peer) {
            let mut authors = head.value.writers();
            authors.extend(head.value.authors().into_iter().map(|author| author.clone()));
            for author in authors {
                if site_of(&author).is_some_and(|site| site != peer)
                    && (self.seen.len() < Self::MAX || self.seen.contains_key(&author))
                {
                    let last = self.seen.entry(author).or_default();
                    *last = head.id.stamp.wall.max(*last);
                }
            }
        }
    }

    /// Those who have not been erased since they last wrote.
    pub fn not_erased(&self, rows: TenantRows<'_>) -> Vec<Principal> {
        let erased = ErasedNames::of(rows, Millis::default());
        let kept = self
            .seen
            .iter()
            .filter(|(author, at)| erased.as_ref().is_none_or(|erased| !erased.has_author(author, **at)));
        kept.map(|(author, _)| author.clone()).collect()
    }
}
