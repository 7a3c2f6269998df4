//! Reads the headings, code, tables and comments of reStructuredText and AsciiDoc. Other markup stays as it is written.

use super::page::{Block, Outline};

/// The lines of a text that have not been read.
struct Lines<'a>(&'a [&'a str]);

impl<'a> Lines<'a> {
    fn peek(&self, ahead: usize) -> &'a str {
        self.0.get(ahead).map_or("", |line| line.trim_end())
    }

    fn take(&mut self, count: usize) -> &'a [&'a str] {
        let (taken, rest) = self.0.split_at(count.min(self.0.len()));
        self.0 = rest;
        taken
    }

    /// The next line, and those after it for which `continues` holds.
    fn take_while(&mut self, continues: impl Fn(&str) -> bool) -> &'a [&'a str] {
        let further = self.0.iter().skip(1).take_while(|line| continues(line.trim_end()));
        self.take(1 + further.count())
    }
}

fn is_indented(line: &str) -> bool {
    line.is_empty() || line.starts_with([' ', '\t'])
}

/// The character of which a line is a row, like the underline of a heading.
fn adornment(line: &str) -> Option<char> {
    let first = line.chars().next().filter(char::is_ascii_punctuation)?;
    (line.len() >= 2 && line.chars().all(|c| c == first)).then_some(first)
}

pub(super) fn read_restructured(text: &str, outline: &mut Outline) {
    let all = Vec::from_iter(text.lines());
    let mut lines = Lines(&all);
    // A heading's level is the order in which its style first appears.
    let mut styles = Vec::new();
    while !lines.0.is_empty() {
        let line = lines.peek(0);
        if let Some((style, title, count)) = restructured_heading(&lines) {
            if !styles.contains(&style) {
                styles.push(style);
            }
            outline.heading(styles.iter().take_while(|known| **known != style).count(), title);
            lines.take(count);
        } else if line.is_empty() || (adornment(line).is_some() && lines.peek(1).is_empty() && line != "::") {
            lines.take(1);
        } else if line == ".." || line.starts_with(".. ") {
            add_explicit(lines.take_while(is_indented), outline);
        } else if line.starts_with("+-") || line.starts_with("== ") || (line.starts_with("===") && line.contains(" ="))
        {
            add_grid(lines.take_while(|line| !line.is_empty()), outline);
        } else {
            let paragraph = lines.take_while(|line| !line.is_empty()).join("\n");
            outline.add(Block::prose(&paragraph));
            if paragraph.trim_end().ends_with("::") && !paragraph.starts_with(' ') && is_indented(lines.peek(1)) {
                let code = lines.take_while(is_indented).join("\n");
                outline.add(Block::lines("", code.trim_start_matches('\n'), ""));
            }
        }
    }
}

/// Its style, its title and the number of its lines.
fn restructured_heading<'a>(lines: &Lines<'a>) -> Option<((char, bool), &'a str, usize)> {
    let [first, second, third] = [0, 1, 2].map(|ahead| lines.peek(ahead));
    if let Some(mark) = adornment(first) {
        return (first == third && !second.is_empty()).then_some(((mark, true), second, 3));
    }
    let is_long_enough = second.len() >= first.chars().count().min(4);
    let mark = adornment(second).filter(|_| !is_indented(first) && is_long_enough)?;
    Some(((mark, false), first, 2))
}

/// A directive, a footnote, a link's target, or else a comment.
fn add_explicit(lines: &[&str], outline: &mut Outline) {
    let Some((first, body)) = lines.split_first() else {
        return;
    };
    let marked = first.trim_start_matches('.').trim();
    let directive = marked.split_once("::").map(|(name, _)| name.trim());
    let is_label = marked.starts_with('_') && marked.ends_with(':');
    match directive.filter(|name| !name.contains(' ') || name.starts_with('|')) {
        Some("code" | "code-block" | "sourcecode") => {
            outline.add(Block::lines(first, body.join("\n").trim_start_matches('\n'), ""));
        }
        Some(_) => outline.paragraphs(&lines.join("\n")),
        None if marked.starts_with(['[', '_']) && !is_label => outline.paragraphs(&lines.join("\n")),
        None => {}
    }
}

/// A table's header ends with its second line of equals signs, or in a grid with its first.
fn add_grid(lines: &[&str], outline: &mut Outline) {
    let is_rule = |line: &&str| line.starts_with("+=") || line.starts_with("==");
    let rule = lines.iter().skip(1).position(is_rule).map(|at| at + 2);
    let (header, rows) = lines.split_at(rule.filter(|count| *count < lines.len()).unwrap_or(0));
    outline.add(Block::lines(&header.join("\n"), &rows.join("\n"), ""));
}

pub(super) fn read_asciidoc(text: &str, outline: &mut Outline) {
    let all = Vec::from_iter(text.lines());
    let mut lines = Lines(&all);
    while !lines.0.is_empty() {
        let line = lines.peek(0);
        if let Some((level, title)) = asciidoc_heading(line) {
            outline.heading(level, title);
            lines.take(1);
        } else if is_delimiter(line) {
            let inner = lines.take_while(|other| other != line).get(1..).unwrap_or_default();
            lines.take(1);
            add_delimited(line, inner, outline);
        } else if line.is_empty() {
            lines.take(1);
        } else {
            let paragraph =
                lines.take_while(|line| !line.is_empty() && !is_delimiter(line) && asciidoc_heading(line).is_none());
            let shown = paragraph
                .iter()
                .filter(|line| !line.starts_with("//") && !is_setting(line, text));
            outline.add(Block::prose(&Vec::from_iter(shown.copied()).join("\n")));
        }
    }
}

fn asciidoc_heading(line: &str) -> Option<(usize, &str)> {
    let (marks, title) = line.split_once(' ')?;
    let is_heading = (1..=6).contains(&marks.len()) && marks.chars().all(|c| c == '=');
    is_heading.then_some((marks.len(), title))
}

/// Of a comment, of code, or of a table.
fn is_delimiter(line: &str) -> bool {
    line.starts_with("|===") || (line.len() >= 4 && matches!(adornment(line), Some('/' | '-' | '.')))
}

/// An attribute that the text does not refer to.
fn is_setting(line: &str, text: &str) -> bool {
    let name = line.strip_prefix(':').and_then(|rest| rest.split_once(':'));
    name.is_some_and(|(name, _)| !name.is_empty() && !name.contains(' ') && !text.contains(&format!("{{{name}}}")))
}

fn add_delimited(delimiter: &str, inner: &[&str], outline: &mut Outline) {
    if delimiter.starts_with('/') {
        return;
    }
    if !delimiter.starts_with('|') {
        return outline.add(Block::lines(delimiter, &inner.join("\n"), delimiter));
    }
    let shown = Vec::from_iter(inner.iter().copied().filter(|line| !line.starts_with("//")));
    // Where each cell has a line, blank lines part the rows.
    let mut rows = Vec::new();
    for group in shown
        .split(|line| line.trim().is_empty())
        .filter(|group| !group.is_empty())
    {
        if group.iter().all(|line| line.matches('|').count() <= 1) {
            rows.push(group.join(" "));
        } else {
            rows.extend(group.iter().map(|line| (*line).to_owned()));
        }
    }
    match rows.split_first() {
        Some((header, rest)) if !rest.is_empty() => {
            outline.add(Block::lines(
                &format!("{delimiter}\n{header}"),
                &rest.join("\n"),
                delimiter,
            ));
        }
        _ => outline.add(Block::prose(&rows.concat())),
    }
}
