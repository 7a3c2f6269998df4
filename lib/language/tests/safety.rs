//! Different statements never merge, only affirmed changes close a memory, and past mistakes can be undone.

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use waggle_domain::apply::apply;
use waggle_domain::base::id::{EvidenceId, MemoryId, PairId, Principal, TenantId};
use waggle_domain::base::kind::{Confidence, Kind, Origin};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::graph::memory::{Usage, VectorDraft};
use waggle_domain::graph::record::{MemoryRecord, Record, Redirect};
use waggle_domain::query::invariant;
use waggle_domain::state::command::{
    Canonicalize, Command, Entry, NewEvidence, NewMemory, Remember, ResolveConflict, ShardCommand, SplitAlias,
    TenantCommand,
};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::{ExtractInput, RULES_VERSION, extract};
use waggle_language::read::{StatementInput, blocking_gates, read_legacy_statement, read_statement};
use waggle_language::recheck::{Finding, Recheck};
use waggle_language::repeats::Lookup;

const START: Millis = Millis(1_802_217_600_000);
const AUTHOR: &str = "key:a";

fn input(content: &str) -> StatementInput<'_> {
    StatementInput {
        label: "label",
        content,
        kind: Kind::Fact,
        author: AUTHOR,
        observed_at: START,
    }
}

struct Shard {
    tables: Model,
    tenant: TenantId,
    now: Millis,
}

impl Shard {
    fn new() -> Self {
        Self {
            tables: Model::default(),
            tenant: "acme".parse().expect("a tenant id"),
            now: START,
        }
    }

    fn rows(&self) -> TenantRows<'_> {
        TenantRows::new(&self.tables, &self.tenant)
    }

    fn next_id(&self) -> [u8; 16] {
        i128::from(self.now.0).to_be_bytes()
    }

    fn run(&mut self, command: Command) -> Outcome {
        self.now = self.now.plus(1_000);
        let entry = Entry {
            stamp: Stamp {
                wall: self.now,
                logical: 0,
            },
            principal: Principal(AUTHOR.to_owned()),
            request: None,
            command,
        };
        let outcome = apply(&mut self.tables, &entry).outcome;
        let violations = invariant::check(self.tables.rows());
        assert!(violations.is_empty(), "{violations:?}");
        outcome
    }

    fn draft(&self, content: &str) -> NewMemory {
        NewMemory {
            id: MemoryId::from_bytes(self.next_id()),
            label: "label".to_owned(),
            content: content.to_owned(),
            kind: Kind::Fact,
            tags: Vec::new(),
            source_prompt: String::new(),
            metadata: String::new(),
            confidence: Confidence::Explicit,
            valid_from: None,
            default_valid_from: None,
            valid_to: None,
            due: None,
            statement: read_statement(&input(content)),
            rules_version: RULES_VERSION,
            evidence: NewEvidence {
                id: EvidenceId::from_bytes(self.next_id()),
                span: None,
                text: content.to_owned(),
                observed_at: None,
            },
            vector: VectorDraft::None,
            similar: None,
        }
    }

    fn store(&mut self, content: &str) -> MemoryId {
        let mut memory = self.draft(content);
        let lookup = Lookup {
            rows: self.rows(),
            project_key: "",
            author: AUTHOR,
            observed_at: START,
            now: self.now,
        };
        lookup.mark(&mut memory);
        self.remember(memory)
    }

    fn store_legacy(&mut self, content: &str) -> MemoryId {
        let memory = NewMemory {
            statement: read_legacy_statement(&input(content)),
            rules_version: 4,
            ..self.draft(content)
        };
        self.remember(memory)
    }

    fn remember(&mut self, memory: NewMemory) -> MemoryId {
        let command = Remember {
            tenant: self.tenant.clone(),
            scope: Scope::default(),
            namespace: "default".to_owned(),
            origin: Origin::Manual,
            pair: PairId::from_bytes(self.next_id()),
            turns: Vec::new(),
            memories: vec![memory],
            links: Vec::new(),
        };
        match self.run(TenantCommand::Remember(Box::new(command)).into()) {
            Outcome::Remembered(remembered) => remembered.memories[0].id,
            other => panic!("{other:?}"),
        }
    }

    fn is_closed(&self, id: MemoryId) -> bool {
        self.rows().memory(id).expect("stored").valid_to.is_some()
    }

    fn findings(&self) -> Vec<Finding> {
        let (rows, mut recheck) = (self.rows(), Recheck::default());
        for memory in rows.memories_after(None, 100) {
            recheck.add(Record::Memory(Box::new(MemoryRecord {
                evidence: rows.evidence(memory.id, 100),
                versions: rows.versions(memory.id, 100),
                usage: Usage::default(),
                memory,
            })));
        }
        for link in rows.links_after(None, 100) {
            recheck.add(Record::Link(Box::new(link)));
        }
        for (from, to) in rows.redirects_after(None, 100) {
            recheck.add(Record::Redirect(Redirect { from, to }));
        }
        recheck.findings()
    }
}

