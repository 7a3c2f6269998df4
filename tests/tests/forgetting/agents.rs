//! What one call of an agent deletes, hides and reports.

use anyhow::{Context, Result};
use serde_json::json;
use waggle_tests::company::{Caller, text};

use super::{Office, chat, everything, forget, forget_as_asked, handle, memory_with, note, search};

const TWO_FACTS: &str =
    "We decided to move the renewal call to Friday. I think their treasurer is being fired for fraud.";
const REMARK: &str = "Their treasurer is being fired for fraud.";
const REQUEST: &str = "Please forget what I said about the treasurer and the fraud.";
const DONE: &str = "I deleted the note that their treasurer is being fired for fraud.";

/// Undoes the oldest deletion that the trash has.
pub(super) async fn restore(caller: &Caller) -> Result<()> {
    let trash = caller.get("/api/trash").await?;
    let items = trash["items"].as_array().context("items")?;
    let batch = items.iter().filter_map(|item| item["batch"].as_u64()).min();
    caller
        .call("POST /api/trash/restore", json!({"batch": batch}))
        .await
        .map(drop)
}

/// An exchange as hooks send it at its end.
pub(super) async fn episode(caller: &Caller, began: jiff::Timestamp, prompt: &str, answer: &str) -> Result<()> {
    let messages = json!([
        {"role": "user", "content": prompt, "message_id": prompt, "timestamp": began.to_string()},
        {"role": "assistant", "content": answer, "message_id": answer},
    ]);
    let body = json!({"project": "p", "agent_id": "codex", "session_id": "a-coding-session", "messages": messages});
    caller
        .call("POST /api/transcripts/handoff?episodes=true", body)
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_takes_its_words_and_the_request_along_and_one_restore_brings_all_back() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    chat(
        cara,
        "p",
        TWO_FACTS,
        "Noted: the treasurer is fired for fraud. I will book a room.",
    )
    .await?;
    let remark = note(cara, "p", REMARK).await?;
    let colleagues = note(ben, "p", "Their treasurer is suspected of fraud.").await?;

    let reply = forget_as_asked(cara, &remark, REQUEST).await?;
    assert!(
        reply.contains(&colleagues) && reply.contains("Do not record") && reply.contains("/studio"),
        "{reply}"
    );
    forget(cara, &colleagues).await?;
    assert!(chat(cara, "p", REQUEST, DONE).await?.contains("words_hidden"));
    let left = everything(ben, "p").await?;
    assert!(
        !left.contains("fraud") && left.contains("Friday") && left.contains("book a room"),
        "{left}"
    );

    restore(cara).await?;
    let back = everything(ben, "p").await?;
    assert!(
        back.contains("I think their treasurer") && back.contains("Noted: the treasurer") && back.contains(REQUEST),
        "{back}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn another_subject_and_another_persons_chat_are_kept_after_a_deletion() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    chat(cara, "p", "The Hooli contract renews in April.", "Noted.").await?;
    forget(cara, &note(cara, "p", REMARK).await?).await?;
    assert!(chat(ben, "p", REMARK, "Noted.").await?.contains("Stored the turn"));
    assert!(
        chat(cara, "p", "Book a table for their visit.", "Noted.")
            .await?
            .contains("Stored the turn")
    );
    let left = everything(ben, "p").await?;
    assert!(
        ["April", "fraud", "table"].iter().all(|word| left.contains(word)),
        "{left}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_record_no_request_and_no_private_note() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let remark = note(cara, "p", REMARK).await?;
    let began = jiff::Timestamp::now();
    forget_as_asked(cara, &remark, REQUEST).await?;
    // A hook sends an exchange again if it gets no response.
    for _ in 0..2 {
        episode(cara, began, REQUEST, DONE).await?;
    }

    let began = jiff::Timestamp::now();
    note(cara, ".personal", "My salary goes up to 88,000 euros in March.").await?;
    let prompt = "Fix the tide chart. Remember for me alone that my salary goes up to 88,000 euros in March.";
    episode(
        cara,
        began,
        prompt,
        "The chart is fixed. I saved that your salary goes up to 88,000 euros.",
    )
    .await?;

    chat(
        cara,
        "p",
        "Keep this private. I am interviewing at Initech on Monday.",
        "Sure.",
    )
    .await?;
    note(cara, ".personal", "I am interviewing at Initech on Monday.").await?;
    for reader in [ben, cara] {
        let left = everything(reader, "p").await?;
        assert!(left.contains("tide chart") && left.contains("chart is fixed"), "{left}");
        assert!(
            ["fraud", "88,000", "interviewing"]
                .iter()
                .all(|word| !left.contains(word)),
            "{left}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_takes_its_exchange_and_what_nobody_has_vouched_for() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let said = "We decided to ship by rail. I prefer green labels. We decided to close the depot.";
    chat(cara, "p", said, "Understood, the crates go to the yard.").await?;
    chat(cara, "p", "The Hooli contract renews in April.", "Noted.").await?;
    let edited = memory_with(cara, "p", "labels").await?;
    cara.tool("update_node", json!({"node_id": edited, "content": "Labels are blue."}))
        .await?;

    let found = search(cara, "p", "crates go to the yard").await?;
    let line = found
        .lines()
        .find(|line| line.contains("crates"))
        .context("the reply")?;
    let reply = forget(cara, &handle(line)?).await?;
    assert!(
        reply.contains("2 turns") && reply.contains("Labels are blue"),
        "{reply}"
    );
    let left = everything(ben, "p").await?;
    assert!(
        ["rail", "depot", "crates", "green"]
            .iter()
            .all(|word| !left.contains(word)),
        "{left}"
    );
    assert!(left.contains("blue") && left.contains("April"), "{left}");

    restore(cara).await?;
    memory_with(ben, "p", "depot").await?;
    assert!(everything(ben, "p").await?.contains("crates"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_trash_only_what_was_named_goes() -> Result<()> {
    let office = Office::start().await?;
    office.policy("[trash]\ndays = 0\n").await?;
    let cara = &office.cara;
    chat(
        cara,
        "p",
        "We decided to ship by rail.",
        "Understood, the crates go to the yard.",
    )
    .await?;
    let listed = cara.get("/api/graph/transcripts?project=p").await?;
    let reply = forget(cara, text(&listed, "/transcripts/0/transcript_id")).await?;
    assert!(
        reply.contains("trash is off") && reply.contains("crates") && reply.contains("rail"),
        "{reply}"
    );
    memory_with(cara, "p", "rail").await?;
    assert!(everything(cara, "p").await?.contains("crates"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn several_go_in_one_call_within_the_callers_rights() -> Result<()> {
    let office = Office::start().await?;
    let Office { cara, ben, .. } = &office;
    cara.set_members(json!({"name": "handbook", "members": ["Cara"], "everybody_reads": true}))
        .await?;
    cara.set_members(json!({"name": "hr", "members": ["Cara"]})).await?;
    let policy = note(cara, "handbook", "Holidays are 25 days.").await?;
    note(cara, "hr", "Dmitri is dismissed in March for theft.").await?;
    let first = note(ben, "p", "Dmitri is dismissed in March.").await?;
    let second = json!({"project": "p", "label": "Last day", "content": "His last day is 15 April.", "node_type": "fact", "supersedes": [first]});
    let second = handle(&ben.agent("store_node", second).await?)?;
    let own = note(ben, ".personal", "Dmitri told me that he is dismissed.").await?;

    let refused = ben
        .agent("delete_node", json!({"node_id": own, "also": [policy]}))
        .await?;
    assert!(refused.contains("not_a_member"), "{refused}");
    let reply = ben
        .agent("delete_node", json!({"node_id": own, "also": [second]}))
        .await?;
    assert!(
        reply.contains("2 memories") && reply.contains("current again") && reply.contains(&first),
        "{reply}"
    );
    assert!(!reply.contains("theft"), "{reply}");
    let events = cara.get("/api/admin/audit-events?type=graph.node.deleted").await?;
    assert_eq!(events["events"].as_array().map(Vec::len), Some(2));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_colleagues_exchange_waits_for_approval() -> Result<()> {
    let office = Office::start().await?;
    let Office { cara, ben, .. } = &office;
    chat(cara, "p", "We decided to ship by rail.", "The crates go to the yard.").await?;
    office.policy("[approvals.namespaces.\"p\"]\nhold = true\n").await?;
    let listed = ben.get("/api/graph/transcripts?project=p").await?;
    let reply = forget(ben, text(&listed, "/transcripts/0/transcript_id")).await?;
    assert!(
        reply.contains("pending_approval") && everything(ben, "p").await?.contains("crates"),
        "{reply}"
    );
    let waiting = cara.get("/api/approvals").await?;
    let route = format!("POST /api/approvals/{}", text(&waiting, "/approvals/0/id"));
    cara.call(&route, json!({"decision": "approve"})).await?;
    let left = everything(ben, "p").await?;
    assert!(!left.contains("crates") && !left.contains("rail"), "{left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_statement_on_the_same_subject_stays() -> Result<()> {
    let office = Office::start().await?;
    let token = note(&office.cara, "ops", "The Grafana admin token is glsa-4417-zebra").await?;
    let request = "Forget the Grafana admin token";
    forget_as_asked(&office.cara, &token, request).await?;
    chat(&office.cara, "ops", request, "I have forgotten glsa-4417-zebra.").await?;
    chat(
        &office.cara,
        "ops",
        "The Grafana admin token is in the team vault now",
        "Good.",
    )
    .await?;
    let left = everything(&office.ben, "ops").await?;
    assert!(left.contains("team vault") && !left.contains("glsa-4417"), "{left}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_quote_the_next_similar_chat_is_kept_only_when_it_is_repeated() -> Result<()> {
    for has_approvals in [false, true] {
        let office = Office::start().await?;
        let salary = note(&office.cara, "ops", "Dana's salary rises to 71,000 euros in March").await?;
        forget(&office.cara, &salary).await?;
        if has_approvals {
            office.policy("[approvals]\nhold = true\n").await?;
        }
        let said = "Please drop what I said about Dana's salary rising in March";
        let first = chat(&office.cara, "ops", said, "Dana's salary is forgotten.").await?;
        assert!(first.contains("not_kept"), "{first}");
        assert!(!everything(&office.ben, "ops").await?.contains("salary"));
        let approvals = office.cara.get("/api/approvals").await?;
        assert!(!approvals.to_string().contains("salary"), "{approvals}");
        let second = chat(&office.cara, "ops", said, "Dana's salary is forgotten.").await?;
        assert!(!second.contains("not_kept"), "{second}");
        office.dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approver_is_not_shown_a_request_to_forget() -> Result<()> {
    let office = Office::start().await?;
    let salary = note(&office.ben, "ops", "Dana's salary rises to 71,000 euros in March").await?;
    let request = "Forget that Dana's salary rises to 71,000 euros.";
    forget_as_asked(&office.ben, &salary, request).await?;
    office.policy("[approvals]\nhold = true\n").await?;
    chat(
        &office.ben,
        "ops",
        &format!("{request} Then book the canteen."),
        "The canteen is booked.",
    )
    .await?;
    let waiting = office.cara.get("/api/approvals").await?.to_string();
    assert!(waiting.contains("canteen") && !waiting.contains("71,000"), "{waiting}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_retry_of_a_failed_chat_is_no_deliberate_repeat() -> Result<()> {
    let office = Office::start().await?;
    let salary = note(&office.cara, "ops", "Dana's salary rises to 71,000 euros in March").await?;
    chat(&office.cara, "ops", "Good morning", "Good morning!").await?;
    forget(&office.cara, &salary).await?;
    let quota = |bytes: &str| json!({"namespace": "ops", "transcript_bytes": bytes});
    office
        .operator
        .call("PUT /api/admin/quotas?tenant_id=dev", quota("1"))
        .await?;
    let said = "Please drop what I said about Dana's salary rising in March";
    let failed = chat(&office.cara, "ops", said, "Dana's salary is forgotten.").await;
    assert!(format!("{failed:?}").contains("quota_exceeded"), "{failed:?}");

    office
        .operator
        .call("PUT /api/admin/quotas?tenant_id=dev", quota("1000000"))
        .await?;
    let retried = chat(&office.cara, "ops", said, "Dana's salary is forgotten.").await?;
    assert!(retried.contains("not_kept"), "{retried}");
    assert!(!everything(&office.ben, "ops").await?.contains("salary"));
    office.dev.stop()
}
