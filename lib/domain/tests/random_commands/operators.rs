//! What single actions of operators do to federated sites in format 3.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{Item, LinkId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Action, RecordKey, Share};
use waggle_domain::governance::erasure::{self, Erasure, Target};
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::state::command::{Command, ResolveConflict, ShardCommand, StoreLink, TenantCommand};

use super::Step;
use super::concurrent::{edit, seen, store};
use super::sites::{ALL, Sites};
use super::world::{World, tenant};

pub(super) const CLEAR: Step = Step::Clear {
    target: 0,
    rows_max: 255,
};

impl Sites {
    pub(super) fn of_format_3(count: usize) -> Self {
        let mut sites = Self::new(count);
        sites.formats.fill(FormatVersion::THIRD);
        (0..count).for_each(|site| _ = sites.apply(site, ShardCommand::ActivateFormat(FormatVersion::THIRD).into()));
        sites
    }

    /// Two sites that share "content 1" and "content 2" of the first.
    fn pair() -> Self {
        let mut sites = Self::of_format_3(2);
        sites.join(0, 1, "*", ALL);
        sites.step(0, &store(1, 1, 0));
        sites.step(0, &store(2, 2, 0));
        sites.settle();
        sites
    }

    pub(super) fn memories(&self, site: usize) -> Vec<Memory> {
        self.rows(site).memories_after(None, usize::MAX)
    }

    fn erasure(&mut self, site: usize, step: erasure::Step) {
        self.apply(
            site,
            TenantCommand::Erasure(Box::new(Erasure { tenant: tenant(), step })).into(),
        );
    }

    /// A retention run for which everything is old.
    pub(super) fn expire(&mut self, site: usize) {
        let (enabled, days, interval_hours) = (Some(true), Some(1), None);
        self.erasure(
            site,
            erasure::Step::Configure {
                enabled,
                days,
                interval_hours,
            },
        );
        let now = Millis(100 * Millis::DAY);
        self.erasure(site, erasure::Step::BeginRun { now, batch_size: 100 });
        let run = self.rows(site).retention().running().expect("a run").id;
        let turns = self
            .rows(site)
            .turns_after(None, usize::MAX)
            .into_iter()
            .map(|turn| Item::Turn(turn.id));
        let items = self
            .memories(site)
            .iter()
            .map(|memory| Item::Memory(memory.id))
            .chain(turns)
            .collect();
        self.erasure(site, erasure::Step::Prune { run, items });
    }

    pub(super) fn evict(&mut self, site: usize, peer: usize) {
        let keys = self
            .rows(site)
            .records_after(0)
            .0
            .iter()
            .map(|record| record.key)
            .collect();
        self.federate(site, peer, Action::Evict(keys));
    }

    pub(super) fn copy(&mut self, from: usize, to: usize) {
        let records = Export::new(self.rows(from), ExportScope::default(), ExportKinds::ALL).collect();
        self.apply(to, World::import_whole(records));
    }

    fn supersede(&mut self, site: usize, winner: usize, loser: usize) {
        let (id, source) = (LinkId::from_bytes(self.world.bytes()), self.world.memories[winner]);
        let link = StoreLink {
            tenant: tenant(),
            id,
            source,
            target: self.world.memories[loser],
            relationship: Relationship::Updates,
            weight_thousandths: 1_000,
        };
        self.apply(site, TenantCommand::StoreLink(link).into());
        let resolution = ResolveConflict {
            tenant: tenant(),
            link: id,
            winner: Some(source),
            note: String::new(),
            valid_to: None,
        };
        self.apply(site, TenantCommand::ResolveConflict(resolution).into());
    }

    fn holds(&self, site: usize, text: &str) -> bool {
        format!("{:?}", self.models[site]).contains(text)
    }
}

#[test]
fn a_clean_up_while_either_site_does_not_share_stays_local() {
    for (site, peer) in [(0, 1), (1, 0)] {
        let mut sites = Sites::pair();
        sites.share(site, peer, "*", None);
        sites.step(1, &CLEAR);
        sites.step(0, &edit(1, 5));
        sites.join(0, 1, "*", ALL);
        sites.settle();
        assert_eq!([seen(&sites, 0).0, seen(&sites, 1).0], ["1 5", ""]);
        assert_eq!(sites.rows(0).evidence(sites.world.memories[0], 9).len(), 1);
    }
}

#[test]
fn a_clean_up_stays_local_if_the_owners_withdrawal_is_heard_late() {
    for format in [FormatVersion::SECOND, FormatVersion::THIRD] {
        let mut sites = Sites::new(2);
        sites.formats.fill(format);
        sites.join(0, 1, "*", ALL);
        sites.step(0, &store(1, 1, 0));
        sites.settle();
        sites.step(1, &CLEAR);
        sites.apply(1, ShardCommand::ActivateFormat(FormatVersion::THIRD).into());
        sites.share(0, 1, "*", None);
        sites.share(0, 1, "*", Some(ALL));
        sites.settle();
        assert_eq!(seen(&sites, 0).0, "1");
    }
}

