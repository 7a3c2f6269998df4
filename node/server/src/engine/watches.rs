//! What agents have lately deleted or stored privately, with the user's words that asked for it.
//!
//! The exchange that asked is recorded later, and must be recognised then. Its quote holds the secret, so it is kept only here, in the
//! memory of the shard's leader. A restart or a change of leader loses it (docs/develop/design/forgetting.md).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use waggle_domain::base::id::{MemoryId, Principal, RequestId, TenantId, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::Target;
use waggle_domain::state::forget::Watches;

/// One tenant's agents cannot push out the watches of another.
const PER_TENANT_MAX: usize = 1_024;
/// The texts of one watch have at most 12 KiB, so all take about 100 MiB at most.
const PER_NODE_MAX: usize = 8_192;
const KEPT_MAX: i64 = Millis::DAY;

/// It has no `Debug`, so that no log line can print it.
#[derive(Clone)]
pub(crate) struct Watch {
    /// A hash of the person or service, and of the end user for whom it called.
    pub(crate) owner: u64,
    /// The credential that made the call.
    pub(crate) author: Principal,
    pub(crate) at: Millis,
    /// The private note, or the first deleted item, which may be a turn.
    pub(crate) item: MemoryId,
    /// The project of a private note. `None` for a deletion.
    pub(crate) private_project: Option<String>,
    /// The sentences that were deleted or stored, each with its item.
    pub(crate) statements: Arc<[(MemoryId, String)]>,
    /// Empty if the call gave none.
    pub(crate) quote: Arc<str>,
    pub(crate) has_found_request: bool,
    pub(crate) next_chat: NextChat,
    pub(crate) whole_exchanges: WholeExchanges,
}

/// A watch without a quote may refuse one chat.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum NextChat {
    /// Only the very next one.
    Awaited,
    /// The first similar one, because an earlier leader had the quote and may have seen other chats.
    AwaitedAgain,
    /// This call has brought it, and may still fail. Its agent would then retry without having heard of a refusal.
    Refusing(Option<RequestId>),
    /// This call has told the agent.
    Refused(Option<RequestId>),
    Past,
}

impl NextChat {
    pub(crate) fn is_open(&self) -> bool {
        matches!(self, Self::Awaited | Self::AwaitedAgain | Self::Refusing(_))
    }

    /// For a new watch with this quote.
    pub(crate) fn of(quote: &str) -> Self {
        if quote.trim().is_empty() {
            Self::Awaited
        } else {
            Self::Past
        }
    }
}

/// The fingerprints of the exchanges that a quote has hidden whole, by which their retries are known.
#[derive(Clone, Copy, Default)]
pub(crate) struct WholeExchanges {
    /// Its user said the quote's very words.
    exact: Option<u64>,
    near: Option<u64>,
}

impl WholeExchanges {
    /// Returns whether this exchange may be one of them, and notes it. Two requests may differ in one word. The first to arrive then
    /// repeats both quotes, and must leave room for the other.
    pub(crate) fn admit(&mut self, fingerprint: u64, is_exact: bool) -> bool {
        if self.exact.is_none() {
            let place = if is_exact { &mut self.exact } else { &mut self.near };
            place.get_or_insert(fingerprint);
        }
        [self.exact, self.near].contains(&Some(fingerprint))
    }
}

impl Watch {
    /// Whether an erasure of these targets takes one of its items.
    pub(crate) fn is_among(&self, targets: &[Target]) -> bool {
        self.statements.iter().any(|(item, _)| {
            let turn = TurnId::from_bytes(item.bytes());
            targets.contains(&Target::Memory(*item)) || targets.contains(&Target::Turn(turn))
        })
    }

    /// Whether both stand for the same call.
    pub(crate) fn is(&self, other: &Self) -> bool {
        (self.owner, self.item, self.at) == (other.owner, other.item, other.at)
    }
}

/// By tenant, the oldest first.
#[derive(Default)]
pub(crate) struct RecentWatches(Mutex<BTreeMap<TenantId, VecDeque<Watch>>>);

