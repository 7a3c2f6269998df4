//! When each shard was last verified here, and whether its replicas disagreed. A restart changes neither.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use waggle_config::identity::{self, Access, IdentityError};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Verified {
    pub(crate) at: Millis,
    pub(crate) is_disputed: bool,
}

pub(crate) struct History {
    file: PathBuf,
    shards: Mutex<BTreeMap<ShardId, Verified>>,
}

impl History {
    pub(super) fn load(cluster_dir: &Path) -> Self {
        let file = cluster_dir.join("verified");
        let parse = |line: &str| {
            let mut words = line.split(' ');
            let shard = ShardId(words.next()?.parse().ok()?);
            let (at, is_disputed) = (Millis(words.next()?.parse().ok()?), words.next()? == "disputed");
            Some((shard, Verified { at, is_disputed }))
        };
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let shards = Mutex::new(text.lines().filter_map(parse).collect());
        Self { file, shards }
    }

    pub(crate) fn all(&self) -> BTreeMap<ShardId, Verified> {
        self.shards.lock().clone()
    }

    /// Blocks.
    pub(crate) fn replace(&self, shards: BTreeMap<ShardId, Verified>) -> Result<(), IdentityError> {
        let line = |(shard, verified): (&ShardId, &Verified)| {
            let verdict = if verified.is_disputed { "disputed" } else { "settled" };
            format!("{} {} {verdict}\n", shard.0, verified.at.0)
        };
        let text: String = shards.iter().map(line).collect();
        *self.shards.lock() = shards;
        identity::write(&self.file, text.as_bytes(), Access::Owner)
    }
}
