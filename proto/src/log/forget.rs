//! Hidden spans, and deletions of several items.

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Move, RevisionId};
use waggle_domain::graph::hidden::{HiddenSpan, HiddenSpans};
use waggle_domain::state::forget::{Forget, MovedNote, Watch, WatchChange, Watched, Watches};

use super::generated as pb;
use super::malformed::{Malformed, bounded, id, ids, need, tenant};
use super::message::{Persisted, from_messages, to_messages};

fn memory(bytes: &[u8]) -> Result<MemoryId, Malformed> {
    id("forget.memory", bytes, MemoryId::from_bytes)
}

impl Persisted for HiddenSpans {
    type Message = pb::HiddenSpans;

    fn to_message(&self) -> Self::Message {
        let span = |span: &HiddenSpan| pb::hidden_spans::Span {
            start: span.start,
            end: span.end,
            memory: span.memory.map(|id| id.bytes().to_vec()).unwrap_or_default(),
        };
        pb::HiddenSpans {
            turn: self.turn.bytes().to_vec(),
            turn_bytes: self.turn_bytes,
            spans: self.spans.iter().map(span).collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("hidden.spans", m.spans.len())?;
        let mut hidden = Self::new(id("hidden.turn", &m.turn, TurnId::from_bytes)?, m.turn_bytes);
        for span in m.spans {
            hidden.spans.push(HiddenSpan {
                start: span.start,
                end: span.end,
                memory: if span.memory.is_empty() {
                    None
                } else {
                    Some(memory(&span.memory)?)
                },
            });
        }
        Ok(hidden)
    }
}

impl Persisted for Forget {
    type Message = pb::Forget;

    fn to_message(&self) -> Self::Message {
        use pb::forget::Watch as Case;
        pb::Forget {
            tenant: self.tenant.to_string(),
            memories: self.memories.iter().map(|id| id.bytes().to_vec()).collect(),
            turns: self.turns.iter().map(|id| id.bytes().to_vec()).collect(),
            hidden: to_messages(&self.hidden),
            batch: self.batch,
            moves: to_messages(&self.moves),
            owner: self.watch.map_or(0, |(owner, _)| owner),
            watch: self.watch.map(|(_, change)| match change {
                WatchChange::Deletion => Case::Deletion(true),
                WatchChange::PrivateNote(id) => Case::PrivateNote(id.bytes().to_vec()),
                WatchChange::ChatRecorded => Case::ChatRecorded(true),
                WatchChange::Joined(batch) => Case::Joined(batch),
                WatchChange::ChatCame(id) => Case::ChatCame(id.bytes().to_vec()),
            }),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use pb::forget::Watch as Case;
        let change = match m.watch {
            None => None,
            Some(Case::Deletion(_)) => Some(WatchChange::Deletion),
            Some(Case::PrivateNote(id)) => Some(WatchChange::PrivateNote(memory(&id)?)),
            Some(Case::ChatRecorded(_)) => Some(WatchChange::ChatRecorded),
            Some(Case::Joined(batch)) => Some(WatchChange::Joined(batch)),
            Some(Case::ChatCame(id)) => Some(WatchChange::ChatCame(memory(&id)?)),
        };
        Ok(Self {
            tenant: tenant("forget.tenant", &m.tenant)?,
            memories: ids("forget.memories", &m.memories, MemoryId::from_bytes)?,
            turns: ids("forget.turns", &m.turns, TurnId::from_bytes)?,
            hidden: from_messages("forget.hidden", m.hidden)?,
            batch: m.batch,
            moves: from_messages("forget.moves", m.moves)?,
            watch: change.map(|change| (m.owner, change)),
        })
    }
}

impl Persisted for Watches {
    type Message = pb::Watches;

    fn to_message(&self) -> Self::Message {
        use pb::watches::watch::Subject as Case;
        let watch = |watch: &Watch| pb::watches::Watch {
            at: watch.at.0,
            awaits_chat: watch.awaits_chat,
            subject: Some(match watch.subject {
                Watched::Batch(batch) => Case::Batch(batch),
                Watched::PrivateNote(id) => Case::PrivateNote(id.bytes().to_vec()),
            }),
        };
        pb::Watches {
            all: self.all.iter().map(watch).collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use pb::watches::watch::Subject as Case;
        bounded("watches.all", m.all.len())?;
        let mut all = Vec::new();
        for watch in m.all {
            all.push(Watch {
                at: Millis(watch.at),
                awaits_chat: watch.awaits_chat,
                subject: match need("watch.subject", watch.subject)? {
                    Case::Batch(batch) => Watched::Batch(batch),
                    Case::PrivateNote(id) => Watched::PrivateNote(memory(&id)?),
                },
            });
        }
        Ok(Self { all })
    }
}

impl Persisted for MovedNote {
    type Message = pb::forget::MovedNote;

    fn to_message(&self) -> Self::Message {
        pb::forget::MovedNote {
            original: self.original.bytes().to_vec(),
            copy: self.copy.bytes().to_vec(),
            expected_version: self.expected_version,
            is_narrowed: self.is_narrowed,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            original: memory(&m.original)?,
            copy: memory(&m.copy)?,
            expected_version: m.expected_version,
            is_narrowed: m.is_narrowed,
        })
    }
}

impl Persisted for Move {
    type Message = pb::NoteMove;

    fn to_message(&self) -> Self::Message {
        let seen = self.seen.iter().map(RevisionId::to_message);
        pb::NoteMove {
            original: self.original.bytes().to_vec(),
            copy: self.copy.bytes().to_vec(),
            generation: self.generation,
            seen: seen
                .map(|pb::RevisionId { stamp, site }| pb::note_move::Seen { stamp, site })
                .collect(),
            is_narrowed: self.is_narrowed,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let seen = m
            .seen
            .into_iter()
            .map(|pb::note_move::Seen { stamp, site }| pb::RevisionId { stamp, site });
        Ok(Self {
            original: memory(&m.original)?,
            copy: memory(&m.copy)?,
            generation: m.generation,
            seen: from_messages("move.seen", seen.collect())?,
            is_narrowed: m.is_narrowed,
        })
    }
}
