//! Sorts the shapes of a slide as they are read. A file has them in the order in which they were drawn.

use std::ops::Range;

/// Beyond this many cuts in one another, the rest is read by its corners.
const DEPTH_MAX: usize = 32;

/// From the top to the bottom, and from the left to the right.
pub(super) type Area = [Range<i64>; 2];

/// Cuts the shapes at the widest gap that parts them, across or down, and reads the upper or left part first. A column of a plan's name
/// and its price thus stays together.
pub(super) fn sort<T>(shapes: &mut [(Area, T)], depth: usize) {
    let mut widest: Option<(i64, usize, usize)> = None;
    for axis in [1, 0] {
        shapes.sort_by_key(|(area, _)| (area[axis].start, area[1 - axis].start));
        let mut reached = i64::MIN;
        for (position, (area, _)) in shapes.iter().enumerate() {
            let gap = area[axis].start.saturating_sub(reached);
            if position > 0 && gap >= 0 && widest.is_none_or(|(known, ..)| gap > known) {
                widest = Some((gap, axis, position));
            }
            reached = reached.max(area[axis].end);
        }
    }
    let Some((_, axis, position)) = widest.filter(|_| depth < DEPTH_MAX) else {
        return;
    };
    shapes.sort_by_key(|(area, _)| (area[axis].start, area[1 - axis].start));
    let (first, second) = shapes.split_at_mut(position);
    sort(first, depth + 1);
    sort(second, depth + 1);
}
