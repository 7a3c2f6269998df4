//! Reads a replica's stored log beside consensus: for recovery after the loss of a quorum, and for continuous backup.

use openraft::EntryPayload;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::Entry;
use waggle_proto::log::decode_entry;
use waggle_shard::{LogId, Position};

use super::stored::{decode, load, malformed, scan};
use crate::fault::Fault;
use crate::open::Database;

type Encoded = Vec<u8>;

impl Database {
    /// The newest entry that this node has of a shard, applied or not. Checks the whole log.
    pub fn last_entry(&self, shard: ShardId) -> Result<Option<LogId>, Fault> {
        Ok(load(self, shard)?.last.max(self.last_applied(shard)?))
    }

    /// Visits the commands that are in the log and not in the tables. Some of them may have been acknowledged.
    pub fn visit_unapplied(&self, shard: ShardId, visit: &mut dyn FnMut(&Entry)) -> Result<(), Fault> {
        let first = self.last_applied(shard)?.map_or(0, |applied| applied.index + 1);
        scan(self, shard, first..u64::MAX, |index, value| {
            if let EntryPayload::Normal(command) = decode(shard, index, value)?.payload {
                visit(&decode_entry(&command.0).map_err(|why| malformed(shard, "command", &why))?);
            }
            Ok(true)
        })
    }

    /// The encoded commands of applied entries from `first` on, up to about `bytes_max`, and whether that is all of them. Raft's
    /// own entries are empty. `None` if `first` has been purged.
    pub fn applied_commands(
        &self,
        shard: ShardId,
        first: u64,
        bytes_max: usize,
    ) -> Result<Option<(Vec<Encoded>, bool)>, Fault> {
        let end = self.last_applied(shard)?.map_or(0, |applied| applied.index + 1);
        let (mut commands, mut bytes, mut next) = (Vec::new(), 0, first);
        if first >= end {
            return Ok(Some((commands, true)));
        }
        scan(self, shard, first..end, |index, value| {
            if index != next {
                return Ok(false);
            }
            commands.push(match decode(shard, index, value)?.payload {
                EntryPayload::Normal(command) => command.0.to_vec(),
                _ => Vec::new(),
            });
            (bytes, next) = (bytes + value.len(), next + 1);
            Ok(bytes < bytes_max)
        })?;
        Ok((next > first).then_some((commands, next == end)))
    }

    fn last_applied(&self, shard: ShardId) -> Result<Option<LogId>, Fault> {
        let Some(bytes) = self.applied_state(shard)? else {
            return Ok(None);
        };
        let position = Position::decode(&bytes).map_err(|why| malformed(shard, "applied state", &why))?;
        Ok(position.applied)
    }
}
