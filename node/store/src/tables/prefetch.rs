//! Reads many known keys with one iterator for each kind. Neighbouring keys then cost a step instead of a lookup.

use std::cell::Cell;
use std::sync::Arc;

use rocksdb::DBRawIterator;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::state::tables::{Key, ReadTables, Row};

use super::{ShardView, read_options, row_of};
use crate::fault::Fault;
use crate::key_kind::KeyKind;
use crate::keys::encode_key;
use crate::open::Database;

/// Steps towards a key before seeking it.
const STEPS_MAX: usize = 8;

impl Database {
    /// As [`Self::read`], for a reader that gets each of `keys` at most once. It may read any other key too.
    pub fn read_prefetched<T>(
        &self,
        shard: ShardId,
        mut keys: Vec<Key>,
        read: impl FnOnce(&dyn ReadTables) -> T,
    ) -> Result<T, Fault> {
        keys.sort();
        let view = self.view(shard);
        let mut rows = Vec::with_capacity(keys.len());
        for same_kind in keys.chunk_by(|a, b| KeyKind::of(a) == KeyKind::of(b)) {
            super::kept(&view.fault, fetch(&view, same_kind, &mut rows));
            view.check()?;
        }
        let answer = read(&Prefetched {
            view: &view,
            keys,
            rows,
        });
        view.check()?;
        Ok(answer)
    }
}

/// A row or its absence. `None` once it has been taken.
type Fetched = Cell<Option<Option<Row>>>;

struct Prefetched<'a> {
    view: &'a ShardView<'a>,
    keys: Vec<Key>,
    rows: Vec<Fetched>,
}

impl ReadTables for Prefetched<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        let fetched = self
            .keys
            .binary_search(key)
            .ok()
            .and_then(|at| self.rows.get(at)?.take());
        fetched.unwrap_or_else(|| self.view.get(key))
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.view.scan(from, to, limit)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.view.scan_back(from, to, limit)
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        self.view.policy_view(key)
    }
}

fn fetch(view: &ShardView<'_>, keys: &[Key], rows: &mut Vec<Fetched>) -> Result<(), Fault> {
    let wanted: Vec<Vec<u8>> = keys.iter().map(|key| encode_key(view.shard(), key)).collect();
    let (Some(first), Some(last)) = (keys.first(), wanted.iter().max()) else {
        return Ok(());
    };
    let (kind, mut options) = (KeyKind::of(first), read_options(view.rows.snapshot.as_ref(), false));
    options.set_iterate_upper_bound([last.as_slice(), &[0]].concat());
    let database = view.database();
    let mut stored = database
        .rocks()
        .raw_iterator_cf_opt(database.family(kind.family())?, options);
    let mut before: Option<&[u8]> = None;
    for (key, bytes) in keys.iter().zip(&wanted) {
        if before.replace(bytes).is_none_or(|before| before > bytes.as_slice()) || !steps_to(&mut stored, bytes) {
            stored.seek(bytes);
        }
        let row = match stored.item() {
            Some((found, value)) if found == bytes => Some(row_of(kind, key, value)?),
            Some(_) => None,
            // A raw iterator ends alike on an error and at the end.
            None => stored
                .status()
                .map(|()| None)
                .map_err(|error| Fault::read("scan rows", error))?,
        };
        rows.push(Cell::new(Some(row)));
    }
    Ok(())
}

/// Whether a few steps reach `key`, or pass it.
fn steps_to(stored: &mut DBRawIterator<'_>, key: &[u8]) -> bool {
    for _ in 0..STEPS_MAX {
        if stored.key().is_none_or(|at| at >= key) {
            return true;
        }
        stored.next();
    }
    false
}
