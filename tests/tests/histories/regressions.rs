//! Shrunk histories of faults that are fixed.

use anyhow::{Result, ensure};

use crate::explore::replay;
use crate::step;

fn holds(sites: usize, history: &str) -> Result<()> {
    let run = replay(sites, &step::parse(history)?)?;
    let broken = Vec::from_iter(run.failures.iter().map(|failure| failure.describe(sites)));
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    Ok(())
}

#[test]
#[rustfmt::skip]
fn a_clear_takes_both_halves_of_a_joined_project() -> Result<()> {
    holds(1, "
        1 store by=Ana in=shop fact shared
        2 store by=Ana in=depot fact shared
        3 join_projects
        4 clear_project in=shop
    ")
}

#[test]
#[rustfmt::skip]
fn a_bundle_does_not_quote_a_deleted_decision() -> Result<()> {
    holds(1, "
        1 decide by=Ana in=shop
        2 delete by=Ben in=shop of=1a
    ")
}

#[test]
#[rustfmt::skip]
fn two_requests_to_forget_that_overlap_take_no_task() -> Result<()> {
    holds(1, "
        1 store by=Ana in=shop entity shared
        2 store by=Ana in=shop fact shared
        3 forget by=Ana in=shop of=1a reworded alone hooks later
        4 forget by=Ana in=shop of=2a verbatim with-task hooks now
        5 talk by=Ana in=shop chat now
        6 finish of=3
    ")
}

#[test]
#[rustfmt::skip]
fn a_stale_note_takes_no_task() -> Result<()> {
    holds(1, "
        1 store by=Ana in=shop fact shared
        2 drop_stale by=Ana in=shop of=1a hooks now
    ")
}

#[test]
#[rustfmt::skip]
fn the_request_for_a_private_edit_is_hidden() -> Result<()> {
    holds(1, "
        1 store by=Ana fact personal
        2 correct_in_chat by=Ana in=shop of=1a chat now
    ")
}

#[test]
#[rustfmt::skip]
fn a_member_who_leaves_a_pattern_leaves_a_repository_with_a_guest() -> Result<()> {
    holds(1, "
        1 restrict by=Ana pattern restricted Ben
        2 store by=Ana in=acme/api fact shared
        3 add_member in=acme/api project Bot
        4 remove_member pattern Ben
    ")
}

#[test]
#[rustfmt::skip]
fn a_new_member_of_a_pattern_reads_a_renamed_repository() -> Result<()> {
    holds(1, "
        1 restrict by=Ana pattern restricted Ben
        2 store by=Ana in=acme/api fact shared
        3 rename in=acme/api
        4 add_member pattern Bot
    ")
}

#[test]
#[rustfmt::skip]
fn a_branch_does_not_change_a_read_only_project() -> Result<()> {
    holds(2, "
        1 store by=Ana in=shop fact shared
        2 restrict by=Ana in=shop project read-only Ben
        3 retire by=Kei of=1a
    ")
}

#[test]
#[rustfmt::skip]
fn a_move_hides_no_exchange_at_the_other_site() -> Result<()> {
    holds(2, "
        1 decide by=Ana in=shop
        2 move by=Ana in=depot of=1a
    ")
}

#[test]
#[rustfmt::skip]
fn a_move_keeps_an_edit_of_the_other_site() -> Result<()> {
    holds(2, "
        1 store by=Ana in=shop fact shared
        2 disconnect
        3 edit by=Kei of=1a
        4 move by=Ana in=depot of=3a
        5 reconnect
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_row_stays_out_when_another_cell_changes() -> Result<()> {
    holds(1, "
        1 add_page by=Ana in=shop
        2 erase_text of=1b
        3 change_page of=1b change-beside
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_section_stays_out_of_a_copy_of_the_tenant() -> Result<()> {
    holds(1, "
        1 add_page by=Ana in=shop
        2 erase_text of=1a
        3 change_tenant by-backup
        4 import_again of=1b
    ")
}

#[test]
#[rustfmt::skip]
fn retention_revives_no_retired_section() -> Result<()> {
    holds(1, "
        1 add_page by=Ana in=shop
        2 retire of=1a
        3 wait
        4 prune
        5 import_again of=1b
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_section_stays_out_after_an_export_and_import() -> Result<()> {
    holds(1, "
        1 add_page by=Ana in=shop
        2 erase_text of=1b
        3 change_tenant by-export
        4 change_page of=1b change-beside
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_row_stays_out_when_the_other_site_imports() -> Result<()> {
    holds(2, "
        1 add_page by=Ana in=shop
        2 erase_text of=1b
        3 change_page by=Kei of=1b change-beside
        4 change_page by=Kei of=1b move-section
    ")
}

#[test]
#[rustfmt::skip]
fn a_branch_shares_a_note_under_a_name_that_it_has_just_learnt() -> Result<()> {
    holds(2, "
        1 rename by=Admin in=depot
        2 store by=Kei in=depot fact shared
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_row_stays_out_after_a_peer_has_renamed_or_moved_it() -> Result<()> {
    for change in ["rename-page", "move-section"] {
        holds(2, &format!("
            1 add_page by=Kei in=shop
            2 erase_text by=Admin in=shop of=1b
            3 change_page by=Ana in=shop of=1b {change}
            4 import_again by=Kei in=shop of=1b
            5 change_page by=Kei in=shop of=1b change-beside
        "))?;
    }
    Ok(())
}

#[test]
#[rustfmt::skip]
fn erasing_a_section_that_has_moved_takes_its_copy_in_the_trash() -> Result<()> {
    holds(1, "
        1 add_page by=Ana in=shop
        2 change_page by=Ben in=shop of=1a move-section
        3 erase_memory by=Admin in=shop of=1a
    ")
}

#[test]
#[rustfmt::skip]
fn a_row_that_was_edited_and_then_erased_stays_out_when_the_file_changes_it() -> Result<()> {
    holds(1, "
        1 add_page by=Ben in=shop
        2 edit by=Ana in=shop of=1b
        3 erase_text by=Admin in=shop of=1b
        4 change_page by=Ben in=shop of=1b change-beside
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_page_that_was_renamed_stays_out_after_an_export() -> Result<()> {
    holds(1, "
        1 add_page by=Admin in=depot
        2 add_page by=Admin in=depot
        3 erase_text of=2a
        4 change_page of=2a change-beside
        5 erase_memory of=2b
        6 change_page of=2b rename-page
        7 change_tenant by-export
        8 change_page of=1a rewrite
    ")
}

#[test]
#[rustfmt::skip]
fn a_correction_returns_from_the_trash_in_another_page_beside_personal_memory() -> Result<()> {
    holds(1, "
        1 store by=Ana in=depot rule personal
        2 add_page by=Admin in=shop
        3 edit by=Ana of=2a
        4 remove_source by=Bot of=2b
        5 change_page by=Admin of=2a move-section
    ")
}

#[test]
#[rustfmt::skip]
fn a_forgotten_section_stays_out_of_another_page_after_an_export() -> Result<()> {
    holds(1, "
        1 add_page by=Ben in=shop
        2 forget by=Ana in=shop of=1a verbatim alone chat now
        3 change_tenant by=Ana in=shop by-export
        4 change_page by=Admin in=shop of=1a move-section
    ")
}

#[test]
#[rustfmt::skip]
fn an_erased_sentence_stays_out_when_its_section_changes_and_then_moves() -> Result<()> {
    holds(1, "
        1 add_page by=Ben in=shop
        2 erase_memory by=Admin in=shop of=1a
        3 change_page by=Ana in=shop of=1a change-beside
        4 change_page by=Ana in=shop of=1a move-section
    ")
}

#[test]
#[rustfmt::skip]
fn two_requests_to_forget_that_differ_in_one_word_are_both_hidden() -> Result<()> {
    holds(1, "
        1 add_page by=Ana in=depot
        2 store by=Ana in=depot fact shared
        3 forget by=Ana in=depot of=2a reworded alone chat later
        4 forget by=Ana in=shop of=1b reworded alone hooks later
        5 finish by=Ana in=depot of=3
        6 finish by=Ana in=depot of=4
    ")
}

#[test]
#[rustfmt::skip]
fn a_note_is_replaced_in_a_project_that_began_with_imported_conversations() -> Result<()> {
    holds(1, "
        1 decide by=Ana in=depot
        2 delete by=Bot in=shop of=1a
        3 change_tenant by=Bot in=shop by-export
        4 store by=Ben in=depot rule shared
        5 replace by=Bot in=depot of=4a
    ")
}

#[test]
#[rustfmt::skip]
fn a_request_that_is_like_an_earlier_one_may_stay_hidden_after_its_undo() -> Result<()> {
    holds(1, "
        3 store by=Bot in=acme/api decision shared
        8 store by=Admin in=acme/api fact shared
        9 forget by=Ana in=acme/api of=8a reworded with-task chat now
        10 forget by=Ana in=acme/api of=3a reworded alone chat now
        18 undo by=Ana in=acme/api of=10
    ")
}

#[test]
#[rustfmt::skip]
fn two_sites_may_move_one_note_during_an_outage() -> Result<()> {
    holds(2, "
        2 decide by=Ana in=depot
        10 disconnect by=Kei in=shop
        13 move by=Kei in=shop of=2a
        18 move by=Ana in=acme/api of=13.2a
        25 reconnect by=Ana in=shop
    ")
}
