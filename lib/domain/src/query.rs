//! Questions about the tables. Nothing here writes.

pub mod approvals;
pub mod audit_log;
mod authorship;
pub mod erased;
pub mod erasure;
pub mod export;
pub mod fate;
pub mod federation;
mod handles;
mod hidden;
pub mod invariant;
pub mod line;
pub mod ownership;
pub mod people;
mod project_names;
pub mod sections;
mod successors;
pub mod tenant_restore;
pub mod trash;
pub mod turns;
pub mod undelete;
pub mod usage;
