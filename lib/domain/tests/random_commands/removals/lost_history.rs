//! Erasures of a memory whose versions or evidence no longer tell its whole history, as after a rollback or in a conflict copy.

use waggle_domain::graph::attributes::Annotated;
use waggle_domain::state::command::{Command, DedupReason, SimilarMemory, TenantCommand};

use super::super::Step;
use super::Op::*;
use super::authors::CURATOR;
use super::histories::start;
use super::late_copies::{contents, has_text, play};
use super::{Run, memories};

/// Author 0 has stored a memory, and author 1 has given it a label, a tag and metadata.
fn annotated(erases_at_peer_first: bool) -> Run {
    let mut run = start([true, true]);
    run.erases_at_peer_first = erases_at_peer_first;
    play(&mut run, &[(Store, 0, 0), (Settle, 0, 0)]);
    let step = Step::Update {
        which: 1,
        text: 1,
        value: 0,
    };
    let Some(Command::Tenant(TenantCommand::UpdateMemory(mut update))) = run.sites.world.command(&step) else {
        unreachable!()
    };
    (update.id, update.content, update.statement) = (memories(&run.sites.models[0])[0].id, None, None);
    (update.label, update.tags) = (
        Some("her-label".to_owned()),
        Some(vec!["her-tag".to_owned(), "t1".to_owned()]),
    );
    update.metadata = Some(r#"{"her-key":1}"#.to_owned());
    run.act_as(Edit, 0, 6);
    run.sites.apply(0, TenantCommand::UpdateMemory(update).into());
    run.settle();
    run.erased
        .extend(["her-label", "her-tag", "her-key"].map(str::to_owned));
    run
}

#[test]
fn conflict_copies_lose_the_label_tag_and_metadata_that_an_erased_author_gave_their_original() {
    for (erases_at_peer_first, loser) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
        let mut run = annotated(erases_at_peer_first);
        // The second conflict is one of the first one's copy.
        for which in [0, 1] {
            play(
                &mut run,
                &[(Edit, loser, which), (Edit, 1 - loser, which), (Settle, 0, 0)],
            );
        }
        let all = memories(&run.sites.models[0]);
        assert!(
            all.len() == 3 && all.iter().all(|one| one.label == "her-label"),
            "{all:?}"
        );

        play(&mut run, &[(EraseAuthor, 0, 1)]);
        assert_eq!(contents(&run, 0), ["word3end", "word5end", "word4end"]);
        for memory in run.sites.models.iter().flat_map(memories) {
            assert_eq!(memory.stored_tags_without_facts(), ["t1"], "{memory:?}");
        }
        run.finish().unwrap();
    }
}

#[test]
fn a_conflict_copy_loses_them_while_its_original_is_in_the_trash() {
    let mut run = annotated(false);
    play(&mut run, &[(Edit, 0, 0), (Edit, 1, 0), (Settle, 0, 0)]);
    play(&mut run, &[(Delete, 0, 0), (EraseAuthor, 0, 1)]);
    assert_eq!(contents(&run, 0), ["word2end"]);
    run.finish().unwrap();
}

#[test]
fn a_peers_lost_edit_still_outlives_the_first_author_after_its_label_was_erased() {
    for erases_at_peer_first in [false, true] {
        let mut run = annotated(erases_at_peer_first);
        play(
            &mut run,
            &[
                (Edit, 1, 0),
                (Edit, 0, 0),
                (Pull, 1, 0),
                (EraseAuthor, 0, 1),
                (EraseAuthor, 0, 0),
            ],
        );
        for site in 0..2 {
            assert!(
                contents(&run, site).contains(&"word2end".to_owned()),
                "{:?}",
                contents(&run, site)
            );
        }
        run.finish().unwrap();
    }
}

#[test]
fn a_note_keeps_the_words_in_which_the_person_who_ran_the_curator_said_the_same() {
    let mut run = start([true, true]);
    play(&mut run, &[(Curate, 0, 6)]);
    let note = memories(&run.sites.models[0]).remove(0);
    run.author = CURATOR;
    let mut again = run.statement(0, true);
    again.memories[0].similar = Some(SimilarMemory {
        id: note.id,
        text_version: note.text_version,
        reason: DedupReason::CanonicalForm,
        similarity_thousandths: 990,
    });
    run.sites.apply(0, TenantCommand::Remember(again).into());
    play(&mut run, &[(Edit, 0, 0), (EraseAuthor, 0, 1)]);
    assert!(!has_text(&run, 0, "word1end"));
    let left = memories(&run.sites.models[0]).remove(0);
    assert_eq!(
        Vec::from_iter(left.aliases.iter().map(|alias| &alias.text)),
        ["word2end"]
    );
}

