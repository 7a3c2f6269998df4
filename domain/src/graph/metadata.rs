//! Compares what callers put into the metadata of two memories. Apply uses this from format 7 on.

use std::collections::BTreeMap;

/// Members that an import adds to a caller's.
const OF_IMPORTS: [&str; 2] = ["claimed_author", "original_id"];
/// The whole metadata of an imported note, and of a curator's note.
const OF_PRODUCT: [&[&str]; 2] = [
    &["evidence", "note", "part", "revision", "text"],
    &["branch", "commit", "files"],
];

/// Whether the two give one key different values. They are then about different things, such as two orders.
pub fn differ(one: &str, other: &str) -> bool {
    let other = of_caller(other);
    let is_different = |(key, value): (&&str, &&str)| other.get(key).is_some_and(|theirs| theirs != value);
    of_caller(one).iter().any(is_different)
}

/// Whether a merge into a memory with `stored` keeps all of `new`. Only a memory without metadata takes any.
pub(crate) fn survives_merge(stored: &str, new: &str) -> bool {
    let kept = members(stored);
    stored.is_empty() || of_caller(new).iter().all(|(key, value)| kept.get(key) == Some(value))
}

fn of_caller(metadata: &str) -> BTreeMap<&str, &str> {
    let mut members = members(metadata);
    members.retain(|key, _| !OF_IMPORTS.contains(key));
    if OF_PRODUCT.iter().any(|keys| members.keys().eq(*keys)) {
        members.clear();
    }
    members
}

/// The members of a JSON object, as they are spelled. Stored metadata is canonical, so equal values have equal text.
fn members(object: &str) -> BTreeMap<&str, &str> {
    let mut members = BTreeMap::new();
    let mut depth = 0_usize;
    let mut in_string = false;
    let mut is_escaped = false;
    let mut start = 0;
    let mut key = None;
    for (at, byte) in object.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => in_string = !in_string,
            _ if in_string => {}
            b'{' if depth == 0 => {
                depth = 1;
                start = at + 1;
            }
            b':' if depth == 1 => {
                key = Some(object[start..at].trim().trim_matches('"'));
                start = at + 1;
            }
            b',' | b'}' if depth == 1 => {
                if let Some(key) = key.take() {
                    // Python writes 2.0 where JavaScript writes 2.
                    members.insert(key, object[start..at].trim().trim_end_matches(".0"));
                }
                start = at + 1;
            }
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_callers_values_keep_records_apart() {
        let note = |part: u8| format!(r#"{{"evidence":1,"note":"n","part":"{part}","revision":"r","text":"t"}}"#);
        for (stored, new, differs, survives) in [
            (r#"{"order":1}"#, r#"{"order":2}"#, true, false),
            (r#"{"order":1}"#, r#"{"order":"1"}"#, true, false),
            (r#"{"order":20}"#, r#"{"order":20.0}"#, false, true),
            (r#"{"a":{"b":[1,"},\""]},"c":1}"#, r#"{"b":2}"#, false, false),
            (r#"{"a":{"b":[1,"},\""]},"c":1}"#, r#"{"c":1}"#, false, true),
            (r#"{"a":{"b":1}}"#, r#"{"a":{"b":2}}"#, true, false),
            (r#"{"note":"x"}"#, r#"{"note":"y"}"#, true, false),
            (r#"{"original_id":"x"}"#, r#"{"original_id":"y"}"#, false, true),
            (&note(1), &note(2), false, true),
            (&note(1), r#"{"order":1}"#, false, false),
            ("", r#"{"order":1}"#, false, true),
            (r#"{"order":1}"#, "", false, true),
        ] {
            assert_eq!(
                (differ(stored, new), survives_merge(stored, new)),
                (differs, survives),
                "{stored} {new}"
            );
        }
    }
}
