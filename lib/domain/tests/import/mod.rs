//! Exports and imports: a graph comes back as it was, a second time changes nothing, and two graphs meet by the rules.

mod cleared;
mod fields;
mod grown;
mod transcripts;
mod versions;

use std::collections::BTreeSet;

use proptest::prelude::*;
use waggle_domain::apply::apply;
use waggle_domain::base::id::{LinkId, MemoryId, Principal};
use waggle_domain::base::kind::{Confidence, Origin, Relationship};
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::graph::attributes::Annotated as _;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::record::{MemoryRecord, Record};
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::state::command::{Command, Entry, TenantCommand};
use waggle_domain::state::import::prepare::Preparation;
use waggle_domain::state::import::{ConflictReason, ImportRecords, ImportStrategy, Imported};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::overlay::Overlay;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, Row};

use fields::set_every_field;
use grown::{World, applied, tenant};

fn records(model: &Model) -> Vec<Record> {
    Export::new(
        TenantRows::new(model, &tenant()),
        ExportScope::default(),
        ExportKinds::ALL,
    )
    .collect()
}

fn import_of(strategy: ImportStrategy, records: Vec<Record>) -> Command {
    Command::Tenant(TenantCommand::ImportRecords(Box::new(ImportRecords {
        tenant: tenant(),
        strategy,
        await_vectors: true,
        records,
    })))
}

fn import(model: &mut Model, strategy: ImportStrategy, records: Vec<Record>) -> Imported {
    let principal = Principal("key:importer".to_owned());
    match applied(model, 1_760_000_000_000, &principal, import_of(strategy, records)) {
        Outcome::Imported(imported) => *imported,
        other => panic!("not imported: {other:?}"),
    }
}

/// All rows but the stamp, which every entry moves.
fn rows(model: &Model) -> Vec<(Key, Row)> {
    let rows = model.rows().filter(|(key, _)| matches!(key, Key::Tenant(..)));
    rows.map(|(key, row)| (key.clone(), row.clone())).collect()
}

fn memory_of(records: &mut [Record]) -> &mut MemoryRecord {
    let found = records.iter_mut().find_map(|record| match record {
        Record::Memory(record) => Some(&mut **record),
        _ => None,
    });
    found.expect("there is a memory")
}

/// Whether a memory is reached from itself along updates.
fn has_cycle_of_updates(records: &[Record]) -> bool {
    let updates: Vec<_> = records
        .iter()
        .filter_map(|record| match record {
            Record::Link(link) if link.relationship == Relationship::Updates => Some((link.source, link.target)),
            _ => None,
        })
        .collect();
    updates.iter().any(|(start, first)| {
        let (mut seen, mut waiting) = (BTreeSet::new(), vec![*first]);
        while let Some(at) = waiting.pop() {
            if seen.insert(at) {
                waiting.extend(
                    updates
                        .iter()
                        .filter(|(source, _)| *source == at)
                        .map(|(_, target)| *target),
                );
            }
        }
        seen.contains(start)
    })
}

