//! The records by which imports mask erased texts: `--records`, `--lift`, and what an erasure says of its own.

use anyhow::Result;
use serde_json::Value;

use crate::client::{Client, percent};
use crate::output::{OutputArgs, cell, table};

const PATH: &str = "/api/admin/erasures/texts";

pub(super) fn list(client: &Client, tenant: &str, output: OutputArgs) -> Result<()> {
    let reply = client.get(&format!("{PATH}?tenant_id={tenant}"))?;
    output.show(&reply, || {
        let records = reply["records"].as_array().into_iter().flatten();
        let rows = Vec::from_iter(records.map(|one| vec![cell(&one["erased_at"]), cell(&one["receipt"])]));
        if rows.is_empty() {
            return "No erased text is on record.\n".to_owned();
        }
        table(&["ERASED", "RECEIPT"], &rows)
    })
}

pub(super) fn lift(client: &Client, tenant: &str, receipt: &str, output: OutputArgs) -> Result<()> {
    let reply = client.delete(&format!("{PATH}/{}?tenant_id={tenant}", percent(receipt)))?;
    output.show(&reply, || {
        format!(
            "Lifted {}. Imports store that text again, unless another record has it.\n",
            cell(&reply["receipt"])
        )
    })
}

/// The lines of an erasure's report that concern later imports.
pub(super) fn verdict(report: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    if report["receipt"].is_string() {
        let receipt = cell(&report["receipt"]);
        lines.push(format!(
            "Imports mask this text from now on. Keep its receipt: `waggle erase --lift {receipt}` ends that."
        ));
    }
    if report["not_recorded"].is_string() {
        let why = cell(&report["not_recorded"]);
        lines.push(format!(
            "Imports will not mask this text, because {why}. Its sentences stay out of their documents."
        ));
    }
    if report["guessable"] == true {
        let warning =
            "The text is short, so an importer could find it by guessing. The audit log names whoever imports a match.";
        lines.push(warning.to_owned());
    }
    lines
}
