//! The HTML inside Markdown. People and converters write a table that way if its cells are merged, or have paragraphs or lists.

use std::sync::LazyLock;

use pulldown_cmark::{Event, Parser};
use regex::{Captures, Regex};

use super::markdown::{self, pattern};
use super::page::{Block, Outline};

static HIDING_TAG: LazyLock<Regex> = LazyLock::new(|| {
    let attribute = r#"\s+[\w:-]+(?:\s*=\s*(?:"[^"]*"|'[^']*'|[^\s"'>]+))?"#;
    let style = r#"style\s*=\s*["'](?:[^"'>]*[;\s])?(?:display\s*:\s*none|visibility\s*:\s*hidden)"#;
    pattern(&format!(
        r"(?i)<([a-z][\w-]*)(?:{attribute})*?\s+(?:hidden[\s=>]|{style})"
    ))
});
static ANY_TAG: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?i)<(/?)([a-z][\w-]*)[^>]*?(/?)>"));
const VOID_ELEMENTS: [&str; 6] = ["br", "hr", "img", "input", "link", "meta"];

/// Leaves out the elements that their own attributes hide. One that is never closed hides the rest, as in a browser.
pub(super) fn without_hidden(text: &str, warnings: &mut Vec<String>) -> String {
    if !HIDING_TAG.is_match(text) {
        return text.to_owned();
    }
    let mut html = Vec::new();
    for (event, range) in Parser::new(text).into_offset_iter() {
        if matches!(event, Event::Html(_) | Event::InlineHtml(_)) {
            html.push(range);
        }
    }
    let mut kept = String::new();
    let mut done = 0;
    for found in HIDING_TAG.captures_iter(text) {
        let start = found.get_match().start();
        let next_html = html.get(html.partition_point(|range| range.end <= start));
        if start < done || !next_html.is_some_and(|range| range.contains(&start)) {
            continue;
        }
        kept.push_str(text.get(done..start).unwrap_or_default());
        let Some(length) = element_length(text.get(start..).unwrap_or_default(), &found[1]) else {
            warnings.push("a hidden element is never closed, so the rest of the page was left out".to_owned());
            return kept;
        };
        done = start + length;
    }
    kept + text.get(done..).unwrap_or_default()
}

fn element_length(text: &str, name: &str) -> Option<usize> {
    let is_void = VOID_ELEMENTS.iter().any(|void| void.eq_ignore_ascii_case(name));
    let mut depth = 0_usize;
    for tag in ANY_TAG
        .captures_iter(text)
        .filter(|tag| tag[2].eq_ignore_ascii_case(name))
    {
        if !tag[1].is_empty() {
            depth = depth.saturating_sub(1);
        } else if tag[3].is_empty() && !is_void {
            depth += 1;
        }
        if depth == 0 {
            return Some(tag.get_match().end());
        }
    }
    None
}

