//! A server, a model with scripted replies on loopback, and the command between them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use anyhow::{Context, Result};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_tests::site::Site;
use waggle_tests::workspace;
use waggle_tests::world::{EMBED_ON_WRITE, World};

#[derive(Default)]
struct Script {
    /// A status, or a text in which `<WORDS>` stands for the name of the memory that contains them.
    replies: VecDeque<Result<String, u16>>,
    requests: Vec<Value>,
}

pub(super) struct Rig {
    pub(super) world: World,
    pub(super) site: Site,
    pub(super) home: tempfile::TempDir,
    pub(super) endpoint: String,
    script: Arc<Mutex<Script>>,
    _server: tokio::task::JoinSet<std::io::Result<()>>,
}

fn respond(script: &Mutex<Script>, uri: &Uri, headers: &HeaderMap, body: &Value) -> (StatusCode, Json<Value>) {
    let question = body["messages"]
        .as_array()
        .and_then(|all| all.last()?["content"].as_str());
    let input: Value = serde_json::from_str(question.unwrap_or_default()).unwrap_or_default();
    let key = ["authorization", "x-api-key"]
        .iter()
        .find_map(|name| headers.get(*name)?.to_str().ok());
    let mut script = script.lock().expect("the script");
    script
        .requests
        .push(json!({"path": uri.path(), "key": key, "input": input}));
    let mut text = match script.replies.pop_front().unwrap_or(Ok(r#"{"add": []}"#.to_owned())) {
        Ok(text) => text,
        Err(status) => {
            return (
                StatusCode::from_u16(status).expect("a status"),
                Json(json!({"error": "no"})),
            );
        }
    };
    while let Some((words, _)) = text.split_once('<').and_then(|(_, rest)| rest.split_once('>')) {
        let mut memories = input["memories"].as_array().into_iter().flatten();
        let memory = memories.find(|memory| memory["content"].to_string().contains(words));
        text = text.replace(
            &format!("<{words}>"),
            memory.and_then(|memory| memory["id"].as_str()).unwrap_or("absent"),
        );
    }
    let body = if uri.path() == "/v1/messages" {
        let usage = json!({"input_tokens": 1, "cache_read_input_tokens": 69, "output_tokens": 7});
        json!({"content": [{"type": "text", "text": text}], "usage": usage})
    } else {
        json!({"choices": [{"message": {"content": text}}], "usage": {"prompt_tokens": 90, "completion_tokens": 9}})
    };
    (StatusCode::OK, Json(body))
}

impl Rig {
    pub(super) async fn start() -> Result<Self> {
        let (world, script) = (World::start_in(&[EMBED_ON_WRITE])?, Arc::<Mutex<Script>>::default());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let (endpoint, shared) = (format!("http://{}/v1", listener.local_addr()?), Arc::clone(&script));
        let routes = Router::new().fallback(async move |uri: Uri, headers: HeaderMap, Json(body): Json<Value>| {
            respond(&shared, &uri, &headers, &body)
        });
        let mut server = tokio::task::JoinSet::new();
        server.spawn(axum::serve(listener, routes).into_future());
        Ok(Self {
            site: Site::of(&world.dev.ready)?,
            home: tempfile::tempdir()?,
            world,
            endpoint,
            script,
            _server: server,
        })
    }

    pub(super) fn will_reply(&self, reply: Result<String, u16>) {
        self.script.lock().expect("the script").replies.push_back(reply);
    }

    pub(super) fn will_add(&self, content: &str, quote: &str, supersedes: &[&str]) {
        let add = json!({"kind": "decision", "content": content, "quote": quote, "supersedes": supersedes});
        self.will_reply(Ok(format!("```json\n{}\n```", json!({"add": [add]}))));
    }

    pub(super) fn requests(&self) -> Vec<Value> {
        self.script.lock().expect("the script").requests.clone()
    }

    pub(super) async fn say(&self, session: &str, text: &str) -> Result<Value> {
        let turn = json!({"project": "p", "session_id": session, "user_message": text, "assistant_response": "Noted."});
        self.site.tool("observe_conversation", turn).await
    }

    pub(super) async fn run(&self, arguments: &[&str]) -> Result<(i32, Value)> {
        let output = Command::new(workspace::binary()?)
            .arg("curate")
            .args(arguments)
            .arg("--json")
            .env("HOME", self.home.path())
            .env("WAGGLE_CONFIG_HOME", self.home.path())
            .envs([
                ("WAGGLE_URL", self.world.base.as_str()),
                ("WAGGLE_KEY", &self.world.dev.api_key),
                ("WAGGLE_MODEL_KEY", "dummy"),
            ])
            .output()
            .await?;
        let report = serde_json::from_slice(&output.stdout)
            .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
        Ok((output.status.code().context("an exit code")?, report))
    }

    pub(super) async fn curate(&self, flags: &[&str]) -> Result<(i32, Value)> {
        self.run(&[&["--endpoint", &self.endpoint, "--model", "scripted"], flags].concat())
            .await
    }

    /// The contents of the current memories, sorted.
    pub(super) async fn current(&self) -> Result<Vec<String>> {
        let page = self.site.get("/api/graph/nodes", "project=p").await?;
        let nodes = page["nodes"].as_array().context("nodes")?.iter();
        let mut contents: Vec<String> = nodes
            .filter_map(|node| Some(node["content"].as_str()?.to_owned()))
            .collect();
        contents.sort();
        Ok(contents)
    }
}
