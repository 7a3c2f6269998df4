//! What the meta shard knows of moves: which there are, and how each ended. The two shards' own logs hold the rest
//! ([`crate::state::moving`]). A move is a row of the placement, so each of its changes is a compare-and-set like all others, and
//! the change of owner and the commit of the move are one write: the moment at which the unit belongs to its new shard.

use super::Refused;
use crate::base::id::TenantId;
use crate::base::time::Millis;
use crate::cluster::meta::{Placement, ShardId};
use crate::cluster::unit::{MoveId, Unit};

/// A move of a slot or a tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// Which.
    pub id: MoveId,
    /// What moves.
    pub unit: Unit,
    /// From.
    pub source: ShardId,
    /// To.
    pub target: ShardId,
    /// How far it is.
    pub state: MoveState,
    /// When it was asked for.
    pub started_at: Millis,
    /// When its state changed last.
    pub changed_at: Millis,
    /// Why it was given up; empty otherwise.
    pub why: String,
    /// What was measured, as far as the driver of each step told.
    pub measured: Measured,
}

/// What a move took. Kept with it, because whoever drove it forgets it when another node leads the meta shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Measured {
    /// Rows that arrived.
    pub rows: u64,
    /// How long writes waited, in milliseconds.
    pub waited_ms: u64,
}

/// How far a move is, as far as the meta shard is concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MoveState {
    /// The source owns the unit; it is copied, then frozen, fenced and sealed.
    Copying,
    /// The target owns the unit; it is activated there, and removed at the source.
    Committed,
    /// The source owns the unit and goes on with it; what the target has is removed.
    Aborting,
    /// Nothing is left to do, and it happened.
    Done,
    /// Nothing is left to do, and it did not happen.
    Aborted,
}

impl MoveState {
    /// The number of the persisted format.
    pub const fn number(self) -> u8 {
        match self {
            Self::Copying => 1,
            Self::Committed => 2,
            Self::Aborting => 3,
            Self::Done => 4,
            Self::Aborted => 5,
        }
    }

    /// Reads the number of the persisted format.
    pub const fn from_number(number: u8) -> Option<Self> {
        Some(match number {
            1 => Self::Copying,
            2 => Self::Committed,
            3 => Self::Aborting,
            4 => Self::Done,
            5 => Self::Aborted,
            _ => return None,
        })
    }

    /// The word of messages.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Copying => "copying",
            Self::Committed => "committed",
            Self::Aborting => "aborting",
            Self::Done => "done",
            Self::Aborted => "aborted",
        }
    }

    /// Whether nothing is left to do.
    pub const fn is_over(self) -> bool {
        matches!(self, Self::Done | Self::Aborted)
    }

    const fn may_follow(self, before: Self) -> bool {
        matches!(
            (before, self),
            (Self::Copying, Self::Committed | Self::Aborting)
                | (Self::Committed, Self::Done)
                | (Self::Aborting, Self::Aborted)
        )
    }
}

/// What has to be true of the two shards before the owner changes, as they answered in their logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The source refuses writes.
    pub frozen: bool,
    /// The source refuses reads.
    pub fenced: bool,
    /// Rows and hash of the frozen source.
    pub at_source: ([u8; 32], u64),
    /// Rows and hash of the target.
    pub at_target: ([u8; 32], u64),
    /// The target has sealed them.
    pub sealed: bool,
}

/// Most moves at once.
pub const ACTIVE_MAX: usize = 4;
/// Moves that are over and still told of.
const OVER_MAX: usize = 16;
/// Most tenants that live apart from their slot.
pub(crate) const PINS_MAX: usize = 1_024;
/// Longest reason of an abort in bytes.
const WHY_BYTES_MAX: usize = 512;

impl Placement {
    /// A move that is known.
    pub fn move_of(&self, id: MoveId) -> Option<&Move> {
        self.moves.iter().find(|known| known.id == id)
    }

    /// The shard that owns a unit.
    pub fn owner_of(&self, unit: &Unit) -> Option<ShardId> {
        match unit {
            Unit::Slot(slot) => self.slots.get(usize::from(slot.0)).copied(),
            Unit::Tenant(tenant) => self.shard_of(tenant),
        }
    }

