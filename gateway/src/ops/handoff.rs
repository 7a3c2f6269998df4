mod hooked;

use std::time::Duration;

use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::ALL;
use waggle_formats::redaction::{MASKED, PRIVATE_TEXT_REMOVED};

use super::end_user::confine;
use super::operation::ProjectUse;
use super::placement::place;
use super::prelude::*;
use crate::body;
use crate::transfer::import::blocking;
use waggle_formats::handoff::{Malformed, Transcript, read_document};

/// The node stops this much before the call's deadline.
const MARGIN: Duration = Duration::from_secs(2);

/// Enough for the most messages, each with all of its fields.
const VALUES_MAX: usize = 8 * waggle_domain::state::handoff::MESSAGES_MAX;

const NO_SESSION: &str = "no session_id: messages are told apart in the session without a name, which all hand-offs \
                          without one share, and a block does not go on from an earlier hand-off; give a session_id";

#[derive(Deserialize, JsonSchema)]
pub(super) struct Handoff {
    dry_run: bool,
    tool_boundary_splits_blocks: bool,
    /// The messages are a coding client's episodes: extract only what a user plainly stated
    episodes: bool,
    /// For an import of a log, in which erased texts are masked: the position of the first message in its session
    first_position: Option<Int<0, { u32::MAX as usize }>>,
}

output! {
    /// The report of `waggle ingest-transcript-handoff`, without its files.
    pub(super) struct HandoffReport {
        scope: HandoffScope,
        #[serde(flatten)]
        readers: Readers,
        input_message_count: usize,
        transcript_records_written: u32,
        transcript_records_skipped: u32,
        logical_turns_processed: u32,
        unpaired_trailing_blocks: u32,
        assistant_blocks_skipped: u32,
        nodes_created: u32,
        nodes_reused: u32,
        conflicts: u32,
        dry_run: bool,
        export_skipped: bool,
        export_skipped_reason: &'static str,
        warnings: Vec<String>,
    }

    pub(super) struct HandoffScope {
        project: String,
        agent_id: String,
        session_id: String,
    }
}

impl Operation for Handoff {
    type Output = HandoffReport;
    const TITLE: &str = "Hand off a transcript";
    const DESCRIPTION: &str = "Store the transcript in the request body and extract memories from it once.";
    const EFFECT: Effect = Effect::IdempotentWrite;
    const PAYLOAD: Payload = Payload::Upload("application/json");

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut transcript = read_transcript(cx).await?;
        let Some(user) = &transcript.scope.user_id else {
            return self.store(cx, transcript).await;
        };
        let application = std::mem::take(&mut transcript.scope.project);
        let confined = Box::pin(confine(cx.app, cx.caller, user, &application, ProjectUse::Stores)).await?;
        Box::pin(self.store(&cx.for_caller(&confined), transcript)).await
    }
}

