//! memory_replay: the turns that a memory rests on, and those under the memories that it reflects on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waggle_config::limits::AROUND_MAX;
use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::namespace_of;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::RecordKey;
use waggle_domain::governance::policy::Policies;
use waggle_domain::graph::memory::{Evidence, State, TurnSpan};
use waggle_domain::graph::transcript::storage::Codec;
use waggle_domain::graph::transcript::{Turn, settings};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::quotation::shows_pasted;
use waggle_proto::wire::{self, ReplayEntry, ReplayReply, ReplayRequest, ReplaySpan};
use waggle_recall::turns::{self, Ended};
use waggle_store::Fault;

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::cap::{self, CAP_EXCEEDED, DAMAGED};

/// Memories of one walk.
const MEMORIES_MAX: usize = 4_096;
/// Pieces of evidence of one walk that are read.
const EVIDENCE_MAX: usize = 20_000;
/// Entries of one page.
const PAGE_ENTRIES_MAX: usize = 2 * AROUND_MAX + 1;
/// Neighbours on each side that are added even if they need further pages.
const ALWAYS_AROUND: u32 = 10;
/// Text of one page in bytes, unless its first entry alone is longer.
const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

pub(super) async fn handle(engine: &Arc<Engine>, request: ReplayRequest) -> Result<ReplayReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let start = wire::memory_id("memory_id", &request.memory_id)?;
    let mut page = Page {
        full: request.full || request.around > 0,
        entry_bytes_max: usize::try_from(request.entry_bytes_max)
            .unwrap_or(PAGE_BYTES_MAX)
            .clamp(1, PAGE_BYTES_MAX),
        shown: request.shown.into_iter().collect(),
        skip: usize::try_from(request.skip).unwrap_or(usize::MAX),
    };
    let (depth, shard) = (request.depth.unwrap_or(u32::MAX), call.shard);
    call.linearize().await?;
    call.read(move |engine, rows| {
        let policies = rows.settings();
        // A merged id leads to what took it in.
        let start = rows.follow(start);
        let (mut walk, cap) = if let Some(memory) = rows.memory(start) {
            let cap = depth_cap(&policies, &memory.scope.project);
            (Walk::from(rows, &policies, start, depth.min(cap)), cap)
        } else if let Some((turn, _)) = rows.turn_without_body(TurnId::from_bytes(start.bytes())) {
            // Recall shows an excerpt of a long turn; this is the way to the rest.
            page.full = true;
            (Walk::of_turn(&turn), depth_cap(&policies, &turn.scope.project))
        } else {
            return Ok(ReplayReply {
                depth_cap: depth_cap(&policies, ""),
                ..ReplayReply::default()
            });
        };
        walk.add_neighbours(rows, request.around.min(AROUND_MAX as u32));
        let ordered = walk.ordered();
        let mut reply = ReplayReply {
            found: true,
            memory: rows
                .memory(start)
                .map(|memory| super::views::brief(rows, &memory, engine.now(rows)).0),
            sections: sections_around(rows, start, request.sections_around, engine.now(rows)),
            depth_used: walk.depth_used,
            depth_cap: cap,
            walk_truncated: walk.truncated,
            rows_total: count(ordered.len()),
            ..ReplayReply::default()
        };
        let source = Source {
            engine,
            shard,
            rows,
            policies: &policies,
        };
        page.fill(&source, &ordered, &mut reply);
        Ok(reply)
    })
    .await
}

/// A section of a document with its neighbours, in the page's order. Empty for any other memory.
fn sections_around(rows: TenantRows<'_>, id: MemoryId, each_side: u32, now: Millis) -> Vec<wire::Memory> {
    let each_side = each_side.min(AROUND_MAX as u32) as usize;
    let page = rows
        .memory(id)
        .map(|memory| rows.page_around(&memory))
        .unwrap_or_default();
    let Some(at) = page
        .iter()
        .position(|(key, _)| key.memory == id)
        .filter(|_| each_side > 0)
    else {
        return Vec::new();
    };
    let near = page.iter().take(at + each_side + 1).skip(at.saturating_sub(each_side));
    let mut shown = Vec::new();
    for section in near.filter_map(|(key, _)| rows.memory(key.memory)) {
        // What has replaced a neighbour stands in its place.
        let successors = std::iter::successors(Some(section), |one| {
            rows.resolved(one.superseded_by.filter(|_| one.id != id)?)
        });
        let current = successors.take(MEMORIES_MAX).last();
        let current = current.filter(|one| one.id == id || one.state_at(now) != State::Closed);
        shown.extend(current.map(|one| super::views::brief(rows, &one, now).0));
    }
    shown
}

