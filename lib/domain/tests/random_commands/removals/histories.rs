//! Short histories of concurrent edits and erasures, with the memories that each must leave.

use std::convert::Infallible;

use crate::selector::Selector;
use waggle_domain::base::id::Principal;
use waggle_domain::governance::erasure::Step;
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::query::tenant_restore::pages;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;

use super::Op::*;
use super::authors::CURATOR;
use super::{Fault, Run, leader, memories, tenant};

pub(super) fn start(has_trash: [bool; 2]) -> Run {
    let mut run = Run::new(Fault::None, has_trash);
    run.erases_authors = true;
    run
}

#[test]
fn a_lost_edit_goes_with_its_author_after_the_first_author_was_erased() {
    let mut run = start([false, true]);
    let history = [
        (Curate, 0, 24),
        (Store, 0, 0),
        (EraseAuthor, 0, 1),
        (Edit, 1, 6),
        (Edit, 0, 12),
        (Store, 0, 0),
        (Store, 0, 0),
        (EraseAuthor, 0, 44),
        (EraseAuthor, 0, 186),
    ];
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
    run.finish().unwrap();
}

#[test]
fn a_lost_edit_goes_with_its_author_after_a_rollback_took_its_evidence() {
    let history = [
        (Curate, 1, 0),
        (Backup, 1, 0),
        (Settle, 0, 0),
        (Edit, 1, 0),
        (Edit, 0, 0),
        (Pull, 0, 0),
        (Restore, 1, 0),
        (EraseAuthor, 0, 0),
    ];
    let mut run = start([false, true]);
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
    let contents = |run: &Run| Vec::from_iter(memories(&run.sites.models[0]).into_iter().map(|one| one.content));
    assert!(contents(&run).contains(&"word2end".to_owned()), "{:?}", contents(&run));
    run.step(EraseAuthor, 0, 2).unwrap();
    assert_eq!(contents(&run), [""; 0]);
    run.finish().unwrap();
}

#[test]
fn a_lost_edit_passes_to_its_writer_when_the_first_author_is_erased() {
    let mut run = start([true, true]);
    let history = [
        (Store, 0, 0),
        (Settle, 0, 0),
        (Edit, 1, 0),
        (Edit, 0, 6),
        (EraseAuthor, 0, 0),
    ];
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
    let left = memories(&run.sites.models[0]).into_iter();
    let left = Vec::from_iter(left.map(|one| format!("{} {}", one.content, one.author.0)));
    assert!(
        left.len() == 2 && left[0].starts_with("word3end") && left[1] == "word2end site:s1/key:2",
        "{left:?}"
    );
    run.finish().unwrap();
}

#[test]
fn a_lost_edit_is_still_its_writers_after_the_original_was_deleted_for_good() {
    for (author, left) in [(0, vec!["word2end"]), (2, vec![])] {
        let mut run = start([false, false]);
        let history = [
            (Store, 0, 0),
            (Settle, 0, 0),
            (Edit, 1, 0),
            (Edit, 0, 6),
            (Settle, 0, 0),
            (Delete, 0, 0),
            (EraseAuthor, 0, author),
        ];
        for (op, site, n) in history {
            run.step(op, site, n).unwrap();
        }
        for model in &run.sites.models {
            assert_eq!(Vec::from_iter(memories(model).into_iter().map(|one| one.content)), left);
        }
        run.finish().unwrap();
    }
}

#[test]
fn a_memory_passes_to_the_author_of_the_wording_that_it_gets() {
    let mut run = start([true, true]);
    let history = [
        (Store, 0, 6),
        (Settle, 0, 0),
        (Repeat, 1, 0),
        (Settle, 0, 0),
        (Repeat, 0, 0),
        (EraseAuthor, 0, 1),
        (EraseAuthor, 0, 0),
    ];
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
    let left = memories(&run.sites.models[0]).into_iter();
    assert_eq!(
        Vec::from_iter(left.map(|one| format!("{} {}", one.content, one.author.0))),
        ["word2end site:s1/key:2"]
    );
    run.finish().unwrap();
}

