//! The paths of `waggle-memory` 0.1, for programs that were written against them. The items are now defined in
//! `waggle-domain`, `waggle-language` and `waggle-recall`. The `waggle` binary does not link this crate.

pub mod apply {
    pub use waggle_domain::apply::apply;

    pub mod restore {
        pub use waggle_domain::apply::restore::{
            Replayed, Sweep, erasures, is_backed_up, is_revocation, load, replay, sweep,
        };
    }
}

pub mod approval {
    pub use waggle_domain::governance::approval::{Approval, Approvals, Decide, HOLD, SECTION, Status};
    pub use waggle_domain::query::approvals::{contents, operation_of, texts};
}

pub mod audit {
    pub use waggle_domain::governance::audit::{
        Activity, Audit, AuditRow, BATCH_EVENTS_MAX, CLUSTER_TENANT, Chain, Event, Hash, Head, PRUNE_EVENTS_MAX,
        PRUNED, RESOURCE_IDS_MAX, RETENTION_DAYS_MAX, Signature, Step,
    };
    pub use waggle_domain::query::audit_log::Log;
}

pub mod change {
    pub use waggle_domain::graph::change::{Change, ChangeKind};
}

pub mod chronology {
    pub use waggle_domain::graph::chronology::last_asserted;
}

pub mod clear {
    pub use waggle_domain::state::clear::{Clear, ClearPhase, ClearPoint, ClearTarget, Cleared};
}

pub mod command {
    pub use waggle_domain::state::command::{
        AttachVectors, Canonicalize, Command, DedupReason, Entry, JoinNode, LateVector, NewEvidence, NewLink,
        NewMemory, NewSpan, NewTurn, NoteUse, Remember, RememberLinked, Request, RequeueVectors, ResolveConflict,
        SimilarMemory, StoreLink, UpdateLink, UpdateMemory,
    };
}

pub mod curation {
    pub use waggle_domain::state::curation::{
        Curate, CuratedLink, NOTE, OPERATIONS_MAX, TAG, UndoCuration, is_curated, is_extracted, is_only_curated,
    };
}

pub mod deleted {
    pub use waggle_language::deleted::{deleted_spans, generations, is_deleted, unused_id};
}

pub mod encoding {
    pub use waggle_domain::base::encoding::{Decoder, LineEndings, NotText, decode};
}

pub mod erasure {
    pub use waggle_domain::governance::erasure::{Erasure, Step, Target};

    pub mod expiry {
        pub use waggle_domain::query::erasure::expiry::{Plan, plan};
    }

    pub mod literal {
        pub use waggle_domain::governance::erasure::literal::{Literal, composed, matches_any_form};
    }

    pub mod residue {}

    pub mod retention {
        pub use waggle_domain::governance::erasure::retention::{Retention, Run, RunStatus, Spared};
        pub use waggle_domain::query::erasure::retention::check_range;
    }

    pub mod select {
        pub use waggle_domain::query::erasure::select::{Cursor, Matcher, Selector, memory_with_turns};
    }
}

pub mod export {
    pub use waggle_domain::query::export::{Export, ExportKinds, ExportScope, memory_record};
}

pub mod extract {
    pub use waggle_domain::state::command::{DRAFTS_PER_TURN_MAX, PIECES_MAX};
    pub use waggle_language::extract::{
        Draft, DraftLink, ExtractInput, Extraction, RULES_VERSION, Speaker, TooManyPieces, decompose, extract,
        first_words, mask_own_output, unextracted_sentences,
    };

    pub mod secrets {
        pub use waggle_language::extract::secrets::{
            Secret, SecretKind, find_secrets, is_mark, is_named_secret, masked,
        };
    }
}

pub mod federation {
    pub use waggle_domain::federation::{
        Action, Attributes, BATCH_RECORDS_MAX, Batch, Checkpoint, Coverage, Federate, FederationKey, Peer, PeerState,
        PeerView, Pulled, QUARANTINE_MAX, Quarantined, Reach, Record, RecordKey, Refusal, Revision, RevisionId, Rules,
        Share, Sharing, Shipped, Sites, Terms, Validity, Value, check_site_name, site_of,
    };
    pub use waggle_domain::query::federation::admission::check;
    pub use waggle_domain::state::federation_rows::{FederationRow, FeedState};

