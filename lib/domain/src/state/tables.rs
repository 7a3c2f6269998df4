//! The state as rows: the port between the domain and whatever keeps it. Production keeps rows in RocksDB
//! (`waggle-store`), tests in [`model::Model`]. The order of [`Key`] is the order of the store's bytes (a test of the
//! store asserts it), so both answer scans alike.
//!
//! A fault of the storage is not an outcome: the implementation remembers the first one, answers as if the row were
//! absent, and its owner throws the whole batch away.

pub mod model;
pub mod overlay;
pub mod typed;

use std::sync::Arc;

use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, LinkId, MemoryId, MessageId, RequestId, TenantId, TurnId};
use crate::base::kind::Relationship;
use crate::base::statement::Fingerprint;
use crate::base::time::{Millis, Stamp};
use crate::cluster::meta::{ApiKey, JoinToken, KeyId, Placement, Slot, Tenant};
use crate::cluster::people::{Credential, Person};
use crate::cluster::sign_in::SignInRecord;
use crate::cluster::unit::{MoveId, Unit};
use crate::federation::{FederationKey, Sites};
use crate::governance::approval::Approvals;
use crate::governance::audit::AuditRow;
use crate::governance::erasure::retention::Retention;
use crate::governance::policy::{Policies, Policy};
use crate::governance::projects::PolicyView;
use crate::governance::quota::Charge;
use crate::graph::change::Change;
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory, Tombstone, Usage, Vector, Version};
use crate::graph::removal::RemovalKey;
use crate::graph::section::{SectionKey, SectionRow};
use crate::graph::transcript::storage::{TranscriptKey, TranscriptRow};
use crate::graph::transcript::{Agent, Message, Project, Session, TenantState, Turn};
use crate::state::command::Entry;
use crate::state::federation_rows::FederationRow;
use crate::state::moving::Gate;
use crate::state::outcome::Outcome;
use crate::state::recovery::RemovalRow;

/// What a fingerprint row was made from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Form {
    /// The exact form.
    Exact = 1,
    /// The canonical form.
    Canonical = 2,
    /// The label.
    Label = 3,
    /// A slot that the memory makes a claim for.
    Slot = 4,
    /// A more general form of the memory's statement.
    General = 5,
    /// The canonical form with a spelled-out name replaced by its initials.
    Acronym = 6,
}

impl Form {
    /// The number of the persisted format.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Reads the number of the persisted format.
    pub const fn from_number(number: u8) -> Option<Self> {
        Some(match number {
            1 => Self::Exact,
            2 => Self::Canonical,
            3 => Self::Label,
            4 => Self::Slot,
            5 => Self::General,
            6 => Self::Acronym,
            _ => return None,
        })
    }
}

/// Address of a row inside one shard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    /// Rows of the shard as a whole.
    Shard(ShardKey),
    /// Rows of one tenant.
    Tenant(TenantId, TenantKey),
}

/// Rows of a shard as a whole. The declared order is the order of the key kinds' numbers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShardKey {
    /// The last applied stamp.
    LastStamp,
    /// Request ids by age, to forget the oldest first.
    RequestAge(Millis, TenantId, RequestId),
    /// Meta: slots, shards, nodes.
    Placement,
    /// Meta: a tenant.
    TenantInfo(TenantId),
    /// Meta: an API key.
    ApiKey(KeyId),
    /// Meta: the keys of a tenant.
    KeyOfTenant(TenantId, KeyId),
    /// Meta: a token for a node to join with.
    JoinToken(KeyId),
    /// Who may use the tenants of a slot, if a move ever concerned it here.
    Gate(Slot),
    /// Keys of rows that changed while a unit is exported, by number from 1.
    MoveNote(MoveId, u64),
    /// The active format. Absent in format 1.
    Format,
    /// Meta: this site and its peers.
    Sites,
    /// Meta: a tenant's policy.
    Policy(TenantId),
    /// The cluster's policy. Every shard has a copy.
    ClusterPolicy,
    /// Meta: a person by ID.
    Person(TenantId, String),
    /// Meta: the credential of an author.
    Credential(TenantId, String),
    /// Meta: the authors of a person, by ID and author.
    AuthorOfPerson(TenantId, String, String),
    /// Meta: a tenant's control chain. Number 0 is its head.
    Audit(TenantId, u64),
    /// Meta: the state of sign-ins. See `cluster::sign_in`.
    SignIn(String),
}

