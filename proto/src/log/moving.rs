//! Moves of slots and tenants.

use waggle_domain::base::id::{ErasedId, Item, LinkId, MemoryId, MessageId, RequestId, TenantId, TurnId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ShardId, Slot};
use waggle_domain::cluster::placement::moves::{Measured, Move, MoveState};
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::federation::FederationKey;
use waggle_domain::graph::removal::RemovalKey;
use waggle_domain::graph::section::SectionKey;
use waggle_domain::graph::transcript::storage::TranscriptKey;
use waggle_domain::state::moving::{Chunk, Gate, MoveStep, MovedRow, Moving, Phase, Progress, Step};
use waggle_domain::state::tables::{Form, TenantKey};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, bounded, id, need, tenant, word};
use super::message::{Persisted, needed, optional};

impl Persisted for Unit {
    type Message = pb::MoveUnit;

    fn to_message(&self) -> pb::MoveUnit {
        match self {
            Self::Slot(slot) => pb::MoveUnit {
                slot: Some(slot.0.into()),
                tenant: String::new(),
            },
            Self::Tenant(tenant) => pb::MoveUnit {
                slot: None,
                tenant: tenant.as_str().to_owned(),
            },
        }
    }

    fn from_message(m: pb::MoveUnit) -> Result<Self, Malformed> {
        let Some(number) = m.slot else {
            return tenant("unit.tenant", &m.tenant).map(Self::Tenant);
        };
        let slot = u16::try_from(number).ok().filter(|slot| *slot < Slot::COUNT);
        slot.map(|slot| Self::Slot(Slot(slot))).ok_or(Malformed::UnknownNumber {
            field: "unit.slot",
            number: number.into(),
        })
    }
}

impl Persisted for Move {
    type Message = pb::Move;

    fn to_message(&self) -> pb::Move {
        pb::Move {
            id: self.id.0,
            unit: Some(self.unit.to_message()),
            source: self.source.0,
            target: self.target.0,
            state: self.state.number().into(),
            started_at: self.started_at.0,
            changed_at: self.changed_at.0,
            why: self.why.clone(),
            rows: self.measured.rows,
            waited_ms: self.measured.waited_ms,
        }
    }

    fn from_message(m: pb::Move) -> Result<Self, Malformed> {
        Ok(Self {
            id: MoveId(m.id),
            unit: needed("move.unit", m.unit)?,
            source: ShardId(m.source),
            target: ShardId(m.target),
            state: word("move.state", m.state, MoveState::from_number)?,
            started_at: Millis(m.started_at),
            changed_at: Millis(m.changed_at),
            why: m.why,
            measured: Measured {
                rows: m.rows,
                waited_ms: m.waited_ms,
            },
        })
    }
}

pub(super) fn pin_to_message((pinned, shard): &(TenantId, ShardId)) -> pb::Pin {
    pb::Pin {
        tenant: pinned.as_str().to_owned(),
        shard: shard.0,
    }
}

pub(super) fn pin_from_message(m: pb::Pin) -> Result<(TenantId, ShardId), Malformed> {
    Ok((tenant("pin.tenant", &m.tenant)?, ShardId(m.shard)))
}

impl Persisted for Gate {
    type Message = pb::Gate;

    fn to_message(&self) -> pb::Gate {
        let tenants = self.tenants.iter().map(|(tenant, gone)| pb::gate::Tenant {
            tenant: tenant.as_str().to_owned(),
            gone: gone.map(|shard| shard.0),
        });
        pb::Gate {
            last: self.last.0,
            gone: self.gone.map(|shard| shard.0),
            tenants: tenants.collect(),
            moving: self.moving.as_ref().map(Persisted::to_message),
        }
    }

    fn from_message(m: pb::Gate) -> Result<Self, Malformed> {
        bounded("gate.tenants", m.tenants.len())?;
        let tenants = m
            .tenants
            .into_iter()
            .map(|m| Ok((tenant("gate.tenant", &m.tenant)?, m.gone.map(ShardId))));
        Ok(Self {
            last: MoveId(m.last),
            gone: m.gone.map(ShardId),
            tenants: tenants.collect::<Result<_, Malformed>>()?,
            moving: optional(m.moving)?,
        })
    }
}

