//! The command that deletes several items as one batch and hides their words, and the row that it leaves for the exchange which
//! asked for it. From format 8.

use crate::base::id::{MemoryId, TenantId, TurnId};
use crate::base::time::Millis;
use crate::graph::hidden::HiddenSpans;

/// The leader has compared the texts. Apply skips what is gone by then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forget {
    pub tenant: TenantId,
    pub memories: Vec<MemoryId>,
    /// The memories that rest on these stay, unless they are named too.
    pub turns: Vec<TurnId>,
    /// Beside the evidence of `memories`, which apply hides itself.
    pub hidden: Vec<HiddenSpans>,
    /// The earlier batch that the items join.
    pub batch: Option<u64>,
    /// A hash of the caller's owner, and the change of their row.
    pub watch: Option<(u64, WatchChange)>,
    /// Those of `memories` that go because they have been moved. Needs format 9.
    pub moves: Vec<MovedNote>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovedNote {
    pub original: MemoryId,
    pub copy: MemoryId,
    /// The version that was copied. If the original has another by now, nothing is deleted.
    pub expected_version: Option<u32>,
    /// Fewer people read the copy.
    pub is_narrowed: bool,
}

impl Forget {
    pub const fn new(tenant: TenantId) -> Self {
        Self {
            tenant,
            memories: Vec::new(),
            turns: Vec::new(),
            hidden: Vec::new(),
            batch: None,
            watch: None,
            moves: Vec::new(),
        }
    }

    pub const fn deletes(&self) -> bool {
        !self.memories.is_empty() || !self.turns.is_empty()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchChange {
    /// Adds the command's own batch.
    Deletion,
    PrivateNote(MemoryId),
    /// Only release 0.6.0 proposed this and the next. A chat app has recorded the exchange that follows everything so far.
    ChatRecorded,
    /// The request for this batch has been found, so it and the earlier ones are done.
    Joined(u64),
    /// The chat that may have asked for this deletion or private note has come, so no later one is taken for it. Needs format 10.
    ChatCame(MemoryId),
}

/// What an agent has lately deleted or stored privately for one person or service. The exchange that asked for it arrives later.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Watches {
    /// The oldest first.
    pub all: Vec<Watch>,
}

impl Watches {
    pub const KEPT_MAX: usize = 32;

    /// The key of the row of a person or credential, and of the end user for whom it calls.
    pub fn key(owner: &str, end_user: Option<&str>) -> u64 {
        let name = [owner, end_user.unwrap_or_default()].join("\0");
        xxhash_rust::xxh3::xxh3_64(name.as_bytes())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watch {
    pub at: Millis,
    pub subject: Watched,
    /// No chat has been refused for it, so a leader that lacks its quote may refuse one.
    pub awaits_chat: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watched {
    Batch(u64),
    PrivateNote(MemoryId),
}
