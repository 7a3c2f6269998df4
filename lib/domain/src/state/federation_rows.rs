//! The rows that federation keeps for a tenant.

use std::collections::BTreeSet;

use crate::base::scope::{name_key, namespace_of};
use crate::base::time::Stamp;
use crate::federation::{PeerState, PeerView, Quarantined, Reach, Record, RecordKey};
use crate::governance::policy::Pattern;
use crate::state::tables::TenantKey;

/// The row under a `FederationKey` of the same name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FederationRow {
    State(FeedState),
    /// With the sequence of its latest change.
    Record(u64, Record),
    /// Which record changed, and when.
    Feed(RecordKey, Stamp),
    Dependent,
    Peer(PeerState),
    Quarantine(Quarantined),
    Reach(Reach),
    View(PeerView),
    FormerName(String),
    /// The sites whose words were erased.
    OwedErasure(BTreeSet<String>),
    /// The site's name.
    FormerWriter(String),
}

/// Present once a tenant has shared anything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeedState {
    /// The name of this site.
    pub site: String,
    /// The newest sequence.
    pub head: u64,
    /// The namespaces that have records. Only grows, so that changes made while unshared are known when sharing resumes.
    pub tracked: BTreeSet<Pattern>,
    /// The next row of the initial scan, while one runs.
    pub scan: Option<TenantKey>,
}

impl FeedState {
    pub(crate) fn tracks(&self, project: &str) -> bool {
        let key = name_key(project);
        let mut by_name = Pattern::covering(&key);
        Pattern::covering(&namespace_of(project)).any(|pattern| self.tracked.contains(&pattern))
            || by_name.any(|pattern| self.tracked.contains(&pattern) && pattern.is_project_name())
    }
}
