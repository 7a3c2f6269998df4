//! What was cleared stays cleared, whatever file has it.

use std::collections::BTreeSet;

use proptest::prelude::*;
use waggle_domain::graph::record::Record;
use waggle_domain::query::erased::without_erased;
use waggle_domain::state::clear::{Clear, ClearTarget};
use waggle_domain::state::command::{Command, TenantCommand};
use waggle_domain::state::import::ImportStrategy;
use waggle_domain::state::import::prepare::Preparation;
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed::TenantRows;

use super::grown::{World, tenant};
use super::{import, records, rows};

fn clear(world: &mut World, target: &ClearTarget) {
    let mut from = None;
    loop {
        let command = Command::Tenant(TenantCommand::Clear(Clear {
            tenant: tenant(),
            target: target.clone(),
            from,
            rows_max: Clear::ROWS_MAX,
        }));
        let Outcome::Cleared(step) = world.apply(command) else {
            panic!("not cleared")
        };
        from = step.next;
        if from.is_none() {
            return;
        }
    }
}

/// What was said and what is remembered of it, and the titles of sessions, which are the beginnings of it.
fn said(world: &World) -> BTreeSet<String> {
    let texts = records(&world.model).into_iter().filter_map(|record| match record {
        Record::Turn(turn, _) => Some(turn.text),
        Record::Session(session) => Some(session.title),
        Record::Memory(record) => Some(record.memory.content),
        _ => None,
    });
    texts.filter(|text| !text.is_empty()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn no_earlier_file_brings_back_what_was_cleared(seed: u64, steps in 10..60_u64, which: u8, strategy in 1..=3_u8) {
        let mut world = World::grown(seed, steps);
        let file = records(&world.model);
        let session = |session: &str| ClearTarget::Session { session: session.to_owned(), project: None };
        let targets = [
            ClearTarget::All,
            ClearTarget::Project("pay".to_owned()),
            session("s1"),
            session("s2"),
        ];
        let target = &targets[usize::from(which) % targets.len()];
        clear(&mut world, target);
        let before = rows(&world.model);
        import(&mut world.model, ImportStrategy::from_number(strategy).expect("a strategy"), file);
        prop_assert_eq!(rows(&world.model), before);
    }

    #[test]
    fn no_branch_of_an_earlier_file_brings_it_back_under_other_names(seed: u64, steps in 10..60_u64, whole: bool) {
        let mut world = World::grown(seed, steps);
        let file = records(&world.model);
        let target = if whole { ClearTarget::All } else { ClearTarget::Project("pay".to_owned()) };
        clear(&mut world, &target);
        let before = said(&world);
        let branch = Preparation { author: None, project: Some("Branch".to_owned()), new_ids: true };
        let tenant = tenant();
        let mut left_out = BTreeSet::new();
        let left = file.into_iter().filter_map(|record| {
            let rows = TenantRows::new(&world.model, &tenant);
            without_erased(rows, &mut left_out, record).and_then(|record| branch.prepare(record))
        });
        let left = left.collect();
        import(&mut world.model, ImportStrategy::Merge, left);
        prop_assert_eq!(said(&world), before);
    }
}
