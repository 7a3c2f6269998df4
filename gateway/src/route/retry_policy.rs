//! The retry policy: classifies the error of a failed attempt, and computes exponential backoff with jitter.
//!
//! Classification depends only on the error, never on the operation. A node's own errors carry an `ErrorDetail`, whose family
//! decides: `Rejected` and `Halted` fail the call, `Unknown` is retried, and `NotExecuted` is retried unless the node asks for
//! a long wait. Other errors are classified by their gRPC code. An attempt counts as not executed only if the error shows that;
//! a broken connection or a timeout leaves its outcome unknown.
//!
//! The retry loop in `route.rs` knows the operation, and may still give a failed read to another replica.

use std::time::Duration;

use prost::Message;
use tonic::{Code, Status};
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire::ErrorDetail;
use waggle_proto::wire::error_detail::Family;

use super::Call;
use crate::fault::Fault;

const PAUSE_MIN: Duration = Duration::from_millis(15);
/// Caps the backoff while an election may be running, so that the gateway finds the new leader quickly.
const ELECTION_PAUSE: Duration = Duration::from_millis(120);
/// This many attempts take about three seconds, longer than an election. Later failures have another cause, and get
/// [`PAUSE_MAX`].
const ELECTION_ATTEMPTS: usize = 26;
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// If a node asks for a longer wait than this, for example with a full disk, the gateway does not retry. It passes the delay on
/// to the caller.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(5);

/// What to do after a failed attempt.
pub(super) enum RetryDecision {
    /// Repeating the attempt on this node would fail again.
    Fail(Fault),
    /// The node did not execute this attempt, and the caller should retry later. An earlier attempt may have been executed.
    FailNotExecuted(Fault),
    /// The node executed some of the call's commands, and asks for a long wait before the others.
    FailPartlyDone(Fault),
    /// Retry, on this node or another.
    Retry {
        /// The minimum wait before the next attempt.
        pause: Duration,
        /// Whether to fetch the placement first.
        refresh: bool,
        /// The attempt certainly had no effect. If false, it may have been executed in full or in part.
        not_executed: bool,
        /// The leader hint, if there is one.
        leader: Option<NodeId>,
        /// The node is the right one but cannot serve the call yet, so it stays the cached leader.
        same_node: bool,
        /// The message for the caller if the retries run out. Empty for routing and transport errors.
        reason: String,
    },
}

impl RetryDecision {
    /// The decision for an attempt that got no response in time: its outcome is unknown, and another node may respond shortly.
    pub(super) const fn retry_soon() -> Self {
        Self::Retry {
            pause: PAUSE_MIN,
            refresh: true,
            not_executed: false,
            leader: None,
            same_node: false,
            reason: String::new(),
        }
    }
}

/// Whether a node produced this error, as opposed to the transport.
pub(super) fn is_from_node(status: &Status) -> bool {
    ErrorDetail::decode(status.details()).is_ok_and(|detail| !detail.code.is_empty())
}

/// The backoff after an attempt, with 25% jitter either way so that calls that failed together do not retry together.
pub(super) fn backoff(attempt: usize) -> Duration {
    let pause = match attempt {
        0..ELECTION_ATTEMPTS => PAUSE_MIN.saturating_mul(1 << attempt.min(6)).min(ELECTION_PAUSE),
        _ => PAUSE_MAX,
    };
    // Every supported system has a source of randomness. If it fails, the only loss is the jitter.
    let jitter = getrandom::u32().unwrap_or(u32::MAX / 2) % 513;
    pause.saturating_mul(768 + jitter) / 1024
}

/// Converts an error in the middle of a stream, which the gateway does not retry, into the error for the caller.
pub(crate) fn stream_fault(status: &Status) -> Fault {
    match classify(status) {
        RetryDecision::Fail(fault) | RetryDecision::FailNotExecuted(fault) | RetryDecision::FailPartlyDone(fault) => {
            fault
        }
        RetryDecision::Retry { .. } => Fault::unavailable(
            "the node closed the stream before it was complete; retry the call",
            Duration::from_secs(1),
        ),
    }
}

