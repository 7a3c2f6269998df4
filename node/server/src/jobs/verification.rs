//! Begins the verification of each shard once per interval, and compares this node's digests with those of the other replicas.
//!
//! Each replica judges only itself, so no coordinator has to survive the run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_proto::wire::GetVerificationRequest;
use waggle_proto::wire::health_service_client::HealthServiceClient;

use super::{Job, Round};
use crate::engine::Engine;
use crate::engine::verifier::{Finding, Run, Verified};

/// A verification that was cancelled is begun again after this, or after its interval if that is shorter.
const RETRY_AFTER: Duration = Duration::from_secs(600);
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

/// What one voter says of a verification.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Vote {
    Digest(Vec<u8>),
    Pending,
    /// It is unreachable or unreadable, or did not run this verification.
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Agrees,
    Outvoted,
    Disputed,
    Undecided,
}

/// `None` while a missing vote could still decide.
fn verdict(own: &[u8], votes: &[Vote]) -> Option<Verdict> {
    let digests = votes.iter().filter_map(|vote| match vote {
        Vote::Digest(digest) => Some(digest.as_slice()),
        _ => None,
    });
    let has_majority = |digest: &&[u8]| 2 * digests.clone().filter(|other| other == digest).count() > votes.len();
    match digests.clone().find(has_majority) {
        Some(digest) if digest == own => Some(Verdict::Agrees),
        Some(_) => Some(Verdict::Outvoted),
        None if votes.contains(&Vote::Pending) => None,
        None if digests.clone().any(|digest| digest != own) => Some(Verdict::Disputed),
        None => Some(Verdict::Undecided),
    }
}

pub(crate) struct Verification {
    engine: Arc<Engine>,
    begun: BTreeMap<ShardId, Instant>,
}

impl Verification {
    pub(crate) const fn new(engine: Arc<Engine>) -> Self {
        Self {
            engine,
            begun: BTreeMap::new(),
        }
    }

    async fn vote(&self, run: &Run, node: NodeId, own: &[u8]) -> Vote {
        if node == self.engine.node {
            return Vote::Digest(own.to_vec());
        }
        let Ok(channel) = self.engine.peers.channel(node, "") else {
            return Vote::Absent;
        };
        let request = GetVerificationRequest {
            shard: run.shard.0,
            log_index: run.log_index,
        };
        let mut client = HealthServiceClient::new(channel);
        match tokio::time::timeout(ANSWER_TIME_MAX, client.get_verification(request)).await {
            Ok(Ok(reply)) if !reply.get_ref().digest.is_empty() => Vote::Digest(reply.into_inner().digest),
            Ok(Ok(reply)) if reply.get_ref().problem.is_empty() => Vote::Pending,
            _ => Vote::Absent,
        }
    }

    async fn judge(&self, run: &Run, own: &[u8]) -> Option<Verdict> {
        let Some(status) = self.engine.shards.get(run.shard).map(|handle| handle.status()) else {
            return Some(Verdict::Undecided);
        };
        let voters = status.voters.iter().filter_map(|voter| status.members.get(voter));
        let votes = futures::future::join_all(voters.map(|member| self.vote(run, NodeId(member.node), own))).await;
        verdict(own, &votes)
    }

    /// One shard at a time, and none while this node is still hashing.
    fn due(&self, history: &BTreeMap<ShardId, Verified>, now: Millis) -> Option<ShardId> {
        let interval = self.engine.repair.upkeep().verify_interval;
        if interval.is_zero() || !self.engine.verifier.running().is_empty() {
            return None;
        }
        let is_due = |(shard, last): &(&ShardId, &Verified)| {
            Duration::from_millis(now.0.abs_diff(last.at.0)) >= interval
                && self
                    .begun
                    .get(shard)
                    .is_none_or(|at| at.elapsed() >= interval.min(RETRY_AFTER))
                && self.engine.shards.get(**shard).is_some_and(|handle| handle.leads())
        };
        history
            .iter()
            .filter(is_due)
            .min_by_key(|(_, last)| last.at)
            .map(|(shard, _)| *shard)
    }
}

