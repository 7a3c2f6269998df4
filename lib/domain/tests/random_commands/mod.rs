//! Random sequences of commands: after every entry all invariants hold, nothing panics, and a second replica that is
//! given the same entries has the same rows.

mod concurrent;
mod convergence;
mod lines;
mod operator_histories;
mod operators;
mod removals;
mod restore;
mod rivals;
mod sites;
mod world;

use proptest::prelude::*;
use waggle_domain::apply::apply;
use waggle_domain::base::id::{Principal, RequestId};
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::graph::record::Record;
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::query::invariant;
use waggle_domain::state::command::{Command, Entry, Request, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;

use world::{World, tenant};

/// Small worlds meet each other: few names, few values, so that duplicates, conflicts and repeated ids are common.
#[derive(Clone, Debug)]
enum Step {
    Store {
        project: u8,
        text: u8,
        slot: u8,
        value: u8,
        negated: bool,
        change: bool,
        ends: bool,
        kind: u8,
        pending: bool,
    },
    Say {
        project: u8,
        session: u8,
        texts: Vec<(u8, u8)>,
    },
    Link {
        a: u8,
        b: u8,
        relationship: u8,
    },
    Resolve {
        which: u8,
        winner: u8,
    },
    Update {
        which: u8,
        text: u8,
        value: u8,
    },
    Delete {
        which: u8,
    },
    Attach,
    /// Some memories were shown on a day.
    Use {
        which: u8,
        day: u8,
    },
    /// Records of what is there, some of them changed, some of them of memories that were erased since.
    Import {
        strategy: u8,
        change: u8,
        keep: bool,
    },
    Unlink {
        which: u8,
    },
    /// Another weight for a link.
    Weigh {
        which: u8,
        weight: u8,
    },
    HandOff {
        project: u8,
        session: u8,
        messages: Vec<(u8, u8)>,
    },
    Extract {
        turns: Vec<u8>,
        text: u8,
        value: u8,
    },
    Canonicalize {
        which: Vec<u8>,
        canonical: u8,
    },
    /// One step of a clearing, or the next one of a clearing that is not over.
    Clear {
        target: u8,
        rows_max: u8,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..2u8, 0..12u8, 0..3u8, 0..3u8, any::<bool>(), any::<bool>(), any::<bool>(), 0..7u8, any::<bool>()).prop_map(
            |(project, text, slot, value, negated, change, ends, kind, pending)| Step::Store {
                project, text, slot, value, negated, change, ends, kind, pending
            }
        ),
        3 => (0..2u8, 0..3u8, proptest::collection::vec((0..12u8, 0..3u8), 0..4))
            .prop_map(|(project, session, texts)| Step::Say { project, session, texts }),
        2 => (any::<u8>(), any::<u8>(), 1..9u8).prop_map(|(a, b, relationship)| Step::Link { a, b, relationship }),
        2 => (any::<u8>(), 0..3u8).prop_map(|(which, winner)| Step::Resolve { which, winner }),
        2 => (any::<u8>(), 0..12u8, 0..3u8).prop_map(|(which, text, value)| Step::Update { which, text, value }),
        1 => any::<u8>().prop_map(|which| Step::Delete { which }),
        1 => Just(Step::Attach),
        2 => (any::<u8>(), 0..4u8).prop_map(|(which, day)| Step::Use { which, day }),
        2 => (1..4u8, any::<u8>(), any::<bool>())
            .prop_map(|(strategy, change, keep)| Step::Import { strategy, change, keep }),
        1 => any::<u8>().prop_map(|which| Step::Unlink { which }),
        2 => (any::<u8>(), any::<u8>()).prop_map(|(which, weight)| Step::Weigh { which, weight }),
        2 => (0..2u8, 0..3u8, proptest::collection::vec((0..6u8, 0..2u8), 0..4))
            .prop_map(|(project, session, messages)| Step::HandOff { project, session, messages }),
        2 => (proptest::collection::vec(any::<u8>(), 0..3), 0..12u8, 0..3u8)
            .prop_map(|(turns, text, value)| Step::Extract { turns, text, value }),
        2 => (proptest::collection::vec(any::<u8>(), 1..4), any::<u8>())
            .prop_map(|(which, canonical)| Step::Canonicalize { which, canonical }),
        1 => (0..5u8, 1..20u8).prop_map(|(target, rows_max)| Step::Clear { target, rows_max }),
    ]
}

/// Conflicts exist under ids that apply made; later steps resolve them, too.
fn known_links(model: &Model, world: &mut World) {
    for memory in &world.memories {
        for link in TenantRows::new(model, &tenant()).links_from(*memory, 100) {
            if !world.links.contains(&link.id) {
                world.links.push(link.id);
            }
        }
    }
}

