//! One message to the gateway, and what comes back.

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use serde_json::Value;
use sse_stream::SseStream;
use tokio::sync::mpsc::Sender;

use super::MESSAGE_BYTES_MAX;
use super::message::{Message, REFUSED};
use crate::client::Credential;
use crate::client::proxy::Head;
use crate::failure::Failure;
use crate::project::Project;

/// Some clients do not start until they are answered.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);

/// Where messages go.
pub(crate) struct Gateway {
    http: reqwest::Client,
    url: String,
    credential: Credential,
    /// What `initialize` agreed on; later messages name it.
    version: OnceLock<String>,
    repository: Option<Project>,
    /// The project in which hooks may record the answers.
    recorded_in: Option<String>,
}

/// Why there is no answer of the gateway.
type Refusal = String;

impl Gateway {
    pub(crate) fn new(http: reqwest::Client, url: String, credential: Credential) -> Self {
        Self {
            http,
            url,
            credential,
            version: OnceLock::new(),
            repository: Project::here(),
            recorded_in: super::repository::recorded_in(),
        }
    }

    /// Sends a message and hands on everything that it is answered with. A request always gets an answer.
    pub(super) async fn forward(&self, message: &Message, answers: &Sender<Value>) {
        let outcome = self.exchange(message, answers).await;
        let refusal = match outcome {
            Ok(true) => return,
            Ok(false) if message.id().is_none() => return,
            Ok(false) => "the gateway did not respond to the request".to_owned(),
            Err(refusal) => refusal,
        };
        match message.error(REFUSED, &refusal) {
            // The other end is this program: it goes away only when nothing is read any more.
            Some(answer) => drop(answers.send(answer).await),
            None => eprintln!("waggle mcp: {}: {refusal}", message.method()),
        }
    }

    /// True when the request got its answer.
    async fn exchange(&self, message: &Message, answers: &Sender<Value>) -> Result<bool, Refusal> {
        let mut request = self
            .http
            .post(&self.url)
            .header("accept", "application/json, text/event-stream")
            .json(&message.body);
        for (name, value) in message.headers(self.version.get().map(String::as_str)) {
            request = request.header(name, value);
        }
        // Hooks record every answer in this repository, so the gateway leaves out what its readers must not see.
        if let Some(project) = &self.recorded_in {
            request = request.header(crate::client::REPOSITORY_HEADER, crate::client::percent(project));
        }
        if ["initialize", "server/discover"].contains(&message.method()) {
            request = request.timeout(HANDSHAKE_TIME_MAX);
        }
        let sent = self
            .credential
            .send(request)
            .await
            .map_err(|error| advised(Failure::from_error(&error)))?;
        let response = sent.map_err(|error| self.unreachable(&error))?;
        let head = Head::of(&response, &self.url);
        let status = head.status;
        let kind = response.headers().get("content-type");
        let streams = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream"));
        if streams {
            return self.stream(message, response, answers).await;
        }
        let body = self.body(response).await?;
        let body = serde_json::from_slice::<Value>(&body);
        head.check(body.as_ref().unwrap_or(&Value::Null))
            .map_err(|proxy| advised(proxy.failure()))?;
        match body {
            Ok(batch) if batch.is_array() => Ok(answers.send(batch).await.is_ok()),
            Ok(problem) if message.body.is_array() => Err(refused(status, &problem["error"])),
            Ok(answer) if is_answer(&answer) => self.hand_on(message, answer, answers).await,
            Ok(problem) if !(200..300).contains(&status) => Err(refused(status, &problem)),
            _ if (200..300).contains(&status) => Ok(false),
            _ => Err(refused(status, &Value::Null)),
        }
    }

    async fn stream(
        &self,
        message: &Message,
        response: reqwest::Response,
        answers: &Sender<Value>,
    ) -> Result<bool, Refusal> {
        // The parser has no limit of its own, so count the bytes since the last event.
        let pending = AtomicUsize::new(0);
        let pieces = response.bytes_stream().map(|piece| {
            let piece = piece.map_err(|error| io::Error::other(self.unreachable(&error)))?;
            if pending.fetch_add(piece.len(), Ordering::Relaxed) > MESSAGE_BYTES_MAX {
                return Err(io::Error::other(too_large()));
            }
            Ok(piece)
        });
        let mut events = std::pin::pin!(SseStream::from_bytes_stream(pieces));
        let mut answered = false;
        while let Some(event) = events.next().await {
            pending.store(0, Ordering::Relaxed);
            let data = event.map_err(|error| error.to_string())?.data;
            match data
                .filter(|data| !data.is_empty())
                .map(|data| serde_json::from_str(&data))
            {
                Some(Ok(answer)) => answered |= self.hand_on(message, answer, answers).await?,
                Some(Err(error)) => eprintln!("waggle mcp: the gateway sent an event that is not JSON: {error}"),
                None => {}
            }
        }
        Ok(answered)
    }

    async fn body(&self, mut response: reqwest::Response) -> Result<Vec<u8>, Refusal> {
        let mut body = Vec::new();
        while let Some(piece) = response.chunk().await.map_err(|error| self.unreachable(&error))? {
            if body.len() + piece.len() > MESSAGE_BYTES_MAX {
                return Err(too_large());
            }
            body.extend_from_slice(&piece);
        }
        Ok(body)
    }

    /// True when it is the answer to the request. An error that names no request is the answer to this one.
    async fn hand_on(&self, message: &Message, mut answer: Value, answers: &Sender<Value>) -> Result<bool, Refusal> {
        let Some(id) = message.id() else {
            eprintln!("waggle mcp: {}: {}", message.method(), answer["error"]["message"]);
            return Ok(true);
        };
        let ends = answer.get("method").is_none();
        if ends && answer.get("error").is_some() && answer["id"].is_null() {
            answer["id"] = id.clone();
        }
        let ends = ends && answer.get("id") == Some(id);
        if ends
            && message.method() == "initialize"
            && let Some(version) = answer.pointer("/result/protocolVersion").and_then(Value::as_str)
        {
            // A second initialize of one client agrees on the same version.
            drop(self.version.set(version.to_owned()));
        }
        if let Some(project) = self.repository.as_ref().filter(|_| ends) {
            super::repository::annotate(project, &message.body, &mut answer);
        }
        answers
            .send(answer)
            .await
            .map_err(|_| "the client closed its input".to_owned())?;
        Ok(ends)
    }

    fn unreachable(&self, error: &reqwest::Error) -> Refusal {
        if error.is_timeout() {
            return format!("the request to {} timed out; a write may have been applied", self.url);
        }
        let mut why: &dyn std::error::Error = error;
        while let Some(source) = why.source() {
            why = source;
        }
        let advice = crate::client::tls_advice(&why.to_string()).unwrap_or("is the gateway running?");
        format!("cannot reach {}: {why}; {advice}", self.url)
    }
}

fn advised(failure: Failure) -> Refusal {
    failure
        .next
        .map_or(failure.what.clone(), |next| format!("{}; {next}", failure.what))
}

fn is_answer(value: &Value) -> bool {
    value.get("jsonrpc").is_some() && (value.get("result").is_some() || value.get("error").is_some())
}

fn too_large() -> Refusal {
    format!("the gateway's response exceeds {MESSAGE_BYTES_MAX} bytes")
}

fn refused(status: u16, problem: &Value) -> Refusal {
    let what = ["error", "detail", "message"]
        .iter()
        .find_map(|name| problem.get(name).and_then(Value::as_str));
    match what {
        Some(what) => format!("the gateway returned {status}: {what}"),
        None => format!("the gateway returned {status}"),
    }
}
