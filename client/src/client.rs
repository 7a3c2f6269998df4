//! Calls to a running cluster: REST for administration, MCP for memories.

mod credential;
mod me;
mod pages;
pub(crate) mod recall;
mod refusal;

use std::env;
use std::fs::File;
use std::future::Future;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_config::certificates::https::read_authorities;
use waggle_formats::mcp::ToolSet;

use crate::context::{self, Context};
use crate::failure::{self, Failure};
pub(crate) use credential::{Credential, SignIn, finish_refresh};
pub use pages::percent;
use refusal::refused;

/// A little more than the longest call of a gateway.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(55);

/// As long as a gateway lets a whole graph go in or out, and a little more.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(620);

#[derive(clap::Args, Clone, Debug)]
pub struct ClientArgs {
    /// Gateway URL, such as http://127.0.0.1:7700; for admin commands, the admin listener's. Default: WAGGLE_URL (or
    /// WAGGLE_ADMIN_URL), then the context saved by `waggle dev`.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// File that contains the API key. Default: WAGGLE_KEY, then the context saved by `waggle login` or `waggle dev`.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// PEM file of CAs to trust for HTTPS, instead of the system's. Default: WAGGLE_CA_FILE.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Context to use. Default: WAGGLE_CONTEXT, then that of `waggle login`, then that of the first `waggle dev`.
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
}

/// Which listener a command talks to, and with which key of a context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Public,
    Admin,
}

/// What is known here of a gateway, without asking it.
#[derive(Clone, Debug)]
pub(crate) struct Known {
    /// The address as it was given.
    pub(crate) base: String,
    pub(crate) credential: Option<Credential>,
    /// Where the key came from, if from a file.
    pub(crate) key_file: Option<PathBuf>,
}

impl Known {
    /// The API key. A sign-in has none that could be handed on.
    pub(crate) fn key(&self) -> Option<&str> {
        match &self.credential {
            Some(Credential::Key(key)) => Some(key),
            Some(Credential::SignIn(_)) | None => None,
        }
    }
}

pub(crate) fn no_credential() -> Failure {
    Failure::new(failure::USAGE, "no API key is configured")
        .next("pass --key-file, set WAGGLE_KEY, or run `waggle login`")
}

#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    base: String,
    credential: Credential,
}

impl Client {
    /// For an administrator whose key is in a file.
    pub fn for_admin(base: &str, key_file: &Path) -> Result<Self> {
        Ok(Self {
            http: http(base)?,
            base: base.to_owned(),
            credential: Credential::read(key_file)?,
        })
    }
}

impl ClientArgs {
    /// For a token that has not been saved yet.
    pub fn with_token(base: &str, token: &str, ca_file: Option<&Path>) -> Result<Client> {
        Ok(Client {
            http: http_trusting(base, ca_file)?,
            base: base.to_owned(),
            credential: Credential::Key(token.to_owned()),
        })
    }

    /// The same options for this gateway, and for this key file if one is given.
    pub(crate) fn at(&self, url: &str, key_file: Option<PathBuf>) -> Self {
        Self {
            url: Some(url.to_owned()),
            key_file: key_file.or_else(|| self.key_file.clone()),
            ..self.clone()
        }
    }

    /// Whether the person has named a key, and not left it to what is saved.
    pub(crate) fn names_key(&self) -> bool {
        self.key_file.is_some() || variable_text("WAGGLE_KEY").is_some()
    }

    /// Whether `--url` is that of an MCP endpoint, not only of a gateway.
    pub(crate) fn names_endpoint(&self) -> bool {
        self.url
            .as_deref()
            .is_some_and(|url| without_mcp(url) != url.trim_end_matches('/'))
    }

    pub fn public(&self) -> Result<Client> {
        self.connect(Side::Public)
    }

    pub fn admin(&self) -> Result<Client> {
        self.connect(Side::Admin)
    }

    /// The public address, for a command whose `--url` is the admin listener's.
    pub fn public_url(&self, given: Option<&str>) -> Result<String> {
        let public = Self {
            url: given.map(str::to_owned),
            ..self.clone()
        };
        Ok(without_mcp(&public.base(Side::Public, public.context()?.as_ref())?).to_owned())
    }

