//! A backup, described for programs and for people.

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;

use super::manifest::Manifest;

pub(super) fn describe(backup: &Manifest) -> Value {
    let kind = match (&backup.base, backup.erasures_only) {
        (Some(_), _) => "continuous",
        (None, true) => "erasures",
        (None, false) => "full",
    };
    json!({
        "id": backup.id,
        "state": "complete",
        "kind": kind,
        "restorable_from": backup.period().map(|period| Millis(*period.start()).to_string()),
        "restorable_until": backup.period().map(|period| Millis(*period.end()).to_string()),
        "cluster_id": backup.cluster_id,
        "line": backup.line(),
        "tenant": backup.tenant,
        "started_at": Millis(backup.started_at).to_string(),
        "finished_at": Millis(backup.finished_at).to_string(),
        "rows": backup.row_count,
        "bytes": backup.bytes(),
        "recipients": backup.recipients,
    })
}

pub(super) fn summary(backup: &Manifest) -> String {
    let kind = if backup.erasures_only { "erasures of " } else { "" };
    let scope = match &backup.tenant {
        Some(tenant) => format!("tenant {tenant}"),
        None => "the whole cluster".to_owned(),
    };
    let (rows, bytes) = (backup.row_count, backup.bytes());
    format!("backup {} ({kind}{scope}, {rows} rows, {bytes} bytes)", backup.id)
}
