//! A file as a page: its properties, and its blocks under their headings.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::kind::Kind;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;

use super::front::Front;
use super::units::{Units, short_text_digest};
use super::{markdown, markup};
use crate::vault::note::Note;
use crate::vault::{FILE_BYTES_MAX, archive, document_path};

/// A longer paragraph under the heading "Status" is about something else than the page.
const STATUS_BYTES_MAX: usize = 80;

/// How a page's text is written. A converted file keeps its name, and has its converter's syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    Markdown,
    Mdx,
    /// The Markdown of a converter.
    Converted,
    ReStructuredText,
    AsciiDoc,
    Plain,
}

impl Syntax {
    /// `None` for a file that is no document.
    pub fn of(path: &str) -> Option<Self> {
        let (_, extension) = path.rsplit_once('.')?;
        Some(match extension.to_ascii_lowercase().as_str() {
            "md" | "markdown" => Self::Markdown,
            "docx" | "odt" | "html" | "htm" | "pptx" | "xlsx" | "csv" | "vtt" => Self::Converted,
            "mdx" => Self::Mdx,
            "rst" => Self::ReStructuredText,
            "adoc" | "asciidoc" => Self::AsciiDoc,
            "txt" | "text" | "pdf" => Self::Plain,
            _ => return None,
        })
    }
}

/// A paragraph, a list, a table or a piece of code.
#[derive(Clone, Debug, Default)]
pub(super) struct Block {
    pub(super) text: String,
    /// For a table or code, which is divided at its lines.
    pub(super) frame: Option<Frame>,
    /// No blank line parts it from the block before it.
    pub(super) is_attached: bool,
}

/// What every part of a divided block repeats: a table's header, or the fences of code.
#[derive(Clone, Debug, Default)]
pub(super) struct Frame {
    pub(super) before: String,
    pub(super) after: String,
}

impl Block {
    pub(super) fn prose(text: &str) -> Self {
        Self {
            text: text.trim().to_owned(),
            ..Self::default()
        }
    }

    pub(super) fn lines(before: &str, text: &str, after: &str) -> Self {
        let frame = Frame {
            before: before.trim_end().to_owned(),
            after: after.trim_end().to_owned(),
        };
        Self {
            text: text.trim_end().to_owned(),
            frame: Some(frame),
            is_attached: false,
        }
    }
}

/// The blocks between two headings.
#[derive(Clone, Debug, Default)]
pub(super) struct Part {
    /// The outermost first.
    pub(super) headings: Vec<String>,
    pub(super) blocks: Vec<Block>,
}

/// Collects what a reader finds, in order.
#[derive(Default)]
pub(super) struct Outline {
    parts: Vec<Part>,
    open: Vec<(usize, String)>,
    /// The last heading has nothing below it yet.
    is_bare: bool,
    pub(super) warnings: Vec<String>,
}

impl Outline {
    pub(super) fn heading(&mut self, level: usize, title: &str) {
        if self.open.last().is_some_and(|(outer, _)| *outer >= level) {
            self.keep_bare_heading();
        }
        self.open.retain(|(outer, _)| *outer < level);
        self.open.push((level, title.trim().to_owned()));
        self.is_bare = true;
        self.parts.push(Part {
            headings: self.open.iter().map(|(_, title)| title.clone()).collect(),
            blocks: Vec::new(),
        });
    }

    pub(super) fn add(&mut self, block: Block) {
        if block.text.trim().is_empty() {
            return;
        }
        if self.parts.is_empty() {
            self.parts.push(Part::default());
        }
        self.is_bare = false;
        if let Some(part) = self.parts.last_mut() {
            part.blocks.push(block);
        }
    }

    /// Adds a block for each run of lines that are not blank.
    pub(super) fn paragraphs(&mut self, text: &str) {
        let lines = Vec::from_iter(text.lines());
        for paragraph in lines.split(|line| line.trim().is_empty()) {
            self.add(Block::prose(&paragraph.join("\n")));
        }
    }

