//! Faults that are known and not yet fixed. Each has the history that shows it, which must keep failing until its entry is removed.

use anyhow::{Result, ensure};

use crate::explore::{Failure, replay};
use crate::model::Promise;
use crate::step;

struct Exclusion {
    fault: &'static str,
    promise: Promise,
    /// A failure counts as this fault if the steps that concerned it include these, in this order. `|` separates alternatives, and
    /// `+` adds a further word of the step.
    after: &'static [&'static str],
    sites: usize,
    history: &'static str,
}

const IMPORT: &str = "import_again|add_page|change_page|drop_or_return_page";

const EXCLUSIONS: &[Exclusion] = &[
    Exclusion {
        fault: "an erased section returns when a cell or sentence beside it changes",
        promise: Promise::Back,
        after: &["erase_text|erase_memory", "change-beside"],
        sites: 1,
        history: "
            1 add_page by=Ana in=shop
            2 erase_text of=1b
            3 change_page of=1b change-beside
        ",
    },
    Exclusion {
        fault: "an erased section returns if it had left the trash before the erasure",
        promise: Promise::Back,
        after: &[
            "clear_project|remove_source|drop_or_return_page|roll_back|prune",
            "erase_text",
            IMPORT,
        ],
        sites: 1,
        history: "
            1 add_page by=Ana in=shop
            2 clear_project in=shop
            3 empty_trash
            4 erase_text of=1a
            5 import_again of=1b
        ",
    },
    Exclusion {
        fault: "a deleted or erased section returns in a copy of the tenant",
        promise: Promise::Back,
        after: &["change_tenant", IMPORT],
        sites: 1,
        history: "
            1 add_page by=Ana in=shop
            2 erase_text of=1a
            3 change_tenant by-backup
            4 import_again of=1b
        ",
    },
    Exclusion {
        fault: "after retention, an import makes a corrected section current again",
        promise: Promise::Lost,
        after: &["retire|replace|edit", "prune", IMPORT],
        sites: 1,
        history: "
            1 add_page by=Ana in=shop
            2 retire of=1a
            3 wait
            4 prune
            5 import_again of=1b
        ",
    },
];

impl Exclusion {
    fn explains(&self, sites: usize, failure: &Failure) -> bool {
        let mut lines = failure.likely_steps().into_iter().map(|step| step.to_string());
        let is_step = |line: &str, wanted: &str| wanted.split('+').all(|word| line.split(' ').any(|own| own == word));
        let follows = |wanted: &&str| lines.any(|line| wanted.split('|').any(|one| is_step(&line, one)));
        self.promise == failure.promise && self.sites <= sites && self.after.iter().all(follows)
    }
}

/// The known fault that explains a failure.
pub(crate) fn explaining(sites: usize, failure: &Failure) -> Option<&'static str> {
    let found = EXCLUSIONS.iter().find(|exclusion| exclusion.explains(sites, failure));
    found.map(|exclusion| exclusion.fault)
}

#[test]
fn every_excluded_fault_still_exists() -> Result<()> {
    let mut fixed = Vec::new();
    for exclusion in EXCLUSIONS {
        let run = replay(exclusion.sites, &step::parse(exclusion.history)?)?;
        if !run
            .failures
            .iter()
            .any(|failure| exclusion.explains(exclusion.sites, failure))
        {
            fixed.push(exclusion.fault);
        }
    }
    ensure!(
        fixed.is_empty(),
        "these are fixed, so move their histories to regressions.rs: {fixed:?}"
    );
    Ok(())
}
