//! A slot, or a pinned tenant, that moves from one shard to another, as the logs of the two shards see it: who may write
//! and read a tenant here ([`Gate`]), and the steps that change that ([`MoveStep`]). What the meta shard knows of a move is
//! in [`crate::cluster::placement::moves`]; who drives it is not the domain's affair.
//!
//! Every step names its move. A shard remembers the highest move that it has heard of in each slot and refuses the steps of
//! earlier ones, so that a command which was delayed for long does nothing. Repeated steps are successes.

use std::collections::BTreeSet;

use crate::base::id::TenantId;
use crate::base::time::{Millis, Stamp};
use crate::cluster::meta::{Placement, ShardId, Slot};
use crate::cluster::placement::moves::MoveState;
use crate::cluster::unit::{MoveId, Unit};
use crate::state::tables::{Key, ReadTables, Row, ShardKey, TenantKey, typed};

/// Who may write and read the tenants of one slot in one shard. Without a row everything is open: then no move ever
/// concerned the slot here, and whether the shard owns it is the placement's word alone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gate {
    /// The highest move that this shard has heard of.
    pub last: MoveId,
    /// Where the slot went.
    pub gone: Option<ShardId>,
    /// Tenants that moved on their own, in the order of their ids: to another shard, or to here (None).
    pub tenants: Vec<(TenantId, Option<ShardId>)>,
    /// What is on its way.
    pub moving: Option<Moving>,
}

/// A move as one of its two shards sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moving {
    /// Which.
    pub id: MoveId,
    /// What moves.
    pub unit: Unit,
    /// How far it is here.
    pub phase: Phase,
}

/// How far a move is in a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Source: everything goes on, and keys of changed rows are noted.
    Exporting {
        /// Notes so far.
        noted: u64,
    },
    /// Source: reads go on, writes wait. The rows do not change any more.
    Frozen {
        /// Notes in all.
        noted: u64,
        /// Since when.
        at: Millis,
    },
    /// Source: nothing goes on.
    Fenced {
        /// Notes in all.
        noted: u64,
        /// Since when writes wait.
        at: Millis,
    },
    /// Target: rows arrive, nobody sees them.
    Importing(Progress),
    /// Target: all rows have arrived, nobody sees them yet.
    Sealed(Progress),
}

/// How much of a unit has arrived.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Chunks; the number of the next one.
    pub chunks: u64,
    /// Rows in them, counted again when they come again.
    pub rows: u64,
    /// Where the first copy stands, in the words of the store that reads it.
    pub cursor: Vec<u8>,
    /// The first copy is complete.
    pub copied: bool,
    /// Notes of the source whose rows have arrived.
    pub noted: u64,
}

/// What a caller may do with a tenant's rows in a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everything.
    Open,
    /// Everything; what is written is noted for the move.
    Noted(MoveId),
    /// Reading.
    ReadOnly,
    /// Nothing, for a moment.
    Closed,
    /// Nothing: the tenant lives in another shard.
    Elsewhere(ShardId),
}

/// One step of a move in one of its two shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MoveStep {
    /// Of which move.
    pub id: MoveId,
    /// What moves.
    pub unit: Unit,
    /// What to do.
    pub step: Step,
}

/// What to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Source: note changes from now on.
    BeginExport,
    /// Source: refuse writes.
    FreezeWrites,
    /// Source: refuse linearizable reads, too.
    FenceReads,
    /// Source, after the move was aborted: as before.
    Unfreeze,
    /// Source, after the move was committed: remove the rows.
    Drop {
        /// Where they live now.
        to: ShardId,
    },
    /// Target: expect rows.
    BeginImport,
    /// Target: rows.
    Import(Box<Chunk>),
    /// Target: all rows are here.
    Seal {
        /// How many.
        rows: u64,
        /// What they hash to.
        hash: [u8; 32],
        /// The last stamp of the source: later ones of the target are above it.
        stamp: Stamp,
    },
    /// Target, after the move was committed: serve the rows.
    Activate,
    /// Target, after the move was aborted: remove what has arrived.
    Discard,
}

