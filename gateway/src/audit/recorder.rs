//! Collects reads, denials and failures, and periodically appends them to their chains and signs those.
//!
//! No call waits for this, so reads keep working when a shard cannot be written.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::audit::{Activity, BATCH_EVENTS_MAX, Chain, RESOURCE_IDS_MAX, Step};

use super::client::ChainClient;
use crate::fault::Fault;
use crate::state::App;

const FLUSH_EVERY: Duration = Duration::from_secs(5);
/// For one chain, and at shutdown for all together.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);
const CONCURRENT_FLUSHES: usize = 16;
/// Groups that wait for a flush. Calls that would need another are counted as dropped.
const GROUPS_MAX: usize = 20_000;

/// Calls that agree in all of this become one event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Group {
    pub(crate) actor: String,
    pub(crate) operation: &'static str,
    pub(crate) event_type: &'static str,
    pub(crate) resource_type: &'static str,
    pub(crate) status: &'static str,
    pub(crate) error_code: &'static str,
}

#[derive(Debug)]
struct Calls {
    count: u64,
    first_at: Millis,
    last_at: Millis,
    ids: BTreeSet<[u8; 16]>,
    unlisted_ids: u64,
}

impl Calls {
    fn one(at: Millis) -> Self {
        Self {
            count: 1,
            first_at: at,
            last_at: at,
            ids: BTreeSet::new(),
            unlisted_ids: 0,
        }
    }

    fn list(&mut self, ids: impl IntoIterator<Item = [u8; 16]>) {
        for id in ids {
            if self.ids.len() < RESOURCE_IDS_MAX {
                self.ids.insert(id);
            } else if !self.ids.contains(&id) {
                self.unlisted_ids += 1;
            }
        }
    }

    fn merge(&mut self, other: Self) {
        self.count += other.count;
        self.first_at = self.first_at.min(other.first_at);
        self.last_at = self.last_at.max(other.last_at);
        self.unlisted_ids += other.unlisted_ids;
        self.list(other.ids);
    }

    fn activity(&self, group: &Group) -> Activity {
        let activity = Activity {
            actor: group.actor.clone(),
            status: group.status.to_owned(),
            error_code: group.error_code.to_owned(),
            ..Activity::new(group.event_type, group.operation, group.resource_type)
        };
        activity
            .on(self.ids.iter().copied().map(Uuid::from_bytes))
            .count("unlisted_ids", self.unlisted_ids)
            .count("calls", self.count)
            .count("first_at_ms", self.first_at.0.unsigned_abs())
            .count("last_at_ms", self.last_at.0.unsigned_abs())
    }
}

#[derive(Default)]
struct Pending {
    /// A chain without groups only needs a signature.
    chains: BTreeMap<(TenantId, Chain), BTreeMap<Group, Calls>>,
    groups: usize,
}

#[derive(Default)]
pub(crate) struct Recorder {
    pending: Mutex<Pending>,
}

impl Recorder {
    /// Has the chain signed at the next flush.
    pub(crate) fn touch(&self, tenant: &TenantId, chain: Chain) {
        self.pending.lock().chains.entry((tenant.clone(), chain)).or_default();
    }

    /// Records one call.
    pub(crate) fn note(
        &self,
        tenant: &TenantId,
        chain: Chain,
        group: Group,
        at: Millis,
        ids: impl IntoIterator<Item = [u8; 16]>,
    ) {
        let mut calls = Calls::one(at);
        calls.list(ids);
        self.add(tenant, chain, group, calls);
    }

    fn add(&self, tenant: &TenantId, chain: Chain, group: Group, calls: Calls) {
        let mut pending = self.pending.lock();
        let Pending { chains, groups } = &mut *pending;
        let of_chain = chains.entry((tenant.clone(), chain)).or_default();
        if let Some(known) = of_chain.get_mut(&group) {
            known.merge(calls);
            return;
        }
        if *groups >= GROUPS_MAX {
            metrics::counter!("waggle_gateway_audit_dropped_total").increment(calls.count);
            return;
        }
        of_chain.insert(group, calls);
        *groups += 1;
    }
}

