//! What a write needs to know about the lines of its project.

use std::time::Duration;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::Role;
use waggle_domain::base::owner::{is_end_user, person_of};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::is_extracted;
use waggle_domain::state::tables::Form;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_language::text::cues::informative_terms;
use waggle_proto::wire;
use waggle_recall::briefing::{Effort, is_suggestion, nearest_to, whole_sentence};
use waggle_recall::index::Items;
use waggle_recall::pipeline::{Request, Source, newest_of_coding_clients};
use waggle_recall::rank::durability::cosine;

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;
use crate::guards::redaction::with_pass;

/// Of a line in the reply to a write.
const LINE_BYTES_MAX: usize = 240;
/// The project's newest turns among which the caller's episodes are looked for, and how old those may be.
const TURNS_READ_MAX: usize = 200;
const EPISODE_AGE_MAX: i64 = 30 * 60 * Millis::SECOND;
/// How long a reply waits for an index, and for a vector.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// Calls `read` with the index of a project, and a request for all of it.
pub(super) fn with_project<T>(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: ShardId,
    scope: &Scope,
    read: impl FnOnce(Source<'_>, Request) -> T,
) -> Result<T, CallError> {
    with_reach(engine, rows, shard, scope, &Reach::Project(scope.project_key()), read)
}

fn with_reach<T>(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: ShardId,
    scope: &Scope,
    reach: &Reach,
    read: impl FnOnce(Source<'_>, Request) -> T,
) -> Result<T, CallError> {
    let index = engine.index_for(shard, rows.tenant(), reach)?;
    let source = Source {
        rows,
        index: &index,

        reranker: None,
        tuning: &engine.tuning,
    };
    let mut whole = Request::new("", engine.now(rows));
    whole.scope.project.clone_from(&scope.project);
    Ok(read(source, whole))
}

/// A line as the reply to a write shows it.
pub(super) fn view(rows: TenantRows<'_>, memory: &Memory, now: Millis) -> wire::NodeHit {
    let mut line = views::brief_with(rows, memory, now, &[]);
    line.content = PassageFinder::default().excerpt(&line.content, LINE_BYTES_MAX);
    wire::NodeHit {
        memory: Some(line),
        ..wire::NodeHit::default()
    }
}

/// The memories that a write is shown.
#[derive(Clone, Default)]
pub(super) struct Neighbours {
    pub(super) lines: Vec<wire::NodeHit>,
    pub(super) is_by_keywords: bool,
}

/// The memories nearest to a new one. Its write has succeeded by now, so a failure gives `None`.
pub(super) async fn nearest(
    call: &Call,
    scope: Scope,
    written: MemoryId,
    vector: Option<Vector>,
    mut except: Vec<MemoryId>,
    effort: Effort,
) -> Option<Neighbours> {
    wait_for_index(call, &scope).await?;
    except.push(written);
    let shard = call.shard;
    let found = call.read(move |engine, rows| {
        let Some(written) = rows.memory(written) else {
            return Ok(Neighbours::default());
        };
        let reach = Reach::ProjectAndLoaded(scope.project_key());
        with_reach(engine, rows, shard, &scope, &reach, |source, request| {
            let nearest = nearest_to(source, &request, &written, vector.as_ref(), &except, effort);
            Neighbours {
                lines: nearest
                    .memories
                    .iter()
                    .map(|line| view(rows, line, request.now))
                    .collect(),
                is_by_keywords: nearest.is_by_keywords,
            }
        })
    });
    found.await.ok()
}

/// `None` if a project's index is not loaded in time.
pub(super) async fn wait_for_index(call: &Call, scope: &Scope) -> Option<()> {
    tokio::time::timeout(WAIT_MAX, call.warm(&scope.project_key()))
        .await
        .ok()?
        .ok()
}

/// Embeds a text ahead of the queue of late vectors. `None` if that takes too long, or the model cannot read it.
pub(super) async fn wait_for_vector(call: &Call, text: String) -> Option<Vector> {
    let embedding = call.engine.embedder.for_query(call.cache_scope(), text);
    tokio::time::timeout(WAIT_MAX, embedding).await.ok()?
}

/// The cosine of two texts, or without a vector, the same measure of their words.
pub(super) fn similarity(one: (&str, Option<&Vector>), other: (&str, Option<&Vector>)) -> f32 {
    if let (Some(one), Some(other)) = (one.1, other.1) {
        return cosine(one, other);
    }
    let words = informative_terms(one.0);
    let others = informative_terms(other.0);
    words.intersection(&others).count() as f32 / ((words.len() * others.len()).max(1) as f32).sqrt()
}

/// The facts with which a command confirms a suggestion as its whole sentence. Nothing for any other memory.
pub(super) fn sentence_entries(engine: &Engine, rows: TenantRows<'_>, memory: &Memory) -> Vec<String> {
    if !is_extracted(memory) {
        return Vec::new();
    }
    let Some(mut sentence) = whole_sentence(rows, memory, engine.now(rows)) else {
        return Vec::new();
    };
    // Its turn may be older than a redaction rule.
    let is_clean = with_pass(
        engine,
        &rows.policy_view(),
        waggle_formats::redaction::Texts::New,
        |pass| pass.text(&memory.scope.project, "content", &mut sentence).is_ok() && pass.masked() == 0,
    );
    let mut facts = LineFacts::default();
    facts.sentence = is_clean.then_some(sentence);
    facts.entries(&memory.label, &memory.content)
}

/// The caller's turns of one role among the newest of coding clients, from half an hour before a moment on, newest first.
pub(super) fn recent_turns<'a>(
    caller: &'a Call,
    source: Source<'a>,
    mut request: Request,
    role: Role,
    at: Millis,
) -> impl Iterator<Item = Turn> + 'a {
    request.items = Items::Turns;
    request.limit = TURNS_READ_MAX;
    let ids = newest_of_coding_clients(source, &request, role);
    let turns = ids.into_iter().filter_map(move |id| source.rows.turn_row(id));
    let recent = turns.take_while(move |turn| turn.observed_at >= at.plus(-EPISODE_AGE_MAX));
    recent.filter(|turn| caller.is_own(&turn.author))
}

