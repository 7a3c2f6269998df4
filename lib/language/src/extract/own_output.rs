//! Recognises Waggle's own output inside a message: tool results as text or JSON, briefings and context bundles.
//!
//! Agents paste results back into the conversation. Extracting from them would store every recalled memory again, mixed
//! with field names and ids. Detection is by structure, so prose that merely mentions a field is unaffected, and takes
//! linear time.

use std::borrow::Cow;
use std::ops::Range;

use uuid::Uuid;
use waggle_domain::base::handle::Handle;

use crate::read::list::WordList;

/// Field names that identify a result.
const DISTINCTIVE_KEYS: WordList = WordList::new(
    "total_nodes_in_graph token_estimate retrieval_mode retrieval_modes replay_hits fusion_hits verbatim_stored \
     nodes_extracted stored_nodes reused_count node_type_breakdown counts_by_node_type total_nodes_scanned \
     merged_node_ids evidence_records turns_kept walk_truncated nodes_unchanged edge_confidence edge_count render_hints",
);
/// Field names that other programs use too; they identify a result only together with a UUID.
const COMMON_KEYS: WordList =
    WordList::new("node_type node_id edge_id turn_id transcript_id evidence_id source_id tenant_id label error_code");
/// Error codes, which start the text of a failed call.
const ERROR_CODES: WordList = WordList::new(
    "validation_failed invalid_cursor request_id_reused path_not_supported schema_version_incompatible \
     hash_verification_failed dangling_edge secrets_found confirm_required malformed_request authentication_failed \
     authorization_failed host_not_allowed origin_not_allowed not_found method_not_allowed version_conflict \
     conflict_resolution_failed already_exists message_id_reused payload_too_large unsupported_media_type \
     limit_exceeded rate_limited quota_exceeded internal_error service_unavailable storage_full",
);

const BUNDLE_TITLE: &str = "# Memory bundle";
/// Headings that identify a bundle even without its title.
const BUNDLE_SECTIONS: [&str; 6] = [
    "## Key Facts By Node Type",
    "## Decisions With Reasons",
    "## Contradictions And Updates",
    "## Timeline Of Recent Changes",
    "## Replay Evidence",
    "## Full Node Appendix",
];
const BUNDLE_GROUPS: WordList = WordList::new("Preferences Facts Concepts Entities Questions Notes Decisions");
/// Prefixes of the remaining lines of a bundle, apart from its lists and summary.
const BUNDLE_LINES: [&str; 7] = [
    "## How To Use",
    "## Memory Summary",
    "## Relationship Map",
    "What follows was remembered ",
    "Left out for the token budget",
    "Also said as: ",
    ">",
];

/// `text` with every byte of Waggle's own output replaced by a line break, so that byte offsets stay valid. The result
/// is borrowed exactly when the text contains no such output.
pub fn mask_own_output(text: &str) -> Cow<'_, str> {
    let mut ranges = json_results(text);
    ranges.extend(text_results(text));
    ranges.extend(bundle_lines(text));
    ranges.extend(remarks(text));
    if ranges.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut bytes = text.as_bytes().to_vec();
    for range in ranges {
        bytes[range].fill(b'\n');
    }
    Cow::Owned(String::from_utf8_lossy(&bytes).into_owned())
}

/// Each line with its byte offset.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.split_inclusive('\n').scan(0, |offset: &mut usize, line| {
        let start = *offset;
        *offset += line.len();
        Some((start, line))
    })
}

/// The snake_case name at the end of `text`; empty if there is none.
fn trailing_key(text: &str) -> &str {
    let before = text.trim_end_matches(|c: char| c.is_ascii_lowercase() || c == '_');
    let key = &text[before.len()..];
    if before.ends_with('\\') {
        // An escaped line break precedes the name.
        key.strip_prefix('n').unwrap_or(key)
    } else if before.ends_with(char::is_alphanumeric) {
        ""
    } else {
        key
    }
}

