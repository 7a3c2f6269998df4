//! The steps in which it matters who wrote what. Authors 0 and 1 work at the first site, and author 2 at the second.

use std::collections::BTreeSet;

use crate::selector::Selector;
use waggle_domain::base::id::{MemoryId, Principal};
use waggle_domain::federation::{Action, site_of};
use waggle_domain::governance::erasure::Step;
use waggle_domain::graph::attributes::Provenance;
use waggle_domain::graph::memory::{Evidence, Memory};
use waggle_domain::query::invariant;
use waggle_domain::state::clear::ClearTarget;
use waggle_domain::state::command::{DedupReason, SimilarMemory, TenantCommand};
use waggle_domain::state::curation::{Curate, CurateNotes, is_curated};
use waggle_domain::state::tables::typed::TenantRows;

use super::super::sites::name;
use super::{Op, Run, ids, leader, memories};

pub(super) const CURATOR: usize = 3;

/// An author as a site knows them.
pub(super) fn principal(author: usize, site: usize) -> Principal {
    let home = usize::from(author == 2);
    Principal(if home == site {
        format!("key:{author}")
    } else {
        format!("site:{}/key:{author}", name(home))
    })
}

/// The memories that have evidence which stays.
fn supported(rows: TenantRows<'_>, stays: &dyn Fn(&Evidence) -> bool) -> Vec<Memory> {
    let mut all = rows.memories_after(None, usize::MAX);
    all.retain(|memory| rows.evidence(memory.id, usize::MAX).iter().any(|(_, one)| stays(one)));
    all
}

impl Run {
    pub(super) fn act_as(&mut self, op: Op, site: usize, n: u8) {
        self.author = if site == 1 { 2 } else { usize::from(n / 6 % 2) };
        self.sites.author = match op {
            Op::Restore | Op::Undo | Op::Erase | Op::EraseAuthor => Principal("key:operator".to_owned()),
            _ => principal(self.author, site),
        };
    }

    /// Stores what a memory says once more, in other words.
    pub(super) fn repeat(&mut self, site: usize, memory: &Memory, n: u8) {
        let mut command = self.statement(n, false);
        (command.scope.project, command.namespace) = (memory.scope.project.clone(), memory.namespace.clone());
        command.memories[0].similar = Some(SimilarMemory {
            id: memory.id,
            text_version: memory.text_version,
            reason: DedupReason::CanonicalForm,
            similarity_thousandths: 990,
        });
        self.contributors.insert((self.author, memory.id));
        self.sites.apply(site, TenantCommand::Remember(command).into());
    }

    /// An author speaks, and the curator's credential makes a note of it.
    pub(super) fn curate(&mut self, site: usize, n: u8) {
        let mut said = self.statement(n, true);
        let (mut remember, turns) = (*said.clone(), said.turns.iter().map(|turn| turn.id).collect());
        said.memories.clear();
        self.sites.apply(site, TenantCommand::Remember(said).into());
        remember.turns.clear();
        remember.memories[0].tags = vec!["curated".to_owned()];
        let id = remember.memories[0].id;
        let curate = Curate {
            remember,
            turns,
            progress: None,
            links: Vec::new(),
            retired: Vec::new(),
        };
        self.sites.author = principal(CURATOR, 0);
        self.sites.apply(
            site,
            TenantCommand::CurateNotes(Box::new(CurateNotes {
                curate,
                reworded: Vec::new(),
                changes: Vec::new(),
            }))
            .into(),
        );
        assert!(self.sites.rows(site).memory(id).is_some_and(|note| is_curated(&note)));
        self.kept.insert(id);
    }

    fn assert_live(&self, site: usize, due: &[Memory]) {
        for memory in due {
            assert!(
                self.sites.rows(site).memory(memory.id).is_some(),
                "lost, although somebody supports it: {memory:?}"
            );
        }
    }

    fn forget_removed(&mut self, site: usize, before: &BTreeSet<MemoryId>) {
        self.kept = &self.kept - &(before - &ids(&self.sites.models[site]));
    }

    pub(super) fn clear_session(&mut self, site: usize, session: &str) {
        let before = ids(&self.sites.models[site]);
        let due = supported(self.sites.rows(site), &|one| one.scope.session_id != session);
        self.clear_in_steps(
            site,
            ClearTarget::Session {
                project: None,
                session: session.to_owned(),
            },
        );
        self.assert_live(site, &due);
        assert_eq!(
            supported(self.sites.rows(site), &|one| one.scope.session_id == session),
            []
        );
        self.forget_removed(site, &before);
    }

