//! At the leader of a tenant's shard: evicts a peer's data, and finds the deletions that new rules would send.

use waggle_domain::federation::{Action, Record, RecordKey, Share, Sharing, Terms, site_of};
use waggle_domain::governance::policy::Pattern;
use waggle_domain::query::federation::feed::Outbound;
use waggle_domain::query::ownership::is_evicted;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::federation::{Deletions, Reply};
use waggle_proto::wire::site::{Evict, Evicted};

use super::registry::decode_policy;
use super::shard::Feed;
use crate::error::CallError;

const RECEIVE: Share = Share {
    send: false,
    receive: true,
    turns: true,
    transit: false,
};

/// Whether a peer has stored or repeated a memory that is still here.
fn has_words_of(rows: TenantRows<'_>, record: &Record, peer: &str) -> bool {
    let RecordKey::Memory(id) = record.key else {
        return false;
    };
    let Some(memory) = rows.memory(id) else { return false };
    let evidence = rows.evidence(id, usize::MAX);
    let mut authors = evidence.iter().map(|(_, one)| &one.author).chain([&memory.author]);
    authors.any(|author| site_of(author) == Some(peer))
}

impl Feed<'_> {
    /// Handles one page of the tenant's records.
    pub(super) async fn evict(&self, request: Evict) -> Result<Reply, CallError> {
        let pattern = Pattern::of_any_project(&request.pattern).map_err(|why| CallError::invalid("pattern", why))?;
        let read = self.read(move |_, rows, peer| {
            let names = rows.project_settings().list().rule_names(&pattern, |_| true);
            let selected = Sharing::from_rules(names.into_iter().map(|name| (name, RECEIVE)));
            let (records, next) = rows.records_after(request.after);
            let mut keys = Vec::new();
            let mut kept = 0;
            for record in records.iter().filter(|record| rows.share_of(&selected, record).receive) {
                if is_evicted(rows, record, peer) {
                    keys.push(record.key);
                } else {
                    kept += u64::from(has_words_of(rows, record, peer));
                }
            }
            (keys, kept, next)
        });
        let (keys, kept, next) = read.await?;
        let count = |is_counted: fn(&&RecordKey) -> bool| keys.iter().filter(is_counted).count() as u64;
        let evicted = Evicted {
            memories: count(|key| matches!(key, RecordKey::Memory(_))),
            turns: count(|key| matches!(key, RecordKey::Turn(_))),
            next,
            kept,
        };
        if !request.dry_run && !keys.is_empty() {
            self.propose(&self.peer, Action::Evict(keys)).await?;
        }
        Ok(Reply {
            evicted: Some(evicted),
            ..Reply::default()
        })
    }

    /// Handles one page of the tenant's records.
    pub(super) async fn deletions(&self, request: Deletions) -> Result<Reply, CallError> {
        let policy = decode_policy(&request.policy)?;
        let read = self.read(move |_, rows, peer| {
            let terms = Terms {
                ours: Sharing::new(policy, peer).to_rules(),
                theirs: Sharing::from_rules(Pattern::covering("default").map(|any| (any, RECEIVE))).to_rules(),
                ..Terms::default()
            };
            let (before, after) = (Outbound::new(rows, peer, None), Outbound::under(rows, peer, &terms));
            let is_new = |record: &Record| {
                record.is_deleted()
                    && after.allowed(record.clone()).is_some()
                    && before.allowed(record.clone()).is_none()
            };
            let (records, next) = rows.records_after(request.after);
            let keys = records.into_iter().filter(is_new).map(|record| record.key);
            (keys.partition::<Vec<_>, _>(|key| rows.reach(*key).is_none()), next)
        });
        let ((old, new), next) = read.await?;
        let count =
            |keys: &[RecordKey]| keys.iter().filter(|key| !matches!(key, RecordKey::Evidence(_))).count() as u64;
        let reply = Reply {
            deletions: count(&new),
            old_deletions: count(&old),
            next,
            ..Reply::default()
        };
        if request.withhold && !old.is_empty() {
            self.propose(&self.peer, Action::Withhold(old)).await?;
        }
        Ok(reply)
    }
}
