//! The results of recall as wire messages.

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Role;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::quotation::shows_pasted;
use waggle_language::time_words::TimeOrder;
use waggle_proto::wire::{self, AnswerExplain, FusionHit, HitExplain, Interpretation, QueryReply, ReadPoint};

use waggle_recall::index::Hit;
use waggle_recall::pipeline::news::List;
use waggle_recall::pipeline::{
    Body, Entry, Group, GroupKind, MemoryHit, Recall, Request, Thread, TurnHit, entries_within,
};
use waggle_recall::turns::Ended;

use super::views;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;

pub(super) fn reply(
    engine: &Engine,
    shard: ShardId,
    rows: TenantRows<'_>,
    request: &Request,
    mut recall: Recall,
    warnings: Vec<String>,
) -> Result<QueryReply, CallError> {
    let view = View { rows, request };
    let counts = recall.search.counts;
    let reach = Reach::of_search(&request.scope.project_key());
    let mut reply = QueryReply {
        total_in_scope: recall.total_in_scope,
        warnings,
        interpreted: Some(interpretation(request, recall.period_empty)),
        explain: request.explain.then(|| AnswerExplain {
            candidates: recall.search.candidates as u64,
            removed_by_scope: counts.removed_by_scope as u64,
            removed_by_state: (counts.removed_closed + counts.removed_scheduled) as u64,
            removed_by_type_or_tag: counts.removed_by_type_or_tag as u64,
            index_documents: engine.index_status(shard, rows, &reach).documents as u64,
            best_cosine: recall.search.best_cosine.unwrap_or(0.0),
            model: engine.embedder.model().to_owned(),
        }),
        read_at: Some(ReadPoint {
            shard: shard.0,
            applied_index: engine.applied_index(shard)?,
            stamp: request.recorded_until.unwrap_or(request.now).0,
        }),
        more: recall.more,
        is_narrowed: request.narrowing.is_some(),
        is_exact: request.is_exact(),
        memories_beyond: recall.unread.memories as u32,
        turns_beyond: recall.unread.turns as u32,
        weak: recall.weak,
        awaiting_vectors: recall.search.awaiting_vectors as u64,
        closest: recall.closest.iter().map(|entry| view.weak(entry)).collect(),
        total: recall.total.map(|total| wire::ListTotal {
            notes: total.notes as u64,
            sections: total.sections as u64,
            turns: total.turns as u64,
        }),
        groups: recall
            .groups
            .iter()
            .filter_map(|one| group(one, &recall.entries))
            .collect(),
        ..QueryReply::default()
    };
    if let Some(empty) = recall.empty {
        (reply.empty_reason, reply.hint) = (empty.reason.to_owned(), empty.hint);
    }
    let within = entries_within(&recall.entries, request.json_bytes_max);
    for entry in recall.entries.split_off(within) {
        match entry.body {
            Body::Memory(_) => reply.memories_beyond += 1,
            Body::Turn(..) => reply.turns_beyond += 1,
        }
    }
    let (mut memories, mut conflicts): (Vec<Memory>, Vec<Link>) = Default::default();
    for entry in recall.entries {
        let (is_turn, id) = match &entry.body {
            Body::Memory(hit) => {
                reply.nodes.push(view.memory(&entry, hit));
                (false, hit.memory.id.bytes())
            }
            Body::Turn(hit, _) => {
                reply.turns.extend(view.exchange(&entry));
                (true, hit.turn.id.bytes())
            }
        };
        let (id, score) = (id.to_vec(), entry.hit.score);
        reply.ranking.push(FusionHit { is_turn, id, score });
        if let Body::Memory(mut hit) = entry.body {
            hit.conflicts
                .retain(|link| conflicts.iter().all(|known| known.id != link.id));
            conflicts.append(&mut hit.conflicts);
            memories.push(hit.memory);
        }
    }
    reply.links = views::links_among(rows, &memories);
    reply.conflicts = conflicts.iter().map(wire::link).collect();
    Ok(reply)
}

