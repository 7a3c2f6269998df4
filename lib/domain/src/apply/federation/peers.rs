//! Keeps this site's view of each peer, including the deletions that the rules keep from it.

use super::records::Records;
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{FederationKey, PeerView, Pulled, Record, RecordKey, Rules};
use crate::query::federation::feed::{BACKLOG_MAX, Outbound};
use crate::state::federation_rows::FederationRow;

impl Records<'_, '_> {
    fn change_view(&mut self, peer: &str, change: impl FnOnce(&Self, &mut PeerView)) {
        let old = self.tx.rows().peer_view(peer);
        let mut view = old.clone();
        change(self, &mut view);
        if view != old {
            self.put(FederationKey::View(peer.to_owned()), FederationRow::View(view));
        }
    }

    pub(super) fn note_rules(&mut self, peer: &str, rules: Option<Rules>) {
        self.change_view(peer, |_, view| view.receives = rules);
        self.withdraw_clean_ups(peer);
        self.note_skipped(peer);
    }

    /// The peer may have stopped receiving long before it could say so. Waiting deletions of other sites' data, and those
    /// from before format 3, may then be clean-ups, and are no longer for it.
    fn withdraw_clean_ups(&mut self, peer: &str) {
        let rows = self.tx.rows();
        let (view, ours) = (rows.peer_view(peer), rows.sharing(peer));
        for key in self.waiting(peer, &view) {
            let reach = self.tx.rows().reach(key);
            if reach
                .as_ref()
                .is_none_or(|reach| !reach.is_owed && reach.includes(peer))
                && let Some(tombstone) = self
                    .get(key)
                    .filter(|record| record.is_deleted() && !record.is_derived_tombstone())
                && self.tx.rows().share_of(&ours, &tombstone).send
                && !view.accepts_for(&tombstone, self.tx.rows().readership(&tombstone))
            {
                let mut peers = reach
                    .and_then(|reach| reach.peers)
                    .unwrap_or_else(|| self.receivers(&tombstone));
                peers.remove(peer);
                self.limit(key, peers);
            }
        }
    }

    /// The records that changed after the last that the peer is known to have.
    fn waiting(&self, peer: &str, view: &PeerView) -> Vec<RecordKey> {
        let (rows, covered) = (self.tx.rows(), view.earlier.as_ref().map_or(0, |earlier| earlier.until));
        let entries = rows.feed_entries(rows.peer_state(peer).acknowledged.max(covered), BACKLOG_MAX);
        entries.into_iter().map(|(_, key, _)| key).collect()
    }

    /// The peer has sent a deletion itself, or has confirmed it, so it does not lack it.
    pub(super) fn note_deleted_at(&mut self, peer: &str, key: RecordKey) {
        self.change_view(peer, |_, view| _ = view.skipped.remove(&key));
    }

    pub(super) fn note_pull(&mut self, peer: &str, pull: &Pulled) {
        self.change_view(peer, |this, view| {
            *view = Outbound::view_after(this.tx.rows(), peer, pull)
        });
    }

    /// Notes a new deletion at the peers that have the thing and do not receive its namespace now.
    pub(super) fn note_unreached(&mut self, tombstone: &Record) {
        if matches!(tombstone.key, RecordKey::Evidence(_)) {
            return;
        }
        for peer in &self.tx.rows().known_peers() - &self.receivers(tombstone) {
            self.change_view(&peer, |_, view| {
                if view.was_sent(tombstone) {
                    view.skip(tombstone.key);
                }
            });
        }
    }

    /// After a change of rules, notes the waiting deletions that will not cross any more.
    pub(super) fn note_skipped(&mut self, peer: &str) {
        self.change_view(peer, |this, view| {
            let rows = this.tx.rows();
            for key in this.waiting(peer, view) {
                if matches!(key, RecordKey::Memory(_) | RecordKey::Turn(_))
                    && rows.reach(key).is_some_and(|reach| reach.includes(peer))
                    && let Some(tombstone) = this.get(key)
                    && view.was_sent(&tombstone)
                    && !this.receivers(&tombstone).contains(peer)
                    && !key
                        .item()
                        .is_some_and(|item| rows.has_flag(RemovalFlag::ErasureConfirmed(peer, item)))
                {
                    view.skip(key);
                }
            }
        });
    }

    /// Forgets the skipped deletions that wider rules have delivered since.
    pub(super) fn confirm_skipped(&mut self, peer: &str, acknowledged: u64) {
        self.change_view(peer, |this, view| {
            let Some(terms) = view
                .terms
                .last()
                .filter(|terms| Some(&terms.theirs) == view.receives.as_ref())
            else {
                return;
            };
            let (rows, feed) = (this.tx.rows(), Outbound::under(this.tx.rows(), peer, terms));
            view.skipped.retain(|key| {
                let delivered = rows
                    .sequenced_record(*key)
                    .filter(|(sequence, _)| *sequence <= acknowledged);
                delivered
                    .and_then(|(_, record)| feed.allowed_by_rules(record))
                    .is_none()
            });
        });
    }
}