/// A project's export reads its own key ranges, and a tenant's reads every row.
fn exports_of_projects_are_parts_of_the_whole(rows: TenantRows<'_>) {
    for project in rows
        .projects(usize::MAX)
        .into_iter()
        .filter(|project| !project.name.is_empty())
    {
        let key = name_key(&project.name);
        let has_memory = |id| {
            rows.resolved(id)
                .is_some_and(|memory| memory.scope.project_key() == key)
        };
        let mut expected: Vec<Record> = Export::new(rows, ExportScope::default(), ExportKinds::ALL).collect();
        expected.retain(|record| match record {
            Record::Session(session) => name_key(&session.project) == key,
            Record::Turn(turn, _) => turn.scope.project_key() == key,
            Record::Memory(record) => has_memory(record.memory.id),
            Record::Link(link) => has_memory(link.source) && has_memory(link.target),
            Record::Redirect(redirect) => has_memory(redirect.to),
            Record::Tombstone(..) => false,
        });
        let scope = ExportScope {
            project: project.name,
            ..ExportScope::default()
        };
        assert_eq!(Vec::from_iter(Export::new(rows, scope, ExportKinds::ALL)), expected);
    }
}

proptest! {
    #![proptest_config(convergence::seeded(128))]

    #[test]
    fn invariants_hold_after_every_entry_and_replicas_agree(steps in proptest::collection::vec(step(), 1..60)) {
        let (mut model, mut replica, mut world) = (Model::default(), Model::default(), World::default());
        for (at, step) in steps.iter().enumerate() {
            known_links(&model, &mut world);
            if matches!(step, Step::Import { .. }) {
                let tenant = tenant();
                let rows = TenantRows::new(&model, &tenant);
                world.records = Export::new(rows, ExportScope::default(), ExportKinds::ALL).collect();
            }
            let Some(command) = world.command(step) else { continue };
            let at = i64::try_from(at).expect("few steps");
            // Now and then the clock goes back: stamps must not.
            let stamp = Stamp { wall: Millis(10_000 + at * 10 - (at % 7) * 15), logical: 0 };
            let request = Request { id: RequestId(format!("r{at}")), arguments: 7 };
            let entry = Entry { stamp, principal: Principal("key:a".to_owned()), request: Some(request), command };
            let applied = apply(&mut model, &entry);
            prop_assert_eq!(&apply(&mut replica, &entry), &applied);
            if let (Outcome::Cleared(cleared), Command::Tenant(TenantCommand::Clear(clear))) = (&applied.outcome, &entry.command) {
                world.clearing = cleared.next.clone().map(|point| (clear.target.clone(), point));
            }
            let violations = invariant::check(model.rows());
            prop_assert!(violations.is_empty(), "after step {} {:?}: {:?}", at, step, violations);
            let tenant = tenant();
            let rows = TenantRows::new(&model, &tenant);
            for memory in world.memories.iter().filter_map(|id| rows.memory(*id)) {
                for limit in [1, 2, 100] {
                    prop_assert_eq!(rows.evidence_of(&memory, limit), rows.evidence(memory.id, limit));
                }
            }
            // A retry gives the first outcome and changes no memory.
            let before = model.clone();
            let again = apply(&mut model, &entry);
            let mut first = applied.outcome.clone();
            if let Outcome::Deleted { label, .. } = &mut first {
                // Nothing of an erased text is kept.
                label.clear();
            }
            prop_assert_eq!(&again.outcome, &first);
            prop_assert!(again.effects.changed.is_empty());
            let changed = before.rows().zip(model.rows()).filter(|(a, b)| a != b).count();
            prop_assert!(changed <= 1, "a retry changed {} rows besides the stamp", changed);
            apply(&mut replica, &entry);
        }
        exports_of_projects_are_parts_of_the_whole(TenantRows::new(&model, &tenant()));
        prop_assert_eq!(model, replica);
    }

    #[test]
    fn a_request_id_used_with_other_arguments_is_refused(text in 0..12u8) {
        let (mut model, mut world) = (Model::default(), World::default());
        let store = Step::Store { project: 0, text, slot: 0, value: 0, negated: false, change: false, ends: false, kind: 0, pending: false };
        let mut entry = |arguments, world: &mut World| {
            let command = world.command(&store).expect("a store is always possible");
            let request = Request { id: RequestId("same".to_owned()), arguments };
            let stamp = Stamp { wall: Millis(5), logical: 0 };
            apply(&mut model, &Entry { stamp, principal: Principal("key:a".to_owned()), request: Some(request), command }).outcome
        };
        let first = entry(1, &mut world);
        prop_assert_eq!(entry(1, &mut world), first);
        prop_assert!(matches!(entry(2, &mut world), Outcome::Rejected(_)));
    }
}