    pub mod feed {
        pub use waggle_domain::query::federation::feed::{
            BACKLOG_MAX, Backlog, Outbound, Summary, digest, has_local_aliases,
        };
    }
}

pub mod format {
    pub use waggle_domain::base::format::{FormatRange, FormatVersion};
    pub use waggle_domain::state::min_format::upgrade_required;
}

pub mod guards {
    pub use waggle_domain::state::guards::{Approval, Audit, Guards, Permission, Quota, Redaction, Stored};
}

pub mod handle {
    pub use waggle_domain::base::handle::Handle;
}

pub mod handoff {
    pub use waggle_domain::graph::transcript::Message;
    pub use waggle_domain::state::handoff::{
        BLOCK_GAP, Boundary, Joined, LogicalTurn, MESSAGE_BYTES_MAX, MESSAGE_ID_BYTES_MAX, MESSAGES_MAX, Named,
        NewMessage, RememberMessages, StoreMessages, Windows, content_of, identity_of, windows,
    };
}

pub use waggle_domain::base::id;

pub mod import {
    pub use waggle_domain::state::import::{
        ConflictReason, Counted, ImportConflict, ImportRecords, ImportStrategy, Imported, RecordKind, overwrites_newer,
    };

    pub mod check {
        pub use waggle_domain::state::import::check::{
            CONTENT_BYTES_MAX, LABEL_BYTES_MAX, METADATA_BYTES_MAX, NOTE_BYTES_MAX, PRINCIPAL_BYTES_MAX,
            SHARED_TERMS_MAX, TAG_BYTES_MAX, TAGS_MAX, TURN_BYTES_MAX, check,
        };
    }

    pub mod erased {
        pub use waggle_domain::query::erased::{Erased, without_erased};
    }

    pub mod prepare {
        pub use waggle_domain::state::import::prepare::Preparation;
    }

    pub mod undelete {
        pub use waggle_domain::query::undelete::Undelete;
    }
}

pub mod invariant {
    pub use waggle_domain::query::invariant::{Violation, check};
}

pub use waggle_domain::base::kind;

pub mod link {
    pub use waggle_domain::graph::link::{Link, PER_CALL_MAX, Resolution};
}

pub mod memory {
    pub use waggle_domain::graph::memory::{
        Alias, ChangeReason, Erased, Evidence, Memory, State, Tombstone, TurnSpan, Usage, Vector, VectorDraft, Version,
    };
}

pub mod meta {
    pub use waggle_domain::cluster::meta::{
        ApiKey, ClusterId, JoinToken, KeyId, KeyScopes, NodeId, NodeInfo, NodeState, Placement, Replica, ReplicaState,
        ShardId, ShardPlacement, Slot, Tenant,
    };
}

pub mod moving {
    pub use waggle_domain::cluster::unit::{MoveId, Unit};
    pub use waggle_domain::state::moving::{
        Access, Chunk, Consequence, Gate, Misstep, MoveStep, MovedRow, Moving, Phase, Progress, Step, missing_units,
    };
}

pub mod outcome {
    pub use waggle_domain::state::outcome::{
        Applied, Canonicalized, Effects, Outcome, Rejection, Remembered, StoredMemory,
    };
}

pub mod passage {
    pub use waggle_language::passage::PassageFinder;
}

pub mod permissions {
    pub use waggle_domain::governance::permissions::{Permissions, Right};
}

pub mod placement {
    pub use waggle_domain::cluster::placement::{
        Health, Leading, Membership, Refused, Step, check, check_takers, next, outlook, preferred_leaders, rebalance,
        step, wanted_replicas, with_memberships, with_node_state, with_replication,
    };

    pub mod growth {
        pub use waggle_domain::cluster::placement::growth::{SHARDS_MAX, data_shards, grow, is_founder, slots_to_move};
    }

    pub mod moves {
        pub use waggle_domain::cluster::placement::moves::{
            ACTIVE_MAX, Evidence, Measured, Move, MoveState, PINS_MAX, abort, commit, finish, start, with_measured,
        };
    }

