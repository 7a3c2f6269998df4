//! What moves between shards, and the identity of a move.

use std::fmt;

use crate::base::id::TenantId;
use crate::cluster::meta::Slot;

/// Number of a move; given out by the meta shard, never twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MoveId(pub u64);

impl fmt::Display for MoveId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "mov_{}", self.0)
    }
}

/// What moves: all tenants of a slot, or one tenant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    /// All tenants of a slot; none of them is pinned.
    Slot(Slot),
    /// One tenant, away from the others of its slot.
    Tenant(TenantId),
}

impl Unit {
    /// The slot that it is, or is part of. At most one move at a time concerns a slot.
    pub fn slot(&self) -> Slot {
        match self {
            Self::Slot(slot) => *slot,
            Self::Tenant(tenant) => Slot::of(tenant),
        }
    }

    /// Whether a tenant moves with it.
    pub fn contains(&self, tenant: &TenantId) -> bool {
        match self {
            Self::Slot(slot) => Slot::of(tenant) == *slot,
            Self::Tenant(moved) => moved == tenant,
        }
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slot(slot) => write!(f, "slot {}", slot.0),
            Self::Tenant(tenant) => write!(f, "tenant {tenant}"),
        }
    }
}
