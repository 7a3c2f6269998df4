//! timeline: what happened, newest first: to a memory and its neighbourhood, to what a query finds, or to a whole scope.
//! A scope is answered from the feed of changes, single memories from their own rows, which reach back further.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::change::{Change, ChangeKind};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{ChangeReason, Memory};
use waggle_domain::state::curation::is_extracted;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::query_request::Mode;
use waggle_proto::wire::{self, QueryRequest, TimelineItem, TimelineReply, TimelineRequest};
use waggle_recall::graph::{Projects, Walk};

use super::feed::{self, Wanted};
use super::folds::Folds;
use super::{query, views};
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Most items of one answer.
const ITEMS_MAX: u32 = 200;
/// Deepest walk.
const DEPTH_MAX: u32 = waggle_config::limits::DEPTH_MAX as u32;
/// Memories whose rows are read for one answer.
const MEMORIES_MAX: usize = 200;
/// Rows of each sort that are read of one memory.
const ROWS_MAX: usize = 200;
/// Longest summary in bytes.
const SUMMARY_BYTES_MAX: usize = 200;

pub(super) async fn handle(engine: &Arc<Engine>, request: TimelineRequest) -> Result<TimelineReply, CallError> {
    let call = Call::new(engine, request.context.clone())?;
    let scope = wire::scope_of(request.scope.clone())?;
    let by_query = !request.query.trim().is_empty();
    let id = wire::optional_memory_id("node_id", &request.id)?;
    if by_query && id.is_some() {
        return Err(CallError::invalid("query", "give node_id or query, not both"));
    }
    if !(1..=ITEMS_MAX).contains(&request.limit) {
        return Err(CallError::invalid(
            "limit",
            format!("{}; 1 to {ITEMS_MAX}", request.limit),
        ));
    }
    let by_query = by_query || (request.by_time_said && id.is_none());
    let found = if by_query {
        recalled(engine, &request).await?
    } else {
        call.linearize().await?;
        Vec::new()
    };
    call.read(move |engine, rows| {
        let until = request.until.map_or(engine.now(rows), Millis);
        let asked = Asked {
            wanted: Wanted::new(&scope),
            limit: usize::try_from(request.limit).unwrap_or(0),
            since: request.since.map_or(Millis(i64::MIN), Millis),
            until,
            evidence: request.include_evidence || request.by_time_said,
            only_said: request.by_time_said,
        };
        let (mut items, more) = match id {
            Some(given) => asked.of_memories(rows, &around(rows, given, &request, until)?),
            None if by_query => asked.of_memories(rows, &found),
            None if request.lines_only => asked.of_lines(rows, &scope.project_key(), &request),
            None => asked.of_scope(rows),
        };
        for item in items.iter_mut().filter(|item| item.kind == "node_created") {
            let evidence = rows
                .evidence(wire::memory_id("node_id", &item.memory_id)?, ROWS_MAX)
                .into_iter();
            let said = evidence.filter(|(_, evidence)| evidence.turn.is_some());
            item.said_at = said.map(|(_, evidence)| evidence.observed_at.0).min();
        }
        Ok(TimelineReply {
            items,
            until: until.0,
            more,
        })
    })
    .await
}

/// What a query finds, by the same recall as query_graph, closed ones too.
async fn recalled(engine: &Arc<Engine>, request: &TimelineRequest) -> Result<Vec<MemoryId>, CallError> {
    let question = QueryRequest {
        context: request.context.clone(),
        scope: request.scope.clone(),
        query: request.query.clone(),
        max_nodes: request.limit,
        max_depth: 0,
        mode: Mode::Graph.into(),
        // With kinds, a blank query lists the newest.
        kinds: Kind::ALL.iter().map(|kind| kind.number().into()).collect(),
        include_invalidated: true,
        strict_scope: true,
        ..QueryRequest::default()
    };
    let reply = query::without_reranking(engine, question).await?;
    let ids = reply.nodes.iter().filter_map(|hit| hit.memory.as_ref());
    let ids = ids.map(|memory| wire::memory_id("node_id", &memory.id));
    ids.collect::<Result<_, _>>().map_err(Into::into)
}

/// A memory and its neighbourhood; an erased one is alone.
fn around(
    rows: TenantRows<'_>,
    given: MemoryId,
    request: &TimelineRequest,
    now: Millis,
) -> Result<Vec<MemoryId>, CallError> {
    let id = rows.follow(given);
    let Some(start) = rows.memory(id) else {
        return match rows.tombstone(id) {
            Some(_) => Ok(vec![id]),
            None => Err(CallError::not_found("memory", &given.to_string())),
        };
    };
    let walk = Walk {
        depth_max: request.max_depth.min(DEPTH_MAX),
        closed_too: true,
        scheduled_too: true,
        now,
        projects: Projects::of(&start),
        may_cross: true,
    };
    let reached = walk.from(rows, &[id]).into_iter().map(|reached| reached.memory.id);
    Ok(std::iter::once(id).chain(reached).collect())
}

struct Asked {
    wanted: Wanted,
    limit: usize,
    since: Millis,
    until: Millis,
    evidence: bool,
    only_said: bool,
}

