//! Rows by their type: what apply and queries use instead of matching on [`Row`].

use std::collections::BTreeMap;
mod walk;

use super::{Form, Item, Key, ReadTables, Row, ShardKey, TenantKey};
use crate::base::format::FormatVersion;
use crate::base::id::{LinkId, MemoryId, TenantId, TurnId};
use crate::base::kind::Relationship;
use crate::base::scope::name_key;
use crate::base::statement::Fingerprint;
use crate::base::time::Stamp;
use crate::cluster::meta::{ApiKey, JoinToken, KeyId, Placement, Slot, Tenant};
use crate::federation::Sites;
use crate::governance::permissions::Permissions;
use crate::governance::policy::Policy;
use crate::graph::link::Link;
use crate::graph::memory::{Memory, Tombstone, Usage, Vector, Version};
use crate::graph::transcript::{Agent, Project, Session, TenantState, Turn};
use crate::state::command::Request;
use crate::state::moving::{Access, Gate};
use crate::state::outcome::Outcome;
use crate::state::retries::first_outcome;

mod evidence;
mod fingerprints;
mod history;
mod policies;
mod read_ahead;
mod restricted;

pub use restricted::Restricted;

const ID_MIN: [u8; 16] = [0; 16];
const ID_MAX: [u8; 16] = [0xff; 16];

macro_rules! row {
    ($tables:expr, $key:expr, $variant:ident) => {
        match $tables.get(&$key) {
            Some(Row::$variant(value)) => Some(value),
            _ => None,
        }
    };
}

// After the macro that it uses.
mod transcripts;

/// The last stamp that this shard applied.
pub fn last_stamp(tables: &dyn ReadTables) -> Stamp {
    row!(tables, Key::Shard(ShardKey::LastStamp), Stamp).unwrap_or_default()
}

/// The site registry of the meta shard.
pub fn sites(tables: &dyn ReadTables) -> Sites {
    row!(tables, Key::Shard(ShardKey::Sites), Sites).unwrap_or_default()
}

/// Every policy of the meta shard.
pub fn policies(tables: &dyn ReadTables) -> BTreeMap<TenantId, Policy> {
    let at = |tenant| Key::Shard(ShardKey::Policy(tenant));
    let typed = |entry| match entry {
        (Key::Shard(ShardKey::Policy(tenant)), Row::Policy(policy)) => Some((tenant, policy)),
        _ => None,
    };
    let rows = tables.scan(&at(TenantId::before_all()), &at(TenantId::after_all()), usize::MAX);
    rows.into_iter().filter_map(typed).collect()
}

/// A tenant's policy in the meta shard.
pub fn tenant_policy(tables: &dyn ReadTables, tenant: &TenantId) -> Policy {
    row!(tables, Key::Shard(ShardKey::Policy(tenant.clone())), Policy).unwrap_or_default()
}

/// The cluster's policy: the original in the meta shard, a copy in a data shard.
pub fn cluster_policy(tables: &dyn ReadTables) -> Policy {
    row!(tables, Key::Shard(ShardKey::ClusterPolicy), Policy).unwrap_or_default()
}

/// The format that the shard's own log has activated.
pub fn format(tables: &dyn ReadTables) -> FormatVersion {
    row!(tables, Key::Shard(ShardKey::Format), Format).unwrap_or(FormatVersion::FIRST)
}

/// The placement of the cluster (meta shard).
pub fn placement(tables: &dyn ReadTables) -> Option<Placement> {
    row!(tables, Key::Shard(ShardKey::Placement), Placement)
}

/// A tenant (meta shard).
pub fn tenant_info(tables: &dyn ReadTables, tenant: &TenantId) -> Option<Tenant> {
    row!(tables, Key::Shard(ShardKey::TenantInfo(tenant.clone())), TenantInfo)
}

/// An API key (meta shard).
pub fn api_key(tables: &dyn ReadTables, id: &KeyId) -> Option<ApiKey> {
    row!(tables, Key::Shard(ShardKey::ApiKey(id.clone())), ApiKey)
}

/// A join token (meta shard).
pub fn join_token(tables: &dyn ReadTables, id: &KeyId) -> Option<JoinToken> {
    row!(tables, Key::Shard(ShardKey::JoinToken(id.clone())), JoinToken)
}

/// Who may use the tenants of a slot.
pub fn gate(tables: &dyn ReadTables, slot: Slot) -> Option<Gate> {
    row!(tables, Key::Shard(ShardKey::Gate(slot)), Gate)
}

/// What may be done with the rows of a tenant in this shard.
pub fn access(tables: &dyn ReadTables, tenant: &TenantId) -> Access {
    gate(tables, Slot::of(tenant)).map_or(Access::Open, |gate| gate.access(tenant))
}

