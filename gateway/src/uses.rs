//! Which memories answers showed, until their nodes have heard of it. It is what a gateway knows and a node does not: a node
//! gives more than fits into an answer. Losing some of it with a gateway costs a day in a count.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use waggle_domain::base::id::TenantId;
use waggle_domain::state::command::NoteUse;
use waggle_proto::wire::NoteUseRequest;

use crate::auth::Caller;
use crate::route::{Call, Cluster};

/// How often nodes are told.
const TELL_EVERY: Duration = Duration::from_secs(10);
/// How long telling the node of one tenant may take, and of all at the end of the process.
const TELL_TIME_MAX: Duration = Duration::from_secs(3);
/// Tenants whose nodes are told at once.
const TOLD_AT_ONCE: usize = 4;
/// Memories that wait at once, of all tenants together; further ones are counted and not noted.
const WAITING_MAX: usize = 50_000;

/// What waits to be told.
#[derive(Default)]
pub(crate) struct Uses {
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    of_tenants: BTreeMap<TenantId, BTreeSet<[u8; 16]>>,
    count: usize,
}

impl Uses {
    /// Memories of a tenant that one answer showed.
    pub(crate) fn note(&self, tenant: &TenantId, memories: &[[u8; 16]]) {
        if memories.is_empty() {
            return;
        }
        let mut waiting = self.waiting.lock();
        let Waiting { of_tenants, count } = &mut *waiting;
        let room = WAITING_MAX.saturating_sub(*count);
        if room < memories.len() {
            metrics::counter!("waggle_gateway_uses_dropped_total").increment(memories.len() as u64);
            return;
        }
        let known = of_tenants.entry(tenant.clone()).or_default();
        let before = known.len();
        known.extend(memories);
        *count += known.len() - before;
    }

    fn take(&self) -> BTreeMap<TenantId, BTreeSet<[u8; 16]>> {
        std::mem::take(&mut *self.waiting.lock()).of_tenants
    }
}

/// Tells nodes again and again, and once more at shutdown.
pub(crate) async fn tell_nodes(uses: &Uses, cluster: &Cluster, shutdown: &CancellationToken) {
    loop {
        let stop = tokio::select! {
            () = shutdown.cancelled() => true,
            () = tokio::time::sleep(TELL_EVERY) => false,
        };
        // At the end of the process there is one deadline for all; before it each tenant has its own, so that none waits for
        // ever behind those that come first.
        let last = stop.then(|| Instant::now() + TELL_TIME_MAX);
        futures::stream::iter(uses.take())
            .map(|(tenant, memories)| {
                let deadline = move || last.unwrap_or_else(|| Instant::now() + TELL_TIME_MAX);
                async move { tell(uses, cluster, tenant, memories, deadline()).await }
            })
            .buffer_unordered(TOLD_AT_ONCE)
            .for_each(|()| std::future::ready(()))
            .await;
        if stop {
            return;
        }
    }
}

async fn tell(uses: &Uses, cluster: &Cluster, tenant: TenantId, memories: BTreeSet<[u8; 16]>, deadline: Instant) {
    let caller = Caller::for_upkeep(tenant);
    let memories: Vec<[u8; 16]> = memories.into_iter().collect();
    for part in memories.chunks(NoteUse::MEMORIES_MAX) {
        let request = NoteUseRequest {
            context: None,
            memories: part.iter().map(|id| id.to_vec()).collect(),
        };
        if let Err(fault) = cluster
            .call(&caller, &Call::new(String::new(), 0, deadline, true), request)
            .await
        {
            tracing::debug!(code = fault.code, "could not report memory accesses to a node");
            // It is asked for again with the next answer that shows them, or waits here.
            uses.note(&caller.tenant, part);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_waits_has_a_bound_and_each_memory_waits_once() {
        let (one, two): (TenantId, TenantId) = ("one".parse().unwrap(), "two".parse().unwrap());
        let ids = |from: u32, count: u32| -> Vec<[u8; 16]> {
            (from..from + count).map(|n| u128::from(n).to_be_bytes()).collect()
        };
        let uses = Uses::default();
        uses.note(&one, &ids(0, 40_000));
        uses.note(&one, &ids(0, 1_000));
        uses.note(&two, &ids(0, 10_000));
        uses.note(&two, &ids(10_000, 1));
        let waiting = uses.take();
        assert_eq!((waiting[&one].len(), waiting[&two].len()), (40_000, 10_000));
        uses.note(&two, &ids(10_000, 1));
        assert_eq!(uses.take()[&two].len(), 1);
    }
}