impl Persisted for Moving {
    type Message = pb::gate::Moving;

    fn to_message(&self) -> pb::gate::Moving {
        let (phase, noted, frozen_at, progress) = match &self.phase {
            Phase::Exporting { noted } => (1, *noted, 0, None),
            Phase::Frozen { noted, at } => (2, *noted, at.0, None),
            Phase::Fenced { noted, at } => (3, *noted, at.0, None),
            Phase::Importing(progress) => (4, 0, 0, Some(progress.to_message())),
            Phase::Sealed(progress) => (5, 0, 0, Some(progress.to_message())),
        };
        pb::gate::Moving {
            id: self.id.0,
            unit: Some(self.unit.to_message()),
            phase,
            noted,
            frozen_at,
            progress,
        }
    }

    fn from_message(m: pb::gate::Moving) -> Result<Self, Malformed> {
        let (noted, at) = (m.noted, Millis(m.frozen_at));
        let phase = match m.phase {
            1 => Phase::Exporting { noted },
            2 => Phase::Frozen { noted, at },
            3 => Phase::Fenced { noted, at },
            4 => Phase::Importing(needed("moving.progress", m.progress)?),
            5 => Phase::Sealed(needed("moving.progress", m.progress)?),
            number => {
                return Err(Malformed::UnknownNumber {
                    field: "moving.phase",
                    number: number.into(),
                });
            }
        };
        Ok(Self {
            id: MoveId(m.id),
            unit: needed("moving.unit", m.unit)?,
            phase,
        })
    }
}

persisted!(Progress as pb::MoveProgress, "progress" { chunks, rows, cursor, copied, noted });

impl Persisted for MoveStep {
    type Message = pb::MoveStep;

    fn to_message(&self) -> pb::MoveStep {
        use pb::move_step::{Plain, Step as Case};
        let plain = |plain: Plain| Case::Plain(plain.into());
        let step = match &self.step {
            Step::BeginExport => plain(Plain::BeginExport),
            Step::FreezeWrites => plain(Plain::FreezeWrites),
            Step::FenceReads => plain(Plain::FenceReads),
            Step::Unfreeze => plain(Plain::Unfreeze),
            Step::Drop { to } => Case::DropTo(to.0),
            Step::BeginImport => plain(Plain::BeginImport),
            Step::Import(chunk) => Case::Chunk(chunk.to_message()),
            Step::Seal { rows, hash, stamp } => Case::Seal(pb::move_step::Seal {
                rows: *rows,
                hash: hash.to_vec(),
                stamp: Some(stamp.to_message()),
            }),
            Step::Activate => plain(Plain::Activate),
            Step::Discard => plain(Plain::Discard),
        };
        pb::MoveStep {
            id: self.id.0,
            unit: Some(self.unit.to_message()),
            step: Some(step),
        }
    }

    fn from_message(m: pb::MoveStep) -> Result<Self, Malformed> {
        use pb::move_step::{Plain, Step as Case};
        let step = match need("move step", m.step)? {
            Case::Plain(number) => match Plain::try_from(number) {
                Ok(Plain::BeginExport) => Step::BeginExport,
                Ok(Plain::FreezeWrites) => Step::FreezeWrites,
                Ok(Plain::FenceReads) => Step::FenceReads,
                Ok(Plain::Unfreeze) => Step::Unfreeze,
                Ok(Plain::BeginImport) => Step::BeginImport,
                Ok(Plain::Activate) => Step::Activate,
                Ok(Plain::Discard) => Step::Discard,
                Ok(Plain::None) | Err(_) => {
                    return Err(Malformed::UnknownNumber {
                        field: "move step",
                        number: number.into(),
                    });
                }
            },
            Case::DropTo(to) => Step::Drop { to: ShardId(to) },
            Case::Chunk(chunk) => Step::Import(Box::new(Chunk::from_message(chunk)?)),
            Case::Seal(seal) => Step::Seal {
                rows: seal.rows,
                hash: seal
                    .hash
                    .as_slice()
                    .try_into()
                    .map_err(|_| Malformed::BadId("seal.hash"))?,
                stamp: needed("seal.stamp", seal.stamp)?,
            },
        };
        Ok(Self {
            id: MoveId(m.id),
            unit: needed("step.unit", m.unit)?,
            step,
        })
    }
}

