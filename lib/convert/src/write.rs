//! Writes a document as Markdown in which each part still makes sense once the server has divided it.

mod header;
mod inline;
mod table;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use anydoc::model::{Block, Document, List, MarkerKind, inlines_to_plain_text};

use crate::report::{Error, Report, TEXT_BYTES_MAX};
use inline::Place;

/// Contracts number their clauses with a heading's style, so a longer heading is a paragraph.
const HEADING_BYTES_MAX: usize = 200;

/// For each table in order, the numbers of the rows that the file declares as headers.
pub(crate) type Headers = VecDeque<BTreeSet<usize>>;

/// What anydoc's model has no place for.
#[derive(Default)]
pub(crate) struct Options {
    pub(crate) title: String,
    pub(crate) marks_bold: bool,
    pub(crate) headers: Headers,
}

pub(crate) fn markdown(document: &Document, options: Options, report: &mut Report) -> Result<String, Error> {
    let notes = document
        .notes
        .iter()
        .map(|note| (note.id.as_str(), note.blocks.as_slice()));
    let mut writer = Writer {
        notes: notes.collect(),
        numbers: BTreeMap::new(),
        waiting: Vec::new(),
        marks_bold: options.marks_bold,
        headers: options.headers,
        pictures: 0,
        heading: String::new(),
        doubts: BTreeMap::new(),
        room: TEXT_BYTES_MAX,
    };
    let mut paragraphs = Vec::new();
    for block in &document.blocks {
        paragraphs.extend(writer.block(block)?);
        // At the end of the file, a footnote would seem to belong to the last heading.
        while !writer.waiting.is_empty() {
            for (number, blocks) in std::mem::take(&mut writer.waiting) {
                paragraphs.push(format!("[^{number}]: {}", writer.one_line(blocks)?));
            }
        }
    }
    report.leave_out("picture", writer.pictures);
    for (doubt, mut headings) in writer.doubts {
        headings.remove("");
        if headings.is_empty() {
            report.warn(doubt);
        } else {
            report.warn(format!("{doubt}; see {}", Vec::from_iter(headings).join(", ")));
        }
    }
    let text = paragraphs.join("\n\n") + "\n";
    if text.contains(|c| c == char::REPLACEMENT_CHARACTER || ('\u{e000}'..='\u{f8ff}').contains(&c)) {
        report.warn("has signs that only a special font can show, so their meaning is lost");
    }
    if options.title.is_empty() {
        return Ok(text);
    }
    Ok(format!(
        "---\ntitle: {}\n---\n\n{text}",
        serde_json::Value::from(options.title)
    ))
}

struct Writer<'a> {
    notes: BTreeMap<&'a str, &'a [Block]>,
    /// Of the notes that the text has referred to. Another may belong to hidden text.
    numbers: BTreeMap<String, usize>,
    /// The notes of the open block.
    waiting: Vec<(usize, &'a [Block])>,
    marks_bold: bool,
    /// Of the tables that are not yet written.
    headers: Headers,
    pictures: usize,
    /// The last one, which names a sheet or a slide.
    heading: String,
    /// Each warning about a table, with the headings above those tables.
    doubts: BTreeMap<&'static str, BTreeSet<String>>,
    /// The bytes that may still be written.
    room: usize,
}

