//! Every bound of the system (I-40): a value that something may not exceed, with its unit, and what it costs to allow
//! it. A bound that an operator may change has a key in [`crate::keys`], whose default is the value here.
//!
//! A limit that apply or extraction enforces is defined in `waggle_domain` and only listed here. Code that enforces any
//! other limit imports it from this module.

use std::time::Duration;

use waggle_domain::graph::change::Change;
use waggle_domain::graph::link;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::command;
use waggle_domain::state::import::check;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// What the number of a bound counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Bytes,
    Count,
    Tokens,
    PerMinute,
    Millis,
}

/// One row of the reference page.
#[derive(Clone, Copy, Debug)]
pub struct Bound {
    pub name: &'static str,
    pub unit: Unit,
    pub value: u64,
    pub doc: &'static str,
    /// What is spent when the bound is reached.
    pub cost: &'static str,
}

macro_rules! bounds {
    ($($(#[doc = $doc:literal])+ $unit:ident $name:ident = $value:expr, costs $cost:literal;)*) => {
        $(
            $(#[doc = $doc])+
            #[doc = ""]
            #[doc = concat!("Costs: ", $cost, ".")]
            pub const $name: bounds!(@type $unit) = $value;
        )*

        /// All of them, in the order of this file.
        pub const ALL: &[Bound] = &[$(Bound {
            name: stringify!($name),
            unit: Unit::$unit,
            value: bounds!(@number $unit $name),
            doc: concat!($($doc),+),
            cost: $cost,
        }),*];
    };
    (@type Millis) => { Duration };
    (@type $other:ident) => { usize };
    (@number Millis $name:ident) => { $name.as_millis() as u64 };
    (@number $other:ident $name:ident) => { $name as u64 };
}

bounds! {
    // What one request may bring.
    /// Body of a request, counted while it is read.
    Bytes BODY_BYTES_MAX = 4 * MIB, costs "that many bytes for each call in flight";
    /// Body of a hand-off, a whole transcript at once.
    Bytes HANDOFF_BYTES_MAX = 16 * MIB, costs "twice that many bytes for each hand-off in flight";
    /// Messages of a hand-off.
    Count HANDOFF_MESSAGES_MAX = waggle_domain::state::handoff::MESSAGES_MAX, costs "about 200 bytes each while the hand-off runs, besides their texts";
    /// A user or assistant message, or a text to decompose.
    Bytes MESSAGE_BYTES_MAX = check::TURN_BYTES_MAX, costs "one log entry of this size, kept by every replica";
    /// Content of a memory.
    Bytes CONTENT_BYTES_MAX = check::CONTENT_BYTES_MAX, costs "one row of this size for each version";
    /// Label of a memory.
    Bytes LABEL_BYTES_MAX = check::LABEL_BYTES_MAX, costs "a part of each row and of each hit";
    /// A query.
    Bytes QUERY_BYTES_MAX = 8 * KIB, costs "encoder time, which grows with the word count";
    /// Wordings of one search, with its query.
    Count QUERIES_MAX = 5, costs "an embedding each, and a ranking for each separate question";
    /// Context given with a query or a memory.
    Bytes CONTEXT_BYTES_MAX = 8 * KIB, costs "a part of each row";
    /// The prompt that a memory came from.
    Bytes SOURCE_PROMPT_BYTES_MAX = 8 * KIB, costs "a part of each row";
    /// Note of a resolution.
    Bytes NOTE_BYTES_MAX = 4 * KIB, costs "a part of the row of a conflict";
    /// Metadata of a memory, as JSON.
    Bytes METADATA_BYTES_MAX = 16 * KIB, costs "a part of each row";
    /// Nesting of metadata.
    Count METADATA_DEPTH_MAX = 4, costs "stack space during parsing";
    /// Project, agent or session: each of them.
    Bytes SCOPE_PART_BYTES_MAX = 256, costs "a part of each index row of a scope";
    /// One tag.
    Bytes TAG_BYTES_MAX = 64, costs "a part of each row";
    /// Tags of a memory.
    Count TAGS_MAX = 32, costs "2 KiB of a row";
    /// Display name of a tenant or a key.
    Bytes NAME_BYTES_MAX = 200, costs "a part of one row of the meta shard";
    /// A request id of a client.
    Bytes REQUEST_ID_BYTES_MAX = 128, costs "a part of one deduplication row per write, for a day";
    /// How long the result of a request ID is retained.
    Millis REQUEST_ID_KEPT = Duration::from_secs(24 * 3600), costs "one row of about 200 bytes per write in this period";

    // What one memory may grow to.
    /// Aliases of a memory.
    Count ALIASES_MAX = Memory::ALIASES_MAX, costs "up to 50 KiB of a row";
    /// Pieces of evidence kept for a memory.
    Count EVIDENCE_MAX = Memory::EVIDENCE_KEPT_MAX as usize, costs "about 150 bytes each";
    /// Versions kept of a memory.
    Count VERSIONS_MAX = Memory::VERSIONS_KEPT_MAX as usize, costs "one row each";
    /// Links of a memory.
    Count LINKS_PER_MEMORY_MAX = Memory::LINKS_MAX as usize, costs "two index rows each";
    /// Entries in a tenant's change feed; beyond this, the oldest are dropped.
    Count CHANGES_KEPT_MAX = Change::KEPT_MAX as usize, costs "one row of about 150 bytes each";
    /// Rows that one step of erasing a session, a project or a tenant touches.
    Count CLEAR_ROWS_PER_STEP = 1_000, costs "a fraction of a second on each replica";
    /// Memories extracted from one turn; beyond this, the turn is stored with a warning.
    Count EXTRACTED_PER_TURN_MAX = command::DRAFTS_PER_TURN_MAX, costs "one command that writes them all";
    /// Pieces that one text is decomposed into.
    Count PIECES_MAX = command::PIECES_MAX, costs "one command that writes them all";
    /// Links created by one call.
    Count LINKS_PER_CALL_MAX = link::PER_CALL_MAX, costs "one command that writes them all";

    // What one answer may bring.
    /// Memories in a query response.
    Count NODES_MAX = 200, costs "reads of that many rows";
    /// Turns that a replay adds on each side of a turn.
    Count AROUND_MAX = 100, costs "reads of twice that many turns";
    /// Entries of a list.
    Count LIST_MAX = 200, costs "reads of that many rows";
    /// Graph traversal depth.
    Count DEPTH_MAX = 5, costs "reads that grow with the links at each step";
    /// Depth to which recall expands its hits.
    Count EXPAND_DEPTH_MAX = 2, costs "reads that grow with the links at each step";
    /// Ids in one call.
    Count IDS_PER_CALL_MAX = 50, costs "that many reads";
    /// Smallest token budget.
    Tokens TOKEN_BUDGET_MIN = 200, costs "nothing";
    /// Default token budget.
    Tokens TOKEN_BUDGET_DEFAULT = 2_000, costs "8 KiB of response";
    /// Default token budget of a search with other wordings, at the endpoint for agents.
    Tokens TOKEN_BUDGET_REWORDED = 1_000, costs "4 KiB of response";
    /// Largest token budget.
    Tokens TOKEN_BUDGET_MAX = 20_000, costs "80 KiB of response";
    /// A cursor, as text.
    Bytes CURSOR_BYTES_MAX = 2 * KIB, costs "nothing: cursors are not stored";
    /// How long a cursor can be used.
    Millis CURSOR_AGE_MAX = Duration::from_secs(15 * 60), costs "nothing: cursors are not stored";

    // What one key may do.
    /// Reads of one key in a minute.
    PerMinute READS_PER_MINUTE = 6_000, costs "CPU time on the gateway and the leader";
    /// Writes of one key in a minute.
    PerMinute WRITES_PER_MINUTE = 3_000, costs "log space and encoder time";
    /// Concurrent calls per key.
    Count CONCURRENT_CALLS_MAX = 64, costs "up to one body each";
    /// Default call timeout.
    Millis CALL_TIME_DEFAULT = Duration::from_secs(30), costs "one concurrency permit";
    /// Maximum call timeout; clients time out at 60 s.
    Millis CALL_TIME_MAX = Duration::from_secs(50), costs "one concurrency permit";

    // Exports and imports.
    /// A file that is uploaded for an import.
    Bytes UPLOAD_BYTES_MAX = 512 * MIB, costs "that many bytes on the gateway's disk for each upload";
    /// How long an upload is kept.
    Millis UPLOAD_AGE_MAX = Duration::from_secs(3600), costs "its bytes on the gateway's disk";
    /// Pending uploads per tenant.
    Count UPLOADS_PER_TENANT_MAX = 4, costs "up to 512 MiB of disk each";
    /// Bytes of all uploads of a gateway, and of those that a node keeps for all gateways.
    Bytes UPLOADS_BYTES_MAX = 4 * 1024 * MIB, costs "that many bytes on the disk of each gateway and node";
    /// How long the link of an export can be used.
    Millis EXPORT_LINK_AGE_MAX = Duration::from_secs(15 * 60), costs "nothing: exports are generated on download";
    /// Concurrent exports and imports per gateway.
    Count TRANSFERS_MAX = 8, costs "a thread and a few MiB each";
    /// Concurrent exports and imports per tenant.
    Count TRANSFERS_PER_TENANT_MAX = 4, costs "the same; the rest is left for other tenants";
    /// Time without progress after which an upload or a download ends.
    Millis TRANSFER_STALL_MAX = Duration::from_secs(60), costs "one of the tenant's transfers";
    /// Export and import timeout.
    Millis TRANSFER_TIME_MAX = Duration::from_secs(600), costs "a table snapshot on a node, which retains replaced rows";

    // What a gateway keeps.
    /// How long a gateway caches a key, and so the maximum delay of a revocation.
    Millis KEY_CACHE_AGE_MAX = Duration::from_secs(4), costs "one call to the meta shard per key in this time";
    /// Keys cached by a gateway.
    Count KEYS_CACHED_MAX = 100_000, costs "about 500 bytes each";
    /// Client connections per gateway.
    Count CONNECTIONS_MAX = 4_096, costs "about 20 KiB each";

    // Between processes of the cluster.
    /// Pending TLS handshakes per cluster listener.
    Count HANDSHAKES_MAX = 256, costs "about 20 KiB each";
    /// TLS handshake timeout.
    Millis HANDSHAKE_TIME_MAX = Duration::from_secs(10), costs "one handshake permit";
    /// Connect timeout between processes, including the handshake.
    Millis CONNECT_TIME_MAX = Duration::from_secs(5), costs "the delay of a call to an unreachable machine";

    // What a node keeps.

    /// How long a write waits for its embedding before deferring it.
    Millis ENCODER_DEFERRAL_BUDGET = Duration::from_millis(50), costs "that much write latency";
    /// Texts that wait for the encoder.
    Count ENCODER_QUEUE_MAX = 4_096, costs "the texts, up to 64 KiB each; overflow is encoded later";
    /// Proposals in flight per shard.
    Count PROPOSALS_IN_FLIGHT_MAX = 4_096, costs "their entries; further proposals are rejected as overload";
    /// Bytes of those proposals.
    Bytes PROPOSAL_BYTES_IN_FLIGHT_MAX = 32 * MIB, costs "that many bytes for each shard that the node leads";
    /// One command, which is one entry of the log.
    Bytes ENTRY_BYTES_MAX = 16 * MIB, costs "one message between nodes, and one write to disk";
    /// A message between two processes of a cluster.
    Bytes RPC_BYTES_MAX = 32 * MIB, costs "that many bytes for each call in flight";
    /// Valid keys of one tenant, including invitations.
    Count KEYS_PER_TENANT_MAX = 50_000, costs "one row of the meta shard each";
    /// Tenants of a cluster.
    Count TENANTS_MAX = 200_000, costs "one row of the meta shard each";

    // Shutdown.
    /// Grace period for calls in flight at shutdown.
    Millis DRAIN_TIME_MAX = Duration::from_secs(20), costs "that much delay at shutdown";
}

/// The turns of one call that stores them verbatim.
pub const TRANSCRIPT_BATCH_BYTES_MAX: usize = 8 * MIB;
/// The events of one page of the audit log.
pub const AUDIT_PAGE_MAX: usize = 1_000;
/// The user's words that an agent quotes in `request`.
pub const QUOTE_BYTES_MAX: usize = 4_096;

/// Bounds that an operator may change, proven to fit together. Part of [`crate::GatewayConfig`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallLimits {
    pub(crate) body_bytes_max: usize,
    pub(crate) reads_per_minute: u32,
    pub(crate) writes_per_minute: u32,
    pub(crate) concurrent_calls_max: u32,
    pub(crate) call_time_default: Duration,
    pub(crate) call_time_max: Duration,
}

impl CallLimits {
    /// The values of this file.
    pub fn standard() -> Self {
        Self {
            body_bytes_max: BODY_BYTES_MAX,
            reads_per_minute: narrow(READS_PER_MINUTE),
            writes_per_minute: narrow(WRITES_PER_MINUTE),
            concurrent_calls_max: narrow(CONCURRENT_CALLS_MAX),
            call_time_default: CALL_TIME_DEFAULT,
            call_time_max: CALL_TIME_MAX,
        }
    }

    pub fn body_bytes_max(&self) -> usize {
        self.body_bytes_max
    }

    pub fn reads_per_minute(&self) -> u32 {
        self.reads_per_minute
    }

    pub fn writes_per_minute(&self) -> u32 {
        self.writes_per_minute
    }

    pub fn concurrent_calls_max(&self) -> u32 {
        self.concurrent_calls_max
    }

    pub fn call_time_default(&self) -> Duration {
        self.call_time_default
    }

    pub fn call_time_max(&self) -> Duration {
        self.call_time_max
    }
}

fn narrow(value: usize) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

// Relations that the rest of the code relies on, checked where a wrong number can still be corrected.
const _: () = {
    assert!(CONTENT_BYTES_MAX < MESSAGE_BYTES_MAX && MESSAGE_BYTES_MAX < BODY_BYTES_MAX);
    // A turn is two messages, and one entry holds it with what is extracted from it.
    assert!(2 * MESSAGE_BYTES_MAX < ENTRY_BYTES_MAX && ENTRY_BYTES_MAX < PROPOSAL_BYTES_IN_FLIGHT_MAX);
    assert!(BODY_BYTES_MAX < RPC_BYTES_MAX && ENTRY_BYTES_MAX < RPC_BYTES_MAX);
    // A hand-off travels to its node in one message, with about twenty bytes for each of its messages.
    assert!(HANDOFF_BYTES_MAX + 64 * HANDOFF_MESSAGES_MAX < RPC_BYTES_MAX);
    assert!(TOKEN_BUDGET_MIN < TOKEN_BUDGET_DEFAULT && TOKEN_BUDGET_DEFAULT < TOKEN_BUDGET_MAX);
    assert!(CALL_TIME_DEFAULT.as_millis() <= CALL_TIME_MAX.as_millis());
    // A revocation must be felt within five seconds.
    assert!(KEY_CACHE_AGE_MAX.as_millis() < 5_000);
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bound_has_a_name_a_reason_and_a_cost() {
        for bound in ALL {
            assert!(bound.value > 0, "{}", bound.name);
            assert!(bound.doc.trim().len() > 5, "{}", bound.name);
            assert!(!bound.cost.is_empty(), "{}", bound.name);
        }
    }
}
