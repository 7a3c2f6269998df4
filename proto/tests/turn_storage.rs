//! Compressed turns through the log format and apply.

#![allow(clippy::unwrap_used, reason = "a test")]

use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{PairId, Principal, TenantId, TurnId};
use waggle_domain::base::kind::{Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::graph::transcript::storage::{Body, ChangeTurns, TranscriptRow, TurnChange};
use waggle_domain::query::invariant;
use waggle_domain::state::command::{Command, Entry, NewTurn, Remember, ShardCommand, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::Row;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::log::{RowKind, decode_entry, decode_row, encode_entry, encode_row};

const ID: TurnId = TurnId::from_bytes([1; 16]);

fn tenant() -> TenantId {
    "acme".parse().unwrap()
}

fn body(text: &str) -> Body {
    Body {
        frame: waggle_compress::compress(text.as_bytes()).unwrap(),
        text: text.to_owned(),
    }
}

/// Applies a command as a replica would: from the bytes of its entry.
fn run(shard: &mut Model, at: i64, command: Command) {
    let entry = Entry {
        stamp: Stamp {
            wall: Millis(at),
            logical: 0,
        },
        principal: Principal("system".to_owned()),
        request: None,
        command,
    };
    let decoded = decode_entry(&encode_entry(&entry)).unwrap();
    assert_eq!(decoded, entry);
    assert!(!matches!(apply(shard, &decoded).outcome, Outcome::Rejected(_)));
    assert_eq!(invariant::check(shard.rows()), Vec::new());
    for (_, row) in shard.rows() {
        assert_eq!(decode_row(RowKind::of(row), &encode_row(row)).as_ref(), Ok(row));
    }
}

fn change(shard: &mut Model, at: i64, change: TurnChange) {
    let tenant = tenant();
    run(
        shard,
        at,
        TenantCommand::ChangeTurns(Box::new(ChangeTurns { tenant, change })).into(),
    );
}

fn text_of(shard: &Model) -> Option<String> {
    TenantRows::new(shard, &tenant()).turn(ID).map(|turn| turn.text)
}

#[test]
fn apply_checks_frames_and_deadlines_and_a_prune_leaves_no_copy() {
    let text = "The launch is on Tuesday. ".repeat(40);
    let mut shard = Model::default();
    let remember = Remember {
        tenant: tenant(),
        scope: Scope::default(),
        namespace: "default".to_owned(),
        origin: Origin::Manual,
        pair: PairId::from_bytes([2; 16]),
        turns: vec![NewTurn {
            id: ID,
            role: Role::User,
            text: text.clone(),
            observed_at: Millis(1_000),
            vector: VectorDraft::None,
        }],
        memories: Vec::new(),
        links: Vec::new(),
    };
    run(&mut shard, 1_000, TenantCommand::Remember(Box::new(remember)).into());
    run(
        &mut shard,
        1_001,
        ShardCommand::ActivateFormat(FormatVersion::SECOND).into(),
    );
    for frame_of in ["another text", text.as_str()] {
        change(
            &mut shard,
            1_002,
            TurnChange::Compress(vec![(ID, Some(body(frame_of)))]),
        );
        assert_eq!(text_of(&shard).as_ref(), Some(&text));
    }
    assert!(
        shard
            .rows()
            .any(|(_, row)| matches!(row, Row::Turn(turn) if turn.text.is_empty()))
    );

    let mut policy = Policy {
        version: 1,
        ..Policy::default()
    };
    for name in [
        "transcripts",
        "transcripts.default_ttl_secs",
        "transcripts.archive_grace_secs",
    ] {
        policy.set(name, Pattern::document(), Some(1));
    }
    run(&mut shard, 1_003, ShardCommand::SetClusterPolicy(policy).into());
    let archived_at = |shard: &Model| TenantRows::new(shard, &tenant()).turn_info(ID).unwrap().archived_at;
    change(&mut shard, 2_000, TurnChange::Archive(vec![ID]));
    assert_eq!(archived_at(&shard), None);
    change(&mut shard, 2_001, TurnChange::Archive(vec![ID]));
    assert_eq!(archived_at(&shard), Some(Millis(2_001)));
    change(&mut shard, 3_001, TurnChange::Prune(vec![ID]));
    assert!(text_of(&shard).is_some());
    change(&mut shard, 3_002, TurnChange::Prune(vec![ID]));
    assert!(!format!("{shard:?}").contains("Tuesday"));
    assert!(!shard.rows().any(|(_, row)| matches!(row, Row::Transcript(_))));
}

#[test]
fn a_stored_body_that_is_corrupt_or_larger_than_it_claims_is_refused() {
    let mut flipped = body("we chose Postgres");
    *flipped.frame.last_mut().unwrap() ^= 1;
    let bomb = Body {
        text: "a".repeat(1_024),
        ..body(&"a".repeat(4 << 20))
    };
    for body in [flipped, bomb] {
        let bytes = encode_row(&Row::Transcript(Box::new(TranscriptRow::Body(body))));
        assert!(decode_row(RowKind::Transcript, &bytes).is_err());
    }
}
