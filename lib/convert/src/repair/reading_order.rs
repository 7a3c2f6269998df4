//! Sorts the shapes of a slide as they are read. A file has them in the order in which they were drawn.

use std::ops::Range;

/// Of cuts in one another.
const DEPTH_MAX: usize = 32;

/// From the top to the bottom, and from the left to the right.
pub(super) type Area = [Range<i64>; 2];

/// A box is larger than its text, and often reaches a little into its neighbour. A tenth of each side therefore does not count.
pub(super) fn core(area: Area) -> Area {
    area.map(|side| {
        let margin = (side.end - side.start) / 10;
        side.start + margin..side.end - margin
    })
}

/// Whether the shapes go row by row, for axis 0, or column by column, for axis 1.
fn goes_along<T>(shapes: &[(Area, T)], axis: usize) -> bool {
    for (position, (earlier, _)) in shapes.iter().enumerate() {
        for (later, _) in &shapes[position + 1..] {
            let is_in_later_line = later[axis].start >= earlier[axis].end;
            let is_further_on = later[axis].end > earlier[axis].start && later[1 - axis].start >= earlier[1 - axis].end;
            if !is_in_later_line && !is_further_on {
                return false;
            }
        }
    }
    true
}

/// The axis and the place of the widest gap that parts the shapes.
fn widest_gap<T>(shapes: &[(Area, T)]) -> Option<(usize, i64)> {
    let mut widest: Option<(i64, usize, i64)> = None;
    for axis in [1, 0] {
        let mut sides = Vec::from_iter(shapes.iter().map(|(area, _)| &area[axis]));
        sides.sort_by_key(|side| side.start);
        let mut reached = sides.first()?.end;
        for side in &sides[1..] {
            let gap = side.start - reached;
            if gap > 0 && widest.is_none_or(|(known, ..)| gap > known) {
                widest = Some((gap, axis, side.start));
            }
            reached = reached.max(side.end);
        }
    }
    widest.map(|(_, axis, place)| (axis, place))
}

/// Keeps the file's order where it goes row by row or column by column. Otherwise it cuts the shapes at their widest gap, and reads the
/// upper or left part first. Returns false if some overlap so that they have no order, and those stay as the file has them.
pub(super) fn sort<T>(shapes: &mut [(Area, T)], depth: usize) -> bool {
    if goes_along(shapes, 0) || goes_along(shapes, 1) {
        return true;
    }
    let Some((axis, place)) = widest_gap(shapes).filter(|_| depth < DEPTH_MAX) else {
        return false;
    };
    shapes.sort_by_key(|(area, _)| area[axis].start >= place);
    let count = shapes.partition_point(|(area, _)| area[axis].start < place);
    let (first, second) = shapes.split_at_mut(count);
    let is_first_sorted = sort(first, depth + 1);
    sort(second, depth + 1) && is_first_sorted
}
