//! The counts of an import's report, as sentences.

use serde_json::Value;

use crate::output::cell;

const MEMORIES: [(&str, &str); 4] = [
    ("nodes_created", "new"),
    ("nodes_updated", "changed"),
    ("nodes_removed", "removed"),
    ("nodes_unchanged", "unchanged"),
];
const MESSAGES: [(&str, &str); 2] = [
    ("transcript_records_written", "new"),
    ("transcript_records_skipped", "already stored"),
];
/// Fields that the sentences or the findings cover, or that only say what was read.
const COVERED: [&str; 14] = [
    "rule_notes",
    "format",
    "dry_run",
    "source",
    "pages",
    "warnings",
    "conflicts",
    "renamed",
    "losses",
    "skipped",
    "scope",
    "strategy",
    "tenant_id",
    "schema_version",
];

fn counts(report: &Value, noun: &str, fields: &[(&str, &str)]) -> String {
    let mut parts = Vec::new();
    for (field, word) in fields {
        if let Some(count @ 1..) = report[field].as_u64() {
            parts.push(format!("{count} {word}"));
        }
    }
    if parts.is_empty() {
        return String::new();
    }
    format!(" {noun}: {}.", parts.join(", "))
}

/// `None` for a value that says nothing.
fn plain(value: &Value) -> Option<String> {
    let text = match value {
        Value::Object(fields) => {
            let pairs = fields
                .iter()
                .filter_map(|(name, value)| Some(format!("{name} ({})", plain(value)?)));
            Vec::from_iter(pairs).join(", ")
        }
        _ => cell(value),
    };
    Some(text).filter(|text| !matches!(text.as_str(), "" | "-" | "0" | "false"))
}

pub(super) fn of(report: &Value) -> String {
    let is_trial = report["dry_run"] == true;
    let mut text = String::from(if is_trial {
        "This is a trial, and stores nothing."
    } else {
        "The import has ended."
    });
    let changes = if let Some(pages) = report["pages"].as_u64() {
        let source = report["source"].as_str().map(|name| format!(" for the source {name}"));
        text += &format!(" Pages read{}: {pages}.", source.unwrap_or_default());
        // There, the last count is one of pages.
        counts(report, "Sections", &MEMORIES[..3])
    } else {
        counts(report, "Memories", &MEMORIES) + &counts(report, "Messages", &MESSAGES)
    };
    text += if changes.is_empty() {
        " No memory changes."
    } else {
        &changes
    };
    text.push('\n');
    // Each format has further counts, of which none may be lost.
    for (field, value) in report.as_object().into_iter().flatten() {
        let is_counted = MEMORIES.iter().chain(&MESSAGES).any(|(name, _)| name == field);
        if is_counted || COVERED.contains(&field.as_str()) || field.ends_with("_pages") {
            continue;
        }
        if let Some(value) = plain(value) {
            let words = field.replace("stub_nodes", "placeholders").replace("edges", "links");
            text += &format!(
                "{}: {value}\n",
                words
                    .replace("nodes", "memories")
                    .replace("transcripts", "messages")
                    .replace("sessions", "conversations")
                    .replace('_', " ")
            );
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_summary_has_every_count_but_the_zeros() {
        let report = json!({
            "format": "vault", "source": "wiki", "pages": 3, "nodes_created": 4, "nodes_updated": 0, "nodes_unchanged": 1,
            "edges_created": 0, "left_out": {"draft": 2}, "warnings": ["a.md: cut"],
        });
        assert_eq!(
            of(&report),
            "The import has ended. Pages read for the source wiki: 3. Sections: 4 new.\nleft out: draft (2)\n"
        );
        assert_eq!(
            of(&json!({"dry_run": true})),
            "This is a trial, and stores nothing. No memory changes.\n"
        );
    }
}
