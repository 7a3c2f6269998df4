//! The HTML inside Markdown. Converters write a table that way if its cells have paragraphs or lists.

use std::sync::LazyLock;

use pulldown_cmark::{Event, Parser};
use regex::{Captures, Regex};

use super::markdown::{self, pattern};
use super::page::{Block, Outline};

static INVISIBLE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?is)<script\b.*?</script>|<style\b.*?</style>|<svg\b.*?</svg>"));
/// Tags that only lay a page out.
static LAYOUT: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"</?[\w.]+(?:\s+(?:class|className|id|style|align|role|markdown)="[^"]*")*\s*/?>"#));
static TABLE: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?is)<table\b.*</table>"));
static TAG: LazyLock<Regex> = LazyLock::new(|| pattern(r"<(/?[a-zA-Z]\w*)[^<>]*>"));
static ENTITY: LazyLock<Regex> = LazyLock::new(|| pattern(r"&#?\w+;"));

pub(super) fn add(source: &str, outline: &mut Outline) {
    let visible = INVISIBLE.replace_all(source, "");
    let Some(table) = TABLE.find(&visible) else {
        return add_text(&visible, outline);
    };
    add_text(visible.get(..table.start()).unwrap_or_default(), outline);
    let mut rows = rows(table.as_str());
    if let Some(header) = rows.first() {
        let rule = "|---".repeat(header.matches(" |").count()) + "|";
        rows.insert(1, rule);
    }
    outline.add(markdown::table(&rows.join("\n")));
    add_text(visible.get(table.end()..).unwrap_or_default(), outline);
}

/// A tag with other attributes stays, because those may be a link, a label or a picture's description.
fn add_text(source: &str, outline: &mut Outline) {
    if !LAYOUT.replace_all(source, "").trim().is_empty() {
        outline.add(Block::prose(source));
    }
}

/// Each row as a line of a Markdown table.
fn rows(table: &str) -> Vec<String> {
    let one_line = table.replace(char::is_whitespace, " ").replace('|', "\\|");
    let plain = TAG.replace_all(&one_line, |tag: &Captures<'_>| {
        match tag[1].to_ascii_lowercase().as_str() {
            "tr" => "\n|",
            "/td" | "/th" => " |",
            "td" | "th" | "p" | "br" | "div" => " ",
            "li" => " • ",
            _ => "",
        }
    });
    let decoded = ENTITY.replace_all(&plain, |entity: &Captures<'_>| decode(&entity[0]));
    let lines = decoded.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.map(str::to_owned).collect()
}

fn decode(entity: &str) -> String {
    let text = Parser::new(entity).find_map(|event| match event {
        Event::Text(text) => Some(text.replace('\n', " ")),
        _ => None,
    });
    text.unwrap_or_default()
}
