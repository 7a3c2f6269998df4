//! A project's lists are selected and ranked before they are cut.

use waggle_domain::base::kind::Kind;
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::memory::Memory;
use waggle_recall::briefing::{Budget, compose, nearest_to, page, profile};
use waggle_recall::index::Filter;
use waggle_recall::pipeline::{Request, Source};
use waggle_recall::project::Summaries;

use crate::index_equals_rebuild::Random;
use crate::tenant::{NOW, Tenant, days_ago, request};

/// From the highest rank on the page to the lowest: the project, the kind and the tag.
const RANKS: [(&str, Kind, &str); 6] = [
    ("shop", Kind::Concept, "constraint"),
    ("shop", Kind::Fact, "trap"),
    ("shop", Kind::Decision, "plain"),
    ("shop", Kind::Fact, "plain"),
    (".all", Kind::Decision, "plain"),
    (".all", Kind::Fact, "plain"),
];

fn shop() -> Request {
    let mut request = Request::new("", NOW);
    request.scope.project = "shop".to_owned();
    request
}

/// A rule that somebody has just written.
fn new_rule(source: Source<'_>) -> Memory {
    let mut rule = page(source, &shop(), "", false).lines.remove(0);
    "Give depths in metres".clone_into(&mut rule.content);
    rule
}

fn tenant() -> Tenant {
    let mut tenant = Tenant::new();
    tenant.embeds = false;
    tenant
}

