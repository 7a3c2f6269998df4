//! Three authors edit, merge and split memories at two sites, and one of them is erased. Every leak or loss is in a listed memory,
//! and a memory that she never touched is not listed unless its contributors are incomplete. When a seed fails, mend the lists.

use std::collections::{BTreeMap, BTreeSet};

use crate::selector::Selector;
use proptest::prelude::*;
use proptest::test_runner::TestCaseError;
use waggle_domain::base::id::{EvidenceId, MemoryId, Principal};
use waggle_domain::governance::erasure::Step;
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::invariant;
use waggle_domain::state::command::{Canonicalize, Command, SplitAlias, TenantCommand};
use waggle_domain::state::tables::typed::TenantRows;

use super::authors::principal;
use super::search::runner;
use super::{Fault, Op, Run, World, leader, memories, tenant};

#[derive(Clone, Copy, Debug)]
enum Change {
    Store,
    Repeat,
    Content,
    Label,
    Tag,
    Metadata,
    Merge,
    Split,
    Delete,
    Pull,
    Settle,
}

struct History {
    run: Run,
    /// Those whose first contributor is recorded, which is not so after a split or a conflict.
    stored: BTreeSet<MemoryId>,
    merges: Vec<[MemoryId; 2]>,
}

/// Every text of every memory, also in the trash.
fn texts(rows: TenantRows<'_>) -> BTreeMap<MemoryId, String> {
    let all = |rows: TenantRows<'_>| {
        let text = |one: Memory| {
            (
                one.id,
                format!(
                    "{one:?} {:?} {:?}",
                    rows.versions(one.id, 999),
                    rows.evidence(one.id, 999)
                ),
            )
        };
        Vec::from_iter(rows.memories_after(None, 999).into_iter().map(text))
    };
    [all(rows), rows.in_trash(all)].concat().into_iter().collect()
}

impl History {
    /// Two UUIDv7 of one moment, as a leader makes them. It is earlier than any site's clock.
    fn new_ids(&mut self) -> [[u8; 16]; 2] {
        let time = 10 * u128::from_be_bytes(self.run.sites.world.bytes());
        [0, 1].map(|number| (time << 80 | 7 << 76 | number).to_be_bytes())
    }

