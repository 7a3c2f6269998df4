//! Paragraphs and list items of a message, without what is nobody's statement: code, quotations, tables, logs, traces.

use super::structure::mask_markdown;
use crate::read::list::{WordList, list};
use crate::read::words::is_in;

/// A paragraph or list item: bytes of the message.
pub(super) struct Unit {
    pub(super) start: usize,
    pub(super) end: usize,
    pub(super) bullet: bool,
    /// An open task box stands before it.
    pub(super) task: bool,
}

/// Paragraphs and list items; code, quotations, tables, logs, traces and headings are left out.
pub(super) fn units(text: &str) -> Vec<Unit> {
    let mut found: Vec<Unit> = Vec::new();
    let masked = mask_markdown(text);
    let text = masked.as_str();
    let mut in_result = false;
    let mut open = false;
    let mut in_diff = false;
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        let (start, end) = (at, at + line.len());
        at = end;
        let bare = line.trim();
        // A tool's result continues on indented lines.
        in_result = bare.starts_with('⎿') || in_result && line.starts_with("  ");
        in_diff = begins_diff(line) || in_diff && is_of_diff(line);
        if in_result || is_tool_call(bare) || bare.is_empty() || in_diff || is_set_aside(bare) {
            open = false;
            continue;
        }
        let indent = line.len() - line.trim_start().len();
        let body_end = start + line.trim_end().len();
        if let Some(width) = bullet_width(bare) {
            found.push(Unit {
                start: start + indent + width,
                end: body_end,
                bullet: true,
                task: bare.get(..width).is_some_and(|mark| mark.ends_with("[ ] ")),
            });
            open = true;
            continue;
        }
        let goes_on = open
            && found
                .last()
                .is_some_and(|last| wraps(text.get(last.start..last.end).unwrap_or_default(), bare));
        if let Some(last) = found.last_mut().filter(|_| goes_on) {
            last.end = body_end;
        } else {
            found.push(Unit {
                start: start + indent,
                end: body_end,
                bullet: false,
                task: false,
            });
        }
        open = true;
    }
    found
}

/// Whether `next` goes on with the sentence of the lines before it.
fn wraps(before: &str, next: &str) -> bool {
    let last = before.rsplit('\n').next().unwrap_or(before);
    let finished = last.ends_with(['.', '!', '?', ':', ';']);
    !finished && (last.len() >= 60 || next.starts_with(char::is_lowercase))
}

/// "● Read(src/main.rs)", as terminal clients print it.
fn is_tool_call(line: &str) -> bool {
    let call = line
        .strip_prefix(['●', '⏺'])
        .and_then(|rest| rest.trim_start().split_once('('));
    call.is_some_and(|(name, _)| !name.contains(' '))
}

fn begins_diff(line: &str) -> bool {
    ["diff --git ", "@@ -", "--- a/", "+++ b/"]
        .iter()
        .any(|p| line.starts_with(p))
}

/// Whether a line after the beginning of a diff belongs to it.
fn is_of_diff(line: &str) -> bool {
    let heads = [
        "index ",
        "new file mode",
        "deleted file mode",
        "old mode",
        "new mode",
        "similarity index",
        "rename ",
    ];
    line.trim().is_empty() || line.starts_with([' ', '+', '-', '\\', '\t']) || heads.iter().any(|p| line.starts_with(p))
}

/// Cells in columns, as programs print them: two or more wide gaps that no sentence ends before.
fn is_in_columns(line: &str) -> bool {
    let mut gaps = 0;
    let (mut before, mut blanks) = (' ', 0);
    for letter in line.chars() {
        if letter == ' ' || letter == '\t' {
            blanks += if letter == '\t' { 2 } else { 1 };
            continue;
        }
        if blanks >= 2 && !matches!(before, '.' | '!' | '?' | ':' | ',' | ';') {
            gaps += 1;
        }
        (before, blanks) = (letter, 0);
    }
    gaps >= 2
}

fn is_set_aside(line: &str) -> bool {
    const LEVELS: WordList = WordList::new(
        "ERROR WARN WARNING INFO DEBUG TRACE FATAL [ERROR] [WARN] [INFO] [DEBUG] ERROR: WARN: INFO: DEBUG:",
    );
    let first = line.split_whitespace().next().unwrap_or_default();
    let stamp = first.trim_start_matches('[');
    let stamped = stamp.len() >= 10
        && stamp.bytes().take(4).all(|b| b.is_ascii_digit())
        && stamp.as_bytes().get(4) == Some(&b'-')
        && (stamp.contains('T')
            || line
                .split_whitespace()
                .nth(1)
                .is_some_and(|t| t.contains(':') && t.starts_with(|c: char| c.is_ascii_digit())));
    let trace = (first == "at" && line.contains('('))
        || [
            "Traceback",
            "File \"",
            "Caused by:",
            "thread '",
            "Exception in",
            "goroutine ",
        ]
        .iter()
        .any(|p| line.starts_with(p));
    let address = !line.contains(char::is_whitespace) && line.contains("://");
    // The last line of a trace: "KeyError: 'dose'".
    let error = first.ends_with("Error:")
        || first.ends_with("Exception:")
        || is_in(list!("panic: error: warning: fatal: FAILED PASSED PASS FAIL"), first)
        || line.starts_with("npm ERR!")
        || line.starts_with("npm error")
        || line.starts_with("npm warn")
        || first.starts_with("error[");
    let frame = line.starts_with('/') && line.contains(" +0x");
    // "2 failed, 37 passed in 4.12s"
    let counted = first.bytes().all(|b| b.is_ascii_digit()) || first.ends_with(':');
    let tally = counted && line.contains(" passed") && !line.ends_with('.');
    line.starts_with('>')
        || error
        || frame
        || tally
        || line.starts_with('|')
        || line.starts_with("```")
        || line.starts_with("$ ")
        || is_in(LEVELS, first)
        || stamped
        || trace
        || address
        || is_in_columns(line)
}

/// Bytes of a list marker with its blank.
fn bullet_width(line: &str) -> Option<usize> {
    let marker: usize = if line.starts_with(['-', '*', '+']) {
        1
    } else if line.starts_with('•') {
        '•'.len_utf8()
    } else {
        let digits = line.bytes().take_while(u8::is_ascii_digit).count();
        if !(1..=3).contains(&digits) || !matches!(line.as_bytes().get(digits), Some(b'.' | b')')) {
            return None;
        }
        digits + 1
    };
    let rest = line.get(marker..)?;
    let blank = rest.len() - rest.trim_start().len();
    if blank == 0 {
        return None;
    }
    // Task boxes.
    let boxed = ["[ ] ", "[x] ", "[X] "]
        .iter()
        .find(|b| rest.trim_start().starts_with(**b))
        .map_or(0, |b| b.len());
    Some(marker + blank + boxed)
}
