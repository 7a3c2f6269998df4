//! Scores what is in a profile's scope. Each item is read once, and the index keeps the result.

use std::hash::{BuildHasher as _, RandomState};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use waggle_domain::base::id::Item;
use waggle_domain::graph::speaker;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::standing::{Score, own_sentences};

use super::quotes::MESSAGE_BYTES_MAX;
use crate::index::{Scored, Statement};
use crate::pipeline::{Request, Source, current_in_scope};

/// Items that one call scores, newest first. The next call goes on with the rest.
const SCORED_MAX: usize = 100_000;

static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// Turns and then memories, each newest first, with their statements. Also returns how many are still to be scored.
pub(super) fn in_scope(source: Source<'_>, request: &Request) -> (Vec<Scored>, usize) {
    let filter = current_in_scope(source, request);
    let mut items = source.index.read().statements(&filter, source.rows.permissions());
    let mut unscored = items.iter_mut().filter(|one| one.statements.is_none());
    for one in unscored.by_ref().take(SCORED_MAX) {
        one.statements = read(source.rows, one.item);
        source.index.read().keep_statements(one);
    }
    let left = unscored.count();
    (items, left)
}

/// A text's words in lower case, each between spaces.
pub(super) fn words(text: &str) -> String {
    let lower = text.to_lowercase();
    let words = lower
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    words
        .flat_map(|word| [" ", word])
        .chain([" "])
        .collect::<String>()
        .replace(" i m ", " i am ")
}

/// `None` if the item cannot be read.
fn read(rows: TenantRows<'_>, item: Item) -> Option<Arc<[Statement]>> {
    let statement = |text: &str, range: Range<usize>, score| Statement {
        hash: HASHER.hash_one(speaker::part_of(text, &text[range.clone()])),
        score,
        range,
    };
    let id = match item {
        Item::Turn(id) => id,
        Item::Memory(id) => {
            let text = rows.memory(id)?.content;
            let score = Score::of_stored(speaker::split(&text).1);
            if !score.is_fact() && !score.is_health() {
                return Some(Arc::default());
            }
            return Some([statement(&text, 0..text.len(), score)].into());
        }
    };
    if rows.turn_without_body(id)?.1.original_size > 2 * MESSAGE_BYTES_MAX {
        return Some(Arc::default());
    }
    let text = Some(rows.turn(id)?.text).filter(|text| !text.is_empty())?;
    let facts = own_sentences(&text).into_iter().filter_map(|range| {
        let score = Score::of(text[range.clone()].trim()).filter(|score| score.is_fact())?;
        Some(statement(&text, range, score))
    });
    Some(facts.collect())
}