    fn update(&mut self, change: Change, memory: &Memory) -> Option<Command> {
        let step = super::Step::Update {
            which: 1,
            text: 1,
            value: 0,
        };
        let Command::Tenant(TenantCommand::UpdateMemory(mut update)) = self.run.sites.world.command(&step)? else {
            return None;
        };
        (update.id, update.based_on_version, update.content, update.statement) =
            (memory.id, memory.version, None, None);
        let word = self.run.word();
        match change {
            Change::Content => update.content = Some(word),
            Change::Label => update.label = Some(word),
            Change::Tag => update.tags = Some([memory.stored_tags(), vec![word]].concat()),
            _ => update.metadata = Some(format!(r#"{{"key":"{word}"}}"#)),
        }
        Some(Command::Tenant(TenantCommand::UpdateMemory(update)))
    }

    fn step(&mut self, change: Change, site: usize, n: u8) -> Option<()> {
        self.run.act_as(Op::Edit, site, n);
        let live = memories(&self.run.sites.models[site]);
        let pick = |n| World::pick(&Vec::from_iter(&live), n);
        let (command, touched) = match change {
            Change::Pull => return self.run.pull(site, usize::MAX).then_some(()),
            Change::Settle => {
                self.run.settle();
                return None;
            }
            Change::Repeat => {
                self.run.repeat(site, pick(n)?, n % 3 * 2);
                return None;
            }
            Change::Store => {
                let (mut command, [id, evidence]) = (self.run.statement(n % 3 * 2, false), self.new_ids());
                let id = MemoryId::from_bytes(id);
                (command.memories[0].id, command.memories[0].evidence.id) = (id, EvidenceId::from_bytes(evidence));
                self.stored.insert(id);
                (Command::Tenant(TenantCommand::Remember(command)), id)
            }
            Change::Merge => {
                let [canonical, other] = [pick(n)?.id, pick(n / 16)?.id];
                self.merges.push([canonical, other]);
                let merge = Canonicalize {
                    tenant: tenant(),
                    memories: vec![other],
                    canonical,
                };
                (Command::Tenant(TenantCommand::Canonicalize(merge)), canonical)
            }
            Change::Split => {
                let (memory, new) = (pick(n)?, MemoryId::from_bytes(self.new_ids()[0]));
                let alias = World::pick(&Vec::from_iter(&memory.aliases), n / 16)?;
                let split = SplitAlias::plan(self.run.sites.rows(site), memory.id, &alias.text, new)?;
                (Command::Tenant(TenantCommand::SplitAlias(Box::new(split))), memory.id)
            }
            Change::Delete => {
                let id = pick(n)?.id;
                (
                    Command::Tenant(TenantCommand::DeleteMemory {
                        tenant: tenant(),
                        id,
                        expected_version: None,
                    }),
                    id,
                )
            }
            _ => (self.update(change, pick(n)?)?, pick(n)?.id),
        };
        self.run.contributors.insert((self.run.author, touched));
        self.run.sites.apply(site, command);
        Some(())
    }

    fn merged_with(&self, id: MemoryId) -> BTreeSet<MemoryId> {
        let mut merged = BTreeSet::from([id]);
        for pair in self.merges.iter().cycle().take(self.merges.len().pow(2)) {
            if pair.iter().any(|id| merged.contains(id)) {
                merged.extend(pair);
            }
        }
        merged
    }

    /// Whether she touched a memory or one that was merged with it, or one of those was not stored.
    fn may_be_listed(&self, id: MemoryId, author: usize) -> bool {
        self.merged_with(id)
            .iter()
            .any(|id| !self.stored.contains(id) || self.run.contributors.contains(&(author, *id)))
    }

    fn erase(mut self, author: usize, has_lists: bool) -> Result<(), TestCaseError> {
        self.run.settle();
        let before = [0, 1].map(|site| texts(self.run.sites.rows(site)));
        // A peer never gets the evidence of a wording that was replaced before it pulled.
        let is_recorded = |id: &MemoryId| {
            let first = format!(
                "{:?}",
                EvidenceId::from_bytes((u128::from_be_bytes(id.bytes()) | 1).to_be_bytes())
            );
            before
                .iter()
                .all(|site| site.values().any(|text| text.contains(&first)))
        };
        self.stored.retain(is_recorded);
        let (first, mut listed) = (usize::from(author == 2), BTreeSet::new());
        self.run.sites.author = Principal("key:operator".to_owned());
        for site in [first, 1 - first] {
            let (rows, erased) = (self.run.sites.rows(site), principal(author, site));
            let report = leader::report(rows, Selector::Author(&erased));
            listed.extend(report.review.iter().chain(&report.removed).filter(|_| has_lists));
            self.run
                .erasure(site, Step::Remove(leader::select(rows, Selector::Author(&erased))));
            self.run.settle();
        }
        let again = BTreeSet::from_iter((0..2).flat_map(|site| leader::left_to_review(self.run.sites.rows(site))));
        for (site, before) in before.iter().enumerate() {
            prop_assert_eq!(invariant::check(self.run.sites.models[site].rows()), []);
            let after = texts(self.run.sites.rows(site));
            for (word, writers) in &self.run.writers {
                let [had, has] = [before, &after]
                    .map(|all| BTreeSet::from_iter(all.keys().copied().filter(|id| all[id].contains(word))));
                if writers.contains(&author) {
                    prop_assert!(has.is_subset(&listed), "an unlisted leak of {word} at site {site}");
                    prop_assert!(has.is_subset(&again), "{word} at site {site} is not listed again");
                } else {
                    prop_assert!(
                        had.is_empty()
                            || !has.is_empty()
                            || had.iter().any(|id| !self.merged_with(*id).is_disjoint(&listed)),
                        "an unlisted loss of {word} at site {site}"
                    );
                }
            }
        }
        let needless = listed.iter().find(|id| !self.may_be_listed(**id, author));
        prop_assert!(needless.is_none(), "{needless:?} is listed needlessly");
        Ok(())
    }
}

fn search(has_lists: bool) -> Result<(), String> {
    use Change::*;
    let changes = vec![
        Store, Store, Repeat, Content, Content, Label, Tag, Metadata, Merge, Merge, Split, Delete, Pull, Settle,
    ];
    let steps = proptest::collection::vec((proptest::sample::select(changes), 0..2usize, any::<u8>()), 1..30);
    let found = runner(has_lists).run(&(any::<[bool; 2]>(), steps, 0..3usize), |(has_trash, steps, author)| {
        let mut history = History {
            run: Run::new(Fault::None, has_trash),
            stored: BTreeSet::new(),
            merges: Vec::new(),
        };
        for (change, site, n) in steps {
            history.step(change, site, n);
        }
        history.erase(author, has_lists)
    });
    found.map_err(|error| format!("{error:?}"))
}

#[test]
fn every_leak_or_loss_is_in_a_listed_memory() {
    assert_eq!(search(true), Ok(()));
}

#[test]
fn without_the_lists_the_search_finds_a_leak_or_a_loss() {
    let found = search(false);
    assert!(
        found.as_ref().is_err_and(|error| error.contains("an unlisted")),
        "{found:?}"
    );
}
