//! Every weight and threshold of recall and briefings. They were fitted on the development halves of the sets in
//! docs/reference/benchmarks.md and on model-labelled cases. The standard error of recall@10 there is 2 to 3.5 points, so a
//! default moves only for more than that or for a stated reason. Cosines are those of all-MiniLM-L6-v2.

use waggle_domain::base::kind::Confidence;

macro_rules! tuning {
    ($($(#[$meta:meta])* $name:ident: $type:ty = $default:expr,)*) => {
        /// The constants. Build with [`Tuning::default`] and change single fields.
        #[derive(Clone, Debug, PartialEq)]
        pub struct Tuning {
            $($(#[$meta])* pub $name: $type,)*
        }

        impl Default for Tuning {
            fn default() -> Self {
                Self { $($name: $default,)* }
            }
        }
    };
}

/// The length of the queries that the weights were fitted on.
const FITTED_QUERY_WORDS: f32 = 5.0;

impl Tuning {
    /// The weights that order the hits of a query of so many words.
    ///
    /// No text has all words of a long query, so the share that the best text has shrinks, and meaning alone would decide. Thresholds are
    /// absolute, and keep the plain weights.
    #[must_use]
    pub(crate) fn for_ordering(&self, query_words: usize) -> Self {
        let factor = (query_words.max(1) as f32 / FITTED_QUERY_WORDS).sqrt();
        Self {
            lexical_weight: factor * self.lexical_weight,
            conversation_words_weight: factor * self.conversation_words_weight,
            question_weight: factor * self.question_weight,
            ..self.clone()
        }
    }
}

tuning! {
    // Candidates

    /// BM25: how fast repeated words stop counting. Short texts rarely repeat a word by accident.
    k1: f32 = 0.9,
    /// BM25: how much a long passage is held back.
    b: f32 = 0.4,
    /// What a match of the written form adds to that of the stem: an exact name decides between near-equals.
    written_form_weight: f32 = 0.1,
    /// Items in scope at which half of their mean is subtracted from the query. The mean of a few texts is their subject.
    centring_half_count: f32 = 20.0,
    /// The same for `closest`. When nothing matches, what sets an item apart says more than what the items share.
    closest_centring_half_count: f32 = 3.0,
    /// Candidates from keywords, and as many from embeddings. Each is then scored by both.
    candidates_per_lane: usize = 400,
    /// The best candidates of each sort, whose adjacent turns become candidates too.
    neighbours_of: usize = 100,
    /// Vectors in scope up to which all are compared exactly. 100,000 take about 2 ms; beyond, sign bits pick a shortlist.
    exact_scan_max: usize = 100_000,

    // Score

    /// Weight of the item's meaning.
    dense_weight: f32 = 1.0,
    /// Weight of its words.
    lexical_weight: f32 = 0.5,
    /// Meaning that an item without a vector is given for each unit of words.
    meaning_per_words: f32 = 0.5,
    /// Share of the preceding question's words that its answer inherits: an answer rarely repeats the question.
    question_weight: f32 = 0.6,
    /// Weight of the best words in the item's conversation.
    conversation_words_weight: f32 = 0.35,
    /// Added for the one speaker whom the query names. Never a filter: the evidence may be another speaker's.
    speaker_bonus: f32 = 0.2,
    /// Added for a date if the query asks when, and for a number if it asks how many.
    answer_bonus: f32 = 0.2,
    /// Subtracted for what the user did not say, unless the query asks what the assistant said.
    assistant_penalty: f32 = 0.22,
    /// Factor for a negated item when the query is about what is forbidden or rejected.
    polarity_boost: f32 = 1.15,
    /// Factor for a memory that was stored directly: it goes before a turn that says the same.
    memory_boost: f32 = 1.05,
    /// Factor for the query's session: it reorders near-equal hits only.
    session_boost: f32 = 1.02,
    /// Factor for the query's agent. Weaker than the session, because memory is shared.
    agent_boost: f32 = 1.01,
    /// Factor for what was said just now.
    recency_boost: f32 = 1.02,
    /// Days after which half of the recency boost is left.
    recency_half_life_days: f32 = 30.0,
    /// Factor for hedged, conditional and suggested memories.
    weak_factor: f32 = 0.97,

    // Match

    /// Cosine from which an item matches without a shared word. Other models may need their own.
    meaning_floor: f32 = 0.3,
    /// The same in an end user's search, whose application gets the nearest memories and judges their scores. It is mem0's default.
    nearest_floor: f32 = 0.1,
    /// Centred meaning from which an item without a query word is a hit, in a scope large enough to be centred.
    centred_floor: f32 = 0.1,
    /// Share of the best meaning that such an item needs as well, so that a clear answer is not padded with weak hits.
    centred_share: f32 = 0.25,
    /// Words from which an item matches whatever its meaning.
    words_floor: f32 = 0.5,

    // Order in time

    /// Share of the best similarity from which a hit is about the same thing, so that "latest" and "originally" order it.
    topic_score_share: f32 = 0.85,
    /// Cosine with the best hit from which a weaker hit is an earlier state of it.
    earlier_state_cosine: f32 = 0.65,
    /// Days that "recently" prefers.
    recent_days: f32 = 14.0,
    /// Best hits among which a later statement moves before an earlier one.
    update_window: usize = 5,
    /// Cosine from which two hits of one query concern the same subject.
    update_cosine: f32 = 0.45,
    /// How much lower a later statement with a new value may score.
    update_score_margin: f32 = 0.36,
    /// Share of the earlier hit's score that a new value needs if it is worded as a change.
    change_score_share: f32 = 0.4,
    /// Share of the earlier hit's query words that a new value needs, unless it is worded as a change.
    update_word_share: f32 = 0.7,
    /// Share of the earlier hit's score that a later statement without a value needs.
    restatement_score_share: f32 = 0.8,
    /// Durability that such a statement needs: small talk replaces nothing.
    restatement_durability: f32 = 0.6,
    /// Cosine from which a later statement that names what a decision chose is its follow-up, however it is worded.
    follow_up_cosine: f32 = 0.35,

    // Select

    /// Best exchanges whose memory is shown before them, although they contain it.
    memory_hits: usize = 1,
    /// Whether extracted questions and names are hits beside their turns.
    finds_fragments: bool = true,
    /// Best exchanges that get an excerpt of full length.
    detailed_hits: usize = 3,
    /// Best exchanges that are shown with both sides.
    two_sided_hits: usize = 3,
    /// Subtracted for a memory whose exchange is already shown.
    repeat_penalty: f32 = 0.5,
    /// Best hits that a reranker may reorder.
    rerank_window: usize = 20,
    /// Logits that a hit loses per unit of ln(rank). The first ranking knows context, scope and time; the reranker does not.
    rerank_rank_weight: f32 = 1.5,

    // Excerpt

    /// Cosine from which a passage is shown in preference to one that contains a word of the query.
    passage_cosine: f32 = 0.4,
    /// Length of the excerpt of a hit that is not detailed, as a share of the full length.
    brief_excerpt_share: f32 = 0.4,
    /// Length of the excerpt of an exchange's other side, as a share of the hit's.
    other_side_share: f32 = 0.33,

    // Briefings and writes

    /// Durability from which a briefing lists what the user said.
    briefing_durability: f32 = 0.45,
    /// Durability from which it lists what only the assistant said.
    assistant_briefing_durability: f32 = 0.9,
    /// Factor on the odds of being durable: for each further conversation that repeats a statement, and for a reply that
    /// promises to keep to it. A reply that reports a fix divides by it.
    context_odds: f32 = 5.0,
    /// Durability below which the user's instruction or choice belongs to one task, and is not stored as a memory.
    task_durability: f32 = 0.1,
    /// Cosine from which a later line of a briefing marks a quote as possibly outdated.
    outdated_quote_cosine: f32 = 0.5,
    /// Cosine from which a write names a stored memory as possibly outdated.
    outdated_memory_cosine: f32 = 0.6,
}

impl Tuning {
    /// The factor of a confidence.
    pub(crate) fn confidence_factor(&self, confidence: Confidence) -> f32 {
        match confidence {
            Confidence::Explicit | Confidence::Inferred => 1.0,
            Confidence::Weak => self.weak_factor,
        }
    }
}
