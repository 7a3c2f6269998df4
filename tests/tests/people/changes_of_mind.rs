//! A statement that has ended is current for no reader, and a line keeps its links in another scope.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::team::Team;
use super::{Member, text};

const TYPED: &str = "Never fire the kiln on a Sunday.";
const RULE: &str = "Do not fire the kiln on Sundays.";
const QUESTION: &str = "Can I fire the kiln this Sunday?";

#[derive(Clone, Copy, Debug)]
enum Source {
    /// Typed in a hooked conversation, and stored by its agent.
    AgentsRule,
    /// The same as a fact.
    AgentsFact,
    /// Typed there, and confirmed by a person.
    Suggestion,
    /// Said to an application.
    Chat,
}

#[derive(Clone, Copy, Debug)]
enum Ending {
    Retired,
    Superseded,
    Deleted,
}

impl Member {
    async fn patch(&self, node: &Value, body: Value) -> Result<Value> {
        self.call(&format!("PATCH /api/graph/nodes/{}", text(node, "/id")), body)
            .await
    }

    async fn apply_everywhere(&self, node: &Value) -> Result<Value> {
        self.call(
            &format!("POST /api/graph/nodes/{}/scope", text(node, "/id")),
            json!({"project": ".all"}),
        )
        .await
    }

    async fn find(&self, project: &str, words: &str) -> Result<Value> {
        let listed = self.get(&format!("/api/graph/nodes?project={project}")).await?;
        let mut nodes = listed["nodes"].as_array().into_iter().flatten();
        nodes
            .find(|node| text(node, "/content").contains(words))
            .cloned()
            .with_context(|| format!("no {words} in {listed}"))
    }

    async fn state(&self, project: &str, source: Source) -> Result<Value> {
        match source {
            Source::AgentsRule | Source::AgentsFact => {
                let kind = if matches!(source, Source::AgentsRule) {
                    "rule"
                } else {
                    "fact"
                };
                let rule = self.store(project, kind, RULE).await?;
                // The episode ends after the rule was stored.
                let start = text(&rule, "/updated_at");
                let messages = json!([
                    {"role": "user", "content": TYPED, "message_id": format!("{project} 1"), "timestamp": start},
                    {"role": "assistant", "content": "Saved.", "message_id": format!("{project} 2")},
                ]);
                let body =
                    json!({"project": project, "agent_id": "codex", "session_id": project, "messages": messages});
                self.call("POST /api/transcripts/handoff?episodes=true", body).await?;
                Ok(rule)
            }
            Source::Suggestion => {
                self.say(project, TYPED).await?;
                self.patch(&self.find(project, "Sunday").await?, json!({"confirm": true}))
                    .await
            }
            Source::Chat => {
                let said = json!({"project": project, "user_message": "I prefer firing the kiln on Sundays.", "assistant_response": "Noted."});
                self.tool("observe_conversation", said).await?;
                self.find(project, "Sunday").await
            }
        }
    }

