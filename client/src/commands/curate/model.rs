//! The three ways to reach a model: an OpenAI-compatible endpoint, Anthropic's Messages API, and a program.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::{Value, json};
use waggle_domain::base::encoding::{LineEndings, decode};

use super::preset::Preset;
use super::program::{self, NotSent, RESPONSE_BYTES_MAX};
use crate::client::{self, block_on, variable_text};

const ATTEMPTS_MAX: u32 = 5;
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(60);
const ERROR_CHARS_MAX: usize = 300;
const REPLY_TOKENS: u64 = 4_000;
const TIMEOUT_SECONDS: u64 = 300;
const KEY_VARIABLE: &str = "WAGGLE_MODEL_KEY";

#[derive(clap::Args)]
pub(super) struct ModelArgs {
    /// Base URL of the model's API, such as `http://127.0.0.1:11434/v1`.
    #[arg(long, value_name = "URL", required_unless_present_any = ["command", "preset"], requires = "model")]
    endpoint: Option<String>,
    /// The protocol of --endpoint.
    #[arg(long, value_enum, default_value_t)]
    api: Api,
    /// The model's name at --endpoint, or for --preset.
    #[arg(long, value_name = "NAME")]
    model: Option<String>,
    /// File that contains the key for --endpoint. Default: WAGGLE_MODEL_KEY, or none.
    #[arg(long, value_name = "FILE")]
    model_key_file: Option<PathBuf>,
    /// Instead of --endpoint, a shell command that reads the request and prints the reply. It runs in an empty directory.
    #[arg(long, conflicts_with_all = ["endpoint", "model", "model_key_file"])]
    command: Option<String>,
    /// Instead of --endpoint, run this coding client under your own login, without tools, hooks or a saved log.
    #[arg(long, value_enum, value_name = "CLIENT", conflicts_with_all = ["endpoint", "command", "model_key_file"])]
    preset: Option<Preset>,
    /// Most tokens of one reply.
    #[arg(long, value_name = "TOKENS", default_value_t = REPLY_TOKENS, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    max_reply_tokens: u64,
    /// Longest wait for one reply.
    #[arg(long, value_name = "SECONDS", default_value_t = TIMEOUT_SECONDS, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    timeout_seconds: u64,
}

impl ModelArgs {
    /// For the background curator, which has no command line of its own.
    pub(super) fn of_preset(preset: Preset) -> Self {
        let timeout = variable_text("WAGGLE_CURATOR_TIMEOUT_SECONDS").and_then(|seconds| seconds.parse().ok());
        Self {
            endpoint: None,
            api: Api::default(),
            model: variable_text("WAGGLE_CURATOR_MODEL"),
            model_key_file: None,
            command: None,
            preset: Some(preset),
            max_reply_tokens: REPLY_TOKENS,
            timeout_seconds: timeout.unwrap_or(TIMEOUT_SECONDS).clamp(1, 3_600),
        }
    }
}

/// What a model is sent.
pub(super) struct Question {
    pub(super) instructions: &'static str,
    pub(super) input: String,
}

impl Question {
    fn tokens(&self) -> u64 {
        estimate(self.instructions) + estimate(&self.input)
    }
}

#[derive(Clone, Copy, Default, PartialEq, clap::ValueEnum)]
enum Api {
    #[default]
    Openai,
    Anthropic,
}

pub(super) struct Model<'a> {
    args: &'a ModelArgs,
    key: Option<String>,
    /// OpenAI's reasoning models refuse `max_tokens`, and Ollama knows no other name.
    limit_name: &'static str,
}

pub(super) struct Reply {
    pub(super) text: String,
    pub(super) is_truncated: bool,
    /// As the server counted them, or else estimated.
    pub(super) input_tokens: u64,
    pub(super) output_tokens: u64,
}

fn estimate(text: &str) -> u64 {
    text.len().div_ceil(3) as u64
}

impl<'a> Model<'a> {
    pub(super) fn new(args: &'a ModelArgs) -> Result<Self> {
        if let Some(endpoint) = &args.endpoint {
            let is_http = reqwest::Url::parse(endpoint).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
            ensure!(is_http, "--endpoint must be a URL that starts with http:// or https://");
        }
        let key = match &args.model_key_file {
            Some(path) => {
                let bytes = std::fs::read(path).with_context(|| format!("read {}", path.display()))?;
                Some(decode(&bytes, LineEndings::Keep)?)
            }
            None => variable_text(KEY_VARIABLE),
        };
        Ok(Self {
            args,
            key: key.map(|key| key.trim().to_owned()).filter(|key| !key.is_empty()),
            limit_name: "max_tokens",
        })
    }

    /// The most that a request can cost.
    pub(super) fn cost_max(&self, question: &Question) -> u64 {
        question.tokens() + self.args.max_reply_tokens
    }

