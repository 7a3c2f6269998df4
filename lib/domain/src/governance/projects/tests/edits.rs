use super::*;

fn listing(names: &[&str]) -> Projects {
    let mut projects = Projects::default();
    edit(
        &mut projects,
        Edit::SetList(names.iter().map(|name| (*name).to_owned()).collect()),
    );
    projects
}

fn rename(name: &str, new_name: &str) -> Edit {
    Edit::Rename {
        name: name.to_owned(),
        new_name: new_name.to_owned(),
    }
}

fn change(name: &str, add: &str, remove: &str) -> Edit {
    Edit::Members(
        name.to_owned(),
        Change {
            add: members(add),
            remove: members(remove),
            ..Change::default()
        },
    )
}

fn readers(projects: &Projects, project: &str) -> String {
    let people = ["ana", "ben", "cara", "dan"].into_iter();
    Vec::from_iter(people.filter(|who| standing(projects, &caller(who), project).0)).join(" ")
}

fn words(names: &BTreeSet<String>) -> String {
    Vec::from_iter(names.iter().map(String::as_str)).join(" ")
}

const EVERYBODY: &str = "ana ben cara dan";

#[test]
fn a_new_name_keeps_the_readers_unless_it_lies_in_a_narrower_pattern() {
    for (name, new_name, expected) in [
        ("falcon", "Osprey", "ana"),
        ("falcon", "board/osprey", "ana"),
        ("falcon", "open/osprey", "ana"),
        ("sales", "board/sales", "ben"),
        ("board/plans", "open/plans", "ben"),
        ("board/news", "board/bulletin", EVERYBODY),
    ] {
        let mut projects = listing(&["falcon", "sales", "board/*", "open/*"]);
        set(&mut projects, "falcon", Access::Restricted, "ana");
        set(&mut projects, "board/*", Access::Restricted, "ben");
        set(&mut projects, "board/news", Access::Open, "");
        edit(&mut projects, rename(name, new_name));
        for called in [name, new_name] {
            assert_eq!(readers(&projects, called), expected, "{name} as {new_name}");
            assert_eq!(projects.shown(called), new_name);
            assert!(projects.list().admits(called));
        }
        edit(&mut projects, rename(new_name, name));
        assert_eq!(
            (projects.shown(new_name), readers(&projects, name).as_str()),
            (name, expected)
        );
    }
}

#[test]
fn projects_join_only_with_the_same_readers_and_sites() {
    let in_use = ["east", "west/leads", "hr", "local"];
    let mut projects = listing(&["east", "west", "hr", "local", "ops"]);
    set(&mut projects, "hr", Access::Restricted, "ana");
    for (name, new_name) in [
        ("east", "hr"),
        ("hr", "west"),
        ("east", "local"),
        ("east/*", "x"),
        ("east", ".all"),
        ("eest", "x"),
    ] {
        assert!(
            try_edit(&mut projects, &in_use, &[rename(name, new_name)]).is_err(),
            "{name} as {new_name}"
        );
    }
    let report = try_edit(&mut projects, &in_use, &[rename("east", "west")]).unwrap();
    assert_eq!(words(&report.joined), "west");
    for taken in ["east", "west"] {
        assert!(try_edit(&mut projects, &in_use, &[rename("ops", taken)]).is_err());
    }
}

#[test]
fn nothing_unlists_a_project_with_members_or_drops_its_shown_name() {
    let mut projects = listing(&["hr", "acme/*", "sales"]);
    set(&mut projects, "hr", Access::Restricted, "ana");
    set(&mut projects, "acme/pay", Access::ReadOnly, "ana");
    edit(&mut projects, rename("hr", "People"));
    let file = [
        Edit::SetList(Vec::new()),
        Edit::SetAliases(vec!["people=sales".to_owned()]),
    ];
    try_edit(&mut projects, &[], &file).unwrap();
    assert_eq!(
        Vec::from_iter(projects.list().entries()),
        ["hr", "acme/pay", "acme/pay/*"]
    );
    assert_eq!(projects.list().resolve("people"), "hr");
    assert_eq!(readers(&projects, "sales"), EVERYBODY);

    edit(&mut projects, Edit::Remove("People".to_owned()));
    assert!(projects.list().admits("hr") && projects.is_finished("hr/2027") && projects.is_finished("people/2027"));
    assert_eq!(standing(&projects, &caller("ana"), "hr"), (true, None));
    edit(&mut projects, Edit::Add("hr/2027".to_owned()));
    assert!(projects.is_finished("hr") && !projects.is_finished("hr/2027"));
    edit(&mut projects, Edit::Add("People".to_owned()));
    assert!(projects.finished.is_empty());
}

