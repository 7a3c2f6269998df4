//! The processes of one history, and blocking calls to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Result, ensure};
use axum::Json;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use waggle_tests::company::Caller;
use waggle_tests::server::{self, Dev};
use waggle_tests::site::Site;

const DIMENSIONS: usize = 384;
const DAY_MS: i64 = 86_400_000;

/// A call that the product answered with an error.
#[derive(Debug)]
pub(crate) struct Refused(pub String);

impl std::fmt::Display for Refused {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "refused: {}", self.0)
    }
}

/// Stands in for the model. Texts are alike as far as they share longer words, and all are a little alike. Two statements on one
/// topic reach 0.52, as unrelated sentences of one language often do.
fn embed(dictionary: &Mutex<BTreeMap<String, usize>>, text: &str) -> Vec<f32> {
    let mut dictionary = dictionary.lock().unwrap_or_else(PoisonError::into_inner);
    let mut vector = vec![0.0_f32; DIMENSIONS];
    for word in text.split(|c: char| !c.is_alphabetic()).filter(|word| word.len() > 4) {
        let next = 1 + dictionary.len() % (DIMENSIONS - 1);
        vector[*dictionary.entry(word.to_lowercase()).or_insert(next)] = 1.0;
    }
    vector[0] = vector.iter().sum::<f32>().max(1.0).sqrt() / 2.0;
    vector
}

fn serve_embeddings(runtime: &Runtime) -> Result<String> {
    let dictionary = Arc::new(Mutex::new(BTreeMap::new()));
    let answer = async move |Json(body): Json<Value>| {
        let texts = body["input"]
            .as_array()
            .cloned()
            .unwrap_or_else(|| vec![body["input"].clone()]);
        let mut data = Vec::new();
        for (index, text) in texts.iter().enumerate() {
            data.push(json!({"index": index, "embedding": embed(&dictionary, text.as_str().unwrap_or_default())}));
        }
        Json(json!({"data": data}))
    };
    let routes = axum::Router::new().route("/v1/embeddings", axum::routing::post(answer));
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))?;
    let url = format!("http://{}/v1", listener.local_addr()?);
    runtime.spawn(async move { axum::serve(listener, routes).await });
    Ok(url)
}

fn trace(call: &str) {
    if std::env::var_os("HISTORY_CALLS").is_some() {
        println!("{call}");
    }
}

pub(crate) struct Servers {
    /// The first site, and the second if there is one.
    pub sites: Vec<Dev>,
    /// How far their clocks are ahead.
    pub days: i64,
    embedding_url: String,
    runtime: Runtime,
    folder: TempDir,
}

impl Servers {
    pub(crate) fn start(sites: usize) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let mut servers = Self {
            sites: Vec::new(),
            days: 0,
            embedding_url: serve_embeddings(&runtime)?,
            runtime,
            folder: tempfile::tempdir()?,
        };
        for site in 0..sites {
            servers.sites.push(servers.launch(site)?);
        }
        Ok(servers)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn settings(&self) -> [(&'static str, String); 3] {
        [
            ("WAGGLE__EMBEDDING__URL", self.embedding_url.clone()),
            ("WAGGLE__EMBEDDING__MODEL", "shared-words".to_owned()),
            ("WAGGLE_CLOCK_OFFSET_MS", (self.days * DAY_MS).to_string()),
        ]
    }

    fn launch(&self, site: usize) -> Result<Dev> {
        let mut command = server::isolated(&server::binary()?, self.folder.path());
        command.envs(self.settings());
        command.envs(std::env::var("WAGGLE_PLANTED_BUG").map(|bug| ("WAGGLE_PLANTED_BUG", bug)));
        Dev::start_command(command, &self.path(&format!("data-{site}")), &[])
    }

    /// Only for a single site.
    pub(crate) fn restart(&mut self, days: i64) -> Result<()> {
        self.sites.remove(0).stop()?;
        self.days += days;
        self.sites.push(self.launch(0)?);
        Ok(())
    }

    pub(crate) fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::now() + jiff::SignedDuration::from_millis(self.days * DAY_MS)
    }

    pub(crate) fn wait<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    pub(crate) fn site(&self, site: usize) -> Result<Site> {
        Site::of(&self.sites[site].ready)
    }

    pub(crate) fn operator(&self, site: usize) -> Result<Caller> {
        Caller::operator(&self.sites[site])
    }

    /// The body of a response, such as that to `POST /api/trash/restore`.
    pub(crate) fn send(&self, caller: &Caller, route: &str, body: &Value) -> Result<String> {
        let (status, response) = self.wait(caller.send(route, body))?;
        trace(&format!("{} {route} {body}\n -> {response}", caller.name));
        ensure!(status < 500, "{} at {route}: {status} {response}", caller.name);
        ensure!(status < 300, Refused(format!("{route}: {response}")));
        Ok(response)
    }

    pub(crate) fn call(&self, caller: &Caller, route: &str, body: &Value) -> Result<Value> {
        Ok(serde_json::from_str(&self.send(caller, route, body)?)?)
    }

    pub(crate) fn get(&self, caller: &Caller, path: &str) -> Result<Value> {
        self.call(caller, &format!("GET {path}"), &json!({}))
    }

    /// A tool's result as a model gets it.
    pub(crate) fn tool(&self, caller: &Caller, endpoint: &str, name: &str, arguments: &Value) -> Result<String> {
        let params = json!({"name": name, "arguments": arguments});
        let response: Value = serde_json::from_str(&self.wait(caller.rpc(endpoint, "tools/call", params))?)?;
        let text = response["result"]["content"][0]["text"].as_str();
        trace(&format!("{} {name} {arguments}\n -> {text:?}", caller.name));
        ensure!(
            text.is_some() && response["result"]["isError"] != true,
            Refused(format!("{name}: {response}"))
        );
        Ok(text.unwrap_or_default().to_owned())
    }

    /// Runs `waggle WORDS` in the history's folder.
    pub(crate) fn command(&self, caller: &Caller, words: &str) -> Result<String> {
        let home: &Path = self.folder.path();
        let mut command = server::isolated(&server::binary()?, home);
        command
            .current_dir(home)
            .args(words.split_whitespace())
            .envs(self.settings());
        command
            .env("WAGGLE_URL", &caller.urls[0])
            .env("WAGGLE_ADMIN_URL", &caller.urls[1]);
        let output = command.env("WAGGLE_KEY", &caller.key).output()?;
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        trace(&format!("{} waggle {words}\n -> {printed}", caller.name));
        ensure!(output.status.success(), Refused(format!("{words}: {printed}")));
        Ok(printed)
    }
}
