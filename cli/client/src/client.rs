//! Calls to a running cluster: REST for administration, MCP for memories.

mod args;
mod credential;
mod http;
mod me;
mod network;
mod pages;
pub(crate) mod proxy;
pub(crate) mod recall;
mod refusal;
pub(crate) mod sign_in;
#[cfg(target_os = "linux")]
mod system_roots;
mod url;

use std::env;
use std::fs::File;
use std::future::Future;
use std::io::{IsTerminal as _, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use crate::failure::{self, Failure};
pub use args::ClientArgs;
pub(crate) use args::{Known, NO_CREDENTIAL, no_credential};
pub(crate) use credential::{Credential, renew_in_background};
pub use http::http_for_third_party;
pub(crate) use http::{http, tls_advice, unreachable};
pub(crate) use network::Network;
pub use pages::percent;
use proxy::Head;
pub use refusal::refused;
pub(crate) use sign_in::SignIn;
pub(crate) use url::check_scheme;
pub use url::{is_loopback, without_mcp};

pub(crate) const REPOSITORY_HEADER: &str = "waggle-repository";
pub(crate) const ENTERED_HEADER: &str = "waggle-entered";
/// As long as a gateway lets a whole graph go in or out, and a little more.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(620);

#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    base: String,
    credential: Credential,
    /// Sent with every request.
    headers: Vec<(&'static str, String)>,
}

impl Client {
    /// For an administrator whose key is in a file.
    pub fn for_admin(base: &str, key_file: &Path) -> Result<Self> {
        Ok(Self {
            http: http(base)?,
            base: base.to_owned(),
            credential: Credential::read(key_file)?,
            headers: Vec::new(),
        })
    }

    /// The same client with a header for each of these names.
    pub(crate) fn naming_projects<'a>(&self, header: &'static str, names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut client = self.clone();
        client
            .headers
            .extend(names.into_iter().map(|name| (header, percent(name))));
        client
    }

    /// The same client for results that are recorded in a repository. They then have nothing of any other restricted project.
    pub(crate) fn recorded_in(&self, repository: Option<&str>) -> Self {
        self.naming_projects(REPOSITORY_HEADER, repository)
    }

    /// See [`ClientArgs::for_reading`].
    pub(crate) fn for_reading(&self) -> Self {
        let repository = crate::bridge::recorded_in().filter(|_| !std::io::stdout().is_terminal());
        if repository.is_none() || self.is_unrecorded_service() {
            return self.clone();
        }
        self.recorded_in(repository.as_deref())
    }

    /// A CI job runs in a checkout too, but without hooks nothing records its output there.
    fn is_unrecorded_service(&self) -> bool {
        matches!(self.credential, Credential::Key(_))
            && !crate::connect::conflicts::has_hooks_here()
            && self.me().is_ok_and(|me| me.kind == "service")
    }

    pub fn get(&self, path: &str) -> Result<Value> {
        block_on(self.send(self.http.get(self.address(path))))
    }

    pub fn post(&self, path: &str, body: &Value) -> Result<Value> {
        block_on(self.send(self.http.post(self.address(path)).json(body)))
    }

    pub fn put(&self, path: &str, body: &Value) -> Result<Value> {
        block_on(self.send(self.http.put(self.address(path)).json(body)))
    }

    pub(crate) fn patch(&self, path: &str, body: &Value) -> Result<Value> {
        block_on(self.send(self.http.patch(self.address(path)).json(body)))
    }

    pub fn delete(&self, path: &str) -> Result<Value> {
        block_on(self.send(self.http.delete(self.address(path))))
    }

    /// Posts, and gives status and body of whatever the gateway answers. A proxy's response is an error.
    pub(crate) fn exchange(&self, path: &str, body: &Value) -> Result<(u16, Value)> {
        block_on(async {
            let (head, response) = self.authorized(self.http.post(self.address(path)).json(body)).await?;
            Ok((head.status, self.body(&head, response).await?))
        })
    }

    /// Like [`Self::exchange`], for a hand-off.
    pub(crate) fn hand_off(&self, path: &str, body: &Value, episodes: bool) -> Result<(u16, Value)> {
        if episodes {
            let mark = if path.contains('?') { '&' } else { '?' };
            return self.exchange(&format!("{path}{mark}episodes=true"), body);
        }
        self.exchange(path, body)
    }

    /// Calls an MCP tool and gives its structured content and its text.
    pub fn tool(&self, name: &str, arguments: &Value) -> Result<(Value, String)> {
        let message = json!({
            "jsonrpc": "2.0", "id": 1, "method": "tools/call",
            "params": {"name": name, "arguments": arguments},
        });
        let request = self
            .http
            .post(self.address("/mcp"))
            .header("accept", "application/json")
            .json(&message);
        let answer = block_on(self.send(request))?;
        if let Some(error) = answer.get("error") {
            return Err(Failure::new(failure::GENERAL, text_of(error, "message")).into());
        }
        let result = answer.get("result").unwrap_or(&Value::Null);
        let text = result
            .pointer("/content/0/text")
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned();
        let structured = result.get("structuredContent").cloned().unwrap_or(Value::Null);
        if result.get("isError").and_then(Value::as_bool).unwrap_or(false) {
            return Err(refused(&structured, 400, &text).into());
        }
        Ok((structured, text))
    }

    /// Streams an answer to `out`.
    pub fn download(&self, path: &str, query: &[(&str, String)], out: &mut dyn Write) -> Result<()> {
        block_on(async {
            let request = self.http.get(self.address_with(path, query)).timeout(TRANSFER_TIME_MAX);
            let (head, mut response) = self.authorized(request).await?;
            if !(200..300).contains(&head.status) {
                return Err(self.refusal(&self.body(&head, response).await?, head.status).into());
            }
            head.check(&Value::Null)?;
            loop {
                match response.chunk().await {
                    Ok(Some(chunk)) => out.write_all(&chunk).context("write the export")?,
                    Ok(None) => return Ok(out.flush()?),
                    Err(_) => {
                        return Err(Failure::new(failure::UNAVAILABLE, "the export was interrupted")
                            .next("retry; the gateway's log has the cause")
                            .into());
                    }
                }
            }
        })
    }

    /// Streams a file to the cluster and gives its answer.
    pub fn upload(&self, path: &str, query: &[(&str, String)], file: File) -> Result<Value> {
        block_on(async {
            let body = reqwest::Body::from(tokio::fs::File::from_std(file));
            let request = self
                .http
                .post(self.address_with(path, query))
                .timeout(TRANSFER_TIME_MAX)
                .header("content-type", "application/octet-stream")
                .body(body);
            self.send(request).await
        })
    }

    fn address_with(&self, path: &str, query: &[(&str, String)]) -> String {
        let pairs: Vec<String> = query
            .iter()
            .map(|(name, value)| format!("{name}={}", percent(value)))
            .collect();
        format!("{}?{}", self.address(path), pairs.join("&"))
    }

    /// Calls an MCP method at a path such as /mcp/core and gives its result.
    pub(crate) fn rpc(&self, path: &str, method: &str, params: &Value) -> Result<Value> {
        let message = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
        let request = self
            .http
            .post(self.address(path))
            .header("accept", "application/json")
            .json(&message);
        let answer = block_on(self.send(request))?;
        match (answer.get("error"), answer.get("result")) {
            (Some(error), _) => Err(Failure::new(failure::GENERAL, text_of(error, "message")).into()),
            (None, Some(result)) => Ok(result.clone()),
            (None, None) => Err(Failure::new(failure::GENERAL, format!("{path}: the response is not JSON-RPC")).into()),
        }
    }

    /// A call without a key: the status and the time that the server says it is.
    pub fn probe(&self, path: &str) -> Result<(u16, Option<String>)> {
        self.probe_head(path).map(|(head, date)| (head.status, date))
    }

    pub(crate) fn probe_head(&self, path: &str) -> Result<(Head, Option<String>)> {
        block_on(async {
            let address = self.address(path);
            let response = self.http.get(&address).send().await;
            let response = response.map_err(|error| self.unreachable(&error))?;
            let date = response.headers().get("date").and_then(|date| date.to_str().ok());
            Ok((Head::of(&response, &address), date.map(str::to_owned)))
        })
    }

    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    fn address(&self, path: &str) -> String {
        format!("{}{path}", self.base)
    }

    async fn authorized(&self, mut request: reqwest::RequestBuilder) -> Result<(Head, reqwest::Response)> {
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        let (http, request) = request.build_split();
        let request = request.map_err(|error| self.unreachable(&error))?;
        let address = request.url().to_string();
        let response = self
            .credential
            .send(reqwest::RequestBuilder::from_parts(http, request))
            .await?;
        let response = response.map_err(|error| self.unreachable(&error))?;
        Ok((Head::of(&response, &address), response))
    }

    /// Null if it is not JSON.
    async fn body(&self, head: &Head, response: reqwest::Response) -> Result<Value> {
        let text = response.text().await.map_err(|error| self.unreachable(&error))?;
        let body = serde_json::from_str(&text).unwrap_or(Value::Null);
        head.check(&body)?;
        Ok(body)
    }

    async fn send(&self, request: reqwest::RequestBuilder) -> Result<Value> {
        let (head, response) = self.authorized(request).await?;
        let body = self.body(&head, response).await?;
        if (200..300).contains(&head.status) {
            return Ok(body);
        }
        Err(self.refusal(&body, head.status).into())
    }

    fn unreachable(&self, error: &reqwest::Error) -> Failure {
        if error.is_timeout() {
            return Failure::new(failure::TIME_OUT, format!("the request to {} timed out", self.base))
                .next("a write may have been applied: check before you retry");
        }
        let mut why: &dyn std::error::Error = error;
        while let Some(source) = why.source() {
            why = source;
        }
        unreachable(&self.base, why)
    }

    fn refusal(&self, body: &Value, status: u16) -> Failure {
        let failure = refused(body, status, &format!("{} answered {status}", self.base));
        match self.credential {
            Credential::SignIn(_) if status == 401 => failure.next(format!(
                "run `waggle login --url {}`; if that is refused, ask your administrator",
                self.base
            )),
            Credential::SignIn(_) | Credential::Key(_) => failure,
        }
    }
}

fn text_of(value: &Value, field: &str) -> String {
    value
        .get(field)
        .and_then(Value::as_str)
        .unwrap_or("the gateway refused the call")
        .to_owned()
}

pub(crate) fn variable_text(name: &str) -> Option<String> {
    env::var(name).ok().filter(|text| !text.trim().is_empty())
}

/// Client commands do one thing after the other: one thread is enough.
pub fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("start the runtime")?
        .block_on(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_the_address_are_understood() {
        for (given, base) in [
            ("http://127.0.0.1:7700/mcp", "http://127.0.0.1:7700"),
            ("http://127.0.0.1:7700/", "http://127.0.0.1:7700"),
            ("http://127.0.0.1:7700/k/mcp/core", "http://127.0.0.1:7700"),
            (
                "https://memory.example.org/agents/mcp/",
                "https://memory.example.org/agents",
            ),
        ] {
            assert_eq!(without_mcp(given), base);
        }
    }

    #[test]
    fn values_of_a_query_are_encoded() {
        assert_eq!(percent("team/pay ü&a=b"), "team%2Fpay%20%C3%BC%26a%3Db");
    }
}
