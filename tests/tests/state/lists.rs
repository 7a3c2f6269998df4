//! A list is whole, or says how many it lacks.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::json;

use super::{Office, ask, days_ago, lines, store};

const CARGO: [&str; 14] = [
    "coal", "grain", "timber", "steel", "salt", "wool", "fish", "cars", "oil", "sand", "wine", "tea", "glass", "paper",
];

#[tokio::test(flavor = "multi_thread")]
async fn since_and_until_filter_with_and_without_a_query() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    for (day, berth) in [
        ("2025-03-01", "north"),
        ("2025-03-10T18:00:00Z", "south"),
        ("2025-03-11", "east"),
    ] {
        store(
            ben,
            &format!("The crane at the {berth} berth was repaired"),
            json!({"valid_from": day}),
        )
        .await?;
    }
    for query in ["", "crane repairs"] {
        let arguments = json!({"query": query, "since": "2025-03-02", "until": "2025-03-10"});
        let found = cara.agent("query_graph", arguments.clone()).await?;
        assert!(lines(&found).len() == 1 && found.contains("south"), "{found}");
        assert_eq!(found.contains("the list is whole: 1 note"), query.is_empty(), "{found}");
        let found = cara.tool("query_graph", arguments).await?;
        assert_eq!(found["nodes"].as_array().map(Vec::len), Some(1), "{found}");
    }
    let backwards = json!({"since": "2025-03-02", "until": "2025-03-01"});
    let (status, _) = cara.send("POST /api/tools/query_graph", &backwards).await?;
    assert_eq!(status, 400);

    // Other wordings match the old notes, and still do not turn an empty week into a search.
    let week = json!({"query": "What is new this week?", "queries": ["recent repairs", "crane"]});
    let empty = cara.agent("query_graph", week.clone()).await?;
    assert!(
        lines(&empty).is_empty() && empty.contains("nothing here is from that period"),
        "{empty}"
    );
    store(ben, "The canteen has a new cook", json!({})).await?;
    let listed = cara.agent("query_graph", week).await?;
    assert!(lines(&listed).len() == 1 && listed.contains("cook"), "{listed}");
    // A question may mean the asker's own part of a period, or all of a period in which something matches.
    assert!(listed.contains("`by` names one writer"), "{listed}");
    let matched = json!({"query": "Who is the new cook of the canteen this week?"});
    let matched = cara.agent("query_graph", matched).await?;
    assert!(matched.contains("`since` without a query"), "{matched}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_is_listed_with_its_total_and_until_reaches_every_note() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    for (age, cargo) in (1..).zip(CARGO) {
        store(ben, &format!("Shed {age} has {cargo}"), days_ago(age)).await?;
    }
    ben.store(".personal", "My own shed has apples").await?;
    let whole = cara.agent("query_graph", json!({"project": "port"})).await?;
    assert!(
        lines(&whole).len() == 14 && whole.contains("the list is whole: 14 notes"),
        "{whole}"
    );
    let some = cara
        .tool("query_graph", json!({"project": "port", "max_nodes": 3}))
        .await?;
    assert_eq!(some["total"], json!({"notes": 14, "sections": 0, "messages": 0}));

    let mut arguments = json!({"project": "port", "token_budget": 200});
    let mut seen = BTreeSet::new();
    for page in 0..14 {
        let reply = cara.agent("query_graph", arguments.clone()).await?;
        assert!(reply.len() <= 800, "{reply}");
        let lacking = format!("the list has 14 notes, and lacks {} here", 14 - lines(&reply).len());
        assert!(page > 0 || reply.contains(&lacking), "{reply}");
        seen.extend(lines(&reply).into_iter().map(str::to_owned));
        let Some((_, rest)) = reply.split_once("repeat with until ") else {
            break;
        };
        arguments["until"] = json!(rest.split(' ').next());
    }
    assert_eq!(seen.len(), 14, "{seen:?}");

    let search = cara
        .agent("query_graph", json!({"query": "shed", "token_budget": 200}))
        .await?;
    assert!(
        search.contains("best matches") && !search.contains("more lines"),
        "{search}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_cuts_only_what_does_not_fit_and_the_busiest_writer_first() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    store(cara, "The canteen has a new cook", days_ago(2)).await?;
    for cargo in CARGO {
        store(
            ben,
            &format!("A ship with {cargo} has arrived, and waits for the pilot to bring it in"),
            json!({}),
        )
        .await?;
    }
    let whole = cara.agent("query_graph", json!({"since": "3 days ago"})).await?;
    assert!(lines(&whole).len() == 15 && !whole.contains("Shown"), "{whole}");

    let cut = cara
        .agent("query_graph", json!({"since": "3 days ago", "token_budget": 350}))
        .await?;
    let shown = lines(&cut);
    assert!(shown.last().is_some_and(|oldest| oldest.contains("cook")), "{cut}");
    assert!(
        cut.contains(&format!("Shown: {} of 14 notes", shown.len() - 1)),
        "{cut}"
    );
    let arguments = cut
        .lines()
        .find_map(|line| line.split_once("To list them: ")?.1.strip_suffix(')'));
    let opened = cara
        .agent("query_graph", serde_json::from_str(arguments.unwrap_or_default())?)
        .await?;
    assert!(
        opened.contains("the list is whole: 14 notes") && !opened.contains("cook"),
        "{opened}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_rules_counts_only_rules_and_a_colleagues_week_has_only_that_week() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    store(
        ben,
        "Always moor bow first",
        json!({"node_type": "rule", "valid_from": "90 days ago"}),
    )
    .await?;
    store(ben, "Cara looks after the lighthouse", days_ago(80)).await?;
    for cargo in CARGO {
        store(ben, &format!("We store {cargo}"), json!({"node_type": "note"})).await?;
    }
    let rules = cara
        .agent("query_graph", json!({"node_types": ["rule"], "token_budget": 200}))
        .await?;
    assert!(
        rules.contains("bow first") && rules.contains("the list is whole: 1 note"),
        "{rules}"
    );

    store(cara, "The buoys were repainted", json!({})).await?;
    let week = ask(ben, "What did Cara work on this week?").await?;
    assert!(lines(&week).len() == 1 && week.contains("buoys"), "{week}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_shows_a_backdated_replacement_and_a_planned_end() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    let old = json!({"label": "Old tariff", "valid_from": "2025-03-01"});
    let old = store(ben, "A berth costs 29 euros", old).await?;
    let backdated = json!({"valid_from": "2025-11-01", "supersedes": [old]});
    store(ben, "A berth costs 34 euros", backdated).await?;
    let closure = store(ben, "The lock is closed", json!({"valid_to": "2099-01-15"})).await?;

    let week = cara.agent("query_graph", json!({"since": "7 days ago"})).await?;
    assert!(
        week.contains("replaces: Old tariff]") && week.contains("34 euros"),
        "{week}"
    );
    assert!(!week.contains("29 euros") && week.contains("whole: 2 notes"), "{week}");
    assert!(week.contains("ends 2099-01-15]"), "{week}");
    let march = json!({"since": "2025-03-01", "until": "2025-03-31"});
    let march = cara.agent("query_graph", march).await?;
    assert!(march.contains("29 euros") && !march.contains("34 euros"), "{march}");

    let too_early = json!({"node_id": closure, "valid_to": "2025-01-01"});
    let refusal = ben.tool("update_node", too_early).await.unwrap_err();
    assert!(refusal.to_string().contains("ends the memory at once"), "{refusal}");
    Ok(())
}
