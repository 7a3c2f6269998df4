//! The rows that the scan of sign bits hands to the exact comparison.

/// Keeps the `count` rows with the smallest keys. All that tie with the last stay too, so that the result depends neither on the order
/// of rows nor on their division into segments.
pub struct Shortlist {
    count: usize,
    /// Each key with its segment and row.
    kept: Vec<(u32, (usize, u32))>,
    /// No larger key can be among the result.
    pub(crate) bar: u32,
    cut_at: usize,
}

impl Shortlist {
    pub fn new(count: usize) -> Self {
        let count = count.max(1);
        Self {
            count,
            kept: Vec::new(),
            bar: u32::MAX,
            cut_at: 2 * count,
        }
    }

    pub(crate) fn offer(&mut self, key: u32, row: (usize, u32)) {
        if key <= self.bar {
            self.kept.push((key, row));
            if self.kept.len() >= self.cut_at {
                self.cut();
            }
        }
    }

    fn cut(&mut self) {
        if self.kept.len() > self.count {
            let bar = self
                .kept
                .select_nth_unstable_by_key(self.count - 1, |(key, _)| *key)
                .1
                .0;
            self.kept.retain(|(key, _)| *key <= bar);
            (self.bar, self.cut_at) = (bar, 2 * self.kept.len());
        }
    }

    /// The rows of each of so many segments, ascending.
    pub fn finish(mut self, segments: usize) -> Vec<Vec<u32>> {
        self.cut();
        self.kept.sort_unstable_by_key(|(_, row)| *row);
        let mut rows = vec![Vec::new(); segments];
        for (_, (segment, row)) in self.kept {
            rows[segment].push(row);
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ties_with_the_last_row_are_kept_in_any_order() {
        for keys in [[5, 3, 3, 9, 1, 3, 7], [3, 3, 3, 1, 9, 7, 5]] {
            let mut shortlist = Shortlist::new(2);
            keys.into_iter().for_each(|key| shortlist.offer(key, (0, key)));
            assert_eq!(shortlist.finish(1), [[1, 3, 3, 3]]);
        }
    }
}