/// The last graph has an old memory whose new text says that one is over which replaced it.
#[test]
fn updates_that_texts_speak_of_close_no_cycle() {
    let graphs = (0..60).map(|seed| (seed, 60)).chain([(13_846_796_050_253_578_160, 28)]);
    for (seed, steps) in graphs {
        let file = records(&World::grown(seed, steps).model);
        assert!(!has_cycle_of_updates(&file), "seed {seed}, {steps} steps");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn a_graph_comes_back_as_it_was_and_a_second_time_changes_nothing(seed: u64, steps in 1..60_u64) {
        let mut file = records(&World::grown(seed, steps).model);
        if file.iter().any(|record| matches!(record, Record::Memory(_))) {
            set_every_field(&mut file);
        }
        let mut empty = Model::default();
        let first = import(&mut empty, ImportStrategy::Merge, file.clone());
        prop_assert_eq!(&records(&empty), &file);
        prop_assert_eq!(first.conflict_count, 0);
        let before = rows(&empty);
        for strategy in [ImportStrategy::Merge, ImportStrategy::SkipExisting, ImportStrategy::Overwrite] {
            let again = import(&mut empty, strategy, file.clone());
            prop_assert_eq!(rows(&empty), before.clone());
            prop_assert_eq!((again.memories.created, again.memories.updated, again.links.created), (0, 0, 0));
            prop_assert_eq!((again.turns.created, again.conflict_count), (0, 0));
        }
    }

    #[test]
    fn the_order_of_a_file_does_not_matter(seed: u64, steps in 1..40_u64) {
        let file = records(&World::grown(seed, steps).model);
        let (mut forwards, mut backwards) = (Model::default(), Model::default());
        import(&mut forwards, ImportStrategy::Merge, file.clone());
        let memories = |record: &Record| matches!(record, Record::Memory(_));
        // Memories keep their order among themselves: it is the order in which turns name them.
        let (mut others, graph): (Vec<Record>, Vec<Record>) = file.into_iter().partition(|record| !memories(record));
        others.reverse();
        others.extend(graph);
        import(&mut backwards, ImportStrategy::Merge, others);
        prop_assert_eq!(records(&forwards), records(&backwards));
    }

    #[test]
    fn two_graphs_meet_without_breaking_an_invariant_and_settle(a: u64, b: u64, strategy in 1..=3_u8) {
        let strategy = ImportStrategy::from_number(strategy).expect("a strategy");
        let (mut ours, theirs) = (World::grown(a, 40), World::grown(b, 40));
        // The same ids with other contents are common.
        let file = records(&World::grown(a, 60).model);
        let untouched = theirs.model.clone();
        import(&mut ours.model, strategy, records(&theirs.model));
        prop_assert_eq!(&theirs.model, &untouched);
        import(&mut ours.model, strategy, file.clone());
        let before = rows(&ours.model);
        import(&mut ours.model, strategy, file);
        prop_assert_eq!(rows(&ours.model), before);
    }

    #[test]
    fn trying_it_out_tells_the_same_and_writes_nothing(seed: u64) {
        let mut world = World::grown(seed, 20);
        let file = records(&World::grown(seed.wrapping_add(1), 30).model);
        let entry = Entry {
            stamp: Stamp { wall: Millis(1_760_000_000_000), logical: 0 },
            principal: Principal("key:importer".to_owned()),
            request: None,
            command: import_of(ImportStrategy::Merge, file),
        };
        let before = world.model.clone();
        let tried = apply(&mut Overlay::new(&before), &entry);
        prop_assert_eq!(tried, apply(&mut world.model, &entry));
    }

    #[test]
    fn a_branch_has_ids_of_its_own_in_its_project_and_the_same_ones_again(seed: u64) {
        let mut world = World::grown(seed, 30);
        let branch = Preparation { author: None, project: Some("Branch".to_owned()), new_ids: true };
        let file: Vec<Record> = records(&world.model).into_iter().filter_map(|r| branch.prepare(r)).collect();
        let memories = world.ids().len();
        import(&mut world.model, ImportStrategy::Merge, file.clone());
        prop_assert_eq!(world.ids().len(), 2 * memories);
        let before = rows(&world.model);
        import(&mut world.model, ImportStrategy::Merge, file);
        prop_assert_eq!(rows(&world.model), before);
    }
}

/// A tenant with two memories in a session and a link, and its records.
fn small() -> (Model, Vec<Record>) {
    for seed in 0.. {
        let world = World::grown(seed, 12);
        let file = records(&world.model);
        let has_link = file.iter().any(|record| matches!(record, Record::Link(_)));
        let has_turn = file.iter().any(|record| matches!(record, Record::Turn(..)));
        if has_link && has_turn {
            return (world.model, file);
        }
    }
    unreachable!("some seed has a link")
}

#[test]
fn what_was_erased_stays_erased_and_what_lives_is_not_erased() {
    let (mut model, file) = small();
    let id = memory_of(&mut file.clone()).memory.id;
    let erase = Command::Tenant(TenantCommand::DeleteMemory {
        tenant: tenant(),
        id,
        expected_version: None,
    });
    let (_, alive) = small();
    applied(&mut model, 1_750_000_000_000, &Principal("key:1".to_owned()), erase);
    let with_tombstone = records(&model);
    let imported = import(&mut model, ImportStrategy::Overwrite, file);
    assert!(
        imported
            .conflicts
            .iter()
            .any(|c| c.id == id.bytes() && c.why == ConflictReason::Erased)
    );
    let tenant = tenant();
    assert!(TenantRows::new(&model, &tenant).memory(id).is_none());
    // The other way round.
    let mut other = Model::default();
    import(&mut other, ImportStrategy::Merge, alive);
    let imported = import(&mut other, ImportStrategy::Merge, with_tombstone);
    assert!(
        imported
            .conflicts
            .iter()
            .any(|c| c.id == id.bytes() && c.why == ConflictReason::Alive)
    );
    assert!(TenantRows::new(&other, &tenant).memory(id).is_some());
}

fn link_between(id: u8, source: MemoryId, target: MemoryId) -> Record {
    Record::Link(Box::new(Link {
        id: LinkId::from_bytes([id; 16]),
        source,
        target,
        relationship: Relationship::Updates,
        weight_thousandths: 1_000,
        confidence: Confidence::Explicit,
        origin: Origin::Manual,
        reason: String::new(),
        shared_terms: Vec::new(),
        author: Principal("key:1".to_owned()),
        created_at: Millis(1),
        version: 1,
        resolution: None,
    }))
}

#[test]
fn links_without_an_end_to_themselves_or_in_a_circle_are_left_out() {
    let mut model = Model::default();
    let mut file: Vec<Record> = records(&World::grown(3, 40).model);
    file.retain(|record| matches!(record, Record::Memory(_)));
    let ids: Vec<MemoryId> = file
        .iter()
        .filter_map(|r| {
            if let Record::Memory(m) = r {
                Some(m.memory.id)
            } else {
                None
            }
        })
        .collect();
    let [a, b, c] = ids[..3] else {
        panic!("too few memories")
    };
    let nowhere = MemoryId::from_bytes([0xee; 16]);
    file.extend([link_between(1, a, nowhere), link_between(2, b, b)]);
    file.extend([link_between(3, a, b), link_between(4, b, c), link_between(5, c, a)]);
    let imported = import(&mut model, ImportStrategy::Merge, file);
    assert_eq!((imported.links.created, imported.dangling), (2, 1));
    let why: Vec<ConflictReason> = imported.conflicts.iter().map(|conflict| conflict.why).collect();
    assert_eq!(
        why,
        [
            ConflictReason::Dangling,
            ConflictReason::SelfLink,
            ConflictReason::Cycle
        ]
    );
}

#[test]
fn a_record_that_breaks_a_rule_refuses_the_whole_import() {
    let (_, file) = small();
    type Harm = fn(&mut MemoryRecord);
    let harms: [(&str, Harm); 9] = [
        ("label", |r| r.memory.label = " ".to_owned()),
        ("content", |r| r.memory.content = "x".repeat(65_537)),
        ("content", |r| r.memory.content = "a\0b".to_owned()),
        ("valid_to", |r| r.memory.valid_to = Some(r.memory.valid_from)),
        ("version", |r| r.memory.version = 0),
        ("version", |r| r.memory.text_version = r.memory.version + 1),
        ("evidence", |r| r.memory.evidence_count = 0),
        ("observed_at", |r| r.memory.recorded_at = Millis(i64::MAX)),
        ("tags", |r| r.memory.set_stored_tags(vec![String::new(); 257])),
    ];
    for (expected, harm) in harms {
        let mut file = file.clone();
        harm(memory_of(&mut file));
        let mut model = Model::default();
        let principal = Principal("key:1".to_owned());
        let outcome = applied(&mut model, 1, &principal, import_of(ImportStrategy::Merge, file));
        match outcome {
            Outcome::Rejected(Rejection::Invalid { field, .. }) => assert_eq!(field, expected),
            other => panic!("{expected}: {other:?}"),
        }
        assert!(rows(&model).is_empty());
    }
}

#[test]
fn a_selection_has_exactly_its_part_of_the_scopes_export() {
    let mut links = 0;
    for seed in 0..20 {
        let (world, tenant) = (World::grown(seed, 60), tenant());
        let rows = TenantRows::new(&world.model, &tenant);
        let memories = rows
            .memories_after(None, 1_000)
            .into_iter()
            .skip(2)
            .map(|memory| memory.id);
        let memories: BTreeSet<_> = memories.chain([MemoryId::from_bytes([7; 16])]).collect();
        let turns = rows
            .turns_after(None, 1_000)
            .into_iter()
            .step_by(2)
            .map(|turn| turn.id)
            .collect::<BTreeSet<_>>();
        let is_selected = |record: &Record| match record {
            Record::Turn(turn, _) => turns.contains(&turn.id),
            Record::Memory(record) => memories.contains(&record.memory.id),
            Record::Link(link) => memories.contains(&link.source) && memories.contains(&link.target),
            _ => false,
        };
        for project in ["", "pay"] {
            let scope = ExportScope {
                project: project.to_owned(),
                ..ExportScope::default()
            };
            let export = || Export::new(rows, scope.clone(), ExportKinds::ALL);
            let selected: Vec<Record> = export().select(&memories, &turns).collect();
            assert_eq!(selected, Vec::from_iter(export().filter(is_selected)), "seed {seed}");
            links += selected
                .iter()
                .filter(|record| matches!(record, Record::Link(_)))
                .count();
        }
    }
    assert!(links > 0);
}

#[test]
fn an_export_of_a_scope_has_its_memories_and_only_links_inside() {
    for seed in 0..20 {
        let world = World::grown(seed, 60);
        let tenant = tenant();
        let rows = TenantRows::new(&world.model, &tenant);
        let scope = ExportScope {
            project: " PAY ".to_owned(),
            ..ExportScope::default()
        };
        let file: Vec<Record> = Export::new(rows, scope, ExportKinds::ALL).collect();
        let inside: Vec<MemoryId> = file
            .iter()
            .filter_map(|r| {
                if let Record::Memory(m) = r {
                    Some(m.memory.id)
                } else {
                    None
                }
            })
            .collect();
        let expected: Vec<MemoryId> = rows
            .memories_after(None, 1_000)
            .into_iter()
            .filter(|memory| memory.scope.project_key() == "pay")
            .map(|memory| memory.id)
            .collect();
        assert_eq!(inside, expected);
        let links = file
            .iter()
            .filter_map(|r| if let Record::Link(link) = r { Some(link) } else { None });
        let links: Vec<&Link> = links.map(|link| &**link).collect();
        assert!(
            links
                .iter()
                .all(|link| inside.contains(&link.source) && inside.contains(&link.target))
        );
        let all = rows.links_after(None, 1_000);
        let expected = all
            .iter()
            .filter(|l| inside.contains(&l.source) && inside.contains(&l.target))
            .count();
        assert_eq!(links.len(), expected);
        assert!(!file.iter().any(|record| matches!(record, Record::Tombstone(..))));
        let mut model = Model::default();
        let imported = import(&mut model, ImportStrategy::Merge, file);
        assert_eq!(imported.dangling, 0);
    }
}
