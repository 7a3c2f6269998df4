use serde_json::{Value, json};

use super::operation::ToolSet;
use super::prelude::*;
use crate::error_codes::ERROR_CODES;

#[derive(Deserialize, JsonSchema)]
pub(super) struct MemoryCapabilities {
    /// Result schemas too
    include_schema: bool,
    /// The version of the response. There is one, whichever is asked for
    #[serde(rename = "accept")]
    #[schemars(extend("x-hidden" = true))]
    _accept: Option<Text<8>>,
    #[serde(rename = "token_budget")]
    #[schemars(extend("x-hidden" = true))]
    _token_budget: TokenBudget,
    #[serde(rename = "cursor")]
    #[schemars(extend("x-hidden" = true))]
    _cursor: Option<Cursor>,
}

output! {
    /// Pages after the first have only `tools`.
    pub(super) struct Capabilities {
        server?: Option<Server>,
        tenant_id?: String,
        author?: String,
        scopes?: Option<Vec<&'static str>>,
        paths?: Vec<&'static str>,
        /// Limits by name.
        limits?: Value,
        retrieval_modes?: Vec<&'static str>,
        error_codes?: Vec<&'static str>,
        transcripts?: Option<super::transcripts::TranscriptCapabilities>,
        tools: Vec<ToolCapability>,
    }

    pub(super) struct Server {
        name: &'static str,
        version: &'static str,
        commit: &'static str,
    }

    pub(super) struct ToolCapability {
        name: &'static str,
        scopes?: Vec<&'static str>,
        allowed: bool,
        result?: Option<Value>,
    }
}

impl Operation for MemoryCapabilities {
    type Output = Capabilities;
    const TITLE: &str = "Capabilities";
    const DESCRIPTION: &str = "What this server and key can do.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let transcripts = match cx.walk {
            Some(_) => None,
            None => super::transcripts::capabilities(cx).await,
        };
        let output = match cx.walk {
            Some(_) => Capabilities::default(),
            None => Capabilities {
                server: Some(Server {
                    name: "waggle",
                    version: env!("CARGO_PKG_VERSION"),
                    commit: waggle_config::release::commit(),
                }),
                tenant_id: cx.tenant().to_owned(),
                author: cx.principal(),
                scopes: Some(cx.caller.scopes.words()),
                paths: ToolSet::SERVED.map(ToolSet::path).to_vec(),
                limits: limits(&cx.app.limits),
                retrieval_modes: vec!["fusion", "graph", "replay"],
                error_codes: ERROR_CODES.iter().map(|(code, _)| *code).collect(),
                transcripts,
                tools: Vec::new(),
            },
        };
        let items = cx.registry.iter().filter(|entry| entry.is_tool).map(|tool| {
            let capability = ToolCapability {
                name: tool.name,
                scopes: tool.scopes().words(),
                allowed: cx.caller.is_allowed(tool),
                result: self
                    .include_schema
                    .then(|| outline::outline(tool.output, tool.is_paginated())),
            };
            Item::named(list!(Capabilities.tools), capability, tool.name)
        });
        Ok(Reply::with_items(output, cx.unseen(items)))
    }
}

fn limits(limits: &CallLimits) -> Value {
    json!({
        "request_body_bytes": limits.body_bytes_max(),
        "message_bytes": MESSAGE_BYTES_MAX,
        "content_bytes": CONTENT_BYTES_MAX,
        "label_bytes": LABEL_BYTES_MAX,
        "query_bytes": QUERY_BYTES_MAX,
        "resolution_note_bytes": NOTE_BYTES_MAX,
        "scope_field_bytes": SCOPE_PART_BYTES_MAX,
        "tag_bytes": TAG_BYTES_MAX,
        "metadata_bytes": METADATA_BYTES_MAX,
        "tags": TAGS_MAX,
        "max_nodes": NODES_MAX,
        "max_depth": DEPTH_MAX,
        "expand_depth": EXPAND_DEPTH_MAX,
        "token_budget_default": TOKEN_BUDGET_DEFAULT,
        "token_budget_max": TOKEN_BUDGET_MAX,
        "extracted_per_turn": EXTRACTED_PER_TURN_MAX,
        "reads_per_minute": limits.reads_per_minute(),
        "writes_per_minute": limits.writes_per_minute(),
        "concurrent_calls": limits.concurrent_calls_max(),
        "call_seconds": limits.call_time_default().as_secs(),
        "request_id_bytes": REQUEST_ID_BYTES_MAX,
        "request_id_hours": REQUEST_ID_KEPT.as_secs() / 3600,
        "cursor_minutes": CURSOR_AGE_MAX.as_secs() / 60,
    })
}
