//! Tables over other tables: writes stay in memory and are thrown away, so that a command can be tried out.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Area, Key, ReadTables, Row, Tables};
use crate::governance::projects::PolicyView;

/// Writes over rows that stay as they are.
pub struct Overlay<'a> {
    below: &'a dyn ReadTables,
    written: BTreeMap<Key, Option<Row>>,
    /// Of the rows below, these are gone.
    gone: Vec<Area>,
}

impl<'a> Overlay<'a> {
    /// Nothing written yet.
    pub const fn new(below: &'a dyn ReadTables) -> Self {
        Self {
            below,
            written: BTreeMap::new(),
            gone: Vec::new(),
        }
    }

    /// Keeps what was written over other rows: the same tables at a later look.
    pub fn onto(self, below: &dyn ReadTables) -> Overlay<'_> {
        Overlay {
            below,
            written: self.written,
            gone: self.gone,
        }
    }

    /// Whether a row below has been replaced or removed.
    pub fn hides(&self, key: &Key) -> bool {
        self.written.contains_key(key) || self.is_gone(key)
    }

    /// The rows that were written.
    pub fn written_rows(&self) -> impl Iterator<Item = (&Key, &Row)> {
        self.written.iter().filter_map(|(key, row)| Some((key, row.as_ref()?)))
    }

    /// The rows that were written or, as `None`, deleted. Areas removed by `delete_all` are not among them.
    pub(crate) fn into_writes(self) -> BTreeMap<Key, Option<Row>> {
        self.written
    }

    /// Rows from `from` to `to`, as many from below as can be hidden by what was written.
    fn merged(&self, from: &Key, to: &Key, rows: Vec<(Key, Row)>) -> BTreeMap<Key, Row> {
        let mut merged: BTreeMap<Key, Row> = rows.into_iter().collect();
        for (key, row) in self.written.range(from.clone()..=to.clone()) {
            match row {
                Some(row) => merged.insert(key.clone(), row.clone()),
                None => merged.remove(key),
            };
        }
        merged
    }

    /// A scan stays among the rows of one tenant or of the shard; what an area takes of those it takes whole, because the
    /// notes of a move are only ever read by their own number.
    fn is_gone(&self, key: &Key) -> bool {
        self.gone.iter().any(|area| area.contains(key))
    }

    fn removed(&self, from: &Key, to: &Key) -> usize {
        let range = self.written.range(from.clone()..=to.clone());
        range.filter(|(_, row)| row.is_none()).count()
    }
}

/// Writes rows, and deletes those that are `None`.
pub(crate) fn commit(tables: &mut dyn Tables, writes: impl IntoIterator<Item = (Key, Option<Row>)>) {
    for (key, row) in writes {
        match row {
            Some(row) => tables.put(key, row),
            None => tables.delete(key),
        }
    }
}

impl ReadTables for Overlay<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        match self.written.get(key) {
            Some(row) => row.clone(),
            None if self.is_gone(key) => None,
            None => self.below.get(key),
        }
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        if from > to {
            return Vec::new();
        }
        let wanted = limit.saturating_add(self.removed(from, to));
        let rows = if self.is_gone(from) {
            Vec::new()
        } else {
            self.below.scan(from, to, wanted)
        };
        self.merged(from, to, rows).into_iter().take(limit).collect()
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        if from > to {
            return Vec::new();
        }
        let wanted = limit.saturating_add(self.removed(from, to));
        let rows = if self.is_gone(from) {
            Vec::new()
        } else {
            self.below.scan_back(from, to, wanted)
        };
        self.merged(from, to, rows).into_iter().rev().take(limit).collect()
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        if self.hides(key) || self.hides(&Key::Shard(super::ShardKey::ClusterPolicy)) {
            return super::decode_policies(self, key);
        }
        self.below.policy_view(key)
    }
}

impl Tables for Overlay<'_> {
    fn put(&mut self, key: Key, row: Row) {
        self.written.insert(key, Some(row));
    }

    fn delete(&mut self, key: Key) {
        self.written.insert(key, None);
    }

    fn delete_all(&mut self, area: Area) {
        self.written.retain(|key, _| !area.contains(key));
        self.gone.push(area);
    }
}
