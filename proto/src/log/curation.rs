//! A curator's commands.

use waggle_domain::base::id::{LinkId, MemoryId, TurnId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::state::curation::{Curate, CurateNotes, CuratedLink, NoteChange, UndoCuration};

use super::generated as pb;
use super::generated::curate_notes::change::Kind;
use super::malformed::{Malformed, id, ids, tenant, texts, word};
use super::message::{Persisted, from_messages, needed, to_messages};

impl Persisted for Curate {
    type Message = pb::Curate;

    fn to_message(&self) -> pb::Curate {
        pb::Curate {
            remember: Some(self.remember.to_message()),
            turns: self.turns.iter().map(|id| id.bytes().to_vec()).collect(),
            progress: self.progress.map(|(from, to)| pb::curate::Progress { from, to }),
            links: to_messages(&self.links),
            retired: self.retired.iter().map(|id| id.bytes().to_vec()).collect(),
        }
    }

    fn from_message(m: pb::Curate) -> Result<Self, Malformed> {
        Ok(Self {
            remember: needed("curate.remember", m.remember)?,
            turns: ids("curate.turns", &m.turns, TurnId::from_bytes)?,
            progress: m.progress.map(|progress| (progress.from, progress.to)),
            links: from_messages("curate.links", m.links)?,
            retired: ids("curate.retired", &m.retired, MemoryId::from_bytes)?,
        })
    }
}

impl Persisted for CuratedLink {
    type Message = pb::curate::Link;

    fn to_message(&self) -> pb::curate::Link {
        pb::curate::Link {
            id: self.id.bytes().to_vec(),
            source: self.source.bytes().to_vec(),
            target: self.target.bytes().to_vec(),
            relationship: self.relationship.number().into(),
        }
    }

    fn from_message(m: pb::curate::Link) -> Result<Self, Malformed> {
        Ok(Self {
            id: id("curated_link.id", &m.id, LinkId::from_bytes)?,
            source: id("curated_link.source", &m.source, MemoryId::from_bytes)?,
            target: id("curated_link.target", &m.target, MemoryId::from_bytes)?,
            relationship: word("curated_link.relationship", m.relationship, Relationship::from_number)?,
        })
    }
}

impl Persisted for UndoCuration {
    type Message = pb::UndoCuration;

    fn to_message(&self) -> pb::UndoCuration {
        pb::UndoCuration {
            tenant: self.tenant.to_string(),
            project: self.project.clone(),
            memories: self.memories.iter().map(|id| id.bytes().to_vec()).collect(),
            sessions: self.sessions.clone(),
        }
    }

    fn from_message(m: pb::UndoCuration) -> Result<Self, Malformed> {
        Ok(Self {
            tenant: tenant("undo_curation.tenant", &m.tenant)?,
            project: m.project,
            memories: ids("undo_curation.memories", &m.memories, MemoryId::from_bytes)?,
            sessions: texts("undo_curation.sessions", m.sessions)?,
        })
    }
}

impl Persisted for CurateNotes {
    type Message = pb::CurateNotes;

    fn to_message(&self) -> pb::CurateNotes {
        pb::CurateNotes {
            curate: Some(self.curate.to_message()),
            reworded: self.reworded.iter().map(|id| id.bytes().to_vec()).collect(),
            changes: to_messages(&self.changes),
        }
    }

    fn from_message(m: pb::CurateNotes) -> Result<Self, Malformed> {
        Ok(Self {
            curate: needed("curate_notes.curate", m.curate)?,
            reworded: ids("curate_notes.reworded", &m.reworded, LinkId::from_bytes)?,
            changes: from_messages("curate_notes.changes", m.changes)?,
        })
    }
}

impl Persisted for (MemoryId, NoteChange) {
    type Message = pb::curate_notes::Change;

    fn to_message(&self) -> Self::Message {
        pb::curate_notes::Change {
            note: self.0.bytes().to_vec(),
            kind: Some(match &self.1 {
                NoteChange::Confirm(evidence) => Kind::Confirm(evidence.to_message()),
                NoteChange::Demote => Kind::Demote(true),
                NoteChange::Retire => Kind::Retire(true),
                NoteChange::RetireBy(turn) => Kind::RetireBy(turn.bytes().to_vec()),
            }),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let change = match super::malformed::need("note_change.kind", m.kind)? {
            Kind::Confirm(evidence) => NoteChange::Confirm(Persisted::from_message(evidence)?),
            Kind::Demote(_) => NoteChange::Demote,
            Kind::Retire(_) => NoteChange::Retire,
            Kind::RetireBy(turn) => NoteChange::RetireBy(id("note_change.turn", &turn, TurnId::from_bytes)?),
        };
        Ok((id("note_change.note", &m.note, MemoryId::from_bytes)?, change))
    }
}
