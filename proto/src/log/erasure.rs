//! Erasure and retention.

use waggle_domain::base::id::{ErasedId, EvidenceId, LinkId, MemoryId, Principal, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::record::{ErasureRecord, SelectorKind};
use waggle_domain::governance::erasure::retention::{Retention, Run, Spared};
use waggle_domain::governance::erasure::text::{ErasedText, TextHash};
use waggle_domain::governance::erasure::{Contribution, ErasedEdits, Erasure, ProjectName, Step, Target};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, bounded, id, ids, need, tenant, word};
use super::message::{Persisted, from_messages, needed, to_messages};

impl Persisted for Erasure {
    type Message = pb::Erasure;

    fn to_message(&self) -> pb::Erasure {
        use pb::erasure::Step as Case;
        let step = match &self.step {
            Step::Remove(targets) => Case::Remove(pb::erasure::Remove {
                targets: to_messages(targets),
            }),
            Step::ConfirmScrub(erasures) => Case::ConfirmScrub(*erasures),
            Step::KeepTexts(all) => Case::KeepTexts(pb::ErasedTexts { all: to_messages(all) }),
            Step::MarkReviewed(ids) => Case::MarkReviewed(pb::erasure::Marks {
                ids: ids.iter().map(|id| id.bytes().to_vec()).collect(),
            }),
            Step::Configure {
                enabled,
                days,
                interval_hours,
            } => Case::Configure(pb::erasure::Configure {
                enabled: *enabled,
                days: *days,
                interval_hours: *interval_hours,
            }),
            Step::BeginRun { now, batch_size } => Case::BeginRun(pb::erasure::BeginRun {
                now: now.0,
                batch_size: *batch_size,
            }),
            Step::Prune { run, items } => Case::Prune(pb::erasure::Prune {
                run: *run,
                items: to_messages(items),
            }),
            Step::FinishRun { run, spared, error } => Case::FinishRun(pb::erasure::FinishRun {
                run: *run,
                spared: Some(spared.to_message()),
                error: error.clone(),
            }),
        };
        pb::Erasure {
            tenant: self.tenant.to_string(),
            step: Some(step),
        }
    }

    fn from_message(m: pb::Erasure) -> Result<Self, Malformed> {
        use pb::erasure::Step as Case;
        let step = match need("erasure.step", m.step)? {
            Case::Remove(m) => Step::Remove(from_messages("erasure.targets", m.targets)?),
            Case::ConfirmScrub(erasures) => Step::ConfirmScrub(erasures),
            Case::KeepTexts(m) => Step::KeepTexts(from_messages("erasure.texts", m.all)?),
            Case::MarkReviewed(m) => Step::MarkReviewed(ids("erasure.reviewed", &m.ids, MemoryId::from_bytes)?),
            Case::Configure(m) => Step::Configure {
                enabled: m.enabled,
                days: m.days,
                interval_hours: m.interval_hours,
            },
            Case::BeginRun(m) => Step::BeginRun {
                now: Millis(m.now),
                batch_size: m.batch_size,
            },
            Case::Prune(m) => Step::Prune {
                run: m.run,
                items: from_messages("erasure.items", m.items)?,
            },
            Case::FinishRun(m) => Step::FinishRun {
                run: m.run,
                spared: needed("erasure.spared", m.spared)?,
                error: m.error,
            },
        };
        Ok(Self {
            tenant: tenant("erasure.tenant", &m.tenant)?,
            step,
        })
    }
}

impl Persisted for Target {
    type Message = pb::erasure::Target;

