//! What the texts of a write's arguments must not carry into memory: private text, and the markup of a broken tool call.

use serde_json::Value;
use waggle_formats::foreign::{PrivateWords, has_unclosed_private, private_ranges, without_private_ranges};
use waggle_formats::redaction::PRIVATE_TEXT_REMOVED;

use super::operation::{Entry, ProjectUse};
use crate::arguments::Arguments;
use crate::fault::Fault;

const PROSE_FIELDS: [&str; 8] = [
    "label",
    "content",
    "new",
    "assistant_response",
    "source_prompt",
    "transcript",
    "reason",
    "tags",
];
/// The element in which a model writes an argument, if it does not use the argument's name.
const PARAMETER: &str = "parameter";

/// Returns a warning if there was private text.
pub(super) fn screen(entry: &Entry, arguments: &mut Arguments) -> Result<Option<String>, Fault> {
    if entry.is_read_only() || entry.is_admin() || entry.project_use == ProjectUse::Imports {
        return Ok(None);
    }
    let has_offsets = arguments.iter().any(|(name, value)| has_offsets(name, value));
    let (mut has_any, mut private) = (false, PrivateWords::default());
    for (name, value) in arguments.iter_mut() {
        let is_argument = |name: &str| entry.field(name).is_some();
        if value
            .as_str()
            .is_some_and(|text| ends_in_markup(name, text, &is_argument))
        {
            let what = format!(
                "field '{name}' ends in the markup of other arguments, so nothing was stored; repeat the call with each \
                 argument by itself"
            );
            return Err(Fault::validation(name, what));
        }
        if is_unclosed(value) {
            let what = format!(
                "field '{name}' has <private> without </private>, so nothing was stored; close it, or leave that text out"
            );
            return Err(Fault::validation(name, what));
        }
        if remove_private(value, &mut private) {
            has_any = true;
            if has_offsets {
                let what = format!(
                    "field '{name}' has <private> text, which would shift the call's offsets; leave that text out"
                );
                return Err(Fault::validation(name, what));
            }
            if ["label", "content", "old", "new"].contains(&name.as_str())
                && value.as_str().is_some_and(|text| text.trim().is_empty())
            {
                let what = format!("field '{name}' has only <private> text, so nothing was stored");
                return Err(Fault::validation(name, what));
            }
        }
    }
    if has_any {
        arguments
            .iter_mut()
            .for_each(|(name, value)| remove_repetitions(name, value, &private));
    }
    Ok(has_any.then(|| PRIVATE_TEXT_REMOVED.to_owned()))
}

/// Whether an argument says where in a turn a memory's evidence is.
fn has_offsets(name: &str, value: &Value) -> bool {
    match value {
        Value::Number(_) => ["span_start", "span_end"].contains(&name),
        Value::Array(items) => items.iter().any(|item| has_offsets(name, item)),
        Value::Object(fields) => name != "metadata" && fields.iter().any(|(name, field)| has_offsets(name, field)),
        _ => false,
    }
}

fn is_unclosed(value: &Value) -> bool {
    match value {
        Value::String(text) => has_unclosed_private(text),
        Value::Array(items) => items.iter().any(is_unclosed),
        Value::Object(fields) => fields.values().any(is_unclosed),
        _ => false,
    }
}

/// Returns whether a value had private text.
fn remove_private(value: &mut Value, private: &mut PrivateWords) -> bool {
    let visit = |found: bool, value: &mut Value| remove_private(value, private) || found;
    match value {
        Value::String(text) if !private_ranges(text).is_empty() => {
            private.note(text);
            *text = without_private_ranges(text);
            true
        }
        Value::Array(items) => items.iter_mut().fold(false, visit),
        Value::Object(fields) => fields.values_mut().fold(false, visit),
        _ => false,
    }
}

/// A model repeats private words in its answer or its title.
fn remove_repetitions(name: &str, value: &mut Value, private: &PrivateWords) {
    match value {
        Value::String(text) if PROSE_FIELDS.contains(&name) => *text = private.remove_from(text),
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| remove_repetitions(name, item, private)),
        Value::Object(fields) => fields
            .iter_mut()
            .for_each(|(name, field)| remove_repetitions(name, field, private)),
        _ => {}
    }
}

/// The name of the tag at the start of a text, without a namespace, and what follows the name.
fn tag(text: &str) -> Option<(&str, &str)> {
    let inside = text.strip_prefix('<')?;
    let inside = inside.strip_prefix('/').unwrap_or(inside);
    let (name, rest) = inside.split_at(inside.find(|c: char| !c.is_ascii_alphanumeric() && !"_:".contains(c))?);
    Some((name.rsplit(':').next()?, rest))
}

/// Whether a text closes an argument that it never opened, and then ends or goes on with the call's own markup.
fn ends_in_markup(field: &str, text: &str, is_argument: &dyn Fn(&str) -> bool) -> bool {
    let continues_call = |text: &str| match tag(text) {
        Some((PARAMETER, rest)) => rest.starts_with('>') || rest.split('"').nth(1).is_some_and(is_argument),
        Some((name, _)) => name == "invoke" || is_argument(name),
        None => false,
    };
    let mut open = 0_usize;
    for (at, _) in text.match_indices('<') {
        let Some((name, rest)) = tag(&text[at..]).filter(|(name, _)| [field, PARAMETER].contains(name)) else {
            continue;
        };
        if !text[at..].starts_with("</") {
            // The model forgot to close this argument before the next.
            if open == 0 && text[..at].ends_with('\n') && name == PARAMETER && continues_call(&text[at..]) {
                return true;
            }
            open += 1;
        } else if open > 0 {
            open -= 1;
        } else if let Some(after) = rest.strip_prefix('>').map(str::trim_start)
            && (after.is_empty() || continues_call(after))
        {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_call_is_told_from_a_note_about_markup() {
        let is_broken = |text: &str| ends_in_markup("content", text, &|name| ["content", "project"].contains(&name));
        for (closing, more) in [
            ("content", ""),
            ("content", "\n<project>shop</project>"),
            (PARAMETER, "\n</invoke>"),
            ("x:parameter", &format!("<x:{PARAMETER} name=\"project\">shop")),
        ] {
            assert!(
                is_broken(&format!("Moor to port.</{closing}>{more}")),
                "{closing} {more}"
            );
        }
        assert!(is_broken(&format!("Moor to port.\n<{PARAMETER} name=\"project\">shop")));
        for note in [
            "Each entry needs <content>…</content>",
            "The closing tag is `</content>`.",
            "a < b, and </content> ends an entry",
            &format!("Set this:\n<{PARAMETER} name=\"depth\">3</{PARAMETER}>"),
        ] {
            assert!(!is_broken(note), "{note}");
        }
    }
}
