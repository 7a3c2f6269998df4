//! Single turns: storing them without extraction, listing, counting, sweeping and deleting them.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use waggle_domain::base::kind::Role;
use waggle_domain::cluster::meta::KeyScopes;
use wire::transcripts_request as request;
use wire::transcripts_request::Action;

use super::prelude::*;
use crate::arguments::times;
use crate::hooks::pre_store_message;

const BATCH_TURNS_MAX: usize = 1_000;
const LINKS_MAX: usize = 256;
/// Capabilities are still reported while the tenant's shard is unavailable.
const CAPABILITIES_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct GivenLink {
    memory_id: Id,
    span_start: Option<u32>,
    span_end: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct GivenTurn {
    text: String,
    role: Option<String>,
    observed_at: Option<String>,
    links: Option<List<GivenLink, LINKS_MAX>>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PutTranscript {
    /// What was said
    text: Option<Text<MESSAGE_BYTES_MAX>>,
    /// Instead of text: one zstd frame with a checksum, in base64
    text_zstd: Option<Text<BODY_BYTES_MAX>>,
    /// user (default), assistant, system or tool
    role: Option<String>,
    /// When it was said
    observed_at: Option<String>,
    /// Memories that rest on it
    links: Option<List<GivenLink, LINKS_MAX>>,
    #[serde(flatten)]
    scope: Scope,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PutTranscripts {
    turns: List<GivenTurn, BATCH_TURNS_MAX>,
    #[serde(flatten)]
    scope: Scope,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListTranscripts {
    /// NAME, PREFIX/* or *
    namespace: Name<SCOPE_PART_BYTES_MAX>,
    min_original_size: Option<u32>,
    archived: Option<bool>,
    linked: Option<bool>,
    limit: Int<1, 1_000, 100>,
    /// The next_after of the previous page
    after: Option<Id>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetTranscriptStats {}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SweepTranscripts {
    /// Count what is due instead
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct DeleteTranscript {
    transcript_id: Id,
    /// Keep its answer and the memories that were extracted from it
    alone: bool,
}

output! {
    pub(super) struct Transcript {
        transcript_id: String,
        namespace: String,
        project: String,
        agent_id: String,
        session_id: String,
        role: &'static str,
        turn_index: u32,
        created_at: String,
        archived_at: Option<String>,
        original_size: u64,
        compressed_size: u64,
        codec: String,
        memory_ids: Vec<String>,
    }

    pub(super) struct Transcripts {
        transcripts: Vec<Transcript>,
        next_after?: String,
    }

    pub(super) struct StoredTranscript {
        #[serde(flatten)]
        transcript: Transcript,
        #[serde(flatten)]
        readers: Readers,
    }

    pub(super) struct StoredTranscripts {
        #[serde(flatten)]
        readers: Readers,
        #[serde(flatten)]
        transcripts: Transcripts,
    }

    pub(super) struct TranscriptStats {
        namespaces: Vec<NamespaceTotals>,
        unindexed: u64,
        ageing: bool,
    }

    pub(super) struct NamespaceTotals {
        namespace: String,
        rows: u64,
        archived: u64,
        linked: u64,
        original_bytes: u64,
        compressed_bytes: u64,
    }

    pub(crate) struct SweepReport {
        archived: u64,
        pruned: u64,
        pruned_bytes: u64,
        compressed: u64,
        more: bool,
        ageing: bool,
    }

    pub(super) struct DeletedTranscript {
        transcript_id: String,
        deleted: bool,
        /// The turns and memories that went with it.
        also_deleted?: Vec<String>,
    }

    /// Counts are the tenant's; settings are those of `namespace`.
    pub(super) struct TranscriptCapabilities {
        enabled: bool,
        total_count: u64,
        archived_count: u64,
        total_original_bytes: u64,
        total_compressed_bytes: u64,
        ageing: bool,
        namespace: String,
        default_ttl_secs: u64,
        archive_grace_secs: u64,
        max_decompressed_bytes: u64,
        max_reflection_depth: u64,
        sweep_interval_secs: u64,
        policy_version: u64,
    }
}

impl From<wire::TranscriptInfo> for Transcript {
    fn from(info: wire::TranscriptInfo) -> Self {
        let scope = info.scope.unwrap_or_default();
        Self {
            transcript_id: id(&info.id),
            namespace: info.namespace,
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
            role: role(info.role),
            turn_index: info.turn_index,
            created_at: time(info.created_at),
            archived_at: info.archived_at.map(time),
            original_size: info.original_size,
            compressed_size: info.compressed_size,
            codec: info.codec,
            memory_ids: ids(&info.memory_ids),
        }
    }
}

impl From<wire::TranscriptsReply> for Transcripts {
    fn from(reply: wire::TranscriptsReply) -> Self {
        Self {
            next_after: id(&reply.next),
            transcripts: reply.transcripts.into_iter().map(Transcript::from).collect(),
        }
    }
}

impl From<wire::SweepReport> for SweepReport {
    fn from(report: wire::SweepReport) -> Self {
        Self {
            archived: report.archived,
            pruned: report.pruned,
            pruned_bytes: report.pruned_bytes,
            compressed: report.compressed,
            more: report.more,
            ageing: report.ageing,
        }
    }
}

pub(super) async fn manage(cx: &Context<'_>, action: Action) -> Result<wire::TranscriptsReply, Fault> {
    let action = Some(action);
    cx.send(wire::TranscriptsRequest { context: None, action }).await
}

/// `place` is the prefix of the turn's fields in an error.
fn new_turn(cx: &Context<'_>, place: &str, turn: GivenTurn) -> Result<request::NewTurn, Fault> {
    let invalid = |name: &str, why: String| Fault::validation(name, format!("field '{place}{name}' {why}"));
    let speaker = turn.role.as_deref().unwrap_or("user").parse::<Role>();
    let speaker = speaker.map_err(|_| invalid("role", "must be user, assistant, system or tool".to_owned()))?;
    let observed_at = turn.observed_at.map(|text| times::parse(&text, cx.now)).transpose();
    let observed_at = observed_at.map_err(|why| invalid("observed_at", format!("is a value which {why}")))?;
    let links = turn
        .links
        .into_iter()
        .flat_map(|links| links.0)
        .map(|link| request::Link {
            memory_id: link.memory_id.to_vec(),
            start: link.span_start,
            end: link.span_end,
        });
    Ok(request::NewTurn {
        role: speaker.number().into(),
        text: turn.text,
        observed_at: observed_at.map(|at| at.0),
        links: links.collect(),
    })
}

/// Runs the pre-store hooks on each turn first.
async fn store(cx: &Context<'_>, mut put: request::Put) -> Result<wire::TranscriptsReply, Fault> {
    let scope = put.scope.clone().unwrap_or_default();
    for turn in &mut put.turns {
        let role = u8::try_from(turn.role)
            .ok()
            .and_then(Role::from_number)
            .ok_or_else(Fault::internal)?;
        if Box::pin(pre_store_message(
            cx.app,
            cx.caller,
            &cx.call,
            (&scope, role),
            &mut turn.text,
        ))
        .await?
        {
            // The offsets referred to the old text.
            for link in &mut turn.links {
                (link.start, link.end) = (None, None);
            }
        }
    }
    manage(cx, Action::Put(put)).await
}

impl Operation for PutTranscript {
    type Output = StoredTranscript;
    const TITLE: &str = "Store a turn";
    const DESCRIPTION: &str = "Store one turn verbatim, with links to existing memories. Nothing is extracted from it.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let scope = self.scope.into_wire();
        let text = match (self.text, self.text_zstd) {
            (Some(text), None) => text.0,
            (None, Some(encoded)) => {
                let frame = STANDARD.decode(encoded.0);
                let frame = frame.map_err(|_| Fault::validation("text_zstd", "field 'text_zstd' is not base64"))?;
                let project = scope.project.clone();
                manage(cx, Action::Decode(request::Decode { project, frame }))
                    .await?
                    .text
            }
            _ => return Err(Fault::validation("text", "give exactly one of 'text' and 'text_zstd'")),
        };
        let turn = GivenTurn {
            text,
            role: self.role,
            observed_at: self.observed_at,
            links: self.links,
        };
        let put = request::Put {
            scope: Some(scope),
            turns: vec![new_turn(cx, "", turn)?],
        };
        let stored = store(cx, put).await?.transcripts.pop();
        let stored = stored.ok_or_else(|| Fault::new("not_found", "the turn was stored and has since been deleted"))?;
        let transcript = Transcript::from(stored);
        let readers = Readers::of_project(&transcript.project);
        Ok(Reply::from(StoredTranscript { transcript, readers }))
    }
}

impl Operation for PutTranscripts {
    type Output = StoredTranscripts;
    const TITLE: &str = "Store turns";
    const DESCRIPTION: &str = "Back-fill turns of one session with their links. One invalid turn refuses them all.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut turns = Vec::new();
        for (position, turn) in self.turns.0.into_iter().enumerate() {
            turns.push(new_turn(cx, &format!("turns[{position}]."), turn)?);
        }
        let scope = self.scope.into_wire();
        let (readers, scope) = (Readers::of_project(&scope.project), Some(scope));
        let transcripts = store(cx, request::Put { scope, turns }).await?.into();
        Ok(Reply::from(StoredTranscripts { readers, transcripts }))
    }
}

impl Operation for ListTranscripts {
    type Output = Transcripts;
    const TITLE: &str = "List turns with their sizes";
    const DESCRIPTION: &str = "In id order, without text. A short or empty page may still have a next_after.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let filter = request::List {
            namespace: self.namespace.0,
            min_original_size: self.min_original_size.unwrap_or(0).into(),
            archived: self.archived,
            linked: self.linked,
            after: self.after.map(Id::to_vec).unwrap_or_default(),
            limit: self.limit.0,
        };
        Ok(Reply::from(Transcripts::from(manage(cx, Action::List(filter)).await?)))
    }
}

async fn read_stats(cx: &Context<'_>) -> Result<wire::TranscriptStats, Fault> {
    let reply = manage(cx, Action::Stats(request::Stats::default())).await?;
    Ok(reply.stats.unwrap_or_default())
}

impl Operation for GetTranscriptStats {
    type Output = TranscriptStats;
    const TITLE: &str = "Transcript statistics";
    const DESCRIPTION: &str = "Counts and sizes of turns by namespace.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let stats = read_stats(cx).await?;
        let namespaces = stats.namespaces.into_iter().map(|totals| NamespaceTotals {
            namespace: totals.namespace,
            rows: totals.rows,
            archived: totals.archived,
            linked: totals.linked,
            original_bytes: totals.original_bytes,
            compressed_bytes: totals.compressed_bytes,
        });
        Ok(Reply::from(TranscriptStats {
            namespaces: namespaces.collect(),
            unindexed: stats.unindexed,
            ageing: stats.ageing,
        }))
    }
}

impl Operation for SweepTranscripts {
    type Output = SweepReport;
    const TITLE: &str = "Sweep transcripts";
    const DESCRIPTION: &str = "Prune, archive and compress what the policy makes due. Repeat while `more` is true.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let reply = manage(cx, Action::Sweep(request::Sweep { dry_run: self.dry_run })).await?;
        Ok(Reply::from(SweepReport::from(reply.sweep.unwrap_or_default())))
    }
}

