//! Rows.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{LinkId, MemoryId, TurnId};
use waggle_domain::base::time::Stamp;
use waggle_domain::cluster::meta::{ApiKey, JoinToken, Placement, Tenant};
use waggle_domain::governance::audit::AuditRow;
use waggle_domain::graph::change::Change;
use waggle_domain::graph::memory::{Evidence, Memory, Tombstone, Usage, Vector, Version};
use waggle_domain::graph::transcript::{Agent, Message, Project, Session, TenantState, Turn};
use waggle_domain::state::moving::Gate;
use waggle_domain::state::tables::{RequestRow, Row};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, id, need, tenant};
use super::message::{Persisted, needed};

/// The format that this release writes, and the latest that it reads.
pub(super) const ROW_FORMAT: u32 = 1;

impl Persisted for Row {
    type Message = pb::Row;

    fn to_message(&self) -> pb::Row {
        use pb::row::Row as Case;
        let case = match self {
            Self::Stamp(row) => Case::Stamp(row.to_message()),
            Self::Placement(row) => Case::Placement(row.to_message()),
            Self::TenantInfo(row) => Case::TenantInfo(row.to_message()),
            Self::ApiKey(row) => Case::ApiKey(row.to_message()),
            Self::JoinToken(row) => Case::JoinToken(row.to_message()),
            Self::Gate(row) => Case::Gate(row.to_message()),
            Self::MoveNote(tenant, key) => Case::MoveNote(pb::MoveNote {
                tenant: tenant.as_str().to_owned(),
                key: Some(key.to_message()),
            }),
            Self::State(row) => Case::State(row.to_message()),
            Self::Memory(row) => Case::Memory(row.to_message()),
            Self::Version(row) => Case::Version(row.to_message()),
            Self::Evidence(row) => Case::Evidence(row.to_message()),
            Self::Link(row) => Case::Link(row.to_message()),
            Self::LinkId(id) => Case::LinkId(id.bytes().to_vec()),
            Self::Turn(row) => Case::Turn(row.to_message()),
            Self::TurnId(id) => Case::TurnId(id.bytes().to_vec()),
            Self::Session(row) => Case::Session(row.to_message()),
            Self::Project(row) => Case::Project(row.to_message()),
            Self::Agent(row) => Case::Agent(row.to_message()),
            Self::Vector(row) => Case::Vector(row.to_message()),
            Self::Tombstone(row) => Case::Tombstone(row.to_message()),
            Self::Request(row) => Case::Request(row.to_message()),
            Self::Message(row) => Case::Message(row.to_message()),
            Self::Change(row) => Case::Change(row.to_message()),
            Self::Audit(AuditRow::Head(head)) => Case::AuditHead(head.to_message()),
            Self::Audit(AuditRow::Event(event)) => Case::AuditEvent(event.to_message()),
            Self::Redirect(id) => Case::Redirect(id.bytes().to_vec()),
            Self::Charge(row) => Case::Charge(row.to_message()),
            Self::Approvals(row) => Case::Approvals(row.to_message()),
            Self::Held(entry) => Case::Held(super::encode_entry(entry)),
            Self::Usage(row) => Case::Usage(row.to_message()),
            Self::Retention(row) => Case::Retention(row.to_message()),
            Self::Format(version) => Case::ActiveFormat(version.0),
            Self::Federation(row) => Case::Federation(row.to_message()),
            Self::Transcript(row) => Case::Transcript(row.to_message()),
            Self::Policy(row) => Case::Policy(row.to_message()),
            Self::Sites(row) => Case::Sites(row.to_message()),
            Self::Person(row) => Case::Person(row.to_message()),
            Self::Credential(row) => Case::Credential(row.to_message()),
            Self::Removal(row) => Case::Removal(row.to_message()),
            Self::SignIn(row) => Case::SignIn(row.to_message()),
            Self::Section(row) => Case::Section(row.to_message()),
            Self::Mark => Case::Mark(pb::Mark {}),
        };
        pb::Row {
            format: ROW_FORMAT,
            row: Some(case),
        }
    }

