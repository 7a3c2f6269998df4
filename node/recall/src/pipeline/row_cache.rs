//! The rows that one recall has read. Several stages look at the same few hits.

use std::cell::RefCell;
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

/// Further rows of a type, and longer texts, are read again each time.
const ROWS_MAX: usize = 256;
const TEXT_BYTES_MAX: usize = 16 * 1024;

pub(super) type RowCache<K, V> = RefCell<BTreeMap<K, V>>;

fn cached<K: Ord, V: Clone>(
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
    if cache.len() < ROWS_MAX && size(&row) <= TEXT_BYTES_MAX {
        cache.insert(key, row.clone());
    }
    Some(row)
}

impl Context<'_> {
    pub(super) fn memory(&self, id: MemoryId) -> Option<Memory> {
        cached(
            &self.memories,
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
        cached(&self.turns, id, read, |turn| turn.text.len())
    }

    /// The stretches around several hits overlap, and analysing a turn costs as much as reading it.
    pub(super) fn terms_of(&self, turn: &Turn) -> Rc<Terms> {
        let analyse = || Some(Rc::new(Terms::of(self, &turn.text)));
        cached(&self.turn_terms, turn.id, analyse, |_| 0).unwrap_or_default()
    }
}
