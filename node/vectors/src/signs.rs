//! One bit per dimension for each row, and a scan over those bits that picks the rows worth an exact comparison.
//!
//! The scan reads an eighth of the bytes of an exact one. The query keeps five levels per dimension, which costs no
//! memory traffic and halves the error of a plain Hamming distance.

use super::dot::{LINE, best_path};
use super::shortlist::Shortlist;
use super::sign_scan::{self, GROUP, Lanes, Tables};

/// Bytes of the signs of one line.
const WORD_BYTES: usize = LINE / 8;
/// The sizes, as multiples of the query's root mean square, from which a component counts once and twice: the optimal
/// five-level quantiser of a normal distribution.
const LEVELS: [f32; 2] = [0.38, 1.24];

/// The sign bits of all rows.
pub(crate) struct Signs {
    bytes_per_row: usize,
    /// Group after group, byte after byte.
    bytes: Vec<Lanes>,
}

/// For each byte of a row's signs, what its two halves add to the distance from a query: the dimensions whose sign differs, weighted
/// by the query's level.
pub(crate) fn tables_of(components: &[i8], lines: usize) -> Vec<Tables> {
    let squares: f32 = components.iter().map(|value| f32::from(*value).powi(2)).sum();
    let typical = (squares / components.len().max(1) as f32).sqrt();
    let mut all: Vec<Tables> = vec![[[0; 16]; 2]; lines * WORD_BYTES];
    for (table, four) in all.as_flattened_mut().iter_mut().zip(components.chunks(4)) {
        for (bit, value) in four.iter().enumerate() {
            let levels = LEVELS
                .iter()
                .filter(|level| f32::from(*value).abs() > **level * typical);
            let weight = levels.count() as u8;
            for (signs, distance) in table.iter_mut().enumerate() {
                *distance += weight * u8::from((signs >> bit & 1 == 1) != (*value > 0));
            }
        }
    }
    all
}

fn positive_bits(components: &[i8], word: usize) -> u64 {
    let part = components.iter().skip(word * LINE).take(LINE);
    part.enumerate()
        .fold(0, |bits, (at, value)| bits | u64::from(*value > 0) << at)
}

impl Signs {
    pub(crate) fn new(words_per_row: usize) -> Self {
        Self {
            bytes_per_row: words_per_row * WORD_BYTES,
            bytes: Vec::new(),
        }
    }

    pub(crate) fn write(&mut self, row: u32, components: &[i8]) {
        self.set(row, (0..).map(|word| positive_bits(components, word)));
    }

    pub(crate) fn set(&mut self, row: u32, signs: impl Iterator<Item = u64>) {
        let first = row as usize / GROUP * self.bytes_per_row;
        let end = first + self.bytes_per_row;
        if self.bytes.len() < end {
            self.bytes.resize(end, [0; GROUP]);
        }
        for (word, bits) in self.bytes[first..end].chunks_exact_mut(WORD_BYTES).zip(signs) {
            for (lanes, byte) in word.iter_mut().zip(bits.to_le_bytes()) {
                lanes[row as usize % GROUP] = byte;
            }
        }
    }

    pub(crate) fn of(&self, row: u32) -> impl Iterator<Item = u64> {
        let group = &self.bytes[row as usize / GROUP * self.bytes_per_row..][..self.bytes_per_row];
        let (words, _) = group.as_chunks::<WORD_BYTES>();
        words
            .iter()
            .map(move |word| u64::from_le_bytes(word.each_ref().map(|lanes| lanes[row as usize % GROUP])))
    }

    pub(crate) fn shrink(&mut self) {
        self.bytes.shrink_to(self.bytes.len() + self.bytes.len() / 16);
    }

    /// Offers the wanted rows to `near`, as those of one segment. `wanted` is also asked about the padding after the last row.
    pub(crate) fn offer(&self, query: &[Tables], segment: usize, near: &mut Shortlist, wanted: impl Fn(u32) -> bool) {
        let path = best_path();
        let groups = self.bytes.chunks_exact(self.bytes_per_row.max(1));
        for (first, group) in (0_u32..).step_by(GROUP).zip(groups) {
            let distances = sign_scan::distances(path, group, query);
            // Few groups have a row that can still win, and this test takes a few vector instructions.
            let nearest = distances.iter().fold(u16::MAX, |least, distance| least.min(*distance));
            if u32::from(nearest) > near.bar {
                continue;
            }
            for (row, distance) in (first..).zip(distances.map(u32::from)) {
                if distance <= near.bar && wanted(row) {
                    near.offer(distance, (segment, row));
                }
            }
        }
    }

    pub(crate) fn resident_bytes(&self) -> usize {
        self.bytes.capacity() * size_of::<Lanes>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dot::paths;

    #[test]
    fn all_paths_give_the_weighted_count_of_differing_signs() {
        let mut state = 1_u32;
        for lines in [1, 6, 24] {
            let query: Vec<i8> = (0..lines * LINE).map(|at| [100, -40, 2, 100][at % 4]).collect();
            let mut signs = Signs::new(lines);
            let mut expected = [0; GROUP];
            for (row, expected) in (0..).zip(&mut expected) {
                let mut components = Vec::new();
                for own in &query {
                    state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                    // The first row differs everywhere, which gives the largest sums.
                    let differs = row == 0 || state >> 31 == 1;
                    components.push(if differs { -own } else { *own });
                    *expected += u16::from(differs) * (u16::from(own.abs() > 2) + u16::from(own.abs() > 40));
                }
                signs.write(row, &components);
                assert!(
                    signs
                        .of(row)
                        .eq((0..lines).map(|word| positive_bits(&components, word)))
                );
            }
            for path in paths() {
                let found = sign_scan::distances(path, &signs.bytes, &tables_of(&query, lines));
                assert_eq!(found, expected, "{path:?}, {lines} lines");
            }
        }
    }
}
