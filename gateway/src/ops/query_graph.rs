use std::collections::BTreeMap;

use waggle_language::passage::PassageFinder;
use wire::query_request::Mode;

use super::prelude::*;
use crate::cursor::Left;
use crate::response::{Count, shorten};

/// How much of the query the response repeats.
const ECHO_BYTES_MAX: usize = 200;

#[derive(Deserialize, JsonSchema)]
pub(super) struct QueryGraph {
    /// Question or key words
    query: Text<QUERY_BYTES_MAX>,
    #[serde(flatten)]
    scope: Scope,
    max_nodes: Int<1, NODES_MAX, 20>,
    max_depth: Int<0, DEPTH_MAX, 2>,
    /// Supporting memories
    expand_depth: Int<0, EXPAND_DEPTH_MAX, 0>,
    /// graph: memories; replay: turns
    retrieval_mode: RetrievalMode,
    include_invalidated: bool,
    /// World as of then
    as_of: Option<Time>,
    /// As known then
    known_at: Option<Time>,
    /// Only these
    #[schemars(extend("default" = []))]
    node_types: List<NodeType, 7>,
    /// All of these
    #[schemars(extend("default" = []))]
    tags: Tags,
    /// Scope fields filter
    strict_scope: bool,
    /// Why each hit
    explain: bool,
    format: RecallFormat,
    #[serde(flatten)]
    paging: Paging,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(extend("default" = "fusion", "x-aliases" = {"hybrid": "fusion", "verbatim": "replay"}))]
pub(super) enum RetrievalMode {
    Fusion,
    Graph,
    Replay,
}

impl RetrievalMode {
    /// On the wire and in responses.
    pub(super) const fn names(self) -> (Mode, &'static str) {
        match self {
            Self::Fusion => (Mode::Fusion, "fusion"),
            Self::Graph => (Mode::Graph, "graph"),
            Self::Replay => (Mode::Replay, "replay"),
        }
    }
}

output! {
    pub(super) struct Recall {
        query: String,
        retrieval_mode: &'static str,
        interpreted?: Interpretation,
        total_nodes_in_graph: u64,
        warnings?: Vec<String>,
        empty_reason?: String,
        hint?: String,
        explain?: Option<RecallExplanation>,
        read_at?: String,
        /// Tells a model that the hits are records.
        notice?: String,
        /// With `format: text`, one line for each hit; the lists are then empty.
        text?: String,
        nodes: Vec<NodeHit>,
        edges: Vec<BriefEdge>,
        replay_hits: Vec<TurnHit>,
        fusion_hits?: Vec<RankedHit>,
        conflicts?: Vec<Conflict>,
        /// In an empty response, up to three items that are nearest to the query.
        closest?: Vec<WeakHit>,
    }

    pub(super) struct Interpretation {
        words?: Vec<String>,
        period_from?: Option<String>,
        period_to?: Option<String>,
        as_of?: Option<String>,
        period_empty?: bool,
        order?: String,
    }

    pub(super) struct RecallExplanation {
        candidates: u64,
        removed_by_scope: u64,
        removed_by_state: u64,
        removed_by_type_or_tag: u64,
        index_documents: u64,
        best_cosine: f64,
        model: String,
    }

    pub(super) struct RankedHit {
        rank: usize,
        /// `node` or `turn`.
        kind: &'static str,
        id: String,
        score: f64,
    }
}

