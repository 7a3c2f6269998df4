//! Compares what callers put into the metadata of two memories. Apply uses this from format 7 on.

use std::collections::BTreeMap;

use super::attributes::{MemoryAttributes, Provenance};
use super::memory::Memory;

/// The member that an import adds to a caller's.
const CLAIMED_AUTHOR: &str = "claimed_author";
/// The whole metadata of an imported note, and of a curator's note.
const OF_IMPORT: [&str; 5] = ["evidence", "note", "part", "revision", "text"];
const OF_CURATOR: [&str; 3] = ["branch", "commit", "files"];

/// A memory's metadata without the product's own bookkeeping.
#[derive(Debug, Default)]
pub struct CallerMetadata(BTreeMap<String, String>);

impl CallerMetadata {
    /// That of a stored memory.
    pub fn of(memory: &Memory) -> Self {
        Self::read(&memory.metadata, &memory.attributes)
    }

    pub(crate) fn read(metadata: &str, attributes: &MemoryAttributes) -> Self {
        let mut members = members(metadata);
        members.remove(CLAIMED_AUTHOR);
        let is_curators = members.keys().eq(&OF_CURATOR) && attributes.has(Provenance::Curated);
        if is_curators || members.keys().eq(&OF_IMPORT) {
            return Self::default();
        }
        Self(
            members
                .into_iter()
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
        )
    }

    /// Whether the two give one key different values. They are then about different things, such as two orders.
    pub fn differs_from(&self, other: &Self) -> bool {
        self.0
            .iter()
            .any(|(key, value)| other.0.get(key).is_some_and(|theirs| theirs != value))
    }

    /// Whether a merge into a memory with `stored` keeps all of this. Only a memory without metadata takes any.
    pub(crate) fn survives_merge(&self, stored: &str) -> bool {
        let kept = members(stored);
        stored.is_empty()
            || self
                .0
                .iter()
                .all(|(key, value)| kept.get(key.as_str()) == Some(&value.as_str()))
    }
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
            (r#"{"claimed_author":"x"}"#, r#"{"claimed_author":"y"}"#, false, true),
            (&note(1), &note(2), false, true),
            (&note(1), r#"{"order":1}"#, false, false),
            ("", r#"{"order":1}"#, false, true),
            (r#"{"order":1}"#, "", false, true),
        ] {
            let given = CallerMetadata::read(new, &MemoryAttributes::default());
            assert_eq!(
                (
                    given.differs_from(&CallerMetadata::read(stored, &MemoryAttributes::default())),
                    given.survives_merge(stored)
                ),
                (differs, survives),
                "{stored} {new}"
            );
        }
    }
}
