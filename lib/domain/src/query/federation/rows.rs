//! Typed access to a tenant's federation rows.

use std::collections::BTreeSet;

use crate::base::id::Principal;
use crate::base::time::Stamp;
use crate::federation::{
    BATCH_RECORDS_MAX, FederationKey, PeerState, PeerView, Quarantined, Reach, Record, RecordKey, Sharing, site_of,
};
use crate::state::federation_rows::{FederationRow, FeedState};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

impl TenantRows<'_> {
    pub fn federation(&self, key: FederationKey) -> Option<FederationRow> {
        match self.get(TenantKey::Federation(key))? {
            Row::Federation(row) => Some(*row),
            _ => None,
        }
    }

    pub(crate) fn federation_range(
        &self,
        from: FederationKey,
        to: FederationKey,
        limit: usize,
    ) -> Vec<(FederationKey, FederationRow)> {
        let rows = self.range(TenantKey::Federation(from), TenantKey::Federation(to), limit);
        let typed = |entry| match entry {
            (TenantKey::Federation(key), Row::Federation(row)) => Some((key, *row)),
            _ => None,
        };
        rows.into_iter().filter_map(typed).collect()
    }

    pub fn feed_state(&self) -> Option<FeedState> {
        match self.federation(FederationKey::State)? {
            FederationRow::State(state) => Some(state),
            _ => None,
        }
    }

    /// Whether the installed policy shares data that has no records yet.
    pub fn needs_scan(&self) -> bool {
        let state = self.feed_state().unwrap_or_default();
        state.scan.is_some()
            || Sharing::patterns(&self.policy_view().settings.tenant).any(|pattern| !state.tracked.contains(pattern))
    }

    pub fn record(&self, key: RecordKey) -> Option<Record> {
        self.sequenced_record(key).map(|(_, record)| record)
    }

    pub(crate) fn sequenced_record(&self, key: RecordKey) -> Option<(u64, Record)> {
        match self.federation(FederationKey::Record(key))? {
            FederationRow::Record(sequence, record) => Some((sequence, record)),
            _ => None,
        }
    }

    pub fn peer_state(&self, peer: &str) -> PeerState {
        match self.federation(FederationKey::Peer(peer.to_owned())) {
            Some(FederationRow::Peer(state)) => state,
            _ => PeerState::default(),
        }
    }

    pub fn peer_view(&self, peer: &str) -> PeerView {
        match self.federation(FederationKey::View(peer.to_owned())) {
            Some(FederationRow::View(view)) => view,
            _ => PeerView::default(),
        }
    }

    /// The peers that have exchanged records with this tenant, including removed ones.
    pub(crate) fn known_peers(&self) -> BTreeSet<String> {
        // Site names sort below a tilde.
        let [from, to] = ["", "~"].map(|name| FederationKey::Peer(name.to_owned()));
        let name = |(key, _)| match key {
            FederationKey::Peer(name) => Some(name),
            _ => None,
        };
        self.federation_range(from, to, usize::MAX)
            .into_iter()
            .filter_map(name)
            .collect()
    }

    /// The peers that get this record's changes under the installed `policy`.
    pub(crate) fn receivers(&self, record: &Record) -> BTreeSet<String> {
        let view = self.policy_view();
        let tombstone = Record::tombstone(record.key, record.projects.clone());
        let readership = self.readership(&tombstone);
        let receives = |peer: &&str| {
            Sharing::of_view(&view, peer).of_record_for(&tombstone, readership).send
                && self.peer_view(peer).accepts_for(&tombstone, readership)
        };
        Sharing::peers(&view.settings.tenant)
            .filter(receives)
            .map(str::to_owned)
            .collect()
    }

    /// `None` for a deletion from before format 3, which is for every peer.
    pub fn reach(&self, key: RecordKey) -> Option<Reach> {
        match self.federation(FederationKey::Reach(key))? {
            FederationRow::Reach(reach) => Some(reach),
            _ => None,
        }
    }

    /// The feed's entries after a sequence.
    pub(crate) fn feed_entries(&self, after: u64, limit: usize) -> Vec<(u64, RecordKey, Stamp)> {
        let [from, to] = [after.saturating_add(1), u64::MAX].map(FederationKey::Feed);
        let typed = |entry| match entry {
            (FederationKey::Feed(sequence), FederationRow::Feed(key, stamp)) => Some((sequence, key, stamp)),
            _ => None,
        };
        self.federation_range(from, to, limit)
            .into_iter()
            .filter_map(typed)
            .collect()
    }

    /// A page of the records whose latest change is after a sequence, and the sequence to continue at.
    pub fn records_after(&self, after: u64) -> (Vec<Record>, Option<u64>) {
        let entries = self.feed_entries(after, BATCH_RECORDS_MAX);
        let latest = |(sequence, key, _): &(u64, RecordKey, Stamp)| {
            let (latest, record) = self.sequenced_record(*key)?;
            (latest == *sequence).then_some(record)
        };
        let next = entries.get(BATCH_RECORDS_MAX - 1).map(|(sequence, ..)| *sequence);
        (entries.iter().filter_map(latest).collect(), next)
    }

    /// A peer's quarantine, in key order.
    pub fn quarantine(&self, peer: &str) -> Vec<(RecordKey, Quarantined)> {
        let at = |key| FederationKey::Quarantine(peer.to_owned(), key);
        let typed = |entry| match entry {
            (FederationKey::Quarantine(_, key), FederationRow::Quarantine(entry)) => Some((key, entry)),
            _ => None,
        };
        let rows = self.federation_range(at(RecordKey::FIRST), at(RecordKey::LAST), usize::MAX);
        rows.into_iter().filter_map(typed).collect()
    }

    /// The other site that a memory or turn comes from: the one that wrote its current text, or else its author's.
    pub fn origin_site(&self, key: RecordKey, author: &Principal) -> Option<String> {
        let written_at = self.feed_state().and_then(|state| {
            let site = self.record(key)?.heads.pop()?.id.site;
            (site != state.site).then_some(site)
        });
        written_at.or_else(|| site_of(author).map(str::to_owned))
    }
}
