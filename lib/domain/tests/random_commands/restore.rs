//! A backup taken in the middle of random commands, restored with the erasures of the end.

use std::convert::Infallible;

use proptest::prelude::*;
use waggle_domain::apply::apply;
use waggle_domain::apply::restore::{self, Sweep};
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::query::invariant;
use waggle_domain::state::command::Entry;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, Row};

use super::world::{World, tenant};
use super::{Step, known_links, step};

const NOW: Stamp = Stamp {
    wall: Millis(10_000),
    logical: 0,
};

fn run(model: &mut Model, world: &mut World, steps: &[Step]) {
    for step in steps.iter().filter(|step| !matches!(step, Step::Import { .. })) {
        known_links(model, world);
        let Some(command) = world.command(step) else { continue };
        let entry = Entry {
            stamp: NOW,
            principal: Principal("key:a".to_owned()),
            request: None,
            command,
        };
        apply(model, &entry);
    }
}

proptest! {
    #![proptest_config(super::convergence::seeded(128))]

    #[test]
    fn exactly_what_was_erased_since_is_gone_and_invariants_hold(
        before in proptest::collection::vec(step(), 10..40),
        since in proptest::collection::vec(step(), 10..40),
    ) {
        let (mut live, mut world, tenant) = (Model::default(), World::default(), tenant());
        run(&mut live, &mut world, &before);
        let backup = live.clone();
        run(&mut live, &mut world, &since);

        let mut restored = Model::default();
        for (key, row) in backup.rows().filter(|(key, row)| restore::is_backed_up(key, row, None)) {
            restore::load(&mut restored, key.clone(), row.clone());
        }
        let Ok(()) = restore::erasures::<Infallible>(&live, &tenant, &mut |key, row| {
            restore::replay(&mut restored, NOW, key, row);
            Ok(())
        });
        let mut next = Some(Sweep::START);
        while let Some(at) = next.take() {
            next = restore::sweep(&mut restored, NOW, &tenant, &at);
        }

        let violations = invariant::check(restored.rows());
        prop_assert!(violations.is_empty(), "{:?}", violations);
        let (live, rows) = (TenantRows::new(&live, &tenant), TenantRows::new(&restored, &tenant));
        for (key, row) in backup.rows() {
            match row {
                Row::Memory(memory) => {
                    let is_erased = live.tombstone(live.follow(memory.id)).is_some();
                    prop_assert_eq!(rows.memory(memory.id).is_none(), is_erased, "{:?}", key);
                }
                Row::Turn(turn) => prop_assert_eq!(rows.turn(turn.id).is_none(), live.is_gone(turn.id), "{:?}", key),
                _ => {}
            }
        }
        for entry in restored.rows() {
            if let (Key::Tenant(..), Row::Evidence(evidence)) = entry {
                prop_assert!(!live.is_gone(evidence.id), "{:?}", evidence);
            }
        }
    }
}
