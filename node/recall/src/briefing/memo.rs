//! What briefings derive from one turn or memory alone. Every briefing examines the same ones, and reading and parsing them
//! again would be most of its cost. Entries hold offsets and numbers, never text.

use std::ops::Range;
use std::sync::{Arc, LazyLock};

use moka::sync::Cache;
use waggle_memory::extract::unextracted_sentences;
use waggle_memory::handoff::content_of;
use waggle_memory::id::TurnId;
use waggle_memory::kind::Role;
use waggle_memory::memory::Memory;
use waggle_memory::rank::durability::MODEL;
use waggle_memory::tables::Item;
use waggle_memory::tables::typed::TenantRows;
use waggle_memory::transcript::Turn;

use crate::durability::{Rating, is_fragment};

/// Entries of each cache, of about 200 bytes.
const ENTRIES_MAX: u64 = 32_768;
/// A sentence that its words alone rate lower is not worth embedding.
const WORDS_DURABILITY_MIN: f32 = 0.03;

/// An item, and a hash of its tenant and text.
type Key = (Item, u64);

static SENTENCES: LazyLock<Cache<Key, Arc<[Range<usize>]>>> = LazyLock::new(|| Cache::new(ENTRIES_MAX));
static RATINGS: LazyLock<Cache<Key, Rating>> = LazyLock::new(|| Cache::new(ENTRIES_MAX));
static ROLES: LazyLock<Cache<Key, Role>> = LazyLock::new(|| Cache::new(ENTRIES_MAX));

/// The role of a turn that the caller found in its session.
pub(super) fn role(rows: TenantRows<'_>, id: TurnId) -> Option<Role> {
    ROLES.optionally_get_with(key(rows, Item::Turn(id), ""), || {
        Some(rows.turn_without_body(id)?.0.role)
    })
}

fn key(rows: TenantRows<'_>, item: Item, text: &str) -> Key {
    let tenant = content_of(Role::System, rows.tenant().as_str());
    (item, tenant.0 ^ content_of(Role::User, text).0)
}

/// The sentences of a turn that no rule extracted and that may be durable.
pub(super) fn quotable_sentences<'t>(rows: TenantRows<'_>, turn: &'t Turn) -> Vec<&'t str> {
    let ranges = SENTENCES.get_with(key(rows, Item::Turn(turn.id), &turn.text), || {
        let sentences = unextracted_sentences(&turn.text, turn.observed_at).into_iter();
        let worthy =
            sentences.filter(|text| !is_fragment(text) && Rating::of(text, None).durable >= WORDS_DURABILITY_MIN);
        let range = |text: &str| turn.text.find(text).map(|start| start..start + text.len());
        worthy.filter_map(range).collect()
    });
    ranges.iter().filter_map(|range| turn.text.get(range.clone())).collect()
}

/// A rating is kept only once the memory has the vector that it will keep.
pub(super) fn rating(rows: TenantRows<'_>, memory: &Memory) -> Rating {
    let key = key(
        rows,
        Item::Memory(memory.id),
        &format!("{}\n{}", memory.label, memory.content),
    );
    RATINGS.get(&key).unwrap_or_else(|| {
        let vector = rows.vector(Item::Memory(memory.id));
        let rating = Rating::of(&memory.content, vector.as_ref());
        if vector.is_some_and(|vector| vector.model.starts_with(MODEL)) {
            RATINGS.insert(key, rating);
        }
        rating
    })
}