    pub fn ca_file(&self) -> Option<PathBuf> {
        // A sign-in remembers the one that `waggle login` was given.
        let of_sign_in = || match self.known().ok()?.credential? {
            Credential::SignIn(file) => SignIn::load(&file).ok()?.ca_file,
            Credential::Key(_) => None,
        };
        self.ca_file.clone().or_else(ca_file_variable).or_else(of_sign_in)
    }

    /// For calls to one address, trusting `--ca-file`.
    pub(crate) fn http(&self, base: &str) -> Result<reqwest::Client> {
        http_trusting(base, self.ca_file().as_deref())
    }

    /// The context that counts; one that was asked for by name must exist.
    pub(crate) fn context(&self) -> Result<Option<Context>> {
        let Some(name) = self.context.clone().or_else(|| variable_text("WAGGLE_CONTEXT")) else {
            let url = self.url.clone().or_else(|| variable_text("WAGGLE_URL"));
            return match Context::load(context::LOGIN)? {
                Some(login) if url.is_none_or(|url| login.is_exactly_at(&url)) => Ok(Some(login)),
                _ => Context::load(context::DEV),
            };
        };
        match Context::load(&name)? {
            Some(context) => Ok(Some(context)),
            None => Err(Failure::new(
                failure::NOT_FOUND,
                format!("there is no context '{}'", name.escape_debug()),
            )
            .next(format!(
                "known contexts: {}; `waggle dev` creates one",
                context::names().join(", ")
            ))
            .into()),
        }
    }

    /// The public address and the key, which may be missing.
    pub(crate) fn known(&self) -> Result<Known> {
        let context = self.context()?;
        let base = self.base(Side::Public, context.as_ref())?;
        let from_variable = self.key_file.is_none() && variable_text("WAGGLE_KEY").is_some();
        if let Some(file) = saved_key(&base, context.as_ref()).filter(|_| self.key_file.is_none() && !from_variable) {
            return Ok(Known {
                base,
                credential: Some(Credential::read(&file)?),
                key_file: Some(file),
            });
        }
        let key_file = match &self.key_file {
            _ if from_variable => None,
            Some(path) => Some(path.clone()),
            None => context.as_ref().map(|context| context.key_file.clone()),
        };
        let is_other = self.key_file.is_none() && context.as_ref().is_some_and(|context| !context.is_at(&base));
        let credential = match (&key_file, from_variable) {
            (None, false) => None,
            // Another cluster, whose key nobody gave.
            (Some(_), false) if is_other => {
                return Ok(Known {
                    base,
                    credential: None,
                    key_file: None,
                });
            }
            _ => Some(self.key(Side::Public, &base, context.as_ref())?),
        };
        Ok(Known {
            base,
            credential,
            key_file,
        })
    }

    fn base(&self, side: Side, context: Option<&Context>) -> Result<String> {
        let variable = match side {
            Side::Public => "WAGGLE_URL",
            Side::Admin => "WAGGLE_ADMIN_URL",
        };
        let base = self
            .url
            .clone()
            .or_else(|| variable_text(variable))
            .or_else(|| {
                context.map(|context| match side {
                    Side::Public => context.mcp_url.clone(),
                    Side::Admin => context.admin_url.clone(),
                })
            })
            .ok_or_else(|| {
                Failure::new(failure::USAGE, "no cluster URL is configured").next(format!(
                    "run `waggle connect URL`, start a cluster with `waggle dev`, pass --url, or set {variable}"
                ))
            })?;
        check_scheme(&base)?;
        Ok(base)
    }

    fn connect(&self, side: Side) -> Result<Client> {
        let context = self.context()?;
        let base = self.base(side, context.as_ref())?;
        let credential = self.key(side, &base, context.as_ref())?;
        let http = self.http(&base)?;
        Ok(Client {
            http,
            base: without_mcp(&base).to_owned(),
            credential,
        })
    }