    fn from_message(m: pb::Row) -> Result<Self, Malformed> {
        use pb::row::Row as Case;
        if m.format != ROW_FORMAT {
            return Err(Malformed::UnknownFormat(m.format));
        }
        Ok(match need("row", m.row)? {
            Case::Stamp(m) => Self::Stamp(Stamp::from_message(m)?),
            Case::Placement(m) => Self::Placement(Placement::from_message(m)?),
            Case::TenantInfo(m) => Self::TenantInfo(Tenant::from_message(m)?),
            Case::ApiKey(m) => Self::ApiKey(ApiKey::from_message(m)?),
            Case::JoinToken(m) => Self::JoinToken(JoinToken::from_message(m)?),
            Case::Gate(m) => Self::Gate(Gate::from_message(m)?),
            Case::MoveNote(m) => Self::MoveNote(tenant("note.tenant", &m.tenant)?, needed("note.key", m.key)?),
            Case::State(m) => Self::State(TenantState::from_message(m)?),
            Case::Memory(m) => Self::Memory(Box::new(Memory::from_message(m)?)),
            Case::Version(m) => Self::Version(Box::new(Version::from_message(m)?)),
            Case::Evidence(m) => Self::Evidence(Box::new(Evidence::from_message(m)?)),
            Case::Link(m) => Self::Link(Box::new(Persisted::from_message(m)?)),
            Case::LinkId(bytes) => Self::LinkId(id("link id", &bytes, LinkId::from_bytes)?),
            Case::Turn(m) => Self::Turn(Box::new(Turn::from_message(m)?)),
            Case::TurnId(bytes) => Self::TurnId(id("turn id", &bytes, TurnId::from_bytes)?),
            Case::Session(m) => Self::Session(Session::from_message(m)?),
            Case::Project(m) => Self::Project(Project::from_message(m)?),
            Case::Agent(m) => Self::Agent(Agent::from_message(m)?),
            Case::Vector(m) => Self::Vector(Vector::from_message(m)?),
            Case::Tombstone(m) => Self::Tombstone(Tombstone::from_message(m)?),
            Case::Request(m) => Self::Request(RequestRow::from_message(m)?),
            Case::Message(m) => Self::Message(Message::from_message(m)?),
            Case::Change(m) => Self::Change(Box::new(Change::from_message(m)?)),
            Case::AuditHead(m) => Self::Audit(AuditRow::Head(Persisted::from_message(m)?)),
            Case::AuditEvent(m) => Self::Audit(AuditRow::Event(Box::new(Persisted::from_message(m)?))),
            Case::Redirect(bytes) => Self::Redirect(id("redirect", &bytes, MemoryId::from_bytes)?),
            Case::Charge(m) => Self::Charge(Persisted::from_message(m)?),
            Case::Approvals(m) => Self::Approvals(Persisted::from_message(m)?),
            Case::Held(bytes) => Self::Held(Box::new(super::approval::decode_held(&bytes)?)),
            Case::Usage(m) => Self::Usage(Usage::from_message(m)?),
            Case::Retention(m) => Self::Retention(Box::new(Persisted::from_message(m)?)),
            Case::ActiveFormat(version) => Self::Format(FormatVersion(version)),
            Case::Federation(m) => Self::Federation(Box::new(Persisted::from_message(m)?)),
            Case::Transcript(m) => Self::Transcript(Box::new(Persisted::from_message(m)?)),
            Case::Policy(m) => Self::Policy(Persisted::from_message(m)?),
            Case::Sites(m) => Self::Sites(Persisted::from_message(m)?),
            Case::Person(m) => Self::Person(Persisted::from_message(m)?),
            Case::Credential(m) => Self::Credential(Persisted::from_message(m)?),
            Case::Removal(m) => Self::Removal(Box::new(Persisted::from_message(m)?)),
            Case::SignIn(m) => Self::SignIn(Persisted::from_message(m)?),
            Case::Section(m) => Self::Section(Box::new(Persisted::from_message(m)?)),
            Case::Mark(_) => Self::Mark,
        })
    }
}

persisted!(RequestRow as pb::RequestRow, "request" { arguments, at, outcome });