/// Whether a block of fields is one of our results, at any level of JSON escaping.
fn is_result(block: &str) -> bool {
    let keys: Vec<&str> = block
        .match_indices(':')
        .map(|(colon, _)| trailing_key(block[..colon].trim_end_matches(['"', '\'', '\\'])))
        .filter(|key| !key.is_empty())
        .collect();
    let has_key = |list: WordList| keys.iter().any(|key| list.has(key));
    let has_id = block
        .split(|c: char| !c.is_ascii_hexdigit() && c != '-')
        .any(|word| word.len() == 36 && Uuid::try_parse(word).is_ok());
    let has_our_keys = has_key(DISTINCTIVE_KEYS) || has_key(ERROR_CODES) || (has_id && has_key(COMMON_KEYS));
    (keys.len() >= 2 && has_our_keys) || block.contains(BUNDLE_TITLE)
}

/// JSON objects that are or contain a result: compact, indented, escaped, or printed with single quotes.
fn json_results(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut end = 0;
    for (start, _) in text.match_indices('{') {
        if start >= end && text[start + 1..].trim_start().starts_with(['"', '\'', '\\']) {
            end = start + object_len(&text[start..]);
            if is_result(&text[start..end]) {
                ranges.push(start..end);
            }
        }
    }
    ranges
}

/// Length of the object that `text` starts with. A truncated object extends to its last line that looks like JSON.
fn object_len(text: &str) -> usize {
    let mut depth = 0_usize;
    let mut quote: Option<u8> = None;
    let mut escaped = false;
    // A megabyte of JSON may be one line with thousands of objects, so nothing here looks for the end of a line.
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'\n' => {
                let next = text[at + 1..].trim_start_matches(|c: char| c != '\n' && c.is_whitespace());
                if !next.starts_with(|c: char| c.is_ascii_digit() || "{}[]\"'\\".contains(c)) {
                    return at + 1;
                }
                quote = None;
                escaped = false;
            }
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            _ if quote.is_some() => quote = quote.filter(|open| *open != byte),
            b'"' | b'\'' => quote = Some(byte),
            b'{' => depth += 1,
            b'}' if depth <= 1 => return at + 1,
            b'}' => depth -= 1,
            _ => {}
        }
    }
    text.len()
}

/// Results in text form: blocks of `key: value` lines, briefing items and errors.
fn text_results(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut blocks: Vec<Range<usize>> = Vec::new();
    let mut is_in_item = false;
    for (offset, line) in lines(text) {
        // A note or a section continues on indented lines.
        if is_in_item && line.starts_with("  ") {
            ranges.push(offset..offset + line.len());
            continue;
        }
        is_in_item = plain_item_start(line).is_some();
        let trimmed = line.trim();
        let is_error = trimmed.split_once(": ").is_some_and(|(code, _)| ERROR_CODES.has(code));
        let fields = if is_error || is_cited_item(trimmed) {
            ranges.push(offset..offset + line.len());
            0..line.len()
        } else if let Some(start) = plain_item_start(line) {
            ranges.push(offset + start..offset + line.len());
            continue;
        } else if trimmed.starts_with("## ") {
            0..line.len()
        } else if let Some(fields) = fields_in(line) {
            fields
        } else {
            continue;
        };
        match blocks.last_mut() {
            Some(block) if block.end == offset + fields.start => block.end = offset + fields.end,
            _ => blocks.push(offset + fields.start..offset + fields.end),
        }
    }
    ranges.extend(
        blocks
            .into_iter()
            .filter(|block| is_result(&text[block.start..block.end])),
    );
    ranges
}

/// What the plain-text form says in parentheses above its first item.
fn remarks(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut remark = None;
    for (offset, line) in lines(text) {
        if plain_item_start(line) == Some(0) {
            ranges.extend(remark.take());
        } else if !line.starts_with("## ") {
            let start = line.find('(').filter(|_| line.trim_end().ends_with(')'));
            remark = start.map(|start| offset + start..offset + line.len());
        }
    }
    ranges
}

