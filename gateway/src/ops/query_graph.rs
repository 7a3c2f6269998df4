use waggle_config::limits::TOKEN_BUDGET_DEFAULT;
use waggle_domain::governance::repositories::ALL;
use waggle_language::passage::PassageFinder;
use wire::query_request::Mode;

use super::prelude::*;
use super::recall_items::{Layout, closest, items};
use crate::cursor::{Left, Position};
use crate::response::{BYTES_PER_TOKEN, Count, shorten};

/// How much of the query the response repeats.
const ECHO_BYTES_MAX: usize = 200;

/// The part of a text's budget that shows what came of the best hit.
const THREAD_ONE_IN: u32 = 3;
const FOLDED: &str =
    "[and N similar] stands for older notes that differ only in their numbers; a larger token_budget lists them";
const HOW_TO_LIST: &str = "`since` without a query lists a period's changes, and `by` names one writer, or me";

#[derive(Deserialize, JsonSchema)]
pub(super) struct QueryGraph {
    /// Question or key words
    query: Text<QUERY_BYTES_MAX>,
    /// Up to four more wordings or parts of the question; the results are merged
    #[schemars(extend("x-hidden" = true))]
    queries: Option<List<Text<QUERY_BYTES_MAX>, QUERIES_MAX>>,
    /// Shows the best hits by when they were said
    #[schemars(extend("x-hidden" = true))]
    order: Order,
    /// The period starts then. With a blank query, lists what is new
    #[schemars(extend("x-hidden" = true))]
    since: Option<Time>,
    /// Only this channel, meeting, folder or page. With a blank query, lists it
    #[serde(rename = "in")]
    #[schemars(extend("x-hidden" = true))]
    place: ScopePart,
    /// Only this writer's: a name, or me
    #[schemars(extend("x-hidden" = true))]
    by: ScopePart,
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
    node_types: List<NodeType, 9>,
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
#[schemars(extend("default" = "relevance", "x-aliases" = {"chronological": "oldest", "time": "oldest"}))]
pub(super) enum Order {
    Relevance,
    Oldest,
    Newest,
}

impl Order {
    pub(super) fn key(self, said_at: i64, turn_index: u32) -> (i64, i64) {
        match self {
            Self::Relevance => (0, 0),
            Self::Oldest => (said_at, turn_index.into()),
            Self::Newest => (said_at.saturating_neg(), -i64::from(turn_index)),
        }
    }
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
        /// Even the best hits are probably unrelated to the query.
        weak?: bool,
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
        "Find memories and turns. Use before answers that may depend on earlier decisions, preferences or facts.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        // The index that lists the places also has the team's pages, whose names an end user must not learn.
        if cx.caller.identity.end_user.is_some() && !self.place.0.trim().is_empty() {
            return Err(Fault::validation(
                "in",
                "an end user's search has no places; leave it out",
            ));
        }
        let writer = Box::pin(super::writer::named(cx, &self.by.0)).await?;
        let is_narrowed = writer.is_some() || !self.place.0.trim().is_empty();
        let is_list = !self.node_types.0.is_empty() || !self.tags.0.is_empty() || self.since.is_some() || is_narrowed;
        if self.query.0.trim().is_empty() && !is_list {
            return Err(Fault::validation(
                "query",
                "field 'query' is blank; ask something, or give node_types or tags",
            ));
        }
        let (mode, retrieval_mode) = self.retrieval_mode.names();
        let (queries, compact) = (self.all_queries()?, self.format == RecallFormat::Text);
        let is_news = cx.walk.as_ref().map(|walk| walk.is_news);
        let wants_thread = compact && matches!(self.order, Order::Relevance);
        // Otherwise hits are dropped or folded into each other here, and the node cannot tell how many fit.
        let shows_hits_as_they_are = !compact && self.node_types.0.is_empty() && cx.walk.is_none();
        // The node leaves out what a cursor names, but not the items before an offset.
        let skips_items = cx
            .walk
            .as_ref()
            .is_some_and(|walk| matches!(walk.position, Position::Offset(_)));
        let shows_first_lines = wants_thread && self.node_types.0.is_empty() && !skips_items;
        let request = wire::QueryRequest {
            line_bytes_max: if shows_first_lines { self.paging.bytes() } else { 0 },
            json_bytes_max: if shows_hits_as_they_are { self.paging.bytes() } else { 0 },
            scope: Some(self.scope.into_wire()),
            query: self.query.0,
            queries: queries[1..].to_vec(),
            max_nodes: self.max_nodes.0,
            max_depth: self.max_depth.0,
            expand_depth: self.expand_depth.0,
            mode: mode.into(),
            include_invalidated: self.include_invalidated,
            as_of: self.as_of.map(|at| at.0),
            known_at: self.known_at.map(|at| at.0),
            kinds: NodeType::kinds(&self.node_types.0),
            tags: NodeType::with_tag(&self.node_types.0, self.tags.into_strings()),
            strict_scope: self.strict_scope,
            explain: self.explain,
            shows_warnings: true,
            compact,
            excerpt_bytes: Some(self.paging.excerpt_bytes()),
            thread_bytes: if wants_thread {
                self.paging.bytes() / THREAD_ONE_IN
            } else {
                0
            },
            reply_bytes: if wants_thread { self.paging.bytes() } else { 0 },
            parses_query: true,
            // Whoever names a budget or an order wants the whole series.
            folds_repeats: wants_thread && self.paging.bytes() as usize == BYTES_PER_TOKEN * TOKEN_BUDGET_DEFAULT,
            since: self.since.map(|at| at.0),
            place: self.place.0,
            writer,
            lists_news: is_news != Some(false),
            recorded_until: cx.first_page_stamp(),
            // Without the hits of the first page, the search for a later one could come to another verdict.
            shown: cx
                .walk
                .as_ref()
                .filter(|walk| !walk.is_news)
                .map(|walk| walk.position.shown().to_vec())
                .unwrap_or_default(),
            ..Default::default()
        };
        let mut found = ask(cx, &request).await?;
        NodeType::retain(&self.node_types.0, &mut found);
        let has_period = found
            .interpreted
            .as_ref()
            .is_some_and(|read| read.period_from.or(read.period_to).is_some());
        let mut names_arguments = has_period && !found.is_news && !is_narrowed;
        if !is_narrowed && let Some(listed) = Box::pin(super::work_of::find(cx, &request, &found)).await? {
            found = listed;
            names_arguments = true;
        }
        let mut output = Recall {
            query: shorten(&request.query, ECHO_BYTES_MAX).0,
            retrieval_mode,
            interpreted: found.interpreted.clone().map(Into::into).unwrap_or_default(),
            total_nodes_in_graph: found.total_in_scope,
            weak: found.weak,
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
        } else if cx.walk.is_none() {
            output.hint.clone_from(&found.hint);
        }
        let passages = PassageFinder::new(&queries.join(" "));
        let names = match self.format {
            RecallFormat::Text => Some(cx.names_in(&found).await),
            RecallFormat::Json => None,
        };
        let reader = names.as_ref();
        let hint = if compact {
            agent_hint(&mut found)
        } else {
            output.hint.clone()
        };
        let mut notes = [output.warnings.as_slice(), &[hint]].concat();
        names_arguments &= cx.caller.identity.end_user.is_none();
        notes.extend(names_arguments.then(|| HOW_TO_LIST.to_owned()));
        let has_one_project =
            !cx.scope.project.is_empty() && !cx.call.is_for_team && cx.caller.identity.end_user.is_none();
        let is_unanswered = found.weak || !found.empty_reason.is_empty();
        if compact && has_one_project && is_unanswered && !found.hint.contains(ALL) {
            let which = if cx.names_project { "this" } else { "this connection's" };
            notes.push(format!(
                "only {which} project was searched; with the project .all, other projects are too"
            ));
        }
        notes.extend(super::threads::note_on_gaps(&found.threads));
        notes.extend(found.nodes.iter().any(|hit| hit.similar > 0).then(|| FOLDED.to_owned()));
        let mut items = cx.unseen(items(
            &found,
            &passages,
            reader,
            Layout {
                order: self.order,
                compact,
            },
        ));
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
        reply.answer.is_weak = found.weak;
        reply.answer.is_news = found.is_news;
        // News have notes before conversations, so they follow the time only if they are all of one kind.
        let is_by_time = !found.is_news || found.nodes.is_empty() || found.turns.is_empty();
        reply.answer.is_timeline = request.query.trim().is_empty() && is_by_time;
        reply.answer.more = (compact && found.more) || found.memories_beyond + found.turns_beyond > 0;
        reply.answer.beyond = Left {
            nodes: u16::try_from(found.memories_beyond).unwrap_or(u16::MAX),
            turns: u16::try_from(found.turns_beyond).unwrap_or(u16::MAX),
        };
        reply.answer.counts_as_use = found.closest.is_empty();
        reply.answer.is_best_effort = !found.closest.is_empty();
        if reader.is_some() {
            reply.answer.make_plain(&notes);
        }
        Ok(reply)
    }
}

