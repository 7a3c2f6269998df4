//! Credentials are masked and `<private>` text is left out, wherever a new text arrives.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::company::note;

use super::{Firm, export};

fn token() -> String {
    format!("ghp_{}", "Zk3mQ9vTx7".repeat(4).split_at(36).0)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_in_cleans_its_text_and_says_so() -> Result<()> {
    let firm = Firm::sharing("shop").await?;
    firm.apply("[trash]\ndays = 30\n").await?;
    let said = |way: &str| {
        format!(
            "The {way} job uses {}. <private>Olga has chemotherapy.</private>",
            token()
        )
    };
    let message = json!({"role": "user", "content": said("handoff")});
    let file = json!({"path": "jobs.md", "text": said("document")});
    let calls = [
        ("note", "POST /api/graph/nodes", note("shop", &said("note"))),
        (
            "piece",
            "POST /api/tools/decompose_and_store",
            json!({"project": "shop", "content": said("piece")}),
        ),
        (
            "archive",
            "POST /api/transcripts",
            json!({"project": "shop", "text": said("archive")}),
        ),
        (
            "handoff",
            "POST /api/transcripts/handoff",
            json!({"project": "shop", "session_id": "s", "messages": [message]}),
        ),
        (
            "document",
            "POST /api/sources/import",
            json!({"project": "shop", "source": "wiki", "files": [file]}),
        ),
        (
            "chat",
            "POST /api/tools/observe_conversation",
            json!({"project": "shop", "user_message": said("chat"), "assistant_response": "Fine."}),
        ),
    ];
    for (way, route, body) in calls {
        let reply = firm.hana.call(route, body).await?.to_string();
        ensure!(reply.contains("masked") && reply.contains("private"), "{way}: {reply}");
        let stored = export(&firm.admin).await?;
        ensure!(stored.contains(&format!("{way} job uses")), "{way}");
        ensure!(
            !stored.contains(&token()) && !stored.contains("chemotherapy"),
            "{way}: {stored}"
        );
    }
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unclosed_tag_hides_the_rest_of_a_message_and_is_refused_in_a_note() -> Result<()> {
    let firm = Firm::sharing("shop").await?;
    let unclosed = "Plan the rota. <private>Olga has chemotherapy.";
    assert_eq!(firm.hana.try_store("shop", unclosed).await?.0, 400);
    let said = [
        ("user", unclosed),
        ("assistant", "Done."),
        ("user", "And Tuesday?"),
        ("assistant", "Olga has chemotherapy."),
    ];
    let messages = said.map(|(role, content)| json!({"role": role, "content": content}));
    let handoff = json!({"project": "shop", "session_id": "s", "messages": messages});
    firm.hana.call("POST /api/transcripts/handoff", handoff).await?;
    let stored = export(&firm.admin).await?;
    ensure!(
        stored.contains("Plan the rota") && !stored.contains("chemotherapy"),
        "{stored}"
    );
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_was_stored_unmasked_is_recognised() -> Result<()> {
    let firm = Firm::sharing("shop").await?;
    let messages = [
        json!({"role": "user", "content": format!("Deploy with {}", token())}),
        json!({"role": "assistant", "content": "Deployed."}),
    ];
    let handoff = json!({"project": "shop", "session_id": "s", "messages": messages});
    let turns = async || firm.ben.get("/api/graph/transcripts").await;
    firm.apply("[redaction]\nmask = []\n").await?;
    firm.hana.call("POST /api/transcripts/handoff", handoff.clone()).await?;
    let before = turns().await?["transcripts"].as_array().map(Vec::len);
    ensure!(export(&firm.admin).await?.contains(&token()));

    firm.apply("[redaction]\nmask = [\"credentials\"]\n").await?;
    firm.hana.call("POST /api/transcripts/handoff", handoff).await?;
    assert_eq!(turns().await?["transcripts"].as_array().map(Vec::len), before);
    firm.stop()
}