pub(super) fn of_list(
    engine: &Engine,
    shard: ShardId,
    rows: TenantRows<'_>,
    request: &Request,
    list: List,
    warnings: Vec<String>,
) -> Result<QueryReply, CallError> {
    let mut listed = reply(engine, shard, rows, request, list.recall, warnings)?;
    listed.is_news = true;
    listed.takes_turns = list.takes_turns;
    if let Some(read) = &mut listed.interpreted {
        read.period_from = list.period.map(|(from, _)| from.0);
        read.period_to = list.period.map(|(_, to)| to.0);
    }
    for hit in &mut listed.nodes {
        let id = hit
            .memory
            .as_ref()
            .and_then(|memory| wire::memory_id("id", &memory.id).ok());
        hit.listed_at = id.and_then(|id| list.times.get(&Item::Memory(id))).map(|at| at.0);
    }
    if listed.empty_reason.is_empty() {
        let why = if list.is_unanswered {
            "Nothing matches the question well. "
        } else {
            ""
        };
        let mut period = String::new();
        if let Some((from, to)) = list.period {
            period.extend((from.0 != i64::MIN).then(|| format!(" from {from}")));
            period.extend((to.0 != i64::MAX).then(|| format!(" until {}", to.plus(-1))));
        }
        listed.hint = format!("{why}This is the list{period}, with notes before conversations and the newest first");
    }
    Ok(listed)
}

/// `None` if the reply has none of its members.
fn group(group: &Group, entries: &[Entry]) -> Option<wire::HitGroup> {
    let mut members = Vec::new();
    for entry in entries {
        if let Item::Memory(id) = entry.hit.item
            && group.members.contains(&id)
        {
            members.push(id.bytes().to_vec());
        }
    }
    let kind = match group.kind {
        GroupKind::Repetitions => wire::hit_group::Kind::Repetitions,
        GroupKind::Notes => wire::hit_group::Kind::Notes,
        GroupKind::Sections => wire::hit_group::Kind::Sections,
    };
    (!members.is_empty()).then(|| wire::HitGroup {
        kind: kind.into(),
        size: group.members.len() as u64,
        members,
    })
}

pub(super) struct View<'a> {
    pub(super) rows: TenantRows<'a>,
    pub(super) request: &'a Request,
}

