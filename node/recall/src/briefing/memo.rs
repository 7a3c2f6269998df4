//! What briefings derive from one turn or memory alone. Every briefing examines the same ones, and reading and parsing them
//! again would be most of its cost. Entries hold offsets and numbers, never text.

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use waggle_cache::{Cache, Expiry};
use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Role;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::unextracted_sentences;
use waggle_language::quotation::{is_mostly_kept, unquoted};

use super::failures::Attempt;
use super::quotes::MESSAGE_BYTES_MAX;
use super::surroundings::Reply;
use crate::durability::{Rating, is_fragment};
use crate::index::IndexedTurn;
use crate::rank::durability::MODEL;

/// Entries of each cache, of about 200 bytes, or a few times that for an activity.
const ENTRIES_MAX: u64 = 32_768;
/// A sentence that its words alone rate lower is not worth embedding.
const WORDS_DURABILITY_MIN: f32 = 0.03;

/// An item, and a hash of its tenant and text.
type Key = (Item, u64);

static SENTENCES: LazyLock<Cache<Key, Arc<[Range<usize>]>>> = LazyLock::new(|| Cache::new(ENTRIES_MAX, Expiry::Never));
static RATINGS: LazyLock<Cache<Key, Rating>> = LazyLock::new(|| Cache::new(ENTRIES_MAX, Expiry::Never));
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
static REPLIES: LazyLock<Cache<Key, Option<Reply>>> = LazyLock::new(|| Cache::new(ENTRIES_MAX, Expiry::Never));

/// The commands of an activity, as hashes.
pub(super) fn attempts(rows: TenantRows<'_>, turn: IndexedTurn) -> Option<Arc<[Attempt]>> {
    static ATTEMPTS: LazyLock<Cache<Key, Arc<[Attempt]>>> = LazyLock::new(|| Cache::new(ENTRIES_MAX, Expiry::Never));
    cached(&ATTEMPTS, turn, || {
        Some(Attempt::all_of(&read(rows, turn)?.text).into())
    })
}

/// `None` unless the assistant said it.
pub(super) fn reply(rows: TenantRows<'_>, turn: IndexedTurn) -> Option<Reply> {
    if turn.is_by_user || turn.is_by_tool {
        return None;
    }
    cached(&REPLIES, turn, || {
        let turn = read(rows, turn)?;
        Some((turn.role == Role::Assistant).then(|| Reply::of(&turn)))
    })?
}

/// `None` is not kept, and not shared with concurrent callers, whose rows may be newer.
fn cached<T>(cache: &Cache<Key, T>, turn: IndexedTurn, derive: impl FnOnce() -> Option<T>) -> Option<T>
where
    T: Clone + Send + Sync + 'static,
{
    let key = (Item::Turn(turn.id), turn.fingerprint);
    cache
        .get(&key)
        .or_else(|| derive().inspect(|value| cache.insert(key, value.clone())))
}

/// A body that could not be read leaves the text empty.
fn read(rows: TenantRows<'_>, turn: IndexedTurn) -> Option<Turn> {
    rows.turn(turn.id).filter(|turn| !turn.text.is_empty())
}

/// The sentences of a user's message that no rule extracted and that may be durable. `None` if there are none, and in an episode.
pub(super) fn quotable_sentences(rows: TenantRows<'_>, turn: IndexedTurn) -> Option<Arc<[Range<usize>]>> {
    if !turn.is_by_user {
        return None;
    }
    let ranges = cached(&SENTENCES, turn, || {
        let (row, body) = rows.turn_without_body(turn.id)?;
        if body.original_size > MESSAGE_BYTES_MAX || rows.is_of_episode(&row) {
            return Some(Arc::default());
        }
        let turn = read(rows, turn)?;
        let sentences = unextracted_sentences(&turn.text, turn.observed_at).into_iter();
        let worthy =
            sentences.filter(|text| !is_fragment(text) && Rating::of(text, None).durable >= WORDS_DURABILITY_MIN);
        let range = |text: &str| turn.text.find(text).map(|start| start..start + text.len());
        let own = unquoted(&turn.text);
        Some(
            worthy
                .filter_map(range)
                .filter(|range| is_mostly_kept(&own, range.clone()))
                .collect(),
        )
    });
    ranges.filter(|ranges| !ranges.is_empty())
}

/// A rating is kept only once the memory has the vector that it will keep.
pub(super) fn rating(rows: TenantRows<'_>, memory: &Memory) -> Rating {
    let text = [rows.tenant().as_str(), &memory.label, &memory.content];
    let key = (Item::Memory(memory.id), HASHER.hash_one(text));
    RATINGS.get(&key).unwrap_or_else(|| {
        let vector = rows.vector(Item::Memory(memory.id));
        let rating = Rating::of(&memory.content, vector.as_ref());
        if vector.is_some_and(|vector| vector.model.starts_with(MODEL)) {
            RATINGS.insert(key, rating);
        }
        rating
    })
}
