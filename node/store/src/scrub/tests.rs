//! The scrub of a large tenant, which skips the key ranges of unchanged turns. Every text and vector has a marker of its own, and
//! the files are searched for them.

use std::sync::Arc;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use rocksdb::IteratorMode;
use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatRange;
use waggle_domain::base::id::{EvidenceId, MemoryId, PairId, Principal, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Modality, Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::{Fingerprint, Statement};
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::cluster::meta::{ClusterId, NodeId};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_domain::graph::transcript::storage::{Body, ChangeTurns, TurnChange};
use waggle_domain::state::command::{
    Command, Entry, NewEvidence, NewMemory, NewTurn, Remember, ShardCommand, TenantCommand, UpdateMemory,
};

use super::*;
use crate::{Identity, Start, StoreOptions};

const SHARD: ShardId = ShardId(1);
const NOW: Millis = Millis(20_000 * Millis::DAY);
const ITEMS: u8 = 120;
const MARKER: &str = "marker=";

#[derive(Clone, Copy, Debug)]
enum Change {
    EditMemory,
    DeleteMemory,
    EraseMemory,
    CompressTurn,
    DeleteTurn,
    EraseTurn,
}

/// The letter says what it marks. The padding makes a turn long enough to be compressed, and a compressed frame keeps the marker.
fn marked(letter: char, number: u8) -> String {
    format!("{:1$}", format!("{MARKER}{letter}{number:03}"), Vector::DIMENSIONS)
}

fn markers_in(bytes: &[u8]) -> BTreeSet<String> {
    let text = String::from_utf8_lossy(bytes);
    let markers = text.split(MARKER).skip(1);
    markers.map(|rest| rest.chars().take(4).collect()).collect()
}

/// Each number is in a key range of its own.
fn id(letter: u8, number: u8) -> [u8; 16] {
    let mut bytes = [letter; 16];
    bytes[0] = number;
    bytes
}

fn vector(letter: char, number: u8) -> VectorDraft {
    VectorDraft::Ready(Vector {
        model: "letters".to_owned(),
        scale_bits: 0.001_f32.to_bits(),
        components: marked(letter, number).bytes().map(u8::cast_signed).collect(),
    })
}

fn new_memory(number: u8) -> NewMemory {
    let content = marked('m', number);
    NewMemory {
        id: MemoryId::from_bytes(id(b'm', number)),
        label: "note".to_owned(),
        kind: Kind::Note,
        tags: Vec::new(),
        source_prompt: String::new(),
        metadata: String::new(),
        confidence: Confidence::Explicit,
        valid_from: None,
        default_valid_from: None,
        valid_to: None,
        due: None,
        statement: Statement {
            exact: Fingerprint::of("exact", &content),
            canonical: None,
            label: Fingerprint::of("label", &content),
            acronym: None,
            general: Vec::new(),
            modality: Modality::Asserted,
            claims: Vec::new(),
            ends: Vec::new(),
        },
        rules_version: 1,
        evidence: NewEvidence {
            id: EvidenceId::from_bytes(id(b'e', number)),
            span: None,
            text: content.clone(),
            observed_at: None,
        },
        vector: vector('M', number),
        similar: None,
        content,
    }
}

/// A tracked tenant in many small, uncompressed files.
struct Tenant {
    database: Arc<Database>,
    id: TenantId,
    _folder: tempfile::TempDir,
}

impl Tenant {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let identity = Identity {
            cluster: ClusterId([1; 16]),
            node: NodeId(1),
        };
        let database = Database::open(folder.path(), &StoreOptions::development(Start::Fresh(identity))).unwrap();
        let options = [
            ("compression", "kNoCompression"),
            ("target_file_size_base", "8192"),
            ("disable_auto_compactions", "true"),
        ];
        for family in Family::ROWS {
            let handle = database.family(family).unwrap();
            database.rocks().set_options_cf(handle, &options).unwrap();
        }
        let tenant = Self {
            database,
            id: "acme".parse().unwrap(),
            _folder: folder,
        };
        tenant.run(ShardCommand::ActivateFormat(FormatRange::SUPPORTED.highest).into());
        tenant.database.track(SHARD, &tenant.id).unwrap();
        for number in 0..ITEMS {
            tenant.say(number);
        }
        // The first scrub of a tracked tenant covers all turns.
        tenant.scrub(0);
        assert_eq!(tenant.markers_in_files().len(), 4 * usize::from(ITEMS));
        tenant
    }

    fn run(&self, command: Command) {
        let entry = Entry {
            stamp: Stamp { wall: NOW, logical: 0 },
            principal: Principal("key:a".to_owned()),
            request: None,
            command,
        };
        let mut rows = self.database.transaction(SHARD);
        apply(&mut rows, &entry);
        rows.commit(&[]).unwrap();
    }

    fn say(&self, number: u8) {
        self.run(
            TenantCommand::Remember(Box::new(Remember {
                tenant: self.id.clone(),
                scope: Scope {
                    project: "p".to_owned(),
                    agent_id: String::new(),
                    session_id: "s".to_owned(),
                },
                namespace: "p".to_owned(),
                origin: Origin::Observe,
                pair: PairId::from_bytes(id(b'p', number)),
                turns: vec![NewTurn {
                    id: TurnId::from_bytes(id(b't', number)),
                    role: Role::User,
                    text: marked('t', number),
                    observed_at: NOW,
                    vector: vector('T', number),
                }],
                memories: vec![new_memory(number)],
                links: Vec::new(),
            }))
            .into(),
        );
    }

    fn change(&self, change: Change, number: u8) {
        let memory = MemoryId::from_bytes(id(b'm', number));
        let turn = TurnId::from_bytes(id(b't', number));
        match change {
            Change::EditMemory => self.edit(memory, number),
            Change::DeleteMemory => self.run(
                TenantCommand::DeleteMemory {
                    tenant: self.id.clone(),
                    id: memory,
                    expected_version: None,
                }
                .into(),
            ),
            Change::EraseMemory => self.erase(Target::Memory(memory)),
            Change::CompressTurn => {
                let text = marked('t', number);
                let frame = waggle_compress::compress(text.as_bytes()).unwrap();
                self.change_turns(TurnChange::Compress(vec![(turn, Some(Body { frame, text }))]));
            }
            Change::DeleteTurn => self.change_turns(TurnChange::Delete(vec![turn])),
            Change::EraseTurn => self.erase(Target::Turn(turn)),
        }
        // A file with many changes would be compacted for the sake of any one of them.
        for family in Family::ROWS {
            let handle = self.database.family(family).unwrap();
            self.database.rocks().flush_cf(handle).unwrap();
        }
    }

    fn edit(&self, id: MemoryId, number: u8) {
        self.run(
            TenantCommand::UpdateMemory(Box::new(UpdateMemory {
                tenant: self.id.clone(),
                id,
                expected_version: None,
                based_on_version: 1,
                label: None,
                content: Some(marked('e', number)),
                tags: None,
                valid_from: None,
                valid_to: None,
                metadata: None,
                statement: None,
                rules_version: 1,
                vector: Some(vector('E', number)),
                note: String::new(),
            }))
            .into(),
        );
    }

    fn change_turns(&self, change: TurnChange) {
        let tenant = self.id.clone();
        self.run(TenantCommand::ChangeTurns(Box::new(ChangeTurns { tenant, change })).into());
    }

    fn erase(&self, target: Target) {
        let tenant = self.id.clone();
        let step = Step::Remove(vec![target]);
        self.run(TenantCommand::Erasure(Box::new(Erasure { tenant, step })).into());
    }

    fn scrub(&self, small_bytes_max: u64) {
        let mut scrub = self.database.begin_scrub(&self.id, vec![(SHARD, 0)]);
        scrub.small_bytes_max = small_bytes_max;
        // RocksDB deletes replaced files in the background. The test runner ends a wait that never does.
        while self.database.scrub(&mut scrub, &|| false).unwrap().is_some() {
            std::thread::yield_now();
        }
    }

    fn markers_in_rows(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for family in Family::ROWS {
            let handle = self.database.family(family).unwrap();
            for row in self.database.rocks().iterator_cf(handle, IteratorMode::Start) {
                found.extend(markers_in(&row.unwrap().1));
            }
        }
        found
    }

    fn markers_in_files(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for entry in fs::read_dir(self.database.database_path()).unwrap() {
            match fs::read(entry.unwrap().path()) {
                Ok(bytes) => found.extend(markers_in(&bytes)),
                Err(error) => assert_eq!(error.kind(), io::ErrorKind::NotFound),
            }
        }
        found
    }
}