impl Operation for QueryGraph {
    type Output = Recall;
    const TITLE: &str = "Recall";
    const DESCRIPTION: &str =
        "Find memories and turns. Use it before answers that may depend on earlier decisions, preferences or facts.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if self.query.0.trim().is_empty() && self.node_types.0.is_empty() && self.tags.0.is_empty() {
            return Err(Fault::validation(
                "query",
                "field 'query' is blank; ask something, or give node_types or tags",
            ));
        }
        let (mode, retrieval_mode) = self.retrieval_mode.names();
        let request = wire::QueryRequest {
            scope: Some(self.scope.into_wire()),
            query: self.query.0,
            max_nodes: self.max_nodes.0,
            max_depth: self.max_depth.0,
            expand_depth: self.expand_depth.0,
            mode: mode.into(),
            include_invalidated: self.include_invalidated,
            as_of: self.as_of.map(|at| at.0),
            known_at: self.known_at.map(|at| at.0),
            kinds: self.node_types.0.iter().map(|kind| kind.0).collect(),
            tags: self.tags.into_strings(),
            strict_scope: self.strict_scope,
            explain: self.explain,
            shows_warnings: true,
            excerpt_bytes: Some(self.paging.excerpt_bytes()),
            recorded_until: cx.first_page_stamp(),
            shown: cx
                .walk
                .as_ref()
                .map(|walk| walk.position.shown().to_vec())
                .unwrap_or_default(),
            ..Default::default()
        };
        let attempt = |bounded, read_after_index| wire::QueryRequest {
            bounded,
            read_after_index,
            ..request.clone()
        };
        let found = cx.send_read(attempt).await?;
        let mut output = Recall {
            query: shorten(&request.query, ECHO_BYTES_MAX).0,
            retrieval_mode,
            interpreted: found.interpreted.clone().map(Into::into).unwrap_or_default(),
            total_nodes_in_graph: found.total_in_scope,
            warnings: found.warnings.clone(),
            explain: found.explain.clone().map(Into::into),
            read_at: cx.read_at(found.read_at.as_ref()),
            ..Recall::default()
        };
        let overridden = "as_of_overrides_include_invalidated".to_owned();
        if self.as_of.is_some() && self.include_invalidated && !output.warnings.contains(&overridden) {
            output.warnings.push(overridden);
        }
        // An empty later page is just the end.
        if cx.walk.is_none() && !found.empty_reason.is_empty() {
            count_empty_result(&found.empty_reason);
            (output.empty_reason, output.hint) = (found.empty_reason.clone(), found.hint.clone());
        }
        let passages = PassageFinder::new(&request.query);
        let names = match self.format {
            RecallFormat::Text => Some(cx.names_of(&found.nodes, &[&found.turns], &found.closest).await),
            RecallFormat::Json => None,
        };
        let reader = names.as_ref();
        let notes = [output.warnings.as_slice(), std::slice::from_ref(&output.hint)].concat();
        let mut items = cx.unseen(items(&found, &passages, reader));
        items.extend(closest(&found, &passages, reader));
        let mut reply = Reply::with_items(output, items);
        if let Some(walk) = &cx.walk {
            keep_at_most(&mut reply.answer.items, walk.left);
        }
        for link in &found.conflicts {
            reply.attach(list!(Recall.conflicts), link.into(), Needs::either(link));
        }
        for link in &found.links {
            reply.attach(list!(Recall.edges), link.into(), Needs::both(link));
        }
        reply.answer.read_stamp = found.read_at.map_or(0, |point| point.stamp);
        reply.answer.passages = passages;
        reply.answer.counts_as_use = found.closest.is_empty();
        reply.answer.is_best_effort = !found.closest.is_empty();
        if reader.is_some() {
            reply.answer.make_plain(&notes);
        }
        Ok(reply)
    }
}

/// Turns take their positions in the ranking. Memories fill the others in the node's order, which keeps the two sides of
/// a conflict together. Unranked hits, such as supporting memories, come last. With a `reader`, the items are lines.
fn items(found: &wire::QueryReply, passages: &PassageFinder, reader: Option<&Names<'_>>) -> Vec<Item> {
    let lines = reader.map(|names| Lines { names, weak: false });
    let ranked = |mut item: Item, is_turn: bool, hit_id: &[u8]| {
        item.hash = wire::short_hash(is_turn, hit_id);
        item.count = if is_turn { Count::Turn } else { Count::Node };
        let rank = found
            .ranking
            .iter()
            .enumerate()
            .find(|(_, hit)| hit.is_turn == is_turn && hit.id == hit_id);
        let Some((rank, hit)) = rank else {
            return (usize::MAX, item);
        };
        let kind = if is_turn { "turn" } else { "node" };
        let row = RankedHit {
            rank: rank + 1,
            kind,
            id: id(hit_id),
            score: score(hit.score),
        };
        (rank, item.with(list!(Recall.fusion_hits), row))
    };
    // A memory that a turn quotes lends that turn's line its handle, and follows it without a line of its own.
    let mut quoted: BTreeMap<&[u8], (&[u8], Item)> = BTreeMap::new();
    let mut items: Vec<Vec<Item>> = Vec::new();
    for (hit, memory) in found.nodes.iter().filter_map(|hit| Some((hit, hit.memory.as_ref()?))) {
        let value = NodeHit::new(hit, memory, passages);
        let line = lines
            .as_ref()
            .map(|lines| lines.memory(hit, memory, &value.node.content));
        let item = ranked(Item::memory(list!(Recall.nodes), value, &memory.id), false, &memory.id).1;
        let turn = quoting_turn(hit, memory, &found.turns).filter(|turn| !quoted.contains_key(turn));
        items.push(match (line, turn) {
            (Some(_), Some(turn)) => {
                quoted.insert(turn, (&memory.id, item.into_line(String::new())));
                Vec::new()
            }
            (Some(line), None) => vec![item.into_line(line)],
            (None, _) => vec![item],
        });
    }
    let exchange = |sides: &[wire::TurnHit]| {
        let memory_of = |side: &wire::TurnHit| quoted.get(side.turn_id.as_slice());
        let item = Item::new(list!(Recall.replay_hits), (&sides[0]).into(), &sides[0].turn_id);
        let (rank, item) = ranked(item, true, &sides[0].turn_id);
        let item = match &lines {
            Some(lines) => {
                let mut sides: Vec<&wire::TurnHit> = sides.iter().collect();
                sides.sort_by_key(|side| side.turn_index);
                let line = |side: &wire::TurnHit| match memory_of(side) {
                    Some((id, _)) => lines.turn_as(id, side),
                    None => lines.turn(side),
                };
                let texts: Vec<String> = sides.into_iter().map(line).collect();
                item.into_line(texts.join("\n"))
            }
            None => sides[1..]
                .iter()
                .fold(item, |item, other| item.with(list!(Recall.replay_hits), other.into())),
        };
        let memories = sides.iter().filter_map(memory_of).map(|(_, item)| item.clone());
        (rank, [item].into_iter().chain(memories).collect())
    };
    let mut turns: Vec<(usize, Vec<Item>)> = found.turns.chunk_by(|_, next| next.context).map(exchange).collect();
    turns.sort_by_key(|(rank, _)| *rank);
    for (rank, item) in turns {
        items.insert(rank.min(items.len()), item);
    }
    items.into_iter().flatten().collect()
}

