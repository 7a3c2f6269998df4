//! What the shard leader checks before it proposes a write. `waggle_domain::state::guards` says which guard applies to which
//! command; approvals, quotas and the audit log are enforced in apply.

pub(crate) mod access;
pub(crate) mod approvals;
pub(crate) mod audience;
pub(crate) mod cap;
pub(crate) mod erased_texts;
pub(crate) mod permissions;
pub(crate) mod pins;
pub(crate) mod quotas;
pub(crate) mod redaction;
pub(crate) mod review;
pub(crate) mod viewer;

use waggle_domain::state::command::{NewMemory, TenantCommand};

/// The memories that a caller's command stores.
fn new_memories(command: &mut TenantCommand) -> &mut [NewMemory] {
    match command {
        TenantCommand::Remember(remember) => &mut remember.memories,
        TenantCommand::RememberLinked(linked) => &mut linked.remember.memories,
        TenantCommand::RememberMessages(messages) => &mut messages.remember.memories,
        TenantCommand::ChangeSections(change) => &mut change.remember.memories,
        _ => &mut [],
    }
}