pub(super) fn classify(status: &Status) -> RetryDecision {
    match ErrorDetail::decode(status.details()) {
        Ok(detail) if !detail.code.is_empty() => classify_detail(&detail),
        _ => classify_grpc_code(status),
    }
}

fn classify_detail(detail: &ErrorDetail) -> RetryDecision {
    // The node's delay is capped, because the next attempt may go to another node.
    let pause = Duration::from_millis(detail.retry_after_ms).min(PAUSE_MAX);
    match detail.family() {
        Family::NotExecuted if detail.retry_after_ms > RETRY_AFTER_MAX.as_millis() as u64 => {
            if detail.partly_done {
                RetryDecision::FailPartlyDone(fault_from_detail(detail))
            } else {
                RetryDecision::FailNotExecuted(fault_from_detail(detail))
            }
        }
        Family::NotExecuted => RetryDecision::Retry {
            pause,
            refresh: detail.code == "wrong_shard",
            not_executed: !detail.partly_done,
            leader: (detail.leader_node > 0).then_some(NodeId(detail.leader_node)),
            same_node: detail.code == "shard_moving",
            reason: match detail.code.as_str() {
                "not_leader" | "wrong_shard" | "wrong_cluster" => String::new(),
                _ => detail.message.clone(),
            },
        },
        Family::Unknown => RetryDecision::Retry {
            pause: pause.min(PAUSE_MIN),
            refresh: false,
            not_executed: false,
            leader: None,
            same_node: false,
            reason: String::new(),
        },
        Family::Halted => {
            tracing::error!(code = detail.code, shard = detail.shard, "a shard halted");
            RetryDecision::Fail(Fault::unavailable(
                "this tenant's shard has halted for safety; an operator must intervene",
                Duration::from_secs(30),
            ))
        }
        Family::Rejected | Family::Unspecified => RetryDecision::Fail(fault_from_detail(detail)),
    }
}

/// Converts a node's error into the error for the caller.
fn fault_from_detail(detail: &ErrorDetail) -> Fault {
    if crate::error_codes::find(&detail.code).is_none() {
        tracing::error!(code = detail.code, "a node returned an unknown error code");
    }
    let mut fault = Fault::new(&detail.code, detail.message.clone()).with_field(&detail.field);
    if detail.retry_after_ms > 0 {
        fault = fault.with_retry_after(Duration::from_millis(detail.retry_after_ms));
    }
    if detail.current_version > 0 {
        fault = fault.with_current_version(detail.current_version);
    }
    if !detail.members.is_empty() {
        fault = fault.with_details(&detail.members);
    }
    fault
}

/// Classifies a status without an `ErrorDetail`. It comes from the transport, or from a node that failed unexpectedly.
fn classify_grpc_code(status: &Status) -> RetryDecision {
    match status.code() {
        // No connection was established, so no node received the request.
        Code::Unavailable if never_connected(status) => RetryDecision::Retry {
            pause: PAUSE_MIN,
            refresh: false,
            not_executed: true,
            leader: None,
            same_node: false,
            reason: String::new(),
        },
        // A node's own refusals all carry details, so the connection may have broken, or the stream been reset, while the node
        // was executing the call.
        Code::Unavailable | Code::Unknown | Code::Cancelled | Code::Aborted | Code::Internal => RetryDecision::Retry {
            pause: PAUSE_MIN,
            refresh: false,
            not_executed: false,
            leader: None,
            same_node: false,
            reason: String::new(),
        },
        Code::ResourceExhausted => RetryDecision::Retry {
            pause: PAUSE_MAX,
            refresh: false,
            not_executed: true,
            leader: None,
            same_node: false,
            reason: String::new(),
        },
        Code::DeadlineExceeded => RetryDecision::Retry {
            pause: Duration::ZERO,
            refresh: false,
            not_executed: false,
            leader: None,
            same_node: false,
            reason: String::new(),
        },
        code => {
            tracing::error!(?code, "a node refused a call without a reason");
            RetryDecision::Fail(Fault::internal())
        }
    }
}

fn never_connected(status: &Status) -> bool {
    let first = std::error::Error::source(status);
    std::iter::successors(first, |error| error.source()).any(|error| error.is::<tonic::ConnectError>())
}

