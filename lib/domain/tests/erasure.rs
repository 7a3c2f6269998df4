//! What retention spares, and what each selector of an erasure takes.

mod dismissal;
mod restore;

use crate::selector::Selector;
use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{EvidenceId, Item, LinkId, MemoryId, PairId, Principal, TenantId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Origin, Relationship, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::governance::erasure::retention::{RunStatus, Spared};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::graph::transcript::storage::{Body, ChangeTurns, TurnChange};
use waggle_domain::query::erasure::expiry::{self, Plan};
use waggle_domain::query::erasure::select::Cursor;
use waggle_domain::query::invariant;
use waggle_domain::state::command::{
    Command, Entry, NewEvidence, NewMemory, NewSpan, NewTurn, NoteUse, Remember, ShardCommand, StoreLink, TenantCommand,
};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::RULES_VERSION;
use waggle_language::read::{StatementInput, read_statement};

fn memory(number: u8) -> MemoryId {
    MemoryId::from_bytes([number; 16])
}

fn turn(number: u8) -> TurnId {
    TurnId::from_bytes([100 + number; 16])
}

/// One tenant, checked against the invariants after every command.
struct Shard {
    model: Model,
    tenant: TenantId,
    now: Millis,
    author: Principal,
}

impl Shard {
    fn new() -> Self {
        let mut shard = Self {
            model: Model::default(),
            tenant: "acme".parse().expect("a valid tenant id"),
            now: Millis(20_000 * Millis::DAY),
            author: Principal("key:a".to_owned()),
        };
        shard.run(ShardCommand::ActivateFormat(FormatVersion::SECOND).into());
        shard
    }

    fn run(&mut self, command: Command) -> Outcome {
        let entry = Entry {
            stamp: Stamp {
                wall: self.now,
                logical: 0,
            },
            principal: self.author.clone(),
            request: None,
            command,
        };
        let outcome = apply(&mut self.model, &entry).outcome;
        assert_eq!(invariant::check(self.model.rows()), []);
        outcome
    }

    fn step(&mut self, step: Step) -> Outcome {
        let tenant = self.tenant.clone();
        self.run(TenantCommand::Erasure(Box::new(Erasure { tenant, step })).into())
    }

    fn rows(&self) -> TenantRows<'_> {
        TenantRows::new(&self.model, &self.tenant)
    }

    /// Stores a turn, and a memory that quotes all of it.
    fn say(&mut self, number: u8, session: &str, content: &str, text: &str) {
        let statement = read_statement(&StatementInput {
            label: content,
            content,
            kind: Kind::Note,
            author: "key:a",
            observed_at: self.now,
        });
        let new = NewMemory {
            id: memory(number),
            label: content.to_owned(),
            content: content.to_owned(),
            kind: Kind::Note,
            tags: Vec::new(),
            source_prompt: String::new(),
            metadata: String::new(),
            confidence: Confidence::Explicit,
            valid_from: None,
            default_valid_from: None,
            valid_to: None,
            due: None,
            statement,
            rules_version: RULES_VERSION,
            evidence: NewEvidence {
                id: EvidenceId::from_bytes([200 + number; 16]),
                span: Some(NewSpan {
                    turn: 0,
                    start: 0,
                    end: text.len() as u32,
                }),
                text: text.to_owned(),
                observed_at: None,
            },
            vector: VectorDraft::None,
            similar: None,
        };
        let outcome = self.run(
            TenantCommand::Remember(Box::new(Remember {
                tenant: self.tenant.clone(),
                scope: Scope {
                    project: "p".to_owned(),
                    agent_id: String::new(),
                    session_id: session.to_owned(),
                },
                namespace: "p".to_owned(),
                origin: Origin::Observe,
                pair: PairId::from_bytes([number; 16]),
                turns: vec![NewTurn {
                    id: turn(number),
                    role: Role::User,
                    text: text.to_owned(),
                    observed_at: self.now,
                    vector: VectorDraft::None,
                }],
                memories: vec![new],
                links: Vec::new(),
            }))
            .into(),
        );
        assert!(matches!(outcome, Outcome::Remembered(_)), "{outcome:?}");
    }

    /// Moves the text of a turn into a body row. This crate never decodes the frame.
    fn compress(&mut self, number: u8) {
        let text = self.rows().turn(turn(number)).expect("a stored turn").text;
        let (tenant, frame) = (self.tenant.clone(), vec![number]);
        let change = TurnChange::Compress(vec![(turn(number), Some(Body { frame, text }))]);
        self.run(TenantCommand::ChangeTurns(Box::new(ChangeTurns { tenant, change })).into());
    }

    fn link(&mut self, source: u8, relationship: Relationship, target: u8) {
        let outcome = self.run(
            TenantCommand::StoreLink(StoreLink {
                tenant: self.tenant.clone(),
                id: LinkId::from_bytes([source * 16 + target; 16]),
                source: memory(source),
                target: memory(target),
                relationship,
                weight_thousandths: 1_000,
            })
            .into(),
        );
        assert!(matches!(outcome, Outcome::LinkStored { .. }), "{outcome:?}");
    }

    fn note_use(&mut self, number: u8) {
        self.run(
            TenantCommand::NoteUse(NoteUse {
                tenant: self.tenant.clone(),
                day: self.now.day(),
                memories: vec![memory(number)],
            })
            .into(),
        );
    }

    fn configure(&mut self, days: u32) {
        let step = Step::Configure {
            enabled: Some(true),
            days: Some(days),
            interval_hours: None,
        };
        assert_eq!(self.step(step), Outcome::Done);
    }

    /// Starts the first run with a limit of 30 days, and plans it.
    fn begin_run(&mut self) -> Plan {
        self.configure(30);
        let (now, batch_size) = (self.now, 10);
        self.step(Step::BeginRun { now, batch_size });
        expiry::plan(self.rows(), self.rows().retention().runs[0].cutoff)
    }

    fn select(&self, selector: Selector<'_>) -> Vec<Target> {
        let (mut targets, mut cursor) = (Vec::new(), Cursor::parse(""));
        while let Some(at) = cursor {
            cursor = selector.scan_page(self.rows(), at, &mut targets);
        }
        targets
    }
}

