//! Reads a workbook. anydoc leaves out what is hidden and formats the numbers, but knows nothing of fonts.

use std::collections::{BTreeSet, HashSet};

use anydoc::Format;
use anydoc::model::{Block, CellSlot, Document, Inline, Style, Table, inlines_to_plain_text};
use roxmltree::Node;

use super::number_formats::NumberFormats;
use super::sheet_headers;
use crate::package::Package;
use crate::report::{Error, ROWS_MAX, Report};
use crate::styles::{Look, Position};
use crate::write::Headers;
use crate::xml::{self, Element as _, Repair, escape, tags, with_content};

const NAMESPACE: &str = r#"xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main""#;
/// It switches striking on or off within a cell, while anydoc has the text. Unicode reserves it for use inside a program.
const STRIKE: char = '\u{fdd0}';
/// Three more of that kind. They stand for a line break, and start a bold cell and a cell of a declared header.
const BREAK: char = '\u{fdd1}';
const BOLD: char = '\u{fdd2}';
const HEADER: char = '\u{fdd3}';

pub(crate) fn read(bytes: &[u8], headers: &mut Headers, report: &mut Report) -> Result<Document, Error> {
    let mut package = Package::open(bytes)?;
    let main = package.main_part("xl/workbook.xml")?;
    package.repair(&package.related(&main, "styles")?, &mut NumberFormats)?;
    let styles = package.text(&package.related(&main, "styles")?)?;
    let strings = package.text(&package.related(&main, "sharedStrings")?)?;
    let styles = xml::parse(&styles)?;
    let strings = xml::parse(&strings)?;
    let sheets = visible_sheets(&package, &main, report)?;
    let mut cells = Cells {
        looks: cell_looks(styles.root_element()),
        strings: strings.root_element().children().filter(Node::is_element).collect(),
        unchanged: HashSet::new(),
        has_struck_number: false,
        marks_numbers: false,
        header_rows: BTreeSet::new(),
        row: 0,
    };
    let conditional = styles.root_element().find(&["dxfs"]);
    let may_strike =
        conditional.is_some_and(|formats| formats.descendants().any(|one| one.name() == "strike" && one.is_on()));
    let mut rows = 0;
    for (name, part) in &sheets {
        rows += inspect(&package, name, part, may_strike, report)?;
        if rows > ROWS_MAX {
            return Err(Error::TooManyRows);
        }
        cells.header_rows = sheet_headers::declared_rows(&package, &main, name, part, report)?;
        cells.row = 0;
        package.repair(part, &mut cells)?;
    }
    cells.header_rows.clear();
    // Only anydoc knows a number's text. A second reading, with a mark in the place of each struck number, tells where those are.
    let mut marked = Document::default();
    if cells.has_struck_number {
        let mut copy = package.clone();
        cells.marks_numbers = true;
        for (_, part) in &sheets {
            copy.repair(part, &mut cells)?;
        }
        marked = copy.parse(Format::Excel)?;
    }
    let mut document = package.parse(Format::Excel)?;
    for block in &document.blocks {
        if let Block::Table(table) = block {
            headers.push_back(marked_rows(table));
        }
    }
    let marks = texts(&mut marked);
    let all = texts(&mut document);
    let is_aligned = marks.len() == all.len();
    if cells.has_struck_number && !is_aligned {
        report.warn("has struck numbers that could not be marked");
    }
    for (at, inlines) in all.into_iter().enumerate() {
        let is_mark =
            |mark: &Vec<Inline>| matches!(mark.first(), Some(Inline::Text { text, .. }) if text.chars().eq([STRIKE]));
        let is_struck = is_aligned && is_mark(marks[at]);
        *inlines = with_styles(std::mem::take(inlines), is_struck);
    }
    Ok(document)
}

/// Their names and parts.
fn visible_sheets(package: &Package, main: &str, report: &mut Report) -> Result<Vec<(String, String)>, Error> {
    let relations = package.relations(main)?;
    let text = package.text(main)?;
    let tree = xml::parse(&text)?;
    let mut visible = Vec::new();
    for sheet in tree.descendants().filter(|node| node.name() == "sheet") {
        if matches!(sheet.value("state"), "hidden" | "veryHidden") {
            report.leave_out("hidden_sheet", 1);
            continue;
        }
        let name = sheet.value("name");
        match relations.iter().find(|relation| relation.id == sheet.relation()) {
            Some(relation) if package.has(&relation.part) => visible.push((name.to_owned(), relation.part.clone())),
            _ => return Err(Error::Damaged(format!("its sheet {name} is missing"))),
        }
    }
    Ok(visible)
}

fn is_hidden(line: Node<'_, '_>) -> bool {
    line.is_true("hidden")
        || [line.value("ht"), line.value("width")]
            .iter()
            .any(|size| size.parse() == Ok(0.0))
}

