//! The registry of column families and key kinds. Append only: a number is never reused, a retired kind keeps its
//! number (I-43), and numbers grow in the order in which the domain declares its keys, because byte order must be the
//! order of `Key` inside a tenant.

use waggle_domain::state::tables::{Key, ShardKey, TenantKey};
use waggle_proto::log::RowKind;

/// Column families: created when a database is created, never at run time, and few, because each has a write buffer
/// of its own and can pin the shared log. Every key in every family begins with the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Family {
    /// Raft entries: shard, index.
    RaftLog,
    /// Votes, commit marks, applied states and derived rows: shard, [`MetaKind`].
    RaftMeta,
    /// Rows that say something by themselves.
    State,
    /// Rows derived from those of `state` in the same transaction.
    Index,
    /// Turns: large, rarely read, compressed.
    Transcript,
    /// Vectors: medium-sized and incompressible.
    Vector,
}

impl Family {
    pub(crate) const ALL: [Self; 6] = [
        Self::RaftLog,
        Self::RaftMeta,
        Self::State,
        Self::Index,
        Self::Transcript,
        Self::Vector,
    ];

    /// RocksDB's number of the family: they were made in the order of [`Self::ALL`], after its own `default`.
    pub(crate) const fn number(self) -> u32 {
        self as u32 + 1
    }

    /// The families of a shard's rows, in the order of snapshots and digests.
    pub(crate) const ROWS: [Self; 4] = [Self::State, Self::Index, Self::Transcript, Self::Vector];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::RaftLog => "raft_log",
            Self::RaftMeta => "raft_meta",
            Self::State => "state",
            Self::Index => "index",
            Self::Transcript => "transcript",
            Self::Vector => "vector",
        }
    }
}

/// Kinds of `raft_meta` keys: shard (4 bytes, big endian), then this number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MetaKind {
    /// Term and vote; synced.
    Vote = 1,
    /// The last known committed log id; unsynced.
    Committed = 2,
    /// Applied log id and membership: in one batch with the rows that they describe (I-03).
    Applied = 3,
    /// The last purged log id.
    Purged = 4,
    /// A snapshot installation that has begun and must be finished at start.
    SnapshotIntent = 5,
    /// A tenant that has derived rows, and those rows. See `derived.rs`.
    Tracked = 6,
    Derived = 7,
}

impl MetaKind {
    pub(crate) const fn number(self) -> u8 {
        self as u8
    }
}

