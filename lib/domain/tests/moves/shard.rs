//! A shard of the test: what its log made of it, what lagging replicas of it still see, and chance.

use waggle_domain::apply::apply;
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::cluster::meta::Slot;
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::state::command::{Command, Entry, Request};
use waggle_domain::state::moving::Phase;
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::{Key, Row, typed};

pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, end: usize) -> usize {
        // xorshift64*
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        usize::try_from(self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 33).expect("31 bits") % end
    }

    pub(crate) fn pick<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        (!all.is_empty()).then(|| all[self.below(all.len())].clone())
    }
}

/// A shard as its log made it, and as lagging replicas still see it.
#[derive(Default)]
pub(crate) struct Shard {
    pub(crate) now: Model,
    pub(crate) before: Vec<Model>,
    pub(crate) stamp: i64,
}

impl Shard {
    pub(crate) fn apply(&mut self, command: Command, request: Option<Request>) -> Outcome {
        self.before.push(self.now.clone());
        if self.before.len() > 24 {
            self.before.remove(0);
        }
        self.stamp += 1;
        let entry = Entry {
            stamp: Stamp {
                wall: Millis(self.stamp),
                logical: 0,
            },
            principal: Principal("key:test".to_owned()),
            request,
            command,
        };
        apply(&mut self.now, &entry).outcome
    }

    pub(crate) fn rows_of(tables: &Model, unit: &Unit) -> Vec<(Key, Row)> {
        let rows = tables.rows().filter(|(key, _)| match key {
            Key::Tenant(tenant, _) => unit.contains(tenant),
            Key::Shard(_) => false,
        });
        rows.map(|(key, row)| (key.clone(), row.clone())).collect()
    }
}

pub(crate) fn phase(tables: &Model, id: MoveId, unit: &Unit) -> Option<Phase> {
    let moving = typed::gate(tables, unit.slot())?.moving?;
    (moving.id == id && moving.unit == *unit).then_some(moving.phase)
}

/// Two tenants of one slot, so that both units concern the same gate.
pub(crate) fn tenants() -> [TenantId; 2] {
    let first: TenantId = "t0".parse().expect("a tenant");
    let second = (1..)
        .map(|number: u32| format!("t{number}").parse::<TenantId>().expect("a tenant"))
        .find(|other| Slot::of(other) == Slot::of(&first))
        .expect("some tenant");
    [first, second]
}
