//! The people of a working day, their calls, and what a reply must have.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use waggle_tests::cluster::Cluster;
use waggle_tests::company::Caller;

use crate::large::year::{SESSION_EPISODES, Subject, project_of};
use crate::large::{Corpus, WAIT_MAX, is_loading, label_of};

/// One person's calls. In 250 days, 200 people store the year's 500,000 episodes and 50,000 notes.
pub(super) const DAY: [(Call, u32); 6] = [
    (Call::Briefing, 4),
    (Call::ProjectSearch { wordings: 3 }, 5),
    (Call::TenantSearch { wordings: 3 }, 5),
    (Call::Note, 1),
    (Call::Prompt, 10),
    (Call::Turn, 10),
];
/// A reply with one of these has skipped work.
const INCOMPLETE: [&str; 2] = ["lexical_only", "embedding_failed"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Call {
    Briefing,
    ProjectSearch {
        wordings: usize,
    },
    /// It names no project.
    TenantSearch {
        wordings: usize,
    },
    Note,
    /// What a hook adds to a prompt.
    Prompt,
    /// A hook's record of a prompt and its answer.
    Turn,
}

impl Call {
    pub(super) fn name(self) -> String {
        match self {
            Self::Briefing => "briefing".to_owned(),
            Self::ProjectSearch { wordings } => format!("project_search_{wordings}"),
            Self::TenantSearch { wordings } => format!("tenant_search_{wordings}"),
            Self::Note => "note".to_owned(),
            Self::Prompt => "prompt".to_owned(),
            Self::Turn => "turn".to_owned(),
        }
    }
}

struct Note {
    id: Value,
    content: String,
}

pub(super) struct Staff {
    /// Each has a key, and uses one of the gateways.
    people: Vec<Caller>,
    corpus: Arc<Corpus>,
    sessions: u64,
    next: AtomicU64,
    acknowledged: Mutex<Vec<Note>>,
}

impl Staff {
    pub(super) async fn new(cluster: &Cluster, corpus: Arc<Corpus>, subject: &Subject) -> Result<Self> {
        // No earlier run on these data has used the numbers from here, so every text and name is new.
        let first = std::time::UNIX_EPOCH.elapsed()?.as_micros() as u64;
        let operator = Caller::operator(&cluster.dev)?;
        let mut people = Vec::new();
        for (number, gateway) in (first..first + subject.people).zip(cluster.gateways.iter().cycle()) {
            let mut person = operator.issue(&format!("person {number}"), json!({})).await?;
            gateway.trim_end_matches("/mcp").clone_into(&mut person.urls[0]);
            people.push(person);
        }
        Ok(Self {
            people,
            corpus,
            sessions: subject.episodes / SESSION_EPISODES,
            next: AtomicU64::new(first),
            acknowledged: Mutex::default(),
        })
    }

    pub(super) async fn load_indexes(&self) -> Result<()> {
        eprintln!("loading the indexes");
        let began = Instant::now();
        loop {
            let question = json!({"query": self.corpus.query(0)});
            let reply = self.people[0].tool("query_graph", question).await;
            if !is_loading(&reply) {
                return reply.map(drop);
            }
            ensure!(began.elapsed() < WAIT_MAX, "the indexes are still loading");
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    /// A project's first briefing fills caches that last all day.
    pub(super) async fn warm_briefings(&self) -> Result<()> {
        let projects = BTreeSet::from_iter((0..self.sessions).map(|number| project_of(number, self.sessions)));
        for project in projects {
            read(
                &self.people[0],
                "prime_context",
                json!({"project": format!("p{project}")}),
            )
            .await?;
        }
        Ok(())
    }

    pub(super) async fn make(&self, call: Call) -> Result<()> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let person = &self.people[number as usize % self.people.len()];
        // A project is as busy today as it was in the year.
        let project = format!("p{}", project_of(number % self.sessions, self.sessions));
        let done = match call {
            Call::Briefing => read(person, "prime_context", json!({"project": project})).await,
            Call::ProjectSearch { wordings } => self.search(person, &project, number, wordings).await,
            Call::TenantSearch { wordings } => self.search(person, "", number, wordings).await,
            Call::Note => self.store(person, &project, number).await,
            Call::Prompt => self.prompt(person, &project, number).await,
            Call::Turn => self.record(person, &project, number).await,
        };
        done.with_context(|| format!("{} number {number}", call.name()))
    }

    async fn search(&self, person: &Caller, project: &str, number: u64, wordings: usize) -> Result<()> {
        let all = self.corpus.wordings(number, wordings);
        let question = json!({"project": project, "query": all[0], "queries": all[1..]});
        read(person, "query_graph", question).await
    }

    async fn store(&self, person: &Caller, project: &str, number: u64) -> Result<()> {
        let (content, _) = self.corpus.memory(number)?;
        let note = json!({"project": project, "label": label_of(&content), "content": content, "node_type": "fact"});
        let id = person.tool("store_node", note).await?["id"].take();
        self.acknowledged.lock().await.push(Note { id, content });
        Ok(())
    }

    /// Most prompts get no context, so an empty reply is right.
    async fn prompt(&self, person: &Caller, project: &str, number: u64) -> Result<()> {
        let (prompt, _) = self.corpus.text(number, 2..9)?;
        let is_first = number.is_multiple_of(SESSION_EPISODES);
        let body = json!({"project": project, "prompt": prompt, "first": is_first});
        let reply = person.call("POST /api/prompt-context", body).await?;
        check_complete(&reply.to_string())
    }

    async fn record(&self, person: &Caller, project: &str, number: u64) -> Result<()> {
        let (prompt, _) = self.corpus.text(number, 2..9)?;
        let (answer, _) = self.corpus.text(!number, 5..36)?;
        let messages = json!([{"role": "user", "content": prompt}, {"role": "assistant", "content": answer}]);
        let session = format!("day-{number}");
        let body = json!({"project": project, "agent_id": "claude-code", "session_id": session, "messages": messages});
        let report = person.call("POST /api/transcripts/handoff?episodes=true", body).await?;
        ensure!(report["transcript_records_written"] == 2, "{report}");
        Ok(())
    }

    /// Reads every acknowledged note, and returns their number.
    pub(super) async fn check_notes(&self) -> Result<usize> {
        let notes = self.acknowledged.lock().await;
        for (note, reader) in notes.iter().zip(self.people.iter().cycle()) {
            let read = reader
                .tool("get_related", json!({"node_id": note.id, "max_depth": 0}))
                .await;
            let read = read.with_context(|| format!("the acknowledged note {} is missing", note.id))?;
            let mut nodes = read["nodes"].as_array().into_iter().flatten();
            let is_there = nodes.any(|node| node["id"] == note.id && node["content"] == note.content);
            ensure!(
                is_there,
                "the note {:?} was acknowledged, but reads {read}",
                note.content
            );
        }
        Ok(notes.len())
    }
}

/// Calls a tool as a chat app does. Every project has notes, and every query has words of the year's text, so the reply has a hit.
async fn read(person: &Caller, tool: &str, arguments: Value) -> Result<()> {
    let params = json!({"name": tool, "arguments": arguments});
    let response = person.rpc("/mcp/agent", "tools/call", params).await?;
    let parsed: Value = serde_json::from_str(&response).with_context(|| response.clone())?;
    let result = &parsed["result"];
    let text = result["content"][0]["text"].as_str().unwrap_or_default();
    ensure!(
        result["isError"] != true && text.contains('#'),
        "{arguments}: {response}"
    );
    check_complete(text)
}

fn check_complete(reply: &str) -> Result<()> {
    ensure!(!INCOMPLETE.iter().any(|code| reply.contains(code)), "{reply}");
    Ok(())
}