impl View<'_> {
    /// The turn that matches, then its other side; nothing for a memory.
    pub(super) fn exchange(&self, entry: &Entry) -> Vec<wire::TurnHit> {
        let Body::Turn(hit, other) = &entry.body else {
            return Vec::new();
        };
        let ended = Ended {
            rows: self.rows,
            at: self.request.at(),
        };
        // The memories' present state says nothing about what was known earlier.
        let is_doubtful = |hit: &TurnHit| {
            entry.possibly_outdated
                || (!hit.superseded && self.request.known_at.is_none() && ended.is_in_part_of(&hit.turn))
        };
        let own = wire::TurnHit {
            possibly_outdated: is_doubtful(hit),
            explain: self.request.explain.then(|| explained(&entry.hit)),

            ..self.turn(hit, entry)
        };
        let other = other.as_ref().map(|other| wire::TurnHit {
            context: true,
            possibly_outdated: is_doubtful(other),
            ..self.turn(other, entry)
        });
        [own].into_iter().chain(other).collect()
    }

    pub(super) fn thread(&self, thread: &Thread) -> wire::Thread {
        let turn = |hit: &TurnHit| wire::TurnHit {
            possibly_outdated: waggle_recall::pipeline::was_corrected(self.rows, self.request, &hit.turn),
            ..self.unranked(hit)
        };
        let turns = thread.turns.iter().map(turn).collect();
        let note = |memory: &Memory| wire::NodeHit {
            memory: Some(views::brief(self.rows, memory, self.request.at()).0),
            ..wire::NodeHit::default()
        };
        wire::Thread {
            hit_id: match thread.entry {
                Some(Item::Turn(id)) => id.bytes().to_vec(),
                Some(Item::Memory(id)) => id.bytes().to_vec(),
                None => Vec::new(),
            },
            turns,
            notes: thread.notes.iter().map(note).collect(),
        }
    }

    fn turn(&self, hit: &TurnHit, entry: &Entry) -> wire::TurnHit {
        wire::TurnHit {
            score: entry.hit.score,
            outside_period: entry.outside_period,
            ..self.unranked(hit)
        }
    }

    fn unranked(&self, hit: &TurnHit) -> wire::TurnHit {
        let turn = &hit.turn;
        let site = self.rows.origin_site(RecordKey::Turn(turn.id), &turn.author);
        wire::TurnHit {
            turn_id: turn.id.bytes().to_vec(),
            scope: Some(wire::scope(&turn.scope)),
            turn_index: turn.turn_index,
            role: u32::from(turn.role.number()),
            text: turn.text.clone(),
            truncated: hit.truncated,
            pasted: turn.role == Role::User && is_pasted(hit),
            branch: hit.branch.clone(),
            observed_at: turn.observed_at.0,
            memory_ids: hit.memories.iter().map(|id| id.bytes().to_vec()).collect(),
            superseded: hit.superseded,
            origin_site: site.unwrap_or_default(),
            author: turn.author.to_string(),
            ..wire::TurnHit::default()
        }
    }

    fn memory(&self, entry: &Entry, hit: &MemoryHit) -> wire::NodeHit {
        let explain = match &hit.path {
            Some(path) => HitExplain {
                path: path.iter().map(|link| link.bytes().to_vec()).collect(),
                ..HitExplain::default()
            },
            None if hit.matches => explained(&entry.hit),
            // A listed memory or a successor has no scores of its own.
            None => HitExplain::default(),
        };
        wire::NodeHit {
            memory: Some(views::brief_with(
                self.rows,
                &hit.memory,
                self.request.at(),
                &hit.conflicts,
            )),
            score: entry.hit.score,
            support: hit.path.is_some(),
            turn_ids: entry.hit.turns.iter().map(|turn| turn.bytes().to_vec()).collect(),
            learned_later: hit.learned_later,
            outside_period: entry.outside_period,
            explain: self.request.explain.then_some(explain),
            possibly_outdated: entry.possibly_outdated,
            passage_start: hit.passage_start.and_then(|start| u32::try_from(start).ok()),
            replaces: hit.replaces.clone().unwrap_or_default(),
            listed_at: None,
        }
    }

    fn weak(&self, entry: &Entry) -> wire::WeakHit {
        match &entry.body {
            Body::Memory(hit) => wire::WeakHit {
                node: Some(self.memory(entry, hit)),
                turn: None,
            },
            Body::Turn(hit, _) => wire::WeakHit {
                node: None,
                turn: Some(self.turn(hit, entry)),
            },
        }
    }
}

/// A single line that is shown whole has its introduction with it.
fn is_pasted(hit: &TurnHit) -> bool {
    let message = if hit.uncut.is_empty() {
        &hit.turn.text
    } else {
        &hit.uncut
    };
    hit.is_from_deep_in_long_turn() || (message.contains('\n') && shows_pasted(message, &hit.turn.text))
}

fn explained(hit: &Hit) -> HitExplain {
    HitExplain {
        lexical: hit.bm25,
        lexical_rank: hit.lexical_rank.unwrap_or(0),
        dense: hit.cosine.unwrap_or(0.0),
        dense_rank: hit.dense_rank.unwrap_or(0),
        matched_words: hit.matched_terms.clone(),
        ..HitExplain::default()
    }
}

fn interpretation(request: &Request, period_empty: bool) -> Interpretation {
    let intent = &request.intent;
    let order = match intent.order {
        TimeOrder::None if intent.prefer_recent => "recent",
        TimeOrder::None => "",
        TimeOrder::Latest => "latest",
        TimeOrder::Oldest => "oldest",
        TimeOrder::Former => "former",
    };
    Interpretation {
        words: intent.words.clone(),
        period_from: request.period().map(|(from, _)| from.0),
        period_to: request.period().map(|(_, to)| to.0),
        as_of: request.as_of.map(|at| at.0),
        period_empty,
        order: order.to_owned(),
    }
}
