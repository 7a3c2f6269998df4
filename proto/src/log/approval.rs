//! Writes that wait for approval.

use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::approval::{Approval, Approvals, Decide, Status};
use waggle_domain::state::command::Entry;

use super::generated as pb;
use super::malformed::{Malformed, tenant, texts, word};
use super::message::{Persisted, from_messages, to_messages};

/// A held entry is stored as bytes, because entries can contain rows. Those that do are refused, which bounds the nesting.
pub(super) fn decode_held(bytes: &[u8]) -> Result<Entry, Malformed> {
    let message: pb::Entry = super::decode(bytes)?;
    if matches!(message.command, Some(pb::entry::Command::MoveStep(_))) {
        return Err(Malformed::NotAMessage("a step of a move cannot be held".to_owned()));
    }
    Entry::from_message(message)
}

impl Persisted for Decide {
    type Message = pb::Decide;

    fn to_message(&self) -> pb::Decide {
        pb::Decide {
            tenant: self.tenant.to_string(),
            id: self.id,
            approve: self.approve,
            note: self.note.clone(),
        }
    }

    fn from_message(m: pb::Decide) -> Result<Self, Malformed> {
        Ok(Self {
            tenant: tenant("decide.tenant", &m.tenant)?,
            id: m.id,
            approve: m.approve,
            note: m.note,
        })
    }
}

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

impl Persisted for Approvals {
    type Message = pb::Approvals;

    fn to_message(&self) -> pb::Approvals {
        pb::Approvals {
            last_event: self.last_event,
            forgotten_event: self.forgotten_event,
            all: to_messages(&self.all),
        }
    }

    fn from_message(m: pb::Approvals) -> Result<Self, Malformed> {
        Ok(Self {
            last_event: m.last_event,
            forgotten_event: m.forgotten_event,
            all: from_messages("approvals.all", m.all)?,
        })
    }
}
