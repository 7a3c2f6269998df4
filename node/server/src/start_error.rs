//! Why a node does not start, and what that says about its data.

use waggle_config::format::Unsupported;
use waggle_store::{Fault, OpenError};

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data directory.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The shards.
    #[error(transparent)]
    Shards(#[from] waggle_shard::StartError),
    /// Stored rows cannot be read.
    #[error("read the state at start: {0}")]
    Fault(#[from] Fault),
    /// What this node keeps of the cluster.
    #[error("read this node's cluster state: {0}")]
    Cluster(String),
    /// A node that is not new, and knows no cluster.
    #[error(
        "this node is initialised but its placement data is missing. Replace it with a new node. Restore a data \
         directory only in a single-node cluster: otherwise acknowledged writes can be lost"
    )]
    NoPlacement,
    /// A damaged log would be accepted where others may count on what it lost.
    #[error(
        "--accept-damaged-log is for single-node clusters. {why}, and starting without writes that this node \
         acknowledged could lose them there too. Join a new node, then run `waggle nodes replace {node} --by NEW`. \
         Only if no other node has intact replicas, add --no-other-copies"
    )]
    OtherCopies {
        /// This node.
        node: u64,
        /// What is known of the others.
        why: String,
    },
    /// The cluster uses a format that this release does not support.
    #[error(transparent)]
    Format(#[from] Unsupported),
    /// The first entry of the cluster was not accepted.
    #[error("initialise the cluster: {0}")]
    Init(String),
}

impl StartError {
    /// Whether every further start ends like this one until somebody changes something: the data, or the configuration. What a
    /// disk that is full or slow has caused passes.
    pub fn is_lasting(&self) -> bool {
        use waggle_shard::StartError as Shards;
        match self {
            _ if self.lacks_space() => false,
            Self::Open(_) | Self::Format(_) | Self::NoPlacement | Self::OtherCopies { .. } => true,
            Self::Shards(Shards::Settings(_) | Shards::ReplicaMissing { .. } | Shards::NotAMember { .. }) => true,
            Self::Shards(Shards::Storage { fault, .. }) => fault.code != waggle_shard::Fault::FILES,
            Self::Shards(_) | Self::Fault(_) => self.is_corruption(),
            Self::Cluster(_) | Self::Init(_) => false,
        }
    }

    /// Whether the disk was full. RocksDB passes on only the system's words.
    pub fn lacks_space(&self) -> bool {
        let text = self.to_string();
        text.contains("No space left on device") || text.contains("Disk quota exceeded")
    }

    /// Whether stored bytes are wrong. A full disk, a missing mount or a downgrade is no reason to discard anything.
    pub(crate) fn is_corruption(&self) -> bool {
        use waggle_shard::StartError as Shards;
        // RocksDB's name for it, and that of `Fault::Damaged`.
        let is_named = |detail: &str| detail.contains("Corruption:") || detail.contains("stored data is corrupt");
        match self {
            Self::Open(OpenError::DamagedLog { .. }) | Self::Fault(Fault::Damaged { .. }) => true,
            Self::Open(OpenError::Database { detail, .. }) => is_named(detail),
            Self::Shards(Shards::Storage { fault, .. }) => fault.code == "store_damaged" || is_named(&fault.detail),
            // A start applies the committed entries, and openraft passes on only the text of what that met.
            Self::Shards(Shards::Consensus { why, .. }) => is_named(why),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_damage_counts_as_corruption_wherever_a_start_meets_it() {
        let (operation, detail) = ("read a snapshot", || "its hash does not match".to_owned());
        let [damaged, unread, newer] = [
            Fault::Damaged {
                operation,
                detail: detail(),
            },
            Fault::ReadFailed {
                operation,
                detail: detail(),
            },
            Fault::MalformedRow {
                key: "a row".to_owned(),
                detail: detail(),
            },
        ];
        for (fault, expected) in [(damaged, true), (unread, false), (newer, false)] {
            let errors: [StartError; 3] = [
                OpenError::Database {
                    path: "db".into(),
                    detail: fault.to_string(),
                }
                .into(),
                waggle_shard::StartError::Consensus {
                    shard: "shd_1".to_owned(),
                    why: fault.to_string(),
                }
                .into(),
                fault.into(),
            ];
            for error in errors {
                assert_eq!(error.is_corruption(), expected, "{error}");
                assert!(error.is_lasting() || !expected, "{error}");
            }
        }
    }
}
