//! Erasures where one site got a memory only after its edit, and so has less of its history than the other.

use crate::selector::Selector;
use waggle_domain::base::id::{LinkId, Principal};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::Step;
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::state::command::{Command, StoreLink, TenantCommand};
use waggle_domain::state::tables::{Key, Row, Tables, TenantKey};

use super::Op::*;
use super::histories::start;
use super::{Op, Run, leader, memories, tenant};

pub(super) fn play(run: &mut Run, history: &[(Op, usize, u8)]) {
    for (op, site, n) in history {
        run.step(*op, *site, *n).expect("the model holds");
    }
}

pub(super) fn contents(run: &Run, site: usize) -> Vec<String> {
    memories(&run.sites.models[site])
        .into_iter()
        .map(|one| one.content)
        .collect()
}

fn erase_at(run: &mut Run, site: usize, author: &str) {
    let targets = leader::select(run.sites.rows(site), Selector::Author(&Principal(author.to_owned())));
    run.erasure(site, Step::Remove(targets));
}

pub(super) fn has_text(run: &Run, site: usize, text: &str) -> bool {
    run.sites.models[site]
        .rows()
        .any(|row| format!("{row:?}").contains(text))
}

/// Author 0 has written `word1end`, and author 1 has replaced it. The second site has only that edit, and has erased its author.
fn erased_at_the_late_site() -> Run {
    let mut run = start([true, true]);
    play(&mut run, &[(Store, 0, 0), (Edit, 0, 6), (Settle, 0, 0), (Backup, 1, 0)]);
    erase_at(&mut run, 1, "site:s0/key:1");
    run
}

#[test]
fn the_erased_edit_leaves_the_late_site_and_the_earlier_wording_arrives_later() {
    for limit in [1, usize::MAX] {
        let mut run = erased_at_the_late_site();
        assert!(!has_text(&run, 1, "word2end"));
        run.settle();
        play(&mut run, &[(Restore, 1, 0), (Settle, 0, 0)]);
        assert!(!has_text(&run, 1, "word2end"));
        assert_eq!(contents(&run, 0), ["word2end"]);

        erase_at(&mut run, 0, "key:1");
        while run.pull(1, limit) {}
        run.erased.push("word2end".to_owned());
        play(&mut run, &[(Restore, 1, 0), (Backup, 1, 0), (Recover, 1, 0)]);
        assert_eq!([contents(&run, 0), contents(&run, 1)], [["word1end"], ["word1end"]]);
        run.finish().unwrap();
    }
}

#[test]
fn a_rewrite_that_arrives_while_the_late_site_has_no_copy_still_supports_the_memory() {
    let mut run = erased_at_the_late_site();
    run.settle();
    let memory = memories(&run.sites.models[0]).remove(0);
    run.sites.author = Principal("key:4".to_owned());
    run.edit(0, &memory);
    run.settle();
    erase_at(&mut run, 0, "key:1");
    run.settle();
    erase_at(&mut run, 1, "site:s0/key:0");
    run.settle();
    assert_eq!([contents(&run, 0), contents(&run, 1)], [["word3end"], ["word3end"]]);
}

#[test]
fn an_erasure_at_home_reaches_the_late_site_in_batches_of_any_size() {
    for limit in 1..5 {
        let mut run = start([true, true]);
        play(&mut run, &[(Store, 0, 0), (Edit, 0, 6), (Settle, 0, 0)]);
        erase_at(&mut run, 0, "key:1");
        while run.pull(1, limit) | run.pull(0, limit) {}
        run.erased.push("word2end".to_owned());
        assert_eq!([contents(&run, 0), contents(&run, 1)], [["word1end"], ["word1end"]]);
        run.finish().unwrap();
    }
}

