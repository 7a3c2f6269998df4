//! Takes a curator's work back, one page at a time: first the memories, then the progress of the sessions.

use waggle_domain::base::kind::Confidence;
use waggle_domain::base::scope::name_key;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::erasure::select::Cursor;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::curation::{OPERATIONS_MAX, TAG, UndoCuration, is_by_curator, is_curated, is_only_curated};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::CurationReply;
use waggle_proto::wire::curation_request::Undo;

use crate::call::Call;
use crate::error::CallError;

/// Pages that one call reads in search of something to undo.
const PAGES_MAX: usize = 16;
/// Replacements of one memory that are followed.
const SUCCESSORS_MAX: usize = 64;

pub(super) async fn undo(call: &Call, request: Undo) -> Result<CurationReply, CallError> {
    let dry_run = request.dry_run;
    let (command, reply) = call.read(move |_, rows| select(rows, &request)).await?;
    if !dry_run && (!command.memories.is_empty() || !command.sessions.is_empty()) {
        call.propose_always(TenantCommand::UndoCuration(Box::new(command)))
            .await?;
    }
    Ok(reply)
}

fn select(rows: TenantRows<'_>, request: &Undo) -> Result<(UndoCuration, CurationReply), CallError> {
    let project = name_key(&request.project);
    let is_wanted =
        |key: &str, session: &str| key == project && request.session_id.as_ref().is_none_or(|id| id == session);
    let mut cursor = match Cursor::parse(&request.after) {
        _ if request.after.is_empty() => Some(Cursor::Memories(None)),
        cursor @ Some(Cursor::Memories(_) | Cursor::Sessions(_)) => cursor,
        _ => return Err(CallError::invalid("after", "is not the next_after of a page")),
    };
    let (mut memories, mut sessions) = (Vec::<Memory>::new(), Vec::new());
    for _ in 0..PAGES_MAX {
        cursor = match cursor {
            _ if !memories.is_empty() || !sessions.is_empty() => break,
            Some(Cursor::Memories(after)) => {
                memories = rows.memories_after(after, OPERATIONS_MAX);
                let next = memories
                    .last()
                    .map_or(Cursor::Sessions(None), |last| Cursor::Memories(Some(last.id)));
                memories.retain(|memory| {
                    is_wanted(&memory.scope.project_key(), &memory.scope.session_id)
                        && is_touched(rows, memory)
                        && !stays(rows, memory, request.session_id.as_deref())
                });
                Some(next)
            }
            Some(Cursor::Sessions(after)) => {
                let page = rows.sessions_after(after.as_ref(), OPERATIONS_MAX);
                let curated = page
                    .iter()
                    .filter(|(key, session)| session.curated_turns > 0 && is_wanted(key, &session.session_id));
                sessions = curated.map(|(_, session)| session.session_id.clone()).collect();
                page.last()
                    .map(|(key, last)| Cursor::Sessions(Some((key.clone(), last.session_id.clone()))))
            }
            _ => break,
        };
    }
    let reply = CurationReply {
        next: cursor.map(|cursor| cursor.to_string()).unwrap_or_default(),
        deleted: memories.iter().filter(|memory| is_only_curated(memory)).count() as u32,
        sessions_reset: sessions.len() as u32,
        ..CurationReply::default()
    };
    let command = UndoCuration {
        tenant: rows.tenant().clone(),
        project: request.project.clone(),
        memories: memories.iter().map(|memory| memory.id).collect(),
        sessions,
    };
    Ok((command, reply))
}

fn is_touched(rows: TenantRows<'_>, memory: &Memory) -> bool {
    let has_link = || {
        rows.links_from(memory.id, memory.link_count as usize)
            .iter()
            .any(|link| link.reason == TAG)
    };
    is_curated(memory) || rows.before_retirement(memory).is_some() || (memory.link_count > 0 && has_link())
}

/// A curated memory stays if it is another site's, if a person has chosen or linked it, or if what replaced it stays: undoing it
/// would then lose the current value, or bring back an outdated one.
fn stays(rows: TenantRows<'_>, memory: &Memory, session: Option<&str>) -> bool {
    let is_adopted = |memory: &Memory| {
        rows.links_at(memory.id, memory.link_count as usize)
            .iter()
            .any(|link| match &link.resolution {
                Some(resolution) => {
                    resolution.resolved && resolution.winner == Some(memory.id) && !is_by_curator(&resolution.note)
                }
                None => link.confidence == Confidence::Explicit,
            })
    };
    let is_foreign = |memory: &Memory| rows.origin_site(RecordKey::Memory(memory.id), &memory.author).is_some();
    let is_elsewhere = |memory: &Memory| session.is_some_and(|id| id != memory.scope.session_id);
    let chain = std::iter::successors(Some(memory.clone()), |memory| rows.memory(memory.superseded_by?));
    is_only_curated(memory)
        && chain
            .take(SUCCESSORS_MAX)
            .any(|one| !is_only_curated(&one) || is_elsewhere(&one) || is_foreign(&one) || is_adopted(&one))
}
