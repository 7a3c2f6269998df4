//! Spreads the recalls of a busy tenant over the replicas of its shard, to the one with the fewest in flight.
//!
//! Every replica that serves a tenant holds its recall index, so the others stay with their leader.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use waggle_config::checked::FollowerReads;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::NodeId;

/// A tenant is busy once this many of its recalls have overlapped another, with no gap of [`IDLE_AFTER`].
const OVERLAPS_MIN: u32 = 32;
const IDLE_AFTER: Duration = Duration::from_secs(2);
/// How long a replica that did not serve a tenant's recall gets no other.
const EXCLUDED_FOR: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Balancer(Mutex<State>);

#[derive(Default)]
struct State {
    mode: FollowerReads,
    /// Those with a recall in flight or, until the next sweep, a recent overlap or exclusion.
    tenants: HashMap<TenantId, Load>,
    in_flight: HashMap<NodeId, usize>,
    turn: usize,
    swept_at: Option<Instant>,
}

#[derive(Default)]
struct Load {
    in_flight: usize,
    overlaps: u32,
    overlapped_at: Option<Instant>,
    excluded_at: HashMap<NodeId, Instant>,
}

impl Load {
    fn has_recent_overlap(&self, now: Instant) -> bool {
        self.overlapped_at.is_some_and(|at| now - at < IDLE_AFTER)
    }

    fn is_needed(&self, now: Instant) -> bool {
        self.in_flight > 0
            || self.has_recent_overlap(now)
            || self.excluded_at.values().any(|at| now - *at < EXCLUDED_FOR)
    }
}

/// A recall in flight.
pub(super) struct Recall<'a> {
    balancer: &'a Balancer,
    tenant: &'a TenantId,
    node: Option<NodeId>,
}

impl Balancer {
    pub(crate) fn set_mode(&self, mode: FollowerReads) {
        self.0.lock().mode = mode;
    }

    pub(super) fn begin<'a>(&'a self, tenant: &'a TenantId, now: Instant) -> Recall<'a> {
        let mut state = self.0.lock();
        if state.swept_at.is_none_or(|at| now - at >= IDLE_AFTER) {
            state.swept_at = Some(now);
            state.tenants.retain(|_, load| load.is_needed(now));
        }
        let load = state.tenants.entry(tenant.clone()).or_default();
        if !load.has_recent_overlap(now) {
            load.overlaps = 0;
        }
        if load.in_flight > 0 {
            (load.overlaps, load.overlapped_at) = (load.overlaps.saturating_add(1), Some(now));
        }
        load.in_flight += 1;
        Recall {
            balancer: self,
            tenant,
            node: None,
        }
    }
}

impl Recall<'_> {
    /// The replica for the first attempt. `None`: the leader, found as for any other call.
    pub(super) fn choose(&mut self, voters: impl FnOnce() -> Vec<NodeId>, now: Instant) -> Option<NodeId> {
        let state = &mut *self.balancer.0.lock();
        let load = state.tenants.get(self.tenant)?;
        let mut nodes = match state.mode {
            FollowerReads::Always => voters(),
            FollowerReads::Busy if load.overlaps >= OVERLAPS_MIN => voters(),
            FollowerReads::Busy | FollowerReads::Never => return None,
        };
        nodes.retain(|node| load.excluded_at.get(node).is_none_or(|at| now - *at >= EXCLUDED_FOR));
        state.turn = state.turn.wrapping_add(1);
        let first = state.turn.checked_rem(nodes.len())?;
        nodes.rotate_left(first);
        let node = nodes
            .into_iter()
            .min_by_key(|node| state.in_flight.get(node).copied().unwrap_or(0))?;
        *state.in_flight.entry(node).or_default() += 1;
        self.node = Some(node);
        self.node
    }

    /// The chosen replica did not serve the recall.
    pub(super) fn exclude(&mut self, now: Instant) {
        let state = &mut *self.balancer.0.lock();
        if let Some((node, load)) = self.release(state).zip(state.tenants.get_mut(self.tenant)) {
            load.excluded_at.insert(node, now);
        }
    }

    fn release(&mut self, state: &mut State) -> Option<NodeId> {
        let node = self.node.take()?;
        *state.in_flight.get_mut(&node)? -= 1;
        Some(node)
    }
}

impl Drop for Recall<'_> {
    fn drop(&mut self) {
        let state = &mut *self.balancer.0.lock();
        self.release(state);
        if let Some(load) = state.tenants.get_mut(self.tenant) {
            load.in_flight -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters() -> Vec<NodeId> {
        [1, 2, 3].map(NodeId).into()
    }

    #[test]
    fn only_a_tenant_whose_recalls_keep_overlapping_is_spread() {
        let (balancer, now) = (Balancer::default(), Instant::now());
        let [busy, quiet] = ["busy", "quiet"].map(|name| name.parse::<TenantId>().unwrap());
        let first = balancer.begin(&busy, now);
        for _ in 1..OVERLAPS_MIN {
            assert_eq!(balancer.begin(&busy, now).choose(voters, now), None);
        }
        assert!(balancer.begin(&busy, now).choose(voters, now).is_some());
        for _ in 0..2 * OVERLAPS_MIN {
            assert_eq!(balancer.begin(&quiet, now).choose(voters, now), None);
        }
        drop(first);
        let later = now + IDLE_AFTER;
        assert_eq!(balancer.begin(&busy, later).choose(voters, later), None);
        assert_eq!(balancer.0.lock().tenants.len(), 1);
    }

    #[test]
    fn the_least_loaded_replica_is_chosen_unless_it_has_just_refused() {
        let (balancer, now, tenant) = (Balancer::default(), Instant::now(), "acme".parse().unwrap());
        balancer.set_mode(FollowerReads::Always);
        let mut recalls = [(); 3].map(|()| balancer.begin(&tenant, now));
        let chosen = recalls.each_mut().map(|recall| recall.choose(voters, now).unwrap());
        assert!(voters().iter().all(|node| chosen.contains(node)));
        recalls[1].exclude(now);
        assert_ne!(balancer.begin(&tenant, now).choose(voters, now), Some(chosen[1]));
        let later = now + EXCLUDED_FOR;
        assert_eq!(balancer.begin(&tenant, later).choose(voters, later), Some(chosen[1]));
        balancer.set_mode(FollowerReads::Never);
        assert_eq!(balancer.begin(&tenant, later).choose(voters, later), None);
    }
}
