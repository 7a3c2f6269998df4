//! Writes a table so that each row is right by itself, below a header that the server repeats.

use anydoc::model::{Block, Cell, CellSlot, Table, TableKind};

use super::Writer;
use crate::report::Error;

/// A longer cell is a remark across its row, and is written only in its first column.
const REPEATED_BYTES_MAX: usize = 200;

/// A place in the grid.
#[derive(Clone, Default)]
struct Slot {
    text: String,
    /// The row and the column in which its cell starts.
    origin: (usize, usize),
}

type Row = Vec<Slot>;

/// Each cell of a row that has text, once.
fn filled(row: &[Slot]) -> Vec<&Slot> {
    let mut cells = Vec::from_iter(row.iter().filter(|slot| !slot.text.is_empty()));
    cells.dedup_by_key(|slot| slot.origin);
    cells
}

fn has_digits(row: &[Slot]) -> bool {
    row.iter().any(|slot| slot.text.contains(char::is_numeric))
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
        for rows in separate(all).into_iter().flat_map(at_further_headers) {
            let mut rows = without_idle_columns(&rows);
            let titles = count_titles(&rows);
            for title in rows.drain(..titles) {
                paragraphs.extend(filled(&title).first().map(|slot| as_paragraph(&slot.text)));
            }
            paragraphs.extend(lines(without_idle_columns(&rows)));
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
                    origin: (number, column),
                };
                match slots.get(column) {
                    Some(CellSlot::Origin(cell)) => slot.text = self.one_line(&cell.blocks)?,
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

/// A sheet may have several tables, with empty rows between them. A further one starts with words above numbers.
fn separate(rows: Vec<Row>) -> Vec<Vec<Row>> {
    let mut tables: Vec<Vec<Row>> = Vec::new();
    for group in rows
        .split(|row| filled(row).is_empty())
        .filter(|group| !group.is_empty())
    {
        let mut wide = group.iter().filter(|row| filled(row).len() > 1);
        let has_header = wide.next().is_some_and(|row| !has_digits(row)) && wide.any(|row| has_digits(row));
        match tables.last_mut() {
            Some(table) if !has_header => table.extend_from_slice(group),
            _ => tables.push(group.to_vec()),
        }
    }
    tables
}

/// A long form repeats its header with another title, in bold as the first one is. The rows below belong to that one.
fn at_further_headers(rows: Vec<Row>) -> Vec<Vec<Row>> {
    let is_bold = |row: &Row| {
        let cells = filled(row);
        cells.len() > 1
            && cells
                .iter()
                .all(|slot| slot.text.starts_with("**") && slot.text.ends_with("**"))
    };
    let mut tables: Vec<Vec<Row>> = Vec::new();
    for row in rows {
        // A bold row of totals repeats no cell of the header.
        let is_header = |table: &[Row]| {
            let mut header = table.iter().find(|row| is_bold(row)).into_iter().flatten().zip(&row);
            let follows_data = table.last().is_some_and(|last| !is_bold(last));
            follows_data
                && is_bold(&row)
                && header
                    .any(|(first, own)| !own.text.is_empty() && first.text == own.text && first.origin != own.origin)
        };
        match tables.last_mut() {
            Some(table) if !is_header(table) => table.push(row),
            _ => tables.push(vec![row]),
        }
    }
    tables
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

/// The rows above the header, each of which has one text.
fn count_titles(rows: &[Row]) -> usize {
    let mut count = rows.iter().take_while(|row| filled(row).len() == 1).count();
    // The last of them is a header if it leaves the corner above the rows' names empty.
    if let Some(last) = count.checked_sub(1).filter(|_| count < rows.len()).map(|at| &rows[at])
        && last[0].text.is_empty()
        && last.iter().skip(1).all(|slot| !slot.text.is_empty())
    {
        count -= 1;
    }
    count
}

fn as_paragraph(cell: &str) -> String {
    let is_markup = cell.starts_with(['#', '>', '|', '-', '=', '+', '[']) && !cell.contains("](");
    format!("{}{cell}", if is_markup { "\\" } else { "" })
}

/// Whether the second row divides a merged cell of the first, as "Low" and "High" do below "Price".
fn divides(header: &[Slot], next: &[Slot]) -> bool {
    let is_divided = |column: usize| {
        header[column].origin == header[column - 1].origin
            && next[column].origin != next[column - 1].origin
            && !next[column].text.is_empty()
    };
    // Otherwise the second row has a name of its own, and is data.
    let reaches_down = header.iter().zip(next).any(|(upper, own)| upper.origin == own.origin);
    let has_corner = reaches_down || header[0].text.is_empty() || next[0].text.is_empty();
    (1..header.len()).any(is_divided) && (has_corner || !has_digits(next))
}

fn lines(mut rows: Vec<Row>) -> Option<String> {
    let width = rows.first()?.len();
    while rows.len() > 2 && divides(&rows[0], &rows[1]) {
        let upper = rows.remove(0);
        for (above, slot) in upper.into_iter().zip(&mut rows[0]) {
            if slot.text.is_empty() {
                slot.text = above.text;
            } else if above.origin != slot.origin && !above.text.is_empty() {
                slot.text = format!("{}: {}", above.text, slot.text);
            }
        }
    }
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
