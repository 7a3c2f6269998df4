//! Reads Markdown and MDX into headings and blocks, without what no reader of the rendered page sees.

use std::ops::Range;
use std::sync::LazyLock;

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};
use regex::Regex;
use waggle_domain::graph::section::sentences;

use super::html;
use super::page::{Block, Outline, Syntax};

/// The comments of HTML, MDX, Hugo, Obsidian and Liquid.
const COMMENTS: [(&str, &str); 6] = [
    ("<!--", "-->"),
    ("{/*", "*/}"),
    ("{{/*", "*/}}"),
    ("%%", "%%"),
    ("{% comment %}", "{% endcomment %}"),
    ("{%- comment -%}", "{%- endcomment -%}"),
];

pub(super) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

/// A picture's bytes, with the definition or the image around them.
static EMBEDDED: LazyLock<Regex> = LazyLock::new(|| {
    let data = r"data:[\w/+.-]*(?:;[\w=-]+)*;base64,[A-Za-z0-9+/=]*";
    pattern(&format!(
        r"(?m)^ {{0,3}}\[[^\]\n]+\]: *<?{data}>?.*$|!\[([^\]\n]*)\]\(<?{data}>?[^)\n]*\)|{data}"
    ))
});
/// A definition of a link to nowhere, which is how Markdown itself has comments.
static HIDDEN_DEFINITION: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(?m)^ {0,3}\[(?://|comment)\]:.*$|^ {0,3}\[[^\]\n]*\]: *(?:#|<>)(?: +["(].*)?$"#));
/// A picture inside a converted file, which no address leads to. Its description stays.
static PICTURE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"!\[([^\]\n]*)\]\([^)\n]*\)|<img\b(?:[^>]*?\balt="([^"]*)")?[^>]*>"#));
static IMPORT: LazyLock<Regex> = LazyLock::new(|| pattern(r#"^import (?:[\w{}*,\s]+ from )?['"]"#));
static EXPORT: LazyLock<Regex> = LazyLock::new(|| pattern(r"^export (?:const|default|function|let|\{)"));
static PADDING: LazyLock<Regex> = LazyLock::new(|| pattern(r"( ) +|(---)-+"));

/// What is not prose.
enum Special {
    Heading {
        level: usize,
        title: String,
        has_link: bool,
    },
    Code {
        is_fenced: bool,
    },
    Table,
    Html,
}

pub(super) fn read(text: &str, syntax: Syntax, outline: &mut Outline) {
    let is_mdx = syntax == Syntax::Mdx;
    let text = without_comments(text, syntax, &mut outline.warnings);
    let text = html::without_hidden(&text, &mut outline.warnings);
    let text = EMBEDDED.replace_all(&text, "$1");
    let mut done = 0;
    for (special, mut range) in specials(&text) {
        if range.end <= done {
            continue;
        }
        if matches!(special, Special::Html) {
            let (block, rest) = (text.get(range.start.max(done)..range.end), text.get(range.end..));
            range.end += html::rest_of_table(block.unwrap_or_default(), rest.unwrap_or_default());
        }
        // Inside a list or a quotation, its lines start before it does.
        let line_start = text.get(..range.start).and_then(|before| before.rfind('\n'));
        let start = line_start.map_or(0, |at| at + 1).max(done);
        let before = text.get(done..start).unwrap_or_default();
        let source = text.get(start..range.end).unwrap_or_default();
        add_prose(before, is_mdx, outline);
        done = range.end.max(done);
        let mut block = match special {
            Special::Heading { level, title, has_link } => {
                outline.heading(level, &title);
                // The title has only a link's words, so the heading stays in the text for its address.
                Block::prose(if has_link { source } else { "" })
            }
            Special::Code { is_fenced: true } => fenced(source),
            Special::Code { is_fenced: false } => Block::lines("", source, ""),
            Special::Table => table(source),
            Special::Html => {
                html::add(source, outline);
                continue;
            }
        };
        let mut earlier_lines = text.get(..start).unwrap_or_default().lines();
        block.is_attached = earlier_lines.next_back().is_some_and(|line| !line.trim().is_empty());
        outline.add(block);
    }
    add_prose(text.get(done..).unwrap_or_default(), is_mdx, outline);
}

/// A converter's output without what makes it large and is not stored: pictures, and the padding of tables.
pub fn compact(text: &str) -> String {
    let text = PICTURE.replace_all(text, "$1$2");
    let mut lines = Vec::new();
    for line in text.split('\n') {
        lines.push(if line.starts_with("| ") || line.starts_with("|-") {
            PADDING.replace_all(line, "$1$2")
        } else {
            line.into()
        });
    }
    EMBEDDED.replace_all(&lines.join("\n"), "$1").into_owned()
}

/// A text without its markup.
pub(super) fn words(text: &str) -> String {
    let mut all = String::new();
    for event in Parser::new(text) {
        match event {
            Event::Text(part) | Event::Code(part) => all.push_str(&part),
            Event::SoftBreak | Event::HardBreak => all.push(' '),
            _ => {}
        }
    }
    all.trim().to_owned()
}

fn add_prose(text: &str, is_mdx: bool, outline: &mut Outline) {
    let text = HIDDEN_DEFINITION.replace_all(text, "");
    let lines = Vec::from_iter(text.lines());
    for paragraph in lines.split(|line| line.trim().is_empty()) {
        let paragraph = paragraph.join("\n");
        // Docusaurus reads `.md` as MDX too.
        let is_script = IMPORT.is_match(&paragraph) || (is_mdx && EXPORT.is_match(&paragraph));
        let is_rule = paragraph.chars().all(|c| "-*_> \n".contains(c));
        if !is_script && !is_rule {
            outline.add(Block::prose(&paragraph));
        }
    }
}

/// Headings count only outside of quotations and lists. Code and tables count anywhere.
fn specials(text: &str) -> Vec<(Special, Range<usize>)> {
    let mut all = Vec::new();
    let mut depth = 0_usize;
    let mut is_in_heading = false;
    for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
        let special = match event {
            Event::Start(Tag::Heading { level, .. }) if depth == 0 => {
                is_in_heading = true;
                Special::Heading {
                    level: level as usize,
                    title: String::new(),
                    has_link: false,
                }
            }
            Event::Start(Tag::CodeBlock(kind)) => Special::Code {
                is_fenced: matches!(kind, CodeBlockKind::Fenced(_)),
            },
            Event::Start(Tag::Table(_)) => Special::Table,
            Event::Start(Tag::HtmlBlock) if depth == 0 => Special::Html,
            other => {
                match (other, all.last_mut().filter(|_| is_in_heading)) {
                    (Event::Start(Tag::BlockQuote(_) | Tag::List(_)), _) => depth += 1,
                    (Event::End(TagEnd::BlockQuote(_) | TagEnd::List(_)), _) => depth = depth.saturating_sub(1),
                    (Event::End(TagEnd::Heading(_)), _) => is_in_heading = false,
                    (event, Some((Special::Heading { title, has_link, .. }, _))) => match event {
                        Event::Text(part) | Event::Code(part) => title.push_str(&part),
                        Event::SoftBreak | Event::HardBreak => title.push(' '),
                        Event::Start(Tag::Link { dest_url, .. }) => *has_link |= !dest_url.starts_with('#'),
                        _ => {}
                    },
                    _ => {}
                }
                continue;
            }
        };
        all.push((special, range));
    }
    all
}

fn fenced(source: &str) -> Block {
    let (opening, rest) = source.trim_end().split_once('\n').unwrap_or((source, ""));
    let (inner, last) = rest.rsplit_once('\n').unwrap_or(("", rest));
    let fence = last.trim_start_matches([' ', '\t', '>']);
    if fence.len() >= 3 && fence.chars().all(|c| c == '`' || c == '~') {
        Block::lines(opening, inner, last)
    } else {
        Block::lines(opening, rest, "")
    }
}

/// Without the padding that aligns its columns, which may be most of its bytes.
pub(super) fn table(source: &str) -> Block {
    let compact = PADDING.replace_all(source, "$1$2");
    let mut lines = compact.trim().splitn(3, '\n');
    match (lines.next(), lines.next(), lines.next()) {
        (Some(header), Some(rule), Some(rows)) => Block::lines(&format!("{header}\n{rule}"), rows, ""),
        _ => Block::prose(&compact),
    }
}

/// Code keeps its comments. One that has blank lines goes whole, although Markdown may show a part of it.
fn without_comments(text: &str, syntax: Syntax, warnings: &mut Vec<String>) -> String {
    if !COMMENTS.iter().any(|(opening, _)| text.contains(opening)) {
        return text.to_owned();
    }
    let mut code = Vec::new();
    for (event, range) in Parser::new(text).into_offset_iter() {
        if matches!(
            event,
            Event::Code(_) | Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(_)))
        ) {
            code.push(range);
        }
    }
    let mut openings = Vec::new();
    for (opening, closing) in COMMENTS {
        // So that no opening searches the rest in vain.
        let last = text.rfind(closing);
        openings.extend(text.match_indices(opening).map(|(at, _)| (at, opening, closing, last)));
    }
    openings.sort_unstable();
    let mut kept = String::new();
    let mut done = 0;
    for (at, opening, closing, last) in openings {
        let next_code = code.get(code.partition_point(|range| range.end <= at));
        let (before, rest) = text.split_at(at);
        let is_line_start = before.trim_end_matches(' ').ends_with('\n') || before.is_empty();
        let is_percent = opening == "%%" && (syntax == Syntax::Converted || !opens_obsidian_comment(before, rest));
        if at < done || is_percent || next_code.is_some_and(|range| range.contains(&at)) {
            continue;
        }
        let inner = rest.get(opening.len()..).filter(|_| last >= Some(at + opening.len()));
        let end = match inner.and_then(|inner| inner.find(closing)) {
            Some(length) => at + opening.len() + length + closing.len(),
            None if is_line_start && opening == "<!--" => {
                warnings.push("a comment is never closed, so the rest of the page was left out".to_owned());
                text.len()
            }
            None => continue,
        };
        kept.push_str(text.get(done..at).unwrap_or_default());
        done = end;
    }
    kept + text.get(done..).unwrap_or_default()
}

/// Templates and batch files double a percent sign too. `rest` starts with the two signs.
fn opens_obsidian_comment(before: &str, rest: &str) -> bool {
    let line_start = before.rsplit('\n').next().unwrap_or_default();
    let is_indented = line_start.starts_with("    ") || line_start.starts_with('\t');
    let own = line_start.trim_start();
    if own.is_empty() {
        return true;
    }
    let is_code = is_indented && sentences::without_marker(own) == own;
    let mut parts = rest.splitn(3, "%%").skip(1);
    let is_in_paragraph = !parts.next().unwrap_or_default().contains("\n\n");
    let after = parts.next().unwrap_or_default();
    let ends_line = after.lines().next().unwrap_or_default().trim().is_empty();
    before.ends_with(' ') && !is_code && (is_in_paragraph || ends_line)
}
