//! A curator's commands.

use waggle_domain::base::id::{LinkId, MemoryId, TurnId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::state::curation::{Curate, CuratedLink, UndoCuration};

use super::generated as pb;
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
