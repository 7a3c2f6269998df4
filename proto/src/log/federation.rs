//! Federation records, rows and commands.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{
    Action, Attributes, Batch, Checkpoint, Federate, PeerState, Quarantined, Record, RecordKey, Refusal, Revision,
    RevisionId, Shipped, Validity, Value,
};
use waggle_domain::governance::policy::Pattern;
use waggle_domain::graph::attributes::Annotations;
use waggle_domain::state::federation_rows::{FederationRow, FeedState};

use super::field::persisted;
use super::generated as pb;
use super::generated::{federate, federation_row as row, revision};
use super::malformed::{Malformed, id, ids, need, tenant, texts, word};
use super::message::{Persisted, from_messages, needed, optional, to_messages};

impl Persisted for RecordKey {
    type Message = Vec<u8>;

    fn to_message(&self) -> Self::Message {
        self.to_bytes()
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Self::from_bytes(&m).ok_or(Malformed::BadId("record.key"))
    }
}

persisted!(RevisionId as pb::RevisionId, "revision" { stamp, site });

impl Persisted for Value {
    type Message = revision::Value;

    fn to_message(&self) -> Self::Message {
        use revision::Value as Case;
        match self {
            Self::Turn(turn) => Case::Turn(turn.to_message()),
            Self::Memory(memory) => Case::Memory(memory.to_message()),
            Self::Attributes(value) => {
                let (tags, attributes) = super::memory::split_tags(value);
                Case::Attributes(revision::Attributes {
                    kind: value.kind.number().into(),
                    confidence: value.confidence.number().into(),
                    tags,
                    attributes,
                    aliases: to_messages(&value.aliases),
                    agent_id: value.agent_id.clone(),
                    session_id: value.session_id.clone(),
                })
            }
            Self::Validity(value) => Case::Validity(revision::Validity {
                from: value.from.0,
                from_stated: value.from_stated,
                to: value.to.map(|at| at.0),
                due: value.due.map(|at| at.0),
                superseded_by: value.superseded_by.map(|id| id.bytes().to_vec()),
            }),
            Self::Merged { into, text } => Case::Merged(revision::Merged {
                into: into.bytes().to_vec(),
                text: Some(text.to_message()),
            }),
            Self::Evidence(memory, evidence) => Case::Evidence(revision::EvidenceOf {
                memory: memory.bytes().to_vec(),
                evidence: Some(evidence.to_message()),
            }),
            Self::Link(link) => Case::Link(link.to_message()),
            Self::Removed => Case::Removed(true),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use revision::Value as Case;
        let memory = |bytes: Vec<u8>| id("revision.memory", &bytes, MemoryId::from_bytes);
        Ok(match m {
            Case::Turn(m) => Self::Turn(Box::new(Persisted::from_message(m)?)),
            Case::Memory(m) => Self::Memory(Box::new(Persisted::from_message(m)?)),
            Case::Attributes(m) => {
                let annotations =
                    Annotations::from_stored(super::memory::join_tags("attributes.tags", m.tags, m.attributes)?);
                Self::Attributes(Attributes {
                    kind: word("attributes.kind", m.kind, Kind::from_number)?,
                    confidence: word("attributes.confidence", m.confidence, Confidence::from_number)?,
                    tags: annotations.tags,
                    attributes: annotations.attributes,
                    facts: annotations.facts,
                    aliases: from_messages("attributes.aliases", m.aliases)?,
                    agent_id: m.agent_id,
                    session_id: m.session_id,
                })
            }
            Case::Validity(m) => Self::Validity(Validity {
                from: Millis(m.from),
                from_stated: m.from_stated,
                to: m.to.map(Millis),
                due: m.due.map(Millis),
                superseded_by: m.superseded_by.map(memory).transpose()?,
            }),
            Case::Merged(m) => Self::Merged {
                into: memory(m.into)?,
                text: needed("merged.text", m.text)?,
            },
            Case::Evidence(m) => Self::Evidence(memory(m.memory)?, Box::new(needed("revision.evidence", m.evidence)?)),
            Case::Link(m) => Self::Link(Box::new(Persisted::from_message(m)?)),
            Case::Removed(_) => Self::Removed,
        })
    }
}

impl Persisted for Revision {
    type Message = pb::Revision;

    fn to_message(&self) -> Self::Message {
        pb::Revision {
            id: Some(self.id.to_message()),
            mac: self.mac.map(Vec::from),
            value: Some(self.value.to_message()),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            id: needed("revision.id", m.id)?,
            mac: m.mac.map(|mac| id("revision.mac", &mac, |mac| mac)).transpose()?,
            value: needed("revision.value", m.value)?,
        })
    }
}

