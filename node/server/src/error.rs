//! What went wrong, in the four families that tell the caller what to do, as a gRPC status whose details carry the
//! stable code.

pub(crate) mod wording;

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt as _;
use prost::Message as _;
use tonic::{Code, Status};
use waggle_domain::state::outcome::Rejection;
use waggle_proto::wire::error_detail::Family;
use waggle_proto::wire::{BadField, ErrorDetail};
use waggle_shard::{ProposeError, Unavailable};

/// How long a caller waits who meets a tenant on its way: the whole of it takes a few times this long.
const MOVING_RETRY_AFTER: Duration = Duration::from_millis(50);

/// An answer that is an error.
#[derive(Clone, Debug)]
pub(crate) struct CallError {
    code: Code,
    detail: Box<ErrorDetail>,
}

impl CallError {
    fn new(code: Code, family: Family, word: &str, message: impl Into<String>) -> Self {
        let detail = ErrorDetail {
            code: word.to_owned(),
            message: message.into(),
            family: family.into(),
            ..ErrorDetail::default()
        };
        Self {
            code,
            detail: Box::new(detail),
        }
    }

    pub(crate) fn invalid(field: &str, why: impl Into<String>) -> Self {
        let mut error = Self::new(
            Code::InvalidArgument,
            Family::Rejected,
            "validation_failed",
            format!("{field}: {}", why.into()),
        );
        error.detail.field = field.to_owned();
        error
    }

    /// Refused for a reason that has a code of its own.
    pub(crate) fn rejected(word: &str, message: impl Into<String>) -> Self {
        Self::new(Code::InvalidArgument, Family::Rejected, word, message)
    }

    /// The same with members of a project, whose names the gateway adds.
    pub(crate) fn naming(mut self, members: Vec<String>) -> Self {
        self.detail.members = members;
        self
    }

    pub(crate) fn confirm_required(why: impl Into<String>) -> Self {
        Self::new(Code::FailedPrecondition, Family::Rejected, "confirm_required", why)
    }

    /// Whether somebody else changed the memory between reading it and proposing.
    pub(crate) fn is_version_conflict(&self) -> bool {
        self.detail.code == "version_conflict"
    }

    pub(crate) fn is_pending_approval(&self) -> bool {
        self.detail.code == "pending_approval"
    }

    /// Nothing was done, and the same node may do it in a moment: when, if so.
    pub(crate) fn may_pass(&self) -> Option<Duration> {
        let passes = self.detail.family() == Family::NotExecuted && self.detail.code == "service_unavailable";
        passes.then(|| Duration::from_millis(self.detail.retry_after_ms))
    }

    /// The same after other commands of the call were done: nobody may be told that nothing was.
    pub(crate) fn after_a_part(mut self) -> Self {
        self.detail.partly_done = true;
        self
    }

    /// Whether the tenant is served again in a moment, here or elsewhere: it is being moved, or its shard gets another leader.
    pub(crate) fn is_passing(&self) -> bool {
        matches!(self.detail.code.as_str(), "shard_moving" | "not_leader")
    }

    /// Whether it ends by itself or is reported elsewhere: an election, a move, a lost quorum or a full disk.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self.detail.family(), Family::NotExecuted | Family::Unknown)
    }

    pub(crate) fn message(&self) -> &str {
        &self.detail.message
    }

    pub(crate) fn is_over_limit(&self) -> bool {
        self.detail.code == "limit_exceeded"
    }

    /// Whether the tenant has moved away.
    pub(crate) fn is_wrong_shard(&self) -> bool {
        self.detail.code == "wrong_shard"
    }

    pub(crate) fn not_found(what: &'static str, id: &str) -> Self {
        Self::from(Rejection::NotFound {
            what,
            id: id.to_owned(),
        })
    }

    pub(crate) fn message_id_reused(index: usize) -> Self {
        let mut error = Self::new(
            Code::AlreadyExists,
            Family::Rejected,
            "message_id_reused",
            format!(
                "messages[{index}]: its message_id was used in this session with another role or text; nothing was \
                 stored; give every message an id of its own"
            ),
        );
        error.detail.field = format!("messages[{index}].message_id");
        error
    }

    pub(crate) fn wrong_shard(shard: u32, placement_version: u64) -> Self {
        let mut error = Self::new(
            Code::FailedPrecondition,
            Family::NotExecuted,
            "wrong_shard",
            "the tenant belongs to another shard; use the route in this response",
        );
        error.detail.shard = shard;
        error.detail.placement_version = placement_version;
        error
    }

    /// For a moment nobody serves the tenant.
    pub(crate) fn shard_moving() -> Self {
        let mut error = Self::new(
            Code::Unavailable,
            Family::NotExecuted,
            "shard_moving",
            Rejection::ShardMoving.to_string(),
        );
        error.detail.retry_after_ms = millis(MOVING_RETRY_AFTER);
        error
    }

    /// Another node leads the shard.
    pub(crate) fn not_leader(node: u64) -> Self {
        let mut error = Self::new(
            Code::Unavailable,
            Family::NotExecuted,
            "not_leader",
            "another node is this shard's leader; nothing was done, retry there",
        );
        error.detail.leader_node = node;
        error
    }

    pub(crate) fn unavailable(why: impl Into<String>, retry_after: Duration) -> Self {
        let mut error = Self::new(Code::Unavailable, Family::NotExecuted, "service_unavailable", why);
        error.detail.retry_after_ms = millis(retry_after);
        error
    }

    pub(crate) const STORAGE_FULL: &str = "storage_full";

    pub(crate) fn storage_full(why: impl Into<String>) -> Self {
        let mut error = Self::new(Code::ResourceExhausted, Family::NotExecuted, Self::STORAGE_FULL, why);
        error.detail.retry_after_ms = 30_000;
        error
    }

    /// Rows that could not be read. While a snapshot is installed here, the leader has them.
    pub(crate) fn unreadable(context: &str, fault: &waggle_store::Fault) -> Self {
        match fault {
            waggle_store::Fault::Installing => Self::not_leader(0),
            _ => Self::halted(context, fault),
        }
    }

    /// A panic outside apply. It changed no replicated state, so it fails this call and no other, and is not retried.
    pub(crate) fn panicked(context: &str) -> Self {
        tracing::error!(context, "a call panicked");
        metrics::counter!("waggle_call_panics_total").increment(1);
        let message = "an internal error ended this call; other calls are not affected. Report it with the request id";
        Self::new(Code::Internal, Family::Rejected, "internal_error", message)
    }

    /// A blocking task that returned nothing: it panicked, or the node is stopping.
    pub(crate) fn of_task(context: &str, failed: &tokio::task::JoinError) -> Self {
        if failed.is_panic() {
            Self::panicked(context)
        } else {
            Self::not_leader(0)
        }
    }

    /// A fault of this node: the caller learns that it is one, the log has the rest.
    pub(crate) fn halted(context: &str, fault: &dyn std::fmt::Display) -> Self {
        tracing::error!(%fault, "{context}");
        Self::new(
            Code::Internal,
            Family::Halted,
            "internal_error",
            "this node cannot read its data; an operator is needed",
        )
    }
}