/// Flushes periodically, and once more after `shutdown`.
pub(crate) async fn run(app: &App, shutdown: &CancellationToken) {
    loop {
        let stop = tokio::select! {
            () = shutdown.cancelled() => true,
            () = tokio::time::sleep(FLUSH_EVERY) => false,
        };
        let final_deadline = stop.then(|| Instant::now() + FLUSH_TIMEOUT);
        let chains = std::mem::take(&mut *app.audit.pending.lock()).chains;
        futures::stream::iter(chains)
            .for_each_concurrent(CONCURRENT_FLUSHES, |((tenant, chain), groups)| {
                flush_or_requeue(app, tenant, chain, groups, final_deadline, shutdown)
            })
            .await;
        if stop {
            let groups = app.audit.pending.lock().groups;
            if groups > 0 {
                tracing::warn!(groups, "audit events could not be stored before shutdown");
            }
            return;
        }
    }
}

async fn flush_or_requeue(
    app: &App,
    tenant: TenantId,
    chain: Chain,
    groups: BTreeMap<Group, Calls>,
    final_deadline: Option<Instant>,
    shutdown: &CancellationToken,
) {
    let client = ChainClient {
        cluster: &app.cluster,
        tenant: &tenant,
        chain,
        deadline: final_deadline.unwrap_or_else(|| Instant::now() + FLUSH_TIMEOUT),
    };
    let mut groups: Vec<(Group, Calls)> = groups.into_iter().collect();
    // Once shutdown has begun, the final flush takes over what this round has not started.
    if final_deadline.is_some() || !shutdown.is_cancelled() {
        match Box::pin(flush(app, &client, &mut groups)).await {
            Ok(()) => return,
            Err(fault) => tracing::debug!(code = fault.code, %tenant, "an audit flush failed and will be retried"),
        }
    }
    app.audit.touch(&tenant, chain);
    for (group, calls) in groups {
        app.audit.add(&tenant, chain, group, calls);
    }
}

/// Removes from `groups` what was stored.
async fn flush(app: &App, client: &ChainClient<'_>, groups: &mut Vec<(Group, Calls)>) -> Result<(), Fault> {
    let head = loop {
        let count = groups.len().min(BATCH_EVENTS_MAX);
        let mut activities = Vec::with_capacity(count);
        for (group, calls) in &groups[..count] {
            activities.push(calls.activity(group));
        }
        let head = client.apply("system", Step::Append(activities)).await?;
        groups.drain(..count);
        if groups.is_empty() {
            break head;
        }
    };
    if head.signed < head.seq {
        let signature = app
            .audit_key
            .sign_newest(client.tenant, client.chain, &head, app.clock.wall());
        client
            .apply("system", Step::Sign(head.seq, head.hash, signature))
            .await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_grouped_and_the_queue_is_bounded() {
        let tenant: TenantId = "acme".parse().unwrap();
        let group = |actor: usize| Group {
            actor: format!("key:{actor}"),
            operation: "get_node",
            event_type: "record.read",
            resource_type: "node",
            status: "ok",
            error_code: "",
        };
        let recorder = Recorder::default();
        for actor in 0..=GROUPS_MAX {
            recorder.note(&tenant, Chain::Data, group(actor), Millis(5), [[0; 16]]);
        }
        recorder.note(
            &tenant,
            Chain::Data,
            group(0),
            Millis(9),
            (1..=100).map(|byte: u8| [byte; 16]),
        );
        let pending = recorder.pending.lock();
        let groups = &pending.chains[&(tenant, Chain::Data)];
        assert_eq!(groups.len(), GROUPS_MAX);
        let activity = groups[&group(0)].activity(&group(0));
        assert_eq!(activity.resource_ids.len(), RESOURCE_IDS_MAX);
        let counts = ["calls", "first_at_ms", "last_at_ms", "unlisted_ids"].map(|name| activity.counts[name]);
        assert_eq!(counts, [2, 5, 9, 1]);
    }
}
