use std::collections::BTreeSet;

use waggle_config::limits::{TOKEN_BUDGET_DEFAULT, TOKEN_BUDGET_REWORDED};
use waggle_domain::governance::repositories::ALL;
use waggle_language::passage::PassageFinder;
use waggle_language::text::word_terms;
use wire::query_request::Mode;

use super::prelude::*;
use super::recall_items::{Layout, closest, items};
use super::totals::{self, Total};
use crate::cursor::{Left, Position};
use crate::response::{BYTES_PER_TOKEN, Count, shorten};

/// How much of the query the response repeats.
const ECHO_BYTES_MAX: usize = 200;

/// The part of a text's budget that shows what came of the best hit.
const THREAD_ONE_IN: u32 = 3;
const HOW_TO_LIST: &str = "`since` without a query lists the whole period";
const HOW_TO_NARROW: &str = "`by` names one writer, or me";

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
    /// Only from then on
    #[schemars(extend("x-hidden" = true))]
    since: Option<Time>,
    /// Only up to and including then
    #[schemars(extend("x-hidden" = true, "x-period-end" = true))]
    until: Option<Time>,
    /// Only this channel, meeting, folder or page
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
        /// The names in the query that nothing readable in its scope mentions.
        unknown_names?: Vec<String>,
        /// For a list or a quoted phrase: all that it has, also beyond `max_nodes`.
        total?: Option<Total>,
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
        self.check(is_narrowed || cx.names_project || !cx.scope.project.is_empty())?;
        let (mode, retrieval_mode) = self.retrieval_mode.names();
        let (queries, compact) = (self.all_queries()?, self.format == RecallFormat::Text);
        let is_news = cx.walk.as_ref().map(|walk| walk.is_news);
        let wants_thread = compact && matches!(self.order, Order::Relevance);
        // Otherwise hits are folded into each other or skipped here, and the node cannot tell how many fit.
        let shows_hits_as_they_are = !compact && cx.walk.is_none();
        // The node leaves out what a cursor names, but not the items before an offset.
        let skips_items = cx
            .walk
            .as_ref()
            .is_some_and(|walk| matches!(walk.position, Position::Offset(_)));
        let shows_first_lines = wants_thread && !skips_items;
        // Other wordings bring the answer to the top, so fewer lines do. The node knows only later whether the query is a list.
        let is_reworded = cx.call.is_agent && !cx.names_budget && queries.len() > 1 && !self.query.0.trim().is_empty();
        let search_bytes = if is_reworded {
            (TOKEN_BUDGET_REWORDED * BYTES_PER_TOKEN) as u32
        } else {
            self.paging.bytes()
        };
        let request = wire::QueryRequest {
            line_bytes_max: if shows_first_lines { search_bytes } else { 0 },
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
            tags: self.tags.into_strings(),
            strict_scope: self.strict_scope,
            explain: self.explain,
            shows_warnings: true,
            compact,
            excerpt_bytes: Some(self.paging.excerpt_bytes()),
            thread_bytes: if wants_thread { search_bytes / THREAD_ONE_IN } else { 0 },
            reply_bytes: if wants_thread { search_bytes } else { 0 },
            parses_query: true,
            // Whoever names a larger budget or an order wants the whole series.
            folds_repeats: wants_thread && self.paging.bytes() as usize <= BYTES_PER_TOKEN * TOKEN_BUDGET_DEFAULT,
            since: self.since.map(|at| at.0),
            until: self.until.map(|at| at.0),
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
            ..NodeType::search(&self.node_types.0)
        };
        let mut found = ask(cx, &request).await?;
        let mut lists_work = false;
        if !is_narrowed && let Some(listed) = Box::pin(super::work_of::find(cx, &request, &found)).await? {
            found = listed;
            lists_work = true;
        }
        let names = match self.format {
            RecallFormat::Json if found.unknown_names.is_empty() => None,
            _ => Some(cx.names_in(&found).await),
        };
        let unknown_names = names
            .as_ref()
            .map(|names| unknown_names(&found, names))
            .unwrap_or_default();
        let mut output = Recall {
            query: shorten(&request.query, ECHO_BYTES_MAX).0,
            retrieval_mode,
            interpreted: found.interpreted.clone().map(Into::into).unwrap_or_default(),
            total_nodes_in_graph: found.total_in_scope,
            weak: found.weak,
            unknown_names,
            total: found.total.filter(|_| cx.walk.is_none()).map(Into::into),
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
        let reader = names.as_ref().filter(|_| compact);
        let hint = if compact {
            agent_hint(&mut found)
        } else {
            output.hint.clone()
        };
        let mut notes = [output.warnings.as_slice(), &[hint]].concat();
        // An empty result has no line that could be mistaken for one about that name.
        if output.empty_reason.is_empty() {
            for name in &output.unknown_names {
                notes.push(format!("No line mentions {name}"));
            }
        }
        let has_one_project =
            !cx.scope.project.is_empty() && !cx.call.is_for_team && cx.caller.identity.end_user.is_none();
        let is_unanswered = found.weak || !found.empty_reason.is_empty() || !output.unknown_names.is_empty();
        if compact && has_one_project && is_unanswered && !found.hint.contains(ALL) {
            let which = if cx.names_project { "this" } else { "this connection's" };
            notes.push(format!(
                "only {which} project was searched; with the project .all, other projects are too"
            ));
        }
        // A question about a period may mean all of it, or the asker's own part. Only the agent can tell.
        let read = found.interpreted.as_ref();
        let has_period = read.is_some_and(|read| read.period_from.or(read.period_to).is_some());
        let is_question = !request.query.trim().is_empty() && cx.walk.is_none();
        if has_period && is_question && !is_narrowed && cx.caller.identity.end_user.is_none() {
            let how = if found.is_news { HOW_TO_NARROW } else { HOW_TO_LIST };
            notes.push(how.to_owned());
        }
        notes.extend(super::threads::note_on_gaps(&found.threads));
        let is_list = found.is_news || found.total.is_some() || lists_work;
        let reply_bytes = if is_list { self.paging.bytes() } else { search_bytes } as usize;
        let mut items = cx.unseen(items(
            &found,
            &passages,
            reader,
            Layout {
                order: self.order,
                compact,
                whole_bytes: reply_bytes,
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
        reply.answer.token_budget = Some(reply_bytes / BYTES_PER_TOKEN);
        reply.answer.more = (compact && found.more) || found.memories_beyond + found.turns_beyond > 0;
        reply.answer.beyond = Left {
            nodes: u16::try_from(found.memories_beyond).unwrap_or(u16::MAX),
            turns: u16::try_from(found.turns_beyond).unwrap_or(u16::MAX),
        };
        reply.answer.counts_as_use = found.closest.is_empty();
        reply.answer.is_best_effort = !found.closest.is_empty();
        if let Some(names) = reader {
            reply.answer.extent = totals::extent(&found, lists_work, cx.walk.is_some());
            reply.answer.groups = totals::groups(&found, names);
            reply.answer.make_plain(&notes);
        }
        Ok(reply)
    }
}

impl QueryGraph {
    /// `has_scope`: it names a project, a place or a writer.
    fn check(&self, has_scope: bool) -> Result<(), Fault> {
        let has_period = self.since.or(self.until).is_some();
        let is_list = has_scope || has_period || !self.node_types.0.is_empty() || !self.tags.0.is_empty();
        if self.query.0.trim().is_empty() && !is_list {
            let what = "field 'query' is blank; ask something, or give a project, since, until, by or in to get a list";
            return Err(Fault::validation("query", what));
        }
        if let Some((since, until)) = self.since.zip(self.until).filter(|(since, until)| until.0 < since.0) {
            let what = format!(
                "field 'until' is {}, before since {}; swap them",
                until.millis(),
                since.millis()
            );
            return Err(Fault::validation("until", what));
        }
        Ok(())
    }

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

/// The node knows the texts. A line also names its writer, its project, its agent and its channel.
fn unknown_names(found: &wire::QueryReply, names: &Names<'_>) -> Vec<String> {
    if found.unknown_names.is_empty() {
        return Vec::new();
    }
    let lines = Lines { names, weak: false };
    let mut origins = Vec::new();
    for memory in found.nodes.iter().flat_map(|hit| &hit.memory) {
        origins.extend([(&memory.author, &memory.scope), (&memory.editor, &memory.scope)]);
    }
    origins.extend(found.turns.iter().map(|turn| (&turn.author, &turn.scope)));
    let mut named = BTreeSet::new();
    for (author, scope) in origins {
        named.extend(names.person(author).map(|person| person.name));
        if let Some(scope) = scope {
            named.extend([lines.shown(&scope.project), &scope.agent_id, &scope.session_id].map(str::to_owned));
        }
    }
    let named = word_terms(&Vec::from_iter(named).join(" "));
    let mut unknown = found.unknown_names.clone();
    unknown.retain(|name| !word_terms(name).is_subset(&named));
    unknown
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