    /// The lines of every kind of read that give the statement without a mark.
    async fn told_as_current(&self, project: &str) -> Result<Vec<String>> {
        let mut replies = Vec::from(self.briefings(project).await?);
        for (route, mut body) in [
            ("prompt-context", json!({"prompt": QUESTION, "first": true})),
            ("tools/query_graph", json!({"query": QUESTION, "format": "text"})),
            ("context", json!({})),
            ("context", json!({"query": QUESTION})),
        ] {
            body["project"] = json!(project);
            let reply = self.call(&format!("POST /api/{route}"), body).await?;
            let parts = reply["lines"].as_array().into_iter().flatten().chain([&reply]);
            replies.extend(parts.filter_map(|part| part["text"].as_str()).map(str::to_owned));
        }
        let lines = replies.iter().flat_map(|reply| reply.lines());
        // That line repeats a name from the question.
        let lines = lines.filter(|line| !line.starts_with("(No line mentions"));
        let current =
            lines.filter(|line| line.contains("Sunday") && !line.contains("outdated") && !line.contains("superseded"));
        Ok(current.map(str::to_owned).collect())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_read_gives_an_ended_statement_as_current() -> Result<()> {
    let team = Team::start().await?;
    let mut projects = Vec::new();
    for source in [Source::AgentsRule, Source::AgentsFact, Source::Suggestion, Source::Chat] {
        for ending in [Ending::Retired, Ending::Superseded, Ending::Deleted] {
            let project = format!("{source:?}-{ending:?}");
            let line = team.leaver.state(&project, source).await?;
            assert!(team.stayer.told_as_current(&project).await?.len() > 1, "{project}");
            match ending {
                Ending::Retired => drop(team.lead.patch(&line, json!({"valid_to": "now"})).await?),
                Ending::Superseded => {
                    let successor = json!({"project": project, "label": "Kiln", "content": "Fire the kiln on any day.", "node_type": "rule", "supersedes": [line["id"]]});
                    team.lead.tool("store_node", successor).await?;
                }
                Ending::Deleted => team.lead.delete(&line).await?,
            }
            projects.push(project);
        }
    }
    let elsewhere = Team::start().await?;
    let (_, export) = team.lead.send("GET /api/graph/export?format=json", &"").await?;
    assert_eq!(elsewhere.lead.send("POST /api/graph/import", &export).await?.0, 200);
    let mut faults = Vec::new();
    for (place, reader) in [("here", &team.stayer), ("after an import", &elsewhere.stayer)] {
        for project in &projects {
            faults.extend(
                reader
                    .told_as_current(project)
                    .await?
                    .iter()
                    .map(|line| format!("{project} {place}: {line}")),
            );
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_passage_stays_hidden_through_branches_and_the_rest_of_its_turn_does_not() -> Result<()> {
    let team = Team::start().await?;
    let said = json!({
        "project": "first",
        "user_message": "Is the kiln near the café? I prefer firing the kiln on Sundays.",
        "assistant_response": "Sundays for firing the kiln, then!",
    });
    team.leaver.tool("observe_conversation", said).await?;
    team.lead.delete(&team.leaver.find("first", "Sunday").await?).await?;
    for (from, to) in [("first", "second"), ("second", "third")] {
        let route = format!("GET /api/graph/export?format=json&project={from}");
        let (_, export) = team.stayer.send(&route, &"").await?;
        let route = format!("POST /api/graph/import?strategy=branch&project={to}");
        let (status, reply) = team.stayer.send(&route, &export).await?;
        assert_eq!(status, 200, "{reply}");
        assert_eq!(team.stayer.told_as_current(to).await?, [""; 0], "{to}");
        let found = team
            .stayer
            .tool(
                "query_graph",
                json!({"project": to, "query": "Where is the kiln?", "retrieval_mode": "replay"}),
            )
            .await?;
        assert!(text(&found, "/replay_hits/0/text").contains("café"), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_that_repeats_an_edited_memory_is_hidden_when_the_memory_is_deleted() -> Result<()> {
    let team = Team::start().await?;
    let lead = &team.lead;
    let message = "Does the café beside the harbour sell coffee, cake, soup, bread, cheese, apples and newspapers? \
        I prefer firing the kiln on Sundays.\nGlaze colours:\nBrennofen braucht neue Ziegel.";
    for (project, reply, is_recalled) in [
        ("one-word", "The potter mixes glaze.", true),
        ("another-sentence", "Neue Ziegel, says the potter.", true),
        ("repeated", "Sundays for firing the kiln, says the potter.", false),
        ("unrelated", "The potter has the key to the workshop.", true),
    ] {
        let said = json!({"project": project, "user_message": message, "assistant_response": reply});
        lead.tool("observe_conversation", said).await?;
        let memory = lead.find(project, "prefer").await?;
        lead.reword(&memory, "Firing happens at the weekend.").await?;
        lead.delete(&memory).await?;

        let copy = format!("{project}-copy");
        let route = format!("GET /api/graph/export?format=json&project={project}");
        let (_, export) = lead.send(&route, &"").await?;
        let route = format!("POST /api/graph/import?strategy=branch&project={copy}");
        assert_eq!(lead.send(&route, &export).await?.0, 200);
        for place in [project, copy.as_str()] {
            let asked = json!({"project": place, "query": reply, "retrieval_mode": "verbatim"});
            let hits = lead.tool("query_graph", asked).await?["replay_hits"].to_string();
            assert_eq!(hits.contains("potter"), is_recalled, "{place}: {hits}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_memory_stays_hidden_when_another_of_its_message_is_deleted() -> Result<()> {
    let team = Team::start().await?;
    let lead = &team.lead;
    let reply = "Sundays for firing the kiln, says the potter.";
    let message = "I prefer firing the kiln on Sundays. We decided to buy clay from Devon.";
    let said = json!({"project": "from", "user_message": message, "assistant_response": reply});
    lead.tool("observe_conversation", said).await?;
    let is_recalled = async |project: &str| {
        let asked = json!({"project": project, "query": reply, "retrieval_mode": "verbatim"});
        let hits = lead.tool("query_graph", asked).await?["replay_hits"].to_string();
        anyhow::Ok(hits.contains("Sundays"))
    };
    lead.delete(&lead.find("from", "buy clay").await?).await?;
    assert!(is_recalled("from").await?);
    let edited = lead.find("from", "prefer").await?;
    lead.reword(&edited, "Firing happens at the weekend.").await?;
    lead.delete(&edited).await?;
    assert!(!is_recalled("from").await?);

    let (_, export) = lead.send("GET /api/graph/export?format=json&project=from", &"").await?;
    let route = "POST /api/graph/import?strategy=branch&project=to";
    assert_eq!(lead.send(route, &export).await?.0, 200);
    assert!(!is_recalled("to").await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_deletion_holds_only_for_its_own_turn() -> Result<()> {
    const DELETED: &str = "We decided to fire the kiln on Sundays.";
    let team = Team::start().await?;
    let lead = &team.lead;
    let say = async |project: &str, message: &str| {
        let said = json!({"project": project, "user_message": message, "assistant_response": "Noted."});
        lead.tool("observe_conversation", said).await
    };
    let turns_after_an_import = async || {
        let (_, export) = lead.send("GET /api/graph/export?format=json&project=from", &"").await?;
        assert_eq!(
            lead.send("POST /api/graph/import?strategy=branch&project=to", &export)
                .await?
                .0,
            200
        );
        let asked = json!({"project": "to", "query": QUESTION, "retrieval_mode": "verbatim"});
        anyhow::Ok(
            lead.tool("query_graph", asked).await?["replay_hits"]
                .to_string()
                .matches("Sundays")
                .count(),
        )
    };
    say("from", &format!("Is the kiln near the café? {DELETED}")).await?;
    let deleted = lead.find("from", "Sunday").await?;
    lead.delete(&deleted).await?;
    // Recall looks for deleted statements only in a turn that has lost a memory.
    say("to", &format!("{DELETED} I prefer cobalt glazes. Who has the key?")).await?;
    lead.delete(&lead.find("to", "cobalt").await?).await?;
    assert_eq!(turns_after_an_import().await?, 1);
    // The copy never had the words, and an import changes no stored turn.
    lead.untrash(&deleted).await?;
    assert_eq!(turns_after_an_import().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lines_of_two_repositories_end_and_return_with_their_one_copy() -> Result<()> {
    let team = Team::start().await?;
    let lead = &team.lead;
    let originals = [
        lead.store("a", "rule", RULE).await?,
        lead.store("b", "rule", RULE).await?,
    ];
    let copy = lead.apply_everywhere(&originals[0]).await?;
    assert_eq!(lead.apply_everywhere(&originals[1]).await?["id"], copy["id"]);
    let are = async |state: &str| {
        for original in &originals {
            assert_eq!(lead.reread(original).await?["state"], state);
        }
        anyhow::Ok(())
    };
    assert_eq!(lead.briefings("b").await?[0].matches("Sundays").count(), 1);
    lead.patch(&copy, json!({"valid_to": "now"})).await?;
    are("closed").await?;
    lead.patch(&copy, json!({"reopen": true})).await?;
    are("current").await?;
    lead.delete(&copy).await?;
    are("closed").await?;
    lead.untrash(&copy).await?;
    are("current").await?;
    lead.reword(&copy, "Do not fire a kiln on Sundays.").await?;
    are("current").await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_follows_the_words_into_a_copy_whoever_changed_its_label() -> Result<()> {
    let team = Team::start().await?;
    let edited = team.stayer.store("p", "rule", RULE).await?;
    team.leaver.reword(&edited, "Glaze with cobalt only.").await?;
    let copy = team.lead.apply_everywhere(&edited).await?;
    team.lead.patch(&copy, json!({"label": "Glaze"})).await?;
    let relabelled = team.stayer.store("p", "rule", "Wedge the clay twice.").await?;
    team.leaver.patch(&relabelled, json!({"label": "Clay"})).await?;
    team.lead.apply_everywhere(&relabelled).await?;

    team.erase_leaver().await?;
    team.lead.assert_has(&["Sundays"], &["cobalt"]).await?;
    assert!(team.stayer.briefings("other").await?[0].contains("Wedge"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_branch_of_an_older_export_lacks_what_was_deleted_since() -> Result<()> {
    let team = Team::start().await?;
    let message = "Farid is leaving the billing team in March. The stocktake is on Friday.";
    let said = json!({"project": "first", "user_message": message, "assistant_response": "Noted."});
    team.leaver.tool("observe_conversation", said).await?;
    let (_, export) = team
        .stayer
        .send("GET /api/graph/export?format=json&project=first", &"")
        .await?;
    team.lead.delete(&team.leaver.find("first", "Farid is").await?).await?;
    let route = "POST /api/graph/import?strategy=branch&project=second";
    assert_eq!(team.stayer.send(route, &export).await?.0, 200);
    let copy = team
        .stayer
        .get("/api/graph/transcripts?project=second")
        .await?
        .to_string();
    assert!(!copy.contains("Farid") && copy.contains("stocktake"), "{copy}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_prompt_of_an_edited_rule_and_a_quotation_of_a_retired_one_are_marked() -> Result<()> {
    let team = Team::start().await?;
    let edited = team.leaver.state("edited", Source::AgentsRule).await?;
    team.lead
        .patch(
            &edited,
            json!({"label": "Kiln", "content": "Fire the kiln on any day."}),
        )
        .await?;
    let quoted = team.leaver.store("quoted", "rule", RULE).await?;
    let said = json!({"project": "quoted", "user_message": "When do we fire the kiln?", "assistant_response": format!("- {RULE}")});
    team.leaver.tool("observe_conversation", said).await?;
    team.lead.patch(&quoted, json!({"valid_to": "now"})).await?;
    for project in ["edited", "quoted"] {
        assert_eq!(team.stayer.told_as_current(project).await?, [""; 0], "{project}");
    }
    Ok(())
}
