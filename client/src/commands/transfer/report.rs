//! The report of an import: as text, and as an exit code.

use anyhow::Result;
use serde_json::Value;

use crate::failure::{self, Failure};
use crate::output::cell;

/// Fails if text that should have been stored was not.
pub fn check_complete(report: &Value) -> Result<()> {
    let losses = report["losses"].as_array().into_iter().flatten();
    let cut = losses
        .filter(|loss| loss["field"] == "content" || loss["field"] == "text")
        .count() as u64;
    match report["unstored_count"].as_u64().unwrap_or(0) + cut {
        0 => Ok(()),
        count => {
            let what = format!("{count} of the files or records could not be imported in full");
            let next = "fix the causes that the report names, and run this again";
            Err(Failure::new(failure::PARTIAL, what).next(next).into())
        }
    }
}

pub fn lines(report: &Value) -> String {
    let is_vault = report.get("format").and_then(Value::as_str) == Some("vault");
    let mut text = String::new();
    for (key, value) in report.as_object().into_iter().flatten() {
        if !matches!(key.as_str(), "conflicts" | "renamed" | "losses" | "skipped") {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            text.push_str(&format!("{key}: {value}\n"));
        }
    }
    for skipped in report.get("skipped").and_then(Value::as_array).into_iter().flatten() {
        text.push_str(&format!(
            "skipped: {}: {}\n",
            cell(&skipped["place"]),
            cell(&skipped["reason"])
        ));
    }
    for loss in report.get("losses").and_then(Value::as_array).into_iter().flatten() {
        let words = ["record", "id", "reason", "field"].map(|name| loss[name].as_str().unwrap_or_default());
        text.push_str(&format!("loss: {}\n", words.join(" ")));
    }
    let conflicts = report.get("conflicts").and_then(Value::as_array);
    for conflict in conflicts.into_iter().flatten() {
        let field = |name: &str| conflict.get(name).and_then(Value::as_str).unwrap_or_default();
        text.push_str(&format!(
            "conflict: {} {} {} {}\n",
            field(if is_vault { "path" } else { "record" }),
            field(if is_vault { "node_id" } else { "id" }),
            field("reason"),
            field(if is_vault { "field" } else { "fields" })
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_report_is_shown_with_its_conflicts_last() {
        let report = json!({
            "format": "json", "nodes_created": 2, "dry_run": false,
            "conflicts": [{"record": "node", "id": "x", "reason": "differs", "fields": "content"}],
        });
        let expected = "format: json\nnodes_created: 2\ndry_run: false\nconflict: node x differs content\n";
        assert_eq!(lines(&report), expected);
        let report = json!({
            "format": "vault", "nodes_updated": 0,
            "conflicts": [{"path": "a.md", "node_id": "x", "reason": "both_changed", "field": "content"}],
        });
        let expected = "format: vault\nnodes_updated: 0\nconflict: a.md x both_changed content\n";
        assert_eq!(lines(&report), expected);
    }

    #[test]
    fn a_report_names_what_was_truncated() {
        let report = json!({"losses": [{"record": "node", "id": "x", "field": "content", "reason": "truncated"}]});
        assert_eq!(lines(&report), "loss: node x truncated content\n");
    }
}