#[test]
fn a_change_of_a_pattern_reaches_the_projects_below_it() {
    let mut projects = listing(&["acme/*"]);
    set(&mut projects, "acme/*", Access::Restricted, "ana ben");
    edit(&mut projects, change("acme/api", "cara", ""));
    edit(&mut projects, rename("acme/web", "site"));
    set(&mut projects, "acme/pay", Access::Restricted, "ben");
    let all = |projects: &Projects| ["acme/api", "site", "acme/pay"].map(|name| readers(projects, name));

    let report = edit(&mut projects, change("acme/*", "dan", ""));
    assert_eq!(
        [words(&report.reached), words(&report.missed)],
        ["acme/api site", "acme/pay"]
    );
    let report = edit(&mut projects, change("acme/*", "", "ben"));
    assert_eq!(all(&projects), ["ana cara dan", "ana dan", ""]);
    assert!(report.warnings[0].contains("\"acme/pay\" has no members"));

    edit(
        &mut projects,
        Edit::Members(
            "acme/pay".to_owned(),
            Change {
                inherits: true,
                ..Change::default()
            },
        ),
    );
    edit(&mut projects, change("acme/*", "ben", "dan"));
    set(&mut projects, "acme/*", Access::Open, "");
    assert_eq!(all(&projects), ["ana ben cara", "ana ben", "ana ben"]);
}

#[test]
fn narrowing_a_pattern_narrows_the_projects_that_had_its_access() {
    let mut projects = Projects::default();
    set(&mut projects, "docs", Access::ReadOnly, "ana");
    edit(&mut projects, change("docs/it", "ben", ""));
    set(&mut projects, "docs/ideas", Access::Open, "");
    set(&mut projects, "docs", Access::Restricted, "ana");
    assert_eq!(
        ["docs/it", "docs/ideas"].map(|name| readers(&projects, name)),
        ["ana ben", EVERYBODY]
    );
}

#[test]
fn a_tenant_has_four_thousand_projects_and_no_more() {
    let mut projects = Projects::default();
    let all = Vec::from_iter((0..PROJECTS_MAX).map(|number| Edit::Add(format!("client-{number}"))));
    try_edit(&mut projects, &[], &all).unwrap();
    let one_more = [change("initech", "ana", ""), Edit::Add("initech".to_owned())];
    assert!(matches!(
        try_edit(&mut projects, &[], &one_more),
        Err(Refusal::TooLarge(_))
    ));
}

fn follow(branch: &mut Projects, main: &Projects) {
    let crosses = |name: &str| !name.starts_with("local");
    let decisions = Decisions::among("paris", main.decisions(&[], crosses), branch, &[], crosses);
    let edits = [Edit::Follow(decisions)];
    try_edit(branch, &["local"], &edits).unwrap();
    let once = branch.clone();
    try_edit(branch, &["local"], &edits).unwrap();
    assert_eq!(*branch, once, "the same decisions again");
}

