//! list_context_scopes: what was used, most recently used first.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::transcript::{Project, Session};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::secrets::find_secrets;
use waggle_language::text::word_terms;
use waggle_proto::wire::{AgentInfo, ListScopesReply, ListScopesRequest, ProjectInfo, SessionInfo};
use waggle_recall::episode::title_of;
use waggle_store::{Fault, Lookups};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// Most projects, agents and sessions of one answer, each: the most recently used. A caller who pages gets further names.
const LISTED_MAX: usize = 1_000;
/// Most projects and agents that are looked at, and most sessions. Without lookups, the latter are the first by name.
pub(super) const NAMES_LOOKED_AT_MAX: usize = 100_000;
const SESSIONS_LOOKED_AT_MAX: usize = 20_000;
/// A longer session's count includes its deleted turns, because counting would cost too much.
const COUNTED_TURNS_MAX: u64 = 200;
/// How far ahead a client's clock may be.
const CLOCK_SKEW: i64 = 5 * 60 * Millis::SECOND;

pub(super) async fn handle(engine: &Arc<Engine>, mut request: ListScopesRequest) -> Result<ListScopesReply, CallError> {
    let call = Call::new(engine, request.context.clone())?;
    call.linearize().await?;
    if let Some(scope) = request.home_of.take() {
        let scope = waggle_proto::wire::scope_of(Some(scope))?;
        let home = super::handoff::home::elsewhere(&call, &scope).await?;
        (request.project, request.project_only) = (home.unwrap_or(scope.project), true);
    }
    if request.checks_membership {
        WriteAccess::of(&call).await?.require_membership(&request.project)?;
        return Ok(ListScopesReply::default());
    }
    if !request.activity_of.is_empty() {
        let activity = move |engine: &Engine, rows: TenantRows<'_>| {
            Ok(super::project_activity::of(
                rows,
                &request.activity_of,
                engine.now(rows),
            ))
        };
        return call.read(activity).await;
    }
    if request.directory {
        // The rows are filtered only where something is hidden, which a read-only project is not.
        let view = call.current_view().await?;
        return call
            .read(move |_, rows| Ok(super::directory::of(rows, view.as_ref(), &request)))
            .await;
    }
    let shard = call.shard;
    call.read(move |engine, rows| {
        let lookups = engine.database.lookups(shard, rows.tenant());
        let reply = lookups.and_then(|lookups| listed(rows, lookups, &request));
        reply.map_err(|fault| CallError::unreadable("list sessions", &fault))
    })
    .await
}

/// The sessions that have been looked at, the last used first.
#[derive(Default)]
struct Sessions {
    wanted: Vec<SessionInfo>,
    /// Further wanted ones, which the caller has no room to show.
    unread: usize,
    /// The keys of their agents. One that never named a session is noted at the one without a name.
    agents: BTreeSet<String>,
    is_cut: bool,
}

impl Sessions {
    /// Adds sessions that were last used before all earlier ones. Returns whether to go on.
    fn add(&mut self, rows: TenantRows<'_>, request: &ListScopesRequest, mut sessions: Vec<Session>) -> bool {
        self.agents.extend(
            sessions
                .iter()
                .flat_map(|session| &session.agents)
                .map(|agent| name_key(agent)),
        );
        sessions.order_by_cached_key(|one| {
            (
                Reverse(one.last_used_at),
                name_key(&one.project),
                one.session_id.clone(),
            )
        });
        for session in sessions.into_iter().filter(|session| !session.session_id.is_empty()) {
            // A turn is stored after it was said.
            if request
                .said_from
                .is_some_and(|from| session.last_used_at.0 + CLOCK_SKEW < from)
            {
                return false;
            }
            if self.wanted.len() >= room(request) {
                self.unread += 1;
                self.is_cut = self.wanted.len() + self.unread > LISTED_MAX;
                if self.is_cut {
                    return false;
                }
                continue;
            }
            let session = session_info(rows, session);
            if (request.authors.is_empty() || request.authors.contains(&session.author))
                && request.said_from.is_none_or(|from| session.ended_at >= from)
                && request.said_to.is_none_or(|to| session.started_at < to)
            {
                if self.wanted.len() == LISTED_MAX {
                    self.is_cut = true;
                    return false;
                }
                self.wanted.push(session);
            }
        }
        true
    }

    fn read(
        rows: TenantRows<'_>,
        lookups: Option<Lookups<'_>>,
        project_key: Option<&str>,
        request: &ListScopesRequest,
    ) -> Result<Self, Fault> {
        let (mut found, mut count) = (Self::default(), 0);
        // An end user's few sessions have a key range of their own.
        match lookups.filter(|_| rows.permissions().and_then(Permissions::end_user).is_none()) {
            Some(lookups) => lookups.recent_sessions(project_key, |mut batch| {
                batch.retain(|(key, _)| {
                    rows.permissions()
                        .is_none_or(|own| own.allows_project(Right::Read, key))
                });
                let sessions = Vec::from_iter(batch.iter().filter_map(|(key, id)| rows.session(key, id)));
                count += sessions
                    .iter()
                    .filter(|one| request.said_to.is_none_or(|to| one.first_used_at.0 < to))
                    .count();
                let goes_on = found.add(rows, request, sessions);
                found.is_cut |= goes_on && count >= SESSIONS_LOOKED_AT_MAX;
                goes_on && !found.is_cut
            })?,
            None => {
                let sessions = rows.sessions(project_key, SESSIONS_LOOKED_AT_MAX);
                found.is_cut = sessions.len() == SESSIONS_LOOKED_AT_MAX;
                found.add(rows, request, sessions);
            }
        }
        Ok(found)
    }
}

