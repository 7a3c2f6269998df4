//! The score of one item. It is absolute: nothing is divided by the best hit, so a weak match scores low even when it
//! is the only one.

use waggle_domain::base::kind::Confidence;
use waggle_domain::base::time::Millis;

use crate::rank::tuning::Tuning;

/// How well a text matches the query.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Similarity {
    /// Dot product of the centred query with the item's vector.
    pub meaning: f32,
    /// BM25 of the best passage over the summed idf of all query terms: about 1 if it has each of them once.
    pub words: f32,
}

impl Similarity {
    /// An item without a vector gets the meaning that its words suggest, so that it neither sinks nor rises.
    pub fn new(meaning: Option<f32>, words: f32, tuning: &Tuning) -> Self {
        Self {
            meaning: meaning.unwrap_or(tuning.meaning_per_words * words.min(1.0)),
            words,
        }
    }

    /// Both parts as one number.
    pub fn combined(self, tuning: &Tuning) -> f32 {
        tuning.dense_weight * self.meaning + tuning.lexical_weight * self.words
    }
}

/// Everything that a score depends on.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Signals {
    /// Of the item itself.
    pub own: Similarity,
    /// The best words in its conversation. An item outside conversations competes as if it were in the best one.
    pub conversation_words: f32,
    /// The words of the preceding turn, if that ends with a question.
    pub question_words: f32,
    /// Said by the one speaker whom the query names.
    pub named: bool,
    /// Has a date and the query asks when, or a number and it asks how many.
    pub answers: bool,
    /// Negated, and the query is about what is forbidden or rejected.
    pub same_polarity: bool,
    /// From the query's session.
    pub same_session: bool,
    /// From the query's agent.
    pub same_agent: bool,
    /// A memory that was stored directly.
    pub stored: bool,
    /// Not said by the user, and the query does not ask what the assistant said.
    pub secondary: bool,
    /// How far it can be trusted.
    pub confidence: Confidence,
    /// When it was said, or from when it holds.
    pub at: Millis,
}

/// Higher is better; a good match scores about 1.
pub fn score(signals: &Signals, now: Millis, tuning: &Tuning) -> f32 {
    let own = signals.own;
    let context = tuning.question_weight * (signals.question_words - own.words).max(0.0)
        + tuning.conversation_words_weight * signals.conversation_words;
    let added = [
        (signals.named, tuning.speaker_bonus),
        (signals.answers, tuning.answer_bonus),
        (signals.secondary, -tuning.assistant_penalty),
    ];
    let added: f32 = added.iter().filter(|(holds, _)| *holds).map(|(_, term)| term).sum();
    let factors = [
        (signals.same_polarity, tuning.polarity_boost),
        (signals.same_session, tuning.session_boost),
        (signals.same_agent, tuning.agent_boost),
        (signals.stored, tuning.memory_boost),
    ];
    let factor: f32 = factors.iter().filter(|(holds, _)| *holds).map(|(_, by)| by).product();
    let days = now.0.saturating_sub(signals.at.0).max(0) as f32 / Millis::DAY as f32;
    let recency = 1.0 + (tuning.recency_boost - 1.0) * (-days / tuning.recency_half_life_days.max(1.0)).exp2();
    let sum = own.combined(tuning) + context + added;
    sum + sum.abs() * (factor * recency * tuning.confidence_factor(signals.confidence) - 1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain(meaning: f32, words: f32) -> Signals {
        let own = Similarity { meaning, words };
        Signals {
            own,
            conversation_words: words,
            question_words: 0.0,
            named: false,
            answers: false,
            same_polarity: false,
            same_session: false,
            same_agent: false,
            stored: false,
            secondary: false,
            confidence: Confidence::Explicit,
            at: Millis(0),
        }
    }

    fn of(signals: Signals) -> f32 {
        score(&signals, Millis(400 * Millis::DAY), &Tuning::default())
    }

    #[test]
    fn a_chance_word_does_not_beat_a_clear_meaning() {
        assert!(of(plain(0.45, 0.0)) > of(plain(0.1, 0.25)));
        assert!(of(plain(0.2, 1.0)) > of(plain(0.45, 0.0)));
    }

    #[test]
    fn a_long_query_needs_a_smaller_share_of_its_words() {
        let words_lead = |query_words| {
            let tuning = Tuning::default().for_ordering(query_words);
            score(&plain(0.2, 0.25), Millis(0), &tuning) > score(&plain(0.5, 0.0), Millis(0), &tuning)
        };
        assert!(!words_lead(5) && words_lead(20));
    }

    #[test]
    fn context_and_role_order_equal_matches() {
        let base = plain(0.3, 0.1);
        let changed = |change: fn(&mut Signals)| {
            let mut signals = base;
            change(&mut signals);
            of(signals)
        };
        assert!(changed(|signals| signals.question_words = 0.8) > of(base));
        assert!(changed(|signals| signals.conversation_words = 0.7) > of(base));
        assert!(changed(|signals| signals.secondary = true) < of(base));
        let preferred = changed(|signals| signals.same_session = true);
        assert!(of(base) < preferred && preferred < of(plain(0.33, 0.1)));
    }
}
