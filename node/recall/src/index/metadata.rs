//! Metadata is filtered like tags: each of its members is a tag that no user can write.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde_json::{Map, Value};

pub(super) const PREFIX: &str = "\0metadata:";

/// The tags for a JSON object in its canonical form.
pub fn metadata_tags(metadata: &str) -> Vec<String> {
    if metadata.is_empty() {
        return Vec::new();
    }
    let members: Map<String, Value> = serde_json::from_str(metadata).unwrap_or_default();
    let tag = |(name, value): (String, Value)| {
        let mut hasher = DefaultHasher::new();
        // Python writes 2.0 where JavaScript writes 2.
        (name, value.to_string().trim_end_matches(".0")).hash(&mut hasher);
        format!("{PREFIX}{:x}", hasher.finish())
    };
    members.into_iter().map(tag).collect()
}
