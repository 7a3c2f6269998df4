// `record.sh` adds this to the release's tests of lines from format 7 on. Beside those, it records what apply does with speakers,
// metadata, expiry, prompt links and the deleted passages of an import.

use waggle_domain::base::id::EvidenceId;
use waggle_domain::graph::deleted_source::DeletedSource;
use waggle_domain::graph::record::Record;
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::storage::{ChangeTurns, TurnChange, TurnLink};
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::state::outcome::Outcome;

/// A few histories keep the log small.
fn seeded(_cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases: 12,
        rng_seed: proptest::test_runner::RngSeed::Fixed(7),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

fn joined_sites() -> Sites {
    let mut sites = Sites::in_formats([FormatVersion::SEVENTH; 2]);
    sites.join(0, 1, "*", ALL);
    sites
}

/// Few statements in many forms, so that they repeat, contradict and end each other.
#[test]
fn record_separate_records() {
    use proptest::strategy::ValueTree as _;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut merges = 0;
    for _ in 0..4 {
        let mut sites = joined_sites();
        for _ in 0..24 {
            let choice = (0..2u8, any::<bool>(), 0..3usize, 0..3usize, 0..4u8);
            let (value, ends, name, metadata, expiry) = choice.new_tree(&mut runner).unwrap().current();
            let statement = World::statement(1, 0, value, false, ends, ends);
            let mut new = sites.world.memory(value, statement, Kind::Fact, None, false);
            new.content = speaker::attributed([None, Some("Ada"), Some("Ben")][name], &new.content);
            new.metadata = ["", r#"{"order":1}"#, r#"{"order":2}"#][metadata].to_owned();
            new.valid_to = (expiry == 0).then_some(Millis(9_000_000));
            let command = sites.world.remember(0, "s", Vec::new(), vec![new]);
            if let Outcome::Remembered(remembered) = sites.apply(0, command) {
                merges += usize::from(remembered.memories[0].merged.is_some());
            }
        }
        sites.settle();
    }
    assert!(merges > 0);
}

fn records(sites: &Sites) -> Vec<Record> {
    Export::new(sites.rows(0), ExportScope::default(), ExportKinds::ALL).collect()
}

#[test]
fn record_prompt_links() {
    for rule in [Event::Store, Event::StoreForTeam] {
        let mut sites = joined_sites();
        let suggestion = sites.write_line(0, Event::Say, 1);
        let turn = sites.rows(0).evidence(suggestion, 1)[0].1.turn.as_ref().unwrap().turn;
        let memory = sites.write_line(0, rule, 2);
        // A link is sent twice, and a retirement then reaches its prompt.
        for _ in 0..2 {
            let evidence = EvidenceId::from_bytes(sites.world.bytes()).for_prompt_link();
            let link = TurnLink { evidence, memory, turn, start: 0, end: 9 };
            let change = ChangeTurns { tenant: tenant(), change: TurnChange::Link(vec![link]) };
            let outcome = sites.apply(0, Command::ChangeTurns(Box::new(change)));
            assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        }
        sites.settle();
        sites.change_line(0, Event::Retire, &sites.rows(0).memory(memory).unwrap());
        sites.settle();
    }
}

#[test]
fn record_deleted_passages_of_an_import() {
    let mut source = joined_sites();
    source.write_line(0, Event::Say, 1);
    let whole = records(&source);
    for passage in [DeletedSource::WholeTurn, DeletedSource::Statement(statement("content 1").exact)] {
        let mut turns = whole.clone();
        turns.retain(|record| matches!(record, Record::Turn(..)));
        let [Record::Turn(turn, _)] = &mut turns[..] else { panic!("{turns:?}") };
        turn.memories.clear();
        DeletedSource::attach(turn, &[passage]);
        let mut sites = joined_sites();
        // The second file brings the memory, which shows its passage again.
        for file in [turns, whole.clone()] {
            let outcome = sites.apply(0, World::import_whole(file));
            assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
            sites.settle();
        }
    }
}
