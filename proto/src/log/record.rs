//! Records of exports, the command that takes them in, and its answer.

use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Evidence;
use waggle_domain::graph::record::{MemoryRecord, Record, Redirect};
use waggle_domain::graph::transcript::{Message, Session, Turn};
use waggle_domain::state::import::{ConflictReason, Counted, ImportConflict, ImportRecords, Imported, RecordKind};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, bounded, id, need, word};
use super::message::{Persisted, from_messages, needed, optional, to_messages};

impl Persisted for Record {
    type Message = pb::Record;

    fn to_message(&self) -> pb::Record {
        use pb::record::Record as Case;
        let case = match self {
            Self::Session(session) => Case::Session(session.to_message()),
            Self::Turn(turn, _) => Case::Turn(turn.to_message()),
            Self::Memory(record) => Case::Memory(record.to_message()),
            Self::Link(link) => Case::Link(link.to_message()),
            Self::Redirect(redirect) => Case::Redirect(pb::record::Redirect {
                from: redirect.from.bytes().to_vec(),
                to: redirect.to.bytes().to_vec(),
            }),
            Self::Tombstone(id, tombstone) => Case::Tombstone(pb::record::Erased {
                id: id.bytes().to_vec(),
                tombstone: Some(tombstone.to_message()),
            }),
        };
        let message = match self {
            Self::Turn(_, message) => message.map(|message| message.to_message()),
            _ => None,
        };
        pb::Record {
            record: Some(case),
            message,
        }
    }

    fn from_message(m: pb::Record) -> Result<Self, Malformed> {
        use pb::record::Record as Case;
        let message = m.message.map(Message::from_message).transpose()?;
        Ok(match need("record", m.record)? {
            Case::Session(m) => Self::Session(Session::from_message(m)?),
            Case::Turn(m) => Self::Turn(Box::new(Turn::from_message(m)?), message),
            Case::Memory(m) => Self::Memory(Box::new(MemoryRecord::from_message(m)?)),
            Case::Link(m) => Self::Link(Box::new(Link::from_message(m)?)),
            Case::Redirect(m) => Self::Redirect(Redirect {
                from: id("redirect.from", &m.from, MemoryId::from_bytes)?,
                to: id("redirect.to", &m.to, MemoryId::from_bytes)?,
            }),
            Case::Tombstone(m) => Self::Tombstone(
                id("erased.id", &m.id, MemoryId::from_bytes)?,
                needed("erased.tombstone", m.tombstone)?,
            ),
        })
    }
}

impl Persisted for MemoryRecord {
    type Message = pb::MemoryRecord;

    fn to_message(&self) -> pb::MemoryRecord {
        let evidence = self.evidence.iter();
        pb::MemoryRecord {
            memory: Some(self.memory.to_message()),
            evidence: evidence
                .map(|(number, evidence)| pb::memory_record::NumberedEvidence {
                    number: *number,
                    evidence: Some(evidence.to_message()),
                })
                .collect(),
            versions: to_messages(&self.versions),
            usage: (self.usage.days > 0).then(|| self.usage.to_message()),
        }
    }

    fn from_message(m: pb::MemoryRecord) -> Result<Self, Malformed> {
        bounded("record.evidence", m.evidence.len())?;
        let evidence = m.evidence.into_iter().map(|m| {
            let evidence: Evidence = needed("record.evidence", m.evidence)?;
            Ok((m.number, evidence))
        });
        Ok(Self {
            memory: needed("record.memory", m.memory)?,
            evidence: evidence.collect::<Result<_, Malformed>>()?,
            versions: from_messages("record.versions", m.versions)?,
            usage: optional(m.usage)?.unwrap_or_default(),
        })
    }
}

persisted!(ImportRecords as pb::ImportRecords, "import" { tenant, strategy, await_vectors, records });

persisted!(Imported as pb::Imported, "imported" {
    memories, links, turns, sessions, tombstones, dangling, conflicts, conflict_count,
});

persisted!(Counted as pb::imported::Counted, "counted" { created, updated, unchanged });

impl Persisted for ImportConflict {
    type Message = pb::imported::Conflict;

    fn to_message(&self) -> pb::imported::Conflict {
        pb::imported::Conflict {
            record: self.record.number().into(),
            id: self.id.to_vec(),
            why: self.why.number().into(),
            field: self.field.clone(),
        }
    }

    fn from_message(m: pb::imported::Conflict) -> Result<Self, Malformed> {
        let number = |number: u32| i32::try_from(number).unwrap_or(-1);
        Ok(Self {
            record: word("conflict.record", number(m.record), RecordKind::from_number)?,
            id: id("conflict.id", &m.id, |bytes| bytes)?,
            why: word("conflict.why", number(m.why), ConflictReason::from_number)?,
            field: m.field,
        })
    }
}
