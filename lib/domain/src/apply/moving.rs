//! Steps of moves: the gate decides ([`Gate::take`]), here the rows follow.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::id::TenantId;
use crate::base::time::{Millis, Stamp};
use crate::cluster::meta::Slot;
use crate::cluster::unit::MoveId;
use crate::governance::projects::PolicyView;
use crate::state::moving::{Consequence, MoveStep, MovedRow, Phase, Step};
use crate::state::outcome::{Effects, Outcome, Rejection};
use crate::state::tables::{Area, Key, ReadTables, Row, ShardKey, Tables, TenantKey, typed};

pub(super) fn apply_move_step(
    tables: &mut dyn Tables,
    step: &MoveStep,
    now: Millis,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    let slot = step.unit.slot();
    let mut gate = typed::gate(&*tables, slot).unwrap_or_default();
    let consequence = gate.take(step, now).map_err(|misstep| Rejection::Invalid {
        field: "move",
        why: misstep.words().to_owned(),
    })?;
    tables.put(Key::Shard(ShardKey::Gate(slot)), Row::Gate(gate));
    match consequence {
        Consequence::None => {}
        Consequence::RemoveRows => remove_rows(tables, step, effects),
        Consequence::RemoveNotes => tables.delete_all(Area::MoveNotes(step.id)),
        Consequence::RemoveAll => {
            remove_rows(tables, step, effects);
            tables.delete_all(Area::MoveNotes(step.id));
        }
        Consequence::Write => {
            if let Step::Import(chunk) = &step.step {
                chunk.rows.iter().for_each(|row| write(tables, row));
            }
        }
        Consequence::RaiseStamp => {
            if let Step::Seal { stamp, .. } = &step.step {
                raise_stamp(tables, *stamp);
            }
        }
        Consequence::Serve => effects.moved = Some(step.unit.clone()),
    }
    Ok(Outcome::Done)
}

fn remove_rows(tables: &mut dyn Tables, step: &MoveStep, effects: &mut Effects) {
    tables.delete_all(Area::Unit(step.unit.clone()));
    effects.moved = Some(step.unit.clone());
}

/// Times of a tenant never go back, also when the target's clock is behind (I-08).
fn raise_stamp(tables: &mut dyn Tables, stamp: Stamp) {
    if typed::last_stamp(&*tables) < stamp {
        tables.put(Key::Shard(ShardKey::LastStamp), Row::Stamp(stamp));
    }
}

pub(super) fn write(tables: &mut dyn Tables, moved: &MovedRow) {
    let key = Key::Tenant(moved.tenant.clone(), moved.key.clone());
    match &moved.row {
        Some(row) => {
            // Request ids are forgotten by age, and that index belongs to the shard.
            if let (TenantKey::Request(id), Row::Request(request)) = (&moved.key, row) {
                let age = ShardKey::RequestAge(request.at, moved.tenant.clone(), id.clone());
                tables.put(Key::Shard(age), Row::Mark);
            }
            tables.put(key, row.clone());
        }
        None => tables.delete(key),
    }
}

/// Tables that remember which rows of tenants were changed, and note their keys at the end.
pub(super) struct Noting<'a> {
    tables: &'a mut dyn Tables,
    id: MoveId,
    changed: BTreeSet<(TenantId, TenantKey)>,
}

impl<'a> Noting<'a> {
    pub(super) fn new(tables: &'a mut dyn Tables, id: MoveId) -> Self {
        Self {
            tables,
            id,
            changed: BTreeSet::new(),
        }
    }

    fn note(&mut self, key: &Key) {
        if let Key::Tenant(tenant, key) = key {
            self.changed.insert((tenant.clone(), key.clone()));
        }
    }

    pub(super) fn finish(self) {
        let Some((first, _)) = self.changed.first() else { return };
        let slot = Slot::of(first);
        let Some(mut gate) = typed::gate(&*self.tables, slot) else {
            return;
        };
        let Some(Phase::Exporting { noted }) = gate.moving.as_mut().map(|moving| &mut moving.phase) else {
            return;
        };
        for (tenant, key) in self.changed {
            *noted += 1;
            let at = Key::Shard(ShardKey::MoveNote(self.id, *noted));
            self.tables.put(at, Row::MoveNote(tenant, key));
        }
        self.tables.put(Key::Shard(ShardKey::Gate(slot)), Row::Gate(gate));
    }
}

impl ReadTables for Noting<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        self.tables.get(key)
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.tables.scan(from, to, limit)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.tables.scan_back(from, to, limit)
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        self.tables.policy_view(key)
    }
}

impl Tables for Noting<'_> {
    fn put(&mut self, key: Key, row: Row) {
        self.note(&key);
        self.tables.put(key, row);
    }

    fn delete(&mut self, key: Key) {
        self.note(&key);
        self.tables.delete(key);
    }

    fn delete_all(&mut self, area: Area) {
        // Only steps of moves do this, and they are not noted.
        self.tables.delete_all(area);
    }
}