/// A formula that is filled down a column mostly gives an empty text.
fn is_value(node: Node<'_, '_>) -> bool {
    matches!(node.name(), "v" | "t") && node.text().is_some_and(|text| !text.trim().is_empty())
}

/// Reports what a sheet has beside its visible values. Returns the number of its visible rows.
fn inspect(package: &Package, name: &str, part: &str, may_strike: bool, report: &mut Report) -> Result<usize, Error> {
    let text = package.text(part)?;
    let tree = match xml::parse(&text) {
        Err(Error::TooLong) => return Err(Error::TooManyRows),
        tree => tree?,
    };
    let mut has_filter = false;
    let mut visible = 0;
    let mut hidden = 0;
    for node in tree.descendants() {
        match node.name() {
            "row" if !node.descendants().any(is_value) => {}
            "row" if is_hidden(node) => hidden += 1,
            "row" => visible += 1,
            "col" if is_hidden(node) => report.leave_out("hidden_column", 1),
            "filterColumn" => has_filter |= node.has_children(),
            "c" if node.find(&["f"]).is_some()
                && node.value("t") != "str"
                && node.find(&["v"]).is_none_or(|value| !value.has_children()) =>
            {
                report.warn(format!(
                    "sheet {name} has formulas without a saved result; open the file and save it again"
                ));
            }
            "cfRule" if may_strike => report.warn(format!(
                "sheet {name} may strike cells out by a condition, and those are not marked"
            )),
            _ => {}
        }
    }
    for relation in package.relations(part)? {
        match relation.kind.as_str() {
            "comments" => report.leave_out("comment", package.count(&relation.part, &["comment"])?),
            "table" => has_filter |= package.count(&relation.part, &["filterColumn"])? > 0,
            "drawing" if package.count(&relation.part, &["t"])? > 0 => {
                report.warn(format!("sheet {name} has text boxes, which were not read"));
            }
            _ => {}
        }
    }
    report.leave_out("hidden_row", hidden);
    if has_filter && hidden > 0 {
        report.warn(format!(
            "sheet {name} has a filter, and {hidden} hidden rows were left out; clear the filter to import them"
        ));
    }
    Ok(visible)
}

/// Of a font, or of a run inside a cell.
fn look(font: Node<'_, '_>) -> Look {
    let name = font.find(&["name"]).or(font.find(&["rFont"]));
    Look {
        is_hidden: None,
        is_struck: Some(font.find(&["strike"]).is_some_and(|strike| strike.is_on())),
        position: Some(Position::named(font.setting(&["vertAlign"]))),
        font: name.map(|name| name.value("val").to_owned()),
    }
}

/// By the numbers that cells refer to, each with whether it is bold.
fn cell_looks(styles: Node<'_, '_>) -> Vec<(Look, bool)> {
    let list = |name: &str| {
        let entries = styles.find(&[name]).into_iter().flat_map(|list| list.children());
        Vec::from_iter(entries.filter(Node::is_element))
    };
    let fonts = list("fonts");
    let mut looks = Vec::new();
    for format in list("cellXfs") {
        let font = fonts.get(format.value("fontId").parse().unwrap_or(0));
        let is_bold = font.and_then(|font| font.find(&["b"])).is_some_and(|bold| bold.is_on());
        looks.push((font.map(|font| look(*font)).unwrap_or_default(), is_bold));
    }
    looks
}

struct Cells<'a, 'input> {
    looks: Vec<(Look, bool)>,
    strings: Vec<Node<'a, 'input>>,
    /// The styles and shared strings that need no repair together. Thousands of cells may repeat one long string.
    unchanged: HashSet<(String, String)>,
    has_struck_number: bool,
    /// This is the second reading.
    marks_numbers: bool,
    header_rows: BTreeSet<u32>,
    /// The number of the row that is being copied, from 1.
    row: u32,
}

/// Office writes a control character as `_x000D_`, and anydoc would make a space of a line break.
fn decoded(written: &str) -> String {
    let mut text = String::new();
    let mut rest = written;
    while let Some(first) = rest.chars().next() {
        let digits = rest
            .strip_prefix("_x")
            .and_then(|after| after.get(..5)?.strip_suffix('_'));
        let code = digits.and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let escaped = code.and_then(char::from_u32);
        rest = &rest[escaped.map_or(first.len_utf8(), |_| "_x000D_".len())..];
        match escaped.unwrap_or(first) {
            '\r' | '\n' => text.push(BREAK),
            '\t' => text.push(' '),
            STRIKE | BREAK | BOLD | HEADER | '\u{fffe}' | '\u{ffff}' => {}
            other => text.extend(Some(other).filter(|other| !other.is_control())),
        }
    }
    text
}