/// Checks both orders, with the first statement stored under the current and under the legacy rules.
fn assert_distinct(a: &str, b: &str) {
    assert!(!blocking_gates(&input(a), &input(b)).is_empty(), "{a} / {b}");
    for (first, second) in [(a, b), (b, a)] {
        for store in [Shard::store, Shard::store_legacy] {
            let mut shard = Shard::new();
            let id = store(&mut shard, first);
            assert_ne!(shard.store(second), id, "{first} / {second}");
            assert_eq!(shard.store(first), id, "repeat of {first}");
            assert!(shard.rows().memory(id).expect("stored").aliases.is_empty(), "{first}");
        }
    }
}

#[test]
fn different_statements_stay_separate() {
    for (a, b) in [
        ("Retry when status == 503", "Retry when status != 503"),
        ("Retry when status 503", "Retry when status != 503"),
        ("The build needs node > 20", "The build needs node >= 20"),
        ("The size is width * 2", "The size is width 2"),
        ("The total is (x + y) * z", "The total is (x + y * z)"),
        ("The range is [0, 5)", "The range is [0, 5]"),
        ("Then run cd ..", "Then run cd ."),
        ("We had 3 failures and 58 passes", "We had 58 failures and 3 passes"),
        ("The link carries 5 Mb", "The link carries 5 MB"),
        ("The code is 007", "The code is 7"),
        ("The field is userId", "The field is userID"),
        ("A few tests fail", "Few tests fail"),
        ("The patch is being reviewed", "The patch is reviewed"),
        ("Ada was born on 3 May 1990", "Ada was born on 3 May 1991"),
    ] {
        assert_distinct(a, b);
    }
}

#[test]
fn changing_an_operator_the_order_or_a_negation_never_merges() {
    const OPERATORS: [&str; 20] = [
        "==", "!=", "=", "===", "<", "<=", ">", ">=", ">>", "+", "+=", "-", "*", "**", "/", "&&", "|", "||", "=>", "≠",
    ];
    const OPERANDS: [&str; 6] = ["status", "limit", "503", "2.5", "x", "MAX_SIZE"];
    const FRAMES: [(&str, &str); 4] = [
        ("Retry when ", "Never retry when "),
        ("The hook runs if ", "The hook doesn't run if "),
        ("The guard is ", "The guard is not "),
        ("Check that ", "Check that !"),
    ];
    let cases = (
        prop::sample::subsequence(OPERATORS.to_vec(), 2),
        prop::sample::subsequence(OPERANDS.to_vec(), 2),
        prop::sample::select(FRAMES.to_vec()),
        prop::sample::select(vec![" ", ""]),
    );
    let config = ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(200)
    };
    let mut runner = TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &[17; 32]));
    let result = runner.run(&cases, |(operators, operands, (frame, negated), gap)| {
        let (operator, other, left, right) = (operators[0], operators[1], operands[0], operands[1]);
        let base = format!("{frame}{left}{gap}{operator}{gap}{right}");
        assert_distinct(&base, &format!("{frame}{left}{gap}{other}{gap}{right}"));
        assert_distinct(&base, &format!("{frame}{right}{gap}{operator}{gap}{left}"));
        assert_distinct(&base, &format!("{negated}{left}{gap}{operator}{gap}{right}"));
        assert_distinct(
            &format!("{frame}{left} exceeds {right}"),
            &format!("{frame}{right} exceeds {left}"),
        );
        Ok(())
    });
    result.expect("no merge");
}

