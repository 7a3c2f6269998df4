//! Meaning: int8 rows, an exact scan over those that a filter left, and a shortlist by sign bits for large tenants.
//! Neither depends on the order of rows, so one query has one answer on every replica.

mod dot;
mod shortlist;
mod sign_scan;
mod signs;
pub mod stored;

pub use dot::Query;
use dot::{LINE, Line};
pub use shortlist::Shortlist;
use signs::Signs;

/// Rows of a block. A block is what the kernel is called for: small enough for the first-level cache's neighbours.
const BLOCK_ROWS: usize = 256;
/// A row that nobody has.
pub const NO_ROW: u32 = u32::MAX;
/// Set in the place of a row that is in a file.
const STORED: u32 = 1 << 31;

/// Where the components of a row are.
#[derive(Clone, Copy)]
pub enum Components<'a> {
    /// They are to be kept in RAM. Each byte is an `i8`.
    Resident(&'a [u8]),
    /// The row with this number of [`stored::StoredRows`].
    Stored(usize),
}

/// The vectors of one model, each in a row that its slot remembers.
pub struct Vectors {
    lines_per_row: usize,
    /// All blocks but the last are full; the last one grows, so a small tenant stays small.
    blocks: Vec<Vec<Line>>,
    /// Who owns a row; [`NO_ROW`] for nobody.
    owners: Vec<u32>,
    scales: Vec<f32>,
    /// A row's position in the blocks, or with [`STORED`] its number in the files.
    places: Vec<u32>,
    /// Rows that are or were in a file. They are not used again.
    stored: usize,
    len: usize,
    free: Vec<u32>,
    signs: Signs,
}

