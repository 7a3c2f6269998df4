//! Reads a CSV file as a table.

use std::collections::BTreeMap;

use anydoc::model::{Block, Cell, Document, Inline, Table, TableKind};

use crate::report::{Error, ROWS_MAX};

/// The rows that decide the separator.
const SAMPLE_ROWS: usize = 20;
/// The last wins a tie. A file with semicolons often has a decimal comma in every row, and the reverse is rare.
const SEPARATORS: [u8; 4] = *b"|,;\t";

pub(crate) fn read(file: &str) -> Result<Document, Error> {
    let file = file.trim_start_matches('\u{feff}');
    // Excel names the separator in a first line, which it does not show.
    let (first, rest) = file.split_once('\n').unwrap_or((file, ""));
    let (separator, text) = match first.trim_end_matches('\r').trim_matches('"').as_bytes() {
        [b's', b'e', b'p', b'=', named] => (*named, rest),
        _ => (
            SEPARATORS
                .into_iter()
                .max_by_key(|one| fitness(file, *one))
                .unwrap_or(b','),
            file,
        ),
    };
    let mut rows = Vec::new();
    let mut filled = 0;
    for record in reader(text, separator).into_records() {
        let record = record.map_err(|error| Error::Damaged(error.to_string()))?;
        let start = record.position().map_or(0, csv::Position::byte);
        if follows_empty_line(text, usize::try_from(start).unwrap_or(0)) {
            rows.push(Vec::new());
        }
        filled += usize::from(record.iter().any(|value| !value.trim().is_empty()));
        if filled > ROWS_MAX || rows.len() > 20 * ROWS_MAX {
            return Err(Error::TooManyRows);
        }
        rows.push(record.iter().map(cell).collect());
    }
    let mut document = Document::default();
    if filled > 0 {
        document
            .blocks
            .push(Block::Table(Table::from_rows(rows, 0, TableKind::Data)));
    }
    Ok(document)
}

fn reader(text: &str, separator: u8) -> csv::Reader<&[u8]> {
    let mut builder = csv::ReaderBuilder::new();
    builder.has_headers(false).flexible(true).delimiter(separator);
    builder.from_reader(text.as_bytes())
}

/// The most rows that have one number of values, and that number.
fn fitness(text: &str, separator: u8) -> (usize, usize) {
    let mut rows_by_width = BTreeMap::<usize, usize>::new();
    for record in reader(text, separator).into_records().flatten().take(SAMPLE_ROWS) {
        *rows_by_width.entry(record.len()).or_default() += 1;
    }
    let usual = rows_by_width.into_iter().map(|(width, rows)| (rows, width)).max();
    usual.filter(|(_, width)| *width > 1).unwrap_or_default()
}

/// The parser skips an empty line, which may part two tables.
fn follows_empty_line(text: &str, start: usize) -> bool {
    let (before, after) = text.as_bytes().split_at(start.min(text.len()));
    let is_line_end = |byte: &&u8| matches!(byte, b'\r' | b'\n');
    let around = before
        .iter()
        .rev()
        .take_while(is_line_end)
        .chain(after.iter().take_while(is_line_end));
    around.filter(|byte| **byte == b'\n').count() > 1
}

fn cell(value: &str) -> Cell {
    let is_unseen = |one: char| (one.is_control() && one != '\t') || matches!(one, '\u{ad}' | '\u{200b}' | '\u{feff}');
    let mut inlines = Vec::new();
    for line in value.split(['\r', '\n']) {
        inlines.extend([Inline::plain(line.replace(is_unseen, "")), Inline::LineBreak]);
    }
    Cell::from_inlines(inlines)
}