#[test]
fn a_lost_edit_outlives_the_first_author_although_its_site_sent_no_evidence() {
    let mut run = start([false, false]);
    for (op, site, n) in [(Store, 0, 0), (Settle, 0, 0), (Edit, 1, 0), (Edit, 0, 6), (Pull, 1, 0)] {
        run.step(op, site, n).unwrap();
    }
    for (author, left) in [(0, vec!["word3end", "word2end"]), (2, vec!["word3end"])] {
        run.step(EraseAuthor, 0, author).unwrap();
        for model in &run.sites.models {
            assert_eq!(Vec::from_iter(memories(model).into_iter().map(|one| one.content)), left);
        }
    }
    run.finish().unwrap();
}

#[test]
fn no_backup_returns_the_deleted_copy_of_an_erased_edit() {
    let mut run = start([false, false]);
    let edits = [
        (Store, 1, 0),
        (Settle, 0, 0),
        (Edit, 0, 6),
        (Edit, 1, 0),
        (Settle, 0, 0),
    ];
    let removals = [(Backup, 1, 0), (Delete, 0, 3), (EraseAuthor, 0, 1), (Restore, 1, 0)];
    for (op, site, n) in edits.into_iter().chain(removals) {
        run.step(op, site, n).unwrap();
    }
    let left = memories(&run.sites.models[1]).into_iter();
    assert_eq!(Vec::from_iter(left.map(|one| one.content)), ["word3end"]);
    run.finish().unwrap();
}

#[test]
fn a_label_that_an_erasure_made_goes_with_the_text_that_it_repeats() {
    let mut run = start([false, false]);
    let edits = [(Curate, 0, 42), (Edit, 0, 72), (Pull, 1, 0), (Edit, 1, 0)];
    for (op, site, n) in edits.into_iter().chain([(EraseAuthor, 0, 1), (EraseAuthor, 0, 2)]) {
        run.step(op, site, n).unwrap();
    }
    for model in &run.sites.models {
        assert_eq!(memories(model)[0].label, "word2end");
    }
    run.finish().unwrap();
}

#[test]
fn the_erasure_of_an_expired_copy_reaches_the_peer() {
    let mut run = start([false, false]);
    let history = [
        (Store, 0, 0),
        (Store, 1, 0),
        (Delete, 0, 0),
        (Store, 0, 0),
        (Delete, 0, 0),
        (Untrash, 0, 0),
        (Pull, 0, 0),
        (Edit, 0, 126),
        (Edit, 1, 0),
        (EraseAuthor, 0, 107),
        (Backup, 1, 0),
        (Retention, 0, 71),
        (EraseAuthor, 0, 41),
        (Restore, 1, 0),
    ];
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
    run.finish().unwrap();
}

#[test]
fn a_peer_undoes_an_erased_edit_whose_site_has_no_earlier_wording() {
    for later in [None, Some((Repeat, 1, 0))] {
        let mut run = start([false, false]);
        let edits = [
            (Curate, 0, 42),
            (Backup, 0, 0),
            (Edit, 0, 72),
            (Pull, 1, 0),
            (Edit, 1, 0),
            (Pull, 0, 0),
        ];
        for (op, site, n) in
            edits
                .into_iter()
                .chain(later)
                .chain([(Restore, 0, 0), (EraseAuthor, 0, 1), (EraseAuthor, 0, 2)])
        {
            run.step(op, site, n).unwrap();
        }
        for model in &run.sites.models {
            assert_eq!(memories(model)[0].content, "word2end");
        }
        run.finish().unwrap();
    }
}

#[test]
fn a_restored_edit_reaches_a_peer_that_had_only_the_erased_note() {
    let mut run = start([false, true]);
    let edits = [(Curate, 0, 24), (Settle, 0, 0), (Edit, 0, 6), (Delete, 1, 0)];
    for (op, site, n) in edits
        .into_iter()
        .chain([(Backup, 0, 0), (EraseAuthor, 0, 0), (Restore, 0, 0), (Settle, 0, 0)])
    {
        run.step(op, site, n).unwrap();
    }
    for model in &run.sites.models {
        assert_eq!(
            Vec::from_iter(memories(model).into_iter().map(|one| one.content)),
            ["word2end"]
        );
    }
    run.finish().unwrap();
}

