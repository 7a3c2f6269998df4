//! What users see after two sites changed the same thing.

use waggle_domain::federation::{Action, Batch, Record, RecordKey, Refusal, Share, Shipped, Value};
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{ResolveConflict, TenantCommand};

use super::Step;
use super::sites::{ALL, Sites};
use super::world::tenant;

pub(super) fn store(text: u8, slot: u8, value: u8) -> Step {
    Step::Store {
        project: 0,
        text,
        slot,
        value,
        negated: false,
        change: false,
        ends: false,
        kind: 0,
        pending: false,
    }
}

pub(super) const fn edit(which: u8, text: u8) -> Step {
    Step::Update { which, text, value: 0 }
}

fn merge(which: u8, canonical: u8) -> Step {
    Step::Canonicalize {
        which: vec![which],
        canonical,
    }
}

/// Two sites that share "content 1" and "content 2" each take a step during a partition.
fn after(a: Step, b: Step) -> Sites {
    let mut sites = Sites::new(2);
    sites.join(0, 1, "*", ALL);
    sites.step(0, &store(1, 1, 0));
    sites.step(0, &store(2, 2, 0));
    sites.settle();
    sites.step(0, &a);
    sites.step(1, &b);
    sites.settle();
    sites.assert_equal(&["P0"]);
    sites
}

/// The texts that hold at a site, and the number of open conflicts.
pub(super) fn seen(sites: &Sites, site: usize) -> (String, u64) {
    let current = sites
        .rows(site)
        .memories_after(None, 99)
        .into_iter()
        .filter(|memory| memory.valid_to.is_none());
    let mut texts: Vec<_> = current.map(|memory| memory.content.replace("content ", "")).collect();
    texts.sort();
    (texts.join(" "), sites.rows(site).state().counters.open_conflicts)
}

#[test]
fn the_loser_of_a_concurrent_edit_stays_as_a_conflict() {
    assert_eq!(seen(&after(edit(1, 5), edit(1, 7)), 0), ("1 5 7".into(), 1));
    assert_eq!(seen(&after(merge(1, 0), edit(1, 7)), 0), ("1 7".into(), 1));
}

#[test]
fn equal_edits_and_repeats_are_no_conflict() {
    assert_eq!(seen(&after(edit(1, 5), edit(1, 5)), 0), ("1 5".into(), 0));
    assert_eq!(seen(&after(edit(1, 5), store(3, 2, 0)), 0), ("1 5".into(), 0));
}

#[test]
fn a_deletion_wins_and_leaves_no_text_in_any_row() {
    for other in [edit(1, 7), merge(1, 0)] {
        let sites = after(Step::Delete { which: 1 }, other);
        assert_eq!(seen(&sites, 1), ("1".into(), 0));
        let rows = format!("{:?}", sites.models);
        assert!(rows.contains("content 1") && !rows.contains("content 2") && !rows.contains("content 7"));
    }
}

#[test]
fn opposite_merges_keep_one_memory_with_all_evidence() {
    let sites = after(merge(0, 1), merge(1, 0));
    assert_eq!(seen(&sites, 0), ("1".into(), 0));
    assert_eq!(sites.rows(0).evidence(sites.world.memories[0], 9).len(), 2);
}

#[test]
fn a_fact_learned_twice_is_shown_once() {
    assert_eq!(seen(&after(store(5, 0, 0), store(5, 0, 0)), 0), ("1 2 5".into(), 0));
}

#[test]
fn contradicting_facts_conflict_and_opposite_resolutions_keep_one() {
    let mut sites = after(store(5, 0, 0), store(7, 0, 1));
    assert_eq!(seen(&sites, 0), ("1 2 5 7".into(), 1));
    let link = sites.rows(0).conflicts_back(false, None, 1)[0];
    for site in [0, 1] {
        let winner = Some(sites.world.memories[2 + site]);
        sites.apply(
            site,
            TenantCommand::ResolveConflict(ResolveConflict {
                tenant: tenant(),
                link,
                winner,
                note: String::new(),
                valid_to: None,
            })
            .into(),
        );
    }
    sites.settle();
    sites.assert_equal(&["P0"]);
    assert_eq!(seen(&sites, 0), ("1 2 7".into(), 0));
}

