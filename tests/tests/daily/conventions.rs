//! A team changes its conventions, and the next agent is told the present one.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::company::{Caller, text};
use waggle_tests::site::eventually;

use super::{Office, list};

const API: &str = "acme/api";

/// Curates a conversation of one exchange into one rule, which replaces what was extracted and the memories with these words.
async fn curate(caller: &Caller, session: &str, said: &str, rule: &str, replaces: &str) -> Result<Value> {
    caller.say(API, session, said).await?;
    let conversation = json!({"project": API, "session_id": session, "notes": true});
    let read = caller.call("POST /api/curation/turns", conversation).await?;
    let mut old = Vec::new();
    for memory in list(&read, "memories")? {
        let is_of_turn = list(&read["turns"][0], "node_ids")?.contains(&memory["id"]);
        if is_of_turn || memory["content"] == replaces {
            old.push(memory["id"].clone());
        }
    }
    // A model quotes the end of a longer message.
    let quote = said.rsplit("; ").next();
    let note = json!({"kind": "rule", "content": rule, "turn_index": 0, "quote": quote, "supersedes": old});
    let body = json!({"project": API, "session_id": session, "from": 0, "to": 2, "add": [note]});
    caller.call("POST /api/curation", body).await
}

/// The lines that a first prompt gets, once they have these words.
async fn told(caller: &Caller, prompt: &str, words: &str) -> Result<Vec<String>> {
    eventually(async || {
        let request = json!({"project": API, "first": true, "prompt": prompt});
        let reply = caller.call("POST /api/prompt-context", request).await?;
        ensure!(reply.to_string().contains(words), "{reply}");
        let mut lines = Vec::new();
        for line in list(&reply, "lines")? {
            let parts = line["parts"].as_array().cloned().unwrap_or(vec![line["text"].clone()]);
            lines.extend(parts.iter().map(|part| text(part, "").to_owned()));
        }
        Ok(lines)
    })
    .await
}