#[test]
fn a_main_office_lifts_only_what_it_set() {
    let mut paris = listing(&["acme/*"]);
    let mut tokyo = listing(&["local"]);
    set(&mut tokyo, "acme/book", Access::ReadOnly, "dan");
    set(&mut tokyo, "acme/hr", Access::Restricted, "dan");
    let names = ["acme/prices", "acme/book", "acme/hr"];
    for name in names {
        set(&mut paris, name, Access::ReadOnly, "ana");
    }
    edit(&mut paris, Edit::Finish("acme/*".to_owned()));
    follow(&mut tokyo, &paris);
    assert_eq!(names.map(|name| tokyo.read_only_by(name)), [Some("paris"), None, None]);
    assert_eq!(names.map(|name| tokyo.is_finished(name)), [true, true, false]);

    edit(&mut paris, Edit::Add("acme/*".to_owned()));
    for name in names {
        set(&mut paris, name, Access::Open, "");
    }
    follow(&mut tokyo, &paris);
    assert_eq!(
        names.map(|name| tokyo.access(name)),
        [Access::Open, Access::ReadOnly, Access::Restricted]
    );
    assert_eq!(names.map(|name| tokyo.is_finished(name)), [false; 3]);

    set(&mut paris, "acme/prices", Access::Restricted, "ana");
    follow(&mut tokyo, &paris);
    assert_eq!(
        (
            tokyo.finished_by("acme/prices"),
            readers(&tokyo, "acme/prices").as_str()
        ),
        (Some("paris"), EVERYBODY)
    );
}

#[test]
fn a_branch_shows_the_main_offices_name_unless_it_uses_that_one() {
    let mut paris = listing(&["support", "sales"]);
    let mut tokyo = listing(&["local"]);
    follow(&mut tokyo, &paris);
    edit(&mut tokyo, rename("support", "Help"));
    edit(&mut paris, rename("support", "Care"));
    edit(&mut paris, rename("sales", "local"));
    follow(&mut tokyo, &paris);
    assert_eq!(
        ["help", "sales", "local"].map(|name| tokyo.shown(name)),
        ["Care", "sales", "local"]
    );
    assert_eq!(tokyo.differences_from("paris").len(), 1);
}

#[test]
fn a_later_backup_gives_names_states_and_listings() {
    let mut restored = listing(&["sales"]);
    let mut later = listing(&["sales", "fair"]);
    try_edit(
        &mut later,
        &[],
        &[rename("sales", "Growth"), Edit::Finish("fair".to_owned())],
    )
    .unwrap();
    restored.take_from(&later);
    assert_eq!(restored, later);
}

#[test]
fn a_rename_neither_opens_a_project_nor_locks_its_writers_out() {
    let mut projects = listing(&["hr", "prices", "sales"]);
    set(&mut projects, "hr", Access::Restricted, "ana");
    set(&mut projects, "hr/jobs", Access::Open, "");
    set(&mut projects, "prices", Access::ReadOnly, "ana");
    assert!(try_edit(&mut projects, &["sales"], &[rename("prices", "sales")]).is_err());
    edit(&mut projects, rename("hr/jobs", "hr"));
    assert_eq!(readers(&projects, "hr"), "ana");

    set(&mut projects, "sales", Access::Restricted, "ana");
    let open = Change {
        access: Some(Access::Open),
        ..Change::default()
    };
    let both = [rename("sales", "growth"), Edit::Members("growth".to_owned(), open)];
    assert_eq!(words(&try_edit(&mut projects, &[], &both).unwrap().opened), "growth");
}

#[test]
fn a_finished_project_leaves_the_list_only_by_name() {
    let mut projects = listing(&["fair", "sales"]);
    edit(&mut projects, Edit::Finish("fair".to_owned()));
    edit(&mut projects, Edit::SetList(vec!["sales".to_owned()]));
    assert!(projects.list().admits("fair") && projects.is_finished("fair"));
    edit(&mut projects, Edit::Remove("fair".to_owned()));
    assert!(!projects.list().admits("fair"));
}

#[test]
fn a_rule_for_a_further_name_lifts_nothing_at_a_branch() {
    let rules = ["prices", "rates"].map(str::to_owned);
    let mut paris = listing(&["prices"]);
    let mut tokyo = listing(&["prices"]);
    edit(&mut paris, rename("prices", "rates"));
    for access in [Access::ReadOnly, Access::Restricted] {
        set(&mut paris, "prices", access, "ana");
        let decisions = Decisions::among("paris", paris.decisions(&rules, |_| true), &tokyo, &rules, |_| true);
        edit(&mut tokyo, Edit::Follow(decisions));
        assert_eq!(tokyo.access("rates"), Access::ReadOnly);
        assert_eq!(tokyo.is_finished("rates"), access == Access::Restricted);
    }
}