macro_rules! key_kinds {
    ($($(#[$doc:meta])* $name:ident = $number:literal in $family:ident holds $row:ident;)*) => {
        /// Kinds of row keys.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum KeyKind { $($(#[$doc])* $name = $number),* }

        impl KeyKind {
            pub(crate) const ALL: &'static [Self] = &[$(Self::$name),*];

            pub(crate) const fn number(self) -> u8 {
                self as u8
            }

            pub(crate) const fn from_number(number: u8) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            /// Where rows of this kind live.
            pub(crate) const fn family(self) -> Family {
                match self { $(Self::$name => Family::$family),* }
            }

            /// What a row of this kind holds.
            pub(crate) const fn row(self) -> RowKind {
                match self { $(Self::$name => RowKind::$row),* }
            }
        }
    };
}

key_kinds! {
    // Rows of a shard as a whole.
    LastStamp = 1 in State holds Stamp;
    RequestAge = 2 in Index holds Mark;
    Placement = 3 in State holds Placement;
    TenantInfo = 4 in State holds TenantInfo;
    ApiKey = 5 in State holds ApiKey;
    KeyOfTenant = 6 in Index holds Mark;
    JoinToken = 7 in State holds JoinToken;
    Gate = 16 in State holds Gate;
    MoveNote = 17 in Index holds MoveNote;
    Format = 18 in State holds Format;
    Sites = 19 in State holds Sites;
    Policy = 20 in State holds Policy;
    ClusterPolicy = 21 in State holds Policy;
    Person = 22 in State holds Person;
    Credential = 23 in State holds Credential;
    AuthorOfPerson = 24 in Index holds Mark;
    ControlAudit = 30 in State holds Audit;
    SignIn = 31 in State holds SignIn;

    // Rows of one tenant.
    State = 32 in State holds State;
    Memory = 33 in State holds Memory;
    Version = 34 in State holds Version;
    Evidence = 35 in State holds Evidence;
    Link = 36 in State holds Link;
    LinkFrom = 37 in Index holds LinkId;
    LinkTo = 38 in Index holds LinkId;
    Turn = 39 in Transcript holds Turn;
    TurnAt = 40 in Index holds TurnId;
    Session = 41 in State holds Session;
    Project = 42 in State holds Project;
    Agent = 43 in State holds Agent;
    Fingerprint = 44 in Index holds Mark;
    Vector = 45 in Vector holds Vector;
    AwaitsVector = 46 in Index holds Mark;
    Tombstone = 47 in State holds Tombstone;
    Request = 48 in State holds Request;
    Change = 49 in State holds Change;
    Conflict = 50 in Index holds Mark;
    Redirect = 51 in State holds Redirect;
    Message = 61 in Index holds TurnId;
    MessageOf = 62 in State holds Message;
    Usage = 63 in State holds Usage;
    Erased = 64 in State holds Mark;
    InstalledPolicy = 65 in State holds Policy;
    Federation = 66 in State holds Federation;
    Transcript = 67 in Transcript holds Transcript;
    Retention = 130 in State holds Retention;
    Charge = 210 in State holds Charge;
    AgentUsage = 211 in State holds Charge;
    Approvals = 212 in State holds Approvals;
    Held = 213 in State holds Held;
    Audit = 225 in State holds Audit;
    Removal = 230 in State holds Removal;
    Trash = 231 in Transcript holds Removal;
    Section = 232 in State holds Section;
}

impl KeyKind {
    pub(crate) const fn of(key: &Key) -> Self {
        match key {
            Key::Shard(ShardKey::LastStamp) => Self::LastStamp,
            Key::Shard(ShardKey::RequestAge(..)) => Self::RequestAge,
            Key::Shard(ShardKey::Placement) => Self::Placement,
            Key::Shard(ShardKey::TenantInfo(_)) => Self::TenantInfo,
            Key::Shard(ShardKey::ApiKey(_)) => Self::ApiKey,
            Key::Shard(ShardKey::KeyOfTenant(..)) => Self::KeyOfTenant,
            Key::Shard(ShardKey::JoinToken(_)) => Self::JoinToken,
            Key::Shard(ShardKey::Gate(_)) => Self::Gate,
            Key::Shard(ShardKey::MoveNote(..)) => Self::MoveNote,
            Key::Shard(ShardKey::Format) => Self::Format,
            Key::Shard(ShardKey::SignIn(_)) => Self::SignIn,
            Key::Shard(ShardKey::Sites) => Self::Sites,
            Key::Shard(ShardKey::Person(..)) => Self::Person,
            Key::Shard(ShardKey::Credential(..)) => Self::Credential,
            Key::Shard(ShardKey::AuthorOfPerson(..)) => Self::AuthorOfPerson,
            Key::Shard(ShardKey::Audit(..)) => Self::ControlAudit,
            Key::Shard(ShardKey::Policy(_)) => Self::Policy,
            Key::Shard(ShardKey::ClusterPolicy) => Self::ClusterPolicy,
            Key::Tenant(_, key) => Self::of_tenant(key),
        }
    }

    pub(crate) const fn of_tenant(key: &TenantKey) -> Self {
        match key {
            TenantKey::Audit(_) => Self::Audit,
            TenantKey::State => Self::State,
            TenantKey::Memory(_) => Self::Memory,
            TenantKey::Version(..) => Self::Version,
            TenantKey::Evidence(..) => Self::Evidence,
            TenantKey::Link(_) => Self::Link,
            TenantKey::LinkFrom(..) => Self::LinkFrom,
            TenantKey::LinkTo(..) => Self::LinkTo,
            TenantKey::Turn(_) => Self::Turn,
            TenantKey::TurnAt(..) => Self::TurnAt,
            TenantKey::Session(..) => Self::Session,
            TenantKey::Project(_) => Self::Project,
            TenantKey::Agent(_) => Self::Agent,
            TenantKey::Fingerprint(..) => Self::Fingerprint,
            TenantKey::Vector(_) => Self::Vector,
            TenantKey::AwaitsVector(_) => Self::AwaitsVector,
            TenantKey::Tombstone(_) => Self::Tombstone,
            TenantKey::Request(_) => Self::Request,
            TenantKey::Change(_) => Self::Change,
            TenantKey::Conflict(..) => Self::Conflict,
            TenantKey::Redirect(_) => Self::Redirect,
            TenantKey::Message(..) => Self::Message,
            TenantKey::MessageOf(_) => Self::MessageOf,
            TenantKey::Usage(_) => Self::Usage,
            TenantKey::Erased(_) => Self::Erased,
            TenantKey::Policy => Self::InstalledPolicy,
            TenantKey::Federation(_) => Self::Federation,
            TenantKey::Transcript(_) => Self::Transcript,
            TenantKey::Retention => Self::Retention,
            TenantKey::Charge(_) => Self::Charge,
            TenantKey::AgentUsage(_) => Self::AgentUsage,
            TenantKey::Approvals => Self::Approvals,
            TenantKey::Held(_) => Self::Held,
            TenantKey::Removal(_) => Self::Removal,
            TenantKey::Trash(_) => Self::Trash,
            TenantKey::Section(_) => Self::Section,
        }
    }
}