#[test]
fn no_backup_returns_an_erased_edit_after_its_copy_and_the_original_were_deleted() {
    for (site, picks) in [(0, [0, 0]), (0, [1, 0]), (1, [0, 0]), (1, [1, 0])] {
        let mut run = start([false, false]);
        let edits = [
            (Store, 1, 0),
            (Settle, 0, 0),
            (Edit, 0, 6),
            (Edit, 1, 0),
            (Settle, 0, 0),
            (Backup, 1, 0),
        ];
        let deletions = picks.into_iter().flat_map(|n| [(Delete, site, n), (Settle, 0, 0)]);
        for (op, site, n) in edits
            .into_iter()
            .chain(deletions)
            .chain([(EraseAuthor, 0, 1), (Restore, 1, 0)])
        {
            run.step(op, site, n).unwrap();
        }
        run.finish().unwrap();
    }
}

#[test]
fn a_peers_rewrite_of_a_copy_that_expired_here_outlives_the_copys_writer() {
    let mut run = start([false, false]);
    let edits = [
        (Store, 1, 0),
        (Settle, 0, 0),
        (Edit, 0, 6),
        (Edit, 1, 0),
        (Settle, 0, 0),
        (Delete, 0, 0),
        (Settle, 0, 0),
    ];
    for (op, site, n) in edits {
        run.step(op, site, n).unwrap();
    }
    let copy = memories(&run.sites.models[0]).remove(0);
    assert_eq!(copy.content, "word2end");
    run.expire(0, copy.id);
    assert_eq!(memories(&run.sites.models[0]), []);
    for (op, site, n) in [(Edit, 1, 0), (EraseAuthor, 0, 1)] {
        run.step(op, site, n).unwrap();
    }
    assert_eq!(memories(&run.sites.models[1])[0].content, "word4end");
}

#[test]
fn an_undo_loses_the_text_that_an_earlier_erasure_gave_it() {
    for removal in [None, Some((Delete, 0, 0))] {
        let mut run = start([false, false]);
        let edits = [
            (Curate, 0, 42),
            (Backup, 0, 0),
            (Edit, 0, 72),
            (Pull, 1, 0),
            (Edit, 1, 0),
            (Pull, 0, 0),
            (Edit, 1, 0),
        ];
        let first = [(Restore, 0, 0), (EraseAuthor, 0, 1)].into_iter().chain(removal);
        for (op, site, n) in edits
            .into_iter()
            .chain(first)
            .chain([(EraseAuthor, 0, 2), (Undo, 0, 0)])
        {
            run.step(op, site, n).unwrap();
        }
        run.finish().unwrap();
    }
}

#[test]
fn the_edit_of_a_note_is_undone_at_its_site_after_a_peer_has_erased_its_evidence() {
    let mut run = start([true, true]);
    run.stop_sharing_turns();
    run.erases_at_peer_first = true;
    for (op, site, n) in [(Curate, 0, 0), (Edit, 0, 6), (EraseAuthor, 0, 1)] {
        run.step(op, site, n).unwrap();
    }
    for model in &run.sites.models {
        assert_eq!(
            Vec::from_iter(memories(model).into_iter().map(|one| one.content)),
            ["word1end"]
        );
        run.assert_erased(model).unwrap();
    }
}

#[test]
fn a_note_outlives_the_curator_who_edited_it_before_a_peer_got_it() {
    for erases_at_peer_first in [false, true] {
        let mut run = start([true, true]);
        run.stop_sharing_turns();
        run.erases_at_peer_first = erases_at_peer_first;
        run.step(Curate, 0, 0).unwrap();
        let note = memories(&run.sites.models[0]).remove(0);
        (run.author, run.sites.author) = (CURATOR, note.author.clone());
        run.edit(0, &note);
        run.step(EraseAuthor, 0, 3).unwrap();
        for model in &run.sites.models {
            let left = memories(model)
                .into_iter()
                .map(|one| (one.content.clone(), one.stored_tags_without_facts()));
            assert_eq!(Vec::from_iter(left), [(note.content.clone(), note.stored_tags())]);
            run.assert_erased(model).unwrap();
        }
    }
}