    fn key(&self, side: Side, base: &str, context: Option<&Context>) -> Result<Credential> {
        if let Some(path) = &self.key_file {
            return Credential::read(path);
        }
        if let Some(key) = variable_text("WAGGLE_KEY") {
            return Ok(Credential::Key(key.trim().to_owned()));
        }
        if let Some(file) = saved_key(base, context) {
            return Credential::read(&file);
        }
        let Some(context) = context else {
            return Err(no_credential().into());
        };
        if !context.is_at(base) {
            // A variable of some project must not send this machine's keys elsewhere.
            return Err(Failure::new(
                failure::USAGE,
                format!("the saved key is for {}, not for {base}", context.mcp_url),
            )
            .next("pass --key-file, or set WAGGLE_KEY")
            .into());
        }
        let path = match side {
            Side::Public => &context.key_file,
            Side::Admin => &context.operator_key_file,
        };
        Credential::read(path)
    }
}

/// A context for the very same gateway comes first.
fn saved_key(base: &str, context: Option<&Context>) -> Option<PathBuf> {
    context::saved_key(base)
        .filter(|file| !context.is_some_and(|context| context.is_exactly_at(base)) && file.is_file())
}

pub(crate) fn check_scheme(url: &str) -> Result<()> {
    if url.contains("://") {
        return Ok(());
    }
    let (scheme, url) = (
        if is_loopback(&format!("http://{url}")) {
            "http"
        } else {
            "https"
        },
        url.escape_debug(),
    );
    Err(Failure::new(failure::USAGE, format!("the URL '{url}' has no scheme"))
        .next(format!("write {scheme}://{url}"))
        .into())
}

/// For calls to one address.
pub(crate) fn http(base: &str) -> Result<reqwest::Client> {
    http_trusting(base, ca_file_variable().as_deref())
}

/// For a service that is not a gateway: `WAGGLE_CA_FILE` does not apply, and a key is not carried through a redirect.
pub fn http_for_third_party(base: &str) -> Result<reqwest::Client> {
    let builder = http_builder(base).redirect(reqwest::redirect::Policy::none());
    builder.build().context("set up HTTP")
}

fn ca_file_variable() -> Option<PathBuf> {
    variable_text("WAGGLE_CA_FILE").map(PathBuf::from)
}

fn http_builder(base: &str) -> reqwest::ClientBuilder {
    let builder = reqwest::Client::builder()
        .timeout(ANSWER_TIME_MAX)
        .connect_timeout(Duration::from_secs(5));
    // A proxy of the environment cannot reach this machine's loopback.
    if is_loopback(base) { builder.no_proxy() } else { builder }
}

fn http_trusting(base: &str, ca_file: Option<&Path>) -> Result<reqwest::Client> {
    let mut builder = http_builder(base);
    if let Some(path) = ca_file {
        let mut roots = Vec::new();
        for der in read_authorities(path).context("read the CA file")? {
            roots.push(reqwest::Certificate::from_der(&der).context("read the CA file")?);
        }
        builder = builder.tls_certs_only(roots);
    } else if base.starts_with("http://") && is_loopback(base) {
        // On Linux, reading the system's certificates would be much of a hook's work.
        builder = builder.tls_certs_only([]);
    }
    builder.build().context("set up HTTP")
}

/// What to do about a connection that failed in TLS, by the innermost error. None: TLS is not the cause.
pub(crate) fn tls_advice(cause: &str) -> Option<&'static str> {
    const ADVICE: [(&str, &str); 6] = [
        (
            "UnknownIssuer",
            "pass its CA certificate with --ca-file, or set WAGGLE_CA_FILE",
        ),
        (
            "invalid peer certificate",
            "check the host name in the URL, --ca-file, and the server's certificate",
        ),
        (
            "received corrupt message",
            "the server does not speak TLS at this port; try http://",
        ),
        (
            "invalid HTTP version",
            "the server may expect TLS at this port; try https://",
        ),
        (
            "received fatal alert",
            "the server refused the TLS handshake; it must offer TLS 1.2 or 1.3",
        ),
        ("peer is incompatible", "the server must offer TLS 1.2 or 1.3"),
    ];
    let found = ADVICE.into_iter().find(|(sign, _)| cause.contains(*sign));
    found.map(|(_, advice)| advice)
}

impl Client {
    pub fn get(&self, path: &str) -> Result<Value> {
        block_on(self.send(self.http.get(self.address(path))))
    }

