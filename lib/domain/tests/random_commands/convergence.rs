//! The merge laws, and random interleavings of 3 to 5 sites.

use std::collections::BTreeSet;

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::federation::{Action, FederationKey, Record, RecordKey, Revision, RevisionId, Share, Value};
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::query::federation::feed::digest;
use waggle_domain::state::tables::{Key, TenantKey};

use super::sites::{ALL, Sites};
use super::{Step, step};

#[expect(
    clippy::disallowed_methods,
    reason = "another seed can be chosen for a longer search"
)]
pub(super) fn seeded(cases: u32) -> ProptestConfig {
    let seed = std::env::var("WAGGLE_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// Valid records, including tombstones and histories that overflow when they are merged.
fn record() -> impl Strategy<Value = Record> {
    let id = |number: i64| RevisionId {
        stamp: Stamp {
            wall: Millis(number / 2),
            logical: 0,
        },
        site: format!("s{}", number % 2),
    };
    (btree_set(0..16i64, 0..5), 0..2_000i64, 0..1_000usize).prop_map(move |(heads, from, length)| {
        let heads: Vec<i64> = heads.into_iter().map(|head| head * 201).collect();
        let older = (from..heads.last().copied().unwrap_or(0)).filter(|number| !heads.contains(number));
        Record {
            superseded: older.take(length).map(id).collect(),
            generation: 0,
            heads: heads
                .iter()
                .map(|head| Revision {
                    id: id(*head),
                    value: Value::Removed,
                    mac: None,
                })
                .collect(),
            ..Record::tombstone(RecordKey::LAST, BTreeSet::new())
        }
    })
}

proptest! {
    #![proptest_config(seeded(256))]

    #[test]
    fn merge_is_commutative_associative_and_idempotent(a in record(), b in record(), c in record()) {
        let merge = |a: &Record, b: &Record| a.clone().merge(b.clone());
        prop_assert!(merge(&a, &b) == merge(&b, &a));
        prop_assert!(merge(&merge(&a, &b), &c) == merge(&a, &merge(&b, &c)));
        prop_assert!(merge(&a, &a) == a);
        prop_assert_eq!(merge(&a, &b).is_deleted(), a.is_deleted() || b.is_deleted());
    }
}

#[derive(Clone, Debug)]
enum Event {
    Local(Step),
    Pull {
        from: usize,
        limit: usize,
    },
    /// An earlier batch arrives again, late and reversed.
    Replay(usize),
    Settle,
    Backup,
    Restore,
    Unshare(usize),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        40 => step().prop_map(Event::Local),
        16 => (0..5usize, 1..12usize).prop_map(|(from, limit)| Event::Pull { from, limit }),
        2 => (0..64usize).prop_map(Event::Replay),
        3 => Just(Event::Settle),
        1 => Just(Event::Backup),
        1 => Just(Event::Restore),
        1 => (0..5usize).prop_map(Event::Unshare),
    ]
}

fn interleave(count: usize, is_hub: bool, shares_all: bool, before: &[(usize, Step)], events: &[(usize, Event)]) {
    let (pattern, projects) = if shares_all {
        ("*", &["P0", "P1", "branch"][..])
    } else {
        ("p0/*", &["P0"][..])
    };
    let join = |sites: &mut Sites| {
        for a in 0..if is_hub { 1 } else { count } {
            for b in a + 1..count {
                sites.join(a, b, pattern, Share { transit: is_hub, ..ALL });
            }
        }
    };
    let mut sites = Sites::new(count);
    // Written in format 1, and found by the initial scan.
    for (site, step) in before {
        sites.step(site % count, step);
    }
    join(&mut sites);
    let (mut backups, mut sent) = (sites.models.clone(), Vec::new());
    for (site, event) in events {
        let site = site % count;
        match event {
            Event::Local(step) => {
                if matches!(step, Step::Import { .. }) {
                    sites.world.records =
                        Export::new(sites.rows(site), ExportScope::default(), ExportKinds::ALL).collect();
                }
                sites.step(site, step);
            }
            Event::Pull { from, limit } => {
                if let Some(batch) = sites.read(from % count, site, *limit) {
                    sent.push((from % count, site, batch.clone()));
                    sites.federate(site, from % count, Action::Merge(batch));
                }
            }
            Event::Replay(which) => {
                if let Some((from, to, mut batch)) = sent.get(which % sent.len().max(1)).cloned() {
                    batch.advance = None;
                    batch.records.reverse();
                    sites.federate(to, from, Action::Merge(batch));
                }
            }
            Event::Settle => sites.settle(),
            Event::Backup => backups[site] = sites.models[site].clone(),
            Event::Restore => sites.restore(site, backups[site].clone()),
            Event::Unshare(peer) => sites.share(site, peer % count, pattern, None),
        }
        sites.check(site);
    }
    let deleted: Vec<_> = (0..count)
        .flat_map(|site| sites.rows(site).tombstones_after(None, usize::MAX))
        .collect();
    join(&mut sites);
    sites.settle();
    sites.assert_equal(projects);
    for site in 0..count {
        let rows = sites.rows(site);
        for (key, _) in sites.models[site].rows() {
            if let Key::Tenant(_, TenantKey::Federation(FederationKey::Record(key))) = key {
                assert_eq!(digest(rows, *key), digest(sites.rows(0), *key), "{key}");
            }
        }
        for memory in rows.memories_after(None, usize::MAX) {
            if projects.contains(&memory.scope.project.as_str()) {
                assert!(deleted.iter().all(|(id, _)| *id != memory.id), "{} returned", memory.id);
            } else {
                assert!(
                    rows.record(RecordKey::Memory(memory.id)).is_none(),
                    "{} is not shared",
                    memory.id
                );
            }
        }
    }
}

fn search_interleavings(cases: u32) {
    proptest!(seeded(cases), |(
        count in 3..=5usize,
        is_hub in any::<bool>(),
        shares_all in any::<bool>(),
        before in vec((0..5usize, step()), 0..12),
        events in vec((0..5usize, event()), 1..100),
    )| {
        interleave(count, is_hub, shares_all, &before, &events);
    });
}

#[test]
fn sites_converge_after_any_interleaving() {
    search_interleavings(200);
}

#[test]
fn sites_converge_in_a_long_search() {
    search_interleavings(1_000);
}
