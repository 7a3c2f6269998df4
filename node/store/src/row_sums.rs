//! A running checksum of a moving slot or tenant, so that comparing source and target takes no time that grows with the rows.
//!
//! It is the sum of the rows' hashes. One scan of a snapshot gives the start, and each later commit adds its difference. It follows
//! the store's writes and not a move's notes, so a change that was never copied still shows.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::state::tables::{Key, Row};
use waggle_proto::log::encode_row;

use crate::fault::Fault;
use crate::moving::Proof;
use crate::open::Database;

/// A sum of row hashes, with their count. Both wrap, so that it can also be a difference.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sum {
    rows: u64,
    halves: [u128; 2],
}

impl Sum {
    /// `place` is the key without its shard.
    pub(crate) fn of(place: &[u8], row: &Row) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&(place.len() as u64).to_be_bytes());
        let hash = hasher.update(place).update(&encode_row(row)).finalize();
        let (halves, _) = hash.as_bytes().as_chunks::<16>();
        Self {
            rows: 1,
            halves: [0, 1].map(|half| u128::from_be_bytes(halves[half])),
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.rows = self.rows.wrapping_add(other.rows);
        self.halves = [0, 1].map(|half| self.halves[half].wrapping_add(other.halves[half]));
    }

    pub(crate) fn negated(self) -> Self {
        Self {
            rows: self.rows.wrapping_neg(),
            halves: self.halves.map(u128::wrapping_neg),
        }
    }

    fn proof(self) -> Proof {
        let bytes = self.halves.map(u128::to_be_bytes);
        Proof {
            rows: self.rows,
            hash: std::array::from_fn(|at| bytes[at / 16][at % 16]),
        }
    }
}

pub(crate) struct Running {
    unit: Unit,
    /// The sum, and whether it includes the scan.
    state: Mutex<(Sum, bool)>,
}

impl Running {
    pub(crate) fn covers(&self, key: &Key) -> bool {
        matches!(key, Key::Tenant(tenant, _) if self.unit.contains(tenant))
    }

    pub(crate) fn add(&self, difference: Sum) {
        self.state.lock().0.add(difference);
    }
}

type All = BTreeMap<(ShardId, MoveId), Arc<Running>>;

/// The running checksums of a database.
#[derive(Default)]
pub(crate) struct RowSums(RwLock<All>);

impl RowSums {
    /// Held during a commit, so that a scan sees either all of the commit or its difference.
    pub(crate) fn hold(&self) -> RwLockReadGuard<'_, All> {
        self.0.read()
    }

    /// For rows that were removed as a range. The next question starts a new scan.
    pub(crate) fn forget_slot(&self, shard: ShardId, slot: waggle_domain::cluster::meta::Slot) {
        if !self.0.read().is_empty() {
            self.0
                .write()
                .retain(|(of, _), running| *of != shard || running.unit.slot() != slot);
        }
    }

    /// The same for all of a shard's rows.
    pub(crate) fn forget(&self, shard: ShardId) {
        if self.0.read().keys().any(|(of, _)| *of == shard) {
            self.0.write().retain(|(of, _), _| *of != shard);
        }
    }
}

impl Database {
    /// Starts the running checksum of a move, unless it runs already. Blocks for a scan of the unit's rows, which ends early if
    /// [`Self::retain_row_sums`] drops it.
    pub fn begin_row_sum(&self, shard: ShardId, id: MoveId, unit: &Unit) -> Result<(), Fault> {
        if self.row_sums.hold().contains_key(&(shard, id)) {
            return Ok(());
        }
        let running = Arc::new(Running {
            unit: unit.clone(),
            state: Mutex::default(),
        });
        let view = {
            let mut all = self.row_sums.0.write();
            if all.contains_key(&(shard, id)) {
                return Ok(());
            }
            all.insert((shard, id), Arc::clone(&running));
            self.view(shard)
        };
        let is_wanted = || Arc::strong_count(&running) > 1;
        let mut sum = Sum::default();
        let scanned = view.check().and_then(|()| {
            view.visit_unit(unit, |place, row| {
                sum.add(Sum::of(place, row));
                is_wanted()
            })
        });
        if scanned.is_ok() {
            let mut state = running.state.lock();
            state.0.add(sum);
            state.1 = true;
        } else {
            self.row_sums.0.write().retain(|_, other| !Arc::ptr_eq(other, &running));
        }
        scanned
    }

    /// The count and checksum of a move's rows as they are now, once its scan has finished.
    pub fn row_sum(&self, shard: ShardId, id: MoveId) -> Option<Proof> {
        let (sum, is_complete) = *self.row_sums.hold().get(&(shard, id))?.state.lock();
        is_complete.then(|| sum.proof())
    }

    /// Drops the checksums of other moves.
    pub fn retain_row_sums(&self, is_running: impl Fn(MoveId) -> bool) {
        if self.row_sums.hold().keys().any(|(_, id)| !is_running(*id)) {
            self.row_sums.0.write().retain(|(_, id), _| is_running(*id));
        }
    }
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::id::ErasedId;
    use waggle_domain::base::time::{Millis, Stamp};
    use waggle_domain::cluster::meta::{ClusterId, NodeId};
    use waggle_domain::state::tables::{Area, ShardKey, Tables as _, TenantKey};

    use super::*;
    use crate::{Identity, Start, StoreOptions};

    #[test]
    fn a_running_checksum_equals_a_new_scan_after_any_commit() {
        let folder = tempfile::tempdir().unwrap();
        let start = Start::Fresh(Identity {
            cluster: ClusterId([7; 16]),
            node: NodeId(1),
        });
        let database = Database::open(folder.path(), &StoreOptions::development(start)).unwrap();
        let (shard, unit) = (ShardId(1), Unit::Tenant("acme".parse().unwrap()));
        let mut seen = std::collections::BTreeSet::new();
        for step in 1..60_u8 {
            let mut tables = database.transaction(shard);
            for [tenant, id, action] in blake3::hash(&[step]).as_bytes().as_chunks::<3>().0 {
                let tenant = ["acme", "other"][usize::from(tenant % 2)].parse().unwrap();
                let key = Key::Tenant(tenant, TenantKey::Erased(ErasedId::from_bytes([id % 16; 16])));
                if action % 3 == 0 {
                    tables.delete(key)
                } else {
                    tables.put(key, Row::Mark)
                }
            }
            tables.put(
                Key::Shard(ShardKey::LastStamp),
                Row::Stamp(Stamp {
                    wall: Millis(step.into()),
                    logical: 0,
                }),
            );
            if step == 30 {
                tables.delete_all(Area::Unit(unit.clone()));
            }
            tables.commit(&[step]).unwrap();
            assert_eq!(database.row_sum(shard, MoveId(0)).is_none(), step == 1 || step == 30);
            for id in [0, step.into()] {
                database.begin_row_sum(shard, MoveId(id), &unit).unwrap();
            }
            let running = database.row_sum(shard, MoveId(0)).unwrap();
            assert_eq!(Some(running), database.row_sum(shard, MoveId(step.into())));
            assert_eq!(running.rows, database.view(shard).proof_of(&unit).unwrap().rows);
            seen.insert(running.hash);
            database.retain_row_sums(|id| id == MoveId(0));
        }
        assert!(seen.len() > 30);
    }
}