/// The rows of one tenant. There is no way to read a tenant's rows without naming the tenant (I-30).
#[derive(Clone, Copy)]
pub struct TenantRows<'a> {
    tables: &'a dyn ReadTables,
    tenant: &'a TenantId,
    permissions: Option<&'a Permissions>,
}

impl<'a> TenantRows<'a> {
    /// The rows of `tenant` in `tables`.
    pub fn new(tables: &'a dyn ReadTables, tenant: &'a TenantId) -> Self {
        Self {
            tables,
            tenant,
            permissions: None,
        }
    }

    /// Whose rows these are.
    pub fn tenant(&self) -> &'a TenantId {
        self.tenant
    }

    fn key(&self, key: TenantKey) -> Key {
        Key::Tenant(self.tenant.clone(), key)
    }

    pub(crate) fn get(&self, key: TenantKey) -> Option<Row> {
        self.tables.get(&self.key(key))
    }

    pub(crate) fn range_back(&self, from: TenantKey, to: TenantKey, limit: usize) -> Vec<(TenantKey, Row)> {
        let own = |(key, row)| match key {
            Key::Tenant(_, key) => Some((key, row)),
            Key::Shard(_) => None,
        };
        self.tables
            .scan_back(&self.key(from), &self.key(to), limit)
            .into_iter()
            .filter_map(own)
            .collect()
    }

    pub(crate) fn range(&self, from: TenantKey, to: TenantKey, limit: usize) -> Vec<(TenantKey, Row)> {
        let own = |(key, row)| match key {
            Key::Tenant(_, key) => Some((key, row)),
            Key::Shard(_) => None,
        };
        self.tables
            .scan(&self.key(from), &self.key(to), limit)
            .into_iter()
            .filter_map(own)
            .collect()
    }

    /// The installed policy.
    pub fn policy(&self) -> Policy {
        row!(self.tables, self.key(TenantKey::Policy), Policy).unwrap_or_default()
    }

    /// Counters; empty for a tenant that never wrote.
    pub fn state(&self) -> TenantState {
        row!(self.tables, self.key(TenantKey::State), State).unwrap_or_default()
    }

    /// What a request led to, as long as its id is kept: the first outcome, or that the id was used with other arguments.
    pub fn first_outcome(&self, request: &Request) -> Option<Outcome> {
        first_outcome(self.tables, self.tenant, request)
    }

    /// The conflict link on which `new` could be chosen over `old`.
    pub fn conflict_between(&self, new: MemoryId, old: MemoryId) -> Option<LinkId> {
        self.link_of(new, Relationship::Updates, old)
            .or_else(|| self.link_of(new, Relationship::Contradicts, old))
            .or_else(|| self.link_of(old, Relationship::Contradicts, new))
            .map(|link| link.id)
    }

    /// A memory.
    pub fn memory(&self, id: MemoryId) -> Option<Memory> {
        row!(self.tables, self.key(TenantKey::Memory(id)), Memory).map(|m| *m)
    }

    /// A tombstone.
    pub fn tombstone(&self, id: MemoryId) -> Option<Tombstone> {
        row!(self.tables, self.key(TenantKey::Tombstone(id)), Tombstone)
    }

    /// Earlier versions, newest first.
    pub fn versions(&self, id: MemoryId, limit: usize) -> Vec<Version> {
        let from = self.key(TenantKey::Version(id, 0));
        let to = self.key(TenantKey::Version(id, u32::MAX));
        let rows = self.tables.scan_back(&from, &to, limit);
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Version(v) = row { Some(*v) } else { None })
            .collect()
    }

    /// Vectors of the items from `first` to `last`, at most `limit`.
    pub fn vectors_between(&self, first: Item, last: Item, limit: usize) -> BTreeMap<Item, Vector> {
        let rows = self.tables.scan(
            &self.key(TenantKey::Vector(first)),
            &self.key(TenantKey::Vector(last)),
            limit,
        );
        rows.into_iter()
            .filter_map(|(key, row)| match (key, row) {
                (Key::Tenant(_, TenantKey::Vector(item)), Row::Vector(vector)) => Some((item, vector)),
                _ => None,
            })
            .collect()
    }

    /// A link.
    pub fn link(&self, id: LinkId) -> Option<Link> {
        row!(self.tables, self.key(TenantKey::Link(id)), Link).map(|l| *l)
    }

    /// The link of a triple; a symmetric relationship is found from either end.
    pub fn link_of(&self, source: MemoryId, relationship: Relationship, target: MemoryId) -> Option<Link> {
        let there = row!(
            self.tables,
            self.key(TenantKey::LinkFrom(source, relationship, target)),
            LinkId
        );
        let found = match there {
            None if relationship.is_symmetric() => {
                row!(
                    self.tables,
                    self.key(TenantKey::LinkFrom(target, relationship, source)),
                    LinkId
                )
            }
            other => other,
        };
        found.and_then(|id| self.link(id))
    }

    /// Links that start at a memory, by relationship.
    pub fn links_from(&self, id: MemoryId, limit: usize) -> Vec<Link> {
        let from = self.key(TenantKey::LinkFrom(
            id,
            Relationship::RelatesTo,
            MemoryId::from_bytes(ID_MIN),
        ));
        let to = self.key(TenantKey::LinkFrom(
            id,
            Relationship::ReflectsOn,
            MemoryId::from_bytes(ID_MAX),
        ));
        self.linked(&from, &to, limit)
    }

    /// Ends of the links of one relationship that start at a memory, in id order.
    pub fn targets(&self, id: MemoryId, relationship: Relationship, limit: usize) -> Vec<MemoryId> {
        let at = |end| self.key(TenantKey::LinkFrom(id, relationship, MemoryId::from_bytes(end)));
        let rows = self.tables.scan(&at(ID_MIN), &at(ID_MAX), limit);
        rows.into_iter()
            .filter_map(|(key, _)| match key {
                Key::Tenant(_, TenantKey::LinkFrom(_, _, target)) => Some(target),
                _ => None,
            })
            .collect()
    }

    /// Links that end at a memory, by relationship.
    pub(crate) fn links_to(&self, id: MemoryId, limit: usize) -> Vec<Link> {
        let from = self.key(TenantKey::LinkTo(
            id,
            Relationship::RelatesTo,
            MemoryId::from_bytes(ID_MIN),
        ));
        let to = self.key(TenantKey::LinkTo(
            id,
            Relationship::ReflectsOn,
            MemoryId::from_bytes(ID_MAX),
        ));
        self.linked(&from, &to, limit)
    }

    /// Links at a memory, both directions, at most `limit` of each.
    pub fn links_at(&self, id: MemoryId, limit: usize) -> Vec<Link> {
        let mut links = self.links_from(id, limit);
        links.extend(self.links_to(id, limit));
        links
    }

    /// Links of one relationship at a memory, both directions, at most `limit` of each.
    pub fn links_of_kind(&self, id: MemoryId, relationship: Relationship, limit: usize) -> Vec<Link> {
        let from = |end| self.key(TenantKey::LinkFrom(id, relationship, MemoryId::from_bytes(end)));
        let to = |end| self.key(TenantKey::LinkTo(id, relationship, MemoryId::from_bytes(end)));
        let mut links = self.linked(&from(ID_MIN), &from(ID_MAX), limit);
        links.extend(self.linked(&to(ID_MIN), &to(ID_MAX), limit));
        links
    }

    fn linked(&self, from: &Key, to: &Key, limit: usize) -> Vec<Link> {
        self.tables
            .scan(from, to, limit)
            .into_iter()
            .filter_map(|(_, row)| if let Row::LinkId(id) = row { self.link(id) } else { None })
            .collect()
    }

    /// The format that the shard has activated.
    pub fn format(&self) -> FormatVersion {
        format(self.tables)
    }

    /// The stamp of the last entry that was applied to the shard.
    pub fn last_stamp(&self) -> Stamp {
        last_stamp(self.tables)
    }

    /// How often a memory was of use.
    pub fn usage(&self, id: MemoryId) -> Usage {
        row!(self.tables, self.key(TenantKey::Usage(id)), Usage).unwrap_or_default()
    }

    /// A project by the name that the caller gave.
    pub fn project(&self, name: &str) -> Option<Project> {
        row!(self.tables, self.key(TenantKey::Project(name_key(name))), Project)
    }

    /// An agent by the name that the caller gave.
    pub fn agent(&self, name: &str) -> Option<Agent> {
        row!(self.tables, self.key(TenantKey::Agent(name_key(name))), Agent)
    }

    /// Projects in key order.
    pub fn projects(&self, limit: usize) -> Vec<Project> {
        let (from, to) = (
            self.key(TenantKey::Project(String::new())),
            self.key(TenantKey::Agent(String::new())),
        );
        let rows = self.tables.scan(&from, &to, limit);
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Project(p) = row { Some(p) } else { None })
            .collect()
    }

    /// Agents in key order.
    pub fn agents(&self, limit: usize) -> Vec<Agent> {
        let from = self.key(TenantKey::Agent(String::new()));
        let to = self.key(TenantKey::Fingerprint(
            String::new(),
            Form::Exact,
            Fingerprint(0),
            MemoryId::from_bytes(ID_MIN),
        ));
        let rows = self.tables.scan(&from, &to, limit);
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Agent(a) = row { Some(a) } else { None })
            .collect()
    }

    /// Sessions of a project (by key), or of all projects, in key order.
    pub fn sessions(&self, project_key: Option<&str>, limit: usize) -> Vec<Session> {
        let from = self.key(TenantKey::Session(
            project_key.unwrap_or_default().to_owned(),
            String::new(),
        ));
        let to = match project_key {
            // The next possible project key ends the range: no name holds a NUL.
            Some(project) => self.key(TenantKey::Session(format!("{project}\u{0}"), String::new())),
            None => self.key(TenantKey::Project(String::new())),
        };
        let rows = self.tables.scan(&from, &to, limit);
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Session(s) = row { Some(s) } else { None })
            .collect()
    }

    /// The vector of an item.
    pub fn vector(&self, item: Item) -> Option<Vector> {
        row!(self.tables, self.key(TenantKey::Vector(item)), Vector)
    }

    /// Whether an item waits for a vector.
    pub fn awaits_vector(&self, item: Item) -> bool {
        self.tables.get(&self.key(TenantKey::AwaitsVector(item))).is_some()
    }

    /// Items that wait for a vector, in key order, after `after`.
    pub fn awaiting_vectors(&self, after: Option<Item>, limit: usize) -> Vec<Item> {
        let first = Item::Memory(MemoryId::from_bytes(ID_MIN));
        let last = Item::Turn(TurnId::from_bytes(ID_MAX));
        let from = self.key(TenantKey::AwaitsVector(after.unwrap_or(first)));
        let rows = self
            .tables
            .scan(&from, &self.key(TenantKey::AwaitsVector(last)), limit.saturating_add(1));
        rows.into_iter()
            .filter_map(|(key, _)| match key {
                Key::Tenant(_, TenantKey::AwaitsVector(item)) if Some(item) != after => Some(item),
                _ => None,
            })
            .take(limit)
            .collect()
    }

    /// The first memories that wait for a vector.
    pub fn memories_awaiting_vectors(&self, limit: usize) -> Vec<Item> {
        let [from, to] = [ID_MIN, ID_MAX].map(|id| TenantKey::AwaitsVector(Item::Memory(MemoryId::from_bytes(id))));
        let item = |(key, _)| {
            if let TenantKey::AwaitsVector(item) = key {
                Some(item)
            } else {
                None
            }
        };
        self.range(from, to, limit).into_iter().filter_map(item).collect()
    }

    /// Memories newest first, those older than `before`: one page of a walk over all of them.
    pub fn memories_before(&self, before: Option<MemoryId>, limit: usize) -> Vec<Memory> {
        let from = self.key(TenantKey::Memory(MemoryId::from_bytes(ID_MIN)));
        let to = self.key(TenantKey::Memory(before.unwrap_or(MemoryId::from_bytes(ID_MAX))));
        let rows = self.tables.scan_back(&from, &to, limit.saturating_add(1));
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Memory(m) = row { Some(*m) } else { None })
            .filter(|m| Some(m.id) != before)
            .take(limit)
            .collect()
    }

    /// Memories in id order after `after`: one page of a walk over all of them.
    pub fn memories_after(&self, after: Option<MemoryId>, limit: usize) -> Vec<Memory> {
        let from = self.key(TenantKey::Memory(after.unwrap_or(MemoryId::from_bytes(ID_MIN))));
        let to = self.key(TenantKey::Memory(MemoryId::from_bytes(ID_MAX)));
        let rows = self.tables.scan(&from, &to, limit.saturating_add(1));
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Memory(m) = row { Some(*m) } else { None })
            .filter(|m| Some(m.id) != after)
            .take(limit)
            .collect()
    }

    /// Turns in id order after `after`: one page of a walk over all of them.
    pub fn turns_after(&self, after: Option<TurnId>, limit: usize) -> Vec<Turn> {
        let from = self.key(TenantKey::Turn(after.unwrap_or(TurnId::from_bytes(ID_MIN))));
        let to = self.key(TenantKey::Turn(TurnId::from_bytes(ID_MAX)));
        let rows = self.tables.scan(&from, &to, limit.saturating_add(1));
        rows.into_iter()
            .filter_map(|(_, row)| if let Row::Turn(t) = row { Some(*t) } else { None })
            .filter(|t| Some(t.id) != after)
            .take(limit)
            .map(|turn| self.with_body(turn))
            .collect()
    }
}
