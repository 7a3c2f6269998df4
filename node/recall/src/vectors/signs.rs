//! One bit per dimension for each row, and a scan over those bits that picks the rows worth an exact comparison.
//!
//! The scan reads an eighth of the bytes of an exact one. The query keeps five levels per dimension, which costs no
//! memory traffic and halves the error of a plain Hamming distance.

use super::dot::{LINE, Path, best_path};

/// Rows whose words are interleaved, so that one vector instruction serves all of them.
const GROUP: usize = 8;
/// Groups whose distances are computed in one call.
const GROUPS_PER_CALL: usize = 64;
/// The sizes, as multiples of the query's root mean square, from which a component counts once and twice: the optimal
/// five-level quantiser of a normal distribution.
const LEVELS: [f32; 2] = [0.38, 1.24];

type Lanes = [u64; GROUP];

/// The sign bits of all rows.
pub(super) struct Signs {
    words_per_row: usize,
    /// Group after group, word after word.
    words: Vec<Lanes>,
}

/// 64 dimensions of a query.
#[derive(Clone, Copy)]
pub(super) struct QueryWord {
    positive: u64,
    levels: [u64; 2],
}

impl QueryWord {
    pub(super) fn all_of(components: &[i8], words: usize) -> Vec<Self> {
        let squares: f32 = components.iter().map(|value| f32::from(*value).powi(2)).sum();
        let typical = (squares / components.len().max(1) as f32).sqrt();
        let word = |at: usize| Self {
            positive: bits(components, at, |value| value > 0),
            levels: LEVELS.map(|level| bits(components, at, |value| f32::from(value).abs() > level * typical)),
        };
        (0..words).map(word).collect()
    }
}

fn bits(components: &[i8], word: usize, is_set: impl Fn(i8) -> bool) -> u64 {
    let part = components.iter().skip(word * LINE).take(LINE);
    part.enumerate()
        .fold(0, |bits, (at, value)| bits | u64::from(is_set(*value)) << at)
}

impl Signs {
    pub(super) fn new(words_per_row: usize) -> Self {
        Self {
            words_per_row,
            words: Vec::new(),
        }
    }

    pub(super) fn write(&mut self, row: u32, components: &[i8]) {
        self.set(row, (0..).map(|word| bits(components, word, |value| value > 0)));
    }

    pub(super) fn set(&mut self, row: u32, signs: impl Iterator<Item = u64>) {
        let first = row as usize / GROUP * self.words_per_row;
        let end = first + self.words_per_row;
        if self.words.len() < end {
            self.words.resize(end, [0; GROUP]);
        }
        for (lanes, word) in self.words[first..end].iter_mut().zip(signs) {
            lanes[row as usize % GROUP] = word;
        }
    }

    pub(super) fn of(&self, row: u32) -> impl Iterator<Item = u64> {
        let group = &self.words[row as usize / GROUP * self.words_per_row..][..self.words_per_row];
        group.iter().map(move |lanes| lanes[row as usize % GROUP])
    }

    pub(super) fn shrink(&mut self) {
        self.words.shrink_to(self.words.len() + self.words.len() / 16);
    }

    /// Offers the wanted rows to `near`, as those of one segment. `wanted` is also asked about the padding after the last row.
    pub(super) fn offer(
        &self,
        query: &[QueryWord],
        segment: usize,
        near: &mut Shortlist,
        wanted: impl Fn(u32) -> bool,
    ) {
        let path = best_path();
        let mut distances = [[0; GROUP]; GROUPS_PER_CALL];
        let mut row = 0;
        for words in self.words.chunks(GROUPS_PER_CALL * self.words_per_row) {
            let distances = &mut distances[..words.len() / self.words_per_row];
            fill_distances(path, words, query, distances);
            for distance in distances.as_flattened() {
                if *distance <= near.bar && wanted(row) {
                    near.offer(*distance, (segment, row));
                }
                row += 1;
            }
        }
    }