/// False for a project without any conversation, whose writes then need no search for the caller's prompts.
pub(super) async fn may_have_turns(call: &Call, scope: &Scope) -> Result<bool, CallError> {
    let key = scope.project_key();
    let all = call.with_access(crate::call::ReadAccess::WholeTenant);
    all.read_few(move |_, rows| {
        let has_turns = |key: &String| rows.project(key).is_some_and(|project| project.counters.turns > 0);
        // A write without a project may follow a prompt in any of them.
        if key.is_empty() {
            return Ok(rows.state().counters.turns > 0);
        }
        Ok(has_turns(&key) || rows.joined_keys(&key).iter().any(has_turns))
    })
    .await
}

/// The branch of the caller's last episodes in the project, if they are recent and agree.
pub(super) async fn recent_branch(call: &Call, scope: Scope) -> Option<String> {
    call.is_warm_for_write(&scope.project_key())
        .await
        .ok()
        .filter(|is_warm| *is_warm)?;
    let caller = call.clone();
    let found = call.read(move |engine, rows| {
        with_project(engine, rows, caller.shard, &scope, |source, request| {
            let own = recent_turns(&caller, source, request, Role::Tool, engine.now(rows));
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

/// The line of the project or the whole team with this statement that was retired or replaced, unless it has been stated again since.
pub(super) fn retired_twin(
    rows: TenantRows<'_>,
    project_key: &str,
    statement: &Statement,
    now: Millis,
) -> Option<Memory> {
    let is_line = |memory: &Memory| !is_suggestion(rows, memory);
    let twins_in = |project_key| twins(rows, project_key, statement, &is_line).into_iter();
    // What the team has retired may still be one person's preference, or an end user's.
    let is_repository = person_of(project_key).is_none() && !is_end_user(project_key);
    let everywhere = twins_in("").filter(|twin| is_repository || twin.state_at(now) != State::Closed);
    let twins = twins_in(project_key).chain(everywhere);
    let (retired, current): (Vec<Memory>, Vec<Memory>) = twins.partition(|twin| twin.state_at(now) == State::Closed);
    retired
        .into_iter()
        .max_by_key(|twin| twin.valid_to)
        .filter(|_| current.is_empty())
}

/// The newest few memories of a project that have this statement.
pub(super) fn twins(
    rows: TenantRows<'_>,
    project_key: &str,
    statement: &Statement,
    is_wanted: &dyn Fn(&Memory) -> bool,
) -> Vec<Memory> {
    let mut found = rows.newest_with_fingerprint(project_key, Form::Exact, statement.exact, 4, is_wanted);
    if let Some(canonical) = statement.canonical {
        found.extend(rows.newest_with_fingerprint(project_key, Form::Canonical, canonical, 4, is_wanted));
    }
    found
}