#[test]
fn a_memory_goes_if_no_site_has_any_wording_but_the_erased_one() {
    for first in [Store, Curate] {
        let mut run = start([true, false]);
        run.stop_sharing_turns();
        play(&mut run, &[(first, 1, 0)]);
        let memory = memories(&run.sites.models[1]).remove(0);
        run.sites.author = Principal("key:4".to_owned());
        run.edit(1, &memory);
        play(
            &mut run,
            &[
                (Settle, 0, 0),
                (Delete, 0, 0),
                (Settle, 0, 0),
                (Untrash, 0, 0),
                (Settle, 0, 0),
            ],
        );
        assert_eq!(contents(&run, 1), ["word2end"]);
        erase_at(&mut run, 1, "key:4");
        run.settle();
        assert!(!has_text(&run, 0, "word2end") && !has_text(&run, 1, "word2end"));
    }
}

#[test]
fn an_earlier_wording_that_only_the_peer_has_goes_with_its_speaker() {
    let mut run = start([false, true]);
    run.stop_sharing_turns();
    play(&mut run, &[(Curate, 0, 53), (Pull, 1, 0), (Edit, 0, 6), (Pull, 1, 0)]);
    play(
        &mut run,
        &[(Clear, 1, 1), (Pull, 0, 0), (Untrash, 1, 0), (EraseAuthor, 0, 0)],
    );
    assert_eq!([contents(&run, 0), contents(&run, 1)], [["word2end"], ["word2end"]]);
    assert!(!has_text(&run, 1, "word1end"));
    run.finish().unwrap();
}

#[test]
fn the_edit_that_a_late_site_began_with_outlives_the_first_author() {
    let mut run = start([true, true]);
    run.erases_at_peer_first = true;
    play(
        &mut run,
        &[
            (Store, 0, 6),
            (Edit, 0, 0),
            (Pull, 1, 0),
            (Repeat, 1, 0),
            (EraseAuthor, 0, 1),
        ],
    );
    assert_eq!([contents(&run, 0), contents(&run, 1)], [["word2end"], ["word2end"]]);
    run.finish().unwrap();
}

#[test]
fn neither_a_peers_restore_nor_its_pin_brings_the_erased_edit_back() {
    let mut run = erased_at_the_late_site();
    run.settle();
    let (id, step) = (
        memories(&run.sites.models[0])[0].id,
        super::Step::Update {
            which: 1,
            text: 1,
            value: 0,
        },
    );
    let Some(Command::Tenant(TenantCommand::UpdateMemory(mut pin))) = run.sites.world.command(&step) else {
        unreachable!()
    };
    (pin.id, pin.content, pin.statement, pin.tags) = (id, None, None, Some(vec!["pinned".to_owned()]));
    run.sites.author = Principal("key:0".to_owned());
    run.sites.apply(0, TenantCommand::UpdateMemory(pin).into());
    assert_eq!(
        memories(&run.sites.models[0])[0].stored_tags_without_facts(),
        ["pinned"]
    );
    for op in [Settle, Delete, Settle, Untrash, Settle] {
        play(&mut run, &[(op, 0, 0)]);
        assert!(!has_text(&run, 1, "word2end"), "after {op:?}");
    }
    assert_eq!(contents(&run, 0), ["word2end"]);
    erase_at(&mut run, 0, "key:1");
    run.settle();
    assert_eq!([contents(&run, 0), contents(&run, 1)], [["word1end"], ["word1end"]]);
}

#[test]
fn a_link_that_no_peer_has_returns_with_the_memory() {
    let mut run = Run::sharing("p0", super::Fault::None, [true, true]);
    play(&mut run, &[(Store, 0, 0), (Edit, 0, 6), (Settle, 0, 0)]);
    let (target, id) = (memories(&run.sites.models[1])[0].id, LinkId::from_bytes([9; 16]));
    run.act_as(Store, 1, 0);
    let source = run.store(1, 1, false);
    let link = StoreLink {
        tenant: tenant(),
        id,
        source,
        target,
        relationship: Relationship::DependsOn,
        weight_thousandths: 500,
    };
    run.sites.apply(1, TenantCommand::StoreLink(link).into());
    erase_at(&mut run, 1, "site:s0/key:1");
    play(&mut run, &[(Pull, 0, 0)]);
    assert!(run.sites.rows(1).memory(target).is_none());
    erase_at(&mut run, 0, "key:1");
    play(&mut run, &[(Settle, 1, 0)]);
    assert!(run.sites.rows(1).link(id).is_some());
}