#[test]
fn a_restored_site_that_edits_again_loses_neither_edit() {
    let mut sites = after(Step::Attach, Step::Attach);
    let copy = sites.models[0].clone();
    sites.step(0, &edit(1, 5));
    sites.settle();
    sites.restore(0, copy);
    sites.step(0, &edit(1, 7));
    sites.settle();
    assert_eq!(seen(&sites, 0), ("1 5 7".into(), 1));
}

#[test]
fn a_hub_forwards_only_when_both_sides_allow_transit() {
    let mut sites = Sites::new(3);
    sites.join(0, 1, "*", ALL);
    sites.join(0, 2, "*", ALL);
    sites.step(1, &store(1, 0, 0));
    for (site, peer) in [(0, 2), (2, 0)] {
        sites.settle();
        assert!(!format!("{:?}", sites.models[2]).contains("content"));
        sites.share(site, peer, "*", Some(Share { transit: true, ..ALL }));
    }
    sites.settle();
    assert_eq!(sites.rows(2).memories_after(None, 1)[0].author.0, "site:s1/key:k");
}

#[test]
fn a_deletion_takes_only_the_twins_that_its_site_has_seen() {
    let mut sites = after(store(5, 0, 0), store(5, 0, 0));
    sites.step(0, &Step::Delete { which: 2 });
    sites.settle();
    assert_eq!(seen(&sites, 1), ("1 2".into(), 0));

    sites.share(1, 0, "*", Some(Share { send: false, ..ALL }));
    sites.step(0, &store(7, 0, 0));
    sites.step(1, &store(7, 0, 0));
    sites.settle();
    sites.step(0, &Step::Delete { which: 4 });
    sites.settle();
    assert_eq!(seen(&sites, 1), ("1 2 7".into(), 0));
    assert_eq!(sites.rows(1).evidence(sites.world.memories[5], 9).len(), 1);
}

#[test]
fn a_deleted_link_does_not_return_through_a_merge() {
    let mut sites = after(
        store(5, 0, 0),
        Step::Link {
            a: 0,
            b: 1,
            relationship: 1,
        },
    );
    assert_eq!(sites.rows(0).state().counters.links_total(), 1);
    sites.step(0, &Step::Unlink { which: 0 });
    sites.step(1, &merge(1, 2));
    sites.settle();
    assert_eq!(sites.rows(0).state().counters.links_total(), 0);
}

#[test]
fn a_peer_cannot_grow_a_record_past_its_limit_or_freeze_a_live_memory() {
    let mut sites = after(Step::Attach, Step::Attach);
    let id = sites.world.memories[0];
    let mut record = sites.rows(1).record(RecordKey::Memory(id)).expect("a record");
    let mut deliver = |record| {
        let records = vec![Shipped {
            erased: false,
            record,
            vector: VectorDraft::None,
        }];
        sites.federate(
            1,
            0,
            Action::Merge(Batch {
                records,
                ..Batch::default()
            }),
        );
    };
    deliver(Record::tombstone(RecordKey::Validity(id), record.projects.clone()));
    // Each batch adds one large revision, and repeats the earlier ones with small values.
    for number in 1..40 {
        let mut head = record.heads[0].clone();
        head.id.stamp.logical += number;
        record.heads.push(head);
        let mut sent = record.clone();
        let Value::Memory(memory) = &mut sent.heads[number as usize].value else {
            panic!("a memory")
        };
        memory.content = "x".repeat(65_000);
        deliver(sent);
    }
    let reasons: Vec<_> = sites
        .rows(1)
        .quarantine("s0")
        .into_iter()
        .map(|(_, entry)| entry.reason)
        .collect();
    assert_eq!(reasons, [Refusal::TooLarge, Refusal::InvalidRecord]);
}