impl Vectors {
    pub fn new(dimensions: usize) -> Self {
        Self {
            lines_per_row: dimensions.div_ceil(LINE),
            blocks: Vec::new(),
            owners: Vec::new(),
            scales: Vec::new(),
            places: Vec::new(),
            stored: 0,
            len: 0,
            free: Vec::new(),
            signs: Signs::new(dimensions.div_ceil(LINE)),
        }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Rows in RAM, free ones included.
    pub fn resident_rows(&self) -> usize {
        self.owners.len() - self.stored
    }

    pub fn words_per_row(&self) -> usize {
        self.lines_per_row
    }

    /// Puts a vector into a row of its own.
    pub fn insert(&mut self, slot: u32, components: &[i8], scale: f32) -> u32 {
        let row = match self.free.pop() {
            Some(row) => row,
            None => self.grow(),
        };
        self.write(row, components);
        self.owners[row as usize] = slot;
        self.scales[row as usize] = scale;
        self.len += 1;
        row
    }

    /// Adds a row whose sign bits are known.
    pub fn push(&mut self, slot: u32, signs: &[u64], scale: f32, components: Components<'_>) -> u32 {
        let row = match components {
            Components::Resident(bytes) => {
                let row = self.grow();
                for (line, bytes) in self.lines_mut(row).iter_mut().zip(bytes.chunks(LINE)) {
                    *line = Line::of_bytes(bytes);
                }
                row
            }
            Components::Stored(number) => {
                self.stored += 1;
                self.add_row(STORED | number as u32)
            }
        };
        self.signs.set(row, signs.iter().copied());
        (self.owners[row as usize], self.scales[row as usize]) = (slot, scale);
        self.len += 1;
        row
    }

    /// The number of a row that is in a file.
    pub fn stored_number(&self, row: u32) -> Option<usize> {
        self.places[row as usize]
            .checked_sub(STORED)
            .map(|number| number as usize)
    }

    pub fn scale(&self, row: u32) -> f32 {
        self.scales[row as usize]
    }

    pub fn signs(&self, row: u32) -> impl Iterator<Item = u64> {
        self.signs.of(row)
    }

    /// The components of a resident row, padded to whole lines.
    pub fn bytes(&self, row: u32) -> impl Iterator<Item = u8> {
        self.lines(row as usize)
            .iter()
            .flat_map(Line::components)
            .map(|value| value as u8)
    }

    /// Overwrites a row at once: what is erased must not lie about.
    pub fn remove(&mut self, row: u32) {
        self.write(row, &[]);
        self.owners[row as usize] = NO_ROW;
        self.scales[row as usize] = 0.0;
        self.len -= 1;
        if self.stored_number(row).is_none() {
            self.free.push(row);
        }
    }

    fn add_row(&mut self, place: u32) -> u32 {
        self.owners.push(NO_ROW);
        self.scales.push(0.0);
        self.places.push(place);
        self.owners.len() as u32 - 1
    }

    fn grow(&mut self) -> u32 {
        if self
            .blocks
            .last()
            .is_none_or(|block| block.len() == BLOCK_ROWS * self.lines_per_row)
        {
            let rows = if self.blocks.is_empty() { 0 } else { BLOCK_ROWS };
            self.blocks.push(Vec::with_capacity(rows * self.lines_per_row));
        }
        if let Some(block) = self.blocks.last_mut() {
            block.extend(std::iter::repeat_n(Line::ZERO, self.lines_per_row));
        }
        self.add_row(self.resident_rows() as u32)
    }

    fn write(&mut self, row: u32, components: &[i8]) {
        self.signs.write(row, components);
        for (index, line) in self.lines_mut(row).iter_mut().enumerate() {
            *line = Line::of(components.get(index * LINE..).unwrap_or(&[]));
        }
    }

    /// Gives back most of the spare room.
    pub fn shrink(&mut self) {
        let rows = self.owners.len() + self.owners.len() / 16;
        self.owners.shrink_to(rows);
        self.scales.shrink_to(rows);
        self.places.shrink_to(rows);
        self.signs.shrink();
    }

    /// Prepares a query; its components beyond the dimensions of the rows are ignored.
    pub fn query(&self, components: &[i8], scale: f32) -> Query {
        Query::new(components, scale, self.lines_per_row)
    }

    /// Calls `found` with slot and cosine of each resident row whose owner `wanted` names.
    pub fn scan(&self, query: &Query, wanted: impl Fn(u32) -> bool, mut found: impl FnMut(u32, f32)) {
        if self.stored > 0 {
            let rows = (0..)
                .zip(&self.owners)
                .filter(|(row, owner)| **owner != NO_ROW && self.stored_number(*row).is_none() && wanted(**owner));
            return rows.for_each(|(row, owner)| found(*owner, self.cosine(query, row)));
        }
        let mut rows: Vec<u32> = Vec::with_capacity(BLOCK_ROWS);
        let mut dots: Vec<i32> = Vec::with_capacity(BLOCK_ROWS);
        for (block, lines) in self.blocks.iter().enumerate() {
            let first = block * BLOCK_ROWS;
            let owners = &self.owners[first..(first + BLOCK_ROWS).min(self.owners.len())];
            rows.clear();
            rows.extend(
                (0_u32..)
                    .zip(owners)
                    .filter(|(_, owner)| **owner != NO_ROW && wanted(**owner))
                    .map(|(row, _)| row),
            );
            dots.clear();
            query.dots(lines, &rows, &mut dots);
            for (row, dot) in rows.iter().zip(&dots) {
                let row = *row as usize;
                found(owners[row], *dot as f32 * (self.scales[first + row] * query.scale()));
            }
        }
    }

    /// Calls `found` with slot and cosine of each of these resident rows; rows that nobody has are left out.
    /// Costs what these rows cost, whatever the number of all.
    pub fn compare(&self, query: &Query, rows: &[u32], mut found: impl FnMut(u32, f32)) {
        for rows in rows.chunks(BLOCK_ROWS) {
            self.prefetch(rows);
            for row in rows {
                let owner = self.owners[*row as usize];
                if owner != NO_ROW {
                    found(owner, self.cosine(query, *row));
                }
            }
        }
    }

    /// Offers the rows whose owner `wanted` names to a shortlist, by their sign bits.
    pub fn offer(&self, query: &Query, segment: usize, near: &mut Shortlist, wanted: impl Fn(u32) -> bool) {
        let is_wanted = |row: u32| {
            let owner = self.owners.get(row as usize);
            owner.is_some_and(|owner| *owner != NO_ROW && wanted(*owner))
        };
        self.signs.offer(&query.signs, segment, near, is_wanted);
    }

    pub fn owners_of(&self, rows: Vec<u32>) -> Vec<u32> {
        rows.into_iter().map(|row| self.owners[row as usize]).collect()
    }

    /// Reads scattered rows into the cache. In a loop this short, their cache misses overlap.
    pub fn prefetch(&self, rows: &[u32]) {
        let mut bits = 0;
        for row in rows.iter().map(|row| *row as usize) {
            bits |= self.scales[row].to_bits();
            bits = self
                .lines(row)
                .iter()
                .fold(bits, |bits, line| bits | u32::from(line.first_byte()));
        }
        std::hint::black_box(bits);
    }

    /// The cosine of a resident row that has an owner.
    pub fn cosine(&self, query: &Query, row: u32) -> f32 {
        query.dot(self.lines(row as usize)) as f32 * (self.scales[row as usize] * query.scale())
    }

    /// Adds a resident row that has an owner to `sum`.
    pub fn add_to(&self, row: u32, sum: &mut [f32]) {
        let scale = self.scales[row as usize];
        for (line, sum) in self.lines(row as usize).iter().zip(sum.chunks_mut(LINE)) {
            for (sum, component) in sum.iter_mut().zip(line.components()) {
                *sum += f32::from(component) * scale;
            }
        }
    }

    /// Empty for a row that is in a file.
    fn lines(&self, row: usize) -> &[Line] {
        let place = self.places[row] as usize;
        let block = self.blocks.get(place / BLOCK_ROWS);
        block.map_or(&[], |block| {
            &block[place % BLOCK_ROWS * self.lines_per_row..][..self.lines_per_row]
        })
    }

    fn lines_mut(&mut self, row: u32) -> &mut [Line] {
        let place = self.places[row as usize] as usize;
        match self.blocks.get_mut(place / BLOCK_ROWS) {
            Some(block) => &mut block[place % BLOCK_ROWS * self.lines_per_row..][..self.lines_per_row],
            None => &mut [],
        }
    }

    /// The same rows for the slots that `renumber` keeps; `moved` hears of each new row.
    pub fn compacted(&self, renumber: impl Fn(u32) -> Option<u32>, mut moved: impl FnMut(u32, u32)) -> Self {
        let mut kept = Self::new(self.lines_per_row * LINE);
        for (row, owner) in (0..).zip(&self.owners) {
            let Some(slot) = (*owner != NO_ROW).then_some(*owner).and_then(&renumber) else {
                continue;
            };
            let (signs, bytes) = (Vec::from_iter(self.signs(row)), Vec::from_iter(self.bytes(row)));
            let components = self
                .stored_number(row)
                .map_or(Components::Resident(&bytes), Components::Stored);
            moved(slot, kept.push(slot, &signs, self.scale(row), components));
        }
        kept
    }

    pub fn resident_bytes(&self) -> usize {
        self.blocks.iter().map(|block| block.capacity() * LINE).sum::<usize>()
            + self.owners.capacity() * 4
            + self.scales.capacity() * 4
            + self.places.capacity() * 4
            + self.free.capacity() * 4
            + self.signs.resident_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_found_by_their_owner_and_forgotten_when_removed() {
        let mut vectors = Vectors::new(384);
        let of = |seed: i32| -> Vec<i8> { (0..384).map(|i| ((i * seed + 7) % 255 - 127) as i8).collect() };
        let rows: Vec<u32> = (0..600)
            .map(|slot| vectors.insert(slot, &of(slot as i32), 0.01))
            .collect();
        vectors.remove(rows[5]);
        let query = vectors.query(&of(9), 0.5);
        let mut seen = Vec::new();
        vectors.scan(&query, |slot| slot % 2 == 1, |slot, cosine| seen.push((slot, cosine)));
        assert_eq!(seen.len(), 299);
        let mut of_rows = Vec::new();
        let odd: Vec<u32> = rows.iter().copied().filter(|row| row % 2 == 1).collect();
        vectors.compare(&query, &odd, |slot, cosine| of_rows.push((slot, cosine)));
        assert_eq!(of_rows, seen, "both ways of comparing agree");
        for (slot, cosine) in seen {
            let exact: i32 = of(slot as i32)
                .iter()
                .zip(of(9))
                .map(|(a, b)| i32::from(*a) * i32::from(b))
                .sum();
            assert_eq!(cosine, exact as f32 * (0.01 * 0.5), "slot {slot}");
        }
        let mut compared = Vec::new();
        vectors.compare(&query, &[rows[3], rows[5], rows[299], rows[301]], |slot, _| {
            compared.push(slot)
        });
        assert_eq!(compared, [3, 299, 301]);
        assert_eq!(vectors.insert(1_000, &of(1), 0.01), rows[5]);
        let kept = vectors.compacted(|slot| slot.checked_sub(300), |_, _| {});
        assert_eq!(kept.len(), 301);
    }
}
