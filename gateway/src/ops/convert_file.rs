use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use waggle_formats::foreign::{Conversation, Format, MessageIds, counted_role};

use super::prelude::*;
use crate::transfer::convert::{Options, convert};
use crate::transfer::import::blocking;
use waggle_formats::handoff::Message;

/// In base64, because a header holds only ASCII.
const PASSPHRASE_HEADER: &str = "x-waggle-passphrase";

#[derive(Deserialize, JsonSchema)]
pub(super) struct ConvertFile {
    /// The file's name, which names a note and a session of Cursor
    name: Name<SCOPE_PART_BYTES_MAX>,
    /// Replaces the file's own. Required for a coding client's log
    project: Name<SCOPE_PART_BYTES_MAX>,
    /// Convert a coding client's log to episodes
    episodes: bool,
}

output! {
    /// Without `file` and `conversations`, the import route reads the original.
    pub(super) struct Converted {
        /// The conversations are episodes; pass that on to the hand-off.
        episodes?: bool,
        /// What was detected, as in the report of `waggle import`.
        format?: Option<&'static str>,
        /// In base64, for the import route.
        file?: Option<String>,
        /// Each user of a mem0 export has got a project below `project`, so import the file without one.
        has_users?: bool,
        /// That route's `format`.
        file_format?: Option<&'static str>,
        /// Each is the body of a hand-off.
        conversations?: Option<Vec<ConvertedConversation>>,
        skipped: Vec<SkippedRecord>,
        skipped_count: u64,
    }

    pub(super) struct ConvertedConversation {
        project: String,
        agent_id: String,
        session_id: String,
        messages: Vec<ConvertedMessage>,
    }

    pub(super) struct ConvertedMessage {
        role: &'static str,
        content: String,
        timestamp?: String,
        message_id?: String,
    }

    #[derive(Deserialize)]
    pub(super) struct SkippedRecord {
        place: String,
        reason: String,
    }
}

impl Operation for ConvertFile {
    type Output = Converted;
    const TITLE: &str = "Convert a file";
    const DESCRIPTION: &str = "Convert another product's file in the request body for an import or a hand-off, storing nothing. \
                               An encrypted .abhi file needs its passphrase, in base64, in the header X-Waggle-Passphrase.";
    const EFFECT: Effect = Effect::IdempotentWrite;
    const PAYLOAD: Payload = Payload::Upload("application/octet-stream");

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (request, transfer, now) = (cx.take_body(), &cx.app.transfer, cx.now);
        let passphrase = request.headers.get(PASSPHRASE_HEADER).map(|value| {
            let text = STANDARD
                .decode(value)
                .ok()
                .and_then(|bytes| String::from_utf8(bytes).ok());
            text.ok_or_else(|| Fault::validation("passphrase", "the passphrase is not UTF-8 in base64"))
        });
        let (passphrase, uploads) = (passphrase.transpose()?, &transfer.uploads);
        let upload = uploads.until_dropped(uploads.receive(cx.caller, request.body, now).await?);
        let _permit = transfer.enter(cx.caller)?;
        let source = uploads.find(&upload.id, cx.caller, cx.app.clock.wall())?;
        let (stem, ending) = self.name.0.rsplit_once('.').unwrap_or((&self.name.0, ""));
        let note = matches!(ending.to_lowercase().as_str(), "md" | "markdown").then(|| stem.to_owned());
        let options = Options {
            note,
            passphrase,
            project: self.project.0.trim().to_owned(),
            episodes: false,
        };
        let turn = std::sync::Arc::clone(&transfer.converting).lock_owned().await;
        let (mut conversion, held) =
            blocking(move || Ok((convert(&source, &options, now)?, (source, options, turn)))).await?;

        let is_log = conversion.format.is_some_and(Format::is_client_log);
        if is_log && self.project.0.trim().is_empty() {
            return Err(Fault::validation(
                "project",
                "a coding client's log belongs to one project; name it",
            ));
        }
        let is_unnamed = conversion.format == Some(Format::Cursor);
        let placed = |mut scope: Conversation| {
            if !self.project.0.trim().is_empty() {
                scope.project.clone_from(&self.project.0);
            }
            if is_unnamed {
                stem.clone_into(&mut scope.session_id);
            }
            scope
        };
        let mut imported_earlier = Vec::new();
        for (scope, messages) in conversion.conversations.iter().filter(|_| is_log) {
            let scope = placed(scope.clone());
            if has_ids_of_log(cx, &scope, messages).await? {
                imported_earlier.push(scope.session_id);
            }
        }
        let episodes = self.episodes && is_log && imported_earlier.is_empty();
        if episodes {
            drop(conversion);
            let (source, options, turn) = held;
            (conversion, _) =
                blocking(move || Ok((convert(&source, &Options { episodes, ..options }, now)?, turn))).await?;
        }
        let mut conversations = Vec::new();
        for (scope, messages) in conversion.conversations {
            let scope = placed(scope);
            let shares_ids = is_log && !scope.session_id.is_empty() && !imported_earlier.contains(&scope.session_id);
            conversations.push(conversation(scope, messages, shares_ids, episodes));
        }
        let mut report = json!({});
        conversion
            .skipped
            .iter()
            .for_each(|skipped| skipped.report(&mut report));
        Ok(Reply::from(Converted {
            episodes,
            format: conversion.format.map(Format::word),
            has_users: conversion.has_users,
            file_format: conversion.file.as_ref().map(|(format, _)| *format),
            file: conversion.file.map(|(_, bytes)| STANDARD.encode(bytes)),
            conversations: conversion
                .format
                .is_some_and(Format::is_conversation)
                .then_some(conversations),
            skipped_count: report["skipped_count"].as_u64().unwrap_or(0),
            skipped: serde_json::from_value(report["skipped"].take()).unwrap_or_default(),
        }))
    }
}

/// Whether an earlier release has imported the conversation, under the log's own IDs.
async fn has_ids_of_log(cx: &Context<'_>, scope: &Conversation, messages: &[Message]) -> Result<bool, Fault> {
    let request = wire::HandoffRequest {
        scope: Some(wire::Scope {
            project: scope.project.clone(),
            agent_id: scope.agent_id.clone(),
            session_id: scope.session_id.clone(),
        }),
        messages: messages.iter().take(1).cloned().map(super::handoff::to_wire).collect(),
        dry_run: true,
        time_ms: cx.app.limits.call_time_default().as_millis() as u64,
        ..Default::default()
    };
    let deadline = tokio::time::Instant::now() + cx.app.limits.call_time_default();
    let call = crate::route::Call::new(uuid::Uuid::now_v7().to_string(), 0, deadline, false);
    Ok(cx.app.cluster.call(cx.caller, &call, request).await?.records_skipped == 1)
}

fn conversation(
    scope: Conversation,
    messages: Vec<Message>,
    shares_ids: bool,
    episodes: bool,
) -> ConvertedConversation {
    let mut ids = MessageIds::default();
    let messages = messages.into_iter().filter_map(|message| {
        let (content, message_id) = if shares_ids {
            let role = if episodes {
                counted_role(message.role)
            } else {
                message.role
            };
            ids.as_recorded(role, message.content)?
        } else {
            (message.content, message.message_id)
        };
        Some(ConvertedMessage {
            role: message.role.word(),
            content,
            timestamp: message.timestamp.map(|at| at.to_string()).unwrap_or_default(),
            message_id,
        })
    });
    ConvertedConversation {
        project: scope.project,
        agent_id: scope.agent_id,
        session_id: scope.session_id,
        messages: messages.collect(),
    }
}
