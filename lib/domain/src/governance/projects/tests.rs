mod edits;

use super::*;
use crate::base::owner::PersonId;
use crate::governance::members::{Change, Member, entry_name};
use crate::governance::permissions::Right;
use crate::governance::policy::{Policies, Policy};

fn members(words: &str) -> BTreeSet<Member> {
    let member = |word: &str| match word.parse() {
        Ok(member) => member,
        Err(_) => Member::Person(PersonId::derived(word)),
    };
    words.split_whitespace().map(member).collect()
}

/// `in_use` are the keys of the projects that hold memory. Those that start with `local` cross to no site.
fn try_edit(projects: &mut Projects, in_use: &[&str], edits: &[Edit]) -> Result<Report, Refusal> {
    let cx = Circumstances {
        in_use: &in_use
            .iter()
            .map(|key| ((*key).to_owned(), (*key).to_owned()))
            .collect(),
        sites_of: &|key| BTreeMap::from_iter((!key.starts_with("local")).then(|| ("peer".to_owned(), 3))),
        policies: &Policies::default(),
        accepts_new_names: false,
    };
    let (after, report) = projects.clone().edit(projects, edits, &cx)?;
    assert_eq!(Projects::of_tenant(&after.to_policy()), after);
    *projects = after;
    Ok(report)
}

fn edit(projects: &mut Projects, one: Edit) -> Report {
    try_edit(projects, &[], &[one]).expect("an edit")
}

fn set(projects: &mut Projects, name: &str, access: Access, words: &str) {
    let change = Change {
        access: Some(access),
        members: Some(members(words)),
        ..Change::default()
    };
    edit(projects, Edit::Members(name.to_owned(), change));
}

fn company() -> Projects {
    let mut projects = Projects::default();
    for (name, access, words) in [
        ("People Ops", Access::Restricted, "hana group:HR"),
        ("git.example/acme/*", Access::Restricted, "idp:Eng"),
        ("git.example/acme/docs", Access::Open, ""),
        ("handbook", Access::ReadOnly, "hana"),
    ] {
        set(&mut projects, name, access, words);
    }
    projects
}

fn caller(words: &str) -> Membership {
    Membership {
        is_stated: true,
        member_as: members(words),
        ..Membership::default()
    }
}

/// Whether the caller reads the project, and what keeps them from writing.
fn standing(projects: &Projects, who: &Membership, project: &str) -> (bool, Option<Denial>) {
    let standings = Standings::new(Arc::new(projects.clone()), Arc::new(who.clone()));
    let key = name_key(project);
    let reads = standings.decide(Right::Read, &key).is_ok();
    (reads, standings.decide(Right::Write, &key).err())
}

#[test]
fn the_nearest_entry_decides_and_whoever_cannot_prove_membership_gets_nothing() {
    let unconfirmed = Membership {
        are_groups_unconfirmed: true,
        ..caller("ben")
    };
    let recorded_in = |project: &str| Membership {
        destinations: vec![project.to_owned()],
        ..caller("hana idp:Eng")
    };
    let outsider = (false, Some(Denial::NotAMember));
    for (who, project, expected) in [
        (caller("hana"), "PEOPLE OPS", (true, None)),
        (caller("ben group:hr"), "People Ops/2027", (true, None)),
        (caller("ben idp:hr"), "People Ops", outsider),
        (caller("ben"), "People Ops/users/ana", outsider),
        (caller("ben"), "People Ops 2", (true, None)),
        (caller("ben"), "", (true, None)),
        (caller("ben group:Eng"), "git.example/acme", outsider),
        (caller("ben idp:Eng"), "git.example/acme/api", (true, None)),
        (caller("ben"), "git.example/acme/docs/site", (true, None)),
        (caller("ben"), "handbook", (true, Some(Denial::NotAMember))),
        (Membership::default(), "People Ops", (false, Some(Denial::NotStated))),
        (Membership::default(), "handbook", (true, Some(Denial::NotStated))),
        (
            unconfirmed.clone(),
            "People Ops",
            (false, Some(Denial::GroupsUnconfirmed)),
        ),
        (unconfirmed, "git.example/acme", outsider),
        (recorded_in("sales"), "People Ops", (false, Some(Denial::Recorded))),
        (recorded_in("sales"), "handbook", (true, None)),
        (
            recorded_in("git.example/acme/api"),
            "git.example/acme/web",
            (true, None),
        ),
    ] {
        let found = standing(&company(), &who, project);
        assert_eq!(found, expected, "{who:?} in {project}");
    }
}

#[test]
fn entries_survive_the_policy_and_do_not_count_among_its_values() {
    let mut projects = company();
    projects.suspend();
    let mut policy = projects.to_policy();
    assert_eq!(Projects::of_tenant(&policy), projects);
    assert_eq!(policy.value_count(), 0);
    Entries::default().store(&mut policy);
    assert_eq!(policy, Policy::default());
}

#[test]
fn dropping_an_alias_or_the_last_member_opens_nothing() {
    let renamed = Edit::SetAliases(vec!["People Ops=personnel".to_owned()]);
    let mut projects = company();
    edit(&mut projects, renamed.clone());
    assert!(!standing(&projects, &caller("ben"), "personnel").0);
    edit(&mut projects, Edit::SetAliases(Vec::new()));
    for member in members("hana group:hr") {
        edit(&mut projects, Edit::RemoveMember(member));
    }
    for name in ["personnel", "People Ops"] {
        assert!(!standing(&projects, &caller("hana"), name).0);
    }
    edit(&mut projects, renamed);
    set(&mut projects, "personnel", Access::Open, "");
    assert!(standing(&projects, &caller("ben"), "People Ops").0);
}

#[test]
fn an_exception_ends_when_the_project_above_it_opens() {
    let mut projects = company();
    set(&mut projects, "git.example/acme", Access::Open, "");
    set(&mut projects, "git.example/acme", Access::Restricted, "");
    assert_eq!(projects.access("git.example/acme/docs"), Access::Restricted);
}

#[test]
fn a_later_state_closes_projects_and_opens_none() {
    let mut later = Projects::default();
    set(&mut later, "git.example/acme", Access::Restricted, "ben");
    set(&mut later, "legal", Access::Restricted, "cara");
    set(&mut later, "People Ops", Access::ReadOnly, "ben");
    let mut projects = company();
    projects.take_from(&later);
    for key in ["git.example/acme/docs", "legal", "people ops"] {
        assert_eq!(projects.access(key), Access::Restricted, "{key}");
    }
    assert_eq!(projects.access("handbook"), Access::ReadOnly);
    projects.suspend();
    assert_eq!(
        standing(&projects, &caller("cara"), "legal"),
        (false, Some(Denial::Suspended))
    );
    edit(&mut projects, Edit::Confirm("legal".to_owned()));
    assert_eq!(standing(&projects, &caller("cara"), "legal"), (true, None));
}

#[test]
fn any_shared_name_can_have_members() {
    for name in ["R&D", "हिन्दी", "People Ops", "a/b/c/d/e/f/g/h/i"] {
        assert_eq!(entry_name(name), Ok(name));
    }
    let personal = PersonId::derived("ana").project();
    for name in [
        "",
        "*",
        ".all",
        ".personal",
        ".personal/*",
        &personal,
        "shop/users/ana",
        "a*",
        "a\nb",
    ] {
        assert!(entry_name(name).is_err(), "{name}");
    }
}
