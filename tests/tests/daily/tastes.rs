//! A correction or a diagnosis reaches the team, and a person's taste reaches only that person.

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
            assert_eq!(done["skipped"], json!([]));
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

#[tokio::test(flavor = "multi_thread")]
async fn the_first_diagnosis_of_an_error_outlasts_those_who_asked_later() -> Result<()> {
    const ERROR: &str = "LinkError: cannot load libquarz.so, the 'quarzlib' package is not installed.";
    let office = Office::start().await?;
    let converse = async |caller: &Caller, session: &str, prompt: &str, answer: &str| {
        let message =
            |role, content| json!({"role": role, "content": content, "message_id": format!("{session} {role}")});
        let messages = [message("user", prompt), message("assistant", answer)];
        let body = json!({"project": "acme/api", "agent_id": "codex", "session_id": session, "messages": messages});
        caller.call("POST /api/transcripts/handoff?episodes=true", body).await
    };
    let cause = "The build cannot load libquarz because `quarzlib` is missing from your image. Run `make base-image` and it links.";
    converse(&office.ana, "first", "why does the build fail on my laptop?", cause).await?;
    for (number, start) in ["why do I get", "what does this mean?", "how do I fix", "why is there"]
        .into_iter()
        .enumerate()
    {
        let answer = "Your image was incomplete. I rebuilt it, because a package was missing.";
        converse(
            &office.ben,
            &format!("later-{number}"),
            &format!("{start} {ERROR}"),
            answer,
        )
        .await?;
    }
    let prompt = json!({"project": "acme/api", "first": true, "prompt": format!("what is this? {ERROR}")});
    waggle_tests::site::eventually(async || {
        let told = office.ben.call("POST /api/prompt-context", prompt.clone()).await?;
        anyhow::ensure!(told.to_string().contains("make base-image"), "{told}");
        Ok(())
    })
    .await?;
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_memory_folder_shares_its_corrections_and_not_its_notes_about_the_person() -> Result<()> {
    let office = Office::start().await?;
    let home = office.folder.path();
    let folder = home.join(".claude/projects/-home-ana-api/memory");
    std::fs::create_dir_all(&folder)?;
    std::fs::write(folder.join("MEMORY.md"), "- [me](me.md)\n- [lint](lint.md)\n")?;
    for (name, kind, text) in [
        ("me", "user", "Ana is dyslexic."),
        ("lint", "feedback", "Run the linter first."),
    ] {
        let note = format!("---\nname: {name}\ndescription: A note\nmetadata:\n  type: {kind}\n---\n\n{text}\n");
        std::fs::write(folder.join(format!("{name}.md")), note)?;
    }
    let mut command = waggle_tests::server::isolated(&waggle_tests::workspace::binary()?, home);
    command
        .env("WAGGLE_URL", &office.dev.mcp_url)
        .env("WAGGLE_KEY", &office.ana.key);
    let output = command
        .args(["import", "--project", "acme/api"])
        .arg(&folder)
        .output()?;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("lint"), "{printed}");
    let told = briefing(&office.ben, "acme/api").await?;
    assert!(
        told.contains("Run the linter first.") && !told.contains("feedback"),
        "{told} {printed}"
    );
    assert!(!office.ben.finds("dyslexic", "dyslexic").await?);
    office.dev.stop()
}