    pub(super) fn resident_bytes(&self) -> usize {
        self.words.capacity() * size_of::<Lanes>()
    }
}

#[cfg_attr(
    target_arch = "x86_64",
    expect(unsafe_code, reason = "calls a function compiled for detected instructions")
)]
fn fill_distances(path: Path, words: &[Lanes], query: &[QueryWord], distances: &mut [[u32; GROUP]]) {
    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx2")]
    fn avx2(words: &[Lanes], query: &[QueryWord], distances: &mut [[u32; GROUP]]) {
        count_differences(words, query, distances);
    }
    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx512f,avx512vpopcntdq")]
    fn avx512(words: &[Lanes], query: &[QueryWord], distances: &mut [[u32; GROUP]]) {
        count_differences(words, query, distances);
    }
    match path {
        Path::Portable => count_differences(words, query, distances),
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the path proves AVX-512 F, and the guard its population count.
        Path::Vnni if is_x86_feature_detected!("avx512vpopcntdq") => unsafe { avx512(words, query, distances) },
        #[cfg(target_arch = "x86_64")]
        // SAFETY: both paths prove AVX2, which AVX-512 includes.
        Path::Avx2 | Path::Vnni => unsafe { avx2(words, query, distances) },
    }
}

/// For each row, the dimensions whose sign differs from the query's, weighted by the query's level.
#[inline(always)]
fn count_differences(words: &[Lanes], query: &[QueryWord], distances: &mut [[u32; GROUP]]) {
    for (group, distances) in words.chunks_exact(query.len()).zip(distances) {
        let mut sums = [0_u64; GROUP];
        for (lanes, word) in group.iter().zip(query) {
            for (sum, signs) in sums.iter_mut().zip(lanes) {
                for level in word.levels {
                    *sum = sum.wrapping_add(u64::from(((signs ^ word.positive) & level).count_ones()));
                }
            }
        }
        *distances = sums.map(|sum| sum as u32);
    }
}

/// Keeps the `count` rows with the smallest keys. All that tie with the last stay too, so that the result depends neither on the order
/// of rows nor on their division into segments.
pub(crate) struct Shortlist {
    count: usize,
    /// Each key with its segment and row.
    kept: Vec<(u32, (usize, u32))>,
    /// No larger key can be among the result.
    bar: u32,
    cut_at: usize,
}

impl Shortlist {
    pub(crate) fn new(count: usize) -> Self {
        let count = count.max(1);
        Self {
            count,
            kept: Vec::new(),
            bar: u32::MAX,
            cut_at: 2 * count,
        }
    }

    fn offer(&mut self, key: u32, row: (usize, u32)) {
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
    pub(crate) fn finish(mut self, segments: usize) -> Vec<Vec<u32>> {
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
    fn all_paths_give_the_weighted_count_of_differing_signs() {
        let query: Vec<i8> = (0..384).map(|at| [100, -40, 2][at % 3]).collect();
        let mut signs = Signs::new(6);
        signs.write(0, &query);
        signs.write(1, &query.iter().map(|value| -value).collect::<Vec<_>>());
        signs.write(2, &[1; 384]);
        for path in [Path::Portable, best_path()] {
            let mut distances = [[0; GROUP]];
            fill_distances(path, &signs.words, &QueryWord::all_of(&query, 6), &mut distances);
            assert_eq!(distances[0][..3], [0, 2 * 128 + 128, 128], "{path:?}");
        }
    }

    #[test]
    fn ties_with_the_last_row_are_kept_in_any_order() {
        for keys in [[5, 3, 3, 9, 1, 3, 7], [3, 3, 3, 1, 9, 7, 5]] {
            let mut shortlist = Shortlist::new(2);
            keys.into_iter().for_each(|key| shortlist.offer(key, (0, key)));
            assert_eq!(shortlist.finish(1), [[1, 3, 3, 3]]);
        }
    }
}
