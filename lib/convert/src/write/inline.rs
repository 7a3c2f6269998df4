//! Writes the text of a paragraph. A file's own characters stay text, wherever Markdown would take them for markup.

use anydoc::model::{Inline, LinkTarget, Style};

use super::Writer;
use crate::report::Error;

/// Between the lines of a cell. With only a space, 120 above 150 would read as one number.
pub(super) const BREAK_IN_CELL: &str = "<br>";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Paragraph,
    Heading,
    Cell,
}

impl Writer<'_> {
    pub(super) fn inlines(&mut self, inlines: &[Inline], place: Place) -> Result<String, Error> {
        let text = self.spans(inlines, place);
        self.spend(text.len())?;
        let mut lines = Vec::new();
        for line in text.lines() {
            let line = Vec::from_iter(line.split_whitespace()).join(" ");
            match place {
                _ if line.is_empty() => {}
                Place::Paragraph if opens_block(&line) => lines.push(format!("\\{line}")),
                // As a list's markers, the sign of "- 5 degrees" and the year of "2027. A change" would be lost.
                Place::Paragraph if line.starts_with("- ") || line.starts_with("+ ") => lines.push(format!("\\{line}")),
                Place::Paragraph if starts_with_year(&line) => lines.push(line.replacen(". ", "\\. ", 1)),
                _ => lines.push(line),
            }
        }
        Ok(lines.join(match place {
            Place::Paragraph => "\n",
            Place::Heading => " ",
            Place::Cell => BREAK_IN_CELL,
        }))
    }

    fn spans(&mut self, inlines: &[Inline], place: Place) -> String {
        let mut written = String::new();
        // Word divides text of one style at random, so runs wait here until the style changes.
        let mut run = String::new();
        let mut run_style = Style::PLAIN;
        for inline in inlines {
            if let Inline::Text { text, style } = inline {
                let style = Style {
                    bold: style.bold && self.marks_bold,
                    ..*style
                };
                if style != run_style && !text.trim().is_empty() {
                    written += &styled(&std::mem::take(&mut run), run_style, place);
                    run_style = style;
                }
                run += &text.replace(['\n', '\r'], " ");
            } else if !matches!(inline, Inline::Anchor(_)) {
                written += &styled(&std::mem::take(&mut run), run_style, place);
                written += &self.other(inline, place);
            }
        }
        written + &styled(&run, run_style, place)
    }

    fn other(&mut self, inline: &Inline, place: Place) -> String {
        match inline {
            Inline::Link { content, target } => link(&self.spans(content, place), target),
            Inline::Image { alt, .. } => {
                self.pictures += 1;
                match alt.trim() {
                    "" => String::new(),
                    description => format!(
                        " (picture: {}) ",
                        escape(&description.replace(['\n', '\r'], " "), place)
                    ),
                }
            }
            Inline::NoteRef(id) => self
                .note_number(id)
                .map(|number| format!("[^{number}]"))
                .unwrap_or_default(),
            Inline::LineBreak => "\n".to_owned(),
            Inline::Math(formula) => format!("${}$", formula.replace('\n', " ")),
            Inline::Checkbox(true) => "☒ ".to_owned(),
            Inline::Checkbox(false) => "☐ ".to_owned(),
            Inline::Text { .. } | Inline::Anchor(_) => String::new(),
        }
    }

    fn note_number(&mut self, id: &str) -> Option<usize> {
        if let Some(blocks) = self.notes.remove(id) {
            let number = self.numbers.len() + 1;
            self.numbers.insert(id.to_owned(), number);
            self.waiting.push((number, blocks));
        }
        self.numbers.get(id).copied()
    }
}

/// Whether Markdown would take the line for a heading, a quotation, an underline, a fence or a link's definition.
fn opens_block(line: &str) -> bool {
    let is_underline = line.chars().all(|c| c == '-' || c == '=' || c == '+');
    let is_definition = line.starts_with('[') && line.contains("]:") && !line.contains("](");
    line.starts_with(['#', '>', '|']) || is_underline || is_definition
}