persisted!(Chunk as pb::MoveChunk, "chunk" { number, rows, cursor, copied, noted });

persisted!(MovedRow as pb::MovedRow, "row" { tenant, key, row });

/// Kinds by number. The store's keys have the same numbers (`key_kind.rs`), and a test there compares them.
mod kind {
    pub(super) const STATE: u32 = 32;
    pub(super) const MEMORY: u32 = 33;
    pub(super) const VERSION: u32 = 34;
    pub(super) const EVIDENCE: u32 = 35;
    pub(super) const LINK: u32 = 36;
    pub(super) const LINK_FROM: u32 = 37;
    pub(super) const LINK_TO: u32 = 38;
    pub(super) const TURN: u32 = 39;
    pub(super) const TURN_AT: u32 = 40;
    pub(super) const SESSION: u32 = 41;
    pub(super) const PROJECT: u32 = 42;
    pub(super) const AGENT: u32 = 43;
    pub(super) const FINGERPRINT: u32 = 44;
    pub(super) const VECTOR: u32 = 45;
    pub(super) const AWAITS_VECTOR: u32 = 46;
    pub(super) const TOMBSTONE: u32 = 47;
    pub(super) const REQUEST: u32 = 48;
    pub(super) const CHANGE: u32 = 49;
    pub(super) const CONFLICT: u32 = 50;
    pub(super) const REDIRECT: u32 = 51;
    pub(super) const MESSAGE: u32 = 61;
    pub(super) const MESSAGE_OF: u32 = 62;
    pub(super) const USAGE: u32 = 63;
    pub(super) const ERASED: u32 = 64;
    pub(super) const POLICY: u32 = 65;
    pub(super) const FEDERATION: u32 = 66;
    pub(super) const TRANSCRIPT: u32 = 67;
    pub(super) const RETENTION: u32 = 130;
    pub(super) const CHARGE: u32 = 210;
    pub(super) const AGENT_USAGE: u32 = 211;
    pub(super) const APPROVALS: u32 = 212;
    pub(super) const HELD: u32 = 213;
    pub(super) const AUDIT: u32 = 225;
    pub(super) const REMOVAL: u32 = 230;
    pub(super) const TRASH: u32 = 231;
    pub(super) const SECTION: u32 = 232;
}

impl Persisted for TenantKey {
    type Message = pb::TenantKey;

