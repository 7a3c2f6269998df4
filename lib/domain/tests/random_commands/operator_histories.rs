//! Random histories of 3 to 5 sites with operator actions. A site loses a memory only through its own policy, the memory's
//! origin, or a deletion that was made while the memory was shared with it.

use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::vec;
use proptest::prelude::*;
use waggle_domain::base::id::MemoryId;
use waggle_domain::federation::{Action, RecordKey, Share, Sharing, site_of};
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::query::federation::feed::Outbound;

use super::convergence::seeded;
use super::operators::CLEAR;
use super::sites::{ALL, Sites, name};
use super::{Step, step};

impl Sites {
    fn is_sharing(&self, from: usize, to: usize) -> bool {
        let rule = |site, peer| Sharing::new(self.rows(site).policy(), &name(peer)).of_project("P0");
        rule(from, to).send && rule(to, from).receive
    }
}

#[derive(Clone, Debug)]
enum Event {
    Local(Step),
    Pull(usize, usize),
    Settle,
    Share(usize),
    Unshare(usize),
    /// Both sites remove each other.
    Remove(usize),
    Clear,
    Retention,
    Evict(usize),
    /// Imports another site's export.
    Seed(usize),
    Backup,
    Restore,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        40 => step().prop_map(Event::Local),
        16 => (0..5usize, 1..12usize).prop_map(|(from, limit)| Event::Pull(from, limit)),
        6 => Just(Event::Settle),
        3 => (0..5usize).prop_map(Event::Share),
        3 => (0..5usize).prop_map(Event::Unshare),
        1 => (0..5usize).prop_map(Event::Remove),
        2 => Just(Event::Clear),
        2 => Just(Event::Retention),
        1 => (0..5usize).prop_map(Event::Evict),
        1 => (0..5usize).prop_map(Event::Seed),
        1 => Just(Event::Backup),
        1 => Just(Event::Restore),
    ]
}

/// A history, with an account of who may lose what. That account reads only graphs and rules, never records.
struct History {
    sites: Sites,
    /// The memories that each site may lose.
    allowed: Vec<BTreeSet<MemoryId>>,
}

impl History {
    /// The ids that resolve at a site, and whether the site wrote that memory or one that was merged into it.
    fn ids(&self, site: usize) -> BTreeMap<MemoryId, bool> {
        let rows = self.sites.rows(site);
        let own = |id: &MemoryId| {
            Some((
                *id,
                rows.memory(*id).is_none() || site_of(&rows.resolved(*id)?.author).is_none(),
            ))
        };
        self.sites
            .world
            .memories
            .iter()
            .filter(|id| rows.resolved(**id).is_some())
            .filter_map(own)
            .collect()
    }

    /// Runs something at a site. What the site loses by it is its own doing.
    fn act(&mut self, site: usize, is_deliberate: bool, action: impl FnOnce(&mut Sites)) {
        let before = self.ids(site);
        action(&mut self.sites);
        let after = self.ids(site);
        for (id, is_own) in before.into_iter().filter(|(id, _)| !after.contains_key(id)) {
            self.allowed[site].insert(id);
            self.pass_on(id, |sites, peer| {
                is_own || is_deliberate && sites.is_sharing(site, peer)
            });
        }
    }

    fn pass_on(&mut self, id: MemoryId, reaches: impl Fn(&Sites, usize) -> bool) {
        for peer in (0..self.allowed.len()).filter(|peer| reaches(&self.sites, *peer)) {
            self.allowed[peer].insert(id);
        }
    }

    /// Checks the rule. A site that takes a deletion passes it on where it shares, or everywhere if it is the origin.
    fn pull(&mut self, from: usize, to: usize, limit: usize) -> bool {
        let (before, batch) = (self.ids(to), self.sites.read(from, to, limit));
        let has_more = self.sites.pull(from, to, limit).is_some();
        for shipped in batch.iter().flat_map(|batch| &batch.records) {
            if let (RecordKey::Memory(id), None) = (shipped.record.key, shipped.record.value())
                && self.allowed[to].contains(&id)
            {
                let is_own = before.get(&id) == Some(&true);
                self.pass_on(id, |sites, peer| is_own || sites.is_sharing(to, peer));
            }
        }
        let after = self.ids(to);
        for id in before.keys().filter(|id| !after.contains_key(id)) {
            assert!(self.allowed[to].contains(id), "site {to} lost {id} through site {from}");
        }
        has_more
    }

