//! Writes a table so that each row is right by itself, below a header that the server repeats.

use anydoc::model::{Block, Cell, CellSlot, Inline, Table, TableKind};

use super::Writer;
use super::header::{count_titles, has_several_blocks, has_tables_side_by_side, join_header, separate};
use crate::repair::HAS_TABLES_SIDE_BY_SIDE;
use crate::report::Error;

const HAS_UNCERTAIN_HEADER: &str = "has blocks of rows that are stored under one guessed header, so a value may be under the wrong name; \
    freeze the header's row, or define each table";

/// A longer cell is a remark across its row, and is written only in its first column.
pub(super) const REPEATED_BYTES_MAX: usize = 200;

/// A place in the grid.
#[derive(Clone, Default)]
pub(super) struct Slot {
    pub(super) text: String,
    pub(super) is_bold: bool,
    /// The row and the column in which its cell starts.
    pub(super) origin: (usize, usize),
}

pub(super) type Row = Vec<Slot>;

/// Each cell of a row that has text, once.
pub(super) fn filled(row: &[Slot]) -> Vec<&Slot> {
    let mut cells = Vec::from_iter(row.iter().filter(|slot| !slot.text.is_empty()));
    cells.dedup_by_key(|slot| slot.origin);
    cells
}

fn is_bold(cell: &Cell) -> bool {
    let mut weights = Vec::new();
    for block in &cell.blocks {
        let Block::Paragraph(inlines) = block else { continue };
        for inline in inlines {
            if let Inline::Text { text, style } = inline
                && text.contains(char::is_alphanumeric)
            {
                weights.push(style.bold);
            }
        }
    }
    !weights.is_empty() && !weights.contains(&false)
}

fn cells(table: &Table) -> impl Iterator<Item = &Cell> {
    table.grid.iter().flatten().filter_map(|slot| match slot {
        CellSlot::Origin(cell) => Some(cell),
        CellSlot::Covered { .. } => None,
    })
}

/// Whether it only places text on the page, as a frame around a paragraph or around other tables.
fn is_layout(table: &Table) -> bool {
    let has_one_column = table.grid.iter().all(|row| row.len() <= 1);
    let has_table = cells(table)
        .flat_map(|cell| &cell.blocks)
        .any(|block| matches!(block, Block::Table(_)));
    table.kind == TableKind::Layout || has_one_column || (has_table && table.grid.len() == 1)
}

impl Writer<'_> {
    pub(super) fn table(&mut self, table: &Table) -> Result<Vec<String>, Error> {
        let mut paragraphs = Vec::new();
        let declared = self.headers.pop_front().unwrap_or_default();
        if is_layout(table) {
            for cell in cells(table) {
                paragraphs.extend(self.blocks(&cell.blocks)?);
            }
            return Ok(paragraphs);
        }
        let mut all = self.rows(table)?;
        // A row that only continues the cells above it says nothing new.
        all.dedup_by(|row, above| {
            !filled(row).is_empty()
                && row
                    .iter()
                    .zip(above)
                    .all(|(own, upper)| own.text.is_empty() || own.origin == upper.origin)
        });
        if has_tables_side_by_side(&all) {
            self.doubt(HAS_TABLES_SIDE_BY_SIDE);
        }
        for part in separate(&all, &declared) {
            if part.declared.is_none() && has_several_blocks(&part.rows) {
                self.doubt(HAS_UNCERTAIN_HEADER);
            }
            let mut rows = without_idle_columns(&part.rows);
            let titles = count_titles(&rows);
            for title in rows.drain(..titles) {
                paragraphs.extend(filled(&title).first().map(|slot| as_paragraph(&slot.text)));
            }
            paragraphs.extend(lines(without_idle_columns(&rows), part.declared));
        }
        // A title may span several rows.
        paragraphs.dedup();
        Ok(paragraphs)
    }

    /// For a table inside a cell.
    pub(super) fn table_in_a_line(&mut self, table: &Table) -> Result<String, Error> {
        let mut lines = Vec::new();
        for row in without_idle_columns(&self.rows(table)?) {
            if !filled(&row).is_empty() {
                let texts = row
                    .iter()
                    .map(|slot| if slot.text.is_empty() { "–" } else { &slot.text });
                lines.push(Vec::from_iter(texts).join(" · "));
            }
        }
        Ok(lines.join(super::inline::BREAK_IN_CELL))
    }

    /// All of one length, with a merged cell's text in each of its places.
    fn rows(&mut self, table: &Table) -> Result<Vec<Row>, Error> {
        let width = table.grid.iter().map(Vec::len).max().unwrap_or(0);
        let mut rows: Vec<Row> = Vec::new();
        for (number, slots) in table.grid.iter().enumerate() {
            self.spend(2 * width)?;
            rows.push(Vec::new());
            for column in 0..width {
                let mut slot = Slot {
                    text: String::new(),
                    is_bold: false,
                    origin: (number, column),
                };
                match slots.get(column) {
                    Some(CellSlot::Origin(cell)) => {
                        slot.text = self.one_line(&cell.blocks)?;
                        slot.is_bold = is_bold(cell);
                    }
                    Some(CellSlot::Covered { origin_row, origin_col }) => {
                        let first = rows.get(*origin_row).and_then(|row| row.get(*origin_col));
                        slot = first.cloned().unwrap_or(slot);
                        if column != *origin_col && slot.text.len() > REPEATED_BYTES_MAX {
                            slot.text.clear();
                        }
                        self.spend(slot.text.len())?;
                    }
                    None => {}
                }
                rows[number].push(slot);
            }
        }
        Ok(rows)
    }
}

/// Leaves out the columns that are empty, or only continue the cells of an earlier one.
fn without_idle_columns(rows: &[Row]) -> Vec<Row> {
    let mut kept = vec![Row::new(); rows.len()];
    for column in 0..rows.first().map_or(0, Vec::len) {
        let is_new = |(row, before): (&Row, &Row)| {
            !row[column].text.is_empty() && before.last().is_none_or(|last| last.origin != row[column].origin)
        };
        if rows.iter().zip(&kept).any(is_new) {
            for (row, new) in rows.iter().zip(&mut kept) {
                new.push(row[column].clone());
            }
        }
    }
    kept
}

fn as_paragraph(cell: &str) -> String {
    let is_markup = cell.starts_with(['#', '>', '|', '-', '=', '+', '[']) && !cell.contains("](");
    format!("{}{cell}", if is_markup { "\\" } else { "" })
}

fn lines(mut rows: Vec<Row>, declared: Option<usize>) -> Option<String> {
    let width = rows.first()?.len();
    join_header(&mut rows, declared);
    let mut lines = Vec::new();
    for row in &rows {
        let is_one_cell = row.iter().all(|slot| slot.origin == row[0].origin);
        let mut line = String::from("|");
        for (column, slot) in row.iter().enumerate() {
            let text = if is_one_cell && column > 0 { "" } else { &slot.text };
            line += &format!(" {} |", text.replace('|', "\\|")).replace("  |", " |");
        }
        lines.push(line);
    }
    lines.insert(1, "|---".repeat(width) + "|");
    Some(lines.join("\n"))
}