impl Writer<'_> {
    fn spend(&mut self, bytes: usize) -> Result<(), Error> {
        self.room = self.room.checked_sub(bytes).ok_or(Error::TooLong)?;
        Ok(())
    }

    fn doubt(&mut self, warning: &'static str) {
        self.doubts.entry(warning).or_default().insert(self.heading.clone());
    }

    fn blocks(&mut self, blocks: &[Block]) -> Result<Vec<String>, Error> {
        let mut paragraphs = Vec::new();
        for block in blocks {
            paragraphs.extend(self.block(block)?);
        }
        Ok(paragraphs)
    }

    /// The paragraphs of Markdown, of which none is empty.
    fn block(&mut self, block: &Block) -> Result<Vec<String>, Error> {
        let text = match block {
            Block::Heading { content, .. } if inlines_to_plain_text(content).len() > HEADING_BYTES_MAX => {
                self.inlines(content, Place::Paragraph)?
            }
            Block::Heading { level, content, .. } => {
                let title = self.inlines(content, Place::Heading)?;
                self.heading = inlines_to_plain_text(content);
                let marks = "#".repeat(usize::from(*level).clamp(1, 6));
                if title.is_empty() {
                    title
                } else {
                    format!("{marks} {title}")
                }
            }
            Block::Paragraph(inlines) => self.inlines(inlines, Place::Paragraph)?,
            Block::List(list) => return self.list(list),
            Block::Table(table) => return self.table(table),
            Block::BlockQuote(blocks) => {
                let paragraphs = self.blocks(blocks)?;
                return Ok(Vec::from_iter(paragraphs.iter().map(|one| indented(one, "> ", "> "))));
            }
            Block::CodeBlock { text, .. } if text.trim().is_empty() => String::new(),
            Block::CodeBlock { text, .. } => {
                let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
                let fence = "`".repeat(3.max(longest + 1));
                format!("{fence}\n{}\n{fence}", text.trim_end().trim_start_matches('\n'))
            }
            Block::Math(formula) => format!("$${formula}$$"),
            Block::Rule => String::new(),
        };
        Ok(Vec::from_iter(Some(text).filter(|text| !text.is_empty())))
    }

    fn list(&mut self, list: &List) -> Result<Vec<String>, Error> {
        let mut paragraphs = Vec::new();
        let mut lines = Vec::new();
        for (at, item) in list.items.iter().enumerate() {
            let label = label_of(list, at);
            // Markdown has no clause 2.1 or (a), so such a number is text.
            let is_native = list.marker == MarkerKind::Decimal && item.marker_label.is_none();
            let marker = if is_native { label.as_str() } else { "- " };
            let indent = " ".repeat(marker.len());
            let mut opening = Some(if is_native { label.clone() } else { format!("- {label}") });
            for block in &item.blocks {
                let written = self.block(block)?;
                if matches!(block, Block::Table(_) | Block::Heading { .. }) {
                    lines.extend(
                        opening
                            .take()
                            .filter(|_| !label.is_empty())
                            .map(|line| line.trim_end().to_owned()),
                    );
                    paragraphs.push(std::mem::take(&mut lines).join("\n"));
                    paragraphs.extend(written);
                    continue;
                }
                for paragraph in written {
                    let first = opening.take().unwrap_or_else(|| indent.clone());
                    let line = indented(&paragraph, &first, &indent);
                    self.spend(line.len() - paragraph.len())?;
                    lines.push(line);
                }
            }
        }
        paragraphs.push(lines.join("\n"));
        paragraphs.retain(|paragraph| !paragraph.is_empty());
        Ok(paragraphs)
    }

    /// For a cell or a footnote.
    fn one_line(&mut self, blocks: &[Block]) -> Result<String, Error> {
        let mut pieces = Vec::new();
        for block in blocks {
            match block {
                Block::Heading { content, .. } | Block::Paragraph(content) => {
                    pieces.push(self.inlines(content, Place::Cell)?);
                }
                Block::List(list) => {
                    for (at, item) in list.items.iter().enumerate() {
                        let text = self.one_line(&item.blocks)?;
                        let label = Some(label_of(list, at)).filter(|label| !label.is_empty());
                        pieces.extend((!text.is_empty()).then(|| label.unwrap_or_else(|| "• ".to_owned()) + &text));
                    }
                }
                Block::Table(table) => pieces.push(self.table_in_a_line(table)?),
                Block::BlockQuote(blocks) => pieces.push(self.one_line(blocks)?),
                Block::CodeBlock { text, .. } | Block::Math(text) => {
                    pieces.push(inline::code(&Vec::from_iter(text.split_whitespace()).join(" ")));
                }
                Block::Rule => {}
            }
        }
        pieces.retain(|piece| !piece.is_empty());
        Ok(pieces.join(inline::BREAK_IN_CELL))
    }
}

/// An item's number as it is printed, with a space after it. A bullet has none.
fn label_of(list: &List, at: usize) -> String {
    if !list.ordered() {
        return String::new();
    }
    let label = list.items.get(at).and_then(|item| item.marker_label.clone());
    let label = label.unwrap_or_else(|| list.marker.label(list.start.saturating_add(at as u64)));
    format!("{} ", inline::escape(label.trim(), Place::Cell))
}

fn indented(text: &str, first: &str, others: &str) -> String {
    format!("{first}{}", text.replace('\n', &format!("\n{others}")))
}
