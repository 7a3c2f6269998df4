//! A curator's commands.

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::state::curation::{Curate, CurateNotes, CuratedLink, NoteChange, UndoCuration};

use super::field::persisted;
use super::generated as pb;
use super::generated::curate_notes::change::Kind;
use super::malformed::{Malformed, id, ids};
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

persisted!(CuratedLink as pb::curate::Link, "curated_link" { id, source, target, relationship });

persisted!(UndoCuration as pb::UndoCuration, "undo_curation" { tenant, project, memories, sessions });

persisted!(CurateNotes as pb::CurateNotes, "curate_notes" { curate, reworded, changes });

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