#[test]
fn a_deletion_in_a_namespace_that_a_peer_never_got_spares_its_own_copy() {
    let mut sites = Sites::of_format_3(2);
    sites.step(0, &store(1, 1, 0));
    sites.copy(0, 1);
    sites.share(1, 0, "p0", Some(Share::default()));
    sites.join(0, 1, "other/*", ALL);
    sites.share(1, 0, "*", Some(ALL));
    sites.settle();
    sites.expire(1);
    sites.join(0, 1, "p0", ALL);
    sites.settle();
    assert_eq!([seen(&sites, 0).0, seen(&sites, 1).0], ["1", ""]);
}

#[test]
fn the_authors_erasure_reaches_a_peer_that_edited_the_memory_once_sharing_resumes() {
    let mut sites = Sites::pair();
    sites.step(1, &edit(1, 7));
    sites.settle();
    sites.share(0, 1, "*", None);
    sites.erasure(0, erasure::Step::Remove(vec![Target::Memory(sites.world.memories[1])]));
    sites.share(0, 1, "*", Some(ALL));
    sites.settle();
    assert!(!sites.holds(1, "content 7") && sites.rows(0).peer_view("s1").skipped.is_empty());
}

#[test]
fn retention_and_eviction_remove_only_the_local_copy_of_a_peers_data() {
    for remove in [
        |sites: &mut Sites| sites.expire(1),
        |sites: &mut Sites| sites.evict(1, 0),
    ] {
        let mut sites = Sites::pair();
        remove(&mut sites);
        sites.step(0, &edit(1, 5));
        sites.settle();
        assert_eq!(seen(&sites, 0).0, "1 5");
        assert!(!sites.holds(1, "content "));
    }
}

#[test]
fn the_origins_retention_and_a_peers_deletion_cross() {
    let mut sites = Sites::pair();
    sites.step(1, &Step::Delete { which: 1 });
    sites.settle();
    assert_eq!(seen(&sites, 0).0, "1");
    sites.expire(0);
    sites.settle();
    assert_eq!(seen(&sites, 1).0, "");
}

#[test]
fn a_hub_that_evicted_a_memory_still_passes_on_its_deletion() {
    let mut sites = Sites::of_format_3(3);
    (1..3).for_each(|spoke| sites.join(0, spoke, "*", Share { transit: true, ..ALL }));
    sites.step(1, &store(1, 1, 0));
    sites.settle();
    sites.evict(0, 1);
    sites.settle();
    assert_eq!(seen(&sites, 2).0, "1");
    sites.step(1, &CLEAR);
    sites.settle();
    assert_eq!(seen(&sites, 2).0, "");
}

#[test]
fn deletions_from_format_2_can_be_withheld() {
    let mut sites = Sites::new(2);
    sites.join(0, 1, "*", ALL);
    sites.step(0, &store(1, 1, 0));
    sites.settle();
    sites.share(1, 0, "*", None);
    sites.step(1, &CLEAR);
    sites.apply(1, ShardCommand::ActivateFormat(FormatVersion::THIRD).into());
    sites.federate(1, 0, Action::Withhold(vec![RecordKey::Memory(sites.world.memories[0])]));
    sites.share(1, 0, "*", Some(ALL));
    sites.settle();
    assert_eq!(seen(&sites, 0).0, "1");
}

#[test]
fn sites_seeded_from_one_export_keep_the_later_state_whoever_shares_last() {
    for (changer, last) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        let mut sites = Sites::of_format_3(2);
        (0..4).for_each(|text| sites.step(0, &store(2 * text, text + 3, 0)));
        sites.step(0, &edit(1, 7));
        sites.copy(0, 1);
        sites.step(changer, &edit(1, 9));
        sites.supersede(changer, 2, 0);
        sites.step(1 - changer, &Step::Delete { which: 7 });
        sites.join(1 - last, last, "*", ALL);
        sites.settle();
        assert_eq!(
            [seen(&sites, changer), seen(&sites, 1 - changer)],
            [("4 6 9".into(), 0), ("4 9".into(), 0)]
        );
    }
}

#[test]
fn a_circle_of_replacements_leaves_one_memory_current_and_a_conflict_open() {
    for count in [2, 3] {
        let mut sites = Sites::of_format_3(count);
        (0..count).for_each(|a| (0..a).for_each(|b| sites.join(a, b, "*", ALL)));
        (0..count as u8).for_each(|text| sites.step(0, &store(2 * text, text, 0)));
        sites.settle();
        (0..count).for_each(|site| sites.supersede(site, site, (site + 1) % count));
        sites.settle();
        sites.assert_equal(&["P0"]);
        let (current, conflicts) = seen(&sites, 0);
        assert_eq!((current.len(), conflicts), (1, 1), "{current}");
    }
}

