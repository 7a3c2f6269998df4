//! Recall hits in responses.

use waggle_domain::base::time::Millis;
use waggle_formats::vault::SECTION_BYTES_MAX;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire;

use super::{BRIEF_CONTENT_BYTES, BriefNode, RemoteOrigin, Wording, id, ids, output, role, score, time};

output! {
    pub(crate) struct NodeHit {
        #[serde(flatten)]
        node: BriefNode,
        /// Absent in a briefing, which ranks by section.
        score?: Option<f64>,
        support?: bool,
        turn_ids?: Vec<String>,
        /// It was typed in a coding conversation, and nobody has confirmed it.
        suggested?: bool,
        /// When it was last stated, if that differs from `updated_at` by a day or more.
        stated_at?: Option<String>,
        /// It is a section of a page without a date.
        undated?: bool,
        learned_later?: bool,
        possibly_outdated?: bool,
        outside_period?: bool,
        /// The label of the replaced memory that matched, and in whose place this one stands.
        replaces?: String,
        explain?: Option<HitExplanation>,
    }

    pub(crate) struct TurnHit {
        turn_id: String,
        session_id?: String,
        turn_index: u32,
        role: &'static str,
        text?: String,
        observed_at: String,
        node_ids?: Vec<String>,
        score: f64,
        project?: String,
        #[serde(flatten)]
        origin: RemoteOrigin,
        #[serde(flatten)]
        wording: Wording,
        superseded?: bool,
        possibly_outdated?: bool,
        outside_period?: bool,
        explain?: Option<HitExplanation>,
        content_truncated?: bool,
        /// The other side of the hit before it: the reply to it, or the message that it answers. It has no rank.
        context?: bool,
    }

    /// An item that does not match, but is among the nearest.
    pub(crate) struct WeakHit {
        id: String,
        /// `node` or `turn`.
        kind: &'static str,
        content: String,
        content_truncated?: bool,
        /// When it was said, or from when it holds.
        at: String,
        role?: Option<&'static str>,
        /// Absent when current.
        state?: Option<String>,
        project?: String,
        #[serde(flatten)]
        origin: RemoteOrigin,
        #[serde(flatten)]
        wording: Wording,
        score: f64,
        /// Always true.
        weak: bool,
    }

    pub(crate) struct HitExplanation {
        lexical: f64,
        lexical_rank?: u32,
        dense: f64,
        dense_rank?: u32,
        matched_words?: Vec<String>,
        matched_alias?: String,
        path?: Vec<String>,
        scope_preference?: String,
    }
}

impl NodeHit {
    /// Long content is reduced to the passage that matches the query.
    pub(crate) fn new(hit: &wire::NodeHit, memory: &wire::Memory, passages: &PassageFinder) -> Self {
        let mut node = BriefNode::from(memory);
        // A wide table's header makes a section longer.
        if memory.content.len() <= 3 * SECTION_BYTES_MAX && super::attributes(memory).is_document() {
            node.content.clone_from(&memory.content);
            node.content_truncated = false;
        } else if node.content_truncated {
            let start = hit.passage_start.and_then(|start| usize::try_from(start).ok());
            node.content = match start.and_then(|start| memory.content.split_at_checked(start)) {
                Some((before, rest)) => {
                    let ellipsis = if before.is_empty() { "" } else { "…" };
                    PassageFinder::default().excerpt(&format!("{ellipsis}{rest}"), BRIEF_CONTENT_BYTES)
                }
                None => passages.excerpt(&memory.content, BRIEF_CONTENT_BYTES),
            };
        }
        if hit.explain.is_some() {
            node.tags.clone_from(&memory.tags);
        }
        Self {
            node,
            score: (hit.score != 0.0).then(|| score(hit.score)),
            support: hit.support,
            turn_ids: ids(&hit.turn_ids),
            suggested: memory.is_suggestion,
            stated_at: memory
                .said_at
                .filter(|at| (memory.updated_at - at).abs() >= Millis::DAY)
                .map(time),
            undated: memory.is_undated,
            learned_later: hit.learned_later,
            possibly_outdated: hit.possibly_outdated,
            outside_period: hit.outside_period,
            replaces: hit.replaces.clone(),
            explain: hit.explain.as_ref().map(Into::into),
        }
    }
}

impl From<&wire::TurnHit> for TurnHit {
    fn from(hit: &wire::TurnHit) -> Self {
        let scope = hit.scope.clone().unwrap_or_default();
        Self {
            turn_id: id(&hit.turn_id),
            session_id: scope.session_id,
            turn_index: hit.turn_index,
            role: role(hit.role),
            text: hit.text.clone(),
            observed_at: time(hit.observed_at),
            node_ids: ids(&hit.memory_ids),
            score: score(hit.score),
            project: scope.project,
            origin: RemoteOrigin::new(&hit.origin_site, &hit.author),
            wording: Wording::of_turn(hit),
            superseded: hit.superseded,
            possibly_outdated: hit.possibly_outdated,
            outside_period: hit.outside_period,
            explain: hit.explain.as_ref().map(Into::into),
            content_truncated: hit.truncated,
            context: hit.context,
        }
    }
}

impl WeakHit {
    pub(crate) fn of_memory(hit: &NodeHit, valid_from: i64) -> Self {
        let node = hit.node.clone();
        Self {
            id: node.id,
            kind: "node",
            content: node.content,
            content_truncated: node.content_truncated,
            at: time(valid_from),
            role: None,
            state: node.state,
            project: node.project,
            origin: node.origin,
            wording: node.wording,
            score: hit.score.unwrap_or_default(),
            weak: true,
        }
    }

    pub(crate) fn of_turn(hit: TurnHit) -> Self {
        Self {
            id: hit.turn_id,
            kind: "turn",
            content: hit.text,
            content_truncated: hit.content_truncated,
            at: hit.observed_at,
            role: Some(hit.role),
            state: None,
            project: hit.project,
            origin: hit.origin,
            wording: hit.wording,
            score: hit.score,
            weak: true,
        }
    }
}

impl From<&wire::HitExplain> for HitExplanation {
    fn from(explain: &wire::HitExplain) -> Self {
        Self {
            lexical: score(explain.lexical),
            lexical_rank: explain.lexical_rank,
            dense: score(explain.dense),
            dense_rank: explain.dense_rank,
            matched_words: explain.matched_words.clone(),
            matched_alias: explain.matched_alias.clone(),
            path: ids(&explain.path),
            scope_preference: explain.scope_preference.clone(),
        }
    }
}

/// Counts an empty result, with a label from a closed set.
pub(crate) fn count_empty_result(reason: &str) {
    const REASONS: &str = "no_memories_in_scope scope_unknown all_closed before_first_record filtered_by_type_or_tag \
                           no_match query_has_no_words all_scheduled";
    if !reason.is_empty() {
        let label = REASONS.split(' ').find(|known| *known == reason).unwrap_or("other");
        metrics::counter!("waggle_empty_results_total", "reason" => label).increment(1);
    }
}
