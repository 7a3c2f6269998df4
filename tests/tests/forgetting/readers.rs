//! The table of ended statements: each reader, in each place that the rows reach.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::company::{ALL, Caller, text};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

use super::{Office, memory_with, search, turns};

/// A message, the part of it on which a memory rests, a reply that repeats that, and the word that gives it away.
struct Case {
    project: &'static str,
    message: &'static str,
    statement: &'static str,
    reply: &'static str,
    word: &'static str,
}

/// Each message and reply also has something about the harbour, which must stay.
const CASES: [Case; 2] = [
    Case {
        project: "english",
        message: "Is the harbour open? I prefer firing the kiln on Sundays.",
        statement: "I prefer firing the kiln on Sundays",
        reply: "Got it, you fire the kiln on Sundays. The harbour opens at nine.",
        word: "Sundays",
    },
    Case {
        project: "german",
        message: "Ist der harbour offen? Ich wohne seit Mai in der Quittengasse.",
        statement: "Ich wohne seit Mai in der Quittengasse",
        reply: "Notiert, du wohnst seit Mai in der Quittengasse. Unser harbour öffnet um neun.",
        word: "Quittengasse",
    },
];

impl Case {
    /// Returns the memory's ID. It is linked by hand where no rule extracts it.
    async fn say(&self, caller: &Caller) -> Result<String> {
        let exchange = json!({
            "project": self.project, "session_id": "chat", "user_message": self.message, "assistant_response": self.reply,
        });
        if self.project == "english" {
            caller.tool("observe_conversation", exchange).await?;
            return memory_with(caller, self.project, "prefer").await;
        }
        let id = caller.store(self.project, self.statement).await?;
        let start = self.message.find(self.statement).context("the statement")?;
        let link = json!({"memory_id": id, "span_start": start, "span_end": start + self.statement.len()});
        let turns = json!([{"text": self.message, "links": [link]}, {"text": self.reply, "role": "assistant"}]);
        let batch = json!({"project": self.project, "session_id": "chat", "turns": turns});
        caller.call("POST /api/transcripts/batch", batch).await?;
        Ok(id)
    }

    /// What a model is given by each reader, in pieces that are marked as a whole.
    async fn told(&self, reader: &Caller) -> Result<Vec<String>> {
        let listed = reader
            .get(&format!("/api/graph/transcripts?project={}", self.project))
            .await?;
        let mut replies = vec![
            search(reader, self.project, self.message).await?,
            search(reader, self.project, "what happened today").await?,
            reader.agent("prime_context", json!({"project": self.project})).await?,
        ];
        for turn in listed["transcripts"].as_array().context("turns")? {
            let id = text(turn, "/transcript_id");
            replies.push(
                reader
                    .agent("memory_replay", json!({"memory_id": id, "around": 0}))
                    .await?,
            );
            let fetched = research(reader, "fetch", json!({"id": format!("turn:{id}:{}", self.project)})).await?;
            replies.push(text(&fetched, "/text").to_owned());
        }
        let found = research(reader, "search", json!({"query": self.statement})).await?;
        for result in found["results"].as_array().context("results")? {
            replies.push(text(result, "/text").to_owned());
        }
        let mut lines = Vec::from_iter(replies.iter().flat_map(|reply| reply.lines()).map(str::to_owned));
        // That line repeats a name from the reader's own question.
        lines.retain(|line| !line.starts_with("(No line mentions"));
        Ok(lines)
    }

    async fn assert_hidden(&self, reader: &Caller, place: &str) -> Result<()> {
        let mut told = self.told(reader).await?;
        let listed = turns(reader, self.project).await?;
        ensure!(listed.matches("harbour").count() == 2, "{place}: {listed}");
        told.push(listed);
        // A peer's curator gets no turns of this site.
        let session = json!({"project": self.project, "session_id": "chat"});
        told.push(reader.send("POST /api/curation/turns", &session).await?.1);
        told.retain(|line| line.contains(self.word));
        ensure!(told.is_empty(), "{place}: {told:#?}");
        Ok(())
    }

    async fn assert_shown(&self, reader: &Caller) -> Result<()> {
        let listed = turns(reader, self.project).await?;
        ensure!(listed.matches(self.word).count() == 2, "{listed}");
        Ok(())
    }
}

async fn export(caller: &Caller) -> Result<String> {
    Ok(caller.send("GET /api/graph/export?format=json", &json!({})).await?.1)
}