fn depth_cap(policies: &Policies, project: &str) -> u32 {
    u32::try_from(settings::REFLECTION_DEPTH.get(policies, &namespace_of(project))).unwrap_or(0)
}

/// Where the turns of a page come from.
struct Source<'a> {
    engine: &'a Engine,
    shard: ShardId,
    rows: TenantRows<'a>,
    policies: &'a Policies,
}

impl Source<'_> {
    /// Decompresses in a view of its own: a fault fails the view that met it, and must not fail the other entries.
    fn decompressed(&self, id: TurnId) -> Option<Turn> {
        let (database, tenant) = (&self.engine.database, self.rows.tenant());
        match database.read(self.shard, |tables| TenantRows::new(tables, tenant).turn(id)) {
            Ok(Some(turn)) => Some(turn),
            Ok(None) | Err(Fault::Installing) => self.rows.turn(id),
            Err(fault) => {
                tracing::error!(%fault, %tenant, transcript_id = %id, "a stored transcript cannot be read");
                None
            }
        }
    }
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// What memories of the walk say about one turn.
struct Rests {
    observed_at: Millis,
    session: String,
    turn_index: u32,
    spans: Vec<(u32, u32)>,
    is_neighbour: bool,
    /// With their distance, nearest first once the walk is over.
    memories: BTreeSet<(u32, MemoryId)>,
}

struct Walk {
    turns: BTreeMap<TurnId, Rests>,
    depth_used: u32,
    truncated: bool,
}

impl Walk {
    fn of_turn(turn: &Turn) -> Self {
        let rests = Rests {
            observed_at: turn.observed_at,
            session: turn.scope.session_id.clone(),
            turn_index: turn.turn_index,
            spans: Vec::new(),
            is_neighbour: false,
            memories: BTreeSet::new(),
        };
        Self {
            turns: BTreeMap::from([(turn.id, rests)]),
            depth_used: 0,
            truncated: false,
        }
    }

    /// Without a session, the neighbours may be from any conversation, so only the turn's own exchange counts.
    fn add_neighbours(&mut self, rows: TenantRows<'_>, each_side: u32) {
        let centres = self
            .turns
            .keys()
            .take(if each_side == 0 { 0 } else { PAGE_ENTRIES_MAX });
        let centres = Vec::from_iter(centres.filter_map(|id| rows.turn_row(*id)));
        for distance in 1..=each_side {
            // An agent reads only the first page, from which far neighbours must not push the turns themselves.
            if distance > ALWAYS_AROUND && self.turns.len() + 2 * centres.len() > PAGE_ENTRIES_MAX {
                return;
            }
            for centre in &centres {
                let (project, session) = (centre.scope.project_key(), &centre.scope.session_id);
                let indexes = [
                    centre.turn_index.checked_sub(distance),
                    centre.turn_index.checked_add(distance),
                ];
                let near = indexes
                    .into_iter()
                    .filter_map(|index| rows.turn_row(rows.turn_at(&project, session, index?)?));
                let near = near.filter(|turn| !session.is_empty() || turn.pair == centre.pair);
                for (id, rests) in near.flat_map(|turn| Self::of_turn(&turn).turns) {
                    self.turns.entry(id).or_insert(Rests {
                        is_neighbour: true,
                        ..rests
                    });
                }
            }
        }
    }

    /// Breadth first, targets in id order; every memory once, so cycles end.
    fn from(rows: TenantRows<'_>, policies: &Policies, start: MemoryId, depth: u32) -> Self {
        let mut walk = Self {
            turns: BTreeMap::new(),
            depth_used: 0,
            truncated: false,
        };
        let mut visited = BTreeSet::from([start]);
        let mut evidence_left = EVIDENCE_MAX;
        let mut level = vec![start];
        for distance in 0..=depth {
            if level.is_empty() {
                break;
            }
            walk.depth_used = distance;
            let mut next = Vec::new();
            for id in &level {
                let evidence = rows.evidence(*id, evidence_left);
                evidence_left -= evidence.len();
                walk.truncated |= evidence_left == 0;
                for (_, evidence) in evidence {
                    if let Some(span) = &evidence.turn {
                        walk.rest(span, &evidence, *id, distance);
                    }
                }
                let own_cap = || {
                    rows.memory(*id)
                        .map_or(0, |memory| depth_cap(policies, &memory.scope.project))
                };
                if distance == depth || distance >= own_cap() {
                    continue;
                }
                for target in rows.targets(*id, Relationship::ReflectsOn, MEMORIES_MAX) {
                    if visited.contains(&target) || rows.memory(target).is_none() {
                        continue;
                    }
                    if visited.len() == MEMORIES_MAX {
                        walk.truncated = true;
                        break;
                    }
                    visited.insert(target);
                    next.push(target);
                }
            }
            level = next;
        }
        walk
    }

