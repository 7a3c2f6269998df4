//! Finds the rows that a workbook declares as a sheet's header.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use roxmltree::Node;

use crate::package::Package;
use crate::report::{Error, Report};
use crate::xml::{self, Element as _};

/// Of the frozen rows or the print titles, with the titles and the empty rows among them.
const DECLARED_ROWS_MAX: u32 = 20;

/// Their numbers, from 1: the first row of each defined table, or else the frozen rows, or else the rows that each printed page repeats.
pub(super) fn declared_rows(
    package: &Package,
    main: &str,
    name: &str,
    part: &str,
    report: &mut Report,
) -> Result<BTreeSet<u32>, Error> {
    let tables = defined_tables(package, part)?;
    if tables.windows(2).any(|pair| pair[1].start() <= pair[0].end()) {
        report.warn(super::HAS_TABLES_SIDE_BY_SIDE);
        // Their headers can be joined only if they are in one row.
        if tables.iter().any(|rows| rows.start() != tables[0].start()) {
            return Ok(BTreeSet::new());
        }
    }
    if !tables.is_empty() {
        return Ok(tables.iter().map(|rows| *rows.start()).collect());
    }
    let sheet = package.text(part)?;
    let workbook = package.text(main)?;
    let frozen = frozen_rows(xml::parse(&sheet)?.root_element());
    let printed = print_titles(xml::parse(&workbook)?.root_element(), name);
    for rows in [frozen, printed].into_iter().flatten() {
        if !rows.is_empty() && rows.end() - rows.start() < DECLARED_ROWS_MAX {
            return Ok(rows.collect());
        }
    }
    Ok(BTreeSet::new())
}

/// The rows of a reference such as `A1:D9`, `$1:$2` or `B4`. `$A:$B` has none.
fn rows_of(reference: &str) -> Option<RangeInclusive<u32>> {
    let number = |cell: &str| cell.trim_start_matches(|one: char| !one.is_ascii_digit()).parse().ok();
    let (first, last) = reference.split_once(':').unwrap_or((reference, reference));
    Some(number(first)?..=number(last)?)
}

/// The rows of each table that shows its header, from the top.
fn defined_tables(package: &Package, part: &str) -> Result<Vec<RangeInclusive<u32>>, Error> {
    let mut tables = Vec::new();
    for relation in package.relations(part)? {
        if relation.kind == "table" {
            let text = package.text(&relation.part)?;
            let tree = xml::parse(&text)?;
            let table = tree.root_element();
            if table.value("headerRowCount") != "0" {
                tables.extend(rows_of(table.value("ref")));
            }
        }
    }
    tables.sort_by_key(|rows| *rows.start());
    Ok(tables)
}

fn frozen_rows(sheet: Node<'_, '_>) -> Option<RangeInclusive<u32>> {
    let view = sheet.find(&["sheetViews", "sheetView"])?;
    let pane = view.find(&["pane"])?;
    if !pane.value("state").starts_with("frozen") {
        return None;
    }
    // Some programs write the count as a decimal number.
    let count: u32 = pane.value("ySplit").split('.').next()?.parse().ok()?;
    // The rows above the view's first were scrolled away when the pane was frozen.
    let first = rows_of(view.value("topLeftCell")).map_or(1, |rows| *rows.start());
    Some(first..=first.checked_add(count.checked_sub(1)?)?)
}

fn print_titles(workbook: Node<'_, '_>, sheet: &str) -> Option<RangeInclusive<u32>> {
    let mut sheets = workbook.descendants().filter(|node| node.name() == "sheet");
    let position = sheets.position(|node| node.value("name") == sheet)?.to_string();
    let mut names = workbook.find(&["definedNames"])?.children();
    let titles =
        names.find(|node| node.value("name") == "_xlnm.Print_Titles" && node.value("localSheetId") == position)?;
    // The repeated columns come first, as in `Plan!$A:$A,Plan!$1:$2`.
    rows_of(titles.text()?.rsplit('!').next()?)
}
