//! A queue that serves tenants round-robin, and within a tenant its keys.

use std::collections::VecDeque;
use std::sync::Arc;

/// Whose work waits. The default is the server's own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Flow {
    tenant: Arc<str>,
    key: Arc<str>,
}

impl Flow {
    /// The work of one credential.
    pub fn new(tenant: &str, key: &str) -> Self {
        Self {
            tenant: tenant.into(),
            key: key.into(),
        }
    }
}

/// It holds only flows that have items. Its owner limits its length.
#[derive(Debug)]
pub struct FairQueue<T> {
    tenants: VecDeque<Tenant<T>>,
    len: usize,
}

#[derive(Debug)]
struct Tenant<T> {
    name: Arc<str>,
    keys: VecDeque<(Flow, VecDeque<T>)>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self {
            tenants: VecDeque::new(),
            len: 0,
        }
    }
}

impl<T> FairQueue<T> {
    /// The items of all flows.
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether nothing waits.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Adds an item to its flow, behind the leading items for which `stays_ahead` holds.
    pub fn insert(&mut self, flow: &Flow, item: T, stays_ahead: impl FnMut(&T) -> bool) {
        self.len += 1;
        let Some(tenant) = self.tenants.iter_mut().find(|tenant| tenant.name == flow.tenant) else {
            self.tenants.push_back(Tenant {
                name: Arc::clone(&flow.tenant),
                keys: [(flow.clone(), [item].into())].into(),
            });
            return;
        };
        match tenant.keys.iter_mut().find(|(own, _)| own == flow) {
            Some((_, items)) => items.insert(items.partition_point(stays_ahead), item),
            None => tenant.keys.push_back((flow.clone(), [item].into())),
        }
    }

    /// Takes the next item of the first flow that may run. Its key and its tenant go to the back.
    pub fn pop(&mut self, may_run: impl Fn(&Flow) -> bool) -> Option<(Flow, T)> {
        let next_key = |tenant: &Tenant<T>| tenant.keys.iter().position(|(flow, _)| may_run(flow));
        let position = self.tenants.iter().position(|tenant| next_key(tenant).is_some())?;
        let mut tenant = self.tenants.remove(position)?;
        let (flow, mut items) = tenant.keys.remove(next_key(&tenant)?)?;
        let item = items.pop_front()?;
        if !items.is_empty() {
            tenant.keys.push_back((flow.clone(), items));
        }
        if !tenant.keys.is_empty() {
            self.tenants.push_back(tenant);
        }
        self.len -= 1;
        Some((flow, item))
    }

    /// The waiting items of one flow.
    pub fn items_of(&self, flow: &Flow) -> impl Iterator<Item = &T> {
        let own = self.keys_beside(flow).find(|(own, _)| own == flow);
        own.into_iter().flat_map(|(_, items)| items)
    }

    /// A flow gets one of so many turns, as long as the others keep waiting.
    pub fn turns_per_item(&self, flow: &Flow) -> usize {
        let other_tenants = self.tenants.iter().filter(|tenant| tenant.name != flow.tenant);
        let other_keys = self.keys_beside(flow).filter(|(own, _)| own != flow);
        (other_tenants.count() + 1) * (other_keys.count() + 1)
    }

    fn keys_beside(&self, flow: &Flow) -> impl Iterator<Item = &(Flow, VecDeque<T>)> {
        let tenant = self.tenants.iter().find(|tenant| tenant.name == flow.tenant);
        tenant.into_iter().flat_map(|tenant| &tenant.keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_gains_no_turns_by_having_more_keys() {
        let mut queue = FairQueue::default();
        for item in ["ax1", "ax2", "ay1", "az1", "bx1", "bx2"] {
            queue.insert(&Flow::new(&item[..1], &item[1..2]), item, |_| true);
        }
        assert_eq!(queue.turns_per_item(&Flow::new("a", "x")), 6);
        assert_eq!(queue.turns_per_item(&Flow::new("b", "x")), 2);
        let order = Vec::from_iter(std::iter::from_fn(|| Some(queue.pop(|_| true)?.1)));
        assert_eq!(order, ["ax1", "bx1", "ay1", "bx2", "az1", "ax2"]);
        assert!(queue.is_empty() && queue.tenants.is_empty());
    }
}