/// Rows of one tenant. The declared order is the order of the key kinds' numbers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TenantKey {
    /// Counters of the whole tenant.
    State,
    /// Current version of a memory.
    Memory(MemoryId),
    /// An earlier version.
    Version(MemoryId, u32),
    /// Evidence by number, from 1.
    Evidence(MemoryId, u32),
    /// A link.
    Link(LinkId),
    /// The link of a triple, from its source.
    LinkFrom(MemoryId, Relationship, MemoryId),
    /// The link of a triple, from its target.
    LinkTo(MemoryId, Relationship, MemoryId),
    /// A turn.
    Turn(TurnId),
    /// Turns of a session in order: project key, session, index.
    TurnAt(String, String, u32),
    /// A session: project key, session.
    Session(String, String),
    /// A project by its key.
    Project(String),
    /// An agent by its key.
    Agent(String),
    /// Memories by fingerprint: project key, form, fingerprint, memory.
    Fingerprint(String, Form, Fingerprint, MemoryId),
    /// The vector of an item.
    Vector(Item),
    /// Items whose vector is to come.
    AwaitsVector(Item),
    /// A memory that was deleted or erased.
    Tombstone(MemoryId),
    /// The outcome of a request id.
    Request(RequestId),
    /// The feed of changes, by number from 1.
    Change(u64),
    /// Conflicts, open ones (false) and settled ones (true), in the order of their making.
    Conflict(bool, LinkId),
    /// A memory that was merged into another one by hand.
    Redirect(MemoryId),
    /// The turn of a message: project key, session, identity.
    Message(String, String, MessageId),
    /// What is kept of the message that a turn was made from.
    MessageOf(TurnId),
    /// How often a memory was of use. None: never.
    Usage(MemoryId),
    /// Any [`RemovalFlag`](crate::base::removal_flag::RemovalFlag), and not only that of an erasure.
    Erased(ErasedId),
    /// The installed copy of the tenant's policy.
    Policy,
    /// Federation state.
    Federation(FederationKey),
    /// The storage state of turns.
    Transcript(TranscriptKey),
    /// The retention policy, its runs and the progress of erasures.
    Retention,
    /// What an item costs the agent that stored it.
    Charge(Item),
    /// The sum of an agent's charges, by principal.
    AgentUsage(String),
    /// Pending and latest ended approvals.
    Approvals,
    /// The write of a pending approval.
    Held(u64),
    /// The tenant's data chain. Number 0 is its head.
    Audit(u64),
    /// Removal records, the index of the trash, and staged restores.
    Removal(RemovalKey),
    /// A deleted row, by the key that it had.
    Trash(Box<Self>),
    /// A section of a document. From format 8.
    Section(SectionKey),
}

impl TenantKey {
    /// The item whose entry in a recall index is made from this row.
    pub const fn indexed_item(&self) -> Option<Item> {
        match *self {
            Self::Memory(id) | Self::Evidence(id, _) => Some(Item::Memory(id)),
            Self::Turn(id) | Self::Transcript(TranscriptKey::Body(id)) => Some(Item::Turn(id)),
            Self::Vector(item) | Self::AwaitsVector(item) => Some(item),
            _ => None,
        }
    }
}

