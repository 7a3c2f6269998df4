//! The shards whose rows were found damaged in this database. The record is a file, so it outlives a restart and does not depend
//! on the database.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use parking_lot::RwLock;
use waggle_config::identity::{self, Access};
use waggle_domain::cluster::meta::ShardId;

/// RocksDB begins its message with it.
const CORRUPTION: &str = "Corruption";
/// A compaction does not tell whose file it was, so no shard's verification refutes it.
pub(crate) const FOUND_BY_COMPACTION: &str = "a compaction found corrupt data";

/// See [`crate::Database::damage`].
#[derive(Debug)]
pub struct Damage {
    file: PathBuf,
    causes: RwLock<BTreeMap<ShardId, String>>,
}

impl Damage {
    /// Part of the cause of a replica that has lost entries which it had acknowledged.
    pub const WENT_BACK: &str = "its disk went back to an earlier state";

    pub(crate) fn load(directory: &Path) -> Self {
        let file = directory.join("damage");
        let bytes = std::fs::read(&file).unwrap_or_default();
        let parse = |line: &str| {
            let (shard, cause) = line.split_once(' ')?;
            Some((ShardId(shard.parse().ok()?), cause.to_owned()))
        };
        let causes = RwLock::new(String::from_utf8_lossy(&bytes).lines().filter_map(parse).collect());
        Self { file, causes }
    }

    /// Whether this copy of a shard is damaged.
    pub fn has(&self, shard: ShardId) -> bool {
        self.causes.read().contains_key(&shard)
    }

    /// Each damaged shard with the first cause. One whose replica has left stays listed, because the disk is still suspect.
    pub fn all(&self) -> BTreeMap<ShardId, String> {
        self.causes.read().clone()
    }

    /// Whether RocksDB has found a corrupt file. A compaction that meets it stops all writes.
    pub(crate) fn has_corruption(&self) -> bool {
        self.causes.read().values().any(|cause| cause.contains(CORRUPTION))
    }

    /// Records damage, unless that shard has some already. Corruption and lost entries are added to another cause. Blocks.
    pub fn record(&self, shard: ShardId, cause: &str) {
        let mut causes = self.causes.write();
        let known = causes.get(&shard);
        let is_news = |known: &String| {
            [CORRUPTION, Self::WENT_BACK]
                .iter()
                .any(|kind| cause.contains(kind) && !known.contains(kind))
        };
        if !known.is_none_or(is_news) {
            return;
        }
        tracing::error!(%shard, cause, "a replica is damaged; see `waggle status`");
        let cause = known.map_or_else(|| cause.to_owned(), |known| format!("{known}; {cause}"));
        causes.insert(shard, cause.replace(char::is_control, " "));
        self.save(&causes);
    }

    /// Forgets the damage of a shard that has passed a verification. Blocks.
    pub fn clear(&self, shard: ShardId) {
        let mut causes = self.causes.write();
        if causes
            .get(&shard)
            .is_some_and(|cause| !cause.contains(FOUND_BY_COMPACTION))
        {
            causes.remove(&shard);
            tracing::info!(%shard, "a replica has passed its verification and serves again");
            self.save(&causes);
        }
    }

    fn save(&self, causes: &BTreeMap<ShardId, String>) {
        let lines = causes.iter().map(|(shard, cause)| format!("{} {cause}\n", shard.0));
        if let Err(error) = identity::write(&self.file, lines.collect::<String>().as_bytes(), Access::Owner) {
            tracing::warn!(%error, "the list of damaged replicas was not saved, so a restart forgets its last change");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_cause_survives_a_restart_until_it_is_cleared() {
        let folder = tempfile::tempdir().unwrap();
        let damage = Damage::load(folder.path());
        damage.record(ShardId(3), "a checksum\nis wrong");
        damage.record(ShardId(3), "later");
        damage.record(ShardId(4), "outvoted");
        damage.clear(ShardId(4));
        damage.record(ShardId(5), FOUND_BY_COMPACTION);
        damage.record(ShardId(5), Damage::WENT_BACK);
        damage.clear(ShardId(5));
        let expected = BTreeMap::from([
            (ShardId(3), "a checksum is wrong".to_owned()),
            (ShardId(5), format!("{FOUND_BY_COMPACTION}; {}", Damage::WENT_BACK)),
        ]);
        assert_eq!(Damage::load(folder.path()).all(), expected);
    }
}