/// How many sessions are worth their first and last turn. A filter needs those turns of every session.
fn room(request: &ListScopesRequest) -> usize {
    let has_filter = !request.authors.is_empty() || request.said_from.is_some() || request.said_to.is_some();
    match request.titles_max {
        Some(titles_max) if titles_max > 0 && !has_filter => titles_max as usize,
        _ => usize::MAX,
    }
}

fn listed(
    rows: TenantRows<'_>,
    lookups: Option<Lookups<'_>>,
    request: &ListScopesRequest,
) -> Result<ListScopesReply, Fault> {
    let project_key = name_key(&request.project);
    let chosen = (!project_key.is_empty()).then_some(project_key.as_str());
    let mut projects: Vec<Project> = match chosen {
        Some(_) => rows.project(&request.project).into_iter().collect(),
        None => rows.projects(NAMES_LOOKED_AT_MAX),
    };
    if request.project_only {
        return Ok(ListScopesReply {
            truncated: projects.len() == NAMES_LOOKED_AT_MAX,
            projects: projects.into_iter().map(project_info).collect(),
            ..ListScopesReply::default()
        });
    }
    let mut agents = rows.agents(NAMES_LOOKED_AT_MAX);
    let wanted = BTreeSet::from_iter(request.agent_terms.iter().cloned());
    if !wanted.is_empty() && agents.iter().all(|agent| word_terms(&agent.name) != wanted) {
        return Ok(ListScopesReply::default());
    }
    projects.order_by_key(|project| Reverse(project.last_used_at));
    let Sessions {
        wanted: mut sessions,
        agents: here,
        is_cut,
        ..
    } = Sessions::read(rows, lookups, chosen, request)?;
    if chosen.is_some() || rows.permissions().is_some() {
        agents.retain(|agent| here.contains(&name_key(&agent.name)));
    }
    agents.order_by_key(|agent| Reverse(agent.last_used_at));
    let names = projects.len().max(agents.len());
    let truncated = is_cut || names == NAMES_LOOKED_AT_MAX || (names > LISTED_MAX && request.titles_max.is_none());
    // The gateway asks for the titles of all its pages so far.
    let names_max = LISTED_MAX.max(request.titles_max.unwrap_or(0) as usize);
    let namespaces = BTreeSet::from_iter(projects.iter().map(|project| &project.namespace));
    let namespaces = Vec::from_iter(namespaces.into_iter().take(names_max).cloned());
    projects.truncate(names_max);
    agents.truncate(names_max);
    let titled = request.titles_max.map_or(usize::MAX, |limit| limit as usize);
    sessions
        .iter_mut()
        .take(titled)
        .for_each(|session| name_the_work(rows, session));
    Ok(ListScopesReply {
        projects: projects
            .into_iter()
            .filter(|project| !project.name.is_empty())
            .map(project_info)
            .collect(),
        agents: agents
            .into_iter()
            .map(|agent| AgentInfo {
                name: agent.name,
                memories: u64::from(agent.memory_count),
                turns: u64::from(agent.turn_count),
                last_used_at: agent.last_used_at.0,
            })
            .collect(),
        sessions,
        namespaces,
        truncated,
        ..ListScopesReply::default()
    })
}

pub(super) fn project_info(project: Project) -> ProjectInfo {
    ProjectInfo {
        memories: project.counters.memories(),
        turns: project.counters.turns,
        sessions: project.counters.sessions,
        last_used_at: project.last_used_at.0,
        name: project.name,
        namespace: project.namespace,
        description: String::new(),
        is_read_only: false,
    }
}

/// First words of a conversation may hold a secret, and lists are read by more people than turns are.
fn shown_title(title: String) -> String {
    match find_secrets(&title).first() {
        None => title,
        Some(secret) => {
            let before = title.get(..secret.start).unwrap_or_default();
            format!("{before}{}", secret.kind.mark())
        }
    }
}

/// The stored title is the start of the first turn, which for a coding client is often a command or a greeting. That turn may also have
/// been deleted, and the stored count includes deleted turns.
fn name_the_work(rows: TenantRows<'_>, session: &mut SessionInfo) {
    let project = name_key(&session.project);
    if session.turns <= COUNTED_TURNS_MAX {
        session.turns = rows.turns_of_session(&project, &session.session_id, usize::MAX).len() as u64;
    }
    let is_coding = session
        .agents
        .iter()
        .any(|agent| CODING_CLIENTS.contains(&agent.as_str()));
    if (is_coding || session.title.is_empty())
        && let Some((turn, title)) = title_of(rows, &project, &session.session_id)
    {
        (session.title, session.title_turn_id) = (title, turn.bytes().to_vec());
    }
}

fn session_info(rows: TenantRows<'_>, mut session: Session) -> SessionInfo {
    let turn_from = |index: u32| {
        let (_, id) = rows
            .turns_from(&name_key(&session.project), &session.session_id, index, 1)
            .pop()?;
        rows.turn_row(id)
    };
    let first = turn_from(0);
    let started_at = first.as_ref().map_or(0, |turn| turn.observed_at.0);
    let last = turn_from(session.turn_count.saturating_sub(1));
    session.title = waggle_recall::turns::title(rows, &session);
    SessionInfo {
        started_at,
        ended_at: last.map_or(started_at, |turn| turn.observed_at.0.max(started_at)),
        title_turn_id: first.iter().flat_map(|turn| turn.id.bytes()).collect(),
        author: first.map(|turn| turn.author.0).unwrap_or_default(),
        project: session.project,
        session_id: session.session_id,
        title: shown_title(session.title),
        turns: u64::from(session.turn_count),
        memories: u64::from(session.memory_count),
        first_used_at: session.first_used_at.0,
        last_used_at: session.last_used_at.0,
        agents: session.agents,
    }
}
