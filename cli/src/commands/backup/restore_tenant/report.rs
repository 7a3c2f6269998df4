//! What a tenant's restore changes. The fields are a superset of an import's.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use waggle_client::output::{cell, table};
use waggle_domain::base::id::TenantId;

/// Missing records that are named.
const NAMED_MAX: usize = 100;
const COUNTS: [&str; 16] = [
    "nodes_created",
    "nodes_updated",
    "nodes_unchanged",
    "edges_created",
    "edges_updated",
    "edges_unchanged",
    "transcripts_created",
    "sessions_created",
    "tombstones_created",
    "dangling_edges_dropped",
    "later_nodes_deleted",
    "later_edges_deleted",
    "later_transcripts_deleted",
    "later_kept_for_peers",
    "trimmed",
    "commands",
];

pub(super) struct Report {
    replaces: bool,
    is_dry_run: bool,
    counts: BTreeMap<String, u64>,
    named: Vec<Value>,
    pub(super) missing: u64,
    /// A copy is expected to lack what was erased, so there it does not count as missing.
    erased: u64,
}

impl Report {
    pub(super) const fn new(replaces: bool, is_dry_run: bool) -> Self {
        Self {
            replaces,
            is_dry_run,
            counts: BTreeMap::new(),
            named: Vec::new(),
            missing: 0,
            erased: 0,
        }
    }

    pub(super) fn add(&mut self, compared: &Value) {
        *self.counts.entry("commands".to_owned()).or_default() += 1;
        for (name, count) in compared["counts"].as_object().into_iter().flatten() {
            *self.counts.entry(name.clone()).or_default() += count.as_u64().unwrap_or_default();
        }
        for record in compared["missing"].as_array().into_iter().flatten() {
            self.erased += u64::from(record["reason"] == "erased");
            if self.replaces || record["reason"] != "erased" {
                self.missing += 1;
                if self.named.len() < NAMED_MAX {
                    self.named.push(json!({"record": record["record"], "id": record["id"], "reason": record["reason"], "fields": ""}));
                }
            }
        }
    }

    pub(super) fn fields(&self, tenant: &TenantId, keeps_later: bool) -> Value {
        let mut fields =
            json!({"tenant_id": tenant.as_str(), "format": "json", "dry_run": self.is_dry_run, "hash_verified": true});
        for name in COUNTS {
            fields[name] = json!(
                self.counts
                    .get(name)
                    .filter(|_| !(keeps_later && name.starts_with("later_")))
                    .unwrap_or(&0)
            );
        }
        (fields["erased"], fields["conflict_count"], fields["conflicts"]) =
            (json!(self.erased), json!(self.missing), json!(self.named));
        fields
    }

    pub(super) fn text(&self, tenant: &TenantId, fields: &Value) -> String {
        let row = |(title, kind): (&str, &str)| {
            let names = [
                format!("{kind}_created"),
                format!("{kind}_updated"),
                format!("later_{kind}_deleted"),
            ];
            [title.to_owned()]
                .into_iter()
                .chain(names.map(|name| cell(&fields[name])))
                .collect()
        };
        let mut text = table(
            &["KIND", "RETURNED", "REVERTED", "REMOVED"],
            &[("memories", "nodes"), ("links", "edges"), ("turns", "transcripts")].map(row),
        );
        for (name, what) in [
            ("erased", "Erased, and left out"),
            ("trimmed", "Without a field that an erasure could not search"),
            ("later_kept_for_peers", "Later, but kept as other sites' work"),
        ] {
            if fields[name] != 0 {
                text += &format!("{what}: {}\n", fields[name]);
            }
        }
        text + &match (self.is_dry_run, self.replaces) {
            (true, _) => "This was a dry run; nothing was changed.\n".to_owned(),
            (_, true) => format!("`waggle backup undo-restore --tenant {tenant}` takes this back.\n"),
            _ => format!("Next: `waggle key create --tenant-id {tenant}`, after applying its policy, if it had one.\n"),
        }
    }
}
