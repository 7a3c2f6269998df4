//! Uploads that every gateway can import: a node keeps a copy.

use std::time::Duration;

use axum::body::Body;
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use waggle_config::limits::TRANSFER_TIME_MAX;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::NodeId;

use super::{Upload, Uploads, gone, restrict, unwritable};
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Cluster;
use crate::route::files::{FileName, next_piece};
use crate::seal::{base62, keyed_hash};
use crate::transfer::source::Source;

impl Uploads {
    /// Takes a file in, and gives a copy to a node.
    pub(crate) async fn receive_for_all(
        &self,
        cluster: &Cluster,
        caller: &Caller,
        body: Body,
        now: Millis,
    ) -> Result<Upload, Fault> {
        let mut upload = self.receive(caller, body, now).await?;
        // It goes when its caller goes away meanwhile, or no node takes it. Under its full id it stays.
        let _unnamed = self.until_dropped(upload.clone());
        let name = self.file_name(&upload.id, caller);
        let node = cluster.keep_file(&name, &upload.path).await?.0;
        let mut state = self.state.lock();
        if let Some(mut entry) = state.kept.remove(&upload.id) {
            upload.id = format!("{node}-{}", upload.id);
            entry.upload.id.clone_from(&upload.id);
            state.kept.insert(upload.id.clone(), entry);
        }
        Ok(upload)
    }

    /// The same as [`Self::find`], also for what another gateway has taken.
    pub(crate) async fn fetch(
        &self,
        cluster: &Cluster,
        id: &str,
        caller: &Caller,
        now: Millis,
    ) -> Result<Source, Fault> {
        let found = self.find(id, caller, now);
        let Some((node, chance)) = id.split_once('-') else {
            return found;
        };
        let node = node.parse().map(NodeId).map_err(|_| gone())?;
        if found.is_ok() || node.0 == 0 {
            return found;
        }
        let name = self.file_name(chance, caller);
        let mut pieces = cluster.read_file(node, &name).await?.ok_or_else(gone)?;
        let mut coming = self.begin(caller)?;
        let mut file = File::create_new(&coming.path)
            .await
            .map_err(|error| unwritable(&error))?;
        restrict(&coming.path).await;
        let receiving = async {
            let broken = |status: tonic::Status| {
                tracing::warn!(%node, %status, "an upload did not arrive from its node");
                Fault::unavailable(
                    "the upload did not arrive from its node; retry the call",
                    Duration::from_secs(5),
                )
            };
            while let Some(bytes) = next_piece(&mut pieces).await.map_err(broken)? {
                coming.count(bytes.len())?;
                file.write_all(&bytes).await.map_err(|error| unwritable(&error))?;
            }
            file.flush().await.map_err(|error| unwritable(&error))
        };
        let received = tokio::time::timeout(TRANSFER_TIME_MAX, receiving).await;
        received.map_err(|_| {
            Fault::unavailable(
                "the upload did not arrive in time; retry the call",
                Duration::from_secs(5),
            )
        })??;
        let upload = coming.finish(caller, id.to_owned(), String::new(), now);
        Ok(self.source(&upload))
    }

    fn file_name(&self, chance: &str, caller: &Caller) -> FileName {
        let (tenant, principal) = (caller.tenant.as_str().as_bytes(), caller.principal.as_bytes());
        FileName {
            owner: base62(&keyed_hash(&self.key, &[tenant]), 43),
            name: base62(&keyed_hash(&self.key, &[tenant, principal, chance.as_bytes()]), 43),
        }
    }
}
