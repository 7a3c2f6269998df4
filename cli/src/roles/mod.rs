//! Starting roles: the small functions between the command line and the crates that do the work.

pub(crate) mod dev;
pub(crate) mod gateway;
pub(crate) mod init;
pub(crate) mod node;
pub(crate) mod operator_key;
pub(crate) mod prepare;
pub(crate) mod rebuild;
pub(crate) mod seeds;
pub(crate) mod shard_reader;
pub(crate) mod shutdown;
pub(crate) mod standalone;

mod banner;
mod bootstrap;
mod dev_cluster;
mod hooks;
mod listed_nodes;
mod listen;
mod local_socket;
mod only_node;
mod open_files;
pub(crate) mod preflight;
mod rerank;
mod tls;