impl Job for Verification {
    const NAME: &str = "verification";
    const INTERVAL: Duration = Duration::from_secs(5);

    async fn run(&mut self, round: &mut Round) {
        let (engine, now) = (Arc::clone(&self.engine), self.engine.clock.wall());
        let before = engine.verifier.history.all();
        // The first interval of a replica begins when it arrives.
        let arrived = Verified {
            at: now,
            is_disputed: false,
        };
        let hosted = engine.shards.handles().into_iter().map(|handle| handle.shard());
        let mut history: BTreeMap<_, _> = hosted
            .map(|shard| (shard, *before.get(&shard).unwrap_or(&arrived)))
            .collect();
        let mut verdicts = Vec::new();
        for run in engine.verifier.unjudged() {
            let verdict = match run.finding.get() {
                Some(Finding::Digest(own)) => self.judge(&run, own).await,
                _ => Some(Verdict::Undecided),
            };
            let Some(verdict) = verdict else { continue };
            run.is_judged.store(true, Ordering::Relaxed);
            let is_cancelled = matches!(run.finding.get(), Some(Finding::Cancelled(_)));
            if let Some(last) = history.get_mut(&run.shard).filter(|_| !is_cancelled) {
                last.at = now;
                last.is_disputed = verdict == Verdict::Disputed || (verdict == Verdict::Undecided && last.is_disputed);
                verdicts.push((run, verdict));
            }
        }
        let due = self.due(&history, now);
        if history != before || !verdicts.is_empty() {
            let saved = engine.blocking(move |engine| {
                verdicts.iter().for_each(|(run, verdict)| record(engine, run, *verdict));
                Ok(engine.verifier.history.replace(history))
            });
            if let Some(Err(error)) = round.check(saved.await) {
                tracing::warn!(%error, "the time of the last verification was not saved");
            }
        }
        if let Some(shard) = due {
            self.begun.insert(shard, Instant::now());
            round.check(engine.begin_verification(shard).await);
        }
    }

    async fn woken(&mut self) {
        self.engine.verifier.finished().await;
    }
}

/// Blocks.
fn record(engine: &Engine, run: &Run, verdict: Verdict) {
    let (shard, log_index) = (run.shard, run.log_index);
    match verdict {
        Verdict::Agrees if run.was_damaged => engine.database.damage().clear(shard),
        Verdict::Outvoted => {
            let cause = format!("at log index {log_index}, its rows differ from those of the majority");
            engine.database.damage().record(shard, &cause);
        }
        Verdict::Disputed => tracing::error!(%shard, log_index, "the replicas differ, and no majority agrees"),
        Verdict::Agrees | Verdict::Undecided => {}
    }
    engine.database.adapt_compactions();
}

#[cfg(test)]
mod tests {
    use super::Vote::{Absent, Pending};
    use super::*;

    #[test]
    fn only_a_majority_of_all_voters_decides() {
        let of = |digest: u8| Vote::Digest(vec![digest]);
        for (votes, expected) in [
            (vec![of(1)], Some(Verdict::Agrees)),
            (vec![of(1), of(1), Pending], Some(Verdict::Agrees)),
            (vec![of(1), of(2), of(2)], Some(Verdict::Outvoted)),
            (vec![of(1), of(2), Pending], None),
            (vec![of(1), of(2), Absent], Some(Verdict::Disputed)),
            (vec![of(1), of(2), of(3)], Some(Verdict::Disputed)),
            (vec![of(1), of(2), of(2), Absent, Absent], Some(Verdict::Disputed)),
            (vec![of(1), Absent, Absent], Some(Verdict::Undecided)),
        ] {
            assert_eq!(verdict(&[1], &votes), expected, "{votes:?}");
        }
    }
}
