//! Metadata is filtered like tags: each of its members is a tag that no user can write. The tag has hashes of the key and the
//! value, and the value itself if it is a number or a time.

use std::cmp::Ordering;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde_json::{Map, Value};

pub(super) const PREFIX: &str = "\0metadata:";

/// The tags for a JSON object in its canonical form.
pub fn metadata_tags(metadata: &str) -> Vec<String> {
    if metadata.is_empty() {
        return Vec::new();
    }
    let members: Map<String, Value> = serde_json::from_str(metadata).unwrap_or_default();
    members.iter().map(|(key, value)| tag(key, value)).collect()
}

pub(super) fn tag(key: &str, value: &Value) -> String {
    let json = value.to_string();
    // Python writes 2.0 where JavaScript writes 2.
    let json = json.trim_end_matches(".0");
    let prefix = prefix_of(key);
    match Ordered::of(value) {
        Some(Ordered::Time(at)) => format!("{prefix}{:x}:t{at}", hash(json)),
        Some(_) => format!("{prefix}n{json}"),
        None => format!("{prefix}{:x}", hash(json)),
    }
}

/// What all tags of a key begin with.
pub(super) fn prefix_of(key: &str) -> String {
    format!("{PREFIX}{:x}:", hash(key))
}

fn hash(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

/// A value that can be in a range.
#[derive(Clone, Copy, Debug)]
pub enum Ordered {
    /// IDs have more digits than a float keeps.
    Integer(i128),
    Float(f64),
    /// In nanoseconds.
    Time(i128),
}

impl Ordered {
    pub(super) fn of(value: &Value) -> Option<Self> {
        match value {
            Value::Number(number) => Self::of_number(&number.to_string()),
            Value::String(text) if text.as_bytes().get(4) == Some(&b'-') => {
                let in_utc = |_| TimeZone::UTC.to_timestamp(text.parse::<DateTime>()?);
                Some(Self::Time(
                    text.parse::<Timestamp>().or_else(in_utc).ok()?.as_nanosecond(),
                ))
            }
            _ => None,
        }
    }

    pub(super) fn of_tag(tag: &str) -> Option<Self> {
        match tag.rsplit_once(':')?.1.split_at_checked(1)? {
            ("n", number) => Self::of_number(number),
            ("t", time) => time.parse().ok().map(Self::Time),
            _ => None,
        }
    }

    fn of_number(text: &str) -> Option<Self> {
        match text.parse() {
            Ok(integer) => Some(Self::Integer(integer)),
            Err(_) => text.parse().ok().map(Self::Float),
        }
    }

    /// `None` for a number and a time.
    pub(super) fn compare(self, other: Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Integer(a), Self::Integer(b)) | (Self::Time(a), Self::Time(b)) => Some(a.cmp(&b)),
            (Self::Float(a), Self::Float(b)) => a.partial_cmp(&b),
            (Self::Integer(a), Self::Float(b)) => (a as f64).partial_cmp(&b),
            (Self::Float(a), Self::Integer(b)) => a.partial_cmp(&(b as f64)),
            _ => None,
        }
    }
}