/// The turn of the result that contains a memory word for word, if the memory has nothing to add to it.
fn quoting_turn<'a>(hit: &wire::NodeHit, memory: &wire::Memory, turns: &'a [wire::TurnHit]) -> Option<&'a [u8]> {
    let quotes = |turn: &&wire::TurnHit| hit.turn_ids.contains(&turn.turn_id) && turn.text.contains(&memory.content);
    let turn = turns.iter().find(quotes)?;
    (memory.state == "current" && memory.conflicts.is_empty()).then_some(turn.turn_id.as_slice())
}

/// They are no hits, so showing them does not count as use.
fn closest(found: &wire::QueryReply, passages: &PassageFinder, reader: Option<&Names<'_>>) -> Vec<Item> {
    let lines = reader.map(|names| Lines { names, weak: true });
    let item = |weak: &wire::WeakHit| {
        let (value, line) = match (&weak.node, &weak.turn) {
            (Some(hit), _) => {
                let memory = hit.memory.as_ref()?;
                let value = WeakHit::of_memory(&NodeHit::new(hit, memory, passages), memory.valid_from);
                let line = lines.as_ref().map(|lines| lines.memory(hit, memory, &value.content));
                (value, line)
            }
            (None, turn) => {
                let hit = turn.as_ref()?;
                (
                    WeakHit::of_turn(hit.into()),
                    lines.as_ref().map(|lines| lines.turn(hit)),
                )
            }
        };
        let item = match weak.node.as_ref().and_then(|hit| hit.memory.as_ref()) {
            Some(memory) => Item::memory(list!(Recall.closest), value, &memory.id),
            None => Item::new(list!(Recall.closest), value.clone(), &value.id),
        };
        Some(line.into_iter().fold(item, Item::into_line))
    };
    found.closest.iter().filter_map(item).collect()
}

/// `max_nodes` holds across pages, although the node fills every page up to it.
fn keep_at_most(items: &mut Vec<Item>, mut left: Left) {
    items.retain(|item| {
        let left = if item.count == Count::Turn {
            &mut left.turns
        } else {
            &mut left.nodes
        };
        let keep = *left > 0;
        *left = left.saturating_sub(1);
        keep
    });
}

impl From<wire::Interpretation> for Interpretation {
    fn from(read: wire::Interpretation) -> Self {
        let bound = |at: Option<i64>| at.filter(|at| *at != i64::MIN && *at != i64::MAX).map(time);
        Self {
            words: read.words,
            period_from: bound(read.period_from),
            period_to: bound(read.period_to),
            as_of: read.as_of.map(time),
            period_empty: read.period_empty,
            order: read.order,
        }
    }
}

impl From<wire::AnswerExplain> for RecallExplanation {
    fn from(explain: wire::AnswerExplain) -> Self {
        Self {
            candidates: explain.candidates,
            removed_by_scope: explain.removed_by_scope,
            removed_by_state: explain.removed_by_state,
            removed_by_type_or_tag: explain.removed_by_type_or_tag,
            index_documents: explain.index_documents,
            best_cosine: score(explain.best_cosine),
            model: explain.model,
        }
    }
}

#[test]
fn open_ends_of_a_period_are_left_out() {
    let read = wire::Interpretation {
        period_from: Some(0),
        period_to: Some(i64::MAX),
        ..Default::default()
    };
    let read = Interpretation::from(read);
    assert_eq!((read.period_from, read.period_to), (Some(time(0)), None));
}