    /// The shard that a tenant is pinned to.
    pub(crate) fn pin_of(&self, tenant: &TenantId) -> Option<ShardId> {
        let at = self.pins.binary_search_by(|(pinned, _)| pinned.cmp(tenant)).ok()?;
        self.pins.get(at).map(|(_, shard)| *shard)
    }

    /// Makes a shard the owner of a unit. A tenant in the shard of its slot needs no pin.
    fn give(&mut self, unit: &Unit, to: ShardId) {
        match unit {
            Unit::Slot(slot) => {
                if let Some(owner) = self.slots.get_mut(usize::from(slot.0)) {
                    *owner = to;
                }
            }
            Unit::Tenant(tenant) => {
                self.pins.retain(|(pinned, _)| pinned != tenant);
                if self.owner_of(&Unit::Slot(unit.slot())) != Some(to) {
                    let at = self.pins.partition_point(|(pinned, _)| pinned < tenant);
                    self.pins.insert(at, (tenant.clone(), to));
                }
            }
        }
    }
}

/// A new move. Gives the next placement and the move's number.
pub fn start(now: &Placement, unit: Unit, target: ShardId, at: Millis) -> Result<(Placement, MoveId), Refused> {
    let Some(source) = now.owner_of(&unit) else {
        return Err(Refused("there is no such slot; slots are 0 to 4095".to_owned()));
    };
    if target == ShardId::META || now.shard(target).is_none() {
        return Err(Refused(format!(
            "{target} is not a data shard; see `waggle shard list`"
        )));
    }
    if source == target {
        return Err(Refused(format!("{unit} is in {target} already")));
    }
    let slot = unit.slot();
    let active = now.moves.iter().filter(|known| !known.state.is_over());
    if let Some(busy) = active.clone().find(|known| known.unit.slot() == slot) {
        return Err(Refused(format!(
            "{} of the same slot is in progress; wait for it to finish, see `waggle shard moves`",
            busy.id
        )));
    }
    if active.count() >= ACTIVE_MAX {
        return Err(Refused(format!(
            "{ACTIVE_MAX} moves are in progress; wait for one to finish, see `waggle shard moves`"
        )));
    }
    if let Unit::Slot(slot) = unit
        && let Some((tenant, _)) = now.pins.iter().find(|(tenant, _)| Unit::Slot(slot).contains(tenant))
    {
        return Err(Refused(format!(
            "tenant {tenant} of this slot is pinned to another shard; move the tenant back to {source} first"
        )));
    }
    // One that lives apart already takes no further place, and may be on its way back.
    let is_new_pin = matches!(&unit, Unit::Tenant(tenant) if now.pins.iter().all(|(pinned, _)| pinned != tenant));
    if is_new_pin && now.pins.len() >= PINS_MAX {
        return Err(Refused(format!(
            "{PINS_MAX} tenants are pinned outside their slots' shards; move one back, or move slots"
        )));
    }
    let mut next = now.clone();
    next.version += 1;
    let id = add(&mut next, unit, source, target, at);
    Ok((next, id))
}

/// Records a move that the caller has checked; the version is raised by the caller.
pub(super) fn add(next: &mut Placement, unit: Unit, source: ShardId, target: ShardId, at: Millis) -> MoveId {
    let id = MoveId(next.next_move);
    next.next_move += 1;
    next.moves.push(Move {
        id,
        unit,
        source,
        target,
        state: MoveState::Copying,
        started_at: at,
        changed_at: at,
        why: String::new(),
        measured: Measured::default(),
    });
    let over = |known: &Move| known.state.is_over();
    while next.moves.iter().filter(|known| over(known)).count() > OVER_MAX {
        let Some(oldest) = next.moves.iter().position(over) else {
            break;
        };
        next.moves.remove(oldest);
    }
    id
}

/// The owner changes: only a move that is still being copied, and only if both shards have done their part.
pub fn commit(now: &Placement, id: MoveId, evidence: &Evidence, at: Millis) -> Result<Placement, Refused> {
    if !(evidence.frozen && evidence.fenced && evidence.sealed) {
        return Err(Refused("the source is not fenced or the target not sealed".to_owned()));
    }
    if evidence.at_source != evidence.at_target {
        return Err(Refused(format!(
            "the source has {} rows and the target {}, and they are not the same",
            evidence.at_source.1, evidence.at_target.1
        )));
    }
    change(now, id, MoveState::Committed, at, String::new())
}

