//! list_context_scopes: what was used, most recently used first.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::transcript::{Project, Session};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::secrets::find_secrets;
use waggle_proto::wire::{AgentInfo, ListScopesReply, ListScopesRequest, ProjectInfo, SessionInfo};
use waggle_recall::episode::title_of;

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Most projects, agents and sessions of one answer, each: the most recently used.
const LISTED_MAX: usize = 1_000;
/// Most of each that are looked at. They are kept by name, so finding the latest used means looking at all.
const LOOKED_AT_MAX: usize = 20_000;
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
    call.read(move |_, rows| Ok(listed(rows, &request))).await
}

fn listed(rows: TenantRows<'_>, request: &ListScopesRequest) -> ListScopesReply {
    let (project, authors) = (&request.project, &request.authors);
    let project_key = name_key(project);
    let chosen = (!project_key.is_empty()).then_some(project_key.as_str());
    let mut projects: Vec<Project> = match chosen {
        Some(_) => rows.project(project).into_iter().collect(),
        None => rows.projects(LOOKED_AT_MAX),
    };
    if request.project_only {
        return ListScopesReply {
            projects: projects.into_iter().map(project_info).collect(),
            ..ListScopesReply::default()
        };
    }
    projects.sort_by_key(|project| std::cmp::Reverse(project.last_used_at));
    let mut sessions: Vec<Session> = rows.sessions(chosen, LOOKED_AT_MAX);
    let mut agents = rows.agents(LOOKED_AT_MAX);
    if chosen.is_some() || rows.permissions().is_some() {
        // Also those that never named a session: they are noted at the one without a name.
        let here: BTreeSet<String> = sessions
            .iter()
            .flat_map(|session| session.agents.iter().map(|agent| name_key(agent)))
            .collect();
        agents.retain(|agent| here.contains(&name_key(&agent.name)));
    }
    agents.sort_by_key(|agent| std::cmp::Reverse(agent.last_used_at));
    sessions.retain(|session| !session.session_id.is_empty());
    sessions.sort_by_key(|session| std::cmp::Reverse(session.last_used_at));
    // A turn is stored after it was said.
    sessions.retain(|session| {
        request
            .said_from
            .is_none_or(|from| session.last_used_at.0 + CLOCK_SKEW >= from)
    });
    let sessions = sessions.into_iter().map(|session| session_info(rows, session));
    let mut sessions: Vec<SessionInfo> = sessions
        .filter(|session| authors.is_empty() || authors.contains(&session.author))
        .filter(|session| request.said_from.is_none_or(|from| session.ended_at >= from))
        .filter(|session| request.said_to.is_none_or(|to| session.started_at < to))
        .take(LISTED_MAX + 1)
        .collect();
    let truncated = [projects.len(), sessions.len(), agents.len()]
        .iter()
        .any(|found| *found > LISTED_MAX);
    projects.truncate(LISTED_MAX);
    sessions.truncate(LISTED_MAX);
    sessions.iter_mut().for_each(|session| name_the_work(rows, session));
    agents.truncate(LISTED_MAX);
    let mut namespaces: Vec<String> = projects.iter().map(|project| project.namespace.clone()).collect();
    namespaces.sort();
    namespaces.dedup();
    ListScopesReply {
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
    }
}

fn project_info(project: Project) -> ProjectInfo {
    ProjectInfo {
        memories: project.counters.memories(),
        turns: project.counters.turns,
        sessions: project.counters.sessions,
        last_used_at: project.last_used_at.0,
        name: project.name,
        namespace: project.namespace,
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

/// The stored title is the start of the first turn, which for a coding client is often a command or a greeting.
fn name_the_work(rows: TenantRows<'_>, session: &mut SessionInfo) {
    if session
        .agents
        .iter()
        .any(|agent| CODING_CLIENTS.contains(&agent.as_str()))
        && let Some((turn, title)) = title_of(rows, &name_key(&session.project), &session.session_id)
    {
        (session.title, session.title_turn_id) = (title, turn.bytes().to_vec());
    }
}

fn session_info(rows: TenantRows<'_>, session: Session) -> SessionInfo {
    let turn_from = |index: u32| {
        let (_, id) = rows
            .turns_from(&name_key(&session.project), &session.session_id, index, 1)
            .pop()?;
        rows.turn_row(id)
    };
    let first = turn_from(0);
    let started_at = first.as_ref().map_or(0, |turn| turn.observed_at.0);
    let last = turn_from(session.turn_count.saturating_sub(1));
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
