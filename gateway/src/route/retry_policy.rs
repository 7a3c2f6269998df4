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
const PATIENCE_MAX: Duration = Duration::from_secs(5);
/// What to do after a failed attempt.
pub(super) enum Next {
    GiveUp(Fault),
    /// This attempt did nothing, and the caller is to come back later. An earlier attempt may have done it.
    GiveUpUndone(Fault),
    /// Elsewhere, or here again after the pause.
    Retry {
        pause: Duration,
        refresh: bool,
        certain: bool,
        /// Who leads, if the node said so.
        leader: Option<NodeId>,
        /// It was the right node at the wrong moment.
        same_node: bool,
        /// What our caller would want to know if this was the last attempt; empty if it is about the way there.
        why: String,
    },
}

impl Next {
    /// Nothing was done, and somebody may have an answer in a moment.
    pub(super) const fn soon() -> Self {
        Self::Retry {
            pause: PAUSE_MIN,
            refresh: true,
            certain: false,
            leader: None,
            same_node: false,
            why: String::new(),
        }
    }
}

/// Whether a node has said this itself; else it comes from the way there.
pub(super) fn is_answer(status: &Status) -> bool {
    ErrorDetail::decode(status.details()).is_ok_and(|detail| !detail.code.is_empty())
}

/// The pause after an attempt, a quarter more or less: calls that failed together do not come back together.
pub(super) fn backoff(attempt: usize) -> Duration {
    let pause = match attempt {
        0..ELECTION_ATTEMPTS => PAUSE_MIN.saturating_mul(1 << attempt.min(6)).min(ELECTION_PAUSE),
        _ => PAUSE_MAX,
    };
    // Without randomness, which no system that we run on lacks, all pauses are equal.
    let share = getrandom::u32().unwrap_or(u32::MAX / 2) % 513;
    pause.saturating_mul(768 + share) / 1024
}

/// A failure in the middle of a stream, as our caller is told.
pub(crate) fn broken(status: &Status) -> Fault {
    match judge(status) {
        Next::GiveUp(fault) | Next::GiveUpUndone(fault) => fault,
        Next::Retry { .. } => Fault::unavailable(
            "the node closed the stream before it was complete; retry the call",
            Duration::from_secs(1),
        ),
    }
}

pub(super) fn judge(status: &Status) -> Next {
    match ErrorDetail::decode(status.details()) {
        Ok(detail) if !detail.code.is_empty() => judge_detail(&detail),
        _ => judge_bare(status),
    }
}

fn judge_detail(detail: &ErrorDetail) -> Next {
    let pause = Duration::from_millis(detail.retry_after_ms).min(PAUSE_MAX);
    match detail.family() {
        Family::NotExecuted if detail.retry_after_ms > PATIENCE_MAX.as_millis() as u64 => {
            Next::GiveUpUndone(told(detail))
        }
        Family::NotExecuted => Next::Retry {
            pause,
            refresh: detail.code == "wrong_shard",
            certain: !detail.partly_done,
            leader: (detail.leader_node > 0).then_some(NodeId(detail.leader_node)),
            same_node: detail.code == "shard_moving",
            why: match detail.code.as_str() {
                "not_leader" | "wrong_shard" | "wrong_cluster" => String::new(),
                _ => detail.message.clone(),
            },
        },
        Family::Unknown => Next::Retry {
            pause: pause.min(PAUSE_MIN),
            refresh: false,
            certain: false,
            leader: None,
            same_node: false,
            why: String::new(),
        },
        Family::Halted => {
            tracing::error!(code = detail.code, shard = detail.shard, "a shard halted");
            Next::GiveUp(Fault::unavailable(
                "this tenant's shard has halted for safety; an operator must intervene",
                Duration::from_secs(30),
            ))
        }
        Family::Rejected | Family::Unspecified => Next::GiveUp(told(detail)),
    }
}

/// What the node says, as our caller is told.
fn told(detail: &ErrorDetail) -> Fault {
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
fn judge_bare(status: &Status) -> Next {
    match status.code() {
        // Nobody has heard of the call.
        Code::Unavailable if never_connected(status) => Next::Retry {
            pause: PAUSE_MIN,
            refresh: false,
            certain: true,
            leader: None,
            same_node: false,
            why: String::new(),
        },
        // Also a connection that broke, or a stream that was reset, while the node was at it: our own refusals all carry
        // details.
        Code::Unavailable | Code::Unknown | Code::Cancelled | Code::Aborted | Code::Internal => Next::Retry {
            pause: PAUSE_MIN,
            refresh: false,
            certain: false,
            leader: None,
            same_node: false,
            why: String::new(),
        },
        Code::ResourceExhausted => Next::Retry {
            pause: PAUSE_MAX,
            refresh: false,
            certain: true,
            leader: None,
            same_node: false,
            why: String::new(),
        },
        Code::DeadlineExceeded => Next::Retry {
            pause: Duration::ZERO,
            refresh: false,
            certain: false,
            leader: None,
            same_node: false,
            why: String::new(),
        },
        code => {
            tracing::error!(?code, "a node refused a call without a reason");
            Next::GiveUp(Fault::internal())
        }
    }
}

fn never_connected(status: &Status) -> bool {
    let first = std::error::Error::source(status);
    std::iter::successors(first, |error| error.source()).any(|error| error.is::<tonic::ConnectError>())
}

/// After the last attempt; `why` is what a node said last, if it was worth telling. Whoever repeats a write that may have happened needs the id under which it ran: with another one it
/// happens twice.
pub(super) fn exhausted(call: &Call, possibly_done: bool, why: &str) -> Fault {
    let retry_after = Duration::from_secs(1);
    if call.writes && possibly_done {
        let what = format!(
            "the call timed out; the write may have happened. Check before you retry, or retry with the request id {} \
             (header Idempotency-Key, or _meta 'waggle/requestId') so that it is applied only once",
            call.request_id
        );
        let mut fault = Fault::unavailable(what, retry_after);
        fault.ran_as = Some(call.request_id.clone());
        return fault;
    }
    let what = match (why, call.writes) {
        ("", true) => "no leader responded in time; nothing was written: retry the call",
        ("", false) => "no node responded in time; retry the call",
        (why, _) => why,
    };
    Fault::unavailable(what, retry_after)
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
    fn who_may_have_written_hears_the_id_to_repeat_it_with() {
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
        let why = "the shard has no leader with a quorum at the moment";
        assert!(exhausted(&write(), false, why).text().contains(why));
    }

    #[tokio::test]
    async fn a_call_that_found_nobody_there_has_certainly_done_nothing() {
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
            matches!(judge(&refused), Next::Retry { certain: true, .. }),
            "{refused:?}"
        );
        // One that was lost on the way is another matter.
        let lost = Status::unavailable("connection reset");
        assert!(matches!(judge(&lost), Next::Retry { certain: false, .. }));
    }
}
