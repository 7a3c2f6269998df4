//! Reads some key ranges once, for a caller that would seek in them many times. It sees the same rows either way.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::TenantRows;
use crate::governance::projects::PolicyView;
use crate::state::tables::{Key, ReadTables, Row, ShardKey, TenantKey};

/// A range with more rows is read on demand.
const ROWS_MAX: usize = 1_024;

type Rows = Vec<(Key, Row)>;

struct ReadAhead<'a> {
    tables: &'a dyn ReadTables,
    ranges: Vec<(RangeInclusive<Key>, Rows)>,
}

impl TenantRows<'_> {
    pub(crate) fn reading_ahead<T>(
        self,
        ranges: impl IntoIterator<Item = RangeInclusive<TenantKey>>,
        read: impl FnOnce(TenantRows<'_>) -> T,
    ) -> T {
        let whole = |(from, to): (Key, Key)| {
            let rows = self.tables.scan(&from, &to, ROWS_MAX + 1);
            (rows.len() <= ROWS_MAX).then_some((from..=to, rows))
        };
        let own = ranges
            .into_iter()
            .map(RangeInclusive::into_inner)
            .map(|(from, to)| (self.key(from), self.key(to)));
        // Queries ask for it at every step.
        let format = Key::Shard(ShardKey::Format);
        let row = Vec::from_iter(self.tables.get(&format).map(|row| (format.clone(), row)));
        let tables = ReadAhead {
            tables: self.tables,
            ranges: own.filter_map(whole).chain([(format.clone()..=format, row)]).collect(),
        };
        read(TenantRows {
            tables: &tables,
            ..self
        })
    }
}

impl ReadAhead<'_> {
    /// `None` unless one range covers both keys.
    fn between(&self, from: &Key, to: &Key) -> Option<&[(Key, Row)]> {
        let (_, rows) = self
            .ranges
            .iter()
            .find(|(range, _)| to <= range.end() && range.start() <= from)?;
        let rest = rows.get(rows.partition_point(|(key, _)| key < from)..)?;
        rest.get(..rest.iter().take_while(|(key, _)| key <= to).count())
    }
}

impl ReadTables for ReadAhead<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        match self.between(key, key) {
            Some(rows) => rows.first().map(|(_, row)| row.clone()),
            None => self.tables.get(key),
        }
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Rows {
        match self.between(from, to) {
            Some(rows) => rows.iter().take(limit).cloned().collect(),
            None => self.tables.scan(from, to, limit),
        }
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Rows {
        match self.between(from, to) {
            Some(rows) => rows.iter().rev().take(limit).cloned().collect(),
            None => self.tables.scan_back(from, to, limit),
        }
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        self.tables.policy_view(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tables::Tables as _;
    use crate::state::tables::model::Model;

    #[test]
    fn reads_are_the_same_inside_across_and_beyond_the_ranges() {
        let (tenant, mut tables, key) = ("acme".parse().unwrap(), Model::default(), TenantKey::Change);
        for number in (0..2_200).step_by(2) {
            tables.put(TenantRows::new(&tables, &tenant).key(key(number)), Row::Mark);
        }
        let (direct, points) = (
            TenantRows::new(&tables, &tenant),
            [0, 3, 4, 7, 10, 11, 12, 20, 2_100, 2_198],
        );
        direct.reading_ahead([key(4)..=key(10), key(11)..=key(11), key(20)..=key(2_198)], |ahead| {
            for (from, to) in points
                .into_iter()
                .flat_map(|from| points.map(|to| (from, to.max(from))))
            {
                let (first, last) = (direct.key(key(from)), direct.key(key(to)));
                let read = |tables: &dyn ReadTables| {
                    let scans = [2, 9].map(|limit| {
                        [
                            tables.scan(&first, &last, limit),
                            tables.scan_back(&first, &last, limit),
                        ]
                    });
                    (tables.get(&first), scans)
                };
                assert_eq!(read(ahead.tables), read(direct.tables), "{from} to {to}");
            }
        });
    }
}
