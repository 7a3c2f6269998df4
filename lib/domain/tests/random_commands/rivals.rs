//! Two writers who replace one memory, and an edit that meets a replacement: at one site, and between two.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::LinkId;
use waggle_domain::base::kind::Relationship;
use waggle_domain::federation::Share;
use waggle_domain::state::command::{Command, RememberLinked, ResolveConflict, StoreLink, TenantCommand};
use waggle_domain::state::curation::{Curate, CuratedLink};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::recovery::{Recovery, RecoveryStep};

use super::Step;
use super::concurrent::{edit, seen, store};
use super::sites::{ALL, Sites};
use super::world::tenant;

/// Site 0 sends "content 1" to site 1, which sends its own changes back if `is_mutual`.
fn sites(is_mutual: bool) -> Sites {
    let mut sites = Sites::new(2);
    sites.formats = vec![FormatVersion::TENTH; 2];
    sites.share(0, 1, "*", Some(ALL));
    sites.share(1, 0, "*", Some(Share { send: is_mutual, ..ALL }));
    sites.step(0, &store(1, 1, 0));
    sites.settle();
    sites
}

/// Stores "content TEXT" in place of the memories with these numbers.
fn replace(sites: &mut Sites, site: usize, text: u8, old: &[usize]) -> Outcome {
    let Some(Command::Tenant(TenantCommand::Remember(remember))) = sites.world.command(&store(text, text, 0)) else {
        panic!("a write");
    };
    let mut supersedes = Vec::new();
    for number in old {
        supersedes.push((sites.world.memories[*number], LinkId::from_bytes(sites.world.bytes())));
    }
    let linked = RememberLinked {
        remember: *remember,
        supersedes,
        turn_links: Vec::new(),
    };
    sites.apply(site, TenantCommand::RememberLinked(Box::new(linked)).into())
}

fn is_refused(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Rejected(Rejection::VersionConflict { .. }))
}

#[test]
fn the_second_replacement_is_refused_unless_it_names_the_first() {
    let mut sites = sites(true);
    assert!(!is_refused(&replace(&mut sites, 0, 3, &[0])));
    assert!(is_refused(&replace(&mut sites, 0, 5, &[0])));
    assert!(!is_refused(&replace(&mut sites, 0, 3, &[0])), "a repetition");
    assert_eq!(seen(&sites, 0), ("3".into(), 0));
    assert!(!is_refused(&replace(&mut sites, 0, 7, &[0, 1])));
    assert_eq!(seen(&sites, 0), ("7".into(), 0));
}

#[test]
fn a_replaced_memory_takes_no_new_text() {
    let mut sites = sites(true);
    replace(&mut sites, 0, 3, &[0]);
    sites.step(0, &edit(0, 5));
    let old = sites.rows(0).memory(sites.world.memories[0]).expect("a memory");
    assert_eq!(old.content, "content 1");
}

#[test]
fn an_edit_that_meets_a_replacement_at_another_site_becomes_a_conflict() {
    for (is_edit_first, limit) in [(true, 1), (false, 1), (true, 99), (false, 99)] {
        let mut sites = sites(true);
        if is_edit_first {
            sites.step(1, &edit(0, 5));
        }
        replace(&mut sites, 0, 3, &[0]);
        if !is_edit_first {
            sites.now += 1_000;
            sites.step(1, &edit(0, 5));
        }
        while sites.pull(0, 1, limit).is_some() {}
        sites.settle();
        assert_eq!(seen(&sites, 0), seen(&sites, 1));
        assert_eq!(seen(&sites, 0), ("3 5".into(), 1), "{is_edit_first} {limit}");

        sites.now += 1_000;
        let decision = ResolveConflict {
            tenant: tenant(),
            link: sites.rows(0).conflicts_back(false, None, 1)[0],
            winner: Some(sites.world.memories[1]),
            note: String::new(),
            valid_to: None,
        };
        sites.apply(0, TenantCommand::ResolveConflict(decision).into());
        sites.settle();
        assert_eq!(seen(&sites, 1), ("3".into(), 0));
    }
}