    /// The text of a PDF, with a form feed after each page. Spaces align the columns of its tables, so those keep their lines.
    fn printed_pages(&mut self, text: &str) {
        let pages = Vec::from_iter(text.trim_end().split('\u{c}'));
        for (at, page) in pages.iter().enumerate().filter(|(_, page)| !page.trim().is_empty()) {
            if pages.len() > 1 {
                self.heading(1, &format!("Page {}", at + 1));
            }
            let lines = Vec::from_iter(page.lines());
            for paragraph in lines.split(|line| line.trim().is_empty()) {
                let text = paragraph.join("\n");
                self.add(if text.contains("   ") {
                    Block::lines("", &text, "")
                } else {
                    Block::prose(&text)
                });
            }
        }
    }

    /// Nothing else would have the words of a heading with nothing below it.
    fn keep_bare_heading(&mut self) {
        if let Some((_, title)) = self.open.last().filter(|_| self.is_bare) {
            self.add(Block::prose(title));
        }
    }
}

/// A file, read.
#[derive(Clone, Debug)]
pub struct Page {
    /// As it was given, for its digest.
    pub file: String,
    /// The whole file, which a takeover divides as format 7 did.
    pub raw: String,
    /// As it is shown.
    pub path: String,
    pub(super) title: String,
    pub status: String,
    /// The addresses of its original and of its source's originals. Either may be empty.
    pub url: String,
    pub base_url: String,
    pub tags: Vec<String>,
    pub kind: Kind,
    pub scope: Scope,
    pub source_prompt: String,
    /// Its last change, if the file or Git gives one, and whether the file does.
    pub date: Option<Millis>,
    pub states_date: bool,
    pub valid_from: Option<Millis>,
    pub valid_to: Option<Millis>,
    pub(super) parts: Vec<Part>,
    /// The name and version of the program that converted the file. Empty if the importer has not said.
    pub reader: String,
    /// The short and long digests of its units before redaction, which are never stored.
    pub unmasked: Vec<(u64, u128)>,
    pub warnings: Vec<String>,
}

impl Page {
    /// `committed_at` is when Git last saw the file change. The error says why nothing of it can be stored.
    pub fn read(path: &str, text: &str, committed_at: Option<Millis>, now: Millis) -> Result<Self, String> {
        archive::check_path(path).map_err(|error| error.to_string())?;
        let syntax = Syntax::of(path).ok_or("its extension is that of no document")?;
        if text.len() > FILE_BYTES_MAX {
            return Err(format!("has more than {FILE_BYTES_MAX} bytes of text; split it"));
        }
        if text.contains('\0') {
            return Err("has a NUL character, so it is no text".to_owned());
        }
        let whole = without_colours(&with_line_feeds(text));
        let (front, body) = Front::split(path, &whole, syntax);
        let mut outline = Outline::default();
        if [".docx", ".odt"].iter().any(|end| path.to_lowercase().ends_with(end)) {
            outline.paragraphs(&front.title_block().join("\n\n"));
        }
        match syntax {
            Syntax::Markdown | Syntax::Mdx | Syntax::Converted => markdown::read(body, syntax, &mut outline),
            Syntax::ReStructuredText => markup::read_restructured(body, &mut outline),
            Syntax::AsciiDoc => markup::read_asciidoc(body, &mut outline),
            Syntax::Plain if is_converted(path) => outline.printed_pages(body),
            Syntax::Plain => outline.paragraphs(&body.replace('\u{c}', "\n\n")),
        }
        outline.keep_bare_heading();
        let Outline {
            mut parts,
            mut warnings,
            ..
        } = outline;
        parts.retain(|part| !part.blocks.is_empty());
        let status = front.status().or_else(|| status_in(&parts));
        add_names(&front, &mut parts);

        let fields = front.fields(now, &mut warnings)?;
        // A date in the future would make the page later than everything.
        let is_past = |date: &Millis| *date <= now.plus(Millis::DAY);
        let stated = front.last_change().filter(is_past);
        let date = stated.or(committed_at.filter(is_past)).or(fields.valid_from);
        Ok(Self {
            file: path.to_owned(),
            raw: text.to_owned(),
            path: path.to_owned(),
            title: front.title().to_owned(),
            status: status.unwrap_or_default(),
            url: front.url(&mut warnings),
            base_url: String::new(),
            tags: fields.tags,
            kind: fields.kind,
            scope: fields.scope,
            source_prompt: fields.source_prompt,
            date: date.filter(is_past),
            states_date: stated.is_some(),
            valid_from: fields.valid_from,
            valid_to: fields.valid_to,
            parts,
            reader: String::new(),
            unmasked: Vec::new(),
            warnings,
        })
    }

