//! What is left to curate, and what a model needs to curate it.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::{Scope, name_key};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::attributes::Category;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::query::erasure::select::Cursor;
use waggle_domain::state::curation::TAG;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::Pass;
use waggle_language::extract::mask_own_output;
use waggle_language::extract::secrets::masked;
use waggle_proto::wire::curation_request::{Pending, Read};
use waggle_proto::wire::{self, CurationReply, curation_reply};
use waggle_recall::briefing::{Page, nearest_retired, page};
use waggle_recall::episode::is_of_episode;
use waggle_recall::index::{Filter, Items};

use super::{POSITIONS_MAX, header_at, session_of};
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;
use crate::rpc::lines::with_project;

const SESSIONS_PER_PAGE: usize = 1_000;
/// One reply has at most this many turns, and ends with the turn that passes this size.
const TURNS_MAX: usize = 40;
const TEXT_BYTES_MAX: usize = 16_000;
/// A longer turn is mostly pasted material. What its author says about it is at the ends.
const TURN_BYTES_MAX: usize = 4_000;
/// A coding agent's answer states its finding first, and then lists its changes.
const ANSWER_BYTES_MAX: usize = 1_400;
/// Turns of an episode's agent in a row that are read.
const ANSWERS_MAX: usize = 3;
const MEMORIES_MAX: usize = 80;
const BESIDE_PAGE_MAX: usize = 12;
/// Neighbours of each turn: among the curated memories, among the rules, and among all.
const NEIGHBOURS: [(&[&str], usize); 3] = [(&[TAG], 8), (&[Category::Rule.tag()], 5), (&[], 3)];
/// Retired rules that a model is shown.
const RETIRED_MAX: usize = 8;

pub(super) fn pending(rows: TenantRows<'_>, filter: &Pending, now: Millis) -> Result<CurationReply, CallError> {
    let wanted = filter.project.as_deref().map(name_key);
    let after = match Cursor::parse(&filter.after) {
        _ if filter.after.is_empty() => None,
        Some(Cursor::Sessions(after)) => after,
        _ => return Err(CallError::invalid("after", "is not the next_after of a page")),
    };
    let page = match wanted.as_ref().zip(filter.session_id.as_ref()) {
        Some((key, id)) => Vec::from_iter(rows.session(key, id).map(|session| (key.clone(), session))),
        None => rows.sessions_after(after.as_ref(), SESSIONS_PER_PAGE),
    };
    let since = filter.since.unwrap_or(i64::MIN);
    let last = page.last().filter(|_| page.len() == SESSIONS_PER_PAGE);
    let next = last.map(|(key, session)| Cursor::Sessions(Some((key.clone(), session.session_id.clone()))));
    let idle_since = now.plus(-i64::from(filter.idle_seconds) * Millis::SECOND);
    // An import brings old conversations now, and an application may go on with one for ever.
    let goes_on = |key: &str, session: &str, turn_count: u32| {
        let last = rows.turn_at(key, session, turn_count - 1);
        let last = last.and_then(|id| rows.turn_without_body(id));
        last.is_none_or(|(turn, _)| turn.observed_at.0 >= since)
    };
    let due = page.into_iter().filter(|(key, session)| {
        wanted.as_ref().is_none_or(|wanted| wanted == key)
            && session.curated_turns < session.turn_count
            && session.last_used_at.0 >= since
            && (filter.idle_seconds == 0 || session.last_used_at <= idle_since)
            && (filter.since.is_none() || goes_on(key, &session.session_id, session.turn_count))
    });
    let sessions = due.map(|(key, session)| {
        let first = rows.turn_at(&key, &session.session_id, session.curated_turns);
        let first = first.and_then(|id| rows.turn_without_body(id));
        curation_reply::Session {
            from: session.curated_turns,
            turn_count: session.turn_count,
            observed_at: first.map_or(session.first_used_at, |(turn, _)| turn.observed_at).0,
            project: session.project,
            session_id: session.session_id,
        }
    });
    Ok(CurationReply {
        sessions: sessions.collect(),
        next: next.map(|next| next.to_string()).unwrap_or_default(),
        ..CurationReply::default()
    })
}

