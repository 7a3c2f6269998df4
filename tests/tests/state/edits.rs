//! Several people keep one note up to date.

use anyhow::Result;
use futures::future::try_join_all;
use serde_json::{Value, json};
use waggle_tests::company::{Caller, text};

use super::{Office, ask, lines, store};

fn checklist(count: usize) -> String {
    let tasks = (1..=count).map(|number| format!("\n- [ ] Paint bollard {number} on the northern quay."));
    format!("Refit checklist{}", String::from_iter(tasks))
}

fn tick(id: &str, number: usize) -> Value {
    json!({"node_id": id, "old": format!("[ ] Paint bollard {number} "), "new": format!("[x] Paint bollard {number} ")})
}

async fn read(reader: &Caller, id: &str) -> Result<Value> {
    reader.get(&format!("/api/graph/nodes/{id}")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn ticks_at_the_same_time_all_stay_and_the_list_comes_back_whole() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    let id = store(ben, &checklist(30), json!({"label": "Refit checklist"})).await?;
    let writers = [ben, cara].into_iter().cycle();
    try_join_all(
        (1..=8)
            .zip(writers)
            .map(|(number, writer)| writer.tool("update_node", tick(&id, number))),
    )
    .await?;
    let found = ask(cara, "What is open for the refit?").await?;
    assert_eq!(
        (found.matches("[x]").count(), found.matches("[ ]").count()),
        (8, 22),
        "{found}"
    );
    assert_eq!(read(ben, &id).await?["label"], "Refit checklist");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_passage_must_occur_once_and_a_repeated_request_gets_its_first_result() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    let id = store(ben, &checklist(3), json!({"label": "Refit checklist"})).await?;
    let route = "POST /api/tools/update_node";
    for (old, problem) in [("Paint", "more than once"), ("Polish", "does not have")] {
        let (status, refusal) = cara
            .send(route, &json!({"node_id": id, "old": old, "new": "x"}))
            .await?;
        assert!(
            status == 400 && refusal.contains(problem) && refusal.contains("bollard 3"),
            "{refusal}"
        );
    }
    let lengthening = json!({"node_id": id, "old": "Refit checklist", "new": "Refit checklist\n- [ ] Buy paint"});
    for (key, edit) in [("first", tick(&id, 1)), ("second", lengthening)] {
        let repeating = cara.with_header("idempotency-key", key);
        let first = repeating.tool("update_node", edit.clone()).await?;
        let again = repeating.tool("update_node", edit).await?;
        assert_eq!(first["previous_version"], again["previous_version"]);
    }
    assert_eq!(
        cara.send(route, &tick(&id, 1)).await?.0,
        400,
        "another request finds it ticked"
    );
    let removal = json!({"node_id": id, "old": "\n- [ ] Buy paint", "new": ""});
    assert_eq!(
        text(&cara.tool("update_node", removal).await?, "/content"),
        checklist(3).replacen("[ ]", "[x]", 1)
    );

    let writer = office
        .operator
        .issue("feed", json!({"service": true, "scopes": ["graph:write"]}))
        .await?;
    let (status, refusal) = writer
        .send(route, &json!({"node_id": id, "old": "Polish", "new": "x"}))
        .await?;
    assert!(status == 403 && !refusal.contains("bollard"), "{refusal}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn redaction_sees_a_secret_that_a_passage_only_completes() -> Result<()> {
    let office = Office::start().await?;
    let id = store(&office.ben, "The deploy key is AKIA-TODO for now", json!({})).await?;
    let edit = json!({"node_id": id, "old": "-TODO", "new": "Q7ZP4XW2M6LT3RBN"});
    let updated = office.ben.tool("update_node", edit).await?;
    assert!(
        updated["version"] == 2 && !updated.to_string().contains("Q7ZP4XW2"),
        "{updated}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_of_the_whole_text_shows_what_it_removed_and_a_replay_who_wrote_that() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    let id = store(ben, &checklist(20), json!({"label": "Refit checklist"})).await?;
    assert!(!cara.agent("update_node", tick(&id, 19)).await?.contains("removed"));
    let reply = ben
        .agent("update_node", json!({"node_id": id, "content": checklist(21)}))
        .await?;
    let removed = Vec::from_iter(reply.lines().filter(|line| line.contains("bollard")));
    assert!(
        removed.len() == 1 && removed[0].contains("[by Cara] - [x] Paint bollard 19"),
        "{reply}"
    );
    let reply = ben
        .agent("update_node", json!({"node_id": id, "content": checklist(22)}))
        .await?;
    assert!(!reply.contains("removed"), "{reply}");

    let reader = office.operator.issue("Dev", json!({})).await?;
    let replay = reader.agent("memory_replay", json!({"memory_id": id})).await?;
    let versions = lines(&replay);
    assert_eq!(versions.len(), 4, "{replay}");
    for (number, (line, writer)) in versions.iter().zip(["Ben", "Ben", "Cara", "Ben"]).enumerate() {
        assert!(
            line.contains(writer) && line.contains("earlier version") == (number > 0),
            "{replay}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn several_notes_are_retired_at_once_and_a_refusal_names_those_that_stay() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    let mut ids = Vec::new();
    for cargo in ["coal", "grain", "salt", "wool"] {
        ids.push(store(ben, &format!("We store {cargo}"), json!({})).await?);
    }
    cara.agent(
        "update_node",
        json!({"node_id": ids[0], "also": [ids[1]], "valid_to": "now"}),
    )
    .await?;
    let route = "POST /api/tools/update_node";
    let private = ben.store(".personal", "My shed has apples").await?;
    let (status, refusal) = cara
        .send(route, &json!({"node_id": private, "also": [ids[2]], "valid_to": "now"}))
        .await?;
    assert!(status == 404 && refusal.contains("1 of 2 were retired"), "{refusal}");
    let rewording = json!({"node_id": ids[3], "also": [ids[2]], "content": "Gone", "valid_to": "now"});
    assert_eq!(cara.send(route, &rewording).await?.0, 400);
    let left = cara.agent("query_graph", json!({"project": "port"})).await?;
    assert!(lines(&left).len() == 1 && left.contains("wool"), "{left}");
    assert_eq!(read(ben, &private).await?["state"], "current");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_stays_unless_the_edit_removes_one_of_its_words() -> Result<()> {
    let office = Office::start().await?;
    let ben = &office.ben;
    let lease = store(ben, "It ends on 3 March", json!({"label": "Depot lease"})).await?;
    ben.tool(
        "update_node",
        json!({"node_id": lease, "old": "3 March", "new": "9 April"}),
    )
    .await?;
    assert!(
        ask(ben, "depot lease")
            .await?
            .contains("Depot lease: It ends on 9 April")
    );

    let toll = store(ben, "A crossing costs 4 euros", json!({"label": "Toll 4 euros"})).await?;
    let updated = ben
        .tool(
            "update_node",
            json!({"node_id": toll, "content": "A crossing costs 5 euros"}),
        )
        .await?;
    assert_eq!(updated["label"], "A crossing costs 5 euros");
    assert!(text(&updated, "/warnings/0").starts_with("label_replaced"), "{updated}");

    let rule = "Never leave a hawser on the quay overnight, because the tide takes it and the harbour master fines us";
    store(
        ben,
        rule,
        json!({"label": format!("{}…", &rule[..60]), "node_type": "rule"}),
    )
    .await?;
    let briefing = ben.agent("prime_context", json!({"project": "port"})).await?;
    assert_eq!(briefing.matches("Never leave").count(), 1, "{briefing}");
    Ok(())
}
