use super::*;
use crate::governance::permissions::Right;

fn members(words: &str) -> BTreeSet<Member> {
    let member = |word: &str| match word.parse() {
        Ok(member) => member,
        Err(_) => Member::Person(PersonId::derived(word)),
    };
    words.split_whitespace().map(member).collect()
}

fn set(projects: &mut Projects, list: &Repositories, name: &str, access: Access, words: &str) {
    let change = Change {
        access: Some(access),
        members: Some(members(words)),
        ..Change::default()
    };
    projects.change(list, entry_name(name).expect(name), &change);
}

fn company() -> Projects {
    let mut projects = Projects::default();
    for (name, access, words) in [
        ("People Ops", Access::Restricted, "hana group:HR"),
        ("git.example/acme/*", Access::Restricted, "idp:Eng"),
        ("git.example/acme/docs", Access::Open, ""),
        ("handbook", Access::ReadOnly, "hana"),
    ] {
        set(&mut projects, &Repositories::default(), name, access, words);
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
fn standing(projects: &Projects, list: &Repositories, who: &Membership, project: &str) -> (bool, Option<Denial>) {
    let standings = Standings::new(projects.clone(), list.clone(), who);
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
        let found = standing(&company(), &Repositories::default(), &who, project);
        assert_eq!(found, expected, "{who:?} in {project}");
    }
}

#[test]
fn entries_survive_the_policy_and_do_not_count_among_its_values() {
    let mut projects = company();
    projects.suspend();
    let mut policy = Policy::default();
    projects.store(&mut policy);
    assert_eq!(Projects::of(&policy), projects);
    assert_eq!(policy.value_count(), 0);
    Projects::default().store(&mut policy);
    assert_eq!(policy, Policy::default());
}

#[test]
fn dropping_an_alias_or_the_last_member_opens_nothing() {
    let renamed = Repositories::new(None, vec!["People Ops=personnel".to_owned()]);
    let mut projects = company();
    assert!(!standing(&projects, &renamed, &caller("ben"), "personnel").0);
    projects.complete(&renamed);
    for member in members("hana group:hr") {
        projects.remove_member(&member);
    }
    for name in ["personnel", "People Ops"] {
        assert!(!standing(&projects, &Repositories::default(), &caller("hana"), name).0);
    }
    set(&mut projects, &renamed, "personnel", Access::Open, "");
    assert!(standing(&projects, &renamed, &caller("ben"), "People Ops").0);
}

#[test]
fn an_exception_ends_when_the_project_above_it_opens() {
    let list = Repositories::default();
    let mut projects = company();
    set(&mut projects, &list, "git.example/acme", Access::Open, "");
    set(&mut projects, &list, "git.example/acme", Access::Restricted, "");
    assert_eq!(projects.access("git.example/acme/docs"), Access::Restricted);
}

#[test]
fn a_later_state_closes_projects_and_opens_none() {
    let list = Repositories::default();
    let mut later = Projects::default();
    set(&mut later, &list, "git.example/acme", Access::Restricted, "ben");
    set(&mut later, &list, "legal", Access::Restricted, "cara");
    set(&mut later, &list, "People Ops", Access::ReadOnly, "ben");
    let mut projects = company();
    projects.narrow_to(&later);
    for key in ["git.example/acme/docs", "legal", "people ops"] {
        assert_eq!(projects.access(key), Access::Restricted, "{key}");
    }
    assert_eq!(projects.access("handbook"), Access::ReadOnly);
    projects.suspend();
    assert_eq!(
        standing(&projects, &list, &caller("cara"), "legal"),
        (false, Some(Denial::Suspended))
    );
    projects.confirm(&list, "legal");
    assert_eq!(standing(&projects, &list, &caller("cara"), "legal"), (true, None));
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