    /// As a section's row has it. It is `None` for a file that needs no conversion, which every importer reads alike.
    pub fn reader_digest(&self) -> Option<u64> {
        let digest = match self.reader.as_str() {
            "" => 0,
            reader => Fingerprint::of("reader", reader).0,
        };
        is_converted(&self.file).then_some(digest)
    }

    /// For each unit that masking has changed, the digests that it had before. `units` are this page's.
    ///
    /// The unchanged units are in the same order before and after, so the changed ones between the same two of those correspond. They do so
    /// one by one, unless a match has joined or divided sentences.
    pub fn unmasked_of(&self, units: &Units) -> BTreeMap<usize, Vec<(u64, u128)>> {
        let mut found = BTreeMap::new();
        let before = Vec::from_iter(self.unmasked.iter().map(|(short, _)| *short));
        let after = Vec::from_iter(units.all.iter().map(|unit| unit.short));
        if before.is_empty() || before == after {
            return found;
        }
        let earlier = gaps(&before, &after);
        for (gap, masked) in gaps(&after, &before) {
            let Some(originals) = earlier.get(&gap) else { continue };
            for (rank, unit) in masked.iter().enumerate() {
                let own = if originals.len() == masked.len() {
                    &originals[rank..=rank]
                } else {
                    originals
                };
                found.insert(*unit, Vec::from_iter(own.iter().map(|index| self.unmasked[*index])));
            }
        }
        found
    }

    /// Gives `mask` every text that may be stored.
    pub fn redact<E>(&mut self, mut mask: impl FnMut(&mut String) -> Result<(), E>) -> Result<(), E> {
        self.unmasked = Units::of(self)
            .all
            .iter()
            .map(|unit| (unit.short, unit.digest))
            .collect();
        let fields = [
            &mut self.path,
            &mut self.title,
            &mut self.status,
            &mut self.url,
            &mut self.base_url,
            &mut self.source_prompt,
        ];
        for text in fields.into_iter().chain(&mut self.tags) {
            mask(text)?;
        }
        for part in &mut self.parts {
            for heading in &mut part.headings {
                mask(heading)?;
            }
            let mut blocks = Vec::new();
            // Paragraphs go together, because a secret such as a PGP key has blank lines.
            for run in part.blocks.chunk_by_mut(|a, b| a.frame.is_none() && b.frame.is_none()) {
                let whole = Vec::from_iter(run.iter().map(|block| block.text.as_str())).join("\n\n");
                let mut masked = whole.clone();
                mask(&mut masked)?;
                if let Some(frame) = &mut run[0].frame {
                    mask(&mut frame.before)?;
                    mask(&mut frame.after)?;
                    run[0].text = masked;
                } else if masked != whole {
                    blocks.extend(masked.split("\n\n").map(Block::prose));
                    continue;
                }
                blocks.extend(run.iter_mut().map(std::mem::take));
            }
            part.blocks = blocks;
        }
        Ok(())
    }
}

