//! What a failed attempt means: give up, or try again here or elsewhere. Decided by the family of the error alone.

use std::time::Duration;

use prost::Message;
use tonic::{Code, Status};
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire::ErrorDetail;
use waggle_proto::wire::error_detail::Family;

use super::Call;
use crate::fault::Fault;

const PAUSE_MIN: Duration = Duration::from_millis(15);
/// Between two attempts during an election, so that its end is noticed soon.
const ELECTION_PAUSE: Duration = Duration::from_millis(120);
/// So many attempts take three seconds, longer than an election: afterwards it is something else.
const ELECTION_ATTEMPTS: usize = 26;
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// A node that asks for more patience than this, such as one with a full disk, is believed: the caller waits, not we.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(5);
/// What to do after a failed attempt.
pub(super) enum RetryDecision {
    Fail(Fault),
    /// This attempt did nothing, and the caller is to come back later. An earlier attempt may have done it.
    FailNotExecuted(Fault),
    /// Elsewhere, or here again after the pause.
    Retry {
        pause: Duration,
        refresh: bool,
        not_executed: bool,
        /// Who leads, if the node said so.
        leader: Option<NodeId>,
        /// It was the right node at the wrong moment.
        same_node: bool,
        /// What our caller would want to know if this was the last attempt; empty if it is about the way there.
        reason: String,
    },
}

impl RetryDecision {
    /// Nothing was done, and somebody may have an answer in a moment.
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

/// Whether a node has said this itself; else it comes from the way there.
pub(super) fn is_from_node(status: &Status) -> bool {
    ErrorDetail::decode(status.details()).is_ok_and(|detail| !detail.code.is_empty())
}

/// The pause after an attempt, a quarter more or less: calls that failed together do not come back together.
pub(super) fn backoff(attempt: usize) -> Duration {
    let pause = match attempt {
        0..ELECTION_ATTEMPTS => PAUSE_MIN.saturating_mul(1 << attempt.min(6)).min(ELECTION_PAUSE),
        _ => PAUSE_MAX,
    };
    // Without randomness, which no system that we run on lacks, all pauses are equal.
    let jitter = getrandom::u32().unwrap_or(u32::MAX / 2) % 513;
    pause.saturating_mul(768 + jitter) / 1024
}

/// A failure in the middle of a stream, as our caller is told.
pub(crate) fn stream_fault(status: &Status) -> Fault {
    match classify(status) {
        RetryDecision::Fail(fault) | RetryDecision::FailNotExecuted(fault) => fault,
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
    let pause = Duration::from_millis(detail.retry_after_ms).min(PAUSE_MAX);
    match detail.family() {
        Family::NotExecuted if detail.retry_after_ms > RETRY_AFTER_MAX.as_millis() as u64 => {
            RetryDecision::FailNotExecuted(fault_from_detail(detail))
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

/// What the node says, as our caller is told.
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
    fault
}

/// A status without our details comes from the transport, or from a node that failed badly.
fn classify_grpc_code(status: &Status) -> RetryDecision {
    match status.code() {
        // Nobody has heard of the call.
        Code::Unavailable if never_connected(status) => RetryDecision::Retry {
            pause: PAUSE_MIN,
            refresh: false,
            not_executed: true,
            leader: None,
            same_node: false,
            reason: String::new(),
        },
        // Also a connection that broke, or a stream that was reset, while the node was at it: our own refusals all carry
        // details.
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

/// After the last attempt; `why` is what a node said last, if it was worth telling. Whoever repeats a write that may have happened needs the id under which it ran: with another one it
/// happens twice.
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
        // One that was lost on the way is another matter.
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