    pub fn post(&self, path: &str, body: &Value) -> Result<Value> {
        block_on(self.send(self.http.post(self.address(path)).json(body)))
    }

    pub fn put(&self, path: &str, body: &Value) -> Result<Value> {
        block_on(self.send(self.http.put(self.address(path)).json(body)))
    }

    pub fn delete(&self, path: &str) -> Result<Value> {
        block_on(self.send(self.http.delete(self.address(path))))
    }

    /// Posts, and gives status and body of whatever the gateway answers.
    pub(crate) fn exchange(&self, path: &str, body: &Value) -> Result<(u16, Value)> {
        block_on(async {
            let request = self
                .http
                .post(self.address(path))
                .json(body)
                .bearer_auth(self.credential.bearer().await?);
            let response = request.send().await.map_err(|error| self.unreachable(&error))?;
            let status = response.status().as_u16();
            let text = response.text().await.map_err(|error| self.unreachable(&error))?;
            Ok((status, serde_json::from_str(&text).unwrap_or(Value::Null)))
        })
    }

    /// Like [`Self::exchange`], for a hand-off. A gateway of release 0.1 stores episodes as an ordinary transcript.
    pub(crate) fn hand_off(&self, path: &str, body: &Value, episodes: bool) -> Result<(u16, Value)> {
        if episodes {
            let mark = if path.contains('?') { '&' } else { '?' };
            let (status, response) = self.exchange(&format!("{path}{mark}episodes=true"), body)?;
            if !matches!(status, 400 | 422) || !text_of(&response, "error").contains("'episodes'") {
                return Ok((status, response));
            }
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
            let sent = request.bearer_auth(self.credential.bearer().await?).send().await;
            let mut response = sent.map_err(|error| self.unreachable(&error))?;
            let status = response.status().as_u16();
            if !(200..300).contains(&status) {
                let text = response.text().await.map_err(|error| self.unreachable(&error))?;
                let body: Value = serde_json::from_str(&text).unwrap_or(Value::Null);
                return Err(refused(&body, status, &format!("{} answered {status}", self.base)).into());
            }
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
        block_on(async {
            let response = self
                .http
                .get(self.address(path))
                .send()
                .await
                .map_err(|error| self.unreachable(&error))?;
            let date = response.headers().get("date").and_then(|date| date.to_str().ok());
            Ok((response.status().as_u16(), date.map(str::to_owned)))
        })
    }

    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    fn address(&self, path: &str) -> String {
        format!("{}{path}", self.base)
    }

    async fn send(&self, request: reqwest::RequestBuilder) -> Result<Value> {
        let response = request
            .bearer_auth(self.credential.bearer().await?)
            .send()
            .await
            .map_err(|error| self.unreachable(&error))?;
        let status = response.status().as_u16();
        let text = response.text().await.map_err(|error| self.unreachable(&error))?;
        let body: Value = serde_json::from_str(&text).unwrap_or(Value::Null);
        if (200..300).contains(&status) {
            return Ok(body);
        }
        Err(refused(&body, status, &format!("{} answered {status}", self.base)).into())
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
        let advice = tls_advice(&why.to_string());
        Failure::new(failure::UNAVAILABLE, format!("reach {}: {why}", self.base))
            .next(advice.unwrap_or("is the server running? `waggle dev` starts one; --url selects another"))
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

/// People paste the URL that they gave their client.
pub fn without_mcp(url: &str) -> &str {
    let url = url.trim_end_matches('/');
    let known = ToolSet::SERVED
        .into_iter()
        .map(ToolSet::path)
        .chain([waggle_formats::mcp::RESEARCH_PATH]);
    let base = known
        .filter_map(|path| url.strip_suffix(path))
        .min_by_key(|base| base.len());
    base.map_or(url, |base| base.strip_suffix("/k").unwrap_or(base))
}

pub fn is_loopback(url: &str) -> bool {
    // As the HTTP client reads it: what looks like a host may be a user's name.
    let Ok(url) = reqwest::Url::parse(url) else {
        return false;
    };
    let host = url.host_str().unwrap_or_default();
    host == "localhost"
        || host == "[::1]"
        || host
            .parse::<std::net::Ipv4Addr>()
            .is_ok_and(|address| address.is_loopback())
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