/// The positions of the digests that `other` lacks, by the number of those before them that it has.
fn gaps(digests: &[u64], other: &[u64]) -> BTreeMap<usize, Vec<usize>> {
    let shared = BTreeSet::from_iter(other.iter().copied().map(short_text_digest));
    let mut gaps = BTreeMap::<_, Vec<_>>::new();
    let mut passed = 0;
    for (position, digest) in digests.iter().enumerate() {
        if shared.contains(&short_text_digest(*digest)) {
            passed += 1;
        } else {
            gaps.entry(passed).or_default().push(position);
        }
    }
    gaps
}

/// Whether a file's text is what a converter made of it.
pub fn is_converted(path: &str) -> bool {
    Syntax::of(path) == Some(Syntax::Converted) || path.to_ascii_lowercase().ends_with(".pdf")
}

/// Whether a file says that it is a draft, or is in Jekyll's folder for those.
pub fn is_draft(path: &str, text: &str) -> bool {
    let whole = with_line_feeds(text);
    let is_marked = Syntax::of(path).is_some_and(|syntax| Front::split(path, &whole, syntax).0.is_draft());
    is_marked || path.split('/').any(|folder| folder == "_drafts")
}

/// Whether a converter has found any text beside a file's properties.
pub fn has_words(text: &str) -> bool {
    Front::split("", text, Syntax::Markdown)
        .1
        .contains(char::is_alphanumeric)
}

/// Whether an import without a source's name takes a file for a page. An exported note and a file of rules stay what they are.
pub fn is_page(path: &str, text: &str) -> bool {
    earlier_note(path, text).is_some()
}

/// The file as format 7 reads it, if that takes it for a document.
pub(super) fn earlier_note(path: &str, text: &str) -> Option<Note> {
    let packed = document_path(path).unwrap_or_else(|| path.to_owned());
    Note::read_document(&packed, text).ok().filter(|note| note.is_document)
}

fn with_line_feeds(text: &str) -> String {
    let text = text.trim_start_matches('\u{feff}');
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// Output that was pasted from a terminal has its colour codes.
pub fn without_colours(text: &str) -> String {
    let mut pieces = text.split("\u{1b}[");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let after_numbers = piece.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        match after_numbers.strip_prefix(['m', 'K']) {
            Some(rest) => plain.push_str(rest),
            None => plain.extend(["\u{1b}[", piece]),
        }
    }
    plain
}

/// A decision record has its status under a heading, or in a line near its start.
fn status_in(parts: &[Part]) -> Option<String> {
    let is_name = |name: &str| {
        name.trim_matches(['*', '_', '-', ':', ' '])
            .eq_ignore_ascii_case("status")
    };
    let mut found = None;
    for part in parts.iter().take(2) {
        let prose = part.blocks.iter().take(3).filter(|block| block.frame.is_none());
        let mut lines = prose.flat_map(|block| block.text.lines());
        if part.headings.last().is_some_and(|title| is_name(title)) {
            let all = Vec::from_iter(lines.filter(|line| !is_name(line)));
            found = Some(all.join(" "));
        } else if let Some((_, value)) = lines.find_map(|line| line.split_once(':').filter(|(name, _)| is_name(name))) {
            found = Some(value.to_owned());
        }
    }
    let status = markdown::words(found?.trim_matches(['*', '_', ' ']));
    (!status.is_empty() && status.len() <= STATUS_BYTES_MAX).then_some(status)
}

/// Keeps a page's other names searchable, and its title if nothing else would have that.
fn add_names(front: &Front, parts: &mut Vec<Part>) {
    let aliases = front.aliases();
    let text = if !aliases.is_empty() {
        format!("aliases: {}", aliases.join(", "))
    } else if parts.is_empty() && !front.title().is_empty() {
        front.title().to_owned()
    } else {
        return;
    };
    match parts.first_mut() {
        Some(first) => first.blocks.insert(0, Block::prose(&text)),
        None => parts.push(Part {
            headings: Vec::new(),
            blocks: vec![Block::prose(&text)],
        }),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn colour_codes_are_no_text() {
        assert_eq!(super::without_colours("\u{1b}[1;32mok\u{1b}[0m a[0m]"), "ok a[0m]");
    }
}