/// The error for a call that ran out of attempts or time. `reason` is the last message from a node that is useful to the
/// caller, or empty.
///
/// If a write may have been executed, the error includes its request ID, because a retry under another ID could apply it twice.
pub(super) fn exhausted(call: &Call, maybe_executed: bool, reason: &str) -> Fault {
    let retry_after = Duration::from_secs(1);
    if call.writes && maybe_executed {
        let message = format!(
            "the call timed out; the write may have happened. Check before you retry, or retry with the request id {} \
             (header Idempotency-Key, or _meta 'waggle/requestId') so that it is applied only once",
            call.request_id
        );
        let mut fault = Fault::unavailable(message, retry_after);
        fault.ran_as = Some(call.request_id.clone());
        return fault;
    }
    let message = match (reason, call.writes) {
        ("", true) => "no leader responded in time; nothing was written: retry the call",
        ("", false) => "no node responded in time; retry the call",
        (reason, _) => reason,
    };
    Fault::unavailable(message, retry_after)
}

/// Adds to a node's refusal that a part of the call is done. The cause and the wait stay, because an early retry would fail again.
pub(super) fn partly_done(call: &Call, mut fault: Fault) -> Fault {
    fault.what = format!(
        "{}. A part of this call was done. Retry with the request id {} (header Idempotency-Key, or _meta 'waggle/requestId') \
         so that it is applied only once",
        fault.what, call.request_id
    );
    fault.ran_as = Some(call.request_id.clone());
    fault
}

#[cfg(test)]
mod tests {
    use waggle_proto::wire::NodeStatusRequest;
    use waggle_proto::wire::meta_service_client::MetaServiceClient;

    use super::*;

    fn write() -> Call {
        Call::new("mine-1".to_owned(), 0, tokio::time::Instant::now(), true)
    }

    #[test]
    fn a_write_with_an_unknown_outcome_returns_its_request_id() {
        let fault = exhausted(&write(), true, "");
        assert!(fault.text().contains("with the request id mine-1"), "{}", fault.text());
        assert_eq!(fault.fields("of the HTTP request")["request_id"], "mine-1");
        let nothing_done = exhausted(&write(), false, "");
        assert_eq!(
            nothing_done.fields("of the HTTP request")["request_id"],
            "of the HTTP request"
        );
    }

    #[test]
    fn a_long_wait_does_not_hide_that_a_part_was_done() {
        let mut detail = ErrorDetail {
            code: "storage_full".to_owned(),
            message: "the disks are full".to_owned(),
            family: Family::NotExecuted.into(),
            retry_after_ms: 60_000,
            ..ErrorDetail::default()
        };
        assert!(matches!(classify_detail(&detail), RetryDecision::FailNotExecuted(_)));
        detail.partly_done = true;
        let RetryDecision::FailPartlyDone(fault) = classify_detail(&detail) else {
            panic!("it counts as not executed");
        };
        let fault = partly_done(&write(), fault);
        assert_eq!(fault.code, "storage_full");
        assert!(fault.text().contains("the disks are full. A part"), "{}", fault.text());
        assert_eq!(fault.fields("of the HTTP request")["request_id"], "mine-1");
    }

    #[test]
    fn the_reason_of_a_node_reaches_the_caller() {
        let reason = "the shard has no leader with a quorum at the moment";
        assert!(exhausted(&write(), false, reason).text().contains(reason));
    }

    #[tokio::test]
    async fn a_refused_connection_counts_as_not_executed() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("its address");
        drop(listener);
        let endpoint = tonic::transport::Endpoint::from_shared(format!("http://{address}")).expect("an address");
        let mut client = MetaServiceClient::new(endpoint.connect_lazy());
        let refused = client
            .node_status(NodeStatusRequest {})
            .await
            .expect_err("nobody listens");
        assert!(
            matches!(classify(&refused), RetryDecision::Retry { not_executed: true, .. }),
            "{refused:?}"
        );
        // A request that was lost in flight may have been executed.
        let lost = Status::unavailable("connection reset");
        assert!(matches!(
            classify(&lost),
            RetryDecision::Retry {
                not_executed: false,
                ..
            }
        ));
    }
}