    fn rest(&mut self, span: &TurnSpan, evidence: &Evidence, memory: MemoryId, distance: u32) {
        let rests = self.turns.entry(span.turn).or_insert_with(|| Rests {
            observed_at: evidence.observed_at,
            session: evidence.scope.session_id.clone(),
            turn_index: span.turn_index,
            spans: Vec::new(),
            is_neighbour: false,
            memories: BTreeSet::new(),
        });
        rests.spans.push((span.start, span.end));
        if !rests.memories.iter().any(|(_, known)| *known == memory) {
            rests.memories.insert((distance, memory));
        }
    }

    /// Turns in the order in which they were said.
    fn ordered(&self) -> Vec<(&TurnId, &Rests)> {
        let mut ordered: Vec<(&TurnId, &Rests)> = self.turns.iter().collect();
        ordered.order_by(|(a, x), (b, y)| {
            let key = |rests: &Rests| (rests.observed_at, rests.session.clone(), rests.turn_index);
            key(x).cmp(&key(y)).then(a.cmp(b))
        });
        ordered
    }
}

/// What part of the walk is asked for, and how.
struct Page {
    full: bool,
    entry_bytes_max: usize,
    shown: BTreeSet<u32>,
    skip: usize,
}

impl Page {
    fn fill(&self, source: &Source<'_>, ordered: &[(&TurnId, &Rests)], reply: &mut ReplayReply) {
        let left: Vec<_> = ordered
            .iter()
            .filter(|(id, _)| !self.shown.contains(&wire::short_hash(true, &id.bytes())))
            .skip(self.skip)
            .collect();
        reply.rows_left = count(left.len());
        let mut bytes = 0;
        for (id, rests) in left.into_iter().take(PAGE_ENTRIES_MAX) {
            let entry = self.entry(source, **id, rests);
            bytes += entry.text.len();
            if bytes > PAGE_BYTES_MAX && !reply.entries.is_empty() {
                break;
            }
            reply.entries.push(entry);
        }
    }

    fn entry(&self, source: &Source<'_>, id: TurnId, rests: &Rests) -> ReplayEntry {
        let rows = source.rows;
        let spans = united(&rests.spans);
        let mut entry = ReplayEntry {
            turn_id: id.bytes().to_vec(),
            memory_ids: rests.memories.iter().map(|(_, id)| id.bytes().to_vec()).collect(),
            distance: rests.memories.first().map_or(0, |(distance, _)| *distance),
            spans: spans
                .iter()
                .map(|(start, end)| ReplaySpan {
                    start: *start,
                    end: *end,
                })
                .collect(),
            ..ReplayEntry::default()
        };
        // A row that is gone hides no other: the entry says so.
        let Some((mut turn, info)) = rows.turn_without_body(id) else {
            entry.gone = true;
            return entry;
        };
        entry.original_bytes = info.original_size;
        entry.compressed_bytes = info.compressed_size;
        entry.archived_at = info.archived_at.map(|at| at.0);
        entry.namespace = rows
            .project(&turn.scope.project)
            .map(|project| project.namespace)
            .unwrap_or_default();
        entry.scope = Some(wire::scope(&turn.scope));
        entry.role = u32::from(turn.role.number());
        entry.turn_index = turn.turn_index;
        entry.created_at = turn.recorded_at.0;
        entry.observed_at = turn.observed_at.0;
        entry.origin_site = rows.origin_site(RecordKey::Turn(id), &turn.author).unwrap_or_default();
        (entry.author, entry.neighbour) = (turn.author.to_string(), rests.is_neighbour);
        let cap = settings::CAP.get(source.policies, &info.namespace);
        if info.original_size > cap {
            let may_quote = !self.full && !turns::may_have_hidden_words(rows, id);
            let quotes = may_quote.then(|| quoted_by_evidence(rows, id, rests, &spans));
            if let Some(text) = quotes.flatten().filter(|text| text.len() as u64 <= cap) {
                (entry.text, entry.cut) = cut_text(text, self.entry_bytes_max);
                return entry;
            }
            entry.error_code = CAP_EXCEEDED.to_owned();
            entry.error = cap::report_bomb(rows.tenant(), &info.namespace, Some(id), cap, info.compressed_size);
            return entry;
        }
        if info.codec == Codec::Zstd {
            let Some(whole) = source.decompressed(id) else {
                entry.error_code = DAMAGED.to_owned();
                entry.error = "the stored transcript is corrupt on this replica".to_owned();
                return entry;
            };
            turn = whole;
        }
        turn = turns::blanked(rows, turn);
        let at = source.engine.now(rows);
        entry.superseded = Ended { rows, at }.is_in(&turn);
        entry.pasted =
            self.full && turn.role == Role::User && turn.text.contains('\n') && shows_pasted(&turn.text, &turn.text);
        let text = if self.full { turn.text } else { quoted(&turn, &spans) };
        (entry.text, entry.cut) = cut_text(text, self.entry_bytes_max);
        entry
    }
}

