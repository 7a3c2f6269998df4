//! How many tenants the cluster has. The leader of the meta shard counts them once in its term, and as nobody else adds
//! any in that term, it needs to count no more.

use parking_lot::Mutex;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::KeyId;
use waggle_domain::state::tables::{Key, ReadTables, ShardKey};

/// Rows in one step of a count.
const STEP: usize = 1_000;

/// A count and the term in which it holds.
#[derive(Default)]
pub(crate) struct TenantCount(Mutex<Option<(u64, usize)>>);

impl TenantCount {
    /// None: nobody has counted in this term.
    pub(crate) fn in_term(&self, term: u64) -> Option<usize> {
        let counted = *self.0.lock();
        counted.filter(|(of, _)| *of == term).map(|(_, count)| count)
    }

    pub(crate) fn counted(&self, term: u64, count: usize) {
        *self.0.lock() = Some((term, count));
    }

    /// One more, created in this term.
    pub(crate) fn add(&self, term: u64) {
        let mut counted = self.0.lock();
        if let Some((_, count)) = counted.as_mut().filter(|(of, _)| *of == term) {
            *count += 1;
        }
    }
}

/// Counts the tenants from `first` on.
pub(crate) fn count(tables: &dyn ReadTables, first: TenantId) -> usize {
    let mut from = Key::Shard(ShardKey::TenantInfo(first));
    let to = Key::Shard(ShardKey::ApiKey(KeyId(String::new())));
    let mut sum = 0;
    loop {
        let mut rows = tables.scan(&from, &to, STEP);
        let is_last = rows.len() < STEP;
        // The last row of a full step is the first of the next.
        if !is_last && let Some((last, _)) = rows.pop() {
            from = last;
        }
        sum += rows.len();
        if is_last {
            return sum;
        }
    }
}
