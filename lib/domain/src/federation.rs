//! The data model of federation (docs/develop/design/federation.md).
//!
//! Everything in a shared namespace has a [`Record`], a state-based CRDT that sites exchange and merge in any order. The
//! graph is a view of the records: local commands are captured into them, and merged records are projected back.

mod check;
mod key;
mod moves;
mod peer;
mod record;
mod rows;
mod share;
mod sites;
mod value;

pub use check::Refusal;
pub use key::{FederationKey, RecordKey};
pub use moves::Move;
pub use peer::{Capabilities, Coverage, PeerView, Pulled, Reach, Rules, Terms};
pub use record::{Record, Revision, RevisionId};
pub use rows::{Checkpoint, PeerState, Quarantined};
pub use share::OfficeRole;
pub(crate) use share::Readership;
pub use share::{Share, Sharing};
pub use sites::{Peer, Sites, check_site_name};
pub use value::{Attributes, Validity, Value, site_of};

use crate::base::id::TenantId;
use crate::graph::memory::VectorDraft;

/// Maximum number of records in one batch.
pub const BATCH_RECORDS_MAX: usize = 1_000;
/// Maximum number of quarantined records per tenant and peer. At the limit, the feed stops.
pub(crate) const QUARANTINE_MAX: u32 = 10_000;

/// A federation command for one tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Federate {
    pub tenant: TenantId,
    /// The peer; for [`Action::Scan`], this site.
    pub site: String,
    pub action: Action,
}

/// What a [`Federate`] command does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Tracks the namespaces that the installed policy shares, and makes records for one page of their existing data.
    Scan,
    /// Merges records from the peer.
    Merge(Batch),
    /// Notes the sequence of our feed up to which the peer has committed.
    Acknowledge(u64),
    /// Removes entries from the peer's quarantine.
    Drop(Vec<RecordKey>),
    /// Notes the peer's rules for receiving, or that they are unknown. From format 3, like the following.
    NoteRules(Option<Rules>),
    /// Notes a pull of the peer.
    NotePull(Box<Pulled>),
    /// Removes this site's copy of records that the peer wrote.
    Evict(Vec<RecordKey>),
    /// Limits deletions from before format 3 to the peers that receive them now.
    Withhold(Vec<RecordKey>),
    /// Notes when, by its own clock, the peer last erased a text. From format 5, like the following.
    NoteSearch(crate::base::time::Millis),
    /// Hides the passages of memories that the peer has deleted.
    Hide(Vec<crate::graph::removal::HiddenPassages>),
    /// Hides the evidence of memories that the peer has deleted, and further spans. Needs format 8.
    HideSpans(Vec<crate::base::id::MemoryId>, Vec<crate::graph::hidden::HiddenSpans>),
    /// Erases records that the peer wrote and has erased, whatever the rules say. Needs format 8, like the following.
    Erase {
        keys: Vec<RecordKey>,
        /// For this site's other peers. It includes the memories that stay here for somebody else's words.
        relayed: Vec<RecordKey>,
    },
    /// Notes that the peer has these erasures.
    Settle(Vec<RecordKey>),
    /// Notes that the tombstones which follow are those of moved notes. Needs format 9.
    NoteMoves(Vec<Move>),
    /// Notes what a peer's erasures by text found in the sections whose tombstones follow. Needs format 9.
    MarkParts(Vec<crate::graph::section::ErasedParts>),
    /// Notes when the peer last imported the folders of sources that it sends. Needs format 9.
    NoteImports(Vec<crate::graph::section::FolderImport>),
}

/// How the refusal of a batch starts, if the quarantine has no room.
pub const QUARANTINE_FULL: &str = "the quarantine is full";

/// Records from a peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// The checkpoint before and after. `None` for a repair, which leaves the checkpoint alone.
    pub advance: Option<(Checkpoint, Checkpoint)>,
    /// The newest sequence of the peer's feed.
    pub head: u64,
    pub records: Vec<Shipped>,
    /// Records that the leader refused before proposing.
    pub refused: Vec<(RecordKey, Refusal)>,
}

/// A record in transit, with the vector of its winning revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shipped {
    pub record: Record,
    pub vector: VectorDraft,
    /// The record is the tombstone of a memory or turn that was erased on request. Needs format 3. From format 4, it may also
    /// be a memory whose generation began with an erasure of edits.
    pub erased: bool,
}
