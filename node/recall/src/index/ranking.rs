//! Ranks the scored candidates of all segments together.

use std::cmp::Ordering;
use std::collections::{BTreeSet, HashSet};

use waggle_domain::base::id::Item;
use waggle_language::text::QueryTerms;
use waggle_language::text::cues::asks_about_assistant;

use super::columns::Age;
use super::meaning::Pool;
use super::query::{IndexAnswer, IndexQuery};
use super::scoring::{CLOSEST_MAX, JUDGED_HITS, Scorer};
use super::search::{ByWords, Segment};

/// What a score depends on in other segments.
#[derive(Clone, Copy)]
pub(super) struct Overall<'a> {
    pub(super) best_meaning: f32,
    /// The best words of all that was said in a conversation.
    pub(super) best_said: f32,
    /// The speaker whom the query names, if it names exactly one.
    pub(super) speaker: Option<&'a str>,
    /// False if the query asks what the assistant said.
    pub(super) prefers_user: bool,
}

/// The place of a result among those of any segment.
#[derive(Clone, Copy)]
pub(super) struct Place {
    pub(super) superseded: bool,
    pub(super) score: f32,
    /// Orders the memories that have the score of one message.
    pub(super) own_score: f32,
    pub(super) age: Age,
}

impl Place {
    /// What still holds before what is superseded, then by score, then the newer one, then by id.
    fn order(&self, other: &Self) -> Ordering {
        let by_score = self
            .superseded
            .cmp(&other.superseded)
            .then(other.score.total_cmp(&self.score))
            .then(other.own_score.total_cmp(&self.own_score));
        by_score.then(self.age.cmp(&other.age))
    }
}

/// Fills in the hits, or the closest if nothing matches. Returns the segment of each.
pub(super) fn rank(
    segments: &[Segment<'_>],
    pools: &[Pool],
    (query, terms): (&IndexQuery<'_>, &QueryTerms),
    by_words: &ByWords,
    answer: &mut IndexAnswer,
) -> Vec<(Item, usize)> {
    let scorers = segments.iter().zip(pools).map(|(one, pool)| Scorer {
        index: one.index,
        query,
        terms,
        filter: &one.filter,
        scratch: one.scratch,
        pool,
    });
    let scorers: Vec<Scorer<'_>> = scorers.collect();
    let speakers: BTreeSet<&str> = scorers.iter().flat_map(Scorer::named_speakers).collect();
    let nearest = pools.iter().flat_map(|pool| &pool.nearest);
    let overall = Overall {
        best_meaning: nearest.fold(0.0, |best, (meaning, _)| f32::max(best, *meaning)),
        best_said: scorers.iter().map(Scorer::best_said).fold(0.0, f32::max),
        speaker: speakers.first().copied().filter(|_| speakers.len() == 1),
        prefers_user: !asks_about_assistant(query.text),
    };
    answer.no_match = !scorers.iter().any(|scorer| scorer.anything_matches(&by_words.known));
    let (mut found, mut judged) = (Vec::new(), Vec::new());
    for (number, scorer) in scorers
        .iter()
        .enumerate()
        .filter(|(_, scorer)| !scorer.pool.slots.is_empty())
    {
        let hits = if answer.no_match {
            scorer.closest(overall)
        } else {
            scorer.hits(overall, by_words.idf_share, &mut judged)
        };
        found.extend(hits.into_iter().map(|(place, hit)| (place, number, hit)));
    }
    if scorers.len() > 1 {
        judged.sort_unstable_by(|a, b| a.0.order(&b.0));
        found.sort_by(|a, b| a.0.order(&b.0));
        // A memory that is moving between projects may be in both for a moment.
        let mut seen = HashSet::new();
        found.retain(|(_, _, hit)| seen.insert(hit.item));
        found.truncate(if answer.no_match { CLOSEST_MAX } else { query.limit });
    }
    answer.weak = !judged.is_empty() && !judged.iter().take(JUDGED_HITS).any(|(_, is_strong)| *is_strong);
    let homes = found.iter().map(|(_, number, hit)| (hit.item, *number)).collect();
    let hits = found.into_iter().map(|(_, _, hit)| hit).collect();
    if answer.no_match {
        answer.closest = hits;
    } else {
        answer.hits = hits;
    }
    homes
}
