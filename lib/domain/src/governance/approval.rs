//! Writes that a namespace holds until somebody approves them.
//!
//! The held write is the log entry that the leader proposed, so it is already redacted. It has a row of its own, which is
//! deleted when the approval ends.

use crate::base::id::{Principal, TenantId};
use crate::base::time::Millis;

/// The section of the policy file.
pub const SECTION: &str = "approvals";
/// The flag that makes a namespace hold writes.
pub(crate) const HOLD: &str = "approvals.hold";

/// The state of an approval. The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Pending = 1,
    Executed = 2,
    /// Approved but refused, or withdrawn by an erasure.
    Failed = 3,
    Rejected = 4,
    Expired = 5,
}

impl Status {
    pub const ALL: [Self; 5] = [
        Self::Pending,
        Self::Executed,
        Self::Failed,
        Self::Rejected,
        Self::Expired,
    ];

    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|status| *status as u8 == number)
    }

    pub const fn word(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Executed => "executed",
            Self::Failed => "failed",
            Self::Rejected => "rejected",
            Self::Expired => "expired",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Approval {
    /// The number of the event that requested it.
    pub id: u64,
    /// The number of the event that ended it; 0 before that.
    pub ended_event: u64,
    pub status: Status,
    pub operation: String,
    /// The first namespace that holds it.
    pub namespace: String,
    /// The keys of all projects that it would change.
    pub projects: Vec<String>,
    pub requester: Principal,
    pub created_at: Millis,
    /// Empty unless somebody decided.
    pub decided_by: String,
    pub note: String,
    pub failure: String,
}

impl Approval {
    pub const NOTE_BYTES_MAX: usize = 1_024;

    pub const fn expires_at(&self) -> Millis {
        self.created_at.plus(Millis::DAY)
    }

    /// Expiry is recorded only by the next change to the tenant's approvals.
    pub fn status_at(&self, now: Millis) -> Status {
        match self.status {
            Status::Pending if now >= self.expires_at() => Status::Expired,
            status => status,
        }
    }
}

/// A tenant's pending and latest ended approvals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Approvals {
    /// The number of the latest event.
    pub last_event: u64,
    /// The latest event of an approval that is no longer kept.
    pub forgotten_event: u64,
    /// In the order of their IDs.
    pub all: Vec<Approval>,
}

impl Approvals {
    pub const PENDING_MAX: usize = 200;
    /// So that one agent cannot take every place.
    pub(crate) const PENDING_PER_REQUESTER_MAX: usize = 50;
    pub(crate) const ENDED_KEPT: usize = 200;

    pub fn find(&self, id: u64) -> Option<&Approval> {
        self.all.iter().find(|approval| approval.id == id)
    }

    /// Those that have a held write, even if their time is over.
    pub fn pending(&self) -> impl Iterator<Item = &Approval> {
        self.all.iter().filter(|approval| approval.status == Status::Pending)
    }
}

/// Approves or rejects a held write. Needs format 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decide {
    pub tenant: TenantId,
    pub id: u64,
    pub approve: bool,
    pub note: String,
}

/// Overrides what a namespace that holds writes does with a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Review {
    /// It waits: a conversation, or the deletion of another author's work.
    Required,
    /// It runs at once: a restore, or the extraction from turns that are stored already.
    Waived,
}
