//! Searches random histories for one that breaks the model, and shows that the search finds planted faults.

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use super::{Fault, Op, Run};

/// `PROPTEST_CASES` raises the number of histories, and `WAGGLE_SEED` chooses others.
pub(super) fn runner(shrinks: bool) -> TestRunner {
    #[expect(clippy::disallowed_methods, reason = "a test, and not the domain, reads it")]
    let seed = std::env::var("WAGGLE_SEED").map_or(0, |seed| seed.parse::<u64>().expect("a number") as u8);
    let config = Config {
        cases: Config::default().cases.max(600),
        failure_persistence: None,
        max_shrink_iters: if shrinks { 4_000 } else { 0 },
        ..Config::default()
    };
    TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]))
}

fn search(fault: Fault) -> Result<(), String> {
    use Op::*;
    let ops = vec![
        Store,
        Say,
        Say,
        Edit,
        Supersede,
        Delete,
        Delete,
        Clear,
        Untrash,
        Untrash,
        Empty,
        Erase,
        Retention,
        Backup,
        Restore,
        Restore,
        Undo,
        Recover,
        Pull,
        Pull,
        Settle,
        Settle,
        Edit,
        Backup,
        Repeat,
        Repeat,
        Curate,
        ClearSession,
        EraseAuthor,
        Evict,
    ];
    let history = proptest::collection::vec((proptest::sample::select(ops), 0..2usize, any::<u8>()), 1..70);
    let found = runner(fault == Fault::None).run(
        &(any::<[bool; 2]>(), history, any::<[bool; 2]>()),
        |(has_trash, history, [shares_turns, erases_at_peer_first])| {
            let mut run = Run::new(fault, has_trash);
            run.erases_authors = history.iter().any(|(op, ..)| matches!(op, EraseAuthor));
            run.erases_at_peer_first = erases_at_peer_first;
            if !shares_turns {
                run.stop_sharing_turns();
            }
            history
                .into_iter()
                .try_for_each(|(op, site, n)| run.step(op, site, n))?;
            run.finish()
        },
    );
    found.map_err(|error| format!("{error:?}"))
}

#[test]
fn erased_text_never_returns_nothing_else_is_lost_and_the_sites_converge() {
    assert_eq!(search(Fault::None), Ok(()));
}

#[test]
fn each_planted_fault_is_found() {
    for (fault, symptom) in [
        (Fault::RestoreIgnoresErasures, "erased text"),
        (Fault::RetentionRunsOnTheBackup, "lost"),
        (Fault::PeerDropsGenerations, "the sites differ"),
        (Fault::NoUpgrade, "lost"),
    ] {
        let found = search(fault);
        assert!(
            found.as_ref().is_err_and(|error| error.contains(symptom)),
            "{fault:?}: {found:?}"
        );
    }
}
