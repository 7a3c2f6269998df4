//! The one log line of a request that was slow, was refused or failed, or of every request.

use std::time::{Duration, Instant};

use opentelemetry::trace::TraceId;
use parking_lot::Mutex;
use tracing::Level;

use super::{Outcome, Record};

const SLOW_FROM: Duration = Duration::from_secs(1);
const LINES_PER_SECOND_MAX: u32 = 5;
/// At the level `debug`, it has every call.
const TARGET: &str = "waggle_gateway::trace";

static OF_PROBLEMS: Mutex<Budget> = Mutex::new(Budget::new());
/// Anybody can cause refusals, which must not hide the other lines.
static OF_REFUSALS: Mutex<Budget> = Mutex::new(Budget::new());

struct Budget {
    second_began: Option<Instant>,
    written: u32,
    suppressed: u64,
}

impl Budget {
    const fn new() -> Self {
        Self {
            second_began: None,
            written: 0,
            suppressed: 0,
        }
    }

    /// If a line may be written, how many were left out before it.
    fn take(&mut self, now: Instant) -> Option<u64> {
        if self
            .second_began
            .is_none_or(|since| now.duration_since(since) >= Duration::from_secs(1))
        {
            self.second_began = Some(now);
            self.written = 0;
        }
        if self.written >= LINES_PER_SECOND_MAX {
            self.suppressed += 1;
            return None;
        }
        self.written += 1;
        Some(std::mem::take(&mut self.suppressed))
    }
}

pub(super) fn write(record: &Record, trace_id: Option<TraceId>) {
    let took = record.started.elapsed();
    let is_slow = took >= SLOW_FROM;
    let suppressed = match record.outcome {
        _ if tracing::enabled!(target: TARGET, Level::DEBUG) => Some(0),
        Outcome::Served if !is_slow => None,
        Outcome::Refused => OF_REFUSALS.lock().take(Instant::now()),
        Outcome::Served | Outcome::Failed => OF_PROBLEMS.lock().take(Instant::now()),
    };
    let Some(suppressed) = suppressed else { return };
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let [auth_ms, queue_ms, node_ms, backoff_ms] = record.spent.map(millis);
    let [_, wait_ms, embed_ms, index_ms, commit_ms, quorum_ms] = record.spent_in_nodes.map(millis);
    // A key alone does not say which machine still uses it. Other lines need no address, which is personal data.
    let is_refused = record.outcome == Outcome::Refused;
    // The level of an event must be a constant.
    macro_rules! line {
        ($level:ident, $message:literal) => {
            tracing::event!(
                target: TARGET,
                Level::$level,
                request_id = record.request_id,
                trace_id = trace_id.map(tracing::field::display),
                surface = record.surface,
                operation = record.operation,
                tenant = record.tenant,
                key_id = record.key_id,
                address = record.address.filter(|_| is_refused).map(tracing::field::display),
                forwarded_for = record.forwarded_for.filter(|_| is_refused).map(tracing::field::display),
                shard = record.route.map(|(shard, _)| shard),
                node = record.route.map(|(_, node)| node.0),
                attempts = record.attempts,
                code = record.code,
                total_ms = millis(took),
                auth_ms, queue_ms, node_ms, backoff_ms,
                wait_ms, embed_ms, index_ms, commit_ms, quorum_ms,
                suppressed,
                $message
            )
        };
    }
    match record.outcome {
        Outcome::Failed => line!(WARN, "a call failed"),
        _ if is_slow => line!(WARN, "a call was slow"),
        Outcome::Refused => line!(INFO, "a call was refused"),
        Outcome::Served => line!(DEBUG, "a call was served"),
    }
}

#[test]
fn lines_beyond_the_rate_are_counted_in_the_next_one() {
    let mut budget = Budget::new();
    let start = Instant::now();
    assert_eq!((0..8).filter_map(|_| budget.take(start)).count(), 5);
    assert_eq!(budget.take(start + Duration::from_secs(1)), Some(3));
}
