//! An erasure of a site's own records reaches their holders even where the rules no longer carry it. From format 8.

use std::collections::BTreeSet;

use super::Cause;
use super::records::Records;
use crate::base::format::FormatVersion;
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{FederationKey, PeerView, Record, RecordKey, Shipped, Value};
use crate::graph::memory::VectorDraft;
use crate::query::federation::erasures::{erased_writers, is_erasable_by, last_writer, writing_site};
use crate::state::federation_rows::FederationRow;
use crate::state::tables::TenantKey;

impl Records<'_, '_> {
    /// Notes the erasures among the feed's entries after `head`, for each peer that may hold the record. That includes the
    /// present receivers, because the rules may change before they pull. `late` were deleted before this command.
    pub(super) fn owe_erasures(&mut self, head: u64, cause: Cause, late: &BTreeSet<RecordKey>) {
        if self.tx.format < FormatVersion::EIGHTH || cause == Cause::Expiry || !self.has_tombstones {
            return;
        }
        let rows = self.tx.rows();
        let mut erased = Vec::new();
        for (_, key, _) in rows.feed_entries(head, usize::MAX) {
            let Some(tombstone) = rows.record(key) else { continue };
            // The erasure of a live record of another site is owed too, but only to its present receivers.
            let is_own = rows.reach(key).is_some_and(|reach| {
                reach.peers.is_none() || reach.is_owed && (cause != Cause::Erasure || late.contains(&key))
            });
            if is_own && tombstone.erasure_mark().is_some_and(|mark| rows.has_flag_key(mark)) {
                erased.push(tombstone);
            }
        }
        self.owe(&erased, None);
    }

    /// Called before a batch is merged. A hub owes its other peers the erasures that come from their records' own site.
    pub(super) fn owe_relayed(&mut self, peer: &str, batch: &[Shipped]) {
        if self.tx.format < FormatVersion::EIGHTH {
            return;
        }
        let rows = self.tx.rows();
        let erasures = batch
            .iter()
            .filter(|shipped| shipped.erased && shipped.record.is_deleted());
        let mut stored = Vec::from_iter(erasures.filter_map(|shipped| rows.record(shipped.record.key)));
        stored.retain(|record| match writing_site(rows, record) {
            Some(writer) => writer == peer,
            // This site has evicted its copy, or that has expired. If it is erased here, the peer may only be echoing that.
            None => {
                record.erasure_mark().is_some_and(|mark| !rows.has_flag_key(mark))
                    && last_writer(rows, record).is_none_or(|writer| writer == peer)
            }
        });
        self.owe(&stored, Some(peer));
    }

    /// Called before a record becomes a tombstone. What this site gave to another's memory is its own, wherever that memory's
    /// erasure goes.
    pub(super) fn owe_own_evidence(&mut self, old: &Record) {
        if self.tx.format >= FormatVersion::EIGHTH
            && self.cause == Cause::Erasure
            && let Some(value @ Value::Evidence(memory, _)) = old.value()
            && value.author_site() == Some(self.state.site.as_str())
            && self.tx.rows().was_erased(*memory)
        {
            self.owe(std::slice::from_ref(old), None);
        }
    }

    /// Called before a record becomes a tombstone, which names no writer. An erasure's digest can only be matched with one.
    pub(super) fn note_former_writer(&mut self, old: &Record) {
        if self.tx.format >= FormatVersion::EIGHTH
            && old.key.item().is_some()
            && let Some(writer) = old.value().and_then(Value::author_site)
            && writer != self.state.site
            && self.tx.rows().known_peers().len() > 1
        {
            self.put(
                FederationKey::FormerWriter(old.key),
                FederationRow::FormerWriter(writer.to_owned()),
            );
        }
    }

    /// Without a sender, the records are this site's.
    fn owe(&mut self, erased: &[Record], sender: Option<&str>) {
        if erased.is_empty() {
            return;
        }
        let mut peers = self.tx.rows().known_peers();
        peers.retain(|peer| Some(peer.as_str()) != sender);
        for peer in peers {
            let view = self.tx.rows().peer_view(&peer);
            // A full list has forgotten the oldest terms.
            let may_hold = |record: &&Record| view.terms.len() == PeerView::TERMS_MAX || view.was_sent(record);
            for record in erased.iter().filter(may_hold) {
                let rows = self.tx.rows();
                let mut writers = erased_writers(rows, &peer, record.key);
                writers.insert(match sender {
                    Some(sender) => last_writer(rows, record).unwrap_or_else(|| sender.to_owned()),
                    None => self.state.site.clone(),
                });
                self.put(
                    FederationKey::OwedErasure(peer.clone(), record.key),
                    FederationRow::OwedErasure(writers),
                );
            }
        }
    }

    pub(super) fn settle(&mut self, peer: &str, keys: &[RecordKey]) {
        for key in keys {
            self.tx
                .delete(TenantKey::Federation(FederationKey::OwedErasure(peer.to_owned(), *key)));
            self.note_deleted_at(peer, *key);
            // Otherwise the next change of rules would take it for a deletion that the peer has missed.
            let rows = self.tx.rows();
            let acknowledged = rows.peer_state(peer).acknowledged;
            if rows
                .sequenced_record(*key)
                .is_some_and(|(sequence, _)| sequence > acknowledged)
                && let Some(item) = key.item()
            {
                self.tx.set_flag(RemovalFlag::ErasureConfirmed(peer, item));
            }
        }
    }

    /// As if the feed had brought these erasures. Those of `relayed` are owed to the other peers.
    pub(super) fn erase_for(&mut self, peer: &str, keys: &[RecordKey], relayed: &[RecordKey]) {
        let passed_on = Vec::from_iter(relayed.iter().filter_map(|key| self.tx.rows().record(*key)));
        self.owe(&passed_on, Some(peer));
        let rows = self.tx.rows();
        let stored = keys.iter().filter_map(|key| rows.record(*key));
        // All are judged first, because one erasure takes the evidence of another's author with it.
        let erasable = Vec::from_iter(stored.filter(|record| is_erasable_by(rows, record, peer)));
        for record in erasable {
            let shipped = Shipped {
                record: record.deleted(),
                vector: VectorDraft::Pending,
                erased: true,
            };
            self.receive(peer, &shipped);
        }
        self.project();
        // Otherwise hubs in a ring would pass them round for ever.
        for key in relayed.iter().chain(keys) {
            self.tx.delete(TenantKey::Federation(FederationKey::FormerWriter(*key)));
        }
    }
}
