//! `waggle dev --policy FILE`.

use std::path::Path;

use anyhow::{Context as _, Result};
use tonic::transport::Channel;
use waggle_client::failure::{self, Failure};
use waggle_config::policy_file::{self, Owner};
use waggle_proto::wire::PolicyRequest;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use crate::commands::policy::read_file;

/// Reads and checks the file before anything starts.
pub(super) fn read(path: &Path) -> Result<String> {
    let text = read_file(path)?;
    policy_file::parse(&text, Owner::Cluster).map_err(|problems| {
        let what = format!("the policy in {} is refused:\n{}", path.display(), problems.join("\n"));
        Failure::new(failure::CONFIGURATION, what)
    })?;
    Ok(text)
}

/// Installs it as the cluster's policy, before the gateway accepts a write.
pub(super) async fn install(channel: Channel, text: String) -> Result<()> {
    let request = PolicyRequest {
        principal: "system".to_owned(),
        file: Some(text),
        ..PolicyRequest::default()
    };
    let mut meta = MetaServiceClient::new(channel);
    let reply = meta
        .administer_policy(request)
        .await
        .context("install the policy")?
        .into_inner();
    for warning in &reply.warnings {
        tracing::warn!("policy: {warning}");
    }
    let due = reply.due.unwrap_or_default();
    tracing::info!(
        version = reply.version,
        due_to_archive = due.archived,
        due_to_prune = due.pruned,
        "installed the policy"
    );
    Ok(())
}