/// A string of runs as a reader sees it.
fn shown(string: Node<'_, '_>, of_cell: &Look) -> String {
    let mut text = String::new();
    for run in string.children().filter(|run| matches!(run.name(), "t" | "r")) {
        let own = run.find(&["rPr"]).map(look).unwrap_or_default().over(of_cell);
        let words = decoded(&own.shown(&run.words()));
        if own.is_struck == Some(true) && !words.trim().is_empty() {
            text += &format!("{STRIKE}{words}{STRIKE}");
        } else {
            text += &words;
        }
    }
    text
}

fn new_cell(cell: Node<'_, '_>, text: &str) -> String {
    let mut attributes = String::new();
    for name in ["r", "s"] {
        let value = cell.value(name);
        if !value.is_empty() && value.chars().all(|one| one.is_ascii_alphanumeric()) {
            attributes += &format!(r#" {name}="{value}""#);
        }
    }
    let text = escape(text);
    format!(r#"<c {NAMESPACE}{attributes} t="inlineStr"><is><t xml:space="preserve">{text}</t></is></c>"#)
}

impl Repair for Cells<'_, '_> {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        if node.name() == "row" {
            self.row = node.value("r").parse().unwrap_or(self.row.saturating_add(1));
        }
        // anydoc takes a row or a column without a size for a visible one.
        if matches!(node.name(), "row" | "col") && is_hidden(node) && node.value("hidden").is_empty() {
            let (start, end) = tags(node);
            let start = start.replacen(char::is_whitespace, r#" hidden="1" "#, 1);
            return Some(start + &self.content(node) + end);
        }
        if node.name() != "c" {
            return None;
        }
        let plain = (Look::default(), false);
        let (look, is_bold) = self.looks.get(node.value("s").parse().unwrap_or(0)).unwrap_or(&plain);
        let is_header = self.header_rows.contains(&self.row);
        let with_marks = |mut text: String| {
            for (mark, applies) in [(BOLD, *is_bold), (HEADER, is_header)] {
                if applies && !text.trim().is_empty() {
                    text.insert(0, mark);
                }
            }
            text
        };
        let value = node.find(&["v"]).and_then(|value| value.text());
        let string = match node.value("t") {
            "s" => *self.strings.get(value?.trim().parse::<usize>().ok()?)?,
            "inlineStr" if !self.marks_numbers => node.find(&["is"])?,
            _ if value.is_some() && look.is_struck == Some(true) => {
                self.has_struck_number = true;
                return self.marks_numbers.then(|| new_cell(node, &STRIKE.to_string()));
            }
            "str" if !self.marks_numbers => {
                return Some(with_content(
                    node,
                    &format!(
                        "<v {NAMESPACE}>{}</v>",
                        escape(&with_marks(decoded(&look.shown(value?))))
                    ),
                ));
            }
            _ => return None,
        };
        let shared = value.filter(|_| node.value("t") == "s" && !is_header);
        let key = shared.map(|number| (node.value("s").to_owned(), number.to_owned()));
        if key.as_ref().is_some_and(|key| self.unchanged.contains(key)) {
            return None;
        }
        let text = with_marks(shown(string, look));
        if text != string.words() {
            return Some(new_cell(node, &text));
        }
        self.unchanged.extend(key);
        None
    }
}

/// The rows with the mark of a header. A number format may have put its own text before the mark.
fn marked_rows(table: &Table) -> BTreeSet<usize> {
    let mut rows = BTreeSet::new();
    for (number, row) in table.grid.iter().enumerate() {
        for slot in row {
            if let CellSlot::Origin(cell) = slot
                && let Some(Block::Paragraph(inlines)) = cell.blocks.first()
                && inlines_to_plain_text(inlines).contains(HEADER)
            {
                rows.insert(number);
            }
        }
    }
    rows
}

/// The text of each cell that has any, in order.
fn texts(document: &mut Document) -> Vec<&mut Vec<Inline>> {
    let mut all = Vec::new();
    for block in &mut document.blocks {
        let Block::Table(table) = block else { continue };
        for slot in table.grid.iter_mut().flatten() {
            if let CellSlot::Origin(cell) = slot
                && let Some(Block::Paragraph(inlines)) = cell.blocks.first_mut()
            {
                all.push(inlines);
            }
        }
    }
    all
}

fn with_styles(inlines: Vec<Inline>, is_struck: bool) -> Vec<Inline> {
    let mut styled = Vec::new();
    for inline in inlines {
        let Inline::Text { text, .. } = inline else {
            styled.push(inline);
            continue;
        };
        for (at, piece) in text.replace([BOLD, HEADER], "").split(STRIKE).enumerate() {
            let style = Style {
                strike: is_struck || at % 2 == 1,
                bold: text.contains(BOLD),
                ..Style::PLAIN
            };
            for (number, line) in piece.split(BREAK).enumerate() {
                styled.extend((number > 0).then_some(Inline::LineBreak));
                styled.push(Inline::Text {
                    text: line.to_owned(),
                    style,
                });
            }
        }
    }
    styled
}