impl Persisted for Record {
    type Message = pb::FederatedRecord;

    fn to_message(&self) -> Self::Message {
        pb::FederatedRecord {
            key: self.key.to_bytes(),
            projects: self.projects.iter().cloned().collect(),
            heads: to_messages(&self.heads),
            superseded: self.superseded.iter().map(Persisted::to_message).collect(),
            deleted: self.is_deleted(),
            generation: self.generation,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        if m.deleted != m.heads.is_empty() {
            return Err(Malformed::Missing("record.heads"));
        }
        Ok(Self {
            key: RecordKey::from_message(m.key)?,
            projects: texts("record.projects", m.projects)?.into_iter().collect(),
            generation: m.generation,
            heads: from_messages("record.heads", m.heads)?,
            superseded: from_messages("record.superseded", m.superseded)?.into_iter().collect(),
        })
    }
}

persisted!(Shipped as pb::Shipped, "shipped" { record, vector, erased });

persisted!(Checkpoint as pb::Checkpoint, "checkpoint" { sequence, stamp, rules });

impl Persisted for FederationRow {
    type Message = pb::FederationRow;

    fn to_message(&self) -> Self::Message {
        use row::Row as Case;
        let case = match self {
            Self::State(state) => Case::State(row::State {
                site: state.site.clone(),
                head: state.head,
                tracked: state.tracked.iter().map(Pattern::to_string).collect(),
                scan: state.scan.as_ref().map(Persisted::to_message),
            }),
            Self::Record(sequence, record) => Case::Record(row::Stored {
                sequence: *sequence,
                record: Some(record.to_message()),
            }),
            Self::Feed(key, stamp) => Case::Feed(row::Feed {
                key: key.to_bytes(),
                stamp: Some(stamp.to_message()),
            }),
            Self::Dependent => Case::Dependent(true),
            Self::FormerWriter(site) => Case::FormerWriter(site.clone()),
            Self::OwedErasure(writers) => Case::OwedErasure(row::OwedErasure {
                writers: writers.iter().cloned().collect(),
            }),
            Self::Peer(peer) => Case::Peer(row::Peer {
                checkpoint: Some(peer.checkpoint.to_message()),
                head: peer.head,
                acknowledged: peer.acknowledged,
                acknowledged_at: peer.acknowledged_at.0,
                quarantined: peer.quarantined,
            }),
            Self::Quarantine(entry) => Case::Quarantine(row::Quarantine {
                reason: entry.reason as i32,
                at: entry.at.0,
            }),
            Self::Reach(reach) => Case::Reach(reach.to_message()),
            Self::View(view) => Case::View(view.to_message()),
            Self::FormerName(name) => Case::FormerName(name.clone()),
        };
        pb::FederationRow { row: Some(case) }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use row::Row as Case;
        Ok(match need("federation row", m.row)? {
            Case::State(m) => Self::State(FeedState {
                site: m.site,
                head: m.head,
                tracked: m.tracked.into_iter().map(Pattern::from_stored).collect(),
                scan: optional(m.scan)?,
            }),
            Case::Record(m) => Self::Record(m.sequence, needed("record", m.record)?),
            Case::Feed(m) => Self::Feed(RecordKey::from_message(m.key)?, needed("feed.stamp", m.stamp)?),
            Case::Dependent(_) => Self::Dependent,
            Case::FormerWriter(site) => Self::FormerWriter(site),
            Case::OwedErasure(m) => Self::OwedErasure(m.writers.into_iter().collect()),
            Case::Peer(m) => Self::Peer(PeerState {
                checkpoint: needed("peer.checkpoint", m.checkpoint)?,
                head: m.head,
                acknowledged: m.acknowledged,
                acknowledged_at: Millis(m.acknowledged_at),
                quarantined: m.quarantined,
            }),
            Case::Quarantine(m) => Self::Quarantine(Quarantined {
                reason: word("quarantine.reason", m.reason, Refusal::from_number)?,
                at: Millis(m.at),
            }),
            Case::Reach(m) => Self::Reach(Persisted::from_message(m)?),
            Case::View(m) => Self::View(Persisted::from_message(m)?),
            Case::FormerName(name) => Self::FormerName(name),
        })
    }
}

impl Persisted for (RecordKey, Refusal) {
    type Message = federate::Refused;