    fn to_message(&self) -> pb::TenantKey {
        let none = pb::TenantKey::default;
        let of = |kind, id: [u8; 16]| pb::TenantKey {
            kind,
            id: id.to_vec(),
            ..none()
        };
        let numbered = |kind, id: [u8; 16], number: u32| pb::TenantKey {
            number: number.into(),
            ..of(kind, id)
        };
        let between = |kind, a: &MemoryId, relationship: &Relationship, b: &MemoryId| pb::TenantKey {
            other: b.bytes().to_vec(),
            word: relationship.number().into(),
            ..of(kind, a.bytes())
        };
        let named = |kind, text: &str| pb::TenantKey {
            kind,
            text: text.to_owned(),
            ..none()
        };
        let session = |kind, project: &str, session: &str| pb::TenantKey {
            more: session.to_owned(),
            ..named(kind, project)
        };
        let item = |kind, item: &Item| pb::TenantKey {
            kind,
            item: Some(item.to_message()),
            ..none()
        };
        match self {
            Self::State => named(kind::STATE, ""),
            Self::Memory(id) => of(kind::MEMORY, id.bytes()),
            Self::Version(id, number) => numbered(kind::VERSION, id.bytes(), *number),
            Self::Evidence(id, number) => numbered(kind::EVIDENCE, id.bytes(), *number),
            Self::Link(id) => of(kind::LINK, id.bytes()),
            Self::LinkFrom(a, relationship, b) => between(kind::LINK_FROM, a, relationship, b),
            Self::LinkTo(a, relationship, b) => between(kind::LINK_TO, a, relationship, b),
            Self::Turn(id) => of(kind::TURN, id.bytes()),
            Self::TurnAt(project, name, index) => pb::TenantKey {
                number: u64::from(*index),
                ..session(kind::TURN_AT, project, name)
            },
            Self::Session(project, name) => session(kind::SESSION, project, name),
            Self::Project(name) => named(kind::PROJECT, name),
            Self::Agent(name) => named(kind::AGENT, name),
            Self::Charge(of) => item(kind::CHARGE, of),
            Self::AgentUsage(name) => named(kind::AGENT_USAGE, name),
            Self::Approvals => named(kind::APPROVALS, ""),
            Self::Held(id) => pb::TenantKey {
                number: *id,
                ..named(kind::HELD, "")
            },
            Self::Fingerprint(project, form, fingerprint, id) => pb::TenantKey {
                text: project.clone(),
                word: form.number().into(),
                number: fingerprint.0,
                ..of(kind::FINGERPRINT, id.bytes())
            },
            Self::Vector(of) => item(kind::VECTOR, of),
            Self::AwaitsVector(of) => item(kind::AWAITS_VECTOR, of),
            Self::Tombstone(id) => of(kind::TOMBSTONE, id.bytes()),
            Self::Request(id) => named(kind::REQUEST, &id.0),
            Self::Change(number) => pb::TenantKey {
                number: *number,
                ..named(kind::CHANGE, "")
            },
            Self::Conflict(settled, id) => pb::TenantKey {
                word: i32::from(*settled),
                ..of(kind::CONFLICT, id.bytes())
            },
            Self::Redirect(id) => of(kind::REDIRECT, id.bytes()),
            Self::Message(project, name, identity) => pb::TenantKey {
                id: identity.bytes().to_vec(),
                ..session(kind::MESSAGE, project, name)
            },
            Self::MessageOf(turn) => of(kind::MESSAGE_OF, turn.bytes()),
            Self::Audit(seq) => pb::TenantKey {
                kind: kind::AUDIT,
                number: *seq,
                ..none()
            },
            Self::Usage(id) => of(kind::USAGE, id.bytes()),
            Self::Retention => pb::TenantKey {
                kind: kind::RETENTION,
                ..none()
            },
            Self::Policy => pb::TenantKey {
                kind: kind::POLICY,
                ..none()
            },
            Self::Section(key) => pb::TenantKey {
                kind: kind::SECTION,
                id: key.to_bytes(),
                ..none()
            },
            Self::Removal(key) => pb::TenantKey {
                kind: kind::REMOVAL,
                id: key.to_bytes(),
                ..none()
            },
            Self::Trash(key) => pb::TenantKey {
                kind: kind::TRASH,
                trashed: Some(Box::new(key.to_message())),
                ..none()
            },
            Self::Federation(key) => pb::TenantKey {
                kind: kind::FEDERATION,
                id: key.to_bytes(),
                ..none()
            },
            Self::Transcript(key) => pb::TenantKey {
                kind: kind::TRANSCRIPT,
                id: key.to_bytes(),
                ..none()
            },
            Self::Erased(erased) => of(kind::ERASED, erased.bytes()),
        }
    }