pub(super) async fn next_turns(call: &Call, request: Read) -> Result<CurationReply, CallError> {
    let scope = wire::scope_of(request.scope)?;
    let place = scope.clone();
    let notes = request.notes;
    let (mut reply, earlier, turns) = call
        .read(move |_, rows| select(rows, &place, request.from, notes))
        .await?;
    let reader = call.for_deletion_check(&scope.project).await?;
    let listed = turns.clone();
    (reply.earlier, reply.turns) = reader
        .read(move |_, rows| {
            let shown = |turns: &[Turn]| {
                turns
                    .iter()
                    .map(|turn| shown(rows, turn))
                    .collect::<Result<Vec<_>, _>>()
            };
            Ok((shown(&earlier)?, shown(&listed)?))
        })
        .await?;
    if turns.is_empty() {
        return Ok(reply);
    }
    call.warm(&scope.project_key()).await?;
    let mut probes = Vec::new();
    for (turn, shown) in turns.iter().zip(&reply.turns) {
        let item = Item::Turn(turn.id);
        let vector = match call.read_few(move |_, rows| Ok(rows.vector(item))).await? {
            Some(vector) if vector.model == call.engine.embedder.model() => Some(vector),
            _ => {
                call.engine
                    .embedder
                    .for_query(call.cache_scope(), shown.text.clone())
                    .await
            }
        };
        probes.extend(vector.map(|vector| (shown.text.clone(), vector)));
    }
    let shard = call.shard;
    call.read(move |engine, rows| {
        let mut ids: Vec<MemoryId> = turns.iter().flat_map(|turn| turn.memories.clone()).collect();
        ids.retain(|id| rows.memory(*id).is_some_and(|memory| memory.kind != Kind::Entity));
        ids.truncate(MEMORIES_MAX / 2);
        ids.extend(neighbours(engine, rows, shard, &scope, &probes)?);
        let mut count_max = MEMORIES_MAX;
        if notes && turns.iter().any(|turn| is_of_episode(rows, turn)) {
            let page = page_of(engine, rows, shard, &scope)?;
            ids.splice(..0, page.lines.iter().map(|line| line.id));
            (reply.page_length, reply.page_bytes_left) = (Some(page.lines.len() as u32), page.bytes_left as u32);
            count_max = page.lines.len() + BESIDE_PAGE_MAX;
        }
        let (now, mut seen) = (engine.now(rows), BTreeSet::new());
        let memories = ids
            .into_iter()
            .filter(|id| seen.insert(*id))
            .filter_map(|id| rows.memory(id));
        let current = memories.filter(|memory| {
            memory.state_at(now) != State::Closed && memory.scope.project_key() == scope.project_key()
        });
        let view = |memory: Memory| {
            Ok(wire::Memory {
                content: shortened(&for_model(rows, &scope, &memory.content)?, TURN_BYTES_MAX),
                ..wire::memory(&memory, &[], now)
            })
        };
        reply.memories = current.take(count_max).map(view).collect::<Result<_, CallError>>()?;
        let vectors: Vec<&Vector> = probes.iter().map(|(_, vector)| vector).collect();
        let near = with_project(engine, rows, shard, &scope, |source, whole| {
            nearest_retired(source, &whole, &vectors)
        })?;
        let cited = turns
            .iter()
            .flat_map(|turn| &turn.memories)
            .filter_map(|id| rows.memory(*id));
        let (cited, mut seen) = (
            cited.filter(|memory| super::notes::was_withdrawn(rows, memory, now)),
            BTreeSet::new(),
        );
        let retired = cited.chain(near).filter(|memory| seen.insert(memory.id));
        reply.retired = retired.take(RETIRED_MAX).map(view).collect::<Result<_, CallError>>()?;
        Ok(reply)
    })
    .await
}

/// The project's page, without the lines that belong to the whole tenant.
pub(super) fn page_of(engine: &Engine, rows: TenantRows<'_>, shard: ShardId, scope: &Scope) -> Result<Page, CallError> {
    let mut page = with_project(engine, rows, shard, scope, |source, whole| {
        page(source, &whole, "", true)
    })?;
    page.lines
        .retain(|line| line.scope.project_key() == scope.project_key());
    Ok(page)
}

