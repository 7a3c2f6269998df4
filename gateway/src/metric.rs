//! Names and help texts of what the gateway counts. Labels come from closed sets, never from a tenant or a text.

use std::sync::atomic::{AtomicU32, Ordering};

use metrics::{describe_counter, describe_gauge, describe_histogram};

pub(crate) fn describe() {
    describe_counter!(
        "waggle_gateway_requests_total",
        "Completed requests, by surface, operation and code. Failed tool calls count as 200."
    );
    describe_histogram!(
        "waggle_gateway_request_duration_seconds",
        "Request latency, by surface and operation."
    );
    describe_histogram!(
        "waggle_gateway_call_duration_seconds",
        "Latency of calls, by tool or operation."
    );
    describe_counter!(
        "waggle_gateway_calls_total",
        "Calls over MCP and REST, by surface, operation and outcome; unknown if the key could not be verified."
    );
    describe_gauge!(
        "waggle_condition",
        "How many conditions of each name `waggle status` reports. A scrape waits up to 1 s for the nodes."
    );
    describe_gauge!(
        "waggle_cause",
        "1 for each condition that is no consequence of another, with its present severity and its node."
    );
    describe_gauge!("waggle_gateway_inflight_requests", "Requests in flight.");
    describe_counter!(
        "waggle_gateway_rejected_requests_total",
        "Requests refused before they ran, by reason."
    );
    describe_counter!(
        "waggle_gateway_uses_dropped_total",
        "Memory accesses that were not recorded because the queue was full."
    );
    describe_counter!(
        "waggle_gateway_audit_dropped_total",
        "Calls left out of the audit log because its queue was full."
    );
    describe_counter!(
        "waggle_gateway_hook_runs_total",
        "Runs of pre-store hooks, by hook and outcome: allow, modify, deny or failed."
    );
    describe_histogram!(
        "waggle_gateway_hook_duration_seconds",
        "Latency of a pre-store hook, by hook."
    );
    describe_counter!(
        "waggle_gateway_hook_loads_total",
        "Loads of the hooks file, by outcome: loaded or refused."
    );
    describe_counter!("waggle_gateway_response_bytes_total", "Bytes of tool responses.");
    describe_counter!(
        "waggle_mcp_protocol_requests_total",
        "MCP requests by protocol version."
    );
    describe_counter!(
        "waggle_connections_displaced_total",
        "Connections that a full listener closed to make room, by listener and whether they had shown a credential."
    );
    describe_counter!("waggle_mcp_tool_calls_total", "Tool calls by tool and outcome.");
    describe_gauge!("waggle_mcp_tools_list_bytes", "Size of the whole tool list, by path.");
    describe_counter!(
        "waggle_call_panics_total",
        "Calls that a panic ended with internal_error."
    );
    describe_counter!("waggle_empty_results_total", "Responses without a memory, by reason.");
    describe_counter!(
        "waggle_auth_attempts_total",
        "Credentials checked, by method, outcome and reason."
    );
    describe_counter!(
        "waggle_auth_jwks_fetches_total",
        "Fetches of the identity provider's signing keys, by outcome: ok or error."
    );
    describe_counter!(
        "waggle_auth_provider_requests_total",
        "Sign-ins and checks at the identity provider, by outcome: ok, refused or error."
    );
    describe_gauge!(
        "waggle_auth_key_cache_age_seconds",
        "Age of the key row that answered the last credential check."
    );
}

pub(crate) fn count_response_bytes(bytes: usize) {
    metrics::counter!("waggle_gateway_response_bytes_total").increment(bytes as u64);
}

/// Requests that are being answered by this process.
static IN_FLIGHT: AtomicU32 = AtomicU32::new(0);

/// Counts a request while it lives.
pub(crate) struct InFlight(());

impl InFlight {
    pub(crate) fn enter() -> Self {
        IN_FLIGHT.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        IN_FLIGHT.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Sets what is only known when somebody asks.
pub(crate) fn set_gauges() {
    metrics::gauge!("waggle_gateway_inflight_requests").set(f64::from(IN_FLIGHT.load(Ordering::Relaxed)));
}