#[test]
fn a_conflict_copy_loses_a_label_that_an_earlier_erasure_made_of_the_text() {
    let mut run = start([true, false]);
    run.stop_sharing_turns();
    play(&mut run, &[(Store, 0, 6), (Edit, 0, 0), (Settle, 0, 0), (Edit, 1, 0)]);
    play(
        &mut run,
        &[(EraseAuthor, 0, 1), (Edit, 0, 6), (Edit, 1, 0), (EraseAuthor, 0, 2)],
    );
    assert!(!has_text(&run, 0, "word3end") && !has_text(&run, 1, "word3end"));
    run.finish().unwrap();
}

#[test]
fn a_rollback_keeps_the_history_of_a_wording_that_it_cannot_replace() {
    let mut run = start([true, false]);
    run.stop_sharing_turns();
    run.erases_at_peer_first = true;
    play(&mut run, &[(Store, 0, 6), (Edit, 0, 0), (Settle, 0, 0), (Backup, 0, 0)]);
    play(
        &mut run,
        &[(Edit, 1, 0), (EraseAuthor, 0, 1), (Edit, 0, 6), (Clear, 0, 0)],
    );
    play(
        &mut run,
        &[(Pull, 1, 0), (Restore, 0, 0), (EraseAuthor, 0, 2), (EraseAuthor, 0, 1)],
    );
    assert_eq!(contents(&run, 0), ["word2end"]);
    run.finish().unwrap();
}

#[test]
fn a_rollback_keeps_the_evidence_of_a_wording_that_a_peer_brought_back() {
    let mut run = start([false, true]);
    play(&mut run, &[(Curate, 0, 6), (Backup, 0, 0), (Edit, 0, 0), (Pull, 1, 0)]);
    play(
        &mut run,
        &[(Delete, 1, 0), (Untrash, 1, 0), (Settle, 0, 0), (Restore, 0, 0)],
    );
    let note = memories(&run.sites.models[0]).remove(0);
    let evidence = run.sites.rows(0).evidence(note.id, usize::MAX);
    assert_eq!(note.content, "word2end");
    assert!(evidence.iter().any(|(_, one)| one.text == "word2end"), "{evidence:?}");
    play(&mut run, &[(EraseAuthor, 0, 0)]);
    assert!(!has_text(&run, 0, "word2end") && !has_text(&run, 1, "word2end"));
    run.finish().unwrap();
}

#[test]
fn a_notes_first_wording_goes_with_its_speaker_when_only_an_alias_has_it() {
    let mut run = start([true, false]);
    play(
        &mut run,
        &[(Curate, 0, 6), (Edit, 0, 0), (Backup, 0, 0), (Repeat, 0, 6)],
    );
    play(
        &mut run,
        &[(Restore, 0, 0), (Edit, 0, 0), (Untrash, 0, 0), (Delete, 0, 0)],
    );
    play(&mut run, &[(Empty, 0, 0), (Undo, 0, 0)]);
    let note = memories(&run.sites.models[0]).remove(0);
    assert_eq!(run.sites.rows(0).versions(note.id, 1), []);
    play(&mut run, &[(EraseAuthor, 0, 1)]);
    assert!(!has_text(&run, 0, "word1end"));
    assert_eq!(contents(&run, 0), ["word2end"]);
    run.finish().unwrap();
}

#[test]
fn an_edit_without_a_version_is_undone_although_the_peer_erased_it_first() {
    let mut run = start([false, false]);
    run.stop_sharing_turns();
    run.erases_at_peer_first = true;
    play(&mut run, &[(Store, 0, 6), (Edit, 0, 0), (Backup, 0, 0), (Store, 0, 0)]);
    play(
        &mut run,
        &[(Erase, 0, 2), (Delete, 0, 0), (Restore, 0, 0), (EraseAuthor, 0, 0)],
    );
    assert!(!has_text(&run, 0, "word2end") && !has_text(&run, 1, "word2end"));
    assert_eq!([contents(&run, 0), contents(&run, 1)], [["word1end"], ["word1end"]]);
    run.finish().unwrap();
}

