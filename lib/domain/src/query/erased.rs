//! What was cleared here, recognised in the records of a file.

use std::collections::BTreeSet;

use crate::base::id::{ErasedId, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::name_key;
use crate::graph::memory::Evidence;
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::transcript::{Message, Session, Turn};
use crate::state::tables::typed::TenantRows;

/// Answers whether an import must leave a record out, because it was deleted or erased here. `TenantRows::fate` tells the two apart.
#[derive(Clone, Copy)]
pub struct Erased<'a> {
    rows: TenantRows<'a>,
    /// What the same import left out before, and no row says.
    left_out: Option<&'a BTreeSet<ErasedId>>,
}

impl<'a> Erased<'a> {
    /// By the rows alone.
    pub const fn by(rows: TenantRows<'a>) -> Self {
        Self { rows, left_out: None }
    }

    fn has(self, id: impl Into<ErasedId>) -> bool {
        let id = id.into();
        self.left_out.is_some_and(|ids| ids.contains(&id)) || self.rows.has_flag_key(id)
    }

    /// A session. Its title is what was said first, so nothing of it is taken from the file: what comes with the session and was
    /// not erased opens it and gives it a title.
    pub fn session(self, session: &Session) -> bool {
        self.has(ErasedId::of_session(&name_key(&session.project), &session.session_id))
    }

    /// A turn, itself or as the message that it is.
    pub fn turn(self, turn: &Turn, message: Option<Message>) -> bool {
        let (project, session) = (turn.scope.project_key(), &turn.scope.session_id);
        let as_message = message.is_some_and(|message| {
            self.has(RemovalFlag::MessageGone(&project, session, message.identity, message.content).key())
        });
        as_message || self.has(turn.id)
    }

    /// A piece of evidence, itself or with the turn that it is from.
    pub fn evidence(self, evidence: &Evidence) -> bool {
        let turn = evidence.turn.as_ref();
        self.has(evidence.id) || turn.is_some_and(|span| self.has(span.turn))
    }

    /// A memory, itself, as the one that took it in, or because all that it rests on was erased. The later parts of a long
    /// memory have no evidence: they go where the first one went.
    pub fn memory(self, record: &MemoryRecord) -> bool {
        let id = record.memory.id;
        self.has_tombstone(id)
            || self.rows.memory(id).is_none()
                && if record.evidence.is_empty() {
                    self.has(id)
                } else {
                    record.evidence.iter().all(|(_, evidence)| self.evidence(evidence))
                }
    }

    fn has_tombstone(self, id: MemoryId) -> bool {
        self.rows.fate(id).is_removed()
    }
}

/// A record without what was erased here; None if that is all of it. For records that get other names before they are applied,
/// under which nobody would know them. `left_out` has what earlier calls left out of the same file.
pub fn without_erased(rows: TenantRows<'_>, left_out: &mut BTreeSet<ErasedId>, mut record: Record) -> Option<Record> {
    let erased = Erased {
        rows,
        left_out: Some(left_out),
    };
    let (is_erased, id): (bool, Option<ErasedId>) = match &mut record {
        Record::Session(session) => (erased.session(session), None),
        Record::Turn(turn, message) => (erased.turn(turn, *message), Some(turn.id.into())),
        Record::Memory(record) => {
            let is_erased = erased.memory(record);
            record.evidence.retain(|(_, evidence)| !erased.evidence(evidence));
            (is_erased, Some(record.memory.id.into()))
        }
        Record::Link(link) => {
            let ends = [link.source, link.target];
            let is_gone = |end: MemoryId| erased.has_tombstone(end) || erased.has(end);
            (ends.into_iter().any(is_gone), None)
        }
        Record::Redirect(_) | Record::Tombstone(..) => (false, None),
    };
    if is_erased {
        left_out.extend(id);
        return None;
    }
    Some(record)
}
