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
