//! Keeps decoded policies, because every call reads its tenant's, and one with thousands of projects takes milliseconds to decode.
//!
//! An entry counts only while the stored bytes are the same. So no write, snapshot, move or restore has to invalidate it.

use std::sync::Arc;

use waggle_cache::Cache;
use waggle_domain::governance::policy::{Policies, Policy};
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::state::tables::{Key, Row, ShardKey};

use super::{StoredRows, row_of};
use crate::fault::Fault;
use crate::key_kind::KeyKind;
use crate::keys::encode_key;

const CACHE_BYTES_MAX: u64 = 128 << 20;
/// Estimates of what an entry takes in memory.
const DECODED_PER_STORED_BYTE: usize = 10;
const ENTRY_OVERHEAD_BYTES: usize = 4 << 10;

struct Decoded {
    /// The tenant's row and the cluster's. An absent one is empty.
    rows: [Vec<u8>; 2],
    view: Arc<PolicyView>,
}

/// By the encoded key of the tenant's row, or of the cluster's for all tenants without one.
pub(crate) struct PolicyCache(Cache<Vec<u8>, Arc<Decoded>>);

impl Default for PolicyCache {
    fn default() -> Self {
        let weight = |decoded: &Arc<Decoded>| {
            let stored: usize = decoded.rows.iter().map(Vec::len).sum();
            u32::try_from(ENTRY_OVERHEAD_BYTES + stored * DECODED_PER_STORED_BYTE).unwrap_or(u32::MAX)
        };
        Self(Cache::weighted(CACHE_BYTES_MAX, weight))
    }
}

impl StoredRows<'_> {
    pub(super) fn policy_view(&self, key: &Key) -> Result<Arc<PolicyView>, Fault> {
        // Stored rows do not change under a view or a transaction.
        let mut last = self.last_policy.lock();
        if let Some((_, view)) = last.as_ref().filter(|(known, _)| known == key) {
            return Ok(Arc::clone(view));
        }
        let view = self.cached_policy(key)?;
        *last = Some((key.clone(), Arc::clone(&view)));
        Ok(view)
    }

    fn cached_policy(&self, key: &Key) -> Result<Arc<PolicyView>, Fault> {
        let cluster_key = Key::Shard(ShardKey::ClusterPolicy);
        let [own_place, cluster_place] = [key, &cluster_key].map(|key| encode_key(self.shard, key));
        let own = self.get_encoded(key, &own_place)?;
        let cluster = self.get_encoded(&cluster_key, &cluster_place)?;
        let rows = [&own, &cluster].map(|row| row.as_deref().unwrap_or_default());
        let place = if own.is_some() { own_place } else { cluster_place };
        let cache = &self.database.policies.0;
        if let Some(known) = cache.get(&place).filter(|known| known.rows == rows) {
            return Ok(Arc::clone(&known.view));
        }
        let view = Arc::new(PolicyView::new(Policies {
            tenant: decode(key, own.as_deref())?,
            cluster: decode(&cluster_key, cluster.as_deref())?,
        }));
        let decoded = Decoded {
            rows: rows.map(<[u8]>::to_vec),
            view: Arc::clone(&view),
        };
        cache.insert(place, Arc::new(decoded));
        Ok(view)
    }
}

fn decode(key: &Key, bytes: Option<&[u8]>) -> Result<Policy, Fault> {
    match bytes.map(|bytes| row_of(KeyKind::of(key), key, bytes)).transpose()? {
        Some(Row::Policy(policy)) => Ok(policy),
        _ => Ok(Policy::default()),
    }
}
