//! The audit log: per tenant, two append-only hash chains of events that hold IDs and counts but no content (I-35).

use std::collections::BTreeMap;

use sha2::{Digest as _, Sha256};

use crate::base::id::TenantId;
use crate::base::time::Millis;

/// The tenant whose control chain records changes to the cluster as a whole.
pub const CLUSTER_TENANT: &str = "system";
/// IDs in one event. Further ones are counted under `unlisted_ids`.
pub const RESOURCE_IDS_MAX: usize = 100;
/// Events in one append command, and in one read between processes.
pub const BATCH_EVENTS_MAX: usize = 250;
/// Events that one prune command deletes.
pub(crate) const PRUNE_EVENTS_MAX: u64 = 10_000;
pub(crate) const RETENTION_DAYS_MAX: u32 = 36_500;
/// The event that accounts for a chain's missing start. Its `first_seq` count is the oldest event kept.
pub const PRUNED: &str = "audit.pruned";

pub type Hash = [u8; 32];

/// An event is committed with the change that it describes, so each shard that a tenant uses needs its own chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Chain {
    /// In the tenant's rows: memories, transcripts, erasure and federation.
    #[default]
    Data,
    /// In the meta shard: the tenant, its keys and policies, and administration.
    Control,
}

impl Chain {
    pub const ALL: [Self; 2] = [Self::Data, Self::Control];

    pub const fn word(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Control => "control",
        }
    }

    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|chain| chain.word() == word)
    }
}

/// What happened, before it has a place in a chain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    pub event_type: String,
    pub action: String,
    /// `ok`, `denied` or `failed`.
    pub status: String,
    pub error_code: String,
    /// The principal.
    pub actor: String,
    pub resource_type: String,
    pub resource_ids: Vec<String>,
    pub request_id: String,
    pub counts: BTreeMap<String, u64>,
}

impl Activity {
    /// A successful activity, without an actor yet.
    pub fn new(event_type: &str, action: &str, resource_type: &str) -> Self {
        Self {
            event_type: event_type.to_owned(),
            action: action.to_owned(),
            status: "ok".to_owned(),
            resource_type: resource_type.to_owned(),
            ..Self::default()
        }
    }

    /// Adds IDs that are not listed yet, up to [`RESOURCE_IDS_MAX`].
    #[must_use]
    pub fn on<T: ToString>(mut self, ids: impl IntoIterator<Item = T>) -> Self {
        let mut unlisted = 0;
        for id in ids {
            let id = id.to_string();
            if self.resource_ids.contains(&id) {
                continue;
            }
            if self.resource_ids.len() < RESOURCE_IDS_MAX {
                self.resource_ids.push(id);
            } else {
                unlisted += 1;
            }
        }
        self.count("unlisted_ids", unlisted)
    }

    /// Adds to a count. Zero is left out.
    #[must_use]
    pub fn count(mut self, name: &str, amount: u64) -> Self {
        if amount > 0 {
            let count = self.counts.entry(name.to_owned()).or_default();
            *count = count.saturating_add(amount);
        }
        self
    }
}

/// A gateway's statement that a chain had a certain hash at a certain time. Nodes do not have the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    pub signed_at: Millis,
    pub bytes: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Event {
    /// Dense, from 1.
    pub seq: u64,
    /// Never decreases along a chain (I-08).
    pub at: Millis,
    pub activity: Activity,
    /// Zero for the first event.
    pub prev_hash: Hash,
    pub hash: Hash,
    /// Added later, and not part of the hash. It covers this event and all before it.
    pub signature: Option<Signature>,
}

impl Event {
    /// SHA-256 over length-prefixed fields. Persisted: the order and encoding must never change.
    pub fn compute_hash(&self, tenant: &TenantId, chain: Chain) -> Hash {
        let mut hasher = Sha256::new();
        let mut add = |bytes: &[u8]| {
            hasher.update((bytes.len() as u64).to_be_bytes());
            hasher.update(bytes);
        };
        let activity = &self.activity;
        add(b"waggle audit event v1");
        add(tenant.as_str().as_bytes());
        add(chain.word().as_bytes());
        add(&self.prev_hash);
        add(&self.seq.to_be_bytes());
        add(&self.at.0.to_be_bytes());
        for text in [
            &activity.event_type,
            &activity.action,
            &activity.status,
            &activity.error_code,
            &activity.actor,
            &activity.resource_type,
            &activity.request_id,
        ] {
            add(text.as_bytes());
        }
        add(&(activity.resource_ids.len() as u64).to_be_bytes());
        for id in &activity.resource_ids {
            add(id.as_bytes());
        }
        for (name, count) in &activity.counts {
            add(name.as_bytes());
            add(&count.to_be_bytes());
        }
        hasher.finalize().into()
    }
}

/// The state of a chain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Head {
    /// The newest event, or 0.
    pub seq: u64,
    pub hash: Hash,
    /// Retention has deleted the events up to this one.
    pub pruned: u64,
    /// The newest signed event, or 0.
    pub signed: u64,
    /// 0 keeps every event.
    pub retention_days: u32,
}

/// A chain's head is stored under number 0, and each event under its `seq`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuditRow {
    Head(Head),
    Event(Box<Event>),
}

/// A command on one chain. Needs format 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Audit {
    pub tenant: TenantId,
    pub chain: Chain,
    pub step: Step,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Appends what a gateway saw: reads, denials and failures.
    Append(Vec<Activity>),
    /// Attaches a signature to the event with this number and hash, unless it has one.
    Sign(u64, Hash, Signature),
    /// Sets the retention in days; 0 turns it off.
    SetRetention(u32),
    /// Deletes the oldest events that have expired by this time.
    Prune(Millis),
}