    /// Whether a site has dropped its copy after a change that only some of the others have. Without transit, nobody passes that on.
    fn has_stranded_change(&self, id: MemoryId) -> bool {
        let sites = 0..self.allowed.len();
        let (holders, others): (Vec<_>, Vec<_>) = sites.partition(|site| self.sites.rows(*site).memory(id).is_some());
        let parts = [
            RecordKey::Memory(id),
            RecordKey::Attributes(id),
            RecordKey::Validity(id),
        ];
        parts.into_iter().any(|key| {
            let records = Vec::from_iter(holders.iter().map(|site| self.sites.rows(*site).record(key)));
            records.iter().flatten().flat_map(|record| &record.heads).any(|head| {
                others.iter().any(|site| name(*site) == head.id.site)
                    && records
                        .iter()
                        .any(|record| record.as_ref().is_none_or(|record| !record.knows(&head.id)))
            })
        })
    }

    fn settle(&mut self) {
        let count = self.allowed.len();
        for _ in 0..12 {
            let pairs = (0..count * count).map(|pair| (pair / count, pair % count));
            if pairs.filter(|(from, to)| self.pull(*from, *to, usize::MAX)).count() == 0 {
                return;
            }
        }
        panic!("the sites keep sending");
    }
}

fn run(count: usize, is_hub: bool, events: &[(usize, Event)]) {
    let rule = Share { transit: is_hub, ..ALL };
    let is_link = |a: usize, b: usize| a != b && (!is_hub || a.min(b) == 0);
    let join = |sites: &mut Sites| {
        let pairs = (0..count).flat_map(|a| (0..a).map(move |b| (a, b)));
        pairs
            .filter(|(a, b)| is_link(*a, *b))
            .for_each(|(a, b)| sites.join(a, b, "*", rule));
    };
    let mut history = History {
        sites: Sites::of_format_3(count),
        allowed: vec![BTreeSet::new(); count],
    };
    join(&mut history.sites);
    let mut backups = history.sites.models.clone();
    for (site, event) in events {
        let (site, sites) = (site % count, &mut history.sites);
        match *event {
            Event::Local(ref step) => {
                sites.world.records = Export::new(sites.rows(site), ExportScope::default(), ExportKinds::ALL).collect();
                history.act(site, true, |sites| sites.step(site, step));
            }
            Event::Pull(from, limit) => _ = history.pull(from % count, site, limit),
            Event::Settle => history.settle(),
            Event::Share(peer) if is_link(site, peer % count) => sites.share(site, peer % count, "*", Some(rule)),
            Event::Evict(peer) if peer % count != site => {
                history.act(site, false, |sites| sites.evict(site, peer % count))
            }
            Event::Share(_) | Event::Evict(_) => {}
            Event::Unshare(peer) => sites.share(site, peer % count, "*", None),
            Event::Remove(peer) => [(site, peer % count), (peer % count, site)]
                .into_iter()
                .for_each(|(a, b)| sites.share(a, b, "*", None)),
            Event::Clear => history.act(site, true, |sites| sites.step(site, &CLEAR)),
            Event::Retention => history.act(site, false, |sites| sites.expire(site)),
            Event::Seed(from) => history.act(site, true, |sites| sites.copy(from % count, site)),
            Event::Backup => backups[site] = sites.models[site].clone(),
            Event::Restore => {
                sites.restore(site, backups[site].clone());
                // Reconnecting tells each side the other's rules.
                for (a, b) in (0..count)
                    .filter(|peer| *peer != site)
                    .flat_map(|peer| [(site, peer), (peer, site)])
                {
                    let rules = Sharing::new(sites.rows(b).policy(), &name(a)).to_rules();
                    sites.federate(a, b, Action::NoteRules(Some(rules)));
                }
            }
        }
        history.sites.check(site);
    }
    join(&mut history.sites);
    history.settle();
    // Each site has what its peers offer, and they agree on every memory that they both still have.
    let shown = |memory: Memory| (memory.stored_tags(), memory.content, memory.valid_from, memory.valid_to);
    for site in 0..count {
        history.sites.check(site);
        for peer in (0..count).filter(|peer| is_link(site, *peer)) {
            let (inventory, _) = Outbound::new(history.sites.rows(site), &name(peer), None).inventory(0);
            let missing = inventory
                .iter()
                .find(|summary| !summary.is_known(history.sites.rows(peer)));
            assert_eq!(missing, None, "site {peer} lacks a record of site {site}");
        }
        for memory in history.sites.memories(site) {
            let first = history.sites.rows(0).memory(memory.id);
            let first = first.filter(|_| is_hub || !history.has_stranded_change(memory.id));
            assert!(
                first.is_none_or(|first| shown(first) == shown(memory.clone())),
                "{memory:?}"
            );
        }
    }
}

proptest! {
    #![proptest_config(seeded(1_000))]

    #[test]
    fn no_operator_action_costs_another_site_a_memory(
        count in 3..=5usize,
        is_hub: bool,
        events in vec((0..5usize, event()), 1..80),
    ) {
        run(count, is_hub, &events);
    }
}
