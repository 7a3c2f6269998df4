//! At the leader of a tenant's shard: the erasures that cross beside the feed.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Action, RecordKey};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::query::federation::erasures::{
    contributions, erased_writers, is_erasable_by, last_writer, owed, speaks_for,
};
use waggle_domain::state::command::TenantCommand;
use waggle_federation::erasures::{DIGEST_BYTES, digest};
use waggle_proto::wire::federation::{Erased, Reply};

use super::shard::Feed;
use crate::error::CallError;

/// A peer may have stopped pulling without saying so. After this many rounds, no erasure waits for its feed any longer.
const IDLE_ROUNDS_MAX: u32 = 10;

/// For each feed with waiting erasures: what the peer has acknowledged, and for how many rounds that has stayed.
#[derive(Default)]
pub(super) struct IdleFeeds(parking_lot::Mutex<BTreeMap<(TenantId, String), (u64, u32)>>);

impl Feed<'_> {
    fn is_idle_at(&self, acknowledged: u64, is_new_round: bool) -> bool {
        let mut feeds = self.site.idle_feeds.0.lock();
        let (last, rounds) = feeds.entry((self.tenant.clone(), self.peer.clone())).or_default();
        if std::mem::replace(last, acknowledged) != acknowledged {
            *rounds = 0;
        }
        *rounds = rounds.saturating_add(is_new_round.into());
        *rounds >= IDLE_ROUNDS_MAX
    }

    /// Handles one page, and forgets those that the feed has delivered.
    pub(super) async fn owed_erasures(&self, after: &[u8]) -> Result<Reply, CallError> {
        let after = RecordKey::from_bytes(after);
        let read = self.read(move |_, rows, peer| (owed(rows, peer, after), rows.peer_state(peer).acknowledged));
        let (mut page, acknowledged) = read.await?;
        if !page.waiting.is_empty() && self.is_idle_at(acknowledged, after.is_none()) {
            page.stranded.append(&mut page.waiting);
        }
        if !page.delivered.is_empty() {
            self.propose(&self.peer, Action::Settle(page.delivered)).await?;
        }
        self.read(move |_, rows, peer| {
            let mut reply = Reply {
                next_key: page.next.map(RecordKey::to_bytes).unwrap_or_default(),
                ..Reply::default()
            };
            for key in page.stranded {
                reply.keys.push(key.to_bytes());
                for writer in erased_writers(rows, peer, key) {
                    reply.digests.extend(digest(key, &writer));
                }
            }
            reply
        })
        .await
    }

    /// Handles one page of the tenant's records.
    pub(super) async fn take_erasures(&self, page: Erased) -> Result<Reply, CallError> {
        // The peer forgets what this confirms, so a new leader must not miss a record that it has yet to apply.
        self.site
            .engine
            .shard(self.shard)?
            .linearizable_read(super::shard::WAIT_MAX)
            .await?;
        let read = self.read(move |_, rows, peer| {
            let digests = BTreeSet::from_iter(page.digests.as_chunks::<DIGEST_BYTES>().0);
            let (mut records, next) = rows.records_after(page.after);
            records.retain(|record| match last_writer(rows, record) {
                Some(writer) => {
                    digests.contains(&digest(record.key, &writer)) && speaks_for(rows, record, peer, &writer)
                }
                // Nothing is left here, but other peers may have got it from this site.
                None => record.is_deleted() && digests.contains(&digest(record.key, peer)),
            });
            let relayed = Vec::from_iter(records.iter().map(|record| record.key));
            records.retain(|record| is_erasable_by(rows, record, peer));
            let mut found = contributions(rows, &records);
            found.read_remainders(rows, &crate::rpc::statements::of_remainder);
            (relayed, found.targets, next)
        });
        let (mut relayed, targets, next) = read.await?;
        let mut keys = relayed.clone();
        for target in &targets {
            if let Target::Contribution(part) = target {
                keys.retain(|key| *key != RecordKey::Memory(part.edits.memory));
            }
        }
        // Each of the three steps removes what the one before it reads: the writers, and then the evidence.
        if !targets.is_empty() {
            let relayed = std::mem::take(&mut relayed);
            self.propose(
                &self.peer,
                Action::Erase {
                    keys: Vec::new(),
                    relayed,
                },
            )
            .await?;
            let erasure = Erasure {
                tenant: self.tenant.clone(),
                step: Step::Remove(targets.clone()),
            };
            self.site
                .engine
                .execute(self.shard, TenantCommand::Erasure(Box::new(erasure)))
                .await?;
            self.site
                .engine
                .watches
                .drop_erased(&self.tenant, |watch| watch.is_among(&targets));
        }
        if !keys.is_empty() {
            self.propose(&self.peer, Action::Erase { keys, relayed }).await?;
        }
        Ok(Reply {
            next,
            ..Reply::default()
        })
    }
}