#[test]
fn a_decision_makes_no_second_successor() {
    let mut sites = sites(true);
    sites.step(0, &store(3, 3, 0));
    let link = StoreLink {
        tenant: tenant(),
        id: LinkId::from_bytes(sites.world.bytes()),
        source: sites.world.memories[1],
        target: sites.world.memories[0],
        relationship: Relationship::Updates,
        weight_thousandths: 1_000,
    };
    let decision = ResolveConflict {
        tenant: tenant(),
        link: link.id,
        winner: Some(link.source),
        note: String::new(),
        valid_to: None,
    };
    sites.apply(0, TenantCommand::StoreLink(link).into());
    replace(&mut sites, 0, 5, &[0]);
    let outcome = sites.apply(0, TenantCommand::ResolveConflict(decision).into());
    assert!(
        matches!(outcome, Outcome::Rejected(Rejection::NotResolvable { .. })),
        "{outcome:?}"
    );
}

#[test]
fn a_replacement_that_returns_from_the_trash_opposes_a_later_one() {
    let mut sites = sites(true);
    replace(&mut sites, 0, 3, &[0]);
    sites.step(0, &Step::Delete { which: 1 });
    replace(&mut sites, 0, 5, &[0]);
    let step = RecoveryStep::Untrash {
        project: "p0".to_owned(),
        ids: vec![sites.world.memories[1].into()],
    };
    sites.apply(
        0,
        TenantCommand::Recovery(Box::new(Recovery { tenant: tenant(), step })).into(),
    );
    sites.settle();
    assert_eq!(
        [seen(&sites, 0), seen(&sites, 1)],
        [("3 5".into(), 1), ("3 5".into(), 1)]
    );
}

#[test]
fn a_curators_note_opposes_the_successor_of_the_memory_that_it_replaces() {
    let mut sites = sites(true);
    replace(&mut sites, 0, 3, &[0]);
    let Some(Command::Tenant(TenantCommand::Remember(mut remember))) = sites.world.command(&store(5, 5, 0)) else {
        panic!("a write");
    };
    remember.memories[0].tags = vec!["curated".to_owned()];
    let link = CuratedLink {
        id: LinkId::from_bytes(sites.world.bytes()),
        source: remember.memories[0].id,
        target: sites.world.memories[0],
        relationship: Relationship::Updates,
    };
    let curate = Curate {
        remember: *remember,
        turns: Vec::new(),
        progress: None,
        links: vec![link],
        retired: Vec::new(),
    };
    sites.now += 1_000;
    let outcome = sites.apply(0, TenantCommand::Curate(Box::new(curate)).into());
    assert_eq!(seen(&sites, 0), ("3 5".into(), 1), "{outcome:?}");
}

#[test]
fn a_change_at_another_site_opposes_the_end_of_a_chain() {
    for is_edit in [true, false] {
        let mut sites = sites(true);
        replace(&mut sites, 0, 3, &[0]);
        replace(&mut sites, 0, 7, &[1]);
        sites.now += 1_000;
        if is_edit {
            sites.step(1, &edit(0, 5));
        } else {
            replace(&mut sites, 1, 5, &[0]);
        }
        sites.settle();
        assert_eq!(seen(&sites, 0), seen(&sites, 1));
        assert_eq!(seen(&sites, 0), ("5 7".into(), 1), "{is_edit}");
    }
}

#[test]
fn a_memory_that_both_sites_have_replaced_stays_replaced() {
    let mut sites = sites(true);
    sites.step(1, &edit(0, 9));
    replace(&mut sites, 1, 5, &[0]);
    sites.now += 1_000;
    replace(&mut sites, 0, 3, &[0]);
    sites.settle();
    assert_eq!(seen(&sites, 0), ("3 5".into(), 1));
}

#[test]
fn a_site_that_only_receives_keeps_its_later_edit() {
    let mut sites = sites(false);
    replace(&mut sites, 0, 3, &[0]);
    sites.now += 1_000;
    sites.step(1, &edit(0, 5));
    sites.settle();
    assert_eq!([seen(&sites, 0), seen(&sites, 1)], [("3".into(), 0), ("3 5".into(), 1)]);
}

#[test]
fn an_edit_that_was_seen_is_replaced_for_good() {
    let mut sites = sites(true);
    sites.step(1, &edit(0, 5));
    sites.settle();
    replace(&mut sites, 0, 3, &[0]);
    sites.settle();
    assert_eq!([seen(&sites, 0), seen(&sites, 1)], [("3".into(), 0), ("3".into(), 0)]);
}
