//! What a search shows of replaced notes, a job's repetitions, unknown names and finished projects.

use anyhow::Result;
use serde_json::json;

use super::{Office, ask, days_ago, lines, store};

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_note_leads_to_its_current_successor_only() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    store(ben, "The canteen opens at seven", json!({})).await?;
    let first = store(
        ben,
        "Dredging the fairway is half done",
        json!({"label": "Fairway dredging"}),
    )
    .await?;
    let second = store(cara, "Stopped for the winter", json!({"supersedes": [first]})).await?;
    let third = store(cara, "Resumed with a second barge", json!({"supersedes": [second]})).await?;
    let question = "How far is the dredging of the fairway?";
    let found = ask(ben, question).await?;
    assert!(
        lines(&found)[0].contains("replaces: Fairway dredging] Resumed"),
        "{found}"
    );
    assert!(
        !found.contains("half done") && !found.contains("winter") && !found.contains("weak"),
        "{found}"
    );
    let as_json = ben.tool("query_graph", json!({"query": question})).await?;
    assert_eq!(as_json["nodes"][0]["replaces"], "Fairway dredging");
    let with_old = ben
        .agent("query_graph", json!({"query": question, "include_invalidated": true}))
        .await?;
    assert!(lines(&with_old)[0].contains("outdated"), "{with_old}");

    ben.tool("delete_node", json!({"node_id": first})).await?;
    let deleted = ask(ben, question).await?;
    assert!(!deleted.contains("replaces: Fairway"), "{deleted}");
    ben.tool("update_node", json!({"node_id": third, "valid_to": "now"}))
        .await?;
    let retired = ask(ben, "stopped for the winter").await?;
    assert!(
        !retired.contains("barge") && retired.contains("all_closed"),
        "{retired}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn latest_puts_the_writers_bad_news_first_but_no_note_on_another_subject() -> Result<()> {
    let office = Office::start().await?;
    let ben = &office.ben;
    for age in 3..7 {
        store(
            ben,
            &format!("Pump inspection: all {age}0 pumps hold their pressure"),
            days_ago(age),
        )
        .await?;
    }
    store(
        ben,
        "Pump inspection aborted, because the seal in dock B burst",
        days_ago(2),
    )
    .await?;
    store(ben, "The canteen has a new cook", json!({})).await?;
    let found = ask(&office.cara, "What is the latest status of the pump inspection?").await?;
    assert!(lines(&found)[0].contains("aborted"), "{found}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn repetitions_go_last_and_only_those_beyond_the_budget_are_counted() -> Result<()> {
    let office = Office::start().await?;
    let job = office.operator.issue("tolls", json!({"service": true})).await?;
    for age in 1..=30 {
        let rejected = if age == 17 { 5 } else { 0 };
        store(
            &job,
            &format!("Toll run {}: {rejected} cards rejected", 700 + age),
            days_ago(age),
        )
        .await?;
    }
    let all = ask(&office.ben, "Were cards rejected in a toll run?").await?;
    assert!(lines(&all).len() == 30 && !all.contains("similar"), "{all}");

    let arguments = json!({"query": "Were cards rejected in a toll run?", "token_budget": 250});
    let some = office.ben.agent("query_graph", arguments).await?;
    let shown = lines(&some);
    assert!(shown[..3].iter().any(|line| line.contains("5 cards")), "{some}");
    assert!(
        some.contains(&format!("Shown: {} of 29 similar notes", shown.len() - 1)),
        "{some}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_names_what_no_readable_line_mentions_and_marks_a_finished_project() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    ben.set_members(json!({"name": "deals", "members": ["Ben"]})).await?;
    store(ben, "Our agent at Nordkai Shipping is Ida", json!({})).await?;
    ben.store("deals", "We bid for Sudkai Shipping").await?;
    for (reader, question, unknown) in [
        (cara, "Who is our agent at Sudkai Shipping?", Some("Sudkai")),
        (ben, "Who is our agent at Sudkai Shipping?", None),
        (cara, "Name the agent that Ben has at Nordkai in Port.", None),
    ] {
        let found = ask(reader, question).await?;
        let said = found
            .lines()
            .find_map(|line| line.strip_prefix("(No line mentions ")?.strip_suffix(')'));
        assert_eq!(said, unknown, "{found}");
    }
    let empty = ask(cara, "Does Zorblax yodel?").await?;
    assert!(empty.contains("no_match") && !empty.contains("Zorblax"), "{empty}");
    let as_json = cara.tool("query_graph", json!({"query": "agent at Sudkai"})).await?;
    assert_eq!(as_json["unknown_names"], json!(["Sudkai"]));

    let finish = json!({"changes": [{"action": "add", "name": "port"}, {"action": "finish", "name": "port"}]});
    ben.call("POST /api/admin/projects", finish).await?;
    let found = ask(cara, "agent at Nordkai").await?;
    assert!(lines(&found)[0].contains("finished project"), "{found}");
    let as_json = cara.tool("query_graph", json!({"query": "agent at Nordkai"})).await?;
    assert_eq!(as_json["nodes"][0]["finished_project"], true);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_named_date_without_items_finds_what_mentions_it() -> Result<()> {
    let office = Office::start().await?;
    let ben = &office.ben;
    let earlier = json!({"valid_from": "2025-06-02"});
    store(ben, "On 12 May 2025 the auditors visited the depot", earlier).await?;
    for question in ["What happened on 12 May 2025?", "What happened in May 2025?"] {
        let found = ask(ben, question).await?;
        assert!(lines(&found)[0].contains("auditors"), "{found}");
    }
    for arguments in [
        json!({"query": "What happened this week?"}),
        json!({"query": "", "since": "2025-05-12", "until": "2025-05-12"}),
        json!({"query": "What happened on 12 May 2025?", "since": "2025-05-12", "until": "2025-05-12"}),
    ] {
        let found = ben.agent("query_graph", arguments).await?;
        assert!(!found.contains("auditors"), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_agents_search_with_wordings_has_half_the_budget() -> Result<()> {
    let office = Office::start().await?;
    let ben = &office.ben;
    for cargo in ["coal", "grain", "timber", "steel", "salt", "sand", "fruit", "wool"] {
        for berth in ["north", "south", "east", "west", "inner", "outer"] {
            let terms = "The harbour master has to be told a day ahead, and the pilot boards at the fairway buoy.";
            store(
                ben,
                &format!("Ships with {cargo} may use the {berth} berth. {terms}"),
                json!({}),
            )
            .await?;
        }
    }
    let question = "Which berth may ships use?";
    let wordings = ["berths for ships", "where ships moor"];
    for (arguments, is_halved) in [
        (json!({"query": question, "queries": wordings}), true),
        (json!({"query": question}), false),
        (
            json!({"query": question, "queries": wordings, "token_budget": 2000}),
            false,
        ),
        (json!({"query": "What is new today?", "queries": wordings}), false),
        (json!({"query": "\"fairway buoy\"", "queries": wordings}), false),
    ] {
        let found = ben.agent("query_graph", arguments.clone()).await?;
        assert!(
            found.len() > 3_000 && (found.len() <= 4_000) == is_halved,
            "{arguments}: {found}"
        );
    }
    let by_program = json!({"query": question, "queries": wordings, "format": "text"});
    assert!(ben.tool("query_graph", by_program).await?["text"].to_string().len() > 4_400);
    Ok(())
}