async fn page(caller: &Caller) -> Result<String> {
    Ok(caller.get(&format!("/api/page?project={API}")).await?["lines"].to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_replaced_correction_is_outdated() -> Result<()> {
    let office = Office::start().await?;
    let old_rule = "Format the code with black.";
    curate(
        &office.ana,
        "old",
        "no, we always format the code with black here",
        old_rule,
        "",
    )
    .await?;
    let change = "we moved from black to ruff, so always format the code with ruff from now on";
    curate(&office.ben, "new", change, "Format the code with ruff.", old_rule).await?;
    for line in told(&office.ana, "should I format the code with black or with ruff?", "ruff").await? {
        let is_old = line.contains("with black here");
        assert_eq!(line.contains("outdated"), is_old, "{line}");
    }
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reversal_with_all_the_old_words_replaces_its_rule() -> Result<()> {
    let office = Office::start().await?;
    let old_rule = "Use uv for installs.";
    curate(
        &office.ana,
        "old",
        "no, we always use uv for installs here",
        old_rule,
        "",
    )
    .await?;
    let change = "uv keeps breaking our installs; we moved to poetry";
    curate(
        &office.ben,
        "new",
        change,
        "Use poetry instead of uv for installs.",
        old_rule,
    )
    .await?;
    assert!(!page(&office.ana).await?.contains(old_rule));
    for line in told(&office.ana, "should I use uv or poetry for installs?", "poetry").await? {
        assert_eq!(line.contains("outdated"), line.contains("installs here"), "{line}");
    }
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typed_change_replaces_a_stored_rule_unless_a_person_has_pinned_or_edited_it() -> Result<()> {
    let office = Office::start().await?;
    for (subject, change, stays) in [
        ("invoice totals", json!(null), false),
        ("shipping weights", json!({"tags": ["pinned"]}), true),
        ("refund fees", json!({"content": "All refund fees are integers."}), true),
    ] {
        let old_rule = format!("All {subject} are integers.");
        let content = if change["content"].is_string() {
            "Refund fees are whole."
        } else {
            &old_rule
        };
        let rule = json!({"project": API, "node_type": "rule", "label": subject, "content": content});
        let stored = office.ana.tool("store_node", rule).await?;
        if let Value::Object(mut change) = change {
            change.insert("node_id".to_owned(), stored["id"].clone());
            office.ana.tool("update_node", change.into()).await?;
        }
        let said = format!("we switched all {subject} from integers to decimals last week");
        curate(
            &office.ben,
            subject,
            &said,
            &format!("All {subject} are decimals."),
            &old_rule,
        )
        .await?;
        let page = page(&office.ana).await?;
        assert_eq!(page.contains(&old_rule), stays, "{page}");
    }
    office
        .ana
        .call("POST /api/curation/undo", json!({"project": API}))
        .await?;
    assert!(page(&office.ana).await?.contains("All invoice totals are integers."));
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_asker_does_not_crowd_out_what_was_written_down() -> Result<()> {
    let office = Office::start().await?;
    let question = "why did we choose sqlite for the booking cache instead of redis?";
    let message = |role, content| json!({"role": role, "content": content, "message_id": role});
    let messages = [
        message("user", question),
        message("assistant", "I found no record. Probably because it was cheaper."),
    ];
    let body = json!({"project": API, "agent_id": "codex", "session_id": "asked", "messages": messages});
    office
        .ben
        .call("POST /api/transcripts/handoff?episodes=true", body)
        .await?;
    let record = "The booking cache is SQLite, because the ferries lose their network at sea and a server would be out of reach.";
    office.ana.store(API, record).await?;
    told(&office.ana, question, "lose their network").await?;
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_colleagues_prompt_gets_the_diagnosis_without_the_taste() -> Result<()> {
    let office = Office::start().await?;
    let question = "Why does the tide importer skip the last row?";
    let taste = "Keep your answers to one line, I hate long explanations.";
    let texts = [
        question,
        "The importer skips it because the file has no final newline.",
        taste,
        "One line from now on.",
    ];
    let mut messages = Vec::new();
    for (role, content) in ["user", "assistant"].into_iter().cycle().zip(texts) {
        messages.push(json!({"role": role, "content": content, "message_id": content}));
    }
    let body = json!({"project": API, "agent_id": "codex", "session_id": "s", "messages": messages});
    office
        .ana
        .call("POST /api/transcripts/handoff?episodes=true", body)
        .await?;
    let note = json!({"kind": "preference", "content": "The user wants answers of one line.", "turn_index": 2, "quote": "Keep your answers to one line"});
    let body = json!({"project": API, "session_id": "s", "from": 0, "to": 4, "add": [note]});
    office.ana.call("POST /api/curation", body).await?;
    let colleagues = told(&office.ben, question, "final newline")
        .await?
        .concat()
        .to_lowercase();
    assert!(
        !colleagues.contains("one line") && !colleagues.contains("hate"),
        "{colleagues}"
    );
    told(&office.ana, question, "one line").await?;
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn tomorrow_counts_from_the_speakers_day() -> Result<()> {
    let office = Office::start().await?;
    for (at, said, field, expected) in [
        (
            "2026-07-28T19:30:00-08:00",
            "I want the audit report by tomorrow.",
            "due",
            "2026-07-29T00:00:00.000Z",
        ),
        (
            "2026-07-29T07:30:00+09:00",
            "I want the tax return by tomorrow.",
            "due",
            "2026-07-30T00:00:00.000Z",
        ),
        (
            "2026-07-29T07:30:00+09:00",
            "Since today we use Postgres for orders.",
            "valid_from",
            "2026-07-28T15:00:00.000Z",
        ),
    ] {
        let exchange = json!({"project": "sales", "session_id": said, "user_message": said, "assistant_response": "Noted.", "observed_at": at});
        office.ana.tool("observe_conversation", exchange).await?;
        let notes = office.ana.get("/api/graph/nodes?project=sales").await?;
        assert!(
            list(&notes, "nodes")?.iter().any(|note| note[field] == expected),
            "{said}: {notes}"
        );
    }
    office.dev.stop()
}
