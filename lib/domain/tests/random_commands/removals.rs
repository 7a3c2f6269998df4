//! Deletions, the trash, erasures and restores by three authors and a curator at two sites, against a model that only knows who
//! wrote and removed what. Nothing erased returns, and nothing goes that somebody else supports.

mod authors;
mod histories;
mod late_copies;
mod leader;
mod lists;
mod lost_history;
mod restores;
mod search;

use std::collections::{BTreeMap, BTreeSet};

use crate::selector::Selector;
use proptest::prelude::*;
use proptest::test_runner::TestCaseError;
use waggle_domain::base::format::{FormatRange, FormatVersion};
use waggle_domain::base::id::{ErasedId, Item, LinkId, MemoryId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::statement::{Fingerprint, Statement};
use waggle_domain::base::time::Millis;
use waggle_domain::federation::Action;
use waggle_domain::governance::erasure::{Erasure, Step as ErasureStep, Target};
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::invariant;
use waggle_domain::state::clear::{Clear, ClearTarget};
use waggle_domain::state::command::{Command, Remember, ResolveConflict, ShardCommand, StoreLink, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::recovery::{Recovery, RecoveryStep, TrashEntry};
use waggle_domain::state::tables::TenantKey;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;

use super::Step;
use super::sites::{ALL, Sites};
use super::world::{World, tenant};

const PROJECTS: [&str; 2] = ["P0", "P1"];

#[derive(Clone, Copy, Debug)]
enum Op {
    Store,
    Say,
    Edit,
    Supersede,
    Delete,
    Clear,
    Untrash,
    Empty,
    Erase,
    Retention,
    Backup,
    Restore,
    Undo,
    Recover,
    Pull,
    Settle,
    Repeat,
    Curate,
    ClearSession,
    EraseAuthor,
    Evict,
}

/// Each stands for a mistake in the code between a backup or a peer and the log.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    None,
    RestoreIgnoresErasures,
    RetentionRunsOnTheBackup,
    PeerDropsGenerations,
    /// The cluster keeps to the rules of format 4.
    NoUpgrade,
}

struct Run {
    sites: Sites,
    fault: Fault,
    /// Every text has a word of its own.
    words: usize,
    /// Who has said or written each word, and has not been erased since.
    writers: BTreeMap<String, BTreeSet<usize>>,
    /// The author of the present step.
    author: usize,
    erased: Vec<String>,
    /// There was an erasure by text, which leaves items unsearched.
    has_searched: bool,
    /// Pulls are then whole, because a peer that got a text without its evidence cannot know whose it is.
    erases_authors: bool,
    /// An author is erased at the other site before their own.
    erases_at_peer_first: bool,
    shares_turns: bool,
    /// The memories to which an erased author had given anything.
    named: BTreeSet<MemoryId>,
    contributors: BTreeSet<(usize, MemoryId)>,
    /// Memories that nobody has removed, or that somebody has brought back.
    kept: BTreeSet<MemoryId>,
    backups: [Option<Model>; 2],
    /// What the last restore of each site brought back, which its undo removes.
    returned: [BTreeSet<MemoryId>; 2],
}

fn memories(model: &Model) -> Vec<Memory> {
    TenantRows::new(model, &tenant()).memories_after(None, 10_000)
}

fn ids(model: &Model) -> BTreeSet<MemoryId> {
    memories(model).iter().map(|memory| memory.id).collect()
}

impl Run {
    fn new(fault: Fault, has_trash: [bool; 2]) -> Self {
        Self::sharing("*", fault, has_trash)
    }

    fn sharing(pattern: &str, fault: Fault, has_trash: [bool; 2]) -> Self {
        let mut sites = Sites::new(2);
        let format = if fault == Fault::NoUpgrade {
            FormatVersion::FOURTH
        } else if has_trash.contains(&false) {
            FormatVersion::NINTH
        } else {
            FormatRange::SUPPORTED.highest
        };
        // Until format 10, a tenant from before format 4 has no trash.
        sites.formats = has_trash
            .map(|has_trash| if has_trash { format } else { FormatVersion::THIRD })
            .to_vec();
        sites.join(0, 1, pattern, ALL);
        (0..2).for_each(|site| drop(sites.apply(site, ShardCommand::ActivateFormat(format).into())));
        Self {
            sites,
            fault,
            words: 0,
            writers: BTreeMap::new(),
            author: 0,
            has_searched: false,
            erases_authors: false,
            erases_at_peer_first: false,
            shares_turns: true,
            named: BTreeSet::new(),
            contributors: BTreeSet::new(),
            erased: Vec::new(),
            kept: BTreeSet::new(),
            backups: [None, None],
            returned: Default::default(),
        }
    }

    fn stop_sharing_turns(&mut self) {
        let mut share = ALL;
        (share.turns, self.shares_turns) = (false, false);
        self.sites.join(0, 1, "*", share);
    }

    fn word(&mut self) -> String {
        self.words += 1;
        let word = format!("word{}end", self.words);
        self.writers.insert(word.clone(), [self.author].into());
        word
    }

    fn recovery(&mut self, site: usize, step: RecoveryStep) {
        assert_eq!(
            self.sites.apply(
                site,
                TenantCommand::Recovery(Box::new(Recovery { tenant: tenant(), step })).into()
            ),
            Outcome::Done
        );
    }

    fn erasure(&mut self, site: usize, step: ErasureStep) {
        self.sites.apply(
            site,
            TenantCommand::Erasure(Box::new(Erasure { tenant: tenant(), step })).into(),
        );
    }

    fn pull(&mut self, to: usize, limit: usize) -> bool {
        let Some(mut batch) = self.sites.read(1 - to, to, limit) else {
            return false;
        };
        if self.fault == Fault::PeerDropsGenerations {
            batch
                .records
                .iter_mut()
                .for_each(|shipped| shipped.record.generation = 0);
        }
        self.sites.federate(to, 1 - to, Action::Merge(batch));
        true
    }

    fn settle(&mut self) {
        assert!(
            (0..20).any(|_| !(self.pull(0, usize::MAX) | self.pull(1, usize::MAX))),
            "the sites keep sending"
        );
    }

    fn is_settled(&self) -> bool {
        (0..2).all(|to| self.sites.read(1 - to, to, 1).is_none())
    }

    fn statement(&mut self, n: u8, with_turn: bool) -> Box<Remember> {
        let step = Step::Say {
            project: n % 2,
            session: n % 3,
            texts: vec![(1, 0)],
        };
        let (Some(Command::Tenant(TenantCommand::Remember(mut command))), word) =
            (self.sites.world.command(&step), self.word())
        else {
            unreachable!()
        };
        let new = &mut command.memories[0];
        (new.content, new.evidence.text, command.turns[0].text) =
            (word.clone(), word.clone(), format!("{word} was said"));
        new.statement = Statement {
            exact: Fingerprint::of("exact", &word),
            canonical: None,
            claims: Vec::new(),
            ..new.statement.clone()
        };
        if !with_turn {
            (new.evidence.span, command.turns) = (None, Vec::new());
        }
        self.contributors.insert((self.author, new.id));
        command
    }

    fn store(&mut self, site: usize, n: u8, with_turn: bool) -> MemoryId {
        let command = self.statement(n, with_turn);
        let id = command.memories[0].id;
        self.sites.apply(site, TenantCommand::Remember(command).into());
        self.kept.insert(id);
        id
    }

    fn edit(&mut self, site: usize, memory: &Memory) {
        let Some(Command::Tenant(TenantCommand::UpdateMemory(mut update))) = self.sites.world.command(&Step::Update {
            which: 1,
            text: 1,
            value: 0,
        }) else {
            return;
        };
        (update.id, update.content, update.statement) = (memory.id, Some(self.word()), None);
        self.contributors.insert((self.author, memory.id));
        self.sites.apply(site, TenantCommand::UpdateMemory(update).into());
    }

    fn supersede(&mut self, site: usize, old: &Memory) {
        let (new, id) = (
            self.store(site, u8::from(old.scope.project == "P1"), false),
            LinkId::from_bytes(self.sites.world.bytes()),
        );
        self.sites.apply(
            site,
            TenantCommand::StoreLink(StoreLink {
                tenant: tenant(),
                id,
                source: new,
                target: old.id,
                relationship: Relationship::Updates,
                weight_thousandths: 500,
            })
            .into(),
        );
        self.sites.apply(
            site,
            TenantCommand::ResolveConflict(ResolveConflict {
                tenant: tenant(),
                link: id,
                winner: Some(new),
                note: String::new(),
                valid_to: None,
            })
            .into(),
        );
    }

    fn clear(&mut self, site: usize, project: &str) {
        for memory in memories(&self.sites.models[site])
            .iter()
            .filter(|memory| memory.scope.project == project)
        {
            self.kept.remove(&memory.id);
        }
        self.clear_in_steps(site, ClearTarget::Project(project.to_owned()));
    }

    fn clear_in_steps(&mut self, site: usize, target: ClearTarget) {
        let mut command = Clear {
            tenant: tenant(),
            target,
            from: None,
            rows_max: 10,
        };
        while let Outcome::Cleared(done) = self.sites.apply(site, TenantCommand::Clear(command.clone()).into())
            && done.next.is_some()
        {
            command.from = done.next;
        }
    }

    /// The items of one batch in the trash.
    fn batch(&self, site: usize, n: u8) -> Vec<(ErasedId, TrashEntry)> {
        let rows = self.sites.rows(site);
        let all = rows.trash_page(0..=u64::MAX, None, false, 10_000);
        let mut all: Vec<_> = all
            .into_iter()
            .map(|(_, id)| (id, rows.trash_entry(id).expect("an indexed entry")))
            .collect();
        let batch = all.get(usize::from(n) % all.len().max(1)).map(|(_, entry)| entry.batch);
        all.retain(|(_, entry)| Some(entry.batch) == batch);
        all
    }

    /// An erasure bars the return of what a site has deleted for good.
    fn is_gone(&self, site: usize, id: MemoryId) -> bool {
        let rows = self.sites.rows(site);
        rows.tombstone(id).is_some() && rows.trash_entry(id).is_none()
    }

    /// A peer that no longer has a memory cannot tell whether its erasures meant it.
    fn peer_takes_back(&self, site: usize, id: MemoryId) -> bool {
        !self.named.contains(&id)
            && (self.sites.rows(1 - site).retention().erasures == 0 || !self.is_gone(1 - site, id))
    }

    fn untrash(&mut self, site: usize, n: u8) {
        let is_settled = self.is_settled();
        for (id, entry) in self.batch(site, n) {
            // A removal that is still on its way may take it again.
            if let (TenantKey::Memory(id), true) = (entry.key, is_settled)
                && self.sites.world.memories.contains(&id)
                && self.peer_takes_back(site, id)
            {
                self.kept.insert(id);
            }
            self.recovery(
                site,
                RecoveryStep::Untrash {
                    project: entry.project,
                    ids: vec![id],
                },
            );
        }
    }

    fn empty(&mut self, site: usize, n: u8) {
        let batch = self.batch(site, n);
        for (_, entry) in &batch {
            // The peer may just have brought it back. After an erasure this site refuses that, and it returns to their trash.
            if let (TenantKey::Memory(id), 1..) = (&entry.key, self.sites.rows(site).retention().erasures) {
                self.kept.remove(id);
            }
        }
        let (last_batch, ids) = (u64::MAX, batch.iter().map(|(id, _)| *id).collect());
        self.recovery(site, RecoveryStep::Purge { last_batch, ids });
    }

    /// At each site, as the manual says: an erasure searches only the rows of its own.
    fn erase(&mut self, word: &str) {
        for site in 0..2 {
            let targets = leader::select(self.sites.rows(site), Selector::Text(&|text| text.contains(word)));
            let stays = |id: &MemoryId| !targets.contains(&Target::Memory(*id)) && !self.is_gone(site, *id);
            self.kept = self.kept.iter().copied().filter(stays).collect();
            self.erasure(site, ErasureStep::Remove(targets));
        }
        self.has_searched = true;
        self.erased.push(word.to_owned());
    }

    fn expire(&mut self, site: usize, id: MemoryId) {
        self.erasure(
            site,
            ErasureStep::Configure {
                enabled: Some(true),
                days: Some(1),
                interval_hours: None,
            },
        );
        self.erasure(
            site,
            ErasureStep::BeginRun {
                now: Millis(9 * Millis::DAY),
                batch_size: 10,
            },
        );
        let run = self.sites.rows(site).retention().runs[0].id;
        self.erasure(
            site,
            ErasureStep::Prune {
                run,
                items: vec![Item::Memory(id)],
            },
        );
    }

    fn step(&mut self, op: Op, site: usize, n: u8) -> Result<(), TestCaseError> {
        let live = memories(&self.sites.models[site]);
        self.act_as(op, site, n);
        match (op, World::pick(&Vec::from_iter(&live), n)) {
            (Op::Store | Op::Say, _) => drop(self.store(site, n, matches!(op, Op::Say))),
            (Op::Edit, Some(memory)) => self.edit(site, memory),
            (Op::Supersede, Some(memory)) => self.supersede(site, memory),
            (Op::Delete, Some(memory)) => {
                self.kept.remove(&memory.id);
                self.sites.apply(
                    site,
                    TenantCommand::DeleteMemory {
                        tenant: tenant(),
                        id: memory.id,
                        expected_version: None,
                    }
                    .into(),
                );
            }
            (Op::Clear, _) => self.clear(site, PROJECTS[usize::from(n % 2)]),
            (Op::Untrash, _) => self.untrash(site, n),
            (Op::Empty, _) => self.empty(site, n),
            (Op::Erase, _) if self.words > 0 => self.erase(&format!("word{}end", 1 + usize::from(n) % self.words)),
            (Op::Retention, Some(memory)) => {
                // Each site has its own policy, and one alone would leave the other's copy.
                self.settle();
                if (0..2).all(|site| {
                    self.sites
                        .rows(site)
                        .memory(memory.id)
                        .is_some_and(|one| one.link_count == 0)
                }) {
                    self.kept.remove(&memory.id);
                    (0..2).for_each(|site| self.expire(site, memory.id));
                }
            }
            (Op::Backup, _) => self.backups[site] = Some(self.sites.models[site].clone()),
            (Op::Restore, _) => self.restore(site),
            (Op::Undo, _) => {
                if let Some((list, _)) = self.sites.rows(site).removal_state().undo {
                    self.kept = &self.kept - &std::mem::take(&mut self.returned[site]);
                    self.switch(site, list);
                }
            }
            (Op::Repeat, Some(memory)) => self.repeat(site, memory, n),
            (Op::Curate, _) => self.curate(site, n),
            (Op::ClearSession, _) => self.clear_session(site, &format!("s{}", n % 3)),
            (Op::EraseAuthor, _) => self.erase_author(usize::from(n % 4)),
            (Op::Evict, _) => self.evict(site),
            (Op::Recover, _) => self.recover(site)?,
            (Op::Pull, _) if self.erases_authors => drop(self.pull(site, usize::MAX)),
            (Op::Pull, _) => drop(self.pull(site, 1 + usize::from(n % 6))),
            (Op::Settle, _) => self.settle(),
            _ => {}
        }
        prop_assert_eq!(invariant::check(self.sites.models[site].rows()), []);
        Ok(())
    }

    fn finish(mut self) -> Result<(), TestCaseError> {
        self.settle();
        let [one, other] = [0, 1].map(|site| {
            // Earlier wordings, and the evidence that quotes them, stay at their site.
            let shared = |line: &String| !line.starts_with("(EvidenceId") && !line.contains("Scope {");
            let states = memories(&self.sites.models[site])
                .into_iter()
                .map(|one| format!("{} {} {:?}", one.id, one.content, one.valid_to));
            self.sites
                .graph(site, &PROJECTS)
                .into_iter()
                .filter(shared)
                .filter(|line| self.shares_turns || !line.starts_with("(TurnId"))
                .chain(states)
                .collect::<BTreeSet<_>>()
        });
        prop_assert!(
            one == other,
            "the sites differ: {:?} and {:?}",
            &one - &other,
            &other - &one
        );
        for model in &self.sites.models {
            prop_assert!(self.kept.is_subset(&ids(model)), "lost: {:?}", &self.kept - &ids(model));
            self.assert_erased(model)?;
        }
        Ok(())
    }

    fn assert_erased(&self, model: &Model) -> Result<(), TestCaseError> {
        for row in model
            .rows()
            .filter(|_| !self.erased.is_empty())
            .map(|row| format!("{row:?}"))
        {
            let word = self.erased.iter().find(|word| row.contains(*word));
            prop_assert!(word.is_none(), "erased text {:?}: {}", word, row);
        }
        Ok(())
    }
}
