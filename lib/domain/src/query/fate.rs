//! What has become of a memory or a turn.
//!
//! Ana deletes a note. The note is then [`Fate::InTrash`] for 14 days, and [`Fate::Deleted`] after that. If an administrator erases the
//! note at any of those times, it is [`Fate::Erased`] for good.
//!
//! The answer is spread over several rows: the item's own, a memory's tombstone or a turn's flag `Gone`, the trash's entry, and the flag
//! `Erased`. Read those directly only for what else they hold, such as who removed the item and when.

use crate::base::id::{ErasedId, Item};
use crate::base::removal_flag::RemovalFlag;
use crate::state::tables::typed::TenantRows;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// No row knows the ID.
    Unknown,
    /// Its rows are there. A memory that has ended is live too.
    Live,
    /// It was removed, and somebody can restore it.
    InTrash,
    /// It was removed, and its text has left this site. A backup, an export or a peer can bring it back.
    Deleted,
    /// It was removed, and nothing may bring it back.
    Erased,
    /// This site never stored it, but has learnt of its erasure, and will not take it in.
    Barred,
}

impl Fate {
    pub const fn is_removed(self) -> bool {
        matches!(self, Self::InTrash | Self::Deleted | Self::Erased)
    }

    /// Whether this site has had it, so that no new item can take its ID.
    pub const fn was_stored(self) -> bool {
        !matches!(self, Self::Unknown | Self::Barred)
    }
}

impl TenantRows<'_> {
    /// A memory that was merged shares the fate of the memory that took it in.
    pub fn fate(&self, item: impl Into<Item>) -> Fate {
        let (id, is_removed): (ErasedId, bool) = match item.into() {
            Item::Memory(id) => {
                let last = self.follow(id);
                if self.memory(last).is_some() {
                    return Fate::Live;
                }
                (last.into(), self.tombstone(last).is_some())
            }
            Item::Turn(id) => {
                if self.turn_row(id).is_some() {
                    return Fate::Live;
                }
                (id.into(), self.has_flag(RemovalFlag::gone(id)))
            }
        };
        match (is_removed, self.was_erased(id)) {
            (false, false) => Fate::Unknown,
            (false, true) => Fate::Barred,
            (true, true) => Fate::Erased,
            (true, false) if self.trash_entry(id).is_some() => Fate::InTrash,
            (true, false) => Fate::Deleted,
        }
    }
}
