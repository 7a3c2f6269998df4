//! The items that have changed since the manifests of a tenant's stored indexes were written.

use std::collections::{BTreeMap, BTreeSet};

use rocksdb::WriteBatch;
use waggle_domain::base::id::{Item, MemoryId, TenantId, TurnId};
use waggle_domain::cluster::meta::ShardId;

use super::{Change, Kind, OPERATION, key_of};
use crate::fault::Fault;
use crate::key_kind::Family;
use crate::open::Database;

const ITEM_BYTES: usize = 17;

/// Manifests, and what has changed since, as of one moment.
#[derive(Debug)]
pub struct Journal {
    /// By name.
    pub manifests: BTreeMap<String, Vec<u8>>,
    /// The items whose rows were written or deleted.
    pub changed: BTreeSet<Item>,
    /// False if there are further changes.
    pub is_whole: bool,
    /// Differs once the derived rows have been begun again.
    pub generation: u64,
    home: (ShardId, TenantId),
    entries: Vec<Vec<u8>>,
}

pub(super) fn encode_item(item: Item) -> [u8; ITEM_BYTES] {
    let (is_turn, id) = match item {
        Item::Memory(id) => (0, id.bytes()),
        Item::Turn(id) => (1, id.bytes()),
    };
    let mut bytes = [is_turn; ITEM_BYTES];
    bytes[1..].copy_from_slice(&id);
    bytes
}

pub(super) fn decode_items(bytes: &[u8]) -> impl Iterator<Item = Item> {
    bytes
        .as_chunks::<ITEM_BYTES>()
        .0
        .iter()
        .map(|[is_turn, id @ ..]| match is_turn {
            0 => Item::Memory(MemoryId::from_bytes(*id)),
            _ => Item::Turn(TurnId::from_bytes(*id)),
        })
}

/// The items that a transaction has changed any indexed row of.
pub(super) fn entry(changes: &[Change<'_>]) -> Option<Vec<u8>> {
    let items: BTreeSet<Item> = changes.iter().filter_map(|change| change.key.indexed_item()).collect();
    (!items.is_empty()).then(|| items.into_iter().flat_map(encode_item).collect())
}

impl Database {
    /// The manifest with this name, or all, and about `items_max` of the oldest changes. `None` if the tenant is not tracked.
    pub fn journal(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        name: Option<&str>,
        items_max: usize,
    ) -> Result<Option<Journal>, Fault> {
        let (home, tracked) = ((shard, tenant.clone()), self.tracked.read());
        let Some(&generation) = tracked.get(&home) else {
            return Ok(None);
        };
        let snapshot = self.rocks().snapshot();
        drop(tracked);
        let (mut manifests, mut changed, mut entries, mut is_whole) =
            (BTreeMap::new(), BTreeSet::new(), Vec::new(), true);
        let first = name.unwrap_or_default().as_bytes();
        self.visit_derived(
            &snapshot,
            &key_of(shard, tenant, Kind::Manifest, &[]),
            first,
            |own, manifest| {
                if name.is_none() || own == first {
                    manifests.insert(String::from_utf8_lossy(own).into_owned(), manifest.to_vec());
                }
                name.is_none()
            },
        )?;
        self.visit_derived(
            &snapshot,
            &key_of(shard, tenant, Kind::Journal, &[]),
            &[],
            |sequence, items| {
                is_whole = changed.len() < items_max;
                if is_whole {
                    changed.extend(decode_items(items));
                    entries.push(sequence.to_vec());
                }
                is_whole
            },
        )?;
        Ok(Some(Journal {
            manifests,
            changed,
            is_whole,
            generation,
            home,
            entries,
        }))
    }

    /// Replaces the manifests of a journal by some that have its changes, and drops those changes. It returns when that is on the
    /// disk, so that files which they no longer name can be deleted. False if the derived rows have been removed meanwhile.
    pub fn checkpoint(&self, journal: &Journal, manifests: &BTreeMap<String, Vec<u8>>) -> Result<bool, Fault> {
        let ((shard, tenant), family, mut batch) =
            (&journal.home, self.family(Family::RaftMeta)?, WriteBatch::default());
        let key = |kind, rest: &[u8]| key_of(*shard, tenant, kind, &[rest]);
        for name in journal.manifests.keys().filter(|name| !manifests.contains_key(*name)) {
            batch.delete_cf(family, key(Kind::Manifest, name.as_bytes()));
        }
        for (name, manifest) in manifests
            .iter()
            .filter(|(name, new)| journal.manifests.get(*name) != Some(new))
        {
            batch.put_cf(family, key(Kind::Manifest, name.as_bytes()), manifest);
        }
        journal
            .entries
            .iter()
            .for_each(|sequence| batch.delete_cf(family, key(Kind::Journal, sequence)));
        let tracked = self.tracked.read();
        let is_current = tracked.get(&journal.home) == Some(&journal.generation);
        if is_current && !batch.is_empty() {
            self.write_unsynced(batch, OPERATION)?;
            drop(tracked);
            self.sync(OPERATION)?;
        }
        Ok(is_current)
    }
}
