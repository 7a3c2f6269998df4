//! What recall shows for a conversation, stage by stage.

use waggle_domain::base::id::Item;
use waggle_domain::governance::permissions::Permissions;
use waggle_recall::index::Items;
use waggle_recall::pipeline::{Body, Recall};

use crate::tenant::{Tenant, request, texts};

fn office() -> Tenant {
    let mut tenant = Tenant::new();
    for fact in [
        "The kettle is descaled monthly",
        "Parcels go to the side entrance",
        "Badges are blue",
    ] {
        tenant.store(fact);
    }
    tenant
}

#[track_caller]
fn assert_first(recall: &Recall, part: &str) {
    let found = texts(&recall.entries);
    assert!(
        found.first().is_some_and(|text| text.contains(part)),
        "{part}: {found:?}"
    );
}

#[test]
fn an_unrelated_question_has_no_hits_but_three_closest() {
    let mut tenant = office();
    tenant.store("The user cannot stand heights");
    let recall = tenant.ask("Shall I book the cable car tour?");
    assert_eq!(recall.empty.as_ref().map(|empty| empty.reason), Some("no_match"));
    assert_eq!((recall.entries.len(), recall.closest.len()), (0, 3));
    assert!(texts(&recall.closest).contains(&"The user cannot stand heights"));
    assert!(tenant.ask("where do parcels go").closest.is_empty());
}

#[test]
fn an_exchange_is_one_hit_with_both_sides_cut_to_their_passages() {
    let mut tenant = office();
    let filler = "Take your time with all of this. ".repeat(60);
    let reply = format!("{filler}Try port 9464 for the exporter? {filler}");
    tenant.say(
        1,
        &format!("{filler}Which port should the exporter listen on? {filler}"),
        &reply,
    );
    let mut question = request("exporter port");
    (question.items, question.excerpt_bytes) = (Items::Turns, Some(600));
    let recall = tenant.recall(&question, None);
    let [entry] = recall.entries.as_slice() else {
        panic!("{recall:?}")
    };
    let Body::Turn(asked, Some(answered)) = &entry.body else {
        panic!("{entry:?}")
    };
    assert!(asked.truncated && asked.turn.text.len() <= 603 && asked.turn.text.contains("Which port"));
    assert!(answered.truncated && answered.turn.text.len() <= 203 && answered.turn.text.contains("9464"));
}

#[test]
fn the_assistants_words_lead_only_when_they_are_asked_for() {
    let mut tenant = Tenant::new();
    tenant.say(2, "any tips for my sourdough starter?", "");
    tenant.say(1, "hmm", "for a sourdough starter, how about rye flour?");
    assert_first(&tenant.ask("sourdough starter"), "any tips");
    assert_first(
        &tenant.ask("what did you propose about flour for the sourdough starter"),
        "rye",
    );
}

#[test]
fn a_later_value_goes_first_and_a_parallel_one_does_not() {
    let mut tenant = office();
    tenant.say(20, "is a catering budget of $900 enough for the summer party?", "");
    tenant.say(10, "how should I spend the catering budget, now that it's $1,150?", "");
    tenant.say(9, "does the staging gateway time out after 30 seconds?", "");
    tenant.say(3, "does the production gateway time out after 5 seconds?", "");
    let budget = tenant.ask("What is the catering budget for the summer party?");
    assert_first(&budget, "1,150");
    assert!(budget.entries.iter().any(|entry| entry.possibly_outdated));
    assert!(budget.entries.is_sorted_by(|a, b| a.hit.score >= b.hit.score));
    assert_first(&tenant.ask("What was the catering budget originally?"), "$900");
    assert_first(
        &tenant.ask("how long until the staging gateway times out"),
        "30 seconds",
    );
}

#[test]
fn a_change_of_mind_is_found_in_any_case() {
    for change in [
        "Ditch Fastly and take Bunny.",
        "fastly is out, bunny from here on",
        "no more fastly. bunny.",
    ] {
        let mut tenant = office();
        tenant.say(5, "We decided to use Fastly for image delivery.", "Noted.");
        tenant.say(1, change, "Noted.");
        let recall = tenant.ask("who handles image delivery");
        assert!(
            texts(&recall.entries)[0].to_lowercase().contains("bunny"),
            "{change}: {recall:?}"
        );
    }
}

#[test]
fn words_about_time_order_the_states_of_one_thing() {
    let mut tenant = office();
    tenant.store_valid("A day ticket costs 7 francs", Some(400), Some(100));
    tenant.store_valid("A day ticket costs 9 francs", Some(100), None);
    tenant.store_valid("A day ticket costs 5 francs", Some(900), Some(400));
    tenant.store_valid("A towel costs 2 francs", Some(2_000), None);
    for (query, price) in [
        ("what does a day ticket cost", "9"),
        ("what did a day ticket cost at first", "5"),
        ("how much did a day ticket use to cost", "5"),
        ("what did a day ticket cost previously", "7"),
        ("which coins are used to pay for a day ticket", "9"),
    ] {
        assert_first(&tenant.ask(query), &format!("ticket costs {price}"));
    }
}

#[test]
fn a_period_without_a_subject_is_listed_however_it_is_asked_for() {
    let mut tenant = Tenant::new();
    tenant.say(300, "The team gave a status update on the recap tool.", "");
    tenant.say(2, "We chose Typesense for the catalogue.", "");
    for query in [
        "Could you walk me through the past 5 days?",
        "status update for the last 7 days",
        "anything I missed in the last two weeks",
        "chronicle the last 7 days",
    ] {
        assert_first(&tenant.ask(query), "Typesense");
    }
    assert!(
        tenant
            .ask("anything about volcanoes in the last 7 days")
            .entries
            .is_empty()
    );
}

#[test]
fn pages_show_each_exchange_once() {
    let mut tenant = Tenant::new();
    for day in 1..=9 {
        tenant.say(
            day,
            &format!("was ferry {day} on time?"),
            &format!("ferry {day}? a little late"),
        );
    }
    let mut question = request("ferry");
    (question.items, question.limit, question.excerpt_bytes) = (Items::Turns, 4, Some(600));
    question.shown_key = |item| match item {
        Item::Memory(id) => id.bytes()[15].into(),
        Item::Turn(id) => id.bytes()[15].into(),
    };
    let mut turns = Vec::new();
    for _ in 0..20 {
        for entry in tenant.recall(&question, None).entries {
            question.shown.insert((question.shown_key)(entry.hit.item));
            if let Body::Turn(hit, other) = entry.body {
                turns.extend([hit].into_iter().chain(other).map(|side| side.turn.text));
            }
        }
    }
    let count = turns.len();
    turns.sort();
    turns.dedup();
    assert_eq!((count, turns.len()), (18, 18), "{turns:?}");
}

#[test]
fn what_a_caller_may_not_read_changes_no_meaning() {
    let permissions = Permissions::parse(&["read=open", "transcripts=open"]).expect("valid rules");
    let meanings = |hidden: usize| {
        let mut tenant = Tenant::new();
        tenant.project = "open";
        (0..30).for_each(|number| tenant.store(&format!("Shelf {number} holds maps of region {number}")));
        tenant.project = "closed";
        (0..hidden).for_each(|number| tenant.store(&format!("Atlas {number} is locked away")));
        let recall = tenant.recall(&request("where are the atlases"), Some(&permissions));
        let entries = recall.entries.iter().chain(&recall.closest);
        entries
            .map(|entry| (entry.hit.item, entry.hit.meaning))
            .collect::<Vec<_>>()
    };
    assert!(!meanings(0).is_empty());
    assert_eq!(meanings(0), meanings(30));
}