/// Runs a call, and turns its panic into an error.
pub(crate) async fn caught<T>(context: &str, call: impl Future<Output = Result<T, CallError>>) -> Result<T, CallError> {
    let result = AssertUnwindSafe(call).catch_unwind().await;
    result.unwrap_or_else(|_| Err(CallError::panicked(context)))
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl From<CallError> for Status {
    fn from(error: CallError) -> Self {
        let details = error.detail.encode_to_vec();
        Self::with_details(error.code, error.detail.message, details.into())
    }
}

impl From<BadField> for CallError {
    fn from(bad: BadField) -> Self {
        Self::invalid(bad.field, bad.why)
    }
}

impl From<Rejection> for CallError {
    fn from(rejection: Rejection) -> Self {
        let code = match &rejection {
            Rejection::NotFound { .. } => Code::NotFound,
            Rejection::VersionConflict { .. } | Rejection::NotResolvable { .. } => Code::Aborted,
            Rejection::AlreadyExists { .. } => Code::AlreadyExists,
            Rejection::QuotaExceeded { .. } | Rejection::PendingApproval { .. } => Code::FailedPrecondition,
            Rejection::ShardMoving => return Self::shard_moving(),
            // Its placement may be newer than ours: the caller looks for himself.
            Rejection::WrongShard { owner } => return Self::wrong_shard(owner.0, 0),
            Rejection::Invalid { .. } | Rejection::LimitExceeded { .. } | Rejection::RequestIdReused => {
                Code::InvalidArgument
            }
        };
        let message = wording::reworded(rejection.to_string());
        let mut error = Self::new(code, Family::Rejected, rejection.code(), message);
        match rejection {
            Rejection::VersionConflict { current } => error.detail.current_version = current,
            Rejection::Invalid { field, .. } => error.detail.field = field.to_owned(),
            _ => {}
        }
        error
    }
}

impl From<Unavailable> for CallError {
    fn from(unavailable: Unavailable) -> Self {
        let retry_after = match &unavailable {
            Unavailable::NotLeader { hint } => return Self::not_leader(hint.node),
            // Whoever leads next is in office within moments, here or elsewhere.
            Unavailable::ShuttingDown => return Self::not_leader(0),
            Unavailable::Overloaded { retry_after } => (*retry_after).min(Duration::from_secs(5)),
            Unavailable::NoQuorum => Duration::from_millis(50),
            _ => Duration::from_millis(500),
        };
        Self::unavailable(format!("{unavailable}; nothing was done, try again"), retry_after)
    }
}

impl From<ProposeError> for CallError {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Unavailable(unavailable) => unavailable.into(),
            other => {
                let why = format!("{other}; the write may have happened: retry with the same request id");
                let mut error = Self::new(Code::Unavailable, Family::Unknown, "service_unavailable", why);
                error.detail.retry_after_ms = 1_000;
                error
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn not_found_names_the_kind_that_is_missing() {
        for what in ["node", "link", "session", "memory"] {
            let error = CallError::not_found(what, "9");
            assert!(
                error.message().starts_with(&format!("no {what} '9'")),
                "{}",
                error.message()
            );
        }
    }

    #[tokio::test]
    async fn a_panic_is_an_internal_error_that_is_not_retried() {
        let in_call = caught::<()>("test", async { panic!("in a call") }).await.unwrap_err();
        let failed = tokio::task::spawn_blocking(|| panic!("in a read")).await.unwrap_err();
        for error in [in_call, CallError::of_task("test", &failed)] {
            assert_eq!(
                (error.detail.code.as_str(), error.detail.family()),
                ("internal_error", Family::Rejected)
            );
        }
    }
}