#[test]
fn after_random_edits_deletions_and_erasures_the_files_have_only_what_the_rows_have() {
    let change = prop::sample::select(vec![
        Change::EditMemory,
        Change::DeleteMemory,
        Change::EraseMemory,
        Change::CompressTurn,
        Change::DeleteTurn,
        Change::EraseTurn,
    ]);
    // Only every fifth item is changed, so that changes meet and most ranges have none.
    let number = (0..ITEMS / 5).prop_map(|number| 5 * number + 2);
    let rounds = prop::collection::vec(prop::collection::vec((change, number), 1..16), 5);
    let mut runner = TestRunner::new(Config {
        cases: 4,
        rng_seed: RngSeed::Fixed(1),
        max_shrink_iters: 16,
        failure_persistence: None,
        ..Config::default()
    });
    let outcome = runner.run(&rounds, |rounds| {
        let tenant = Tenant::new();
        for round in rounds {
            let mut erased = BTreeSet::new();
            for (change, number) in round {
                tenant.change(change, number);
                let letters = match change {
                    Change::EraseMemory => "mMeE",
                    Change::EraseTurn => "tT",
                    _ => "",
                };
                erased.extend(letters.chars().map(|letter| format!("{letter}{number:03}")));
            }
            tenant.scrub(0);
            let found = tenant.markers_in_files();
            prop_assert_eq!(&found ^ &tenant.markers_in_rows(), BTreeSet::new());
            prop_assert_eq!(&found & &erased, BTreeSet::new());
        }
        Ok(())
    });
    outcome.unwrap();
}

/// Shows that the test above depends on the marks.
#[test]
fn only_a_tenant_above_the_limit_skips_a_turn_that_is_not_marked() {
    let tenant = Tenant::new();
    tenant.change(Change::EraseTurn, 77);
    let marks = tenant.database.obsolete(SHARD, &tenant.id).unwrap().unwrap();
    tenant.database.forget_obsolete(&marks).unwrap();
    tenant.scrub(0);
    assert!(tenant.markers_in_files().contains("T077"));
    tenant.scrub(SMALL_BYTES_MAX);
    assert!(!tenant.markers_in_files().contains("T077"));
}
