//! Finds the tables in a grid, and the header of each: the rows that the file declares, or else all rows down to the fullest of the
//! first few. A header's rows are joined by column.

use std::collections::BTreeSet;

use super::table::{REPEATED_BYTES_MAX, Row, Slot, filled};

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

/// A group's row leaves some of its table's columns empty, and is often as bold as a header.
fn may_start_table(row: &Row, widest: usize) -> bool {
    let mut from_first = row.iter().skip_while(|slot| slot.text.is_empty());
    let has_gap = from_first.any(|slot| slot.text.is_empty()) && from_first.any(|slot| !slot.text.is_empty());
    !has_gap || fullness(row) >= widest
}

/// Whether the rows after an empty one start with a header like the table's own, or with the first real one after a preamble.
fn has_own_header(header: &Row, widest: usize, group: &[Row]) -> bool {
    // A remark may stand above a bold header.
    let mut leading = group.windows(2).take(HEADER_ROWS_MAX);
    let is_header = |row: &Row| is_bold(row) && !has_amount(row) && may_start_table(row, widest);
    if leading.any(|pair| is_header(&pair[0]) && !is_bold(&pair[1]) && is_wide(&pair[1])) {
        return true;
    }
    let mut wide = group.iter().filter(|row| is_wide(row));
    // A row of totals has nothing below it.
    let (Some(first), Some(second)) = (wide.next(), wide.next()) else {
        return false;
    };
    if !may_start_table(first, widest) {
        return false;
    }
    if fullness(first) > widest && (is_bold(first) || !has_amount(first)) {
        return true;
    }
    if is_bold(header) || is_bold(first) {
        return is_bold(first) && !(has_amount(first) && is_bold(second));
    }
    !has_amount(first) && (repeats_cell(header, first) || has_amount(second) || wide.any(has_amount))
}

/// One table of a grid, without empty rows.
pub(super) struct Part {
    pub(super) rows: Vec<Row>,
    /// How many of its first rows the file declares as its header.
    pub(super) declared: Option<usize>,
}

/// The rows among the declared ones that are a header: the first, and their count.
fn declared_headers(rows: &[Row], declared: &BTreeSet<usize>) -> Vec<(usize, usize)> {
    let is_declared = |row: &Row| is_wide(row) && row.iter().any(|slot| declared.contains(&slot.origin.0));
    let mut headers: Vec<(usize, usize)> = Vec::new();
    let mut end = 0;
    for run in rows.chunk_by(|above, row| is_declared(above) == is_declared(row)) {
        let start = end;
        end += run.len();
        if !is_declared(&run[0]) {
            continue;
        }
        // Frozen rows often begin with a preamble, which has no rows of its own.
        headers.pop_if(|(first, count)| !rows[*first + *count..start].iter().any(is_wide));
        let has_remark = |row: &Row| row.iter().any(|slot| slot.text.len() > REPEATED_BYTES_MAX);
        let remarks = run[..run.len() - 1]
            .iter()
            .rposition(has_remark)
            .map_or(0, |last| last + 1);
        let mut header = &run[remarks..];
        // People also freeze a row of totals.
        while let [.., above, last] = header
            && has_amount(last)
            && filled(above).len() >= filled(last).len()
        {
            header = &header[..header.len() - 1];
        }
        if header.len() <= HEADER_ROWS_MAX {
            headers.push((start + remarks, header.len()));
        }
    }
    headers
}

/// Each declared header starts a table. Only the rows above the first are left to a guess.
pub(super) fn separate(mut rows: &[Row], declared: &BTreeSet<usize>) -> Vec<Part> {
    let mut parts = Vec::new();
    for (start, count) in declared_headers(rows, declared).into_iter().rev() {
        let (above, own) = rows.split_at(start);
        let mut own = own.to_vec();
        own.retain(|row| !filled(row).is_empty());
        parts.push(Part {
            rows: own,
            declared: Some(count),
        });
        rows = above;
    }
    for rows in guess_tables(rows).into_iter().rev() {
        parts.push(Part { rows, declared: None });
    }
    parts.reverse();
    parts
}

/// A sheet may have several tables with empty rows between them, and a long form repeats its bold header with another title.
fn guess_tables(rows: &[Row]) -> Vec<Vec<Row>> {
    let mut tables = Vec::new();
    let mut table: Vec<Row> = Vec::new();
    let mut header: Option<&Row> = None;
    let mut widest = 0;
    for group in rows.split(|row| filled(row).is_empty()) {
        for (position, row) in group.iter().enumerate() {
            let starts_table = header.is_some_and(|header| {
                let is_repeated = is_bold(row) && is_bold(header) && repeats_cell(header, row);
                (is_repeated && may_start_table(row, widest) && table.last().is_some_and(|last| !is_bold(last)))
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

/// Whether a table goes on after an empty row with what could be a table of its own.
pub(super) fn has_several_blocks(rows: &[Row]) -> bool {
    let number = |row: &Row| row.iter().map(|slot| slot.origin.0).max().unwrap_or(0);
    let blocks = rows.chunk_by(|above, row| number(row) <= number(above) + 1);
    blocks
        .filter(|block| block.iter().filter(|row| is_wide(row)).count() > 1)
        .count()
        > 1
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

/// Whether each row has a name and its value: the names are bold, or the first row has an amount already. A first row that alone is bold throughout is a header all the same.
fn is_form(rows: &[Row]) -> bool {
    let has_header = is_bold(&rows[0]) && !rows[1..].iter().any(is_bold);
    let starts_with_value = rows[0].last().is_some_and(|slot| is_amount(&slot.text));
    rows[0].len() == 2 && !has_header && (starts_with_value || rows.iter().all(|row| row[0].is_bold))
}

/// Whether a row without a name has several texts under one merged cell, as "Least" and "Most" under "Days".
fn divides_merged_cell(above: &Row, row: &Row) -> bool {
    let has_name = !row[0].text.is_empty() && row[0].origin != above[0].origin;
    let divides = |(upper, lower): (&[Slot], &[Slot])| {
        !upper[0].text.is_empty() && upper[0].origin == upper[1].origin && filled(lower).len() == 2
    };
    !has_name && above.windows(2).zip(row.windows(2)).any(divides)
}

fn guess_header_rows(rows: &[Row]) -> usize {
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
    fullest + 1
}

/// Makes one row of the header's rows. A form gets an empty one, because Markdown has no table without.
pub(super) fn join_header(rows: &mut Vec<Row>, declared: Option<usize>) {
    if declared.is_none() && is_form(rows) {
        rows.insert(0, vec![Slot::default(); 2]);
        return;
    }
    let mut count = declared.unwrap_or_else(|| guess_header_rows(rows)).min(rows.len());
    while count < HEADER_ROWS_MAX.min(rows.len() - 1) && divides_merged_cell(&rows[count - 1], &rows[count]) {
        count += 1;
    }
    for _ in 1..count {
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