    fn to_message(&self) -> Self::Message {
        use pb::erasure::target::Kind;
        let key = |project: &str, session: &str| pb::erasure::SessionKey {
            project: project.to_owned(),
            session: session.to_owned(),
        };
        let kind = match self {
            Self::Memory(memory) => Kind::Memory(memory.bytes().to_vec()),
            Self::Evidence(memory, all) => Kind::Evidence(pb::erasure::Evidence {
                memory: memory.bytes().to_vec(),
                ids: all.iter().map(|evidence| evidence.bytes().to_vec()).collect(),
            }),
            Self::Merges(memory, versions) => Kind::Merges(pb::erasure::Merges {
                memory: memory.bytes().to_vec(),
                versions: versions.clone(),
            }),
            Self::ProjectName(name) => Kind::ProjectName(pb::ProjectName {
                project_key: name.project_key.clone(),
                tombstones: name.tombstones.iter().map(|memory| memory.bytes().to_vec()).collect(),
                changes: name.changes.clone(),
            }),
            Self::Closure(link) => Kind::Closure(link.bytes().to_vec()),
            Self::Edits(edits) => Kind::Edits(edits.to_message()),
            Self::Contribution(erased) => Kind::Contribution(pb::Contribution {
                edits: Some(erased.edits.to_message()),
                evidence: erased.evidence.iter().map(|id| id.bytes().to_vec()).collect(),
                is_origin: erased.is_origin,
            }),
            Self::Curation(turn) => Kind::Curation(turn.bytes().to_vec()),
            Self::Record(record) => Kind::Record(record.to_message()),
            Self::Marks(marks) => Kind::Marks(pb::erasure::Marks {
                ids: marks.iter().map(|id| id.bytes().to_vec()).collect(),
            }),
            Self::Parts(parts) => Kind::Parts(parts.to_message()),
            Self::EarlierDeletions => Kind::EarlierDeletions(true),
            Self::Turn(turn) => Kind::Turn(turn.bytes().to_vec()),
            Self::Link(link) => Kind::Link(link.bytes().to_vec()),
            Self::Approval(approval) => Kind::Approval(*approval),
            Self::Title(project, session) => Kind::Title(key(project, session)),
            Self::Session(project, session) => Kind::Session(key(project, session)),
        };
        pb::erasure::Target { kind: Some(kind) }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use pb::erasure::target::Kind;
        Ok(match need("target", m.kind)? {
            Kind::Memory(bytes) => Self::Memory(id("target.memory", &bytes, MemoryId::from_bytes)?),
            Kind::Evidence(m) => Self::Evidence(
                id("target.memory", &m.memory, MemoryId::from_bytes)?,
                ids("target.evidence", &m.ids, EvidenceId::from_bytes)?,
            ),
            Kind::Merges(m) => {
                bounded("target.versions", m.versions.len())?;
                Self::Merges(id("target.memory", &m.memory, MemoryId::from_bytes)?, m.versions)
            }
            Kind::ProjectName(m) => {
                bounded("target.rows", m.tombstones.len() + m.changes.len())?;
                let tombstones = m
                    .tombstones
                    .iter()
                    .map(|bytes| id("target.tombstone", bytes, MemoryId::from_bytes));
                Self::ProjectName(ProjectName {
                    tombstones: tombstones.collect::<Result<_, _>>()?,
                    project_key: m.project_key,
                    changes: m.changes,
                })
            }
            Kind::Closure(bytes) => Self::Closure(id("target.link", &bytes, LinkId::from_bytes)?),
            Kind::Edits(m) => Self::Edits(Box::new(Persisted::from_message(m)?)),
            Kind::Contribution(m) => Self::Contribution(Box::new(Contribution::new(
                needed("target.edits", m.edits)?,
                ids("target.evidence", &m.evidence, EvidenceId::from_bytes)?,
                m.is_origin,
            ))),
            Kind::Curation(bytes) => Self::Curation(id("target.turn", &bytes, TurnId::from_bytes)?),
            Kind::Record(m) => Self::Record(Persisted::from_message(m)?),
            Kind::Marks(m) => Self::Marks(ids("target.marks", &m.ids, ErasedId::from_bytes)?),
            Kind::Parts(m) => Self::Parts(Persisted::from_message(m)?),
            Kind::EarlierDeletions(_) => Self::EarlierDeletions,
            Kind::Turn(bytes) => Self::Turn(id("target.turn", &bytes, TurnId::from_bytes)?),
            Kind::Link(bytes) => Self::Link(id("target.link", &bytes, LinkId::from_bytes)?),
            Kind::Approval(approval) => Self::Approval(approval),
            Kind::Title(key) => Self::Title(key.project, key.session),
            Kind::Session(key) => Self::Session(key.project, key.session),
        })
    }
}

impl Persisted for ErasedEdits {
    type Message = pb::ErasedEdits;

    fn to_message(&self) -> Self::Message {
        pb::ErasedEdits {
            memory: self.memory.bytes().to_vec(),
            version: self.version,
            authors: self.authors.iter().map(|author| author.0.clone()).collect(),
            statement: Some(self.statement.to_message()),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("target.authors", m.authors.len())?;
        Ok(Self {
            memory: id("target.memory", &m.memory, MemoryId::from_bytes)?,
            version: m.version,
            authors: m.authors.into_iter().map(Principal).collect(),
            statement: needed("target.statement", m.statement)?,
        })
    }
}

impl Persisted for ErasureRecord {
    type Message = pb::ErasureRecord;

    fn to_message(&self) -> Self::Message {
        pb::ErasureRecord {
            kind: self.kind as i32,
            digest: self.digest.bytes().to_vec(),
            key: self.key.to_vec(),
            at: self.at.0,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self::new(
            word("erasure.kind", m.kind, SelectorKind::from_number)?,
            id("erasure.digest", &m.digest, ErasedId::from_bytes)?,
            id("erasure.key", &m.key, |key| key)?,
            Millis(m.at),
        ))
    }
}

persisted!(ErasedText as pb::ErasedText, "erased_text" { id, erased_at, hash });

impl Persisted for TextHash {
    type Message = pb::erased_text::Hash;

    fn to_message(&self) -> Self::Message {
        Self::Message {
            salt: self.salt.to_vec(),
            digest: self.digest.to_vec(),
            length: self.length,
            checksum: self.checksum.into(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            salt: id("erased_text.salt", &m.salt, |salt| salt)?,
            digest: id("erased_text.digest", &m.digest, |digest| digest)?,
            length: m.length,
            checksum: u16::try_from(m.checksum).map_err(|_| Malformed::BadId("erased_text.checksum"))?,
        })
    }
}

persisted!(Retention as pb::Retention, "retention" {
    enabled, days, interval_hours, created_at, updated_at, last_started_at, last_pruned_at, runs, erasures, erased_at,
    scrubbed, unmarked_until,
});

persisted!(Run as pb::RetentionRun, "run" {
    id, status, cutoff, started_at, completed_at, batch_size, memories, links, turns, spared, error,
});

persisted!(Spared as pb::RetentionSpared, "spared" { open_conflict, dependency, evidence });
