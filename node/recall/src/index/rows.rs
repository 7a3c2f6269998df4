//! The vectors of a slot, whether they are in RAM or in a file.

use super::{TenantIndex, each_bit};
use waggle_vectors::stored::RowBuffer;
use waggle_vectors::{NO_ROW, Query};

/// The dot products with a slot's whole text and with its best part, which is NaN if it has none.
pub(super) type Dots = (f32, f32);

impl TenantIndex {
    pub(super) fn row_of(&self, slot: u32) -> Option<u32> {
        Some(self.columns.vector_row[slot as usize]).filter(|row| *row != NO_ROW)
    }

    /// The rows of its passages.
    pub(super) fn parts_of(&self, slot: u32) -> impl Iterator<Item = u32> {
        let first = self
            .first_parts
            .get(slot as usize)
            .copied()
            .filter(|row| *row != NO_ROW);
        std::iter::successors(first, |row| {
            Some(self.next_parts[*row as usize]).filter(|next| *next != NO_ROW)
        })
    }

    /// Makes a row of `passages` the last of a slot's.
    pub(super) fn add_part(&mut self, slot: u32, row: u32) {
        if self.next_parts.len() <= row as usize {
            self.next_parts.resize(row as usize + 1, NO_ROW);
        }
        if self.first_parts.len() <= slot as usize {
            self.first_parts.resize(slot as usize + 1, NO_ROW);
        }
        self.next_parts[row as usize] = NO_ROW;
        match self.parts_of(slot).last() {
            Some(last) => self.next_parts[last as usize] = row,
            None => self.first_parts[slot as usize] = row,
        }
    }

    /// In a file, the passages follow the whole text. `None` for a slot whose rows are resident.
    fn stored_rows<'a>(
        &self,
        slot: u32,
        parts: usize,
        buffer: &'a mut RowBuffer,
    ) -> Option<impl Iterator<Item = &'a [u8]> + use<'a>> {
        let number = self.vectors.stored_number(self.row_of(slot)?)?;
        Some(self.stored.read(
            self.columns.item[slot as usize],
            (number, 1 + parts),
            self.dimensions,
            buffer,
        ))
    }

    /// A row in a file is read and checked once for all queries.
    pub(super) fn dots<const N: usize>(
        &self,
        queries: [&Query; N],
        slot: u32,
        buffer: &mut RowBuffer,
    ) -> Option<[Dots; N]> {
        let row = self.row_of(slot)?;
        let Some(mut rows) = self.stored_rows(slot, self.parts_of(slot).count(), buffer) else {
            return Some(queries.map(|query| {
                let parts = self.parts_of(slot).map(|part| self.passages.cosine(query, part));
                (self.vectors.cosine(query, row), parts.fold(f32::NAN, f32::max))
            }));
        };
        let scale = self.vectors.scale(row);
        let whole = rows.next()?;
        let mut all = queries.map(|query| (query.cosine_of(whole, scale), f32::NAN));
        for part in rows {
            for (query, (_, best)) in queries.iter().zip(&mut all) {
                *best = best.max(query.cosine_of(part, scale));
            }
        }
        Some(all)
    }

    /// Reads into the cache what comparing these slots needs.
    pub(super) fn prefetch(&self, slots: &[u32]) {
        let wholes = Vec::from_iter(slots.iter().filter_map(|slot| self.row_of(*slot)));
        let parts = Vec::from_iter(slots.iter().flat_map(|slot| self.parts_of(*slot)));
        self.vectors.prefetch(&wholes);
        self.passages.prefetch(&parts);
    }

    /// Calls `found` with the cosine of the whole text of each of these slots that has a vector.
    pub(super) fn compare_wholes(
        &self,
        query: &Query,
        slots: impl Iterator<Item = u32>,
        mut found: impl FnMut(u32, f32),
    ) {
        let (mut buffer, mut resident) = (RowBuffer::default(), Vec::new());
        for (slot, row) in slots.filter_map(|slot| Some((slot, self.row_of(slot)?))) {
            match self.stored_rows(slot, 0, &mut buffer) {
                Some(rows) => rows.for_each(|whole| found(slot, query.cosine_of(whole, self.vectors.scale(row)))),
                None => resident.push(row),
            }
        }
        resident.sort_unstable();
        self.vectors.compare(query, &resident, found);
    }

    /// The same of all living slots that are wanted.
    pub(super) fn scan_wholes(&self, query: &Query, wanted: impl Fn(u32) -> bool, found: impl FnMut(u32, f32)) {
        if self.stored.is_empty() {
            self.vectors.scan(query, wanted, found);
        } else {
            self.compare_wholes(query, each_bit(&self.alive).filter(|slot| wanted(*slot)), found);
        }
    }

    /// Adds the vector of a slot's whole text to `sum`, and returns whether it has one.
    pub(super) fn add_whole(&self, slot: u32, sum: &mut [f32], buffer: &mut RowBuffer) -> bool {
        let Some(row) = self.row_of(slot) else { return false };
        let Some(mut rows) = self.stored_rows(slot, 0, buffer) else {
            self.vectors.add_to(row, sum);
            return true;
        };
        let (Some(whole), scale) = (rows.next(), self.vectors.scale(row)) else {
            return false;
        };
        for (sum, component) in sum.iter_mut().zip(whole) {
            *sum += f32::from(*component as i8) * scale;
        }
        true
    }

    /// The rows that are in RAM, and all rows.
    pub(crate) fn row_counts(&self) -> (usize, usize) {
        (
            self.vectors.resident_rows() + self.passages.resident_rows(),
            self.vectors.len() + self.passages.len(),
        )
    }

    /// Replaces a slot's vectors by the rows of `components`: the whole text, then its passages.
    pub(super) fn set_vectors(&mut self, slot: u32, components: &[i8], scale: f32) {
        let row = std::mem::replace(&mut self.columns.vector_row[slot as usize], NO_ROW);
        if row != NO_ROW {
            self.vectors.remove(row);
        }
        for row in Vec::from_iter(self.parts_of(slot)) {
            self.passages.remove(row);
            self.first_parts[slot as usize] = NO_ROW;
        }
        let mut rows = components.chunks_exact(self.dimensions.max(1));
        if let Some(whole) = rows.next() {
            self.columns.vector_row[slot as usize] = self.vectors.insert(slot, whole, scale);
        }
        for part in rows {
            let row = self.passages.insert(slot, part, scale);
            self.add_part(slot, row);
        }
    }
}