/// The part of a line that consists of fields. Prose may precede the first field and follow the end of a result.
fn fields_in(line: &str) -> Option<Range<usize>> {
    const LAST_FIELD: &str = "token_estimate: ";
    let start = line.match_indices(':').find_map(|(colon, _)| {
        let key = trailing_key(&line[..colon]);
        if key.is_empty() {
            return None;
        }
        let (start, value) = (colon - key.len(), &line[colon + 1..]);
        if start <= 32 && matches!(line[..start].trim(), "" | "-" | "*" | "- open") {
            (value.trim_start().is_empty() || is_field_value(value)).then_some(0)
        } else {
            is_field_value(value).then_some(start)
        }
    })?;
    // Fields inside a JSON object, or a word that introduces one, are left to `json_results`, which finds its end.
    let json = line.find("{\"");
    if json.is_some_and(|at| at < start || (start > 0 && line[start..at].matches(':').count() == 1)) {
        return None;
    }
    // A later quotation mark means that the field belongs to an earlier result quoted inside this one.
    let prose = line[start..]
        .rsplit_once(LAST_FIELD)
        .map(|(_, rest)| rest.trim_start_matches(|c: char| c.is_ascii_digit()))
        .filter(|rest| !rest.trim().is_empty() && !rest.contains('"'))
        .map_or(0, str::len);
    Some(start..line.len() - prose)
}

/// Whether the text after a colon is a rendered value: quoted, bracketed, or one token before the next field.
fn is_field_value(value: &str) -> bool {
    let mut tokens = value.strip_prefix(' ').unwrap_or_default().split_whitespace();
    tokens.next().is_some_and(|first| {
        first.starts_with(['"', '[', '{', '\\'])
            || first.ends_with(';')
            || first.contains("\\n")
            || first == "edge_id:"
            || tokens.next().is_none_or(|next| next.ends_with(':'))
    })
}

/// Whether a line is an item of a briefing or bundle that cites its id: `- "text" [id]`.
fn is_cited_item(line: &str) -> bool {
    line.starts_with(['-', '*', '•', '"'])
        && line.match_indices(" [").any(|(at, _)| {
            let rest = line[at + 2..].trim_start_matches("edge ").trim_start_matches("turn ");
            // Generated ids are version 7; imported memories may have any other.
            rest.get(..36)
                .and_then(|id| Uuid::try_parse(id).ok())
                .is_some_and(|id| id.get_version_num() == 7 || line[..at].ends_with('"'))
        })
}

/// Where an item of the plain-text form begins in a line: a handle, then a date.
fn plain_item_start(line: &str) -> Option<usize> {
    line.match_indices('#').map(|(at, _)| at).find(|at| {
        let (handle, date) = (line.get(*at..at + 9), line.get(at + 9..at + 21));
        let date = date.and_then(|date| date.strip_prefix(' ')?.strip_suffix(' '));
        handle.and_then(Handle::parse).is_some() && date.is_some_and(|date| date.parse::<jiff::civil::Date>().is_ok())
    })
}

/// The lines of Markdown bundles. A bundle extends to the first line that does not fit its layout.
fn bundle_lines(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    // The last non-blank line of the current bundle.
    let mut previous: Option<&str> = None;
    let mut after_blank = false;
    for (offset, line) in lines(text) {
        let (trimmed, end) = (line.trim(), offset + line.len());
        if trimmed.is_empty() {
            after_blank = true;
            continue;
        }
        if let Some(before) = line.trim_end().strip_suffix(BUNDLE_TITLE) {
            ranges.push(offset + before.len()..end);
            previous = Some("");
        } else if BUNDLE_SECTIONS.contains(&trimmed)
            || previous.is_some_and(|previous| continues_bundle(previous, after_blank, trimmed, &text[end..]))
        {
            ranges.push(offset..end);
            previous = Some(trimmed);
        } else {
            previous = None;
        }
        after_blank = false;
    }
    ranges
}

fn continues_bundle(previous: &str, after_blank: bool, line: &str, rest: &str) -> bool {
    if let Some(title) = line.strip_prefix("### ") {
        BUNDLE_GROUPS.has(title) || rest.trim_start().starts_with("- id: ")
    } else if line.starts_with("- ") {
        previous.starts_with("##") || (previous.starts_with("- ") && !after_blank)
    } else {
        previous == "## Memory Summary" || BUNDLE_LINES.iter().any(|prefix| line.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests;