impl Operation for DeleteTranscript {
    type Output = DeletedTranscript;
    const TITLE: &str = "Delete a turn";
    const DESCRIPTION: &str =
        "Delete a turn with what came only from it: its answer, and the memories extracted from both.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let delete = request::Delete {
            transcript_id: self.transcript_id.to_vec(),
            alone: self.alone,
        };
        let transcript_id = id(&delete.transcript_id);
        let reply = manage(cx, Action::Delete(delete)).await?;
        if reply.transcripts.is_empty() {
            return Err(Fault::new("not_found", format!("no transcript '{transcript_id}'")));
        }
        Ok(Reply::from(DeletedTranscript {
            transcript_id,
            deleted: true,
            also_deleted: ids(&reply.also_deleted),
        }))
    }
}

/// The `transcripts` block of memory_capabilities, for a key that may read.
pub(super) async fn capabilities(cx: &Context<'_>) -> Option<TranscriptCapabilities> {
    if !cx.caller.scopes.contains(KeyScopes::GRAPH_READ) {
        return None;
    }
    let stats = tokio::time::timeout(CAPABILITIES_TIMEOUT, read_stats(cx))
        .await
        .ok()?
        .ok()?;
    let all = || stats.namespaces.iter();
    Some(TranscriptCapabilities {
        enabled: cx.caller.scopes.contains(KeyScopes::GRAPH_WRITE),
        total_count: stats.unindexed + all().map(|totals| totals.rows).sum::<u64>(),
        archived_count: all().map(|totals| totals.archived).sum(),
        total_original_bytes: all().map(|totals| totals.original_bytes).sum(),
        total_compressed_bytes: all().map(|totals| totals.compressed_bytes).sum(),
        ageing: stats.ageing,
        namespace: stats.namespace.clone(),
        default_ttl_secs: stats.default_ttl_secs,
        archive_grace_secs: stats.archive_grace_secs,
        max_decompressed_bytes: stats.max_decompressed_bytes,
        max_reflection_depth: stats.max_reflection_depth,
        sweep_interval_secs: stats.sweep_interval_secs,
        policy_version: stats.policy_version,
    })
}