impl QueryGraph {
    fn all_queries(&self) -> Result<Vec<String>, Fault> {
        let mut all = vec![self.query.0.clone()];
        for query in self.queries.iter().flat_map(|list| &list.0) {
            if !query.0.trim().is_empty() && !all.contains(&query.0) {
                all.push(query.0.clone());
            }
        }
        if all.len() > QUERIES_MAX {
            let what = format!(
                "'query' and 'queries' hold {} queries; the limit is {QUERIES_MAX}",
                all.len()
            );
            return Err(Fault::validation("queries", what));
        }
        Ok(all)
    }
}

pub(super) async fn ask(cx: &Context<'_>, request: &wire::QueryRequest) -> Result<wire::QueryReply, Fault> {
    let attempt = |bounded, read_after_index| wire::QueryRequest {
        bounded,
        read_after_index,
        ..request.clone()
    };
    cx.send_read(attempt).await
}

/// A model reads no fields, so the hint has the reason. Its lines have dates, so one remark replaces their marks.
fn agent_hint(found: &mut wire::QueryReply) -> String {
    found.nodes.iter_mut().for_each(|hit| hit.outside_period = false);
    found.turns.iter_mut().for_each(|hit| hit.outside_period = false);
    match found.empty_reason.as_str() {
        "" if found.interpreted.as_ref().is_some_and(|read| read.period_empty) => {
            "these lines were said at other times than the query names".to_owned()
        }
        "" => found.hint.clone(),
        reason => format!("{reason}: {}", found.hint),
    }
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