#[test]
fn extraction_does_not_cut_a_sentence_at_an_operator() {
    let found = extract(&ExtractInput {
        message: "All responses must have status != 503.",
        author: AUTHOR,
        observed_at: START,
    });
    assert!(
        found.drafts.iter().any(|draft| draft.content.ends_with("!= 503")),
        "{found:?}"
    );
}

#[test]
fn a_harmless_rewording_merges_into_a_legacy_memory() {
    let mut shard = Shard::new();
    let id = shard.store_legacy("JWT tokens expire after 15 minutes");
    assert_eq!(shard.store("JWTs expire after fifteen minutes"), id);
    assert!(shard.findings().is_empty());
}

fn closes(first: &str, second: &str) -> bool {
    let mut shard = Shard::new();
    let id = shard.store(first);
    shard.store(second);
    shard.is_closed(id)
}

#[test]
fn only_an_affirmed_change_closes_a_memory() {
    for said in [
        "We haven't switched from Redis to Memcached",
        "We decided not to switch from Redis to Memcached",
        "Don't replace Redis with Memcached",
        "We never stopped using Redis",
        "We refused to stop using Redis",
        "We should switch from Redis to Memcached",
        "We tried to replace Redis with Memcached",
        "We almost switched from Redis to Memcached",
        "None of us switched from Redis to Memcached",
        "The other team replaced Redis with Memcached",
        "We are no longer switching from Redis to Memcached",
        "We stopped migrating from Redis to Memcached",
        "We decided to switch from Redis to Memcached next year",
        "We switched from Redis to Memcached and back",
        "We dropped Redis. Just kidding.",
    ] {
        assert!(!closes("We use Redis", said), "{said}");
    }
    assert!(!closes(
        "The office is in Berlin",
        "The office has not moved from Berlin to Munich"
    ));
    for said in [
        "We switched from Redis to Memcached",
        "We decided to replace Redis with Memcached",
        "We don't use Redis anymore",
    ] {
        assert!(closes("We use Redis", said), "{said}");
    }
}

#[test]
fn a_wrong_closing_is_found_and_stays_undone() {
    let denial = "We decided not to switch from MongoDB to PostgreSQL";
    let mut shard = Shard::new();
    let id = shard.store_legacy("We use MongoDB for logs");
    for said in [denial, "We use Jest", "We switched from Jest to Vitest"] {
        shard.store_legacy(said);
    }
    let findings = shard.findings();
    assert_eq!(findings.len(), 1, "{findings:?}");
    let command = ResolveConflict {
        tenant: shard.tenant.clone(),
        link: findings[0].link.expect("a closing"),
        winner: None,
        note: String::new(),
        valid_to: None,
    };
    shard.run(TenantCommand::ResolveConflict(command).into());
    let later = shard.store("We use MongoDB for sessions");
    shard.store(denial);
    assert!(!shard.is_closed(id) && !shard.is_closed(later));
    assert!(shard.findings().is_empty());
}

#[test]
fn a_wrong_merge_is_found_and_split_with_its_evidence() {
    let lost = "The build needs node >= 20";
    for stored_again in [false, true] {
        let mut shard = Shard::new();
        let id = shard.store_legacy("The build needs node > 20");
        assert_eq!(shard.store_legacy(lost), id);
        assert_eq!(shard.findings()[0].statement, lost);
        let again = stored_again.then(|| shard.store(lost));
        let new_id = MemoryId::from_bytes(shard.next_id());
        let command = SplitAlias::plan(shard.rows(), id, lost, new_id).expect("an alias");
        shard.run(ShardCommand::ActivateFormat(waggle_domain::base::format::FormatVersion::SECOND).into());
        shard.run(TenantCommand::SplitAlias(Box::new(command)).into());
        assert!(shard.findings().is_empty());
        assert_eq!(shard.rows().evidence(id, 10).len(), 1);
        assert_eq!(shard.store(lost), again.unwrap_or(new_id));
    }
}

