//! Moves of slots and tenants.

use waggle_domain::cluster::meta::{ShardId, Slot};
use waggle_domain::cluster::placement::moves::{Measured, Move, MoveState};
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::state::moving::{Chunk, Gate, MoveStep, MovedRow, Moving, Phase, Progress, Step};
use waggle_domain::state::tables::{Area, Key};

use super::Draw;

impl Draw {
    fn move_id(&mut self) -> MoveId {
        // Few and small: steps of a move meet each other.
        MoveId(self.pick(&[1, 2, 3]))
    }

    pub fn unit(&mut self) -> Unit {
        let tenant = self.tenant();
        match self.below(2) {
            0 => Unit::Slot(Slot::of(&tenant)),
            _ => Unit::Tenant(tenant),
        }
    }

    pub fn area(&mut self) -> Area {
        match self.below(3) {
            0 => Area::MoveNotes(self.move_id()),
            _ => Area::Unit(self.unit()),
        }
    }

    fn shard(&mut self) -> ShardId {
        ShardId(self.pick(&[1, 2, 3]))
    }

    pub fn move_of_unit(&mut self) -> Move {
        Move {
            id: self.move_id(),
            unit: self.unit(),
            source: self.shard(),
            target: self.shard(),
            state: self.pick(&[
                MoveState::Copying,
                MoveState::Committed,
                MoveState::Aborting,
                MoveState::Done,
                MoveState::Aborted,
            ]),
            started_at: self.time(),
            changed_at: self.time(),
            why: self.text(),
            measured: Measured {
                rows: self.u64(),
                waited_ms: self.u64(),
            },
        }
    }

    fn progress(&mut self) -> Progress {
        Progress {
            chunks: self.u64(),
            rows: self.u64(),
            cursor: self.bytes::<7>().to_vec(),
            copied: self.flag(),
            noted: self.u64(),
        }
    }

    pub fn gate(&mut self) -> Gate {
        Gate {
            last: self.move_id(),
            gone: self.maybe(Self::shard),
            tenants: self.list(|draw| (draw.tenant(), draw.maybe(Self::shard))),
            moving: self.maybe(|draw| Moving {
                id: draw.move_id(),
                unit: draw.unit(),
                phase: match draw.below(5) {
                    0 => Phase::Exporting { noted: draw.u64() },
                    1 => Phase::Frozen {
                        noted: draw.u64(),
                        at: draw.time(),
                    },
                    2 => Phase::Fenced {
                        noted: draw.u64(),
                        at: draw.time(),
                    },
                    3 => Phase::Importing(draw.progress()),
                    _ => Phase::Sealed(draw.progress()),
                },
            }),
        }
    }

    pub fn move_step(&mut self, number: usize) -> MoveStep {
        let step = match number {
            0 => Step::BeginExport,
            1 => Step::FreezeWrites,
            2 => Step::FenceReads,
            3 => Step::Unfreeze,
            4 => Step::Drop { to: self.shard() },
            5 => Step::BeginImport,
            6 => Step::Seal {
                rows: self.u64(),
                hash: self.bytes(),
                stamp: self.stamp(),
            },
            7 => Step::Activate,
            8 => Step::Discard,
            _ => Step::Import(Box::new(Chunk {
                number: self.pick(&[0, 1, 2]),
                rows: self.list(|draw| {
                    let tenant = draw.tenant();
                    let key = draw.tenant_key();
                    let row = draw.row_under(&Key::Tenant(tenant.clone(), key.clone()));
                    MovedRow {
                        row: draw.maybe(|_| row),
                        tenant,
                        key,
                    }
                }),
                cursor: self.bytes::<5>().to_vec(),
                copied: self.flag(),
                noted: self.u64(),
            })),
        };
        MoveStep {
            id: self.move_id(),
            unit: self.unit(),
            step,
        }
    }
}
