//! Finds the tables in a grid, and the header of each. The header is all rows down to the fullest of the first few, joined by column.

use super::table::{Row, Slot, filled};

/// The rows that a header can have.
const HEADER_ROWS_MAX: usize = 4;
/// Of a unit or a currency beside a number.
const UNIT_LETTERS_MAX: usize = 3;

/// A number that is no year.
fn is_amount(text: &str) -> bool {
    let mut signs = text.chars().filter(|one| one.is_alphanumeric());
    let is_year = text
        .trim_matches('*')
        .parse::<u16>()
        .is_ok_and(|number| (1900..2100).contains(&number));
    signs.next().is_some_and(char::is_numeric)
        && signs.filter(|one| one.is_alphabetic()).count() <= UNIT_LETTERS_MAX
        && !is_year
}

fn is_wide(row: &Row) -> bool {
    filled(row).len() > 1
}

/// A sheet's numbers do not arrive with their font, so only words count.
fn is_bold(row: &Row) -> bool {
    let mut words = filled(row);
    words.retain(|slot| slot.is_bold || slot.text.contains(char::is_alphabetic));
    is_wide(row) && !words.is_empty() && words.iter().all(|slot| slot.is_bold)
}

fn has_amount(row: &Row) -> bool {
    row.iter().any(|slot| is_amount(&slot.text))
}

/// The corner above the rows' names may be empty, so the first column does not count.
fn fullness(row: &Row) -> usize {
    filled(row.get(1..).unwrap_or_default()).len()
}

fn repeats_cell(header: &Row, row: &Row) -> bool {
    let is_same =
        |(first, own): (&Slot, &Slot)| !own.text.is_empty() && first.text == own.text && first.origin != own.origin;
    header.iter().zip(row).any(is_same)
}

/// Whether the rows after an empty one start with a header like the table's own, or with the first real one after a preamble.
fn has_own_header(header: &Row, widest: usize, group: &[Row]) -> bool {
    // A remark may stand above a bold header.
    let mut leading = group.windows(2).take(HEADER_ROWS_MAX);
    if leading.any(|pair| is_bold(&pair[0]) && !has_amount(&pair[0]) && !is_bold(&pair[1]) && is_wide(&pair[1])) {
        return true;
    }
    let mut wide = group.iter().filter(|row| is_wide(row));
    // A row of totals has nothing below it.
    let (Some(first), Some(second)) = (wide.next(), wide.next()) else {
        return false;
    };
    if fullness(first) > widest && (is_bold(first) || !has_amount(first)) {
        return true;
    }
    if is_bold(header) || is_bold(first) {
        return is_bold(first) && !(has_amount(first) && is_bold(second));
    }
    !has_amount(first) && (repeats_cell(header, first) || has_amount(second) || wide.any(has_amount))
}

/// A sheet may have several tables with empty rows between them, and a long form repeats its bold header with another title.
pub(super) fn separate(rows: &[Row]) -> Vec<Vec<Row>> {
    let mut tables = Vec::new();
    let mut table: Vec<Row> = Vec::new();
    let mut header: Option<&Row> = None;
    let mut widest = 0;
    for group in rows.split(|row| filled(row).is_empty()) {
        for (position, row) in group.iter().enumerate() {
            let starts_table = header.is_some_and(|header| {
                let is_repeated = is_bold(row) && is_bold(header) && repeats_cell(header, row);
                (is_repeated && table.last().is_some_and(|last| !is_bold(last)))
                    || (position == 0 && has_own_header(header, widest, group))
            });
            if starts_table {
                tables.push(std::mem::take(&mut table));
                header = None;
                widest = 0;
            }
            header = header.or(is_wide(row).then_some(row));
            widest = widest.max(fullness(row));
            table.push(row.clone());
        }
    }
    tables.push(table);
    tables
}

/// Whether an empty column has a table on each side. One that only spaces out numbers has no rows' names to its right.
pub(super) fn has_tables_side_by_side(rows: &[Row]) -> bool {
    let mut blocks: Vec<Vec<usize>> = vec![Vec::new()];
    for column in 0..rows.first().map_or(0, Vec::len) {
        let is_own = |row: &Row| !row[column].text.is_empty() && row[column].origin.1 == column;
        match blocks.last_mut() {
            Some(block) if rows.iter().any(is_own) => block.push(column),
            _ => blocks.push(Vec::new()),
        }
    }
    let is_table = |columns: &&Vec<usize>| {
        let has_name = |row: &&Row| {
            let cells = Vec::from_iter(
                columns
                    .iter()
                    .map(|column| &row[*column].text)
                    .filter(|text| !text.is_empty()),
            );
            cells.len() > 1 && !is_amount(cells[0])
        };
        rows.iter().filter(has_name).count() > HEADER_ROWS_MAX
    };
    blocks.iter().filter(is_table).count() > 1
}

/// The rows above the header, each of which has one text.
pub(super) fn count_titles(rows: &[Row]) -> usize {
    let count = rows.iter().take_while(|row| filled(row).len() == 1).count();
    // The last of them is a header if it leaves only the corner above the rows' names empty.
    let is_header = |last: &Row| last[0].text.is_empty() && last[1..].iter().all(|slot| !slot.text.is_empty());
    if count > 0 && count < rows.len() && is_header(&rows[count - 1]) {
        return count - 1;
    }
    count
}

/// Makes one row of the header's rows.
pub(super) fn join_header(rows: &mut Vec<Row>) {
    // A form on a slide may be bold throughout, and its weight then says nothing about a header.
    let has_plain_row = rows.iter().any(|row| is_wide(row) && !is_bold(row));
    let is_bold = |row: &Row| has_plain_row && is_bold(row);
    let mut fullest = 0;
    for position in 1..HEADER_ROWS_MAX.min(rows.len().saturating_sub(1)) {
        let (above, row) = (&rows[position - 1], &rows[position]);
        let has_name = !row[0].text.is_empty() && row[0].origin != above[0].origin;
        let is_data =
            has_name && !is_bold(row) && (has_amount(row) || is_bold(&rows[fullest]) && fullness(&rows[fullest]) > 1);
        if is_data {
            break;
        }
        let weight = |row: &Row| (fullness(row), is_bold(row) && !has_amount(row));
        if weight(row) > weight(&rows[fullest]) {
            fullest = position;
        }
    }
    for _ in 0..fullest {
        let upper = rows.remove(0);
        for (above, slot) in upper.into_iter().zip(&mut rows[0]) {
            if slot.text.is_empty() || above.origin == slot.origin {
                slot.text = above.text;
            } else if !above.text.is_empty() {
                slot.text = format!("{}: {}", above.text, slot.text);
            }
        }
    }
}
