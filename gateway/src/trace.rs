//! Follows one public request, counts its calls, and logs one line if it was slow or failed. Nothing in the line is a user's text.

use std::sync::Arc;
use std::time::{Duration, Instant};

use http::HeaderMap;
use parking_lot::Mutex;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::NodeId;

use crate::fault::Fault;

const SLOW_FROM: Duration = Duration::from_secs(1);
const LINES_PER_SECOND_MAX: u32 = 5;

tokio::task_local! {
    static CURRENT: Trace;
}

/// What a request waits for.
#[derive(Clone, Copy)]
pub(crate) enum Phase {
    Authentication,
    /// The tenant's turn among the gateway's calls.
    Queue,
    Node,
    /// The pause between two attempts.
    Backoff,
}

/// The line is written when the last clone is dropped, so a request whose client has given up has one too.
#[derive(Clone)]
pub(crate) struct Trace(Arc<Mutex<Record>>);

struct Record {
    surface: &'static str,
    request_id: String,
    trace_id: Option<String>,
    started: Instant,
    operation: Option<&'static str>,
    tenant: Option<TenantId>,
    route: Option<(u32, NodeId)>,
    attempts: u32,
    spent: [Duration; 4],
    /// An error code or `ok`, and whether the server is at fault.
    outcome: Option<(&'static str, bool)>,
}

impl Trace {
    pub(crate) fn new(surface: &'static str, request_id: &str, headers: &HeaderMap) -> Self {
        let parent = headers.get("traceparent").and_then(|value| value.to_str().ok());
        Self(Arc::new(Mutex::new(Record {
            surface,
            request_id: request_id.to_owned(),
            trace_id: parent.and_then(trace_id),
            started: Instant::now(),
            operation: None,
            tenant: None,
            route: None,
            attempts: 0,
            spent: Default::default(),
            outcome: None,
        })))
    }

    /// The trace of this task, to be passed to another.
    pub(crate) fn current() -> Option<Self> {
        CURRENT.try_with(Self::clone).ok()
    }
}

/// Runs work as part of a trace.
pub(crate) async fn within<T>(trace: Option<Trace>, work: impl Future<Output = T>) -> T {
    match trace {
        Some(trace) => CURRENT.scope(trace, work).await,
        None => work.await,
    }
}

fn update(change: impl FnOnce(&mut Record)) {
    let _ = CURRENT.try_with(|trace| change(&mut trace.0.lock()));
}

/// Takes the trace ID of a W3C `traceparent`, unless the request has one already.
pub(crate) fn parent(traceparent: Option<&str>) {
    update(|record| record.trace_id = record.trace_id.take().or_else(|| trace_id(traceparent?)));
}

pub(crate) fn operation(name: &'static str, tenant: &TenantId) {
    update(|record| (record.operation, record.tenant) = (Some(name), Some(tenant.clone())));
}

pub(crate) fn attempt(shard: u32, node: NodeId) {
    update(|record| (record.route, record.attempts) = (Some((shard, node)), record.attempts + 1));
}

/// Counts a call, or a request that ended before it named an operation.
pub(crate) fn outcome(fault: Option<&Fault>) {
    update(|record| {
        let (code, has_failed) = fault.map_or(("ok", false), |fault| (fault.code, fault.status >= 500));
        let operation = record.operation.unwrap_or("unknown");
        metrics::counter!("waggle_gateway_calls_total", "surface" => record.surface, "operation" => operation, "outcome" => code)
            .increment(1);
        // A failure in a batch is not hidden by a later success.
        record.outcome = record
            .outcome
            .filter(|(_, failed)| *failed)
            .or(Some((code, has_failed)));
    });
}

/// Adds the time until it is dropped to a phase.
pub(crate) struct Timer(Option<Trace>, Phase, Instant);

pub(crate) fn time(phase: Phase) -> Timer {
    Timer(Trace::current(), phase, Instant::now())
}

impl Drop for Timer {
    fn drop(&mut self) {
        if let Some(trace) = &self.0 {
            trace.0.lock().spent[self.1 as usize] += self.2.elapsed();
        }
    }
}

fn trace_id(traceparent: &str) -> Option<String> {
    let is_hex =
        |part: &str, length| part.len() == length && part.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let parts: Vec<&str> = traceparent.trim().splitn(5, '-').collect();
    let &[version, id, parent, flags, ..] = parts.as_slice() else {
        return None;
    };
    let is_valid = is_hex(version, 2) && is_hex(id, 32) && is_hex(parent, 16) && is_hex(flags, 2);
    (is_valid && version != "ff" && id.bytes().any(|byte| byte != b'0')).then(|| id.to_owned())
}

/// The start of the current second, its lines, and the lines left out since the last one.
struct Budget(Option<Instant>, u32, u64);

static BUDGET: Mutex<Budget> = Mutex::new(Budget(None, 0, 0));

impl Budget {
    /// If a line may be written, how many were left out before it.
    fn take(&mut self, now: Instant) -> Option<u64> {
        if self
            .0
            .is_none_or(|since| now.duration_since(since) >= Duration::from_secs(1))
        {
            (self.0, self.1) = (Some(now), 0);
        }
        if self.1 >= LINES_PER_SECOND_MAX {
            self.2 += 1;
            return None;
        }
        self.1 += 1;
        Some(std::mem::take(&mut self.2))
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let took = self.started.elapsed();
        let (outcome, has_failed) = self.outcome.unwrap_or(("none", false));
        if took < SLOW_FROM && !has_failed {
            return;
        }
        let Some(suppressed) = BUDGET.lock().take(Instant::now()) else {
            return;
        };
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let [auth_ms, queue_ms, node_ms, backoff_ms] = self.spent.map(millis);
        tracing::warn!(
            request_id = self.request_id,
            trace_id = self.trace_id,
            surface = self.surface,
            operation = self.operation,
            tenant = self.tenant.as_ref().map(TenantId::as_str),
            shard = self.route.map(|(shard, _)| shard),
            node = self.route.map(|(_, node)| node.0),
            attempts = self.attempts,
            code = outcome,
            total_ms = millis(took),
            auth_ms,
            queue_ms,
            node_ms,
            backoff_ms,
            suppressed,
            "{}",
            if has_failed { "a call failed" } else { "a call was slow" }
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_trace_id_is_taken() {
        let id = "0123456789abcdef0123456789abcdef";
        let of = |version: &str, id: &str, rest: &str| trace_id(&format!("{version}-{id}-00aa00aa00aa00aa-01{rest}"));
        assert_eq!(of("00", id, "").as_deref(), Some(id));
        assert_eq!(of("01", id, "-more").as_deref(), Some(id));
        assert_eq!(
            [
                of("ff", id, ""),
                of("00", &"0".repeat(32), ""),
                of("00", "my secret", "")
            ],
            [None, None, None]
        );
    }

    #[test]
    fn lines_beyond_the_rate_are_counted_in_the_next_one() {
        let (mut budget, start) = (Budget(None, 0, 0), Instant::now());
        assert_eq!((0..8).filter_map(|_| budget.take(start)).count(), 5);
        assert_eq!(budget.take(start + Duration::from_secs(1)), Some(3));
    }
}
