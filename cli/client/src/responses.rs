//! The parts of the gateway's responses that commands read. The gateway omits empty fields, and older gateways lack newer
//! ones, so every field has a default. `--json` prints the response itself.

use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Memory {
    pub(crate) id: String,
    pub(crate) label: String,
    pub(crate) content: String,
    pub(crate) content_truncated: bool,
    pub(crate) node_type: String,
    pub(crate) state: String,
    pub(crate) version: u32,
    pub(crate) tags: Vec<String>,
    pub(crate) updated_at: String,
    pub(crate) origin_site: String,
    /// Empty for the reader's own words.
    pub(crate) written_by: String,
    pub(crate) written_as: String,
    pub(crate) created: bool,
    pub(crate) deleted: bool,
    pub(crate) conflicts: Vec<Conflict>,
    pub(crate) project: String,
    pub(crate) shown_name: Option<String>,
    pub(crate) finished_project: bool,
    /// The label of the replaced memory in whose place a search shows it.
    pub(crate) replaces: String,
    /// Of a document's section.
    pub(crate) source_name: String,
    pub(crate) superseded_by: String,
    /// Of a write.
    pub(crate) audience: String,
    pub(crate) superseded: Vec<String>,
    pub(crate) nearest: Vec<RelatedLine>,
    pub(crate) readers: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RelatedLine {
    pub(crate) id: String,
    pub(crate) content: String,
    pub(crate) age: String,
    pub(crate) retired: bool,
    pub(crate) project: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Conflict {
    pub(crate) edge_id: String,
    pub(crate) with: String,
    pub(crate) state: String,
}

/// The result of a query, or of following links.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Recall {
    pub(crate) nodes: Vec<Memory>,
    pub(crate) replay_hits: Vec<Turn>,
    pub(crate) fusion_hits: Vec<Rank>,
    pub(crate) closest: Vec<Memory>,
    pub(crate) warnings: Vec<String>,
    pub(crate) hint: String,
    pub(crate) text: String,
    pub(crate) empty_reason: String,
    pub(crate) truncated: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Turn {
    pub(crate) turn_id: String,
    pub(crate) text: String,
    pub(crate) superseded: bool,
    pub(crate) possibly_outdated: bool,
    pub(crate) observed_at: String,
    pub(crate) origin_site: String,
    pub(crate) written_by: String,
    pub(crate) written_as: String,
    pub(crate) context: bool,
    pub(crate) project: String,
    pub(crate) shown_name: Option<String>,
    pub(crate) finished_project: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Rank {
    pub(crate) id: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct MemoryList {
    pub(crate) nodes: Vec<serde_json::Value>,
    pub(crate) next_cursor: Option<String>,
    #[serde(default)]
    pub(crate) warnings: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Capabilities {
    pub(crate) tenant_id: String,
    pub(crate) author: String,
    pub(crate) scopes: Vec<String>,
    pub(crate) server: Release,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Release {
    pub(crate) version: String,
    pub(crate) commit: String,
}

/// The report of an import or a hand-off.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ImportReport {
    pub(crate) format: String,
    pub(crate) scope: Scope,
    pub(crate) input_message_count: u64,
    pub(crate) transcript_records_skipped: u64,
    pub(crate) nodes_unchanged: u64,
    pub(crate) conflict_count: u64,
    pub(crate) unstored_count: u64,
    pub(crate) skipped: Vec<Finding>,
    pub(crate) losses: Vec<Finding>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Scope {
    pub(crate) project: String,
}

/// The conflicts of an upload. A hand-off has a number in their place.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ImportConflicts {
    pub(crate) conflicts: Vec<Finding>,
}

/// Something that an import skipped, cut or could not merge.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Finding {
    pub(crate) place: String,
    pub(crate) path: String,
    pub(crate) record: String,
    pub(crate) id: String,
    pub(crate) node_id: Option<String>,
    pub(crate) reason: String,
    pub(crate) field: String,
    pub(crate) fields: String,
}

/// The project page, or the lines for a prompt.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct AgentContext {
    pub(crate) lines: Vec<ContextLine>,
    pub(crate) others: Vec<ContextLine>,
    pub(crate) retired: Vec<ContextLine>,
    pub(crate) failures: Vec<RecurringFailure>,
    pub(crate) hidden_failures: Vec<RecurringFailure>,
    pub(crate) lines_omitted: usize,
    pub(crate) sections: Vec<String>,
    pub(crate) readers: String,
    pub(crate) cacheable: bool,
    pub(crate) warnings: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct RecurringFailure {
    pub(crate) id: String,
    pub(crate) command: String,
    pub(crate) error: String,
    pub(crate) explanation: String,
    pub(crate) conversations: u32,
    pub(crate) age: String,
    pub(crate) hidden_by: String,
}

#[derive(Default, Deserialize, serde::Serialize)]
#[serde(default)]
pub(crate) struct ContextLine {
    pub(crate) from_you: bool,
    pub(crate) text: String,
    pub(crate) parts: Vec<String>,
    pub(crate) content: String,
    pub(crate) origin: String,
    pub(crate) section: String,
    pub(crate) node_id: String,
    pub(crate) pinned: bool,
    pub(crate) suggested: bool,
    pub(crate) age: String,
    pub(crate) folders: Vec<String>,
    pub(crate) evidence_count: u32,
    pub(crate) branch: String,
    pub(crate) commit: String,
    pub(crate) files: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Me {
    pub(crate) repositories: Vec<String>,
    pub(crate) repository_aliases: Vec<String>,
    pub(crate) author: String,
    pub(crate) other_authors: Vec<String>,
    pub(crate) scopes: Vec<String>,
    pub(crate) person: PersonName,
    pub(crate) kind: String,
    pub(crate) personal_project: Option<String>,
    pub(crate) restricted_projects: Vec<String>,
    pub(crate) key_expires_at: Option<String>,
    pub(crate) warnings: Vec<String>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct PersonName {
    pub(crate) id: String,
    pub(crate) name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Key {
    pub(crate) key_id: String,
    pub(crate) tenant_id: String,
    pub(crate) name: String,
    pub(crate) scopes: Vec<String>,
    pub(crate) created_by: String,
    pub(crate) created_at: String,
    pub(crate) expires_at: Option<String>,
    pub(crate) revoked_at: Option<String>,
    pub(crate) unlimited: bool,
    pub(crate) permissions: Vec<String>,
    pub(crate) person: Option<PersonName>,
    pub(crate) last_used_at: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct KeyPage {
    pub(crate) keys: Vec<Key>,
    pub(crate) truncated: bool,
}

#[derive(Deserialize)]
pub(crate) struct CreatedKey {
    #[serde(flatten)]
    pub(crate) info: Key,
    pub(crate) raw_api_key: String,
    pub(crate) prefix: String,
}

#[derive(Deserialize)]
pub(crate) struct RotatedKey {
    #[serde(flatten)]
    pub(crate) successor: CreatedKey,
    pub(crate) replaces: Key,
}

#[derive(Deserialize)]
pub(crate) struct RevokedKey {
    #[serde(flatten)]
    pub(crate) info: Key,
    pub(crate) revoked: bool,
}
