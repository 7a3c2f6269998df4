//! The settings that `waggle dev` applies, and a warning for each other one that it is given.

use anyhow::Result;
use waggle_config::checked::embedding::EmbeddingConfig;
use waggle_config::checked::{RaftConfig, RecallConfig, federation_verify_interval, raft_and_recall};
use waggle_config::identity::DataDir;
use waggle_config::raw::{Raw, Value};
use waggle_domain::cluster::meta::NodeId;

use crate::commands::model;
use crate::roles::prepare;

const TENANT_ADMIN: &str = "gateway.tenant_admin";

const PREFIXES: [&str; 4] = [
    "WAGGLE__NODE__FEDERATION_VERIFY_INTERVAL",
    "WAGGLE__RAFT__",
    "WAGGLE__RECALL__",
    "WAGGLE__EMBEDDING__",
];

pub(in crate::roles) struct Settings {
    pub(in crate::roles) verify_interval: std::time::Duration,
    pub(in crate::roles) raft: RaftConfig,
    pub(in crate::roles) recall: RecallConfig,
    /// That of `recall`, with the name under which `--model` is installed.
    pub(in crate::roles) embedding: EmbeddingConfig,
}

/// Reads the variables of [`PREFIXES`] and `--model`, and pulls the latter if it is not installed. Blocks.
pub(in crate::roles) fn prepare(flag: Option<&str>) -> Result<Settings> {
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(name, _)| PREFIXES.iter().any(|prefix| name.starts_with(prefix)));
    let mut raw = Raw::default();
    raw.overlay_environment(variables);
    if let Some(source) = flag {
        raw.overlay_flag("embedding.model", "--model", source);
    }
    let (raft, recall) = raft_and_recall(&raw)?;
    let mut embedding = recall.embedding().clone();
    if let Some(source) = flag {
        embedding.model = model::installed_name(&embedding, source)?;
    }
    Ok(Settings {
        verify_interval: federation_verify_interval(&raw)?,
        raft,
        recall,
        embedding,
    })
}

/// Warns about other variables, and about edits of the directory's configuration files. Returns `gateway.tenant_admin`.
pub(super) fn report_others(dir: &DataDir, node: NodeId) -> bool {
    let mut is_on = false;
    let mut report = |given: &Raw, written: &Raw| {
        given
            .problems()
            .iter()
            .for_each(|problem| tracing::warn!("ignored: {problem}"));
        for (key, given) in given.given() {
            match &given.value {
                Value::Text(word) if key == TENANT_ADMIN => is_on = word == "on",
                value
                    if written
                        .given()
                        .any(|(own, written)| own == key && written.value == *value) => {}
                _ => tracing::warn!(
                    "`waggle dev` ignores {key} ({}); `waggle standalone` applies it",
                    given.origin
                ),
            }
        }
    };
    for (role, text) in prepare::config_files(node, false) {
        let path = dir.config(role);
        report(&Raw::load(&path), &Raw::parse(&text, &path));
    }
    let mut variables = Raw::default();
    let is_other = |(name, _): &(String, String)| !PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    variables.overlay_environment(crate::config_file::variables().filter(is_other));
    report(&variables, &Raw::default());
    is_on
}
