//! Federation in apply: capturing local changes into records, merging records from peers, and projecting them to the graph.
//!
//! Whenever the projection has to decide something (a cycle of merges, a duplicate, a contradiction), it writes the decision
//! to a record. The graph therefore depends on the records alone, whatever order they arrived in.

mod attributes;
mod capture;
mod compare;
mod edits;
mod erasures;
mod evidence;
mod facts;
mod generations;
mod history;
mod links;
mod losers;
mod memories;
mod moves;
mod peers;
mod reach;
mod records;
mod removals;
mod rename;
mod turns;

use std::collections::BTreeSet;

use records::Records;

use super::Body;
use super::policy::check_count;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{MemoryId, Principal};
use crate::base::time::Stamp;
use crate::federation::{
    Action, BATCH_RECORDS_MAX, Batch, Federate, FederationKey, PeerState, QUARANTINE_FULL, QUARANTINE_MAX, Quarantined,
    RecordKey, Refusal, check_site_name,
};
use crate::graph::memory::Memory;
use crate::graph::removal::RemovalCause;
use crate::query::federation::admission::check;
use crate::state::federation_rows::FederationRow;
use crate::state::outcome::{Effects, Outcome, Rejection};
use crate::state::tables::{Key, Row, ShardKey, Tables, TenantKey};

pub(super) use reach::Cause;
/// Runs a local command and records what it changed in tracked namespaces.
pub(super) fn capturing(
    tx: &mut Transaction<'_>,
    stamp: Stamp,
    cause: Cause,
    body: Body<'_>,
) -> Result<Outcome, Rejection> {
    let state = (tx.format >= FormatVersion::SECOND).then(|| tx.rows().feed_state());
    let Some(state) = state.flatten() else { return body(tx) };
    tx.before = Some(Default::default());
    let outcome = body(tx)?;
    super::lines::dependents::settle(tx);
    let before = tx.before.take().unwrap_or_default();
    let head = state.head;
    let mut records = Records::new(tx, state, stamp, cause);
    match (cause, &outcome) {
        _ if !records.is_at_least_format_3() => {}
        (Cause::Split, Outcome::Updated { id, .. }) => records.keep_apart(*id),
        (Cause::Rules, _) => records
            .tx
            .rows()
            .known_peers()
            .iter()
            .for_each(|peer| records.note_skipped(peer)),
        _ => {}
    }
    records.capture_revivals();
    records.capture(before);
    let late = BTreeSet::from_iter(records.tx.erased_late.iter().copied());
    records.send_late_erasures();
    records.owe_erasures(head, cause, &late);
    records.send_hidden_spans();
    records.announce_search();
    let clock = records.finish();
    capture_consequences(tx, clock, Vec::new());
    Ok(outcome)
}

/// Records what a projection's changes do to other memories. What that projects has no further consequences.
fn capture_consequences(tx: &mut Transaction<'_>, clock: Stamp, corrections: Vec<(Memory, MemoryId)>) {
    if tx.pending.is_empty() && corrections.is_empty() {
        return;
    }
    tx.before = Some(Default::default());
    for (text, moved) in corrections {
        moves::store_correction(tx, text, moved);
    }
    super::lines::dependents::settle(tx);
    let before = tx.before.take().unwrap_or_default();
    let state = tx.rows().feed_state().unwrap_or_default();
    let mut records = Records::new(tx, state, clock, Cause::Request);
    records.capture(before);
    records.finish();
    tx.pending.clear();
}