    /// At both sites.
    pub(super) fn erase_author(&mut self, author: usize) {
        self.settle();
        // Once its original is gone, nothing says who wrote a lost edit, and a note may return without its evidence. They stay,
        // and the report must list them.
        let mut listed = Vec::new();
        for site in 0..2 {
            let rows = self.sites.rows(site);
            let review = leader::review(rows, Selector::Author(&principal(author, site))).into_iter();
            let is_bare_note = |id: MemoryId| {
                let is_bare = |rows: TenantRows<'_>| {
                    let has_quotation = rows.evidence(id, usize::MAX).iter().any(|(_, one)| one.turn.is_some());
                    Some(rows.memory(id)?.attributes.has(Provenance::Curated) && !has_quotation)
                };
                is_bare(rows).or_else(|| rows.in_trash(is_bare)) == Some(true)
            };
            for id in review.filter(|id| !self.sites.world.memories.contains(id) || is_bare_note(*id)) {
                let first = |rows: TenantRows<'_>| {
                    let version = rows.versions(id, usize::MAX).pop().map(|first| first.content);
                    version.or(Some(rows.memory(id)?.content))
                };
                listed.extend(first(rows).or_else(|| rows.in_trash(first)));
            }
        }
        for (word, writers) in &mut self.writers {
            let is_last = writers.remove(&author) && writers.is_empty();
            self.erased
                .extend((is_last && !listed.contains(word)).then(|| word.clone()));
        }
        self.named.extend(
            self.contributors
                .iter()
                .filter(|(by, _)| *by == author)
                .map(|(_, id)| *id),
        );
        let first = usize::from((author == 2) != self.erases_at_peer_first);
        for site in [first, 1 - first] {
            self.settle();
            let (rows, erased, before) = (
                self.sites.rows(site),
                principal(author, site),
                ids(&self.sites.models[site]),
            );
            let stays = &|one: &Evidence| one.author != erased;
            let (live, trashed) = (supported(rows, stays), rows.in_trash(|trash| supported(trash, stays)));
            // The copies that concurrent edits leave have IDs of their own.
            self.named
                .extend(before.iter().filter(|id| !self.sites.world.memories.contains(id)));
            let targets = leader::select(rows, Selector::Author(&erased));
            self.erasure(site, Step::Remove(targets));
            self.assert_live(site, &live);
            let rows = self.sites.rows(site);
            for old in live.iter().chain(&trashed) {
                let left = rows
                    .memory(old.id)
                    .or_else(|| rows.in_trash(|trash| trash.memory(old.id)));
                let is_whole = left.is_some_and(|left| {
                    left.content == old.content
                        || self.writers[&old.content].is_empty()
                        || self.erased.contains(&old.content)
                });
                assert!(is_whole, "lost: somebody else's text in {old:?}");
            }
            self.forget_removed(site, &(&before & &self.named));
        }
        self.settle();
    }

    /// On a copy of the site, because the two no longer converge after it.
    pub(super) fn evict(&mut self, site: usize) {
        self.settle();
        let (copy, rows, peer) = (self.sites.models[site].clone(), self.sites.rows(site), name(1 - site));
        let due = supported(rows, &|one| site_of(&one.author).is_none());
        let records = rows
            .records_after(0)
            .0
            .into_iter()
            .filter(|record| leader::is_evicted(rows, record, &peer));
        let keys = records.map(|record| record.key).collect();
        self.sites.federate(site, 1 - site, Action::Evict(keys));
        self.assert_live(site, &due);
        // The copy of an edit that was made here has no evidence, and names the original's author.
        let is_own_edit = |memory: &Memory| {
            let first = self.sites.rows(site).versions(memory.id, usize::MAX).pop();
            !self.sites.world.memories.contains(&memory.id)
                && self.writers[first.as_ref().map_or(&memory.content, |first| &first.content)]
                    .iter()
                    .any(|by| usize::from(*by == 2) == site)
        };
        for memory in memories(&self.sites.models[site]) {
            assert!(
                site_of(&memory.author) != Some(&peer)
                    || due.iter().any(|one| one.id == memory.id)
                    || is_own_edit(&memory),
                "not evicted: {memory:?}"
            );
        }
        assert_eq!(invariant::check(self.sites.models[site].rows()), []);
        self.sites.models[site] = copy;
    }
}