/// Spans that overlap or touch become one.
fn united(spans: &[(u32, u32)]) -> Vec<(u32, u32)> {
    let mut sorted: Vec<(u32, u32)> = spans.iter().copied().filter(|(start, end)| start < end).collect();
    sorted.sort_unstable();
    let mut united: Vec<(u32, u32)> = Vec::new();
    for (start, end) in sorted {
        match united.last_mut() {
            Some(last) if start <= last.1 => last.1 = last.1.max(end),
            _ => united.push((start, end)),
        }
    }
    united
}

/// The spans, in order, joined by one newline.
fn quoted(turn: &Turn, spans: &[(u32, u32)]) -> String {
    let part = |(start, end): &(u32, u32)| {
        let (start, end) = (usize::try_from(*start).ok()?, usize::try_from(*end).ok()?);
        turn.text.get(start..end)
    };
    spans.iter().filter_map(part).collect::<Vec<_>>().join("\n")
}

/// Like [`quoted`], without reading the turn. `None` if a span is longer than what its evidence keeps.
fn quoted_by_evidence(rows: TenantRows<'_>, turn: TurnId, rests: &Rests, spans: &[(u32, u32)]) -> Option<String> {
    let mut quotes: Vec<(usize, String)> = Vec::new();
    for (_, memory) in &rests.memories {
        for (_, evidence) in rows.evidence(*memory, EVIDENCE_MAX) {
            if let Some(span) = &evidence.turn
                && span.turn == turn
                && span.end.saturating_sub(span.start) as usize == evidence.text.len()
            {
                quotes.push((span.start as usize, evidence.text));
            }
        }
    }
    quotes.sort_unstable();
    let part = |(start, end): &(u32, u32)| {
        let (start, end) = (*start as usize, *end as usize);
        let mut text = String::new();
        for (at, quote) in quotes.iter().filter(|(at, _)| (start..end).contains(at)) {
            let overlap = (start + text.len()).checked_sub(*at)?;
            text.push_str(quote.get(overlap..).unwrap_or_default());
        }
        (start + text.len() == end).then_some(text)
    };
    Some(spans.iter().map(part).collect::<Option<Vec<String>>>()?.join("\n"))
}

fn cut_text(mut text: String, bytes_max: usize) -> (String, bool) {
    if text.len() <= bytes_max {
        return (text, false);
    }
    let mut end = bytes_max;
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.truncate(end);
    (text, true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_that_overlap_or_touch_are_one() {
        type Spans<'a> = &'a [(u32, u32)];
        let cases: [(Spans<'_>, Spans<'_>); 4] = [
            (&[(5, 9), (0, 5)], &[(0, 9)]),
            (&[(0, 4), (2, 3)], &[(0, 4)]),
            (&[(6, 8), (0, 4)], &[(0, 4), (6, 8)]),
            (&[(3, 3)], &[]),
        ];
        for (spans, expect) in cases {
            assert_eq!(united(spans), expect, "{spans:?}");
        }
    }

    #[test]
    fn text_is_cut_between_characters() {
        assert_eq!(cut_text("äöü".to_owned(), 3), ("ä".to_owned(), true));
        assert_eq!(cut_text("äöü".to_owned(), 6), ("äöü".to_owned(), false));
    }
}
