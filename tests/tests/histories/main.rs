//! Random histories of a small company on the real binary, judged by a model of three promises (docs/develop/histories.md).
#![expect(clippy::print_stdout, reason = "a run reports each seed as it goes")]

mod coverage;
mod explore;
mod history;
mod model;
mod operations;
mod readers;
mod regressions;
mod servers;
mod step;

use std::collections::BTreeSet;
use std::env;
use std::ops::RangeInclusive;

use anyhow::{Result, ensure};

use crate::operations::OPERATIONS;

/// Failures of one run that are shrunk. Each takes up to a minute.
const SHRUNK_MAX: usize = 3;

/// Operations that need so much beforehand that a short run of seeds may lack them.
const RARE: [&str; 7] = [
    "1 add_page by=Ana in=shop
     2 erase_text of=1a
     3 import_again by=Ana of=1a
     4 lift_text
     5 import_again by=Ana of=1a
     6 decide by=Ana in=shop
     7 delete_message by=Ben of=6d",
    "1 talk by=Ana in=shop chat now
     2 talk by=Ana in=shop hooks now
     3 store by=Ben in=shop fact shared
     4 back_up
     5 clear_session by=Ana of=1d
     6 erase_session of=2d
     7 erase_person by=Ben
     8 roll_back",
    "1 store by=Ana fact personal
     2 edit by=Ana of=1a
     3 move by=Ana in=shop of=2a",
    "1 store by=Ana in=shop fact shared
     2 restart
     3 wait
     4 store by=Ben in=shop fact shared
     5 prune",
    "1 mask_pins in=depot
     2 rename in=depot
     3 store_pin by=Ana
     4 confine in=depot
     5 store by=Bot in=depot fact shared
     6 store by=Ana in=shop fact shared
     7 store_twin by=Ben of=6a",
    "1 restrict by=Ana pattern restricted Ben
     2 store by=Ana in=acme/api fact shared
     3 restrict by=Ana in=acme/api project restricted Ben
     4 add_member pattern Bot
     5 inherit
     6 remove_member pattern Ben",
    "1 add_page by=Ana in=shop
     2 store by=Ben in=depot fact shared
     3 release by=Ana of=1a
     4 join_projects
     5 delete by=Ben of=2a",
];

fn setting(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// Fails if a promise is broken, or if an operation never succeeded.
fn run(seeds: RangeInclusive<u64>) -> Result<()> {
    let shrunk_max = setting("HISTORY_SHRINK").map_or(Ok(SHRUNK_MAX), |count| count.parse())?;
    let mut unused = BTreeSet::from_iter(OPERATIONS.iter().map(|operation| operation.name));
    let mut failed = 0;
    for history in RARE {
        let run = explore::replay(1, &step::parse(history)?)?;
        unused.retain(|name| !run.done.contains_key(name));
        for failure in &run.failures {
            failed += 1;
            println!("FAILED: {}", failure.describe(1));
        }
    }
    for seed in seeds {
        let run = match explore::explore(seed) {
            Ok(run) => run,
            Err(error) => {
                failed += 1;
                println!("seed {seed} FAILED: {error:#}");
                continue;
            }
        };
        let sites = run.sites();
        unused.retain(|name| !run.done.contains_key(name));
        let digest = ring::digest::digest(&ring::digest::SHA256, run.log.as_bytes());
        println!(
            "seed {seed}: {} steps, digest {:02x?}",
            run.steps.len(),
            &digest.as_ref()[..4]
        );
        let failures = run.failures.clone();
        drop(run);
        // Words that fail after the same step are one failure.
        let mut seen = BTreeSet::new();
        for failure in failures
            .iter()
            .filter(|one| seen.insert((one.promise, one.steps.len())))
        {
            failed += 1;
            let shown = match failed <= shrunk_max {
                true => explore::shrink(sites, failure)?,
                false => failure.with_likely_steps(),
            };
            println!("seed {seed} FAILED: {}", shown.describe(sites));
        }
    }
    ensure!(failed == 0, "{failed} failures are printed above");
    ensure!(unused.is_empty(), "these operations never succeeded: {unused:?}");
    Ok(())
}

#[test]
fn fixed_seeds_keep_the_promises() -> Result<()> {
    run(1..=32)
}

/// `HISTORY_SEEDS=FIRST-LAST` repeats a run.
#[test]
fn new_seeds_keep_the_promises() -> Result<()> {
    let Some(seeds) = setting("HISTORY_SEEDS") else {
        let first = jiff::Timestamp::now().as_second().unsigned_abs();
        return run(first..=first + 99);
    };
    let (first, last) = seeds.split_once('-').unwrap_or((&seeds, &seeds));
    run(first.parse()?..=last.parse()?)
}
