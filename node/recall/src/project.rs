//! The one way to read a project: select all of its memories with their summaries, rank those, and only then cut and read rows.
//! A project's own list has no limit, so no other project's data can change a result.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_domain::base::id::{Item, LinkId, MemoryId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_domain::state::tables::typed::TenantRows;

use crate::briefing::Summary;
use crate::index::{Document, Filter, TenantIndex};

/// A memory that may be shown.
#[derive(Clone)]
pub(crate) struct Candidate {
    pub(crate) id: MemoryId,
    pub(crate) summary: Arc<Summary>,
}

impl Candidate {
    pub(crate) fn of(rows: TenantRows<'_>, memory: &Memory) -> Self {
        Self {
            id: memory.id,
            summary: Arc::new(Summary::of(rows, memory)),
        }
    }

    /// `None` unless it is current, because the index may be ahead of the caller's rows.
    pub(crate) fn read(&self, rows: TenantRows<'_>, now: Millis) -> Option<Memory> {
        rows.memory(self.id)
            .filter(|memory| memory.state_at(now) == State::Current)
    }
}

/// The memories that pass a filter, that the caller may read, and that are wanted, in no particular order.
pub(crate) fn select(
    rows: TenantRows<'_>,
    index: &RwLock<TenantIndex>,
    filter: &Filter,
    is_wanted: &dyn Fn(&Summary) -> bool,
) -> Vec<Candidate> {
    select_among(rows, is_wanted, |visit| {
        index.read().visit_memories(filter, rows.permissions(), visit)
    })
}

/// The same for a write, which only the `limit` memories nearest to its vector concern. Those without a vector are added to them.
pub(crate) fn select_nearest(
    rows: TenantRows<'_>,
    index: &RwLock<TenantIndex>,
    filter: &Filter,
    is_wanted: &dyn Fn(&Summary) -> bool,
    (vector, limit): (&Vector, usize),
) -> Vec<Candidate> {
    let may_be_wanted = |summary: &Summary| summary.depends_on_reader || is_wanted(summary);
    select_among(rows, is_wanted, |visit| {
        index
            .read()
            .visit_nearest_memories((filter, rows.permissions()), (vector, limit), &may_be_wanted, visit);
    })
}

type Visit<'a> = &'a mut dyn FnMut(MemoryId, Option<&Arc<Summary>>);

fn select_among(
    rows: TenantRows<'_>,
    is_wanted: &dyn Fn(&Summary) -> bool,
    list: impl FnOnce(Visit<'_>),
) -> Vec<Candidate> {
    let is_end_user = rows.permissions().is_some_and(|own| own.end_user().is_some());
    let mut selected = Vec::new();
    let mut unsummarized = Vec::new();
    list(&mut |id, summary| match summary {
        Some(summary) if !summary.depends_on_reader => {
            if is_wanted(summary) && (!is_end_user || summary.reaches_end_users) {
                let summary = Arc::clone(summary);
                selected.push(Candidate { id, summary });
            }
        }
        _ => unsummarized.push(id),
    });
    for memory in unsummarized.into_iter().filter_map(|id| rows.memory(id)) {
        let candidate = Candidate::of(rows, &memory);
        if is_wanted(&candidate.summary) {
            selected.push(candidate);
        }
    }
    selected
}

/// Orders candidates by a weight and then a time, highest first. The ID breaks ties, so every replica gives the same order.
pub(crate) fn ranked<'a>(
    candidates: &'a [Candidate],
    rank_of: &dyn Fn(&Summary) -> Option<(u32, i64)>,
) -> Vec<&'a Candidate> {
    let mut keyed = Vec::with_capacity(candidates.len());
    for candidate in candidates {
        if let Some(rank) = rank_of(&candidate.summary) {
            keyed.push((rank, candidate));
        }
    }
    // Slots are mostly in the order of time, and the stable sort makes use of such runs.
    keyed.order_by_key(|(rank, candidate)| Reverse((*rank, u128::from_be_bytes(candidate.id.bytes()))));
    keyed.into_iter().map(|(_, candidate)| candidate).collect()
}

/// Memories with their summaries.
#[derive(Default)]
pub struct Summaries(pub(crate) Vec<Candidate>);

impl Summaries {
    /// Those of the memories among these documents, for an index. `rows` are unrestricted, and at least as new as the documents.
    pub fn of_documents(rows: TenantRows<'_>, documents: &[Document]) -> Self {
        let mut all = Vec::new();
        for document in documents {
            if let Item::Memory(id) = document.item
                && let Some(memory) = rows.memory(id)
            {
                all.push(Candidate::of(rows, &memory));
            }
        }
        Self(all)
    }

    /// Those that pass a filter and that the caller may read.
    pub fn select(rows: TenantRows<'_>, index: &RwLock<TenantIndex>, filter: &Filter) -> Self {
        Self(select(rows, index, filter, &|_| true))
    }

    fn ids_by(&self, rank_of: &dyn Fn(&Summary) -> Option<(u32, i64)>) -> Vec<MemoryId> {
        ranked(&self.0, rank_of).iter().map(|one| one.id).collect()
    }

    /// The highest ID first.
    pub fn newest(&self) -> Vec<MemoryId> {
        self.ids_by(&|_| Some((0, 0)))
    }

    /// The one that was stored or changed last comes first.
    pub fn last_changed(&self) -> Vec<MemoryId> {
        self.ids_by(&|summary| Some((0, summary.updated_at)))
    }

    /// Those that have links, the one with the most first, and then the oldest.
    pub fn most_linked(&self) -> Vec<MemoryId> {
        self.ids_by(&|summary| {
            (summary.link_count > 0).then_some((summary.link_count, summary.valid_from.saturating_neg()))
        })
    }

    /// Their open or their settled conflicts, newest first. The caller may be unable to read the other end.
    pub fn conflicts(&self, are_open: bool) -> Vec<LinkId> {
        let all: BTreeSet<LinkId> = self.0.iter().flat_map(|one| one.summary.conflicts(are_open)).collect();
        all.into_iter().rev().collect()
    }
}
