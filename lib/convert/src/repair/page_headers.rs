//! Reads what a document repeats above and below each page, such as its number in a register or "withdrawn".

use roxmltree::Node;

use crate::package::Package;
use crate::report::Error;
use crate::xml::{self, Element as _};

pub(super) const HEADER: &str = "Page header";
pub(super) const FOOTER: &str = "Page footer";
/// "Page 3 of 9" has this many words beside its numbers, in most languages.
const WORDS_AROUND_A_NUMBER: usize = 2;

/// The text between two tabs, or between a tab and the end of a paragraph.
#[derive(Default)]
pub(super) struct Piece {
    pub(super) text: String,
    pub(super) has_page_number: bool,
}

/// Adds a line, unless an earlier page has the same.
pub(super) fn add(lines: &mut Vec<String>, label: &str, pieces: &[Piece]) {
    let mut shown = Vec::new();
    for piece in pieces {
        let words = piece
            .text
            .split_whitespace()
            .filter(|word| word.contains(char::is_alphanumeric));
        let count = words.count();
        let is_numbering = count <= WORDS_AROUND_A_NUMBER && !piece.text.contains(char::is_numeric);
        if count > 0 && !(piece.has_page_number && is_numbering) {
            shown.push(piece.text.trim());
        }
    }
    let line = format!("{label}: {}", shown.join(" · "));
    if !shown.is_empty() && !lines.contains(&line) {
        lines.push(line);
    }
}

/// The labels and parts of those that are printed. Word keeps a first page's header after that has been switched off.
pub(super) fn shown_in_word(package: &Package, main: &str) -> Result<Vec<(&'static str, String)>, Error> {
    let has_even = package.count(&package.related(main, "settings")?, &["evenAndOddHeaders"])? > 0;
    let relations = package.relations(main)?;
    let text = package.text(main)?;
    let tree = xml::parse(&text)?;
    let mut shown = Vec::new();
    for node in tree.descendants() {
        let label = match node.name() {
            "headerReference" => HEADER,
            "footerReference" => FOOTER,
            _ => continue,
        };
        let title_page = node.parent().and_then(|section| section.find(&["titlePg"]));
        let is_shown = match node.value("type") {
            "first" => title_page.is_some_and(|setting| setting.is_on()),
            "even" => has_even,
            _ => true,
        };
        if let Some(relation) = relations.iter().find(|relation| relation.id == node.relation())
            && is_shown
            && !shown.contains(&(label, relation.part.clone()))
        {
            shown.push((label, relation.part.clone()));
        }
    }
    Ok(shown)
}

pub(super) fn of_word(text: &str) -> Result<Vec<Piece>, Error> {
    let mut reader = WordReader::default();
    reader.read(xml::parse(text)?.root_element());
    reader.end_piece();
    Ok(reader.pieces)
}

#[derive(Default)]
struct WordReader {
    pieces: Vec<Piece>,
    piece: Piece,
    is_in_page_number: bool,
}

fn counts_pages(instruction: &str) -> bool {
    let name = instruction.split_whitespace().next().unwrap_or_default();
    ["PAGE", "NUMPAGES", "SECTIONPAGES"].contains(&name.to_ascii_uppercase().as_str())
}

impl WordReader {
    fn end_piece(&mut self) {
        self.pieces.push(std::mem::take(&mut self.piece));
    }

    fn read(&mut self, node: Node<'_, '_>) {
        match node.name() {
            "Fallback" | "moveFrom" | "del" => return,
            "fldSimple" if counts_pages(node.value("instr")) => {
                self.piece.has_page_number = true;
                return;
            }
            "instrText" if counts_pages(node.text().unwrap_or_default()) => {
                self.piece.has_page_number = true;
                self.is_in_page_number = true;
            }
            "fldChar" if node.value("fldCharType") == "end" => self.is_in_page_number = false,
            "t" if !self.is_in_page_number => self.piece.text += node.text().unwrap_or_default(),
            "p" | "tab" | "ptab" | "br" => self.end_piece(),
            // A watermark.
            "textpath" => {
                self.end_piece();
                self.piece.text += node.value("string");
                self.end_piece();
            }
            _ => {}
        }
        for child in node.children() {
            self.read(child);
        }
    }
}