#[test]
fn a_manual_merge_is_not_reported() {
    let mut shard = Shard::new();
    let command = Canonicalize {
        tenant: shard.tenant.clone(),
        canonical: shard.store_legacy("Builds are slow"),
        memories: vec![shard.store_legacy("The pipeline takes forever")],
    };
    shard.run(TenantCommand::Canonicalize(command).into());
    assert!(shard.findings().is_empty());
}

const USES: &str = "We use Redis for sessions";
const SWITCHED: &str = "We switched from Redis to Memcached for sessions";

impl Shard {
    fn of_format(format: u32) -> Self {
        let mut shard = Self::new();
        shard.run(ShardCommand::ActivateFormat(waggle_domain::base::format::FormatVersion(format)).into());
        shard
    }

    fn said(&mut self, content: &str, days_ago: i64) -> MemoryId {
        let (mut memory, at) = (self.draft(content), self.now.plus(-days_ago * Millis::DAY));
        (memory.default_valid_from, memory.evidence.observed_at) = (Some(at), Some(at));
        self.remember(memory)
    }
}

#[test]
fn a_statement_closes_only_earlier_ones_in_whatever_order_they_arrive() {
    for (uses_ago, switched_ago) in [(0, 700), (1, 2), (2, 1), (700, 0)] {
        for change_arrives_first in [false, true] {
            let mut shard = Shard::of_format(3);
            let first = change_arrives_first.then(|| shard.said(SWITCHED, switched_ago));
            let uses = shard.said(USES, uses_ago);
            let change = first.unwrap_or_else(|| shard.said(SWITCHED, switched_ago));
            let case = format!("{uses_ago} {switched_ago} {change_arrives_first}");
            let (memory, changed_at) = (
                shard.rows().memory(uses).unwrap(),
                shard.rows().memory(change).unwrap().valid_from,
            );
            if uses_ago > switched_ago {
                let ended = memory.valid_to.expect(&case);
                assert!(
                    (ended.0 - changed_at.0).abs() < 5_000,
                    "{case}: it ends when the change was said"
                );
            } else {
                assert_eq!((memory.valid_to, memory.open_conflict_count), (None, 1), "{case}");
                assert!(!shard.rows().is_updated(uses), "{case}");
            }
            assert!(!shard.is_closed(change) && shard.findings().is_empty(), "{case}");
        }
    }
}

#[test]
fn a_repeated_statement_counts_from_its_last_time() {
    let mut shard = Shard::of_format(3);
    let uses = shard.said(USES, 900);
    assert_eq!(shard.said(USES, 5), uses);
    shard.said(SWITCHED, 400);
    assert!(!shard.is_closed(uses));
}

#[test]
fn format_2_closes_by_arrival_and_recheck_finds_it() {
    let mut shard = Shard::of_format(2);
    let uses = shard.said(USES, 0);
    shard.said(SWITCHED, 700);
    assert!(shard.is_closed(uses));
    let findings = shard.findings();
    assert_eq!(
        findings.iter().map(|finding| finding.memory).collect::<Vec<_>>(),
        [uses]
    );
}

#[test]
fn a_history_that_arrives_newest_first_leaves_only_the_newest_current() {
    let mut shard = Shard::of_format(3);
    let newest = shard.said("We switched from Memcached to Valkey for sessions", 100);
    let ids = [newest, shard.said(SWITCHED, 400), shard.said(USES, 900)];
    assert_eq!(ids.map(|id| shard.is_closed(id)), [false, true, true]);
}

#[test]
fn a_change_that_is_taken_back_opens_no_conflict() {
    let mut shard = Shard::of_format(3);
    let uses = shard.said(USES, 2);
    shard.said("We dropped Redis for sessions, just kidding", 1);
    let memory = shard.rows().memory(uses).unwrap();
    assert_eq!((memory.valid_to, memory.open_conflict_count), (None, 0));
}
