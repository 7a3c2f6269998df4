//! Who still holds the database on behalf of consensus. Its tasks end a moment after it says that it has stopped: a
//! directory can be opened again only when the last of them has let go, and the data of a shard removed only when its own
//! have.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use waggle_domain::cluster::meta::ShardId;

/// Counts holders, by shard.
#[derive(Clone, Default)]
pub(crate) struct Holders(Arc<(Mutex<BTreeMap<ShardId, usize>>, Condvar)>);

/// One holder. To be dropped after what is held: the last field of its owner.
pub(crate) struct Holder(Holders, ShardId);

impl Holders {
    pub(crate) fn hold(&self, shard: ShardId) -> Holder {
        *self.0.0.lock().entry(shard).or_default() += 1;
        Holder(self.clone(), shard)
    }

    /// Waits until nobody holds anything and gives the number of those who still do. Blocking.
    pub(crate) fn wait(&self, within: Duration) -> usize {
        self.wait_while(within, |held| held.values().sum())
    }

    /// The same for one shard. Blocking.
    pub(crate) fn wait_for(&self, shard: ShardId, within: Duration) -> usize {
        self.wait_while(within, |held| held.get(&shard).copied().unwrap_or_default())
    }

    fn wait_while(&self, within: Duration, count: impl Fn(&BTreeMap<ShardId, usize>) -> usize) -> usize {
        let deadline = Instant::now() + within;
        let mut held = self.0.0.lock();
        while count(&held) > 0 && !self.0.1.wait_until(&mut held, deadline).timed_out() {}
        count(&held)
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        let mut held = self.0.0.0.lock();
        if let Some(count) = held.get_mut(&self.1) {
            *count -= 1;
            if *count == 0 {
                held.remove(&self.1);
            }
        }
        drop(held);
        self.0.0.1.notify_all();
    }
}
