//! The routes of `waggle curate`.

use waggle_domain::base::kind::{Kind, Relationship};
use waggle_domain::graph::attributes::{Category, Placement, Provenance};
use wire::curation_request as request;
use wire::curation_request::Action;

use super::prelude::*;

const OPERATIONS_MAX: usize = 64;
const SUPERSEDED_MAX: usize = 4;
const TEXT_BYTES_MAX: usize = 8_192;
const FILES_MAX: usize = 4;
const PATH_BYTES_MAX: usize = 512;
const CURSOR_BYTES_MAX: usize = 2_048;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListUncurated {
    /// Default: all
    project: Option<Text<SCOPE_PART_BYTES_MAX>>,
    /// Leave out sessions that were used since
    idle_seconds: Option<u32>,
    /// The next_after of the previous page
    after: OptionalText<CURSOR_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Conversation {
    project: OptionalText<SCOPE_PART_BYTES_MAX>,
    session_id: OptionalText<SCOPE_PART_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ReadUncurated {
    #[serde(flatten)]
    conversation: Conversation,
    /// Default: the first turn that is not curated
    from: Option<u32>,
    /// For a coding client's session, add its activity and the project page
    notes: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Curate {
    #[serde(flatten)]
    conversation: Conversation,
    /// As /api/curation/turns returned it
    from: u32,
    /// As /api/curation/turns returned it
    to: u32,
    /// As /api/curation/turns returned it. The call is refused if something was erased since
    erasures: Option<u64>,
    add: Option<List<Addition, OPERATIONS_MAX>>,
    links: Option<List<Link, OPERATIONS_MAX>>,
    /// Memories extracted from these turns, to be closed
    retire: Option<List<Id, OPERATIONS_MAX>>,
    /// Earlier notes that these turns bear out
    confirm: Option<List<CitedNote, OPERATIONS_MAX>>,
    /// Notes that leave the page and stay searchable
    demote: Option<List<Id, OPERATIONS_MAX>>,
    /// Earlier notes that these turns make untrue
    retire_notes: Option<List<CitedNote, OPERATIONS_MAX>>,
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Addition {
    content: Text<TEXT_BYTES_MAX>,
    kind: AddedKind,
    turn_index: u32,
    /// Verbatim from that turn
    quote: Text<TEXT_BYTES_MAX>,
    supersedes: Option<List<Id, SUPERSEDED_MAX>>,
    /// Edited files that it concerns
    files: Option<List<Text<PATH_BYTES_MAX>, FILES_MAX>>,
    /// Keep it off the project page
    demoted: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CitedNote {
    node_id: Id,
    turn_index: u32,
    /// Verbatim from that turn
    quote: Text<TEXT_BYTES_MAX>,
}

impl From<CitedNote> for request::Cited {
    fn from(cited: CitedNote) -> Self {
        Self {
            id: cited.node_id.to_vec(),
            turn_index: cited.turn_index,
            quote: cited.quote.0,
        }
    }
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum AddedKind {
    Decision,
    Rule,
    Preference,
    Fact,
    Todo,
    Trap,
    Entity,
}

/// Each end is a stored memory, or a position in `add`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Link {
    source_id: Option<Id>,
    source_position: Option<u32>,
    target_id: Option<Id>,
    target_position: Option<u32>,
    kind: LinkKind,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum LinkKind {
    Reason,
    Dependency,
    Entity,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct UndoCuration {
    project: OptionalText<SCOPE_PART_BYTES_MAX>,
    /// Default: all
    session_id: Option<Text<SCOPE_PART_BYTES_MAX>>,
    /// The next_after of the previous call
    after: OptionalText<CURSOR_BYTES_MAX>,
    dry_run: bool,
}

output! {
    pub(super) struct UncuratedSessions {
        sessions: Vec<UncuratedSession>,
        next_after?: String,
    }

    pub(super) struct UncuratedSession {
        project: String,
        session_id: String,
        from: u32,
        turn_count: u32,
        /// When the turn at `from` was said.
        observed_at: String,
    }

    pub(super) struct UncuratedTurns {
        from: u32,
        to: u32,
        /// Counts the tenant's erasures.
        erasures?: Option<u64>,
        /// The server's own curator will read these turns.
        left_to_server?: bool,
        /// The exchange before `from`.
        earlier: Vec<UncuratedTurn>,
        turns: Vec<UncuratedTurn>,
        memories: Vec<RelatedMemory>,
        /// Rules near these turns that no longer hold.
        retired?: Vec<RelatedMemory>,
        /// With `notes`, for episodes: the first so many memories are the project page.
        page_length?: Option<u32>,
        page_bytes_left?: u32,
    }

    pub(super) struct UncuratedTurn {
        turn_index: u32,
        role: &'static str,
        text: String,
        observed_at: String,
        /// The day in the speaker's time zone, if that is known, or else in UTC.
        local_date?: Option<String>,
        node_ids: Vec<String>,
    }

    pub(super) struct RelatedMemory {
        id: String,
        content: String,
        valid_from: String,
        valid_to?: Option<String>,
        /// `explicit`, `curated` or `extracted`.
        origin: &'static str,
        /// A person has pinned or edited it, so no curator replaces it.
        locked?: bool,
        /// Its heading on the project page.
        section: &'static str,
        evidence_count: u32,
    }

    pub(super) struct Curated {
        /// Another curator was faster, and nothing was written.
        already_curated: bool,
        node_ids: Vec<String>,
        conflict_count: u32,
        skipped: Vec<SkippedOperation>,
    }

    pub(super) struct SkippedOperation {
        /// The list of the request, such as `add`.
        list: String,
        position: u32,
        reason: String,
    }

    pub(super) struct CurationUndone {
        nodes_deleted: u32,
        sessions_reset: u32,
        next_after?: String,
    }
}

async fn send(cx: &Context<'_>, action: Action) -> Result<wire::CurationReply, Fault> {
    let action = Some(action);
    cx.send(wire::CurationRequest { context: None, action }).await
}

impl Conversation {
    fn into_wire(self) -> Option<wire::Scope> {
        Some(wire::Scope {
            project: self.project.0,
            session_id: self.session_id.0,
            ..wire::Scope::default()
        })
    }
}

impl Operation for ListUncurated {
    type Output = UncuratedSessions;
    const TITLE: &str = "List uncurated sessions";
    const DESCRIPTION: &str =
        "Sessions with turns that no curator has read. An empty page may still have a next_after.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let filter = request::Pending {
            project: self.project.map(|project| project.0),
            idle_seconds: self.idle_seconds.unwrap_or(0),
            after: self.after.0,
            ..Default::default()
        };
        let reply = match cx.app.curator.get().filter(|_| cx.caller.identity.is_server_curator) {
            Some(curator) => Box::pin(curator.pending(cx.app, cx.caller, filter)).await?,
            None => send(cx, Action::Pending(filter)).await?,
        };
        let sessions = reply.sessions.into_iter().map(|session| UncuratedSession {
            project: session.project,
            session_id: session.session_id,
            from: session.from,
            turn_count: session.turn_count,
            observed_at: time(session.observed_at),
        });
        Ok(Reply::from(UncuratedSessions {
            sessions: sessions.collect(),
            next_after: reply.next,
        }))
    }
}

impl Operation for ReadUncurated {
    type Output = UncuratedTurns;
    const TITLE: &str = "Read uncurated turns";
    const DESCRIPTION: &str =
        "The next turns of a session and the related memories of its project, with secrets masked.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (scope, from) = (self.conversation.into_wire(), self.from);
        let mut left_to_server = false;
        if let Some((curator, scope)) = cx.app.curator.get().zip(scope.as_ref()) {
            if !cx.caller.identity.is_server_curator {
                left_to_server = Box::pin(curator.relieves(cx.app, cx.caller, scope)).await;
            } else if !Box::pin(curator.takes(cx.app, cx.caller, scope)).await {
                return Ok(Reply::from(UncuratedTurns::default()));
            }
        }
        let reply = send(
            cx,
            Action::Read(request::Read {
                scope,
                from,
                notes: self.notes,
            }),
        )
        .await?;
        let turn = |turn: wire::curation_reply::Turn| UncuratedTurn {
            turn_index: turn.turn_index,
            role: role(turn.role),
            text: turn.text,
            observed_at: time(turn.observed_at),
            local_date: turn.local_time.map(date),
            node_ids: ids(&turn.memory_ids),
        };
        let memory = |memory: wire::Memory| RelatedMemory {
            id: id(&memory.id),
            section: super::page::section(&memory),
            evidence_count: memory.evidence_count,
            origin: super::page::origin(&memory),
            locked: is_locked(&memory),
            content: memory.content,
            valid_from: time(memory.valid_from),
            valid_to: memory.valid_to.map(time),
        };
        Ok(Reply::from(UncuratedTurns {
            from: reply.from,
            to: reply.to,
            erasures: reply.erasures,
            left_to_server,
            page_length: reply.page_length,
            page_bytes_left: reply.page_bytes_left,
            earlier: reply.earlier.into_iter().map(turn).collect(),
            turns: reply.turns.into_iter().map(turn).collect(),
            memories: reply.memories.into_iter().map(memory).collect(),
            retired: reply.retired.into_iter().map(memory).collect(),
        }))
    }
}

fn is_locked(memory: &wire::Memory) -> bool {
    let attributes = attributes(memory);
    let is_edited_note = attributes.has(Provenance::Curated) && super::page::origin(memory) == "explicit";
    attributes.placement() == Placement::Pinned || is_edited_note
}

impl From<Addition> for request::Add {
    fn from(add: Addition) -> Self {
        let (kind, tag) = match add.kind {
            AddedKind::Decision => (Kind::Decision, ""),
            AddedKind::Rule => (Kind::Concept, Category::Rule.tag()),
            AddedKind::Preference => (Kind::Preference, ""),
            AddedKind::Fact => (Kind::Fact, ""),
            AddedKind::Todo => (Kind::Note, Category::Todo.tag()),
            AddedKind::Trap => (Kind::Fact, Category::Trap.tag()),
            AddedKind::Entity => (Kind::Entity, ""),
        };
        Self {
            content: add.content.0,
            kind: kind.number().into(),
            tag: tag.to_owned(),
            turn_index: add.turn_index,
            quote: add.quote.0,
            files: items(add.files).map(|path| path.0).collect(),
            demoted: add.demoted.unwrap_or(false),
            supersedes: items(add.supersedes).map(Id::to_vec).collect(),
        }
    }
}

impl From<Link> for request::Link {
    fn from(link: Link) -> Self {
        let end = |id: Option<Id>, position: Option<u32>| {
            (id.is_some() != position.is_some()).then(|| request::End {
                id: id.map(Id::to_vec).unwrap_or_default(),
                position: position.unwrap_or(0),
            })
        };
        let relationship = match link.kind {
            LinkKind::Reason | LinkKind::Dependency => Relationship::DependsOn,
            LinkKind::Entity => Relationship::RelatesTo,
        };
        Self {
            source: end(link.source_id, link.source_position),
            target: end(link.target_id, link.target_position),
            relationship: relationship.number().into(),
        }
    }
}

fn items<T, const MAX: usize>(list: Option<List<T, MAX>>) -> impl Iterator<Item = T> {
    list.into_iter().flat_map(|list| list.0)
}

impl Operation for Curate {
    type Output = Curated;
    const TITLE: &str = "Curate turns";
    const DESCRIPTION: &str = "Apply a model's operations on a run of turns, once. An invalid operation is skipped.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let apply = request::Apply {
            scope: self.conversation.into_wire(),
            from: self.from,
            to: self.to,
            erasures: self.erasures,
            add: items(self.add).map(Into::into).collect(),
            links: items(self.links).map(Into::into).collect(),
            confirm: items(self.confirm).map(Into::into).collect(),
            demote: items(self.demote).map(Id::to_vec).collect(),
            retire_notes: items(self.retire_notes).map(Into::into).collect(),
            retire: items(self.retire).map(Id::to_vec).collect(),
            dry_run: self.dry_run,
        };
        let reply = send(cx, Action::Apply(apply)).await?;
        let skipped = reply.skipped.into_iter().map(|skipped| SkippedOperation {
            list: skipped.list,
            position: skipped.position,
            reason: skipped.reason,
        });
        Ok(Reply::from(Curated {
            already_curated: reply.already_curated,
            node_ids: ids(&reply.created),
            conflict_count: reply.conflicts,
            skipped: skipped.collect(),
        }))
    }
}

impl Operation for UndoCuration {
    type Output = CurationUndone;
    const TITLE: &str = "Undo curation";
    const DESCRIPTION: &str =
        "Delete a project's curated memories and reopen what they closed. Repeat while there is a next_after.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let undo = request::Undo {
            project: self.project.0,
            session_id: self.session_id.map(|session| session.0),
            after: self.after.0,
            dry_run: self.dry_run,
        };
        let reply = send(cx, Action::Undo(undo)).await?;
        Ok(Reply::from(CurationUndone {
            nodes_deleted: reply.deleted,
            sessions_reset: reply.sessions_reset,
            next_after: reply.next,
        }))
    }
}
