//! A curator's rule about the code reaches the team, and a person's taste reaches only that person.

use anyhow::Result;
use serde_json::json;
use waggle_tests::company::Caller;

use super::Office;

const TASTE: &str = "The user wants answers in German";
const RULE: &str = "Handlers return errors and never panic";

async fn briefing(caller: &Caller, project: &str) -> Result<String> {
    caller.agent("prime_context", json!({"project": project})).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_taste_follows_its_owner_whoever_runs_the_curator() -> Result<()> {
    for is_shared_curator in [false, true] {
        let office = Office::start().await?;
        let service = office.operator.issue("curator", json!({"service": true})).await?;
        let curator = if is_shared_curator { &service } else { &office.ana };
        office.ben.store("acme/web", "The site is built each night").await?;
        for (session, kind, said, content) in [
            ("first", "preference", "Please give me your answers in German", TASTE),
            (
                "second",
                "rule",
                "I prefer that handlers return errors and never panic",
                RULE,
            ),
        ] {
            office.ana.say("acme/api", session, said).await?;
            let note = json!({"kind": kind, "content": content, "turn_index": 0, "quote": said});
            let body = json!({
                "project": "acme/api", "session_id": session, "from": 0, "to": 2, "add": [note],
            });
            let done = curator.call("POST /api/curation", body).await?;
            assert!(done["skipped"].is_null(), "{done}");
        }
        let colleagues = briefing(&office.ben, "acme/api").await?;
        assert!(colleagues.contains(RULE) && !colleagues.contains(TASTE), "{colleagues}");
        let context = office
            .ben
            .call("POST /api/context", json!({"project": "acme/api"}))
            .await?;
        assert!(!context.to_string().contains(TASTE), "{context}");
        for project in ["acme/api", "acme/web"] {
            let own = briefing(&office.ana, project).await?;
            assert!(own.contains(TASTE), "{is_shared_curator} {project}: {own}");
        }
        assert!(!briefing(&office.ben, "acme/web").await?.contains(TASTE));
        office.dev.stop()?;
    }
    Ok(())
}
