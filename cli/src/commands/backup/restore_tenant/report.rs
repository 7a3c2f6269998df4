//! What a tenant's restore changes. The fields are a superset of an import's.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use waggle_client::output::{cell, table};
use waggle_domain::base::id::TenantId;

/// Missing records that are named: so many erased ones, and so many others.
const NAMED_MAX: u64 = 100;
const COUNTS: [&str; 18] = [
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
    "unsearched",
    "removed_with_peer",
    "commands",
];

pub(super) struct Report {
    replaces: bool,
    is_dry_run: bool,
    counts: BTreeMap<String, u64>,
    named: Vec<Value>,
    /// Left out for another reason than being erased.
    missing: u64,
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
        compared["missing"]
            .as_array()
            .into_iter()
            .flatten()
            .for_each(|record| self.leave_out(record));
    }

    pub(super) fn leave_out(&mut self, record: &Value) {
        let is_erased = record["reason"] == "erased";
        let count = if is_erased { &mut self.erased } else { &mut self.missing };
        *count += 1;
        if !is_erased {
            *self.counts.entry(cell(&record["reason"])).or_default() += 1;
        }
        if *count <= NAMED_MAX && (self.replaces || !is_erased) {
            self.named.push(
                json!({"record": record["record"], "id": record["id"], "reason": record["reason"], "fields": ""}),
            );
        }
    }

    /// The items that were not erased, and yet do not return whole.
    pub(super) fn incomplete(&self) -> u64 {
        self.missing + self.counts.get("trimmed").unwrap_or(&0)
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
        (fields["erased"], fields["conflict_count"], fields["conflicts"]) = (
            json!(self.erased),
            json!(self.missing + if self.replaces { self.erased } else { 0 }),
            json!(self.named),
        );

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
            ("unsearched", "Left out, because an erasure could not search them"),
            (
                "removed_with_peer",
                "Left out, because they are another site's and were removed there, expired or evicted",
            ),
            ("trimmed", "Without a field that an erasure could not search"),
            ("later_kept_for_peers", "Later, but kept as other sites' work"),
        ] {
            if fields[name] != 0 {
                text += &format!("{what}: {}\n", fields[name]);
            }
        }
        let is_change = |name: &&&str| {
            ["_created", "_updated", "_deleted"]
                .iter()
                .any(|end| name.ends_with(end))
        };
        let is_unchanged = COUNTS.iter().filter(is_change).all(|name| fields[*name] == 0);
        text + &match (self.is_dry_run, self.replaces) {
            (true, _) => "This was a dry run; nothing was changed.\n".to_owned(),
            (_, true) if is_unchanged => "No memory, link or message was changed.\n".to_owned(),
            (_, true) => format!("`waggle backup undo-restore --tenant {tenant}` takes this back.\n"),
            _ => format!("Next: `waggle key create --tenant-id {tenant}`, after applying its policy, if it had one.\n"),
        }
    }
}
