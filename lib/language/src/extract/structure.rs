//! Blanks the parts of a message that are not its speaker's prose. Line breaks replace them, so byte offsets stay valid.

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag};

/// Elements in which clients wrap what the user typed.
const USER_ELEMENTS: [&str; 4] = ["user_query", "user_message", "task", "feedback"];
/// Opening tags without a closing one after which the search stops; each costs a scan of the message.
const UNCLOSED_MAX: usize = 32;

/// Blanks fenced code, headings and table rows.
pub(crate) fn mask_markdown(text: &str) -> String {
    let events = Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter();
    let ranges = events.filter_map(|(event, range)| {
        let source = text.get(range.clone()).unwrap_or_default();
        let masked = match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(_))) => true,
            // People indent prose too, and write it directly under a table or a tag, or above a rule.
            Event::Start(Tag::CodeBlock(CodeBlockKind::Indented) | Tag::HtmlBlock) => source.contains("```"),
            Event::Start(Tag::TableHead | Tag::TableRow) => source.contains('|'),
            Event::Start(Tag::Heading { .. }) => source.starts_with('#'),
            _ => false,
        };
        masked.then_some(range)
    });
    blank(text, ranges)
}

/// Blanks the elements that clients insert, such as reminders, thinking and command output: any closed element that
/// begins a line or a sentence. Markdown does not delimit them, because its HTML blocks end at a blank line.
pub(crate) fn mask_scaffolding(text: &str) -> String {
    let mut ranges = Vec::new();
    let (mut done, mut unclosed) = (0, 0);
    for (start, _) in text.match_indices('<') {
        if start < done || unclosed >= UNCLOSED_MAX {
            continue;
        }
        let (before, rest) = text.split_at(start);
        let before = before.trim_end_matches([' ', '\t', '\u{feff}']);
        if !(before.is_empty() || before.ends_with(['\n', '>', '.', '!', '?'])) {
            continue;
        }
        let Some(name) = element_name(rest) else { continue };
        let closing = format!("</{name}>");
        let Some((open, close)) = rest.find('>').zip(rest.find(&closing)) else {
            unclosed += 1;
            continue;
        };
        done = start + close + closing.len();
        if USER_ELEMENTS.contains(&name) {
            ranges.extend([start..start + open + 1, start + close..done]);
        } else {
            ranges.push(start..done);
        }
    }
    blank(text, ranges.into_iter())
}

/// The name of the opening tag that `text` begins with.
fn element_name(text: &str) -> Option<&str> {
    let text = text.strip_prefix('<')?;
    let end = text.find(|c: char| !(c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | ':')))?;
    let (name, after) = text.split_at(end);
    (name.starts_with(char::is_alphabetic) && after.starts_with(['>', ' ', '\n'])).then_some(name)
}

pub(crate) fn blank(text: &str, ranges: impl Iterator<Item = Range<usize>>) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for range in ranges {
        if let Some(part) = bytes.get_mut(range) {
            part.fill(b'\n');
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_prose_remains_and_offsets_hold() {
        for (text, expected) in [
            ("<note-1 a=\"é\">One.\n\nTwo.</note-1>\nKept.", "Kept."),
            ("Kept. <thinking>No.</thinking><a_b>No.</a_b> Too.", "Kept. Too."),
            ("<user_query>Kept.</user_query>", "Kept."),
            ("Use <b>this</b> if a < b", "Use <b>this</b> if a < b"),
            ("<open> stays", "<open> stays"),
            ("# Title\r\n````\r\n```\r\ncode\r\n````\r\nKept.", "Kept."),
            ("Kept.\n---", "Kept. ---"),
        ] {
            let masked = mask_markdown(&mask_scaffolding(text));
            assert_eq!(masked.len(), text.len(), "{text}");
            assert_eq!(masked.split_whitespace().collect::<Vec<_>>().join(" "), expected);
        }
    }
}
