//! Erasures where one site got a memory only after its edit, and so has less of its history than the other.

use waggle_domain::base::id::Principal;
use waggle_domain::governance::erasure::Step;
use waggle_domain::query::erasure::select::Selector;

use super::Op::*;
use super::histories::start;
use super::{Op, Run, leader, memories};

fn play(run: &mut Run, history: &[(Op, usize, u8)]) {
    for (op, site, n) in history {
        run.step(*op, *site, *n).unwrap();
    }
}

fn contents(run: &Run, site: usize) -> Vec<String> {
    memories(&run.sites.models[site])
        .into_iter()
        .map(|one| one.content)
        .collect()
}

fn erase_at(run: &mut Run, site: usize, author: &str) {
    let targets = leader::select(run.sites.rows(site), Selector::Author(&Principal(author.to_owned())));
    run.erasure(site, Step::Remove(targets));
}

fn has_text(run: &Run, site: usize, text: &str) -> bool {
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