impl Step {
    /// The word of messages.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::BeginExport => "begin export",
            Self::FreezeWrites => "freeze writes",
            Self::FenceReads => "fence reads",
            Self::Unfreeze => "unfreeze",
            Self::Drop { .. } => "drop",
            Self::BeginImport => "begin import",
            Self::Import(_) => "import",
            Self::Seal { .. } => "seal",
            Self::Activate => "activate",
            Self::Discard => "discard",
        }
    }
}

/// Rows on their way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chunk {
    /// [`Progress::chunks`] before it.
    pub number: u64,
    /// The rows.
    pub rows: Vec<MovedRow>,
    /// [`Progress::cursor`] after it.
    pub cursor: Vec<u8>,
    /// [`Progress::copied`] after it.
    pub copied: bool,
    /// [`Progress::noted`] after it.
    pub noted: u64,
}

impl Chunk {
    /// Most rows of one chunk.
    pub const ROWS_MAX: usize = 4_096;
}

/// A row on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovedRow {
    /// Whose.
    pub tenant: TenantId,
    /// Where.
    pub key: TenantKey,
    /// None: it is no more.
    pub row: Option<Row>,
}

/// Why a step is not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misstep {
    /// A later move, or the end of this one, has been heard of.
    Over,
    /// Another move is on its way.
    Busy,
    /// The unit does not live here.
    NotHere,
    /// A step before it is missing.
    TooEarly,
    /// A row of somebody who does not move.
    Stranger,
    /// Too many tenants of the slot live apart from it.
    TooMany,
}

impl Misstep {
    /// In words.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Over => "the move is over",
            Self::Busy => "another move of this slot is on its way",
            Self::NotHere => "what should move does not live in this shard",
            Self::TooEarly => "a step before this one is missing",
            Self::Stranger => "a row does not belong to what moves",
            Self::TooMany => "too many tenants of the slot live apart from it",
        }
    }
}

/// What taking a step does besides changing the gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consequence {
    /// Nothing.
    None,
    /// The rows of the unit go.
    RemoveRows,
    /// The notes of the move go.
    RemoveNotes,
    /// Both go.
    RemoveAll,
    /// The rows of the chunk are written.
    Write,
    /// Stamps go on from that of the source.
    RaiseStamp,
    /// The rows are served from now on.
    Serve,
}

/// What `placement` assigns to a shard and these tables of it lack: it has moved away since, or has not arrived yet.
pub fn missing_units(tables: &dyn ReadTables, placement: &Placement, shard: ShardId) -> BTreeSet<Unit> {
    let mut missing = BTreeSet::new();
    let at = |slot| Key::Shard(ShardKey::Gate(Slot(slot)));
    for entry in tables.scan(&at(0), &at(Slot::COUNT), usize::from(Slot::COUNT)) {
        let (Key::Shard(ShardKey::Gate(slot)), Row::Gate(gate)) = entry else {
            continue;
        };
        let pinned = placement.pins.iter().map(|(tenant, _)| tenant);
        let pinned = pinned.filter(|tenant| Slot::of(tenant) == slot);
        let apart = gate.tenants.iter().map(|(tenant, _)| tenant).chain(pinned);
        let units = apart
            .map(|tenant| Unit::Tenant(tenant.clone()))
            .chain(gate.moving.iter().map(|moving| moving.unit.clone()))
            .chain([Unit::Slot(slot)]);
        missing.extend(units.filter(|unit| !gate.holds(unit)));
    }
    let unheard = placement.moves.iter().filter(|known| {
        known.target == shard
            && matches!(known.state, MoveState::Committed | MoveState::Done)
            && typed::gate(tables, known.unit.slot()).is_none_or(|gate| gate.last < known.id)
    });
    missing.extend(unheard.map(|known| known.unit.clone()));
    missing.retain(|unit| placement.owner_of(unit) == Some(shard));
    missing
}

impl Gate {
    /// Most tenants of one slot that moved on their own.
    pub const TENANTS_MAX: usize = 256;

