//! graph_diff: what changed in a period, from the feed of changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::change::{Change, ChangeKind};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, DiffCounts, DiffReply, DiffRequest};

use super::feed::{self, Wanted};
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Changes in the wanted scope that one answer covers. It reports a cut.
const CHANGES_MAX: usize = 50_000;
/// The bounds of a request's entries for each list; the counts go on.
const LISTED_MIN: usize = 500;
const LISTED_MAX: usize = 5_000;

pub(super) async fn handle(engine: &Arc<Engine>, request: DiffRequest) -> Result<DiffReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let wanted = Wanted::new(&wire::scope_of(request.scope)?);
    let since = Millis(request.since);
    call.linearize().await?;
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let until = request.until.map_or(now, Millis);
        if until < since {
            return Err(CallError::invalid(
                "until",
                format!("must not be before since ({since})"),
            ));
        }
        let listed_max = (request.listed_max as usize).clamp(LISTED_MIN, LISTED_MAX);
        Ok(Gathered::read(rows, &wanted, since, until).reply(rows, since, until, now, listed_max))
    })
    .await
}

/// What happened to one memory; of several things, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Said,
    Added,
    Updated,
    Closed,
    Deleted,
}

#[derive(Default)]
struct Gathered {
    memories: BTreeMap<MemoryId, Fate>,
    /// In the order of the feed, newest first, each once.
    order: Vec<MemoryId>,
    links: Vec<LinkId>,
    resolved: Vec<LinkId>,
    seen: BTreeSet<(bool, LinkId)>,
    incomplete: bool,
}

impl Gathered {
    fn read(rows: TenantRows<'_>, wanted: &Wanted, since: Millis, until: Millis) -> Self {
        let mut gathered = Self::default();
        let period = feed::changes_back(rows, rows.last_change_by(until)).take_while(|(_, change)| change.at >= since);
        let mut own = period.filter(|(_, change)| wanted.has(&change.scope)).fuse();
        for (_, change) in own.by_ref().take(CHANGES_MAX) {
            gathered.add(&change);
        }
        gathered.incomplete = own.next().is_some() || feed::begins_after(rows, since);
        gathered
    }

    fn add(&mut self, change: &Change) {
        let fate = match change.kind {
            ChangeKind::Created => Fate::Added,
            ChangeKind::Evidence => Fate::Said,
            ChangeKind::Updated => Fate::Updated,
            ChangeKind::Closed => Fate::Closed,
            ChangeKind::Deleted => Fate::Deleted,
            // What it was merged into tells of it.
            ChangeKind::Merged => return,
            ChangeKind::Linked | ChangeKind::Resolved | ChangeKind::Reopened => return self.add_link(change),
        };
        let known = self.memories.entry(change.memory).or_insert_with(|| {
            self.order.push(change.memory);
            fate
        });
        *known = fate.max(*known);
    }

    fn add_link(&mut self, change: &Change) {
        let Some(link) = change.link else { return };
        let settles = change.kind != ChangeKind::Linked;
        if self.seen.insert((settles, link)) {
            let list = if settles { &mut self.resolved } else { &mut self.links };
            list.push(link);
        }
    }

    /// From what happened to what is there now: an erased memory is a tombstone whatever else befell it, and what was
    /// ended and taken up again is not closed.
    fn reply(self, rows: TenantRows<'_>, since: Millis, until: Millis, now: Millis, listed_max: usize) -> DiffReply {
        let mut counts = DiffCounts::default();
        let mut reply = DiffReply {
            since: since.0,
            until: until.0,
            incomplete: self.incomplete,
            ..DiffReply::default()
        };
        for id in &self.order {
            let Some(memory) = rows.memory(*id) else {
                if let Some(tombstone) = rows.tombstone(*id) {
                    counts.deleted += 1;
                    push(
                        &mut reply.deleted,
                        feed::tombstone(*id, &tombstone),
                        listed_max,
                        &mut reply.more,
                    );
                }
                continue;
            };
            let fate = self.memories.get(id).copied().unwrap_or(Fate::Updated);
            let (list, count) = match fate {
                Fate::Added => (&mut reply.added, &mut counts.added),
                Fate::Closed if memory.valid_to.is_some() => (&mut reply.closed, &mut counts.closed),
                _ => (&mut reply.updated, &mut counts.updated),
            };
            *count += 1;
            push(list, feed::listed(rows, &memory, now), listed_max, &mut reply.more);
        }
        for link in self.links.iter().filter_map(|id| rows.link(*id)) {
            let (list, count) = if link.relationship.is_conflict() {
                (&mut reply.contradictions, &mut counts.contradictions)
            } else {
                (&mut reply.links, &mut counts.links)
            };
            *count += 1;
            push(list, wire::link(&link), listed_max, &mut reply.more);
        }
        for link in self.resolved.iter().filter_map(|id| rows.link(*id)) {
            if !link.is_open_conflict() {
                counts.resolved += 1;
                push(&mut reply.resolved, wire::link(&link), listed_max, &mut reply.more);
            }
        }
        reply.counts = Some(counts);
        reply
    }
}

fn push<T>(list: &mut Vec<T>, entry: T, listed_max: usize, more: &mut bool) {
    if list.len() < listed_max {
        list.push(entry);
    } else {
        *more = true;
    }
}
