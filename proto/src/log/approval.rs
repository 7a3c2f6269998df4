//! Writes that wait for approval.

use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::approval::{Approval, Approvals, Decide, Status};
use waggle_domain::state::command::Entry;

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, texts, word};
use super::message::Persisted;

/// A held entry is stored as bytes, because entries can contain rows. Those that do are refused, which bounds the nesting.
pub(super) fn decode_held(bytes: &[u8]) -> Result<Entry, Malformed> {
    let message: pb::Entry = super::decode(bytes)?;
    if matches!(message.command, Some(pb::entry::Command::MoveStep(_))) {
        return Err(Malformed::NotAMessage("a step of a move cannot be held".to_owned()));
    }
    Entry::from_message(message)
}

persisted!(Decide as pb::Decide, "decide" { tenant, id, approve, note });

impl Persisted for Approval {
    type Message = pb::Approval;

    fn to_message(&self) -> pb::Approval {
        pb::Approval {
            id: self.id,
            ended_event: self.ended_event,
            status: self.status as i32,
            operation: self.operation.clone(),
            namespace: self.namespace.clone(),
            projects: self.projects.clone(),
            requester: self.requester.0.clone(),
            created_at: self.created_at.0,
            decided_by: self.decided_by.clone(),
            note: self.note.clone(),
            failure: self.failure.clone(),
        }
    }

    fn from_message(m: pb::Approval) -> Result<Self, Malformed> {
        Ok(Self {
            id: m.id,
            ended_event: m.ended_event,
            status: word("approval.status", m.status, Status::from_number)?,
            operation: m.operation,
            namespace: m.namespace,
            projects: texts("approval.projects", m.projects)?,
            requester: Principal(m.requester),
            created_at: Millis(m.created_at),
            decided_by: m.decided_by,
            note: m.note,
            failure: m.failure,
        })
    }
}

persisted!(Approvals as pb::Approvals, "approvals" { last_event, forgotten_event, all });