static INVISIBLE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?is)<script\b.*?</script>|<style\b.*?</style>|<svg\b.*?</svg>"));
/// Tags that only lay a page out.
static LAYOUT: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"</?[\w.]+(?:\s+(?:class|className|id|style|align|role|markdown)="[^"]*")*\s*/?>"#));
static TABLE: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?is)<table\b.*</table>"));
static TAG: LazyLock<Regex> = LazyLock::new(|| pattern(r"<(/?[a-zA-Z]\w*)[^<>]*>"));
static SPAN: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(?i)\b(row|col)span\s*=\s*["']?(\d+)"#));
static ENTITY: LazyLock<Regex> = LazyLock::new(|| pattern(r"&#?\w+;"));

/// What merged cells may add to a table. Beyond it, a small page could make a huge one.
const REPEATED_BYTES_MAX: usize = 256 << 10;

pub(super) fn add(source: &str, outline: &mut Outline) {
    let visible = INVISIBLE.replace_all(source, "");
    let Some(table) = TABLE.find(&visible) else {
        return add_text(&visible, outline);
    };
    add_text(visible.get(..table.start()).unwrap_or_default(), outline);
    let mut reader = Reader::default();
    let one_line = table.as_str().replace(char::is_whitespace, " ");
    let mut done = 0;
    for tag in TAG.captures_iter(&one_line) {
        let whole = tag.get_match();
        reader.text += one_line.get(done..whole.start()).unwrap_or_default();
        done = whole.end();
        reader.tag(&tag[1].to_ascii_lowercase(), whole.as_str(), outline);
    }
    reader.end_table(outline);
    add_text(visible.get(table.end()..).unwrap_or_default(), outline);
}

/// A tag with other attributes stays, because those may be a link, a label or a picture's description.
fn add_text(source: &str, outline: &mut Outline) {
    if !LAYOUT.replace_all(source, "").trim().is_empty() {
        outline.add(Block::prose(source));
    }
}

#[derive(Default)]
struct Reader {
    rows: Vec<Vec<Option<String>>>,
    /// The rows that have begun. Later ones have only what reaches down into them.
    begun: usize,
    /// Since the last cell began or ended.
    text: String,
    /// The rows and columns that the open cell spans.
    cell: Option<(usize, usize)>,
    open_tables: usize,
    /// The open elements that strike text out, and those of their names inside them.
    struck: Vec<String>,
    repeated_bytes: usize,
}

impl Reader {
    fn tag(&mut self, name: &str, whole: &str, outline: &mut Outline) {
        let is_inner = self.open_tables > 1;
        match name {
            "table" => self.open_tables += 1,
            "/table" if is_inner => self.open_tables -= 1,
            "/table" => self.end_table(outline),
            "tr" | "td" | "th" | "/td" | "/th" if is_inner => self.text.push(' '),
            "tr" | "/td" | "/th" | "td" | "th" => {
                self.end_cell(outline);
                self.begun += usize::from(name == "tr");
                if matches!(name, "td" | "th") {
                    self.cell = Some((span(whole, "row"), span(whole, "col")));
                }
            }
            "p" | "br" | "div" => self.text.push(' '),
            "li" => self.text += " • ",
            _ => {}
        }
        let strikes = matches!(name, "s" | "del" | "strike") || whole.contains("line-through");
        let last = self.struck.last().map(String::as_str);
        if strikes || last == Some(name) {
            self.text += if self.struck.is_empty() { "~~" } else { "" };
            self.struck.push(name.to_owned());
        } else if last.is_some() && last == name.strip_prefix('/') {
            self.struck.pop();
            self.text += if self.struck.is_empty() { "~~" } else { "" };
        }
    }

    /// Each place of a merged cell gets its text, because a long table is divided between its rows.
    fn end_cell(&mut self, outline: &mut Outline) {
        let mut written = std::mem::take(&mut self.text).replace('|', "\\|");
        if !std::mem::take(&mut self.struck).is_empty() {
            written += "~~";
        }
        let decoded = ENTITY.replace_all(&written, |entity: &Captures<'_>| decode(&entity[0]));
        let text = decoded.trim_matches(' ').replace("~~~~", "");
        // A caption, or text between two tables.
        let Some((mut height, mut width)) = self.cell.take() else {
            return outline.add(Block::prose(&text));
        };
        let first = self.begun.saturating_sub(1);
        self.begun = first + 1;
        let own = self.rows.get(first).map_or(&[][..], Vec::as_slice);
        let column = own.iter().take_while(|place| place.is_some()).count();
        let more = (height * width - 1) * (text.len() + 3) + (height - 1) * column;
        if self.repeated_bytes + more > REPEATED_BYTES_MAX {
            let warning = "a table has too many merged cells, so some values may be in other columns".to_owned();
            outline
                .warnings
                .extend((!outline.warnings.contains(&warning)).then_some(warning));
            (height, width) = (1, 1);
        } else {
            self.repeated_bytes += more;
        }
        self.rows.resize(self.rows.len().max(first + height), Vec::new());
        for row in &mut self.rows[first..first + height] {
            row.resize(row.len().max(column + width), None);
            row[column..column + width].fill(Some(text.clone()));
        }
    }

    fn end_table(&mut self, outline: &mut Outline) {
        self.end_cell(outline);
        self.open_tables = 0;
        let mut rows = std::mem::take(&mut self.rows);
        rows.truncate(std::mem::take(&mut self.begun));
        let mut lines = Vec::new();
        for row in rows.iter().filter(|row| !row.is_empty()) {
            let cells = row
                .iter()
                .map(|cell| format!(" {} |", cell.as_deref().unwrap_or_default()));
            lines.push(format!("|{}", String::from_iter(cells)));
            if lines.len() == 1 {
                lines.push("|---".repeat(row.len()) + "|");
            }
        }
        outline.add(markdown::table(&lines.join("\n")));
    }
}

fn span(tag: &str, kind: &str) -> usize {
    let found = SPAN.captures_iter(tag).find(|span| span[1].eq_ignore_ascii_case(kind));
    found.and_then(|span| span[2].parse().ok()).unwrap_or(1).clamp(1, 1_000)
}

/// How much of `rest` belongs to a table that `block` leaves open. A blank line ends HTML in Markdown, but not the table.
pub(super) fn rest_of_table(block: &str, rest: &str) -> usize {
    let depth_change = |tag: &Captures<'_>| match tag[1].to_ascii_lowercase().as_str() {
        "table" => 1,
        "/table" => -1,
        _ => 0,
    };
    let mut depth: i32 = TAG.captures_iter(block).map(|tag| depth_change(&tag)).sum();
    if depth <= 0 {
        return 0;
    }
    // Code and headings inside a table would be lost in one line, so such a table stays as it is written.
    let limit = rest.floor_char_boundary(REPEATED_BYTES_MAX);
    for tag in TAG.captures_iter(rest.get(..limit).unwrap_or_default()) {
        depth += depth_change(&tag);
        if depth == 0 {
            let inside = rest.get(..tag.get_match().end()).unwrap_or_default();
            return if inside.contains("```") || inside.contains("\n#") {
                0
            } else {
                inside.len()
            };
        }
    }
    0
}

fn decode(entity: &str) -> String {
    let text = Parser::new(entity).find_map(|event| match event {
        Event::Text(text) => Some(text.replace('\n', " ")),
        _ => None,
    });
    text.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::without_hidden;

    #[test]
    fn a_hidden_element_that_is_never_closed_takes_the_rest_with_a_warning() {
        let mut warnings = Vec::new();
        assert_eq!(
            without_hidden("Tea <b hidden>x</b>is free.", &mut warnings),
            "Tea is free."
        );
        assert!(warnings.is_empty());
        assert_eq!(without_hidden("Tea <b hidden>x\n\nRest", &mut warnings), "Tea ");
        assert_eq!(warnings.len(), 1);
    }
}
