//! A column whose values mostly repeat. In a project's index, all turns have one project, no end and no summary, so a block of equal
//! values keeps one of them.

use std::ops::{Index, IndexMut};
use std::sync::Arc;

const BLOCK: usize = 256;

/// What every column can do.
pub(super) trait Column<T>: Index<usize, Output = T> {
    fn add(&mut self, value: T);

    /// Gives back most of the spare room.
    fn shrink(&mut self);

    fn resident_bytes(&self) -> usize;
}

impl<T> Column<T> for Vec<T> {
    fn add(&mut self, value: T) {
        self.push(value);
    }

    fn shrink(&mut self) {
        self.shrink_to(self.len() + self.len() / 16);
    }

    fn resident_bytes(&self) -> usize {
        self.capacity() * size_of::<T>()
    }
}

/// A value that one copy can stand for.
pub(super) trait Repeating: Clone {
    fn repeats(&self, other: &Self) -> bool;
}

impl Repeating for u32 {
    fn repeats(&self, other: &Self) -> bool {
        self == other
    }
}

impl Repeating for i64 {
    fn repeats(&self, other: &Self) -> bool {
        self == other
    }
}

impl<T: Clone> Repeating for Option<Box<T>> {
    fn repeats(&self, other: &Self) -> bool {
        self.is_none() && other.is_none()
    }
}

impl<T> Repeating for Option<Arc<T>> {
    fn repeats(&self, other: &Self) -> bool {
        self.is_none() && other.is_none()
    }
}

pub(super) struct Runs<T> {
    /// A full block has one value or all of them. The last block has all that it has got so far.
    blocks: Vec<Vec<T>>,
    len: usize,
    /// The values in all blocks.
    held: usize,
}

impl<T> Default for Runs<T> {
    fn default() -> Self {
        Self {
            blocks: Vec::new(),
            len: 0,
            held: 0,
        }
    }
}

impl<T: Repeating> Column<T> for Runs<T> {
    fn add(&mut self, value: T) {
        if self.len.is_multiple_of(BLOCK) {
            self.blocks.push(Vec::new());
        }
        let block = &mut self.blocks[self.len / BLOCK];
        block.push(value);
        self.len += 1;
        self.held += 1;
        if block.len() == BLOCK && block.iter().all(|other| other.repeats(&block[0])) {
            *block = vec![block[0].clone()];
            self.held -= BLOCK - 1;
        }
    }

    fn shrink(&mut self) {
        self.blocks.shrink();
    }

    fn resident_bytes(&self) -> usize {
        self.blocks.resident_bytes() + self.held * size_of::<T>()
    }
}

impl<T> Index<usize> for Runs<T> {
    type Output = T;

    fn index(&self, slot: usize) -> &T {
        let block = &self.blocks[slot / BLOCK];
        &block[(slot % BLOCK).min(block.len() - 1)]
    }
}

impl<T: Clone> IndexMut<usize> for Runs<T> {
    fn index_mut(&mut self, slot: usize) -> &mut T {
        let is_full = slot / BLOCK < self.len / BLOCK;
        let block = &mut self.blocks[slot / BLOCK];
        if is_full && block.len() == 1 {
            *block = vec![block[0].clone(); BLOCK];
            self.held += BLOCK - 1;
        }
        &mut block[slot % BLOCK]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_reads_like_a_vector_and_keeps_one_value_of_an_equal_block() {
        let mut plain = Vec::from_iter((0..4 * BLOCK as u32 + 1).map(|slot| slot.min(BLOCK as u32)));
        let mut runs = Runs::default();
        for value in &plain {
            runs.add(*value);
        }
        assert_eq!(runs.held, BLOCK + 4);
        for slot in [3, 2 * BLOCK + 7, 4 * BLOCK] {
            runs[slot] = 9_000;
            plain[slot] = 9_000;
        }
        assert_eq!(Vec::from_iter((0..plain.len()).map(|slot| runs[slot])), plain);
        assert_eq!(runs.held, 2 * BLOCK + 3);
    }
}