    /// What may be done with a tenant of this slot.
    pub fn access(&self, tenant: &TenantId) -> Access {
        if let Some(moving) = self.moving.as_ref().filter(|moving| moving.unit.contains(tenant)) {
            return match moving.phase {
                Phase::Exporting { .. } => Access::Noted(moving.id),
                Phase::Frozen { .. } => Access::ReadOnly,
                Phase::Fenced { .. } | Phase::Importing(_) | Phase::Sealed(_) => Access::Closed,
            };
        }
        match self.gone_to(&Unit::Tenant(tenant.clone())) {
            Some(shard) => Access::Elsewhere(shard),
            None => Access::Open,
        }
    }

    /// Whether this shard has all rows of a unit, provided that it ever owned it.
    fn holds(&self, unit: &Unit) -> bool {
        let covering = self.moving.as_ref().filter(|moving| match unit {
            Unit::Slot(_) => moving.unit == *unit,
            Unit::Tenant(tenant) => moving.unit.contains(tenant),
        });
        match covering {
            Some(moving) => !matches!(moving.phase, Phase::Importing(_)),
            None => self.gone_to(unit).is_none(),
        }
    }

    fn gone_to(&self, unit: &Unit) -> Option<ShardId> {
        match unit {
            Unit::Slot(_) => self.gone,
            Unit::Tenant(tenant) => match self.tenants.binary_search_by(|(known, _)| known.cmp(tenant)) {
                Ok(at) => self.tenants.get(at).and_then(|(_, gone)| *gone),
                Err(_) => self.gone,
            },
        }
    }

    /// Where a unit lives once its move is through; `gone` says where it went, None that it is here.
    fn settle(&mut self, unit: &Unit, gone: Option<ShardId>) {
        match unit {
            Unit::Slot(_) => {
                // No tenant of a slot that moves is pinned: what is known of single ones is over.
                self.tenants.clear();
                self.gone = gone;
            }
            Unit::Tenant(tenant) => {
                self.tenants.retain(|(known, _)| known != tenant);
                // Its slot says the same: nothing to remember.
                if self.gone != gone {
                    let at = self.tenants.partition_point(|(known, _)| known < tenant);
                    self.tenants.insert(at, (tenant.clone(), gone));
                }
            }
        }
    }

    /// Notes of the move so far; None where it exports nothing.
    pub fn noted(&self) -> Option<u64> {
        match self.moving.as_ref()?.phase {
            Phase::Exporting { noted } | Phase::Frozen { noted, .. } | Phase::Fenced { noted, .. } => Some(noted),
            Phase::Importing(_) | Phase::Sealed(_) => None,
        }
    }

    /// Takes a step, if it is the turn of this one. What is refused changes nothing.
    pub fn take(&mut self, step: &MoveStep, now: Millis) -> Result<Consequence, Misstep> {
        let MoveStep { id, unit, step } = step;
        match &self.moving {
            Some(moving) if moving.id == *id && moving.unit == *unit => self.go_on(step, now),
            Some(_) if *id <= self.last => Err(Misstep::Over),
            Some(_) => Err(Misstep::Busy),
            None if *id < self.last => Err(Misstep::Over),
            None if *id == self.last => self.again(unit, step),
            None => self.begin(*id, unit, step),
        }
    }

    /// The first step that this shard hears of.
    fn begin(&mut self, id: MoveId, unit: &Unit, step: &Step) -> Result<Consequence, Misstep> {
        let (phase, consequence) = match step {
            Step::BeginExport if self.gone_to(unit).is_some() => return Err(Misstep::NotHere),
            // Before anything is done: the end of a move must not fail.
            Step::BeginExport | Step::BeginImport if self.has_no_room_for(unit) => {
                return Err(Misstep::TooMany);
            }
            Step::BeginExport => (Phase::Exporting { noted: 0 }, Consequence::None),
            // What an earlier stay may have left.
            Step::BeginImport => (Phase::Importing(Progress::default()), Consequence::RemoveRows),
            // The end of a move that never began here: what would have begun it may still be on its way.
            Step::Unfreeze | Step::Discard => {
                self.last = id;
                return Ok(Consequence::None);
            }
            _ => return Err(Misstep::TooEarly),
        };
        self.last = id;
        self.moving = Some(Moving {
            id,
            unit: unit.clone(),
            phase,
        });
        Ok(consequence)
    }

