//! Reads a CSV file as one table, under its first row with two values.

use std::collections::{BTreeMap, BTreeSet};

use anydoc::model::{Block, Cell, Document, Inline, Table, TableKind};

use crate::report::{Error, ROWS_MAX, Report};
use crate::write::Headers;

/// The rows that decide the separator.
const SAMPLE_ROWS: usize = 20;
/// The last wins a tie. A file with semicolons often has a decimal comma in every row, and the reverse is rare.
const SEPARATORS: [u8; 4] = *b"|,;\t";

pub(crate) fn read(file: &str, headers: &mut Headers, report: &mut Report) -> Result<Document, Error> {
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
    let mut names: Option<BTreeSet<usize>> = None;
    let mut unnamed = BTreeSet::<usize>::new();
    for record in reader(text, separator).into_records() {
        let record = record.map_err(|error| Error::Damaged(error.to_string()))?;
        let columns = BTreeSet::from_iter((0..record.len()).filter(|column| !record[*column].trim().is_empty()));
        if columns.is_empty() {
            continue;
        }
        if rows.len() == ROWS_MAX {
            return Err(Error::TooManyRows);
        }
        // In a file of two columns, the corner above the rows' names may be empty.
        let is_header = columns.len() > 1 || (record.len() == 2 && columns.contains(&1));
        if let Some(names) = &names {
            unnamed.extend(columns.difference(names));
        } else if is_header {
            headers.push_back(BTreeSet::from([rows.len()]));
            names = Some(columns);
        }
        rows.push(record.iter().map(cell).collect());
    }
    if let Some(column) = unnamed.first() {
        report.warn(format!(
            "has no name for column {}; its first row with two values is taken as the header",
            column + 1
        ));
    }
    let mut document = Document::default();
    if !rows.is_empty() {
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

fn cell(value: &str) -> Cell {
    let is_unseen = |one: char| (one.is_control() && one != '\t') || matches!(one, '\u{ad}' | '\u{200b}' | '\u{feff}');
    let mut inlines = Vec::new();
    for line in value.split(['\r', '\n']) {
        inlines.extend([Inline::plain(line.replace(is_unseen, "")), Inline::LineBreak]);
    }
    Cell::from_inlines(inlines)
}