impl Handoff {
    async fn store(self, cx: &Context<'_>, transcript: Transcript) -> Outcome<Self> {
        let Transcript {
            mut scope,
            mut messages,
            ignored,
        } = transcript;
        if ignored.names_tenant() {
            return Err(crate::auth::tenant_given());
        }
        let is_for_team = name_key(&scope.project) == ALL;
        let placed = Box::pin(place(cx.app, cx.caller, ProjectUse::Stores, Some(scope.project))).await?;
        scope.project = if is_for_team {
            ALL.to_owned()
        } else {
            placed.unwrap_or_default()
        };
        if let Some(entered) = super::audience::restricted_entered(cx.app, cx.caller, &scope.project).await? {
            scope.project = entered;
        }
        let given = messages.len();
        if let Some(person) = cx.caller.person() {
            let sharing = cx.app.sharing.of(cx.app, &cx.caller.tenant).await?;
            messages.retain(|message| {
                !message
                    .timestamp
                    .is_some_and(|at| sharing.was_absent(person.as_str(), at))
            });
        }
        let while_absent = given - messages.len();
        let mut request = wire::HandoffRequest {
            context: None,
            scope: Some(wire::Scope {
                project: scope.project.clone(),
                agent_id: scope.agent_id.clone(),
                session_id: scope.session_id.clone(),
            }),
            messages: messages.into_iter().map(to_wire).collect(),
            first_position: self.first_position.as_ref().map_or(0, |position| position.0.into()),
            tool_boundary_splits_blocks: self.tool_boundary_splits_blocks,
            dry_run: self.dry_run,
            episodes: self.episodes,
            time_ms: 0,
            lists_new: false,
        };
        let judged = Box::pin(hooked::judge(cx, &mut request)).await?;
        // Messages are deduplicated by content, so each request has an id of its own and the time after its upload.
        let deadline = tokio::time::Instant::now() + cx.app.limits.call_time_default();
        let mut call = crate::route::Call::new(uuid::Uuid::now_v7().to_string(), 0, deadline, !self.dry_run);
        call.is_import = self.first_position.is_some();
        let attempt = |_: &wire::CallContext, left: Duration| wire::HandoffRequest {
            time_ms: left.saturating_sub(MARGIN).as_millis() as u64,
            ..request.clone()
        };
        let mut reply = cx.app.cluster.call_with(cx.caller, &call, attempt).await?;
        reply.messages_left += judged.left as u32;
        let mut warnings = ignored.warnings();
        warnings.extend(scope.session_id.is_empty().then(|| NO_SESSION.to_owned()));
        warnings.extend(judged.warnings);
        warnings.extend(node_warnings(&reply));
        warnings.extend(
            (while_absent > 0)
                .then(|| format!("{while_absent} messages were said while you were removed, and are not stored")),
        );
        if reply.is_elsewhere {
            scope.project = home(cx, request.scope.clone()).await?;
            let home = &scope.project;
            warnings.push(format!(
                "this conversation began in the project {home:?}, and all of it is stored there"
            ));
        }
        let report = HandoffReport {
            readers: Readers::of_project(&scope.project),
            scope: HandoffScope {
                project: scope.project,
                agent_id: scope.agent_id,
                session_id: scope.session_id,
            },
            input_message_count: given,
            transcript_records_written: reply.records_written,
            transcript_records_skipped: reply.records_skipped + while_absent as u32,
            logical_turns_processed: reply.logical_turns,
            unpaired_trailing_blocks: reply.unpaired_trailing_blocks,
            assistant_blocks_skipped: reply.assistant_blocks_skipped,
            nodes_created: reply.memories_created,
            nodes_reused: reply.memories_reused,
            conflicts: reply.conflicts,
            dry_run: self.dry_run,
            export_skipped: true,
            export_skipped_reason: if request.messages.is_empty() {
                "no_messages"
            } else {
                "no_files_over_rest"
            },
            warnings,
        };
        if reply.messages_left == 0 && reply.logical_turns_left == 0 {
            return Ok(report.into());
        }
        let what = format!(
            "the call timed out: {} messages are still to be stored and {} logical turns to be extracted from; nothing is \
             lost: send the same transcript again to resume",
            reply.messages_left, reply.logical_turns_left
        );
        Err(Fault::unavailable(what, Duration::from_secs(1)).with_details(&report))
    }
}

/// The project that has a conversation.
async fn home(cx: &Context<'_>, home_of: Option<wire::Scope>) -> Result<String, Fault> {
    let request = wire::ListScopesRequest {
        home_of,
        ..Default::default()
    };
    let deadline = tokio::time::Instant::now() + cx.app.limits.call_time_default();
    let call = crate::route::Call::new(uuid::Uuid::now_v7().to_string(), 0, deadline, false);
    let found = Box::pin(cx.app.cluster.call(cx.caller, &call, request)).await?;
    Ok(found
        .projects
        .into_iter()
        .next()
        .map(|project| project.name)
        .unwrap_or_default())
}

pub(super) fn to_wire(message: waggle_formats::handoff::Message) -> wire::HandoffMessage {
    wire::HandoffMessage {
        role: message.role.number().into(),
        text: message.content,
        timestamp: message.timestamp.map(|at| at.0),
        utc_offset_minutes: message.utc_offset_minutes,
        message_id: message.message_id,
        is_left_out: false,
    }
}

async fn read_transcript(cx: &Context<'_>) -> Result<Transcript, Fault> {
    let (request, now) = (cx.take_body(), cx.now);
    let bytes = body::read(&request.headers, request.body, HANDOFF_BYTES_MAX).await?;
    blocking(move || {
        read_document(body::text_within(&bytes, VALUES_MAX)?, now).map_err(|malformed| match malformed {
            Malformed::Json { line, column, why } => Fault::new(
                "malformed_request",
                format!("the body is not a transcript: {why} (line {line}, column {column})"),
            ),
            Malformed::Content(problem) => Fault::validation(&problem.place(), problem.to_string()),
        })
    })
    .await
}

fn node_warnings(reply: &wire::HandoffReply) -> Vec<String> {
    let (over_limit, secrets) = (reply.over_limit, reply.redactions);
    let all = [
        (
            over_limit,
            format!(
                "extraction_limit: {over_limit} logical turns hold more statements than are extracted from one; their text is stored"
            ),
        ),
        (
            secrets,
            format!("{secrets} secrets were omitted from what was extracted"),
        ),
        (reply.masked, MASKED.to_owned()),
        (reply.with_private_text, PRIVATE_TEXT_REMOVED.to_owned()),
        (
            reply.records_erased,
            "messages that were cleared here stay cleared; they count as skipped".to_owned(),
        ),
    ];
    all.into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(_, warning)| warning)
        .collect()
}
