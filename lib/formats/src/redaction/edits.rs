//! Maps byte offsets of a text to its redacted form.

use std::ops::Range;

/// The replacements made in one text, in order and without overlaps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Edits(Vec<Edit>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Edit {
    old: Range<usize>,
    new: Range<usize>,
}

impl Edits {
    pub(super) fn push(&mut self, old: Range<usize>, new: Range<usize>) {
        self.0.push(Edit { old, new });
    }

    /// The number of replacements.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the text is unchanged.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Maps the start of a span. An offset inside a match moves to the start of its placeholder.
    pub fn start(&self, offset: u32) -> u32 {
        self.map(offset, |placeholder| placeholder.start)
    }

    /// Maps the end of a span. An offset inside a match moves to the end of its placeholder.
    pub fn end(&self, offset: u32) -> u32 {
        self.map(offset, |placeholder| placeholder.end)
    }

    fn map(&self, offset: u32, edge: fn(&Range<usize>) -> usize) -> u32 {
        let offset = offset as usize;
        let before = self.0.partition_point(|edit| edit.old.start < offset);
        let mapped = match before.checked_sub(1).and_then(|last| self.0.get(last)) {
            None => offset,
            Some(edit) if offset < edit.old.end => edge(&edit.new),
            Some(edit) => edit.new.end + (offset - edit.old.end),
        };
        u32::try_from(mapped).unwrap_or(u32::MAX)
    }
}