fn link(text: &str, target: &LinkTarget) -> String {
    let (LinkTarget::External(address) | LinkTarget::Relative(address)) = target else {
        return text.to_owned();
    };
    let scheme = address.split_once(':').map(|(scheme, _)| scheme.to_ascii_lowercase());
    let is_script = matches!(scheme.as_deref(), Some("javascript" | "data" | "vbscript"));
    let words = text.trim();
    let is_repeated = address.trim_start_matches("mailto:").trim_end_matches('/') == words.trim_end_matches('/');
    if is_script || is_repeated || words.is_empty() || address.is_empty() {
        return text.to_owned();
    }
    let mut encoded = String::new();
    for character in address.chars() {
        if character.is_ascii_control() || " ()<>|{}".contains(character) {
            encoded += &format!("%{:02X}", u32::from(character));
        } else {
            encoded.push(character);
        }
    }
    around(text, &format!("[{}]({encoded})", words.replace('\n', " ")))
}

/// Gives `inner` the white space that `text` has at its ends.
fn around(text: &str, inner: &str) -> String {
    let before = if text.starts_with(char::is_whitespace) { " " } else { "" };
    let after = if text.ends_with(char::is_whitespace) { " " } else { "" };
    [before, inner, after].concat()
}

fn styled(text: &str, style: Style, place: Place) -> String {
    let words = text.trim();
    if words.is_empty() {
        return text.to_owned();
    }
    let mut inner = if style.code { code(words) } else { escape(words, place) };
    let is_emphatic = place != Place::Heading && words.contains(char::is_alphanumeric);
    for (is_on, mark) in [
        (style.italic && is_emphatic, "*"),
        (style.bold && is_emphatic, "**"),
        (style.strike, "~~"),
    ] {
        if is_on {
            inner = [mark, &inner, mark].concat();
        }
    }
    around(text, &inner)
}

fn starts_with_year(line: &str) -> bool {
    line.split_once(". ")
        .is_some_and(|(number, _)| number.len() >= 4 && number.parse::<u32>().is_ok())
}

pub(super) fn code(text: &str) -> String {
    if text.is_empty() || text.contains('`') {
        return escape(text, Place::Cell);
    }
    format!("`{text}`")
}

/// The server stores what is written, so only what would be misread gets a backslash.
pub(super) fn escape(text: &str, place: Place) -> String {
    let mut escaped = String::new();
    let mut previous = ' ';
    let last_underscore = text.rfind('_').unwrap_or_default();
    let mut opens_emphasis = false;
    let mut characters = text.char_indices().peekable();
    while let Some((at, character)) = characters.next() {
        let next = characters.peek().map_or(' ', |(_, next)| *next);
        // Markdown takes `__init__` for bold, but neither `snake_case` nor a form's blank.
        if character == '_' && previous != '_' {
            let rest = text[at..].trim_start_matches('_');
            let may_close = last_underscore > text.len() - rest.len();
            opens_emphasis = may_close && !previous.is_alphanumeric() && rest.starts_with(char::is_alphanumeric);
        }
        let is_markup = match character {
            '*' | '`' => true,
            '\\' => next.is_ascii_punctuation() || next == ' ',
            '<' => next.is_ascii_alphabetic() || matches!(next, '/' | '?'),
            '~' => next == '~' || previous == '~',
            // The server leaves out what follows the start of a comment, even after a backslash.
            '!' => previous == '<',
            '%' => previous == '{',
            '(' => previous == ']',
            '_' if opens_emphasis => true,
            '_' => place == Place::Heading && !(previous.is_alphanumeric() && next.is_alphanumeric()),
            '#' => place == Place::Heading && previous == ' ' && matches!(next, ' ' | '#'),
            _ => false,
        };
        if is_markup {
            escaped.push('\\');
        }
        escaped.push(character);
        previous = character;
    }
    escaped
}
