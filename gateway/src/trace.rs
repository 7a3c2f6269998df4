//! Follows one public request for the metrics, the log and OpenTelemetry. Nothing in its record is a user's text.

pub(crate) mod export;
mod log;

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use http::Request;
use opentelemetry::propagation::TextMapPropagator as _;
use opentelemetry::trace::{SpanContext, TraceContextExt as _};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use parking_lot::Mutex;
use tonic::metadata::MetadataMap;
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire::CallTimings;

use crate::fault::Fault;

/// Of the gateway's phases, and of answers from nodes, that a request keeps as spans. Its sums count all.
const SPANS_MAX: usize = 64;
/// What W3C Trace Context asks every system to pass on.
const TRACESTATE_BYTES_MAX: usize = 512;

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
    parent: Option<SpanContext>,
    /// The other end of the connection, and the client that a proxy names.
    address: Option<IpAddr>,
    forwarded_for: Option<IpAddr>,
    /// The tool of an MCP call.
    tool: Option<&'static str>,
    started: Instant,
    operation: Option<&'static str>,
    tenant: Option<String>,
    key_id: Option<String>,
    route: Option<(u32, NodeId)>,
    attempts: u32,
    /// By [`Phase`], and by the phase of a node.
    spent: [Duration; 4],
    spent_in_nodes: [Duration; 6],
    /// Empty unless spans are exported.
    steps: Vec<Step>,
    answers: Vec<Answer>,
    outcome: Outcome,
    /// An error code, `ok`, or `none` if it ended without an outcome.
    code: &'static str,
}

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Outcome {
    Served,
    Refused,
    /// The server is at fault.
    Failed,
}

struct Step {
    phase: Phase,
    began: Instant,
    ended: Instant,
}

struct Answer {
    route: Option<(u32, NodeId)>,
    sent: Instant,
    received: Instant,
    timings: CallTimings,
}

impl Trace {
    pub(crate) fn new<B>(surface: &'static str, request_id: &str, request: &Request<B>) -> Self {
        let header = |name: &str| request.headers().get_all(name).iter().next_back()?.to_str().ok();
        let last_hop = header("x-forwarded-for").and_then(|hops| hops.rsplit(',').next());
        Self(Arc::new(Mutex::new(Record {
            surface,
            request_id: request_id.to_owned(),
            parent: header("traceparent").and_then(|parent| span_context(parent, header("tracestate"))),
            address: request
                .extensions()
                .get::<SocketAddr>()
                .map(|peer| peer.ip().to_canonical()),
            forwarded_for: last_hop.and_then(|hop| hop.trim().parse().ok()),
            tool: None,
            started: Instant::now(),
            operation: None,
            tenant: None,
            key_id: None,
            route: None,
            attempts: 0,
            spent: Default::default(),
            spent_in_nodes: Default::default(),
            steps: Vec::new(),
            answers: Vec::new(),
            outcome: Outcome::Served,
            code: "none",
        })))
    }

    /// Notes a tool call with the W3C context of its `_meta`. That is the agent's, so it goes before a header, which may be a proxy's.
    pub(crate) fn tool_call(&self, tool: &'static str, traceparent: Option<&str>, tracestate: Option<&str>) {
        let mut record = self.0.lock();
        record.tool = Some(tool);
        if let Some(parent) = traceparent.and_then(|parent| span_context(parent, tracestate)) {
            record.parent = Some(parent);
        }
    }

    /// Ends a request that was sent to a foreign name, or by a foreign page.
    pub(crate) fn turn_away(self, fault: &Fault) {
        metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "host").increment(1);
        self.0.lock().end(Some(fault));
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

/// Names the holder of a credential whose secret is right, even if it is no longer valid.
pub(crate) fn caller(tenant: &str, key_id: &str) {
    update(|record| {
        record.tenant = Some(tenant.to_owned());
        record.key_id = Some(key_id.to_owned());
    });
}

pub(crate) fn operation(name: &'static str) {
    update(|record| record.operation = Some(name));
}

pub(crate) fn attempt(shard: u32, node: NodeId) {
    update(|record| {
        record.route = Some((shard, node));
        record.attempts += 1;
    });
}

/// Takes the timings that came with a node's reply or error.
pub(crate) fn answered(sent: Instant, metadata: &MetadataMap) {
    let Some(timings) = waggle_proto::timings::of(metadata) else {
        return;
    };
    update(|record| {
        for step in &timings.steps {
            record.spent_in_nodes[step.phase() as usize] += Duration::from_micros(step.duration_us);
        }
        if export::is_on() && record.answers.len() < SPANS_MAX {
            record.answers.push(Answer {
                route: record.route,
                sent,
                received: Instant::now(),
                timings,
            });
        }
    });
}

/// Counts a call, or a request that ended before it named an operation.
pub(crate) fn outcome(fault: Option<&Fault>) {
    update(|record| {
        let code = fault.map_or("ok", |fault| fault.code);
        let operation = record.operation.unwrap_or("unknown");
        metrics::counter!("waggle_gateway_calls_total", "surface" => record.surface, "operation" => operation, "outcome" => code)
            .increment(1);
        metrics::histogram!("waggle_gateway_call_duration_seconds", "operation" => operation)
            .record(record.started.elapsed());
        record.end(fault);
    });
}

/// Notes why a request was refused, without counting it as a call.
pub(crate) fn refused(fault: &Fault) {
    update(|record| record.end(Some(fault)));
}

impl Record {
    fn end(&mut self, fault: Option<&Fault>) {
        let outcome = match fault {
            None => Outcome::Served,
            Some(fault) if fault.status < 500 => Outcome::Refused,
            Some(_) => Outcome::Failed,
        };
        // A failure in a batch is not hidden by a later success.
        if outcome >= self.outcome {
            self.outcome = outcome;
            self.code = fault.map_or("ok", |fault| fault.code);
        }
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let given = self.parent.as_ref().map(SpanContext::trace_id);
        log::write(self, export::send(self).or(given));
    }
}

/// Adds the time until it is dropped to a phase.
pub(crate) struct Timer(Option<Trace>, Phase, Instant);

pub(crate) fn time(phase: Phase) -> Timer {
    Timer(Trace::current(), phase, Instant::now())
}

impl Drop for Timer {
    fn drop(&mut self) {
        let Self(Some(ref trace), phase, began) = *self else {
            return;
        };
        let ended = Instant::now();
        let mut record = trace.0.lock();
        record.spent[phase as usize] += ended - began;
        if export::is_on() && record.steps.len() < SPANS_MAX {
            record.steps.push(Step { phase, began, ended });
        }
    }
}

fn span_context(traceparent: &str, tracestate: Option<&str>) -> Option<SpanContext> {
    let mut carrier = HashMap::from([("traceparent".to_owned(), traceparent.to_owned())]);
    let state = tracestate.filter(|state| state.len() <= TRACESTATE_BYTES_MAX);
    carrier.extend(state.map(|state| ("tracestate".to_owned(), state.to_owned())));
    let context = TraceContextPropagator::new().extract(&carrier);
    Some(context.span().span_context().clone()).filter(SpanContext::is_valid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_trace_id_is_taken() {
        let id = "0123456789abcdef0123456789abcdef";
        let of = |version: &str, id: &str, rest: &str| {
            span_context(&format!("{version}-{id}-00aa00aa00aa00aa-01{rest}"), None)
                .map(|parent| parent.trace_id().to_string())
        };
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
}
