//! What the shard leader checks before it proposes a write. `waggle_domain::state::guards` says which guard applies to which
//! command; approvals, quotas and the audit log are enforced in apply.

pub(crate) mod approvals;
pub(crate) mod cap;
pub(crate) mod permissions;
pub(crate) mod quotas;
pub(crate) mod redaction;
pub(crate) mod review;
pub(crate) mod viewer;