pub(super) fn apply(
    tables: &mut dyn Tables,
    stamp: Stamp,
    command: &Federate,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    let site = command.site.as_str();
    check_site_name(site).map_err(|why| Rejection::Invalid { field: "site", why })?;
    let principal = Principal(format!("site:{site}"));
    let mut tx = Transaction::begin(tables, &command.tenant, stamp.wall, &principal, effects);
    tx.removing.cause = Some(if matches!(command.action, Action::Evict(_)) {
        RemovalCause::Evicted
    } else {
        RemovalCause::Deleted
    });
    let state = tx.rows().feed_state().unwrap_or_default();
    let mut peer = tx.rows().peer_state(site);
    let mut records = Records::new(&mut tx, state, stamp, Cause::Projection);
    match &command.action {
        Action::Scan => records.scan(site)?,
        Action::Merge(batch) => records.merge(site, &mut peer, batch)?,
        Action::Acknowledge(sequence) => {
            (peer.acknowledged, peer.acknowledged_at) = (*sequence, stamp.wall);
            records.confirm_skipped(site, *sequence);
        }
        Action::NoteRules(rules) => records.note_rules(site, rules.clone()),
        Action::NotePull(pull) => records.note_pull(site, pull),
        Action::NoteSearch(at) => records.note_search(site, *at),
        Action::Hide(passages) => records.hide(site, passages),
        Action::HideSpans(deleted, hidden) => records.hide_spans(site, deleted, hidden),
        Action::Evict(keys) if records.tx.format >= FormatVersion::FIFTH => records.evict_unsupported(site, keys),
        Action::Evict(keys) => records.evict(site, keys),
        Action::Erase { keys, relayed } => records.erase_for(site, keys, relayed),
        Action::NoteMoves(moves) => records.note_moves(site, moves),
        Action::MarkParts(all) => records.mark_parts(site, all),
        Action::NoteImports(all) => records.note_imports(site, all),
        Action::Settle(keys) => records.settle(site, keys),
        Action::Withhold(keys) => records.withhold(keys),
        Action::Drop(keys) => keys
            .iter()
            .for_each(|key| records.set_quarantine(site, &mut peer, *key, None)),
    }
    if command.action != Action::Scan {
        records.put(FederationKey::Peer(site.to_owned()), FederationRow::Peer(peer));
    }
    let corrections = std::mem::take(&mut records.meetings.corrections);
    let clock = records.finish();
    capture_consequences(&mut tx, clock, corrections);
    tx.finish();
    tables.put(Key::Shard(ShardKey::LastStamp), Row::Stamp(clock));
    Ok(Outcome::Done)
}

impl Records<'_, '_> {
    /// Merges a batch and advances the checkpoint, both or neither.
    fn merge(&mut self, site: &str, peer: &mut PeerState, batch: &Batch) -> Result<(), Rejection> {
        check_count(
            "records in a batch",
            batch.records.len() + batch.refused.len(),
            BATCH_RECORDS_MAX,
        )?;
        let rows = self.tx.rows();
        let is_stale = batch.advance.is_some_and(|(from, _)| from != peer.checkpoint);
        // Until the scan ends, a record could overwrite local data that has no record of its own yet.
        if is_stale || rows.needs_scan() {
            return Err(Rejection::VersionConflict { current: 0 });
        }
        if peer.quarantined >= QUARANTINE_MAX && batch.advance.is_some() {
            let why =
                format!("{QUARANTINE_FULL}; see `waggle site quarantine list {site}`, then retry or drop its records");
            return Err(Rejection::LimitExceeded { why });
        }
        let sharing = rows.sharing(site);
        self.owe_relayed(site, &batch.records);
        let mut arrived = BTreeSet::new();
        for shipped in &batch.records {
            let record = &shipped.record;
            // A peer before format 8 may not know the exclusion. Its records must not fill the quarantine, which stops the feed.
            if record.projects.iter().any(|project| sharing.excludes(project)) {
                self.set_quarantine(site, peer, record.key, None);
                continue;
            }
            let refusal = check(self.tx.rows(), &self.state.site, site, &sharing, record).err();
            self.set_quarantine(site, peer, record.key, refusal);
            if refusal.is_some() {
                continue;
            }
            self.keep_own_changes(shipped);
            if self.receive(site, shipped)
                && let RecordKey::Memory(id) = record.key
            {
                arrived.insert(id);
            }
            self.collect_corrections(record);
        }
        for (key, refusal) in &batch.refused {
            self.set_quarantine(site, peer, *key, Some(*refusal));
        }
        self.project();
        self.pass_on_ends();
        for id in arrived {
            self.compare_across_sites(id);
            self.project();
        }
        if let Some((_, to)) = batch.advance {
            (peer.checkpoint, peer.head) = (to, batch.head);
        }
        Ok(())
    }

    fn set_quarantine(&mut self, site: &str, peer: &mut PeerState, key: RecordKey, refusal: Option<Refusal>) {
        let key = FederationKey::Quarantine(site.to_owned(), key);
        let is_listed = peer.quarantined > 0 && self.tx.rows().federation(key.clone()).is_some();
        if let Some(reason) = refusal {
            // The batch that fills the quarantine may overshoot it. Repairs may not add to that.
            if is_listed || peer.quarantined < QUARANTINE_MAX + BATCH_RECORDS_MAX as u32 {
                peer.quarantined += u32::from(!is_listed);
                self.put(
                    key,
                    FederationRow::Quarantine(Quarantined {
                        reason,
                        at: self.tx.now,
                    }),
                );
            }
        } else if is_listed {
            peer.quarantined -= 1;
            self.tx.delete(TenantKey::Federation(key));
        }
    }
}