impl Asked {
    fn of_scope(&self, rows: TenantRows<'_>) -> (Vec<TimelineItem>, bool) {
        let mut items = Vec::new();
        for (number, change) in feed::changes_back(rows, rows.last_change_by(self.until)) {
            if change.at < self.since {
                return (items, false);
            }
            let counts = self.evidence || change.kind != ChangeKind::Evidence;
            if counts && self.wanted.has(&change.scope) {
                if items.len() == self.limit {
                    return (items, true);
                }
                items.push(of_change(rows, number, &change));
            }
        }
        (items, feed::begins_after(rows, self.since))
    }

    /// What happened to the lines of a project's page, or without a project, to those of every page but the end users'.
    fn of_lines(&self, rows: TenantRows<'_>, project: &str, request: &TimelineRequest) -> (Vec<TimelineItem>, bool) {
        let as_activity = request.as_activity;
        let mut items: Vec<TimelineItem> = Vec::new();
        let mut folds = Folds::default();
        for (number, change) in feed::changes_back(rows, rows.last_change_by(self.until)) {
            if change.at < self.since {
                return (items, false);
            }
            let key = change.scope.project_key();
            let is_here = key == project || key.is_empty() || (project.is_empty() && !is_end_user(&key));
            let memory = match change.kind {
                _ if !is_here || folds.covers(number) => continue,
                _ if !request.author.is_empty() && change.author.0 != request.author => continue,
                ChangeKind::Deleted if as_activity => None,
                ChangeKind::Created | ChangeKind::Updated | ChangeKind::Closed => match rows.memory(change.memory) {
                    Some(memory) if !is_extracted(&memory) => Some(memory),
                    _ => continue,
                },
                _ => continue,
            };
            // The copy's own change says the same.
            let has_copy = |memory: &Memory| rows.line(memory).continuation().is_some();
            if change.kind != ChangeKind::Created && memory.as_ref().is_some_and(has_copy) {
                continue;
            }
            let is_in_run = as_activity && memory.as_ref().is_none_or(|memory| memory.attributes.is_document());
            if let Some(last) = items
                .last_mut()
                .filter(|last| is_in_run && last.count > 0 && last.folded_since.is_none())
                && (&last.author, &last.project) == (&change.author.0, &change.scope.project)
                && last.line.is_some() == memory.is_some()
            {
                last.count += 1;
                continue;
            }
            if items.len() == self.limit {
                return (items, true);
            }
            let successor = memory.as_ref().and_then(|memory| rows.resolved(memory.superseded_by?));
            let may_fold = as_activity && request.folds && request.author.is_empty() && !is_in_run;
            let fold = may_fold
                .then(|| folds.starting_at(rows, number, &change, self.since))
                .flatten();
            items.push(TimelineItem {
                count: fold.map_or(u32::from(is_in_run), |(count, _)| count),
                folded_since: fold.map(|(_, since)| since.0),
                project: Some(change.scope.project.clone())
                    .filter(|_| is_in_run || fold.is_some())
                    .unwrap_or_default(),
                line: memory.map(|memory| feed::listed(rows, &memory, self.until)),
                successor: successor.map(|successor| feed::listed(rows, &successor, self.until)),
                ..of_change(rows, number, &change)
            });
        }
        (items, feed::begins_after(rows, self.since))
    }

    fn of_memories(&self, rows: TenantRows<'_>, ids: &[MemoryId]) -> (Vec<TimelineItem>, bool) {
        let mut items = Vec::new();
        let mut links: BTreeSet<LinkId> = BTreeSet::new();
        let mut is_cut = ids.len() > MEMORIES_MAX;
        for id in ids.iter().take(MEMORIES_MAX) {
            if let Some(memory) = rows.memory(*id) {
                if self.wanted.has_memory(rows, &memory) {
                    is_cut |= memory.version.max(memory.evidence_count) as usize > ROWS_MAX
                        || views::has_more_links(rows, &memory, ROWS_MAX);
                    self.of_memory(rows, &memory, &mut links, &mut items);
                }
            } else if let Some(tombstone) = rows.tombstone(*id) {
                items.push(TimelineItem {
                    kind: "node_deleted".to_owned(),
                    at: tombstone.deleted_at.0,
                    memory_id: id.bytes().to_vec(),
                    author: tombstone.author.0,
                    ..TimelineItem::default()
                });
            }
        }
        items.retain(|item| !self.only_said || item.kind == "evidence");
        items.retain(|item| item.at >= self.since.0 && item.at <= self.until.0);
        // Of one moment, what was written later stands first.
        items.order_by(|a, b| b.at.cmp(&a.at).then(b.number.cmp(&a.number)));
        let more = is_cut || items.len() > self.limit;
        items.truncate(self.limit);
        (items, more)
    }