/// The move is given up. From here on it cannot be committed any more.
pub fn abort(now: &Placement, id: MoveId, why: &str, at: Millis) -> Result<Placement, Refused> {
    let mut end = why.len().min(WHY_BYTES_MAX);
    while !why.is_char_boundary(end) {
        end -= 1;
    }
    let why = why.get(..end).unwrap_or_default().to_owned();
    change(now, id, MoveState::Aborting, at, why)
}

/// Both shards have cleared up.
pub fn finish(now: &Placement, id: MoveId, at: Millis) -> Result<Placement, Refused> {
    let Some(known) = now.move_of(id) else {
        return Err(no_move(id));
    };
    let (over, why) = match known.state {
        MoveState::Committed => (MoveState::Done, String::new()),
        _ => (MoveState::Aborted, known.why.clone()),
    };
    change(now, id, over, at, why)
}

/// The same change of a move with what its driver measured. Each driver knows its own part only, so the most counts.
pub fn with_measured(mut next: Placement, id: MoveId, measured: Measured) -> Placement {
    if let Some(known) = next.moves.iter_mut().find(|known| known.id == id) {
        known.measured.rows = known.measured.rows.max(measured.rows);
        known.measured.waited_ms = known.measured.waited_ms.max(measured.waited_ms);
    }
    next
}

fn no_move(id: MoveId) -> Refused {
    Refused(format!("there is no move {}; see `waggle shard moves`", id.0))
}

fn change(now: &Placement, id: MoveId, state: MoveState, at: Millis, why: String) -> Result<Placement, Refused> {
    let mut next = now.clone();
    next.version += 1;
    let Some(known) = next.moves.iter_mut().find(|known| known.id == id) else {
        return Err(no_move(id));
    };
    if !state.may_follow(known.state) {
        return Err(Refused(format!("{id} is {} already", known.state.word())));
    }
    (known.state, known.changed_at, known.why) = (state, at, why);
    if state == MoveState::Committed {
        let (unit, target) = (known.unit.clone(), known.target);
        next.give(&unit, target);
    }
    Ok(next)
}

/// What no bug of a proposer may do to moves and owners.
pub(super) fn check(now: &Placement, next: &Placement) -> Result<(), Refused> {
    let refuse = |why: &str| Err(Refused(why.to_owned()));
    if next.next_move < now.next_move {
        return refuse("move numbers went back");
    }
    for (position, known) in next.moves.iter().enumerate() {
        let before = now.move_of(known.id);
        if before.is_none() && (known.id.0 < now.next_move || known.id.0 >= next.next_move) {
            return refuse("a move number was used before, or was not allocated");
        }
        if let Some(before) = before {
            let same = (&before.unit, before.source, before.target) == (&known.unit, known.source, known.target);
            if !same || (before.state != known.state && !known.state.may_follow(before.state)) {
                return refuse("a move became another one, or went back");
            }
        } else if known.state != MoveState::Copying
            || known.target == ShardId::META
            || now.owner_of(&known.unit) != Some(known.source)
        {
            return refuse("a move does not begin at the owner");
        }
        let clash = |other: &Move| !other.state.is_over() && other.unit.slot() == known.unit.slot();
        if !known.state.is_over() && next.moves.iter().take(position).any(clash) {
            return refuse("two moves of one slot");
        }
    }
    for known in &now.moves {
        if !known.state.is_over() && next.move_of(known.id).is_none() {
            return refuse("a move that is not over is missing");
        }
    }
    check_owners(now, next)
}

/// An owner changes with the commit of its move, and not otherwise.
fn check_owners(now: &Placement, next: &Placement) -> Result<(), Refused> {
    let mut expected = now.clone();
    for known in &next.moves {
        let was = now.move_of(known.id).map(|before| before.state);
        if known.state == MoveState::Committed && was == Some(MoveState::Copying) {
            expected.give(&known.unit, known.target);
        }
    }
    if expected.slots != next.slots || expected.pins != next.pins {
        return Err(Refused("an owner changed without a move".to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
