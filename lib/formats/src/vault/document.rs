//! Divides a document as format 7 does: Markdown at its headings, and plain text at its paragraphs. A takeover must find the
//! same sections, so this stays as it is.

use std::collections::BTreeMap;
use std::ops::Range;

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};

use super::body::one_line;
use super::leftovers;
use super::note::Note;
use super::parts::cut;

pub(super) const TEXT_BYTES_MAX: usize = 1_000;
pub(super) const LABEL_BYTES_MAX: usize = 240;
/// The longest section: its label, a line break and its text.
pub const SECTION_BYTES_MAX: usize = LABEL_BYTES_MAX + 1 + TEXT_BYTES_MAX;
/// Where a long section is divided, best first: a paragraph, a list item, a table's row, a sentence, a line, a word.
const GAPS: [&str; 9] = ["\n\n", "\n- ", "\n* ", "\n|", ".\n", ". ", "。", "\n", " "];
const MARKDOWN: [&str; 2] = ["markdown", "mdx"];
const PLAIN_TEXT: [&str; 4] = ["txt", "text", "rst", "adoc"];

/// An archive of notes has only `.md` files, so a document with another extension is packed under this path.
pub fn document_path(path: &str) -> Option<String> {
    (has_extension(path, &MARKDOWN) || has_extension(path, &PLAIN_TEXT)).then(|| format!("{path}.md"))
}

fn has_extension(path: &str, known: &[&str]) -> bool {
    path.rsplit_once('.')
        .is_some_and(|(_, extension)| known.iter().any(|one| one.eq_ignore_ascii_case(extension)))
}

/// The reverse of [`document_path`].
pub(crate) fn original_path(packed: &str) -> &str {
    packed
        .strip_suffix(".md")
        .filter(|path| document_path(path).is_some())
        .unwrap_or(packed)
}

pub(super) fn is_plain_text(packed: &str) -> bool {
    has_extension(original_path(packed), &PLAIN_TEXT)
}

pub struct Section {
    /// Its file and its headings.
    pub label: String,
    /// Counts the sections with that label, so that an edit under another heading leaves it alone.
    pub number: u32,
    /// It starts with the label, so that equal words in two places stay two memories.
    pub content: String,
}

struct Heading {
    level: HeadingLevel,
    title: String,
    range: Range<usize>,
}

#[derive(Default)]
struct Sections {
    all: Vec<Section>,
    counts: BTreeMap<String, u32>,
}

impl Sections {
    fn add(&mut self, mut titles: Vec<&str>, text: &str) {
        titles.retain(|title| !title.is_empty());
        titles.dedup();
        let whole = one_line(&titles.join(" › "));
        let label = whole.split_at(whole.floor_char_boundary(LABEL_BYTES_MAX)).0.trim_end();
        // A heading that the label has no room for stays in the text.
        let text = match titles.last() {
            Some(last) if whole.len() > LABEL_BYTES_MAX && !text.trim().is_empty() => format!("{last}\n{text}"),
            _ => text.to_owned(),
        };
        for part in cut(text.trim(), TEXT_BYTES_MAX, &GAPS) {
            let count = self.counts.entry(label.to_owned()).or_default();
            *count += 1;
            self.all.push(Section {
                label: label.to_owned(),
                number: *count,
                content: format!("{label}\n{part}"),
            });
        }
    }
}

pub(super) fn sections(note: &Note) -> Vec<Section> {
    let text = note.body.content.as_deref().unwrap_or_default();
    let headings = if is_plain_text(&note.path) {
        Vec::new()
    } else {
        headings(text)
    };
    let start_of = |number: usize| headings.get(number).map_or(text.len(), |heading| heading.range.start);
    let file = [original_path(&note.path), note.text("title").unwrap_or_default().trim()];
    let mut sections = Sections::default();

    let mut preface = text.get(..start_of(0)).unwrap_or_default().trim().to_owned();
    if let Some(properties) = leftovers::properties(note).filter(|all| *all != format!("title: {}", file[1])) {
        preface = format!("{preface}\n\n{properties}");
    }
    sections.add(file.to_vec(), &preface);

    let mut open: Vec<&Heading> = Vec::new();
    for (number, heading) in headings.iter().enumerate() {
        open.retain(|outer| outer.level < heading.level);
        open.push(heading);
        let mut body = text.get(heading.range.end..start_of(number + 1)).unwrap_or_default();
        // Nothing else would have the words of a heading with nothing below it.
        if body.trim().is_empty() && headings.get(number + 1).is_none_or(|next| next.level <= heading.level) {
            body = &heading.title;
        }
        let titles = open.iter().map(|heading| heading.title.trim());
        sections.add(file.into_iter().chain(titles).collect(), body);
    }
    sections.all
}

/// Those outside of quotations, lists and code.
fn headings(text: &str) -> Vec<Heading> {
    let mut all = Vec::new();
    let mut current: Option<Heading> = None;
    let mut depth = 0_usize;
    for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
        match (event, &mut current) {
            (Event::Start(Tag::Heading { level, .. }), _) if depth == 0 => {
                current = Some(Heading {
                    level,
                    title: String::new(),
                    range,
                })
            }
            (Event::End(TagEnd::Heading(_)), _) => all.extend(current.take()),
            (Event::Start(Tag::BlockQuote(_) | Tag::List(_)), _) => depth += 1,
            (Event::End(TagEnd::BlockQuote(_) | TagEnd::List(_)), _) => depth = depth.saturating_sub(1),
            // The title has only a link's words, so the heading stays in the text for its address.
            (Event::Start(Tag::Link { .. }), Some(heading)) => heading.range.end = heading.range.start,
            (Event::Text(words) | Event::Code(words), Some(heading)) => heading.title.push_str(&words),
            (Event::SoftBreak | Event::HardBreak, Some(heading)) => heading.title.push(' '),
            _ => {}
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contents(path: &str, text: &str) -> Vec<String> {
        let note = Note::read_document(path, text).unwrap();
        sections(&note).into_iter().map(|section| section.content).collect()
    }

    #[test]
    fn markdown_is_divided_at_its_headings_however_it_was_saved() {
        let text = "---\ntitle: Leave\n---\nAsk first.\n\n## Content\n### Days\n```\n# no heading\n```\n\nContent\n---\n> # quoted\n## Empty\n";
        let expected = [
            "hr/a.md › Leave\nAsk first.",
            "hr/a.md › Leave › Content › Days\n```\n# no heading\n```",
            "hr/a.md › Leave › Content\n> # quoted",
            "hr/a.md › Leave › Empty\nEmpty",
        ];
        for saved in [
            text.to_owned(),
            format!("\u{feff}{}", text.replace('\n', "\r\n")),
            text.replace('\n', "\r"),
        ] {
            assert_eq!(contents("hr/a.md", &saved), expected);
        }
    }

    #[test]
    fn plain_text_is_divided_at_paragraphs_and_loses_nothing() {
        let paragraphs = ["# tide ".repeat(100), "潮".repeat(900), "---\nebb".to_owned()];
        let all = contents("a.txt.md", &paragraphs.join("\n\n"));
        let texts = Vec::from_iter(all.iter().map(|one| one.strip_prefix("a.txt\n").unwrap()));
        assert_eq!(texts[0], paragraphs[0].trim());
        assert!(all.iter().all(|one| one.len() <= SECTION_BYTES_MAX));
        let bare = |text: String| text.replace(char::is_whitespace, "");
        assert_eq!(bare(texts.concat()), bare(paragraphs.concat()));
    }
}