    pub mod upgrade {
        pub use waggle_domain::cluster::placement::upgrade::{finalize, target};
    }
}

pub mod policy {
    pub use waggle_domain::governance::policy::{Pattern, Policies, Policy};
}

pub mod quota {
    pub use waggle_domain::governance::quota::{Charge, Resource, Subject, UNLIMITED, settings};
    pub use waggle_domain::query::usage::subjects;
}

pub mod rank {
    pub use fuse::{
        Candidate, Fused, Lane, LaneBounds, Parts, fuse, matches, nothing_matches, order, strength_of_spread,
    };
    pub use waggle_recall::rank::Tuning;

    pub mod durability {
        pub use waggle_recall::rank::durability::{MODEL, cosine, durability};
    }

    pub mod fuse;

    pub mod score {
        pub use waggle_recall::rank::score::{Signals, Similarity, score};
    }

    pub mod tuning {
        pub use waggle_recall::rank::tuning::Tuning;
    }

    pub mod values {
        pub use waggle_language::values::{Value, ValueKind, values};
    }
}

pub mod read {
    pub use waggle_language::read::{
        Gate, PairOutcome, StatementInput, blocking_gates, compare, kinds_may_merge, read_legacy_statement,
        read_statement,
    };
}

pub mod recheck {
    pub use waggle_domain::state::command::SplitAlias;
    pub use waggle_language::recheck::{Finding, Recheck};
}

pub mod record {
    pub use waggle_domain::graph::record::{MemoryRecord, Record, Redirect};
}

pub mod redaction {
    pub use waggle_domain::governance::redaction::{
        Action, COMPILED_BYTES_MAX, Definition, NAME_BYTES_MAX, SECTION, parse,
    };
}

pub mod repeats {
    pub use waggle_language::repeats::Lookup;
}

pub mod scope {
    pub use waggle_domain::base::scope::{Scope, name_key, namespace_of};
}

pub mod search_words {
    pub use waggle_language::search_words::{IRREGULAR, STOP};
}

pub mod statement {
    pub use waggle_domain::base::statement::{Claim, Fingerprint, StatedEnd, Statement};
}

pub mod tables {
    pub use waggle_domain::base::id::Item;
    pub use waggle_domain::state::tables::{Area, Form, Key, ReadTables, RequestRow, Row, ShardKey, Tables, TenantKey};

    pub mod model {
        pub use waggle_domain::state::tables::model::Model;
    }

    pub mod overlay {
        pub use waggle_domain::state::tables::overlay::Overlay;
    }

    pub mod typed {
        pub use waggle_domain::state::tables::typed::{
            Restricted, TenantRows, access, api_key, cluster_policy, format, gate, join_token, last_stamp, placement,
            policies, sites, tenant_info, tenant_policy,
        };
    }
}

pub mod time {
    pub use waggle_domain::base::time::{Millis, Stamp};
}

pub mod time_words {
    pub use waggle_language::time_words::{TimeIntent, TimeOrder, interpret};
}

pub mod topics {
    pub use waggle_language::content_words::{WORDS_MAX, words_of};
    pub use waggle_recall::topics::{Group, Tie, communities, groups};
}

pub mod transcript {
    pub use waggle_domain::graph::transcript::{Agent, Counters, Project, Session, TenantState, Turn, span_of};

    pub mod settings {
        pub use waggle_domain::graph::transcript::settings::{
            AGE_EXPIRED, ALL, CAP, CAP_MIN, GRACE, REFLECTION_DEPTH, SECTION, SWEEP_BYTES, SWEEP_INTERVAL, SWEEP_ROWS,
            Setting, TTL,
        };
    }

    pub mod storage {
        pub use waggle_domain::graph::transcript::storage::{
            Body, COMPRESS_BYTES_MIN, ChangeTurns, Codec, Queue, Queued, Totals, TranscriptKey, TranscriptRow,
            TurnChange, TurnInfo, TurnLink,
        };
        pub use waggle_domain::query::turns::{decompressed_bytes, has_expired};
    }
}