    fn from_message(m: pb::TenantKey) -> Result<Self, Malformed> {
        let memory = |bytes: &[u8]| id("key.memory", bytes, MemoryId::from_bytes);
        let link = |bytes: &[u8]| id("key.link", bytes, LinkId::from_bytes);
        let turn = |bytes: &[u8]| id("key.turn", bytes, TurnId::from_bytes);
        let unknown = |field, number: u64| Malformed::UnknownNumber {
            field,
            number: i64::try_from(number).unwrap_or(i64::MAX),
        };
        let number = || u32::try_from(m.number).map_err(|_| unknown("key.number", m.number));
        let relationship = || word("key.relationship", m.word, Relationship::from_number);
        let item = || needed("key.item", m.item.clone());
        Ok(match m.kind {
            kind::STATE => Self::State,
            kind::MEMORY => Self::Memory(memory(&m.id)?),
            kind::VERSION => Self::Version(memory(&m.id)?, number()?),
            kind::EVIDENCE => Self::Evidence(memory(&m.id)?, number()?),
            kind::LINK => Self::Link(link(&m.id)?),
            kind::LINK_FROM => Self::LinkFrom(memory(&m.id)?, relationship()?, memory(&m.other)?),
            kind::LINK_TO => Self::LinkTo(memory(&m.id)?, relationship()?, memory(&m.other)?),
            kind::TURN => Self::Turn(turn(&m.id)?),
            kind::TURN_AT => Self::TurnAt(m.text.clone(), m.more.clone(), number()?),
            kind::SESSION => Self::Session(m.text, m.more),
            kind::PROJECT => Self::Project(m.text),
            kind::AGENT => Self::Agent(m.text),
            kind::CHARGE => Self::Charge(item()?),
            kind::AGENT_USAGE => Self::AgentUsage(m.text),
            kind::APPROVALS => Self::Approvals,
            kind::REMOVAL => Self::Removal(RemovalKey::from_bytes(&m.id).ok_or(Malformed::BadId("key.removal"))?),
            kind::SECTION => Self::Section(SectionKey::from_bytes(&m.id).ok_or(Malformed::BadId("key.section"))?),
            kind::TRASH => Self::Trash(Box::new(needed(
                "key.trashed",
                m.trashed.as_deref().filter(|key| key.kind != kind::TRASH).cloned(),
            )?)),
            kind::HELD => Self::Held(m.number),
            kind::FINGERPRINT => Self::Fingerprint(
                m.text.clone(),
                word("key.form", m.word, Form::from_number)?,
                Fingerprint(m.number),
                memory(&m.id)?,
            ),
            kind::VECTOR => Self::Vector(item()?),
            kind::AWAITS_VECTOR => Self::AwaitsVector(item()?),
            kind::TOMBSTONE => Self::Tombstone(memory(&m.id)?),
            kind::REQUEST => Self::Request(RequestId(m.text)),
            kind::CHANGE => Self::Change(m.number),
            kind::CONFLICT => Self::Conflict(
                word("key.settled", m.word, |word| {
                    [false, true].get(usize::from(word)).copied()
                })?,
                link(&m.id)?,
            ),
            kind::REDIRECT => Self::Redirect(memory(&m.id)?),
            kind::MESSAGE => Self::Message(
                m.text.clone(),
                m.more.clone(),
                id("key.message", &m.id, MessageId::from_bytes)?,
            ),
            kind::MESSAGE_OF => Self::MessageOf(turn(&m.id)?),
            kind::AUDIT => Self::Audit(m.number),
            kind::USAGE => Self::Usage(memory(&m.id)?),
            kind::RETENTION => Self::Retention,
            kind::POLICY => Self::Policy,
            kind::FEDERATION => {
                Self::Federation(FederationKey::from_bytes(&m.id).ok_or(Malformed::BadId("key.federation"))?)
            }
            kind::TRANSCRIPT => {
                Self::Transcript(TranscriptKey::from_bytes(&m.id).ok_or(Malformed::BadId("key.transcript"))?)
            }
            kind::ERASED => Self::Erased(id("key.erased", &m.id, ErasedId::from_bytes)?),
            kind => return Err(unknown("key.kind", kind.into())),
        })
    }
}
