//! The report of an import: as text, and as an exit code.

use anyhow::Result;
use serde_json::Value;

use crate::client::Client;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, print_warnings};
use crate::output::{cell, decode};
use crate::responses::{ImportConflicts, ImportReport, Me};

const QUOTED_CHARS_MAX: usize = 120;

/// Fails if text that should have been stored was not.
pub fn check_complete(report: &Value) -> Result<()> {
    let report: ImportReport = decode(report)?;
    let cut = report
        .losses
        .iter()
        .filter(|loss| loss.field == "content" || loss.field == "text")
        .count() as u64;
    match report.unstored_count + cut {
        0 => Ok(()),
        count => {
            let what = format!("{count} of the files or records could not be imported in full");
            let next = "fix the causes that the report names, and run this again";
            Err(Failure::new(failure::PARTIAL, what).next(next).into())
        }
    }
}

pub fn lines(report: &Value) -> String {
    let mut text = String::new();
    for (key, value) in report.as_object().into_iter().flatten() {
        if !matches!(
            key.as_str(),
            "conflicts" | "renamed" | "losses" | "skipped" | "rule_notes"
        ) && !key.ends_with("_pages")
        {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            text.push_str(&format!("{key}: {value}\n"));
        }
    }
    text + &findings(report)
}

/// Prints the report of an import, and fails if that is incomplete.
pub fn show(report: &Value, output: OutputArgs) -> Result<()> {
    print_warnings(report);
    output.show(report, || describe(report))?;
    check_complete(report)
}

pub(super) fn describe(report: &Value) -> String {
    super::summary::of(report) + &findings(report)
}

/// A line for each file or record that needs a look.
fn findings(report: &Value) -> String {
    let mut text = of_source(report);
    if let Some(notes) = report["rule_notes"].as_array() {
        text += "These notes are now rules for those readers. Delete any that is only your own taste:\n";
        text.extend(notes.iter().map(|path| format!("  {}\n", cell(path))));
    }
    let ImportConflicts { conflicts } = decode(report).unwrap_or_default();
    // `check_complete` reports a malformed response.
    let report: ImportReport = decode(report).unwrap_or_default();
    for skipped in report.skipped {
        text.push_str(&format!("skipped: {}: {}\n", skipped.place, skipped.reason));
    }
    for loss in report.losses {
        text.push_str(&format!(
            "loss: {} {} {} {}\n",
            loss.record, loss.id, loss.reason, loss.field
        ));
    }
    for mut conflict in conflicts {
        // The reason is the same for a deleted item and an erased one.
        if ["erased", "erased_here"].contains(&conflict.reason.as_str()) {
            conflict.reason =
                "was deleted or erased here; `import --undelete` brings back only a deleted note".to_owned();
            conflict.field.clear();
        }
        let words = if report.format == "vault" {
            [
                conflict.path,
                conflict.node_id.unwrap_or_default(),
                conflict.reason,
                conflict.field,
            ]
        } else {
            [conflict.record, conflict.id, conflict.reason, conflict.fields]
        };
        text.push_str(&format!("conflict: {}\n", words.join(" ").trim_end()));
    }
    text
}

/// What became of the pages of a named source, and of people's corrections in them.
fn of_source(report: &Value) -> String {
    let listed = |name: &str| report[name].as_array().into_iter().flatten();
    let mut lines = Vec::new();
    lines.extend(listed("removed_pages").map(|path| format!("to the trash: {}", cell(path))));
    lines.extend(listed("returned_pages").map(|path| format!("back from the trash: {}", cell(path))));
    let released = if report["dry_run"] == true {
        "would release"
    } else {
        "released"
    };
    lines.extend(listed("released_pages").map(|page| format!("{released}: {}", cell(&page["path"]))));
    // A page that returns from the trash under another name is listed above.
    for page in listed("renamed_pages").filter(|page| page["from"].is_string()) {
        lines.push(format!("renamed: {} to {}", cell(&page["from"]), cell(&page["to"])));
    }
    for conflict in listed("conflicts").filter(|_| report["source"].is_string()) {
        let correction = conflict["current"].as_str().map(|text| {
            let own = text
                .strip_prefix(&cell(&conflict["path"]))
                .and_then(|rest| rest.split_once('\n'));
            let start: String = own
                .map_or(text, |(_, own)| own)
                .chars()
                .take(QUOTED_CHARS_MAX)
                .collect();
            let what = if conflict["reason"] == "pin_ended" {
                "its text"
            } else {
                "the correction"
            };
            format!(" ({what}: {start:?})")
        });
        let [path, hint] = ["path", "hint"].map(|name| cell(&conflict[name]));
        lines.push(format!("{path}: {hint}{}", correction.unwrap_or_default()));
    }
    lines.iter().flat_map(|line| [line, "\n"]).collect()
}

/// Takes stored text out of a report that goes into a pipe, and so into the log of a CI job or an agent's conversation.
pub(super) fn withhold_restricted(report: &mut Value, client: &Client, project: Option<&str>) {
    let Some(conflicts) = report
        .get_mut("conflicts")
        .and_then(Value::as_array_mut)
        .filter(|all| !all.is_empty())
    else {
        return;
    };
    // Without a project, the files name theirs.
    let is_open = |me: Me| project.map_or(me.restricted_projects.is_empty(), |name| !me.restricts(name));
    if client.me().is_ok_and(is_open) {
        return;
    }
    for conflict in conflicts {
        for field in ["base", "vault", "current", "file"] {
            conflict.get_mut(field).map(Value::take);
        }
    }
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
