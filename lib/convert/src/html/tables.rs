//! Puts the cells of an HTML table in their places.

use anydoc::model::{Block, Cell, CellSlot, Table, TableKind};
use markup5ever_rcdom::Handle;

use super::{Context, Flow, Reader, attribute, children, has_word, name};
use crate::report::Error;

/// In all of a page's tables. One cell can span 1,000 columns.
const PLACES_MAX: usize = 1 << 20;
const SPAN_MAX: usize = 1_000;

pub(super) fn into_blocks(table: Table) -> Vec<Block> {
    let mut blocks = Vec::new();
    for slot in table.grid.into_iter().flatten() {
        if let CellSlot::Origin(cell) = slot {
            blocks.extend(cell.blocks);
        }
    }
    blocks
}

fn span(cell: &Handle, name: &str) -> Option<usize> {
    attribute(cell, name)?.trim().parse().ok()
}

impl Reader<'_> {
    pub(super) fn table(&mut self, node: &Handle, context: &Context, flow: &mut Flow) -> Result<(), Error> {
        let mut table = Table::default();
        let mut footer = Vec::new();
        for group in children(node) {
            let Some(context) = self.enter(&group, context) else {
                continue;
            };
            match name(&group) {
                "caption" => self
                    .inside(&group, &context)?
                    .into_iter()
                    .for_each(|block| flow.add(block)),
                "tfoot" => footer.push((group, context)),
                _ => self.add_rows(&group, &context, &mut table)?,
            }
        }
        for (group, context) in footer {
            self.add_rows(&group, &context, &mut table)?;
        }
        let has_chapters = |slot: &CellSlot| match slot {
            CellSlot::Origin(cell) => {
                cell.blocks
                    .iter()
                    .filter(|block| matches!(block, Block::Heading { .. }))
                    .count()
                    > 1
            }
            CellSlot::Covered { .. } => false,
        };
        if has_word(node, "role", "presentation") || table.grid.iter().flatten().any(has_chapters) {
            table.kind = TableKind::Layout;
        }
        flow.add(Block::Table(table));
        Ok(())
    }

    /// A cell spans no further than its group of rows.
    fn add_rows(&mut self, group: &Handle, context: &Context, table: &mut Table) -> Result<(), Error> {
        let mut rows = Vec::new();
        for row in children(group).into_iter().filter(|row| name(row) == "tr") {
            rows.extend(self.enter(&row, context).map(|context| (row, context)));
        }
        let first = table.grid.len();
        let mut grid: Vec<Vec<Option<CellSlot>>> = vec![Vec::new(); rows.len()];
        for (number, (row, context)) in rows.iter().enumerate() {
            let mut column = 0;
            for cell in children(row).iter().filter(|cell| matches!(name(cell), "td" | "th")) {
                let Some(context) = self.enter(cell, context) else {
                    continue;
                };
                while grid[number].get(column).is_some_and(Option::is_some) {
                    column += 1;
                }
                let width = span(cell, "colspan").unwrap_or(1).clamp(1, SPAN_MAX);
                let height = match span(cell, "rowspan").unwrap_or(1) {
                    0 => rows.len(),
                    height => height,
                };
                for places in grid.iter_mut().skip(number).take(height) {
                    self.places += width + (column + width).saturating_sub(places.len());
                    if self.places > 2 * PLACES_MAX {
                        return Err(Error::TooLong);
                    }
                    places.resize(places.len().max(column + width), None);
                    places[column..column + width].fill(Some(CellSlot::Covered {
                        origin_row: first + number,
                        origin_col: column,
                    }));
                }
                grid[number][column] = Some(CellSlot::Origin(Cell::new(self.inside(cell, &context)?)));
                column += width;
            }
        }
        for places in grid {
            let slots = places
                .into_iter()
                .map(|place| place.unwrap_or(CellSlot::Origin(Cell::default())));
            table.grid.push(slots.collect());
        }
        Ok(())
    }
}
