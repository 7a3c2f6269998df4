//! Decides which peers a deletion is for. A site that removes what others wrote deletes it only where it is shared then.

use std::collections::BTreeSet;

use super::records::Records;
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{FederationKey, Reach, Record, RecordKey, Value};
use crate::governance::erasure::Step;
use crate::graph::transcript::storage::TurnChange;
use crate::state::command::TenantCommand;
use crate::state::federation_rows::FederationRow;
use crate::state::tables::TenantKey;

/// Why records change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::apply) enum Cause {
    /// A caller's command, or a peer's deletion that is passed on.
    Request,
    Erasure,
    /// Retention or transcript ageing.
    Expiry,
    /// An operator drops a peer's data.
    Eviction,
    /// Something was removed here before, for whatever reason: an arriving record meets that, or a restore replays it.
    Projection,
    Split,
    /// A new policy.
    Rules,
}

impl Cause {
    pub(in crate::apply) fn of(command: &TenantCommand) -> Self {
        match command {
            TenantCommand::Erasure(erasure) if matches!(erasure.step, Step::Prune { .. }) => Self::Expiry,
            TenantCommand::Erasure(_) => Self::Erasure,
            TenantCommand::ChangeTurns(turns) if matches!(turns.change, TurnChange::Prune(_)) => Self::Expiry,
            TenantCommand::SplitAlias(_) => Self::Split,
            TenantCommand::InstallPolicy(..) => Self::Rules,
            _ => Self::Request,
        }
    }
}

impl Records<'_, '_> {
    /// Fixes the reach of a record's deletion. `old` is its last state, if it had one here.
    pub(super) fn set_reach(&mut self, tombstone: &Record, old: Option<&Record>) {
        let reach = self.reach_of(old.unwrap_or(tombstone));
        if reach.is_owed {
            self.note_unreached(tombstone);
        }
        self.put(FederationKey::Reach(tombstone.key), FederationRow::Reach(reach));
    }

    fn reach_of(&self, record: &Record) -> Reach {
        let rows = self.tx.rows();
        if matches!(record.key, RecordKey::Memory(id) if rows.awaits_wording(rows.follow(id))) {
            return Reach::LOCAL;
        }
        if let Some(reach) = self.inherited_reach(record) {
            return reach;
        }
        let (site, is_erasure) = (self.state.site.as_str(), self.cause == Cause::Erasure);
        let is_origin = record.belongs_to(site)
            || self.sender.as_ref().is_some_and(|peer| record.belongs_to(peer))
            || is_erasure && record.value().and_then(Value::author_site) == Some(site);
        let (peers, is_owed) = match (self.cause, is_origin) {
            (Cause::Eviction, _) | (Cause::Expiry | Cause::Projection, false) => return Reach::LOCAL,
            (Cause::Erasure, true) => (None, true),
            (_, true) => (Some(&self.holders(record) | &self.receivers(record)), true),
            (_, false) => (Some(self.receivers(record)), is_erasure),
        };
        Reach { peers, is_owed }
    }

    /// Evidence that goes with its memory or turn, and a conflict copy that goes with its original, go where that went.
    fn inherited_reach(&self, record: &Record) -> Option<Reach> {
        let rows = self.tx.rows();
        let whole = match record.value().filter(|_| self.sender.is_none())? {
            // Its erasure is what tells the peers of the edit.
            Value::Evidence(memory, evidence)
                if rows.was_erased(evidence.id) && rows.awaits_wording(rows.follow(*memory)) =>
            {
                return None;
            }
            Value::Evidence(memory, _) if rows.fate(*memory).is_removed() => RecordKey::Memory(*memory),
            Value::Evidence(_, evidence) => RecordKey::Turn(
                evidence
                    .turn
                    .as_ref()
                    .map(|span| span.turn)
                    .filter(|turn| rows.has_flag(RemovalFlag::gone(*turn)))?,
            ),
            Value::Memory(original)
                if self.cause == Cause::Projection && record.key != RecordKey::Memory(original.id) =>
            {
                return rows.reach(RecordKey::Memory(original.id));
            }
            _ => return None,
        };
        let reach = rows
            .reach(whole)
            .or_else(|| Some(self.reach_of(&self.get(whole).filter(|whole| !whole.is_deleted())?)));
        reach.map(|reach| Reach {
            is_owed: false,
            ..reach
        })
    }

    /// The peers that may have got a record from this site. Any other keeps the copy that it brings when it joins.
    fn holders(&self, record: &Record) -> BTreeSet<String> {
        let mut peers = self.tx.rows().known_peers();
        peers.retain(|peer| {
            let view = self.tx.rows().peer_view(peer);
            view.terms.is_empty() || view.was_sent(record)
        });
        peers
    }

    /// The peers that get this record's changes now.
    pub(super) fn receivers(&self, record: &Record) -> BTreeSet<String> {
        self.tx.rows().receivers(record)
    }

    /// Whether only this site's copy of a deleted record is gone.
    pub(super) fn is_local(&self, key: RecordKey) -> bool {
        self.tx.rows().reach(key) == Some(Reach::LOCAL)
    }

    /// A peer deleted what this site had only removed locally. The deletion is passed on after all.
    pub(super) fn pass_on(&mut self, tombstone: &Record) {
        let peers = self.receivers(tombstone);
        if self.is_local(tombstone.key) && !peers.is_empty() {
            self.limit(tombstone.key, peers);
            self.send_again(tombstone.key);
        }
    }

    /// Called before a link is removed here. For another site's link, that has a reach like a deletion.
    pub(super) fn set_link_reach(&mut self, key: RecordKey) {
        if let Some(record) = self.get(key).filter(|record| !record.belongs_to(&self.state.site)) {
            self.limit(key, self.receivers(&record));
        }
    }

    /// A link that is drawn again, at any site, forgets the reach of its removal.
    pub(super) fn clear_link_reach(&mut self, link: &Record) {
        if link.value() != Some(&Value::Removed) && self.tx.rows().reach(link.key).is_some() {
            self.tx.delete(TenantKey::Federation(FederationKey::Reach(link.key)));
        }
    }

    pub(super) fn limit(&mut self, key: RecordKey, peers: BTreeSet<String>) {
        let reach = Reach {
            peers: Some(peers),
            is_owed: false,
        };
        self.put(FederationKey::Reach(key), FederationRow::Reach(reach));
    }

    pub(super) fn evict(&mut self, site: &str, keys: &[RecordKey]) {
        self.cause = Cause::Eviction;
        for key in keys.iter().filter(|key| !matches!(key, RecordKey::Link(..))) {
            if self
                .get(*key)
                .is_some_and(|record| record.value().and_then(Value::author_site) == Some(site))
            {
                self.delete(*key);
            }
        }
    }

    pub(super) fn withhold(&mut self, keys: &[RecordKey]) {
        for key in keys {
            if let Some(tombstone) = self.get(*key).filter(Record::is_deleted)
                && self.tx.rows().reach(*key).is_none()
            {
                self.limit(*key, self.receivers(&tombstone));
            }
        }
    }
}
