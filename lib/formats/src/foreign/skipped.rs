//! What an import left out.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Unreadable records that are named; the rest are only counted.
const NAMED_MAX: usize = 1_000;
/// Kinds that are counted separately.
const KINDS_MAX: usize = 32;
const NAME_CHARS_MAX: usize = 200;

/// Records that could not be read, and counts of parts that hold nothing to import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Skipped {
    named: Vec<(String, String)>,
    count: u64,
    /// Those of `count` whose text is not stored.
    unstored: u64,
    left_out: BTreeMap<String, u64>,
    /// Those of `left_out` whose kind the reader does not know.
    unknown: BTreeMap<String, u64>,
}

impl Skipped {
    /// Names a record or file whose text was not imported.
    pub fn add(&mut self, place: &str, reason: &str) {
        self.unstored += 1;
        self.mention(place, reason);
    }

    /// Whether [`Self::add`] has named anything.
    pub const fn has_unstored(&self) -> bool {
        self.unstored > 0
    }

    /// Names something that was left out without a loss of text, such as an attachment.
    pub fn mention(&mut self, place: &str, reason: &str) {
        self.count += 1;
        if self.named.len() < NAMED_MAX {
            self.named.push((short(place), reason.to_owned()));
        }
    }

    /// Counts a part without text, such as an image or a tool call.
    pub fn leave_out(&mut self, kind: &str) {
        count(&mut self.left_out, kind, 1);
    }

    pub fn leave_out_many(&mut self, kind: &str, parts: u64) {
        count(&mut self.left_out, kind, parts);
    }

    /// Counts a record of a log that is no message. `known` lists the kinds that its reader expects, separated by spaces.
    pub(super) fn other_record(&mut self, kind: &str, known: &str) {
        self.leave_out(kind);
        if known.split_whitespace().all(|name| name != kind) {
            self.add_unknown(kind, 1);
        }
    }

    /// Counts records of a kind that this release cannot read.
    pub fn add_unknown(&mut self, kind: &str, records: u64) {
        count(&mut self.unknown, kind, records);
    }

    /// The number of records of each unknown kind.
    pub fn unknown(&self) -> &BTreeMap<String, u64> {
        &self.unknown
    }

    /// Adds `skipped`, `skipped_count`, `unstored_count`, `left_out` and `unknown_records` to a report object, where there is
    /// something to report.
    pub fn report(&self, report: &mut Value) {
        let Value::Object(report) = report else { return };
        if self.count > 0 {
            let earlier = report.get("skipped").and_then(Value::as_array);
            let mut named = earlier.cloned().unwrap_or_default();
            named.extend(
                self.named
                    .iter()
                    .map(|(place, reason)| json!({"place": place, "reason": reason})),
            );
            let count = report.get("skipped_count").and_then(Value::as_u64).unwrap_or(0) + self.count;
            report.insert("skipped".to_owned(), Value::Array(named));
            report.insert("skipped_count".to_owned(), json!(count));
        }
        if self.unstored > 0 {
            let earlier = report.get("unstored_count").and_then(Value::as_u64).unwrap_or(0);
            report.insert("unstored_count".to_owned(), json!(earlier + self.unstored));
        }
        if !self.left_out.is_empty() {
            let all = report.entry("left_out").or_insert_with(|| json!({}));
            for (kind, parts) in &self.left_out {
                all[kind] = json!(all[kind].as_u64().unwrap_or(0) + parts);
            }
        }
        if !self.unknown.is_empty() {
            report.insert("unknown_records".to_owned(), json!(self.unknown));
        }
    }
}

fn count(counts: &mut BTreeMap<String, u64>, kind: &str, more: u64) {
    let kind = short(kind);
    let has_room = counts.len() < KINDS_MAX || counts.contains_key(&kind);
    let kind = if has_room && !kind.is_empty() {
        kind
    } else {
        "other".to_owned()
    };
    *counts.entry(kind).or_default() += more;
}

fn short(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}