/// Nine memories that are 40 days old.
fn aged() -> Shard {
    let mut shard = Shard::new();
    let words = [
        "apple", "bridge", "candle", "desert", "engine", "forest", "garden", "harbour", "island",
    ];
    for (number, word) in (1..).zip(words) {
        shard.say(number, "s", word, word);
        shard.compress(number);
    }
    shard.link(1, Relationship::DependsOn, 2);
    shard.link(2, Relationship::PartOf, 3);
    shard.link(4, Relationship::Contradicts, 5);
    shard.link(1, Relationship::RelatesTo, 6);
    shard.link(7, Relationship::DerivedFrom, 8);
    shard.now = shard.now.plus(40 * Millis::DAY);
    shard
}

#[test]
fn retention_spares_what_is_in_use_and_checks_again_in_apply() {
    let mut shard = aged();
    shard.note_use(1);
    let plan = shard.begin_run();
    let expected: Vec<Item> = (6..=9)
        .map(memory)
        .map(Item::Memory)
        .chain((6..=9).map(turn).map(Item::Turn))
        .collect();
    assert_eq!((&plan.items, plan.links), (&expected, 2));
    let spared = Spared {
        open_conflict: 2,
        dependency: 2,
        evidence: 5,
    };
    assert_eq!(plan.spared, spared);

    // Between the plan and its command, 7 is used, which also keeps 8.
    shard.note_use(7);
    shard.step(Step::Prune {
        run: 1,
        items: plan.items,
    });
    let kept: Vec<u8> = (1..=9)
        .filter(|number| shard.rows().memory(memory(*number)).is_some())
        .collect();
    assert_eq!(kept, [1, 2, 3, 4, 5, 7, 8]);
    let run = shard.rows().retention().runs.remove(0);
    assert_eq!((run.memories, run.links, run.turns), (2, 1, 2));
    assert!(shard.rows().tombstone(memory(6)).is_some() && shard.rows().is_gone(turn(6)));
    assert_eq!(shard.rows().transcript_totals_of("p").rows, 7);
    let title = shard.rows().session("p", "s").map(|session| session.title);
    assert_eq!(title.as_deref(), Some("apple"), "it quotes a turn that stays");
}

#[test]
fn retention_leaves_no_copy_of_a_compressed_turn() {
    let mut shard = Shard::new();
    shard.say(1, "s", "apple", "apple, password hunter2");
    shard.compress(1);
    shard.now = shard.now.plus(40 * Millis::DAY);
    shard.say(2, "s", "bridge", "bridge");
    let items = shard.begin_run().items;
    shard.step(Step::Prune { run: 1, items });
    assert!(!format!("{:?}", shard.model.rows().collect::<Vec<_>>()).contains("hunter2"));
    assert_eq!(shard.rows().state().counters.turns, 1);
}

#[test]
fn a_policy_change_stops_the_run_in_progress() {
    let mut shard = aged();
    let plan = shard.begin_run();
    shard.configure(365);
    let outcome = shard.step(Step::Prune {
        run: 1,
        items: plan.items,
    });
    assert!(matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    assert_eq!(shard.rows().state().counters.memories(), 9);
    assert_eq!(shard.rows().retention().runs[0].status, RunStatus::Failed);
}

#[test]
fn a_memory_that_only_quotes_the_selection_stays_without_that_evidence() {
    let (author, is_secret) = (Principal("key:b".to_owned()), |text: &str| text.contains("hunter2"));
    for selector in [
        Selector::Text(&is_secret),
        Selector::Author(&author),
        Selector::Session {
            project: None,
            id: "second",
        },
    ] {
        let mut shard = Shard::new();
        shard.run(ShardCommand::ActivateFormat(FormatVersion::SERVED_MIN).into());
        shard.say(1, "first", "apple", "apple");
        shard.author = author.clone();
        shard.say(2, "second", "apple", "apple, password hunter2");
        shard.say(3, "second", "hunter2", "hunter2");
        shard.compress(2);
        let targets = shard.select(selector);
        shard.step(Step::Remove(targets));
        assert!(!format!("{:?}", shard.model.rows().collect::<Vec<_>>()).contains("hunter2"));
        assert_eq!(shard.rows().evidence(memory(1), 10).len(), 1);
        assert!(shard.rows().turn(turn(1)).is_some());
        assert_eq!(shard.select(selector), []);
    }
}