    pub(super) fn ask(&mut self, question: &Question) -> Result<Reply> {
        let time_max = Duration::from_secs(self.args.timeout_seconds);
        let Question { instructions, input } = question;
        let (text, body) = match (&self.args.command, self.args.preset) {
            (Some(script), _) => {
                let mut shell = tokio::process::Command::new("sh");
                shell.args(["-c", script]);
                (
                    block_on(program::run(
                        "--command",
                        shell,
                        format!("{instructions}\n{input}\n"),
                        time_max,
                    ))?,
                    Value::Null,
                )
            }
            (None, Some(preset)) => (
                block_on(preset.ask(self.args.model.as_deref(), instructions, input, time_max))?,
                Value::Null,
            ),
            (None, None) => {
                let body = block_on(self.post(question, time_max))?;
                let blocks = body["content"].as_array().into_iter().flatten();
                let texts = blocks
                    .map(|block| &block["text"])
                    .chain([&body["choices"][0]["message"]["content"]]);
                (texts.filter_map(Value::as_str).collect(), body)
            }
        };
        let counted = |names: [&str; 2]| names.iter().find_map(|name| body["usage"][name].as_u64());
        // The Messages API counts these apart from `input_tokens`.
        let cached =
            ["cache_read_input_tokens", "cache_creation_input_tokens"].map(|name| body["usage"][name].as_u64());
        Ok(Reply {
            is_truncated: body["stop_reason"] == "max_tokens" || body["choices"][0]["finish_reason"] == "length",
            input_tokens: counted(["prompt_tokens", "input_tokens"])
                .map(|uncached| cached.into_iter().flatten().fold(uncached, u64::saturating_add))
                .unwrap_or(question.tokens()),
            output_tokens: counted(["completion_tokens", "output_tokens"]).unwrap_or(estimate(&text)),
            text,
        })
    }

    fn request(&self, question: &Question) -> Result<reqwest::RequestBuilder> {
        let base = self.args.endpoint.as_deref().unwrap_or_default().trim_end_matches('/');
        let http = client::http_for_third_party(base)?;
        let Question { instructions, input } = question;
        let (model, question) = (&self.args.model, json!({"role": "user", "content": input}));
        let mut body = json!({"model": model, self.limit_name: self.args.max_reply_tokens});
        let request = if self.args.api == Api::Anthropic {
            (body["system"], body["messages"]) = (json!(instructions), json!([question]));
            let request = http.post(format!("{}/v1/messages", base.trim_end_matches("/v1")));
            let request = request.header("anthropic-version", "2023-06-01");
            self.key
                .iter()
                .fold(request, |request, key| request.header("x-api-key", key))
        } else {
            body["messages"] = json!([{"role": "system", "content": instructions}, question]);
            let request = http.post(format!("{base}/chat/completions"));
            self.key.iter().fold(request, reqwest::RequestBuilder::bearer_auth)
        };
        Ok(request.json(&body))
    }

    /// Retries after 429, 5xx and a refused connection. A timeout is not retried, because the request may have been charged.
    async fn post(&mut self, question: &Question, time_max: Duration) -> Result<Value> {
        let mut attempt = 0;
        loop {
            let mut pause = PAUSE_MIN * 2_u32.pow(attempt);
            attempt += 1;
            let error = match self.request(question)?.timeout(time_max).send().await {
                Ok(response) => {
                    let (status, asked) = (response.status(), response.headers().get("retry-after"));
                    let asked = asked.and_then(|seconds| seconds.to_str().ok()?.trim().parse().ok());
                    pause = asked.map_or(pause, Duration::from_secs);
                    let body = read_body(response).await?;
                    if status.is_success() {
                        return serde_json::from_str(&body).context("the model's endpoint did not answer with JSON");
                    }
                    let shown = self
                        .key
                        .iter()
                        .fold(body.clone(), |body, key| body.replace(key, "[key]"));
                    let error = anyhow!(NotSent(format!(
                        "the model's endpoint answered {status}: {}",
                        shortened(&shown)
                    )));
                    if status.as_u16() == 400
                        && body.contains("max_completion_tokens")
                        && self.limit_name == "max_tokens"
                    {
                        (self.limit_name, pause) = ("max_completion_tokens", Duration::ZERO);
                    } else if status.as_u16() != 429 && !status.is_server_error() {
                        return Err(error);
                    }
                    error
                }
                Err(error) => {
                    let may_retry = error.is_connect();
                    let error = anyhow!(error.without_url()).context("reach the model's endpoint");
                    if !may_retry {
                        return Err(error);
                    }
                    NotSent(format!("{error:#}")).into()
                }
            };
            if attempt == ATTEMPTS_MAX {
                return Err(error);
            }
            tokio::time::sleep(pause.min(PAUSE_MAX)).await;
        }
    }
}

fn shortened(text: &str) -> String {
    text.trim().chars().take(ERROR_CHARS_MAX).collect()
}

async fn read_body(mut response: reqwest::Response) -> Result<String> {
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(reqwest::Error::without_url)? {
        bytes.extend_from_slice(&chunk);
        ensure!(
            bytes.len() <= RESPONSE_BYTES_MAX,
            "the reply has more than {RESPONSE_BYTES_MAX} bytes"
        );
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