#[test]
fn a_session_that_a_peers_memory_has_passed_to_can_be_cleared() {
    let mut run = start([true, true]);
    run.stop_sharing_turns();
    play(
        &mut run,
        &[(Store, 0, 17), (Repeat, 0, 78), (Edit, 0, 0), (Settle, 0, 0)],
    );
    play(
        &mut run,
        &[(ClearSession, 0, 2), (Settle, 0, 0), (Edit, 1, 0), (ClearSession, 1, 0)],
    );
    assert_ne!(memories(&run.sites.models[1])[0].scope.session_id, "s0");
    run.finish().unwrap();
}

#[test]
fn a_peer_gets_the_evidence_of_a_wording_that_an_erasure_brings_back() {
    let mut run = start([false, true]);
    run.stop_sharing_turns();
    play(&mut run, &[(Curate, 1, 0), (Pull, 0, 0), (Edit, 0, 6), (Edit, 0, 0)]);
    play(&mut run, &[(EraseAuthor, 0, 0), (Delete, 0, 0), (EraseAuthor, 0, 1)]);
    assert!(!has_text(&run, 0, "word2end") && !has_text(&run, 1, "word2end"));
    run.finish().unwrap();
}

#[test]
fn a_repetition_that_replaced_an_erased_wording_goes_with_its_own_author() {
    let mut run = start([false, true]);
    run.stop_sharing_turns();
    run.erases_at_peer_first = true;
    play(&mut run, &[(Store, 0, 6), (Edit, 0, 0), (Pull, 1, 0), (Repeat, 1, 0)]);
    play(&mut run, &[(EraseAuthor, 0, 0), (Clear, 0, 0), (EraseAuthor, 0, 2)]);
    assert!(!has_text(&run, 0, "word3end") && !has_text(&run, 1, "word3end"));
    run.finish().unwrap();
}

#[test]
fn what_somebody_said_stays_theirs_when_a_peers_rollback_brings_it_back() {
    let mut run = start([false, true]);
    run.stop_sharing_turns();
    play(&mut run, &[(Say, 1, 0), (Settle, 0, 0), (Backup, 0, 0), (Edit, 1, 0)]);
    play(
        &mut run,
        &[(Repeat, 0, 0), (EraseAuthor, 0, 0), (Repeat, 0, 0), (Restore, 0, 0)],
    );
    play(
        &mut run,
        &[(Edit, 0, 6), (Pull, 1, 0), (Restore, 0, 0), (EraseAuthor, 0, 2)],
    );
    assert!(!has_text(&run, 0, "word1end") && !has_text(&run, 1, "word1end"));
    run.finish().unwrap();
}

#[test]
fn a_title_in_the_trash_does_not_outlive_the_turn_that_it_quotes() {
    let mut run = start([true, true]);
    play(&mut run, &[(Backup, 1, 0), (Curate, 1, 2), (Store, 0, 0), (Pull, 0, 0)]);
    play(
        &mut run,
        &[(Clear, 0, 84), (Store, 0, 41), (ClearSession, 0, 53), (Restore, 1, 0)],
    );
    play(
        &mut run,
        &[(Untrash, 1, 0), (Settle, 0, 0), (Restore, 1, 0), (Settle, 0, 0)],
    );
    play(&mut run, &[(Empty, 0, 7), (EraseAuthor, 0, 2)]);
    assert!(!has_text(&run, 0, "word1end") && !has_text(&run, 1, "word1end"));
    run.finish().unwrap();
}

#[test]
fn an_edit_that_an_earlier_erasure_made_the_first_version_goes_with_its_author() {
    let mut run = start([false, true]);
    run.stop_sharing_turns();
    play(&mut run, &[(Store, 1, 0), (Pull, 0, 0), (Edit, 0, 6), (Pull, 1, 0)]);
    play(
        &mut run,
        &[(Edit, 0, 0), (Backup, 0, 0), (Delete, 0, 0), (Settle, 0, 0)],
    );
    play(&mut run, &[(Restore, 0, 0), (EraseAuthor, 0, 2), (EraseAuthor, 0, 1)]);
    assert!(!has_text(&run, 1, "word2end"));
    assert_eq!(contents(&run, 1), ["word3end"]);
    run.finish().unwrap();
}