/// The file goes byte for byte, because it has a hash.
async fn import(caller: &Caller, query: &str, file: String) -> Result<()> {
    let http = waggle_tests::http_builder().build()?;
    let request = http.post(format!("{}/api/graph/import{query}", caller.urls[0]));
    request
        .bearer_auth(&caller.key)
        .body(file)
        .send()
        .await?
        .error_for_status()?;
    Ok(())
}

async fn research(reader: &Caller, tool: &str, arguments: Value) -> Result<Value> {
    let params = json!({"name": tool, "arguments": arguments});
    let mut response: Value = serde_json::from_str(&reader.rpc("/mcp/research", "tools/call", params).await?)?;
    Ok(response["result"]["structuredContent"].take())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_statement_is_hidden_here_and_at_a_peer_until_it_is_restored() -> Result<()> {
    let here = Office::start().await?;
    let there = Office::start().await?;
    let [_, b] = here.join(&there).await?;
    // One is deleted where it was said, and one at the other site.
    for (case, deleter) in CASES.iter().zip([&here.cara, &there.cara]) {
        let id = case.say(&here.cara).await?;
        b.holds(&id, true).await?;
        eventually(async || case.assert_shown(&there.ben).await).await?;
        Site::of(&here.dev.ready)?.delivered_to("b").await?;
        deleter.tool("delete_node", json!({"node_id": id})).await?;
        for office in [&here, &there] {
            eventually(async || case.assert_hidden(&office.ben, "a site").await).await?;
        }
        let export = here.ben.get("/api/graph/export?format=json").await?;
        assert!(!export.to_string().contains(case.statement));

        deleter.call("POST /api/trash/restore", json!({"id": id})).await?;
        for office in [&here, &there] {
            eventually(async || case.assert_shown(&office.ben).await).await?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_spans_reach_an_import_a_later_peer_a_copy_and_a_recovered_cluster() -> Result<()> {
    let here = Office::start().await?;
    let run = |words: &str| {
        let mut command = std::process::Command::new(workspace::binary()?);
        let done = command.args(words.split(' ')).current_dir(&here.folder).output()?;
        ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        Ok(())
    };
    let mut ids = Vec::new();
    for case in &CASES {
        ids.push(case.say(&here.cara).await?);
    }
    let before = export(&here.cara).await?;
    run("backup create --data data --to earlier")?;
    for id in &ids {
        here.cara.tool("delete_node", json!({"node_id": id})).await?;
    }
    run("backup create --data data --to earlier --erasures-only")?;
    run("backup create --data data --to later")?;

    let importer = Office::start().await?;
    import(&importer.cara, "", export(&here.cara).await?).await?;
    let peer = Office::start().await?;
    here.join(&peer).await?;
    let copy = format!(
        "backup restore-tenant --from {}/later --tenant dev --into copy",
        here.folder.path().display()
    );
    Operator::of_cluster(&here.dev)?.run(&copy).await?;
    let copy = here
        .operator
        .issue("Reader", json!({"tenant_id": "copy", "scopes": ALL}))
        .await?;
    let secrets = "--pepper-file data/secrets/pepper --cluster-secret-file data/secrets/cluster-secret";
    run(&format!("backup restore --from earlier --data recovered {secrets}"))?;
    let recovered = Dev::start(&here.folder.path().join("recovered"))?;
    for case in &CASES {
        case.assert_hidden(&importer.ben, "an import").await?;
        case.assert_hidden(&copy, "a copy").await?;
        case.assert_hidden(&here.ben.at(&recovered), "a recovered cluster")
            .await?;
        eventually(async || case.assert_hidden(&peer.ben, "a later peer").await).await?;
    }

    import(&here.cara, "?undelete=true", before).await?;
    for case in &CASES {
        case.assert_shown(&here.ben).await?;
    }
    recovered.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retired_statement_is_marked_for_every_model() -> Result<()> {
    let office = Office::start().await?;
    let case = &CASES[0];
    let id = case.say(&office.cara).await?;
    office
        .cara
        .tool("update_node", json!({"node_id": id, "valid_to": "now"}))
        .await?;
    let mut unmarked = case.told(&office.ben).await?;
    assert!(unmarked.iter().any(|line| line.contains("outdated")));
    unmarked.retain(|line| line.contains(case.word) && !line.contains("outdated"));
    assert_eq!(unmarked, [""; 0]);
    Ok(())
}