#[test]
fn a_note_that_returned_without_its_evidence_is_listed_when_an_author_is_erased() {
    let mut run = start([true, true]);
    run.stop_sharing_turns();
    let removals = [
        (Curate, 0, 27),
        (Pull, 1, 0),
        (Delete, 0, 0),
        (Empty, 0, 0),
        (ClearSession, 0, 21),
    ];
    for (op, site, n) in removals
        .into_iter()
        .chain([(Settle, 0, 0), (Untrash, 1, 0), (Settle, 0, 0)])
    {
        run.step(op, site, n).unwrap();
    }
    let listed = leader::review(run.sites.rows(0), Selector::Author(&Principal("key:0".to_owned())));
    assert_eq!(listed, [memories(&run.sites.models[0])[0].id]);
}

#[test]
fn no_backup_returns_an_erased_edit_that_is_the_only_wording_that_it_has() {
    for (repeat, last) in [(None, Recover), (None, Restore), (Some((Repeat, 0, 6)), Recover)] {
        let mut run = start([true, true]);
        let erasure = [
            (Settle, 0, 0),
            (Backup, 1, 0),
            (EraseAuthor, 0, 1),
            (Edit, 1, 0),
            (last, 1, 0),
        ];
        for (op, site, n) in [(Store, 0, 0), (Edit, 0, 6)].into_iter().chain(repeat).chain(erasure) {
            run.step(op, site, n).unwrap();
        }
        run.finish().unwrap();
    }
}

#[test]
fn an_editor_is_not_the_writer_of_the_text_that_a_peer_restores() {
    let mut run = start([true, true]);
    run.stop_sharing_turns();
    let history = [
        (Store, 1, 0),
        (Say, 0, 30),
        (Retention, 1, 0),
        (Edit, 0, 0),
        (Delete, 1, 0),
        (Edit, 0, 60),
        (Settle, 0, 0),
        (Untrash, 1, 0),
        (Pull, 0, 0),
        (Edit, 0, 96),
        (EraseAuthor, 0, 61),
    ];
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
    run.finish().unwrap();
}

#[test]
fn a_recovery_that_drops_a_memory_keeps_its_neighbours_link_count() {
    let mut run = start([false, true]);
    run.stop_sharing_turns();
    let history = [
        (Store, 0, 0),
        (Backup, 0, 0),
        (Supersede, 0, 0),
        (Pull, 1, 0),
        (Restore, 0, 0),
        (Backup, 1, 0),
        (Pull, 1, 0),
        (Repeat, 1, 0),
        (EraseAuthor, 0, 2),
        (Undo, 0, 0),
        (Pull, 1, 0),
        (Recover, 1, 0),
    ];
    run.erases_at_peer_first = true;
    for (op, site, n) in history {
        run.step(op, site, n).unwrap();
    }
}

/// The numbers of erased, unsearched and trimmed items in a site's rollback, which must not have the text.
fn rollback_report(run: &Run, site: usize, mut backup: Model, erased: &str) -> (usize, usize, u64) {
    leader::repeat_erasures(run.sites.rows(site), &mut backup);
    let mut sums = (0, 0, 0);
    let Ok(()) = pages::<Infallible>(TenantRows::new(&backup, &tenant()), &mut |mut page| {
        let report = leader::screen(run.sites.rows(site), &mut page);
        sums = (
            sums.0 + report.erased.len(),
            sums.1 + report.unsearched.len(),
            sums.2 + report.trimmed,
        );
        assert!(!format!("{page:?}").contains(erased), "{page:?}");
        Ok(())
    });
    sums
}

#[test]
fn a_rollback_reports_an_edit_that_a_peer_erased_as_erased() {
    let mut run = start([true, true]);
    for (op, site, n) in [(Store, 0, 0), (Settle, 0, 0), (Edit, 1, 0), (Settle, 0, 0)] {
        run.step(op, site, n).unwrap();
    }
    let backup = run.sites.models[0].clone();
    let targets = leader::select(run.sites.rows(1), Selector::Author(&Principal("key:2".to_owned())));
    run.erasure(1, Step::Remove(targets));
    run.settle();
    assert_eq!(rollback_report(&run, 0, backup, "word2end"), (1, 0, 0));
}
