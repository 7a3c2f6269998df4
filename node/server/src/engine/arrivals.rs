//! Keeps the indexes that a move's target loads before the switch.
//!
//! A chunk may end in the middle of a write. The indexes therefore learn of changed items only at the switch, when all rows are here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::state::moving::{MoveStep, Step};
use waggle_recall::cache::Home;

/// A move waits this long for its indexes.
const LOAD_TIME_MAX: Duration = Duration::from_secs(120);
/// With more changed items, an index is loaded again after the switch.
const CHANGED_MAX: usize = 100_000;

#[derive(Default)]
pub(crate) struct Arrivals(Mutex<BTreeMap<Home, Arrival>>);

struct Arrival {
    id: MoveId,
    since: Instant,
    changed: BTreeSet<Item>,
}

impl Arrivals {
    /// Call it when the target has caught up with the source. Returns whether the tenant is new here.
    pub(crate) fn begin(&self, home: Home, id: MoveId) -> bool {
        let mut all = self.0.lock();
        let is_new = !all.contains_key(&home);
        if is_new {
            all.insert(
                home,
                Arrival {
                    id,
                    since: Instant::now(),
                    changed: BTreeSet::new(),
                },
            );
        }
        is_new
    }

    /// The tenants for whose indexes a move still waits.
    pub(crate) fn awaited(&self, shard: ShardId, id: MoveId) -> Vec<TenantId> {
        let mut tenants = Vec::new();
        for (home, arrival) in self.0.lock().iter() {
            if home.shard == shard && arrival.id == id && arrival.since.elapsed() < LOAD_TIME_MAX {
                tenants.push(home.tenant.clone());
            }
        }
        tenants
    }

    pub(super) fn committed(&self, shard: ShardId, step: &MoveStep) {
        self.0.lock().retain(|home, arrival| match &step.step {
            _ if home.shard != shard || !step.unit.contains(&home.tenant) => true,
            _ if step.id != arrival.id => false,
            Step::Import(chunk) => {
                let own = chunk.rows.iter().filter(|row| row.tenant == home.tenant);
                if arrival.changed.len() < CHANGED_MAX {
                    arrival.changed.extend(own.filter_map(|row| row.key.indexed_item()));
                }
                true
            }
            Step::BeginImport | Step::Seal { .. } | Step::Activate => true,
            _ => false,
        });
    }

    /// The tenants of a unit whose indexes can stay, with the items that those must read again.
    pub(super) fn finish(&self, shard: ShardId, unit: &Unit) -> BTreeMap<Home, Vec<Item>> {
        let mut all = self.0.lock();
        all.extract_if(.., |home, _| home.shard == shard && unit.contains(&home.tenant))
            .filter(|(_, arrival)| arrival.changed.len() < CHANGED_MAX)
            .map(|(home, arrival)| (home, Vec::from_iter(arrival.changed)))
            .collect()
    }

    pub(super) fn replaced(&self, shard: ShardId) {
        self.0.lock().retain(|home, _| home.shard != shard);
    }
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::id::MemoryId;
    use waggle_domain::state::moving::{Chunk, MovedRow};
    use waggle_domain::state::tables::TenantKey;

    use super::*;

    #[test]
    fn an_index_stays_only_through_the_activation_of_its_own_move() {
        let home = Home {
            shard: ShardId(2),
            tenant: "acme".parse().unwrap(),
        };
        let unit = Unit::Tenant(home.tenant.clone());
        let erased = MemoryId::from_bytes([1; 16]);
        let row = MovedRow {
            tenant: home.tenant.clone(),
            key: TenantKey::Memory(erased),
            row: None,
        };
        let import = Step::Import(Box::new(Chunk {
            rows: vec![row],
            ..Chunk::default()
        }));
        for (last, expected) in [
            ((7, Step::Activate), Some(vec![Item::Memory(erased)])),
            ((7, Step::Discard), None),
            ((8, Step::BeginImport), None),
        ] {
            let arrivals = Arrivals::default();
            assert!(arrivals.begin(home.clone(), MoveId(7)));
            for (id, step) in [(7, import.clone()), last] {
                arrivals.committed(
                    home.shard,
                    &MoveStep {
                        id: MoveId(id),
                        unit: unit.clone(),
                        step,
                    },
                );
            }
            assert_eq!(arrivals.finish(home.shard, &unit).remove(&home), expected);
        }
    }
}
