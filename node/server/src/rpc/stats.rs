//! get_stats: from counters that apply keeps. A project's two lists come from its summaries.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Confidence, Relationship};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Counters;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{ConnectedMemory, LinkCount, StatsReply, StatsRequest};
use waggle_recall::project::Summaries;

use super::scoped::{Also, Scoped, paged};
use super::{feed, views};
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;

/// Memories in the lists of the most recent and the best connected.
const LISTED: usize = 10;
/// The newest changes of a tenant that order its recent memories. If they name too few, the newest IDs follow.
const CHANGES_MAX: usize = 500;

pub(super) async fn handle(engine: &Arc<Engine>, request: StatsRequest) -> Result<StatsReply, CallError> {
    let call = Call::new(engine, request.context)?;
    call.linearize().await?;
    let shard = call.shard;
    // The feed is shared with all other end users.
    let listed = call
        .rights
        .viewer
        .end_user
        .clone()
        .unwrap_or_else(|| request.project.clone());
    let listed = Scope {
        project: listed,
        ..Scope::default()
    };
    let scope = Scoped::resolve(&call, &listed).await?;
    scope.warm(&call).await?;
    call.read(move |engine, rows| {
        let memories = scope.select(engine, shard, rows, Also::ScheduledAndClosed)?;
        let names = scope.projects().filter(|_| !request.project.trim().is_empty());
        Ok(counted(engine, shard, rows, names, memories.as_ref()))
    })
    .await
}

/// `names` are the keys of one project, or `None` for all that the caller reads.
fn counted(
    engine: &Engine,
    shard: ShardId,
    rows: TenantRows<'_>,
    names: Option<&[String]>,
    memories: Option<&Summaries>,
) -> StatsReply {
    let now = engine.now(rows);
    let mut state = rows.state();
    let stored = Vec::from_iter(names.into_iter().flatten().filter_map(|key| rows.project(key)));
    let mut counters = match names {
        Some(_) => Counters::of_all(&stored),
        None => state.counters.clone(),
    };
    let in_project = |key: &str| names.is_none_or(|names| names.iter().any(|name| name == key));
    if rows.permissions().is_some_and(|permissions| permissions.has_rules()) {
        state.most_connected = crate::guards::permissions::count_links(rows, in_project, &mut counters);
    } else if let Some(memories) = memories {
        state.most_connected = most_linked(rows, memories);
    }
    let recent = recently_changed(rows, now, memories);
    let links_by_kind = Relationship::ALL.iter().flat_map(|relationship| {
        let counters = &counters;
        Confidence::ALL.iter().filter_map(move |confidence| {
            let row = counters.links.get(usize::from(relationship.number()))?;
            let count = *row.get(usize::from(confidence.number()))?;
            (count > 0).then_some(LinkCount {
                relationship: u32::from(relationship.number()),
                confidence: u32::from(confidence.number()),
                count,
            })
        })
    });
    let index = engine.index_status(shard, rows, &Reach::Tenant);
    StatsReply {
        memories: counters.memories(),
        links: counters.links_total(),
        memories_by_kind: counters.memories_by_kind.to_vec(),
        links_by_kind: links_by_kind.collect(),
        open_conflicts: counters.open_conflicts,
        closed: counters.memories_closed,
        sessions: counters.sessions,
        turns: counters.turns,
        text_bytes: counters.text_bytes,
        awaiting_vectors: state.awaiting_vectors,
        embedding_model: engine.embedder.model().to_owned(),
        index_state: index.word.to_owned(),
        index_bytes: u64::try_from(index.bytes).unwrap_or(u64::MAX),
        index_documents: u64::try_from(index.documents).unwrap_or(u64::MAX),
        most_connected: state
            .most_connected
            .iter()
            .filter_map(|(id, links)| {
                let memory = rows
                    .memory(*id)
                    .filter(|memory| in_project(&memory.scope.project_key()))?;
                Some(ConnectedMemory {
                    id: id.bytes().to_vec(),
                    label: memory.label,
                    links: *links,
                })
            })
            .collect(),
        most_recent: recent.iter().map(|memory| views::brief(rows, memory, now).0).collect(),
        project_known: names.is_none() || !stored.is_empty(),
    }
}

/// With the number of their links that the caller can read.
fn most_linked(rows: TenantRows<'_>, project: &Summaries) -> Vec<(MemoryId, u32)> {
    let mut linked = Vec::new();
    for memory in project.most_linked().into_iter().filter_map(|id| rows.memory(id)) {
        if linked.len() == LISTED {
            break;
        }
        let count = match rows.permissions() {
            Some(_) => rows.links_at(memory.id, memory.link_count as usize).len() as u32,
            None => memory.link_count,
        };
        if count > 0 {
            linked.push((memory.id, count));
        }
    }
    linked.order_by_key(|(id, count)| (std::cmp::Reverse(*count), *id));
    linked
}

/// The current memories of a project or the tenant that were stored or changed last, newest first.
fn recently_changed(rows: TenantRows<'_>, now: Millis, project: Option<&Summaries>) -> Vec<Memory> {
    let ids: Box<dyn Iterator<Item = MemoryId>> = match project {
        Some(memories) => Box::new(memories.last_changed().into_iter()),
        None => {
            let changes = feed::changes_back(rows, rows.state().changes).take(CHANGES_MAX);
            let changed = changes
                .filter(|(_, change)| change.link.is_none())
                .map(|(_, change)| change.memory);
            let newest = paged(|last: Option<&Memory>| rows.memories_before(last.map(|one| one.id), LISTED));
            Box::new(changed.chain(newest.map(|memory| memory.id)))
        }
    };
    let mut seen = BTreeSet::new();
    ids.filter(|id| seen.insert(*id))
        .filter_map(|id| rows.memory(id))
        .filter(|memory| memory.state_at(now) == State::Current)
        .take(LISTED)
        .collect()
}