#[test]
fn an_imported_memory_without_evidence_outlives_somebody_who_repeated_its_words() {
    let mut run = start([true, true]);
    play(&mut run, &[(Store, 0, 0)]);
    // As the import of an edited memory leaves it, with neither evidence nor versions.
    let mut memory = memories(&run.sites.models[0]).remove(0);
    (memory.evidence_count, memory.updated_at) = (0, Millis(memory.recorded_at.0 + 1));
    let key = |key| Key::Tenant(tenant(), key);
    run.sites.models[0].delete(key(TenantKey::Evidence(memory.id, 1)));
    run.sites.models[0].put(key(TenantKey::Memory(memory.id)), Row::Memory(Box::new(memory.clone())));
    run.act_as(Store, 0, 6);
    let mut again = run.statement(0, false);
    let new = &mut again.memories[0];
    (new.content, new.evidence.text, new.statement) = (memory.content.clone(), memory.content, memory.statement);
    run.sites.apply(0, TenantCommand::Remember(again).into());
    assert_eq!(memories(&run.sites.models[0])[0].evidence_count, 1);
    erase_at(&mut run, 0, "key:1");
    assert_eq!(contents(&run, 0), ["word1end"]);
}

#[test]
fn a_note_that_a_peer_restores_over_an_edit_is_still_its_speakers() {
    let mut run = start([true, true]);
    play(
        &mut run,
        &[(Curate, 0, 6), (Settle, 0, 0), (Repeat, 1, 0), (Edit, 0, 0)],
    );
    play(&mut run, &[(Delete, 1, 0), (Untrash, 1, 0), (EraseAuthor, 0, 1)]);
    assert!(!has_text(&run, 0, "word1end"));
    run.finish().unwrap();
}

#[test]
fn an_edit_that_a_rollback_undid_leaves_the_peers_history_with_its_author() {
    let late = [
        (Store, 0, 0),
        (Backup, 0, 0),
        (Edit, 0, 6),
        (Pull, 1, 0),
        (Delete, 0, 0),
        (Restore, 0, 0),
    ];
    let early = [
        (Store, 0, 0),
        (Settle, 0, 0),
        (Backup, 0, 0),
        (Edit, 0, 6),
        (Settle, 0, 0),
        (Restore, 0, 0),
    ];
    let live = [
        (Store, 0, 0),
        (Backup, 0, 0),
        (Edit, 0, 6),
        (Settle, 0, 0),
        (Restore, 0, 0),
        (Settle, 0, 0),
    ];
    for (history, erases_at_peer_first) in [late, early, live]
        .into_iter()
        .flat_map(|one| [(one, false), (one, true)])
    {
        let mut run = start([false, false]);
        run.erases_at_peer_first = erases_at_peer_first;
        play(&mut run, &history);
        play(&mut run, &[(EraseAuthor, 0, 1)]);
        assert_eq!([contents(&run, 0), contents(&run, 1)], [["word1end"], ["word1end"]]);
        assert!(!has_text(&run, 1, "word2end"));
        run.finish().unwrap();
    }
}

#[test]
fn a_deleted_copy_whose_writer_is_unknown_keeps_its_wording() {
    let mut run = start([false, true]);
    play(
        &mut run,
        &[
            (Store, 1, 0),
            (Pull, 0, 0),
            (Edit, 0, 0),
            (Edit, 1, 0),
            (Settle, 0, 0),
            (Delete, 1, 0),
        ],
    );
    play(
        &mut run,
        &[(Repeat, 0, 7), (Settle, 0, 0), (Clear, 0, 0), (EraseAuthor, 0, 2)],
    );
    assert!(has_text(&run, 1, "word2end"));
    run.finish().unwrap();
}
