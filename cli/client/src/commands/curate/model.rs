//! The three ways to reach a model: an OpenAI-compatible endpoint, Anthropic's Messages API, and a program.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde_json::{Value, json};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_formats::model_api::{ApiError, ErrorKind};

use super::preset::Preset;
use super::program::{self, NotSent, RESPONSE_BYTES_MAX};
use crate::client::{self, block_on, variable_text};

const ATTEMPTS_MAX: u32 = 5;
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// A longer wait ends the round instead.
const PAUSE_MAX: Duration = Duration::from_secs(120);
const REPLY_TOKENS: u64 = 4_000;
/// The limit once a model has spent the default on thinking.
const REASONING_TOKENS: u64 = 25_000;
const TIMEOUT_SECONDS: u64 = 300;
/// With the instructions, this reaches the shortest prefix that providers cache.
const CACHED_BYTES_MIN: usize = 2_000;
const KEY_VARIABLE: &str = "WAGGLE_MODEL_KEY";

#[derive(clap::Args)]
pub struct ModelArgs {
    /// Base URL of the model's API, such as `http://127.0.0.1:11434/v1`.
    #[arg(long, value_name = "URL", requires = "model")]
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
    /// Most tokens of one reply. Default: 4000, and 25000 for a model that needs them to think.
    #[arg(long, value_name = "TOKENS", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    max_reply_tokens: Option<u64>,
    /// The size of the model's context. Default: learned from the first request that does not fit.
    #[arg(long, value_name = "TOKENS", value_parser = clap::value_parser!(u64).range(1_024..=10_000_000))]
    context_tokens: Option<u64>,
    /// Longest wait for one reply.
    #[arg(long, value_name = "SECONDS", default_value_t = TIMEOUT_SECONDS, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    timeout_seconds: u64,
    /// Codex's `model_provider`, in place of the configured one.
    #[arg(skip)]
    provider: Option<String>,
}

impl ModelArgs {
    pub fn is_given(&self) -> bool {
        self.endpoint.is_some() || self.command.is_some() || self.preset.is_some()
    }

    pub(super) fn of_endpoint(
        endpoint: Option<String>,
        api: Api,
        model: Option<String>,
        model_key_file: Option<PathBuf>,
    ) -> Self {
        Self {
            endpoint,
            api,
            model,
            model_key_file,
            provider: None,
            command: None,
            preset: None,
            max_reply_tokens: None,
            context_tokens: None,
            timeout_seconds: TIMEOUT_SECONDS,
        }
    }

    /// For the background curator, which has no command line of its own.
    pub(super) fn of_conversation(conversation: &super::Conversation) -> Self {
        // Another provider may not have the client's default model.
        let is_elsewhere = conversation.provider.as_ref().is_some_and(|name| name != "openai");
        let timeout = variable_text("WAGGLE_CURATOR_TIMEOUT_SECONDS").and_then(|seconds| seconds.parse().ok());
        Self {
            endpoint: None,
            api: Api::default(),
            model: variable_text("WAGGLE_CURATOR_MODEL").or(conversation.model.clone().filter(|_| is_elsewhere)),
            provider: conversation.provider.clone(),
            model_key_file: None,
            command: None,
            preset: Some(conversation.preset),
            max_reply_tokens: None,
            context_tokens: None,
            timeout_seconds: timeout.unwrap_or(TIMEOUT_SECONDS).clamp(1, 3_600),
        }
    }
}

/// What a model is sent.
pub(super) struct Question {
    pub(super) instructions: String,
    pub(super) input: String,
    /// The start of `input` that every request for the repository has.
    pub(super) stable_bytes: usize,
}

impl Question {
    pub(super) fn tokens(&self) -> u64 {
        estimate(&self.instructions) + estimate(&self.input)
    }
}

#[derive(Clone, Copy, Default, PartialEq, clap::ValueEnum)]
pub(super) enum Api {
    #[default]
    Openai,
    Anthropic,
}

pub(super) struct Model<'a> {
    args: &'a ModelArgs,
    key: Option<String>,
    /// OpenAI's reasoning models refuse `max_tokens`, and Ollama knows no other name.
    limit_name: &'static str,
    /// Cleared if the server refuses `response_format`.
    asks_for_json: bool,
    reply_tokens: u64,
    /// The largest request that is expected to fit.
    pub(super) input_tokens_max: u64,
    /// The two limits for the next batch, while the present ones rest on one doubtful request.
    earlier_limits: Option<(u64, u64)>,
    /// The token count of the last prompt that seemed cut.
    cut_at: u64,
    /// The end of a long `Retry-After`.
    retry_at: Option<Instant>,
}

