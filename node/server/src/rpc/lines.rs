//! What a write needs to know about the lines of its project.

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_domain::state::tables::Form;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire;
use waggle_recall::briefing::{is_suggestion, nearest_lines};
use waggle_recall::index::Items;
use waggle_recall::pipeline::{Request, Source, newest};

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;

/// Of a line in the reply to a write.
const LINE_BYTES_MAX: usize = 240;
/// The project's newest turns among which the caller's episodes are looked for, and how old those may be.
const TURNS_READ_MAX: usize = 200;
const EPISODE_AGE_MAX: i64 = 30 * 60 * Millis::SECOND;

/// Calls `read` with the index of a project, and a request for all of it.
pub(super) fn with_project<T>(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: ShardId,
    scope: &Scope,
    read: impl FnOnce(Source<'_>, Request) -> T,
) -> Result<T, CallError> {
    let index = engine.index_for(shard, rows.tenant(), &Reach::Project(scope.project_key()))?;
    let source = Source {
        rows,
        index: &index,
        is_partial: false,
        candidates: None,
        reranker: None,
        tuning: &engine.tuning,
    };
    let mut whole = Request::new("", engine.now(rows));
    whole.scope.project.clone_from(&scope.project);
    Ok(read(source, whole))
}

/// A line as the reply to a write shows it.
pub(super) fn view(rows: TenantRows<'_>, memory: &Memory, now: Millis) -> wire::NodeHit {
    wire::NodeHit {
        memory: Some(wire::Memory {
            content: PassageFinder::default().excerpt(&memory.content, LINE_BYTES_MAX),
            said_at: Some(rows.last_stated(memory).0),
            ..views::brief_with(rows, memory, now, &[])
        }),
        ..wire::NodeHit::default()
    }
}

/// The lines nearest to a rule. Its write has succeeded by now, so a failure only leaves them out.
pub(super) async fn nearest(
    call: &Call,
    scope: Scope,
    vector: Option<Vector>,
    except: Vec<MemoryId>,
) -> Vec<wire::NodeHit> {
    if !call.is_warm_for_write(&scope.project_key()).await.unwrap_or(false) {
        return Vec::new();
    }
    let shard = call.shard;
    let found = call.read(move |engine, rows| {
        with_project(engine, rows, shard, &scope, |source, request| {
            let lines = nearest_lines(source, &request, vector.as_ref(), &except);
            lines
                .iter()
                .map(|line| view(rows, line, request.now))
                .collect::<Vec<_>>()
        })
    });
    found.await.unwrap_or_default()
}

/// The branch of the caller's last episodes in the project, if they are recent and agree.
pub(super) async fn recent_branch(call: &Call, scope: Scope) -> Option<String> {
    call.is_warm_for_write(&scope.project_key())
        .await
        .ok()
        .filter(|is_warm| *is_warm)?;
    let caller = call.clone();
    let found = call.read(move |engine, rows| {
        with_project(engine, rows, caller.shard, &scope, |source, mut request| {
            (request.items, request.limit) = (Items::Turns, TURNS_READ_MAX);
            let turns = newest(source, &request).into_iter().filter_map(|item| match item {
                Item::Turn(id) => rows.turn_row(id),
                Item::Memory(_) => None,
            });
            let recent = turns.take_while(|turn| turn.observed_at >= request.now.plus(-EPISODE_AGE_MAX));
            let own = recent.filter(|turn| turn.role == Role::Tool && caller.is_own(&turn.author));
            let mut branches = own.filter_map(|turn| {
                Some((
                    Activity::parse(&rows.turn(turn.id)?.text)?.branch,
                    turn.scope.session_id,
                ))
            });
            // A conversation may have changed its branch, but another one may be in another work tree.
            let (branch, session) = branches.next()?;
            branches
                .all(|other| other.0 == branch || other.1 == session)
                .then_some(branch)
        })
    });
    found.await.ok().flatten()
}

/// The line with this statement that was retired or replaced, unless it has been stated again since, also for every repository.
pub(super) fn retired_twin(
    rows: TenantRows<'_>,
    project_key: &str,
    statement: &Statement,
    now: Millis,
) -> Option<Memory> {
    let is_line = |memory: &Memory| !is_suggestion(rows, memory);
    let forms = [
        (Form::Exact, Some(statement.exact)),
        (Form::Canonical, statement.canonical),
    ];
    let twins_in = |project_key| {
        let known = forms
            .into_iter()
            .filter_map(|(form, fingerprint)| Some((form, fingerprint?)));
        known.flat_map(move |(form, fingerprint)| {
            rows.newest_with_fingerprint(project_key, form, fingerprint, 4, is_line)
        })
    };
    let everywhere = twins_in("").filter(|twin| twin.state_at(now) != State::Closed);
    let twins = twins_in(project_key).chain(everywhere);
    let (retired, current): (Vec<Memory>, Vec<Memory>) = twins.partition(|twin| twin.state_at(now) == State::Closed);
    retired
        .into_iter()
        .max_by_key(|twin| twin.valid_to)
        .filter(|_| current.is_empty())
}