    fn to_message(&self) -> Self::Message {
        federate::Refused {
            key: self.0.to_bytes(),
            reason: self.1 as i32,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok((
            RecordKey::from_message(m.key)?,
            word("refused.reason", m.reason, Refusal::from_number)?,
        ))
    }
}

impl Persisted for Federate {
    type Message = pb::Federate;

    fn to_message(&self) -> Self::Message {
        use federate::Action as Case;
        let action = match &self.action {
            Action::Scan => Case::Scan(true),
            Action::Merge(batch) => Case::Merge(federate::Batch {
                from: batch.advance.map(|(from, _)| from.to_message()),
                to: batch.advance.map(|(_, to)| to.to_message()),
                head: batch.head,
                records: to_messages(&batch.records),
                refused: to_messages(&batch.refused),
            }),
            Action::Acknowledge(sequence) => Case::Acknowledge(*sequence),
            Action::Drop(keys) => Case::Drop(federate::Keys {
                keys: to_messages(keys),
            }),
            Action::NoteRules(rules) => Case::NoteRules(federate::NoteRules {
                rules: rules.as_ref().map(Persisted::to_message),
            }),
            Action::NotePull(pull) => Case::NotePull(pull.to_message()),
            Action::Evict(keys) => Case::Evict(federate::Keys {
                keys: to_messages(keys),
            }),
            Action::NoteSearch(at) => Case::NoteSearch(at.0),
            Action::Hide(all) => Case::Hide(federate::Hide { all: to_messages(all) }),
            Action::MarkParts(all) => Case::MarkParts(pb::AllErasedParts { all: to_messages(all) }),
            Action::NoteImports(all) => Case::NoteImports(pb::FolderImports { all: to_messages(all) }),
            Action::NoteMoves(all) => Case::NoteMoves(pb::NoteMoves { all: to_messages(all) }),
            Action::HideSpans(deleted, all) => Case::HideSpans(federate::HideSpans {
                deleted: deleted.iter().map(|id| id.bytes().to_vec()).collect(),
                all: to_messages(all),
            }),
            Action::Erase { keys, relayed } => Case::Erase(federate::Erase {
                relayed: to_messages(relayed),
                keys: to_messages(keys),
            }),
            Action::Settle(keys) => Case::Settle(federate::Keys {
                keys: to_messages(keys),
            }),
            Action::Withhold(keys) => Case::Withhold(federate::Keys {
                keys: to_messages(keys),
            }),
        };
        pb::Federate {
            tenant: self.tenant.to_string(),
            site: self.site.clone(),
            action: Some(action),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use federate::Action as Case;
        let action = match need("federate.action", m.action)? {
            Case::Scan(_) => Action::Scan,
            Case::Merge(m) => Action::Merge(Batch {
                advance: optional(m.from)?.zip(optional(m.to)?),
                head: m.head,
                records: from_messages("batch.records", m.records)?,
                refused: from_messages("batch.refused", m.refused)?,
            }),
            Case::Acknowledge(sequence) => Action::Acknowledge(sequence),
            Case::Drop(m) => Action::Drop(from_messages("drop.keys", m.keys)?),
            Case::NoteRules(m) => Action::NoteRules(optional(m.rules)?),
            Case::NotePull(m) => Action::NotePull(Box::new(Persisted::from_message(m)?)),
            Case::Evict(m) => Action::Evict(from_messages("evict.keys", m.keys)?),
            Case::NoteSearch(at) => Action::NoteSearch(Millis(at)),
            Case::Hide(m) => Action::Hide(from_messages("hide.all", m.all)?),
            Case::MarkParts(m) => Action::MarkParts(from_messages("federate.parts", m.all)?),
            Case::NoteImports(m) => Action::NoteImports(from_messages("federate.imports", m.all)?),
            Case::NoteMoves(m) => Action::NoteMoves(from_messages("federate.moves", m.all)?),
            Case::HideSpans(m) => Action::HideSpans(
                ids("hide.deleted", &m.deleted, MemoryId::from_bytes)?,
                from_messages("hide.all", m.all)?,
            ),
            Case::Erase(m) => Action::Erase {
                keys: from_messages("erase.keys", m.keys)?,
                relayed: from_messages("erase.relayed", m.relayed)?,
            },
            Case::Settle(m) => Action::Settle(from_messages("settle.keys", m.keys)?),
            Case::Withhold(m) => Action::Withhold(from_messages("withhold.keys", m.keys)?),
        };
        Ok(Self {
            tenant: tenant("federate.tenant", &m.tenant)?,
            site: m.site,
            action,
        })
    }
}
