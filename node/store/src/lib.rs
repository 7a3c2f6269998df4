//! RocksDB behind the ports of the domain and of the consensus library: state tables, Raft log, snapshots.
//!
//! One database per node. Every key begins with its shard; every write of a node goes through one log, so a crash loses
//! only a suffix. No type of RocksDB leaves this crate.

mod backup;
mod ballast;
mod checkpoint;
mod damage;
mod derived;
mod fault;
mod file_check;
mod free_space;
mod group_commit;
mod holders;
mod identity;
mod key_kind;
mod keys;
mod log_check;
mod moving;
mod open;
mod options;
mod paced_writer;
#[cfg(feature = "planted-bugs")]
pub mod planted;
mod raft_log;
mod row_sums;
mod scrub;
mod set_aside;
mod snapshot;
mod state_machine;
mod tables;
mod tuning;
mod usage;
mod whole_shard;

pub use backup::{put_backup_row, take_backup_row};
pub use damage::Damage;
pub use derived::{Journal, Lookups};
pub use fault::Fault;
pub use group_commit::OnFatal;
pub use identity::{FORMAT, OpenError};
pub use moving::{Page, Proof};
pub use open::Database;
pub use options::{Identity, Start, StoreOptions};
pub use raft_log::RaftLog;
pub use scrub::Scrub;
pub use state_machine::RaftStore;
pub use tables::{ShardTransaction, ShardView};
pub use usage::Usage;