/// A row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Row {
    /// ShardKey::LastStamp.
    Stamp(Stamp),
    /// Placement.
    Placement(Placement),
    /// Tenant of the meta shard.
    TenantInfo(Tenant),
    /// Key of the meta shard.
    ApiKey(ApiKey),
    /// Join token of the meta shard.
    JoinToken(JoinToken),
    /// A gate.
    Gate(Gate),
    /// Which row changed.
    MoveNote(TenantId, TenantKey),
    /// Counters.
    State(TenantState),
    /// A memory.
    Memory(Box<Memory>),
    /// A version.
    Version(Box<Version>),
    /// Evidence.
    Evidence(Box<Evidence>),
    /// A link.
    Link(Box<Link>),
    /// Where an index row points to.
    LinkId(LinkId),
    /// A turn.
    Turn(Box<Turn>),
    /// Where an index row points to.
    TurnId(TurnId),
    /// A session.
    Session(Session),
    /// A project.
    Project(Project),
    /// An agent.
    Agent(Agent),
    /// A vector.
    Vector(Vector),
    /// A tombstone.
    Tombstone(Tombstone),
    /// The outcome of a request.
    Request(RequestRow),
    /// A change.
    Change(Box<Change>),
    /// Where a merged memory went.
    Redirect(MemoryId),
    /// A message of a transcript.
    Message(Message),
    /// Use of a memory.
    Usage(Usage),
    /// An audit event, or the head of a chain.
    Audit(AuditRow),
    /// Retention and erasure state.
    Retention(Box<Retention>),
    /// Usage under an agent quota.
    Charge(Charge),
    /// A tenant's approvals.
    Approvals(Approvals),
    /// A write that waits for approval.
    Held(Box<Entry>),
    /// The active format of a shard.
    Format(FormatVersion),
    /// The site registry.
    Sites(Sites),
    /// A policy.
    Policy(Policy),
    /// Federation state.
    Federation(Box<FederationRow>),
    /// The storage state of turns.
    Transcript(Box<TranscriptRow>),
    /// A person or a service.
    Person(Person),
    /// Whose an author is.
    Credential(Credential),
    /// A row of the trash or of a restore.
    Removal(Box<RemovalRow>),
    /// A client, code or grant of the gateways' authorisation server.
    SignIn(SignInRecord),
    /// An index row that says everything by its key.
    Mark,
    /// A section of a document.
    Section(Box<SectionRow>),
}

/// What is kept of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestRow {
    /// Fingerprint of the arguments.
    pub arguments: u64,
    /// When it was applied.
    pub at: Millis,
    /// Its answer.
    pub outcome: Outcome,
}

/// Reading rows. A scan is inclusive at both ends and gives at most `limit` rows in key order.
pub trait ReadTables {
    /// The row of a key.
    fn get(&self, key: &Key) -> Option<Row>;
    /// Rows from `from` to `to`.
    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)>;
    /// Rows from `to` down to `from`.
    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)>;

    /// The tenant's policy under this key, decoded together with the cluster's. The store keeps the result, so tables that lie over
    /// others should pass this call on.
    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        decode_policies(self, key)
    }
}

/// [`ReadTables::policy_view`] without a cache.
pub fn decode_policies(tables: &(impl ReadTables + ?Sized), key: &Key) -> Arc<PolicyView> {
    let [tenant, cluster] = [key, &Key::Shard(ShardKey::ClusterPolicy)].map(|key| match tables.get(key) {
        Some(Row::Policy(policy)) => policy,
        _ => Policy::default(),
    });
    Arc::new(PolicyView::new(Policies { tenant, cluster }))
}

/// Reading and writing rows. Writes are seen by later reads of the same transaction.
pub trait Tables: ReadTables {
    /// Writes a row.
    fn put(&mut self, key: Key, row: Row);
    /// Removes a row.
    fn delete(&mut self, key: Key);
    /// Removes many rows at once, whatever their number.
    fn delete_all(&mut self, area: Area);
}

/// Rows that are removed at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Area {
    /// Everything of a slot's tenants, or of one tenant.
    Unit(Unit),
    /// The notes of a move.
    MoveNotes(MoveId),
}

impl Area {
    /// Whether a row is one of them.
    pub fn contains(&self, key: &Key) -> bool {
        match (self, key) {
            (Self::Unit(unit), Key::Tenant(tenant, _)) => unit.contains(tenant),
            (Self::MoveNotes(id), Key::Shard(ShardKey::MoveNote(of, _))) => of == id,
            _ => false,
        }
    }
}