    /// A slot forgets its tenants when it moves, and a tenant that is known takes no further place.
    fn has_no_room_for(&self, unit: &Unit) -> bool {
        let is_new = |tenant| self.tenants.iter().all(|(known, _)| known != tenant);
        self.tenants.len() >= Self::TENANTS_MAX && matches!(unit, Unit::Tenant(tenant) if is_new(tenant))
    }

    /// A step of a move that has ended here: only what ended it may come again.
    fn again(&self, unit: &Unit, step: &Step) -> Result<Consequence, Misstep> {
        let is_repetition = match step {
            Step::Unfreeze | Step::Discard => true,
            Step::Drop { to } => self.gone_to(unit) == Some(*to),
            Step::Activate => self.gone_to(unit).is_none(),
            _ => false,
        };
        if is_repetition {
            Ok(Consequence::None)
        } else {
            Err(Misstep::Over)
        }
    }

    fn go_on(&mut self, step: &Step, now: Millis) -> Result<Consequence, Misstep> {
        let Some(moving) = &mut self.moving else {
            return Err(Misstep::Over);
        };
        match (&mut moving.phase, step) {
            (Phase::Exporting { .. } | Phase::Frozen { .. } | Phase::Fenced { .. }, Step::BeginExport)
            | (Phase::Frozen { .. } | Phase::Fenced { .. }, Step::FreezeWrites)
            | (Phase::Fenced { .. }, Step::FenceReads)
            | (Phase::Importing(_) | Phase::Sealed(_), Step::BeginImport)
            | (Phase::Sealed(_), Step::Seal { .. }) => Ok(Consequence::None),
            (Phase::Exporting { noted }, Step::FreezeWrites) => {
                moving.phase = Phase::Frozen { noted: *noted, at: now };
                Ok(Consequence::None)
            }
            (Phase::Frozen { noted, at }, Step::FenceReads) => {
                moving.phase = Phase::Fenced { noted: *noted, at: *at };
                Ok(Consequence::None)
            }
            (Phase::Exporting { .. } | Phase::Frozen { .. } | Phase::Fenced { .. }, Step::Unfreeze) => {
                self.moving = None;
                Ok(Consequence::RemoveNotes)
            }
            (Phase::Fenced { .. }, Step::Drop { to }) => {
                let (unit, to) = (moving.unit.clone(), *to);
                self.moving = None;
                self.settle(&unit, Some(to));
                Ok(Consequence::RemoveAll)
            }
            (Phase::Importing(progress), Step::Import(chunk)) => {
                if chunk.number < progress.chunks {
                    return Ok(Consequence::None);
                }
                if chunk.number > progress.chunks {
                    return Err(Misstep::TooEarly);
                }
                if chunk.rows.iter().any(|row| !moving.unit.contains(&row.tenant)) {
                    return Err(Misstep::Stranger);
                }
                progress.chunks += 1;
                progress.rows += u64::try_from(chunk.rows.len()).unwrap_or(u64::MAX);
                progress.cursor.clone_from(&chunk.cursor);
                progress.copied = chunk.copied;
                progress.noted = chunk.noted;
                Ok(Consequence::Write)
            }
            (Phase::Sealed(progress), Step::Import(chunk)) if chunk.number < progress.chunks => Ok(Consequence::None),
            (Phase::Importing(progress), Step::Seal { .. }) if progress.copied => {
                moving.phase = Phase::Sealed(std::mem::take(progress));
                Ok(Consequence::RaiseStamp)
            }
            (Phase::Sealed(_), Step::Activate) => {
                let unit = moving.unit.clone();
                self.moving = None;
                self.settle(&unit, None);
                Ok(Consequence::Serve)
            }
            (Phase::Importing(_) | Phase::Sealed(_), Step::Discard) => {
                self.moving = None;
                Ok(Consequence::RemoveRows)
            }
            _ => Err(Misstep::TooEarly),
        }
    }
}