pub(super) struct Reply {
    pub(super) text: String,
    pub(super) is_truncated: bool,
    /// The server read only a part of the request.
    pub(super) is_prompt_cut: bool,
    pub(super) refusal: Option<String>,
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
            ensure!(
                is_http,
                "the model's endpoint must be a URL that starts with http:// or https://"
            );
        }
        let key = match &args.model_key_file {
            Some(path) => {
                let bytes = std::fs::read(path).with_context(|| format!("read {}", path.display()))?;
                Some(decode(&bytes, LineEndings::Keep)?)
            }
            None => variable_text(KEY_VARIABLE),
        };
        let mut model = Self {
            args,
            key: key.map(|key| key.trim().to_owned()).filter(|key| !key.is_empty()),
            limit_name: "max_tokens",
            asks_for_json: true,
            reply_tokens: args.max_reply_tokens.unwrap_or(REPLY_TOKENS),
            input_tokens_max: u64::MAX,
            retry_at: None,
            earlier_limits: None,
            cut_at: 0,
        };
        if let Some(context) = args.context_tokens {
            model.fit_context(context);
        }
        Ok(model)
    }

    /// Some servers count the limit of the reply against the context.
    fn fit_context(&mut self, context: u64) {
        self.reply_tokens = self.reply_tokens.min(context / 4);
        self.input_tokens_max = self.input_tokens_max.min(context - self.reply_tokens);
    }

    pub(super) fn begin_batch(&mut self) {
        if let Some(limits) = self.earlier_limits.take() {
            (self.input_tokens_max, self.reply_tokens) = limits;
        }
    }

    /// What is learned from here on holds for this batch only.
    fn doubt(&mut self) {
        self.earlier_limits
            .get_or_insert((self.input_tokens_max, self.reply_tokens));
    }

    /// A round count can be chance, but not the same one twice.
    pub(super) fn note_cut(&mut self, read: u64) -> u64 {
        if std::mem::replace(&mut self.cut_at, read) != read {
            self.doubt();
        }
        read
    }

    /// Learns from a request that did not fit.
    pub(super) fn shrink(&mut self, question: &Question, context: Option<u64>) {
        let expected = (self.input_tokens_max, self.reply_tokens);
        context.into_iter().for_each(|context| self.fit_context(context));
        if expected == (self.input_tokens_max, self.reply_tokens) {
            // This text may have unusually many tokens for its size.
            self.doubt();
            self.input_tokens_max = self.input_tokens_max.min(question.tokens() * 2 / 3);
        }
    }

    /// After a reply that was cut off: whether the default limit could be raised.
    pub(super) fn make_room_to_think(&mut self) -> bool {
        let may_grow = self.args.max_reply_tokens.is_none() && self.reply_tokens == REPLY_TOKENS;
        self.reply_tokens = if may_grow { REASONING_TOKENS } else { self.reply_tokens };
        may_grow
    }

    /// The most that a request can cost.
    pub(super) fn cost_max(&self, question: &Question) -> u64 {
        question.tokens() + self.reply_tokens
    }

    pub(super) fn ask(&mut self, question: &Question) -> Result<Reply> {
        let time_max = Duration::from_secs(self.args.timeout_seconds);
        let Question {
            instructions, input, ..
        } = question;
        let (text, body) = match (&self.args.command, self.args.preset) {
            (Some(script), _) => {
                let shell = crate::platform::shell(script).into();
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
                block_on(preset.ask(
                    self.args.model.as_deref(),
                    self.args.provider.as_deref(),
                    instructions,
                    input,
                    time_max,
                ))?,
                Value::Null,
            ),
            (None, None) => {
                let body = block_on(self.post(question, time_max))?;
                let content = body.get("content").unwrap_or(&body["choices"][0]["message"]["content"]);
                let blocks = content.as_array().into_iter().flatten().map(|block| &block["text"]);
                (blocks.chain([content]).filter_map(Value::as_str).collect(), body)
            }
        };
        let counted = |names: [&str; 2]| names.iter().find_map(|name| body["usage"][name].as_u64());
        // The Messages API counts these apart from `input_tokens`.
        let cached =
            ["cache_read_input_tokens", "cache_creation_input_tokens"].map(|name| body["usage"][name].as_u64());
        let read = counted(["prompt_tokens", "input_tokens"])
            .map(|uncached| cached.into_iter().flatten().fold(uncached, u64::saturating_add));
        let input_tokens = read.unwrap_or(question.tokens());
        // Gemini counts thinking only in the total.
        let rest = body["usage"]["total_tokens"]
            .as_u64()
            .unwrap_or(0)
            .saturating_sub(input_tokens);
        let stop = body["stop_reason"]
            .as_str()
            .or(body["choices"][0]["finish_reason"].as_str())
            .unwrap_or_default();
        let refusal = body["choices"][0]["message"]["refusal"]
            .as_str()
            .filter(|refusal| !refusal.is_empty());
        Ok(Reply {
            is_truncated: matches!(stop, "max_tokens" | "length"),
            is_prompt_cut: read.is_some_and(|read| is_cut(read.min(u32::MAX.into()), question.tokens())),
            refusal: refusal
                .or(matches!(stop, "refusal" | "content_filter").then_some(stop))
                .map(str::to_owned),
            input_tokens,
            output_tokens: counted(["completion_tokens", "output_tokens"])
                .unwrap_or(estimate(&text))
                .max(rest),
            text,
        })
    }

    fn request(&self, question: &Question) -> Result<reqwest::RequestBuilder> {
        let mut url = reqwest::Url::parse(self.args.endpoint.as_deref().unwrap_or_default())?;
        let http = client::http_for_third_party(url.as_str())?;
        let base = url
            .path()
            .trim_end_matches('/')
            .trim_end_matches("/chat/completions")
            .to_owned();
        let Question {
            instructions,
            input,
            stable_bytes,
        } = question;
        let (model, mut question) = (&self.args.model, json!({"role": "user", "content": input}));
        let mut body = json!({"model": model, self.limit_name: self.reply_tokens});
        let request = if self.args.api == Api::Anthropic {
            // This API caches only up to a mark.
            if let Some((stable, rest)) = input
                .split_at_checked(*stable_bytes)
                .filter(|_| *stable_bytes >= CACHED_BYTES_MIN)
            {
                question["content"] = json!([
                    {"type": "text", "text": stable, "cache_control": {"type": "ephemeral"}},
                    {"type": "text", "text": rest},
                ]);
            }
            (body["system"], body["messages"]) = (json!(instructions), json!([question]));
            url.set_path(&format!("{}/v1/messages", base.trim_end_matches("/v1")));
            let request = http.post(url);
            let request = request.header("anthropic-version", "2023-06-01");
            self.key
                .iter()
                .fold(request, |request, key| request.header("x-api-key", key))
        } else {
            body["messages"] = json!([{"role": "system", "content": instructions}, question]);
            if self.asks_for_json {
                body["response_format"] = json!({"type": "json_object"});
            }
            url.set_path(&format!("{base}/chat/completions"));
            let azure_key = self
                .key
                .as_ref()
                .filter(|_| url.query_pairs().any(|(name, _)| name == "api-version"));
            let request = azure_key
                .into_iter()
                .fold(http.post(url), |request, key| request.header("api-key", key));
            self.key.iter().fold(request, reqwest::RequestBuilder::bearer_auth)
        };
        Ok(request.json(&body))
    }

    /// Retries after 429, 5xx and a refused connection. A timeout is not retried, because the request may have been charged.
    async fn post(&mut self, question: &Question, time_max: Duration) -> Result<Value> {
        if let Some(left) = self.retry_at.and_then(|at| at.checked_duration_since(Instant::now())) {
            bail!(NotSent(format!(
                "the model's endpoint asked to wait another {} s",
                left.as_secs()
            )));
        }
        let mut attempt = 0;
        loop {
            let mut pause = PAUSE_MIN * 2_u32.pow(attempt);
            attempt += 1;
            let error = match self.request(question)?.timeout(time_max).send().await {
                Ok(response) => {
                    let (status, wait) = (response.status(), response.headers().get("retry-after").cloned());
                    let body = read_body(response).await?;
                    if status.is_success() {
                        return serde_json::from_str(&body).context("the model's endpoint did not answer with JSON");
                    }
                    let error = ApiError::new(status.as_u16(), &body, self.key.as_deref())
                        .with_retry_after(wait.as_ref().and_then(|wait| wait.to_str().ok()), System::new().wall());
                    pause = match error.kind {
                        ErrorKind::Outage | ErrorKind::RateLimit => error.retry_after.unwrap_or(pause),
                        ErrorKind::Refused | ErrorKind::Misconfigured if self.adapt_to(&body) => Duration::ZERO,
                        ErrorKind::TooLong
                            if error.context_tokens.is_none()
                                && body.contains(self.limit_name)
                                && self.reply_tokens >= 2_000 =>
                        {
                            self.reply_tokens /= 2;
                            Duration::ZERO
                        }
                        _ => bail!(error),
                    };
                    self.retry_at = error.retry_after.map(|wait| Instant::now() + wait);
                    anyhow!(error)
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
            if attempt == ATTEMPTS_MAX || pause > PAUSE_MAX {
                return Err(error);
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Drops or renames the parameter that an error names. Returns whether that changed the request.
    fn adapt_to(&mut self, error: &str) -> bool {
        let before = (self.limit_name, self.asks_for_json);
        if error.contains("max_completion_tokens") {
            self.limit_name = "max_completion_tokens";
        }
        self.asks_for_json &= !["response_format", "json_object", "json mode"]
            .iter()
            .any(|name| error.to_lowercase().contains(name));
        before != (self.limit_name, self.asks_for_json)
    }
}

/// Ollama cuts a prompt to its context, or to half of it, and only the count of tokens shows that.
fn is_cut(read: u64, estimated: u64) -> bool {
    let is_round = (read + 2) % 1_024 <= 4 || read.is_multiple_of(1_000);
    read >= 2_000 && (estimated * 2 > read * 5 || (is_round && estimated * 2 > read))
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
