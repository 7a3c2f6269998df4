//! Another operator's key for a cluster whose operators have lost theirs. The certificate of a gateway and the pepper are
//! enough: whoever has both can answer for any key anyhow.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use tonic::Status;
use waggle_config::GatewayConfig;
use waggle_config::identity;
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_config::runtime::clock::System;
use waggle_proto::wire::GetPlacementRequest;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use super::bootstrap::Bootstrap;
use super::dev;
use super::seeds::{Expected, Found};

/// Longest time for one node to make the key.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(10);

/// Makes the key in `file`; a run that was interrupted goes on with the key that is there.
pub(crate) fn run(config: &GatewayConfig, expected: &Expected, file: &Path) -> Result<()> {
    let pepper = identity::read_secret(config.pepper_file())?;
    dev::keep_files_private();
    dev::runtime()?.block_on(async {
        let found = Found::of_gateway(config, expected).await?;
        let mut nodes = Vec::from_iter(found.channels);
        nodes.sort_by_key(|(node, _)| !found.answered.contains(node));
        let mut last = None;
        // Only the node that leads the meta shard can do it.
        for (node, channel) in nodes {
            let mut meta = MetaServiceClient::new(channel).max_decoding_message_size(RPC_BYTES_MAX);
            let told = tokio::time::timeout(ATTEMPT_TIME_MAX, meta.get_placement(GetPlacementRequest {})).await;
            if !matches!(told, Ok(Ok(told)) if told.get_ref().cluster_id == found.placement.cluster.0) {
                continue;
            }
            let mut bootstrap = Bootstrap {
                meta,
                pepper: &pepper,
                clock: &System::new(),
            };
            let made = bootstrap.operator(file, config.environment());
            match tokio::time::timeout(ATTEMPT_TIME_MAX, made).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(error)) if is_elsewhere(&error) => last = Some(error),
                Ok(Err(error)) => return Err(error),
                Err(_) => tracing::debug!(%node, "the request timed out"),
            }
        }
        match last {
            Some(error) => Err(error)
                .context("no node could create the key; does the meta shard have a leader? See `waggle status`"),
            None => bail!("no node in gateway.nodes is reachable"),
        }
    })
}

/// For `waggle standalone` or `waggle dev`, which must be running on this directory. Returns the key's file.
pub(crate) fn of_only_node(root: &Path, out: Option<&Path>) -> Result<PathBuf> {
    let dir = identity::DataDir::new(root);
    let settings = dir.config("standalone");
    let mut environment = "dev".to_owned();
    if settings.exists() {
        waggle_config::checked::gateway(&crate::config_file::load(&settings))?
            .environment()
            .clone_into(&mut environment);
    }
    dev::keep_files_private();
    dev::runtime()?.block_on(async {
        let channel = super::local_socket::connect(root).await?;
        let mut bootstrap = Bootstrap {
            meta: MetaServiceClient::new(channel).max_decoding_message_size(RPC_BYTES_MAX),
            pepper: &identity::read_secret(&dir.pepper())?,
            clock: &System::new(),
        };
        let file = out.map_or_else(|| dir.operator_key(), Path::to_owned);
        // The directory's own file may still have the key that was revoked, which is why a new one is wanted.
        if out.is_none() && bootstrap.has_ended(&file).await? {
            std::fs::remove_file(&file).with_context(|| format!("remove {}", file.display()))?;
        }
        bootstrap.operator(&file, &environment).await?;
        Ok(file)
    })
}

/// Whether another node may do better.
fn is_elsewhere(error: &anyhow::Error) -> bool {
    // What is wrong with a file or the pepper is so with every node.
    error.chain().any(|cause| cause.is::<Status>())
}