impl RecentWatches {
    /// Adds a watch, or replaces its earlier state. Beyond a limit, the oldest goes: of its owner, of its tenant, or of the tenant
    /// that has most.
    pub(crate) fn keep(&self, tenant: &TenantId, watch: Watch) {
        let mut all = self.0.lock();
        let own = all.entry(tenant.clone()).or_default();
        if let Some(earlier) = own.iter_mut().find(|earlier| earlier.is(&watch)) {
            *earlier = watch;
            return;
        }
        // An agent that was asked for the quote of a private note repeats its call with one.
        own.retain(|earlier| {
            !(earlier.quote.is_empty()
                && (earlier.owner, &earlier.private_project, &earlier.statements)
                    == (watch.owner, &watch.private_project, &watch.statements))
        });
        let of_owner = Vec::from_iter((0..own.len()).filter(|index| own[*index].owner == watch.owner));
        if of_owner.len() >= Watches::KEPT_MAX {
            own.remove(of_owner[0]);
        } else if own.len() >= PER_TENANT_MAX {
            own.pop_front();
        }
        own.push_back(watch);
        if all.values().map(VecDeque::len).sum::<usize>() > PER_NODE_MAX
            && let Some(largest) = all.values_mut().max_by_key(|watches| watches.len())
        {
            largest.pop_front();
        }
    }

    /// Notes what a comparison has found. A watch that was dropped meanwhile, as by an erasure, does not return.
    pub(crate) fn update(&self, tenant: &TenantId, watch: &Watch) {
        let mut all = self.0.lock();
        if let Some(kept) = all
            .get_mut(tenant)
            .and_then(|own| own.iter_mut().find(|kept| kept.is(watch)))
        {
            kept.has_found_request |= watch.has_found_request;
            if kept.next_chat.is_open() {
                kept.next_chat = watch.next_chat.clone();
            }
            let (own, found) = (&mut kept.whole_exchanges, watch.whole_exchanges);
            own.exact = own.exact.or(found.exact);
            own.near = own.near.or(found.near);
        }
    }

    /// For a call that was refused.
    pub(crate) fn remove(&self, tenant: &TenantId, watch: &Watch) {
        if let Some(own) = self.0.lock().get_mut(tenant) {
            own.retain(|kept| !kept.is(watch));
        }
    }

    pub(crate) fn of(&self, tenant: &TenantId, owner: u64) -> Vec<Watch> {
        let all = self.0.lock();
        let own = all.get(tenant).into_iter().flatten();
        own.filter(|watch| watch.owner == owner).cloned().collect()
    }

    /// An erasure must leave its text nowhere. The other watches stay, because their requests are still to be hidden.
    pub(crate) fn drop_erased(&self, tenant: &TenantId, is_erased: impl Fn(&Watch) -> bool) {
        // Judging reads rows, for which other tenants' calls should not wait.
        let own = self.0.lock().get(tenant).cloned().unwrap_or_default();
        for watch in own.iter().filter(|watch| is_erased(watch)) {
            self.remove(tenant, watch);
        }
    }

    /// Drops what is a day old, and the watches of tenants whose erasures this node would no longer see.
    pub(crate) fn expire(&self, now: Millis, is_led_here: impl Fn(&TenantId) -> bool) {
        self.0.lock().retain(|tenant, watches| {
            watches.retain(|watch| watch.at.plus(KEPT_MAX) > now);
            !watches.is_empty() && is_led_here(tenant)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watch(owner: u64, at: i64) -> Watch {
        Watch {
            owner,
            author: Principal("key:k1".to_owned()),
            at: Millis(at),
            item: MemoryId::from_bytes([1; 16]),
            private_project: None,
            statements: Arc::new([(MemoryId::from_bytes([1; 16]), "It is due.".to_owned())]),
            quote: "Forget it.".into(),
            has_found_request: false,
            next_chat: NextChat::Past,
            whole_exchanges: WholeExchanges::default(),
        }
    }

    #[test]
    fn quotes_are_bounded_and_go_after_a_day_an_erasure_or_a_change_of_leader() {
        let [acme, other]: [TenantId; 2] = ["acme", "other"].map(|name| name.parse().unwrap());
        let recent = RecentWatches::default();
        recent.keep(&acme, watch(1, 0));
        for at in 0..40 {
            recent.keep(&acme, watch(2, at));
        }
        for owner in 0..2_000 {
            recent.keep(&other, watch(owner, 0));
        }
        assert_eq!(recent.of(&acme, 1).len(), 1);
        assert_eq!(recent.of(&acme, 2)[0].at, Millis(8));
        assert_eq!(recent.0.lock()[&other].len(), PER_TENANT_MAX);

        recent.expire(Millis(Millis::DAY - 1), |tenant| *tenant == acme);
        assert!(recent.of(&other, 1_999).is_empty());
        recent.expire(Millis(Millis::DAY + 38), |_| true);
        assert_eq!((recent.of(&acme, 1).len(), recent.of(&acme, 2).len()), (0, 1));

        recent.drop_erased(&acme, |watch| watch.owner == 1);
        assert_eq!(recent.of(&acme, 2).len(), 1);
        recent.drop_erased(&acme, |watch| watch.owner == 2);
        recent.update(&acme, &watch(2, 39));
        assert!(recent.of(&acme, 2).is_empty());
    }
}
