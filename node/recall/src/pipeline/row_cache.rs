//! The rows that one recall has read. Several stages look at the same few hits.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::episode::without_recalled;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::query::sections::Written;
use waggle_domain::state::curation::is_extracted;

use super::request::Context;
use super::stretch::Terms;
use crate::turns::{self, Ended};

/// Further rows of a type, and further bytes of text, are read again each time.
const ROWS_MAX: usize = 512;
const TEXT_BYTES_MAX: usize = 16 << 20;

pub(super) type RowCache<K, V> = RefCell<BTreeMap<K, V>>;

#[derive(Default)]
pub(super) struct RowCaches {
    memories: RowCache<MemoryId, Memory>,
    turns: RowCache<TurnId, Turn>,
    turn_terms: RowCache<TurnId, Rc<Terms>>,
    text_bytes: Cell<usize>,
}

impl RowCaches {
    fn cached<K: Ord, V: Clone>(
        &self,
        cache: &RowCache<K, V>,
        key: K,
        read: impl FnOnce() -> Option<V>,
        size: fn(&V) -> usize,
    ) -> Option<V> {
        let mut cache = cache.borrow_mut();
        if let Some(row) = cache.get(&key) {
            return Some(row.clone());
        }
        let row = read()?;
        let text_bytes = self.text_bytes.get() + size(&row);
        if cache.len() < ROWS_MAX && text_bytes <= TEXT_BYTES_MAX {
            self.text_bytes.set(text_bytes);
            cache.insert(key, row.clone());
        }
        Some(row)
    }
}

impl Context<'_> {
    pub(super) fn memory(&self, id: MemoryId) -> Option<Memory> {
        self.caches.cached(
            &self.caches.memories,
            id,
            || self.rows.memory(id),
            |memory| memory.content.len(),
        )
    }

    /// A memory's place in the order of time: when it was last stated. A sentence that dates what it tells of, as "I moved in
    /// 2020" does, stays at that date. A section is as old as its page, and an undated one is later than nothing.
    pub(super) fn time_of(&self, memory: &Memory) -> Millis {
        match self.rows.written(memory) {
            Some(Written::At(date)) => date,
            Some(Written::Undated) => Millis(0),
            None if memory.valid_from_stated && is_extracted(memory) => memory.valid_from,
            None => self.rows.last_stated(memory),
        }
    }

    pub(super) fn ended(&self) -> Ended<'_> {
        Ended {
            rows: self.rows,
            at: self.request.at(),
        }
    }

    /// Without the passages of deleted memories.
    pub(super) fn turn(&self, id: TurnId) -> Option<Turn> {
        let read = || {
            let mut turn = turns::read(self.rows, id)?;
            turn.text.truncate(without_recalled(&turn.text).len());
            Some(turn)
        };
        self.caches.cached(&self.caches.turns, id, read, |turn| turn.text.len())
    }

    /// A turn without its text. A stage that has read the whole turn has left it in the cache.
    pub(super) fn turn_row(&self, id: TurnId) -> Option<Turn> {
        match self.caches.turns.borrow().get(&id) {
            Some(turn) if turn.text.len() <= 4_096 => Some(turn.clone()),
            _ => self.rows.turn_row(id),
        }
    }

    /// The stretches around several hits overlap, and analysing a turn costs as much as reading it.
    pub(super) fn terms_of(&self, turn: &Turn) -> Rc<Terms> {
        let analyse = || Some(Rc::new(Terms::of(self, &turn.text, turn.id)));
        self.caches
            .cached(&self.caches.turn_terms, turn.id, analyse, |_| 0)
            .unwrap_or_default()
    }
}