/// The range, the exchange before it, and its turns. Of several messages of the assistant in a row, the last is the answer.
fn select(
    rows: TenantRows<'_>,
    scope: &Scope,
    from: Option<u32>,
    with_activity: bool,
) -> Result<(CurationReply, Vec<Turn>, Vec<Turn>), CallError> {
    let session = session_of(rows, scope)?;
    let from = from.unwrap_or(session.curated_turns).min(session.turn_count);
    let mut to = session.turn_count.min(from.saturating_add(POSITIONS_MAX));
    let readable = |index| {
        header_at(rows, scope, index).filter(|turn| with_activity || matches!(turn.role, Role::User | Role::Assistant))
    };
    let mut turns: Vec<Turn> = Vec::new();
    for header in (from..to).filter_map(readable) {
        if header.role == Role::Assistant {
            // An episode has an approved plan, an answer and a later remark as turns of their own.
            let is_whole = with_activity && is_of_episode(rows, &header) && assistants_at_end(&turns) < ANSWERS_MAX;
            turns.pop_if(|last| last.role == Role::Assistant && !is_whole);
        } else if header.role != Role::Tool || turns.len() >= 2 * TURNS_MAX {
            let bytes: usize = turns
                .iter()
                .map(|turn| turn.text.len().min(bytes_shown(rows, turn)))
                .sum();
            // Every request for episodes repeats the page and the repository's instructions, so fewer and larger ones cost less.
            let scale = if with_activity && is_of_episode(rows, &header) {
                2
            } else {
                1
            };
            if turns.len() + 2 > scale * TURNS_MAX || bytes > scale * TEXT_BYTES_MAX {
                to = header.turn_index;
                break;
            }
        }
        turns.extend(rows.turn(header.id));
    }
    let before = (from.saturating_sub(POSITIONS_MAX)..from).rev();
    let headers = before.filter_map(readable).take(2);
    let mut earlier: Vec<Turn> = headers.filter_map(|header| rows.turn(header.id)).collect();
    earlier.reverse();
    let range = CurationReply {
        from,
        to,
        erasures: Some(rows.retention().erasures),
        ..CurationReply::default()
    };
    Ok((range, earlier, turns))
}

fn assistants_at_end(turns: &[Turn]) -> usize {
    turns
        .iter()
        .rev()
        .take_while(|turn| turn.role == Role::Assistant)
        .count()
}

/// A turn without its secrets, our own output, and the statements that were deleted.
fn shown(rows: TenantRows<'_>, turn: &Turn) -> Result<curation_reply::Turn, CallError> {
    // Blanks could break the marks around our own output, so both are found in the whole text.
    let masked = mask_own_output(&turn.text);
    let rest = waggle_recall::turns::blanked(rows, turn.clone()).text;
    let kept = |(masked, left): (u8, u8)| if left == b' ' { left } else { masked };
    let bytes = Vec::from_iter(masked.bytes().zip(rest.bytes()).map(kept));
    Ok(curation_reply::Turn {
        turn_index: turn.turn_index,
        role: turn.role.number().into(),
        text: shortened(
            &for_model(rows, &turn.scope, &String::from_utf8_lossy(&bytes))?,
            bytes_shown(rows, turn),
        ),
        observed_at: turn.observed_at.0,
        local_time: Some(turn.id.local_time(turn.observed_at).0),
        memory_ids: turn.memories.iter().map(|id| id.bytes().to_vec()).collect(),
    })
}

/// Redaction rules apply too, because the text may be older than they are.
pub(super) fn for_model(rows: TenantRows<'_>, scope: &Scope, text: &str) -> Result<String, CallError> {
    let mut text = masked(text).trim().to_owned();
    Pass::for_report(&rows.policy_view()).text(&scope.project, "text", &mut text)?;
    Ok(text)
}

fn bytes_shown(rows: TenantRows<'_>, turn: &Turn) -> usize {
    if turn.role == Role::Assistant && is_of_episode(rows, turn) {
        ANSWER_BYTES_MAX
    } else {
        TURN_BYTES_MAX
    }
}

fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    let head = text.split_at(text.floor_char_boundary(bytes_max / 4 * 3)).0;
    let tail = text.split_at(text.floor_char_boundary(text.len() - bytes_max / 4)).1;
    format!("{head}\n[…]\n{tail}")
}

/// The memories closest to any of the turns, curated ones first.
fn neighbours(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: ShardId,
    scope: &Scope,
    probes: &[(String, Vector)],
) -> Result<Vec<MemoryId>, CallError> {
    let (index, project_key) = (
        engine.index_for(shard, rows.tenant(), &Reach::Project(scope.project_key()))?,
        scope.project_key(),
    );
    let mut ids = Vec::new();
    for (tags, limit) in NEIGHBOURS {
        let filter = Filter {
            items: Items::Memories,
            projects: Some(vec![project_key.clone()]),
            tenant_wide: project_key.is_empty(),
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
            kinds: vec![Kind::Fact, Kind::Concept, Kind::Preference, Kind::Decision, Kind::Note],
            ..Filter::current(engine.now(rows))
        };
        let near = |(text, vector): &(String, Vector)| {
            index
                .read()
                .nearest_stored(text, vector, &filter, limit, &|item| rows.vector(item))
        };
        let mut found: Vec<(Item, f32)> = probes.iter().flat_map(near).collect();
        found.order_by(|a, b| b.1.total_cmp(&a.1));
        ids.extend(found.into_iter().filter_map(|(item, _)| match item {
            Item::Memory(id) => Some(id),
            Item::Turn(_) => None,
        }));
    }
    Ok(ids)
}