fn store(tenant: &mut Tenant, (project, kind, tag): (&'static str, Kind, &str), text: &str, days: i64) {
    tenant.project = project;
    tenant.store_with(text, |memory| {
        memory.kind = kind;
        memory.tags = vec![tag.to_owned()];
        memory.default_valid_from = Some(days_ago(days));
        memory.evidence.observed_at = Some(days_ago(days));
    });
}

/// Lines of many lengths.
fn store_many(tenant: &mut Tenant, random: &mut Random, rank: usize, count: u64) {
    for number in 0..count {
        let text = format!("r{rank}n{number} {}", "x".repeat(random.below(150) as usize));
        store(tenant, RANKS[rank], &text, 30 - rank as i64);
    }
}

fn page_of(tenant: &Tenant) -> (Vec<String>, usize) {
    let page = tenant.read(None, |source| page(source, &shop(), "", true));
    (page.lines.into_iter().map(|line| line.content).collect(), page.omitted)
}

#[test]
fn adding_lower_ranked_lines_displaces_no_higher_ranked_one() {
    for seed in 0..12 {
        let mut random = Random(seed);
        let mut tenant = tenant();
        let mut before = Vec::new();
        let mut total = 0;
        for rank in 0..RANKS.len() {
            let count = if random.below(8) == 0 { 330 } else { random.below(24) };
            store_many(&mut tenant, &mut random, rank, count);
            total += count as usize;
            let (lines, omitted) = page_of(&tenant);
            assert!(
                before.iter().all(|line| lines.contains(line)),
                "seed {seed}, rank {rank}"
            );
            assert_eq!(lines.len() + omitted, total, "seed {seed}, rank {rank}");
            before = lines;
        }
    }
}

/// Some repeat an earlier statement, and some contradict it.
fn store_settings(tenant: &mut Tenant, random: &mut Random, project: &'static str, count: u64) {
    for _ in 0..count {
        let crane = random.below(count / 2);
        let text = format!("The crane{crane} timeout is {} seconds.", 80 + random.below(3));
        let (_, kind, tag) = RANKS[crane as usize % 4];
        tenant.author = ["key:a", "key:b", "key:c"][random.below(3) as usize];
        store(tenant, (project, kind, tag), &text, random.below(20) as i64);
    }
}

fn every_list(tenant: &Tenant) -> String {
    tenant.read(None, |source| {
        let filter = Filter {
            projects: Some(vec!["shop".to_owned()]),
            ..Filter::current(NOW)
        };
        let all = Summaries::select(source.rows, source.index, &filter);
        let composed = compose(source, &shop(), &[], Budget::default());
        assert!(!composed.briefing.conflicts.is_empty());
        let lists = (
            page(source, &shop(), "", true),
            (composed.briefing.sections, composed.omitted),
            profile(source, &shop(), 0),
            nearest_to(
                source,
                &shop(),
                &new_rule(source),
                None,
                &[],
                waggle_recall::briefing::Effort::Thorough,
            )
            .memories,
            [all.newest(), all.last_changed(), all.most_linked()],
            all.conflicts(true),
        );
        format!("{lists:?}")
    })
}

#[test]
fn other_projects_data_changes_no_list_of_a_project() {
    for (seed, count) in [(0, 1_400), (1, 100), (2, 100), (3, 100)] {
        let mut random = Random(seed);
        let mut tenant = tenant();
        store_settings(&mut tenant, &mut random, "shop", 100);
        let alone = every_list(&tenant);
        for neighbour in ["depot", "shop/back", "shop/users/ana"] {
            store_settings(&mut tenant, &mut random, neighbour, count);
        }
        assert!(every_list(&tenant) == alone, "seed {seed}");
    }
}

#[test]
fn a_briefing_grows_with_its_budget_counts_the_rest_and_keeps_an_old_trap_first() {
    let mut tenant = tenant();
    for (rank, count) in [(1, 1), (3, 330), (5, 20)] {
        store_many(&mut tenant, &mut Random(1), rank, count);
    }
    tenant.read(None, |source| {
        let mut before = Vec::new();
        for bytes in [800, 8_000, 200_000] {
            let budget = Budget {
                bytes,
                ..Budget::default()
            };
            let composed = compose(source, &shop(), &[], budget);
            let lines = Vec::from_iter(composed.briefing.memories.into_iter().map(|memory| memory.content));
            assert!(lines.len() > before.len() && lines.starts_with(&before));
            assert!(lines[0].starts_with("r1") && lines.is_sorted_by_key(|line| line[..2].to_owned()));
            assert_eq!(lines.len() + composed.omitted, 351);
            before = lines;
        }
        assert_eq!(before.len(), 351);
        for (bytes, expected) in [(0, (150, 181)), (50_000, (331, 0))] {
            let (lines, omitted) = profile(source, &shop(), bytes);
            assert_eq!((lines.len(), omitted), expected);
        }
    });
}

#[test]
fn an_old_rule_is_near_its_successor_and_returns_when_it_is_stated_again() {
    const RULE: &str = "Give depths in fathoms";
    let mut tenant = Tenant::new();
    store(&mut tenant, RANKS[0], RULE, 90);
    tenant.embeds = false;
    store_many(&mut tenant, &mut Random(1), 0, 330);
    let successor = request("Give depths in metres").vector;
    let nearest = tenant.read(None, |source| {
        nearest_to(
            source,
            &shop(),
            &new_rule(source),
            successor.as_ref(),
            &[],
            waggle_recall::briefing::Effort::Thorough,
        )
        .memories
    });
    assert_eq!(nearest[0].content, RULE);
    assert!(!page_of(&tenant).0.contains(&RULE.to_owned()));
    store(&mut tenant, RANKS[0], RULE, 0);
    assert_eq!(page_of(&tenant).0[0], RULE);
}

#[test]
fn no_count_includes_a_line_that_the_reader_may_not_see() {
    let mut tenant = tenant();
    for (rank, count) in [(0, 1), (5, 200)] {
        store_many(&mut tenant, &mut Random(1), rank, count);
    }
    let permissions = Permissions::parse(&["read=shop"]).expect("a rule");
    tenant.read(Some(&permissions), |source| {
        let page = page(source, &shop(), "", true);
        let composed = compose(source, &shop(), &[], Budget::default());
        assert_eq!((page.lines.len(), page.omitted, composed.omitted), (1, 0, 0));
    });
}