#[test]
fn earlier_wording_stays_at_its_site() {
    let mut sites = Sites::of_format_3(2);
    sites.step(0, &store(1, 1, 0));
    sites.step(0, &edit(0, 5));
    sites.join(0, 1, "*", ALL);
    sites.step(0, &edit(0, 7));
    sites.settle();
    assert!(sites.holds(1, "content 7") && !sites.holds(1, "content 1") && !sites.holds(1, "content 5"));
    sites.step(1, &edit(0, 9));
    sites.settle();
    assert_eq!(
        (seen(&sites, 0).0.as_str(), sites.memories(0)[0].aliases.len()),
        ("9", 2)
    );
}

#[test]
fn a_hub_without_transit_passes_on_no_text_that_it_touches() {
    let mut sites = Sites::of_format_3(3);
    (1..3).for_each(|spoke| sites.join(0, spoke, "*", ALL));
    sites.step(1, &store(1, 1, 0));
    sites.step(0, &store(2, 2, 0));
    sites.settle();
    sites.step(1, &edit(1, 7));
    sites.settle();
    for which in 0..2 {
        let Some(Command::Tenant(TenantCommand::UpdateMemory(mut relabel))) = sites.world.command(&edit(which, 0))
        else {
            panic!("an update")
        };
        (relabel.content, relabel.label) = (None, Some("renamed".to_owned()));
        relabel.based_on_version = sites.memories(0)[usize::from(which)].version;
        sites.apply(0, TenantCommand::UpdateMemory(relabel).into());
    }
    sites.settle();
    assert!(sites.holds(1, "renamed") && !sites.holds(2, "content 1") && !sites.holds(2, "content 7"));
}

#[test]
fn erasing_a_conflict_copy_leaves_its_text_in_no_row() {
    for site in [0, 1] {
        let mut sites = Sites::pair();
        sites.step(0, &edit(1, 5));
        sites.step(1, &edit(1, 7));
        sites.settle();
        let copy = sites
            .memories(site)
            .into_iter()
            .find(|memory| memory.content == "content 5");
        sites.erasure(
            site,
            erasure::Step::Remove(vec![Target::Memory(copy.expect("a copy").id)]),
        );
        sites.settle();
        assert!(!sites.holds(0, "content 5") && !sites.holds(1, "content 5"));
        assert_eq!(seen(&sites, 1 - site), ("1 7".into(), 0));
    }
}

#[test]
fn a_deletion_that_a_peer_does_not_receive_is_skipped_until_it_does() {
    let mut sites = Sites::pair();
    sites.share(1, 0, "*", Some(Share { receive: false, ..ALL }));
    sites.step(0, &Step::Delete { which: 1 });
    sites.settle();
    assert_eq!(sites.rows(0).peer_view("s1").skipped.len(), 1);
    sites.share(1, 0, "*", Some(ALL));
    sites.settle();
    assert_eq!(
        (sites.rows(0).peer_view("s1").skipped.len(), seen(&sites, 1).0),
        (0, "1".into())
    );
}

#[test]
fn a_change_of_rules_sends_only_what_it_newly_allows() {
    let mut sites = Sites::of_format_3(2);
    sites.join(0, 1, "p0", ALL);
    (0..2).for_each(|project| {
        sites.step(
            0,
            &Step::Say {
                project,
                session: 0,
                texts: vec![(1, 0)],
            },
        )
    });
    let first = sites.pull(0, 1, usize::MAX);
    sites.settle();
    sites.share(0, 1, "unused", Some(Share::default()));
    assert_eq!((first, sites.pull(0, 1, usize::MAX)), (Some(3), Some(0)));
    sites.join(0, 1, "p1", ALL);
    assert_eq!([1, 9].map(|limit| sites.pull(0, 1, limit)), [Some(1), Some(2)]);
}

#[test]
fn a_tenant_that_is_restored_under_another_name_sends_its_data_as_its_own() {
    let mut sites = Sites::of_format_3(3);
    sites.join(0, 1, "*", ALL);
    sites.step(1, &store(1, 1, 0));
    sites.settle();
    sites.step(1, &store(2, 2, 0));
    sites.restore(2, sites.models[1].clone());
    sites.share(0, 1, "*", None);
    sites.federate(2, 2, Action::Scan);
    sites.join(0, 2, "*", ALL);
    sites.step(2, &store(5, 0, 0));
    sites.settle();
    assert_eq!(seen(&sites, 0), ("1 2 5".into(), 0));
    assert!(sites.rows(0).quarantine("s2").is_empty());
    assert!(sites.memories(2).iter().all(|memory| memory.author.0 == "key:k"));
}