    fn of_memory(
        &self,
        rows: TenantRows<'_>,
        memory: &Memory,
        links: &mut BTreeSet<LinkId>,
        items: &mut Vec<TimelineItem>,
    ) {
        let item = |kind: &str, at: Millis, summary: String, author: &str, number: u32| TimelineItem {
            kind: kind.to_owned(),
            at: at.0,
            label: memory.label.clone(),
            summary,
            memory_id: memory.id.bytes().to_vec(),
            link_id: Vec::new(),
            author: author.to_owned(),
            number: u64::from(number),
            ..TimelineItem::default()
        };
        let stored = feed::cut(&memory.content, SUMMARY_BYTES_MAX).to_owned();
        items.push(item("node_created", memory.recorded_at, stored, &memory.author.0, 0));
        for version in rows.versions(memory.id, ROWS_MAX) {
            let next = version.version.saturating_add(1);
            let ended = matches!(version.reason, ChangeReason::Resolve | ChangeReason::Ended);
            let summary = format!("version {next}: {}", version.reason.word());
            let kind = match version.reason {
                // Said again: the evidence itself tells it.
                ChangeReason::Merge => continue,
                _ if ended => "node_closed",
                _ => "node_updated",
            };
            items.push(item(kind, version.replaced_at, summary, &version.replaced_by.0, next));
        }
        if self.evidence {
            for (number, evidence) in rows.evidence_of(memory, ROWS_MAX) {
                let evidence = waggle_recall::turns::blank_quote(rows, evidence);
                let said = feed::cut(&evidence.text, SUMMARY_BYTES_MAX).to_owned();
                items.push(item("evidence", evidence.observed_at, said, &evidence.author.0, number));
            }
        }
        for link in rows.links_at(memory.id, ROWS_MAX) {
            if links.insert(link.id) {
                of_link(rows, &link, items);
            }
        }
    }
}

fn of_link(rows: TenantRows<'_>, link: &Link, items: &mut Vec<TimelineItem>) {
    items.push(linked(
        rows,
        link,
        format!("edge_{}", link.relationship),
        link.created_at,
        &link.author.0,
    ));
    let resolution = link.resolution.as_ref().filter(|resolution| resolution.resolved);
    if let Some(resolution) = resolution {
        let by = resolution.by.as_ref().map(|by| by.0.clone()).unwrap_or_default();
        let at = resolution.at.unwrap_or(link.created_at);
        items.push(linked(rows, link, "conflict_resolved".to_owned(), at, &by));
    }
}

fn linked(rows: TenantRows<'_>, link: &Link, kind: String, at: Millis, author: &str) -> TimelineItem {
    let label = |id| rows.memory(id).map(|memory| memory.label).unwrap_or_default();
    let settled = kind == "conflict_resolved";
    let winner = link.resolution.as_ref().and_then(|resolution| resolution.winner);
    let summary = match (settled, winner) {
        (true, Some(winner)) => format!("in favour of {}", label(winner)),
        (true, None) => "both stay".to_owned(),
        (false, _) => format!("{} -> {}", label(link.source), label(link.target)),
    };
    TimelineItem {
        kind,
        at: at.0,
        label: label(link.source),
        summary: feed::cut(&summary, SUMMARY_BYTES_MAX).to_owned(),
        memory_id: link.source.bytes().to_vec(),
        link_id: link.id.bytes().to_vec(),
        author: author.to_owned(),
        number: 0,
        ..TimelineItem::default()
    }
}

fn of_change(rows: TenantRows<'_>, number: u64, change: &Change) -> TimelineItem {
    let link = change.link.and_then(|id| rows.link(id));
    let kind = match change.kind {
        ChangeKind::Created => "node_created".to_owned(),
        ChangeKind::Updated => "node_updated".to_owned(),
        ChangeKind::Closed => "node_closed".to_owned(),
        ChangeKind::Deleted => "node_deleted".to_owned(),
        ChangeKind::Merged => "node_merged".to_owned(),
        ChangeKind::Evidence => "evidence".to_owned(),
        ChangeKind::Linked => format!("edge_{}", change.relationship.map_or("", |r| r.word())),
        ChangeKind::Resolved => "conflict_resolved".to_owned(),
        ChangeKind::Reopened => "conflict_reopened".to_owned(),
    };
    if let Some(link) = link {
        let item = linked(rows, &link, kind, change.at, &change.author.0);
        return TimelineItem { number, ..item };
    }
    // What was erased since has no words any more.
    let memory = rows.memory(change.memory);
    let summary = match (change.kind, &memory, change.other) {
        (ChangeKind::Merged, _, Some(other)) => format!("merged into {other}"),
        (ChangeKind::Created, Some(memory), _) => feed::cut(&memory.content, SUMMARY_BYTES_MAX).to_owned(),
        (ChangeKind::Updated | ChangeKind::Closed | ChangeKind::Evidence, ..) => format!("version {}", change.version),
        _ => String::new(),
    };
    TimelineItem {
        kind,
        at: change.at.0,
        label: memory.map(|memory| memory.label).unwrap_or_default(),
        summary,
        memory_id: change.memory.bytes().to_vec(),
        link_id: change.link.map(|id| id.bytes().to_vec()).unwrap_or_default(),
        author: change.author.0.clone(),
        number,
        ..TimelineItem::default()
    }
}
