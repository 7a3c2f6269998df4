//! The operation layer. Every tool, REST route and admin route is an [`Operation`]: a typed input with a typed output.
//! [`registry`] states who may call each and where it is served, and [`execute`] is the only way to run one.
//!
//! MCP and HTTP are adapters above this module. CONTRIBUTING.md shows how to add an operation.

mod attribution;
mod audience;
mod audited;
mod context;
mod end_user;
mod execute;
mod members;
mod operation;
mod placement;
pub(crate) mod registry;
mod screening;

pub(crate) mod admin;
pub(crate) mod agent;
mod application;
mod approvals;
mod authors;
mod canonicalize_node;
mod change_scope;
mod clear;
mod convert_document;
mod convert_file;
mod curation;
mod decompose_and_store;
mod dedup_candidates;
mod delete_edge;
mod delete_node;
mod directory;
mod download;
mod export_context_bundle;
mod export_file;
mod forgotten;
mod former_tags;
mod get_edge;
mod get_node;
mod get_node_history;
mod get_related;
mod get_stats;
mod get_topics;
mod grants;
mod graph_diff;
mod handles;
mod handoff;
mod hidden_matches;
mod import_backup;
mod import_file;
mod import_vault;
mod list_conflicts;
mod list_context_scopes;
mod list_graph;
mod me;
mod memory_capabilities;
mod memory_replay;
mod observe_conversation;
mod own_projects;
mod page;
mod page_order;
mod passage_edit;
pub(crate) mod people;
mod prime_context;
mod query_graph;
mod quote;
mod recall_items;
mod related_lines;
mod resolve_conflict;
mod resources;
mod sources;
mod split_alias;
mod store_edge;
mod store_node;
mod threads;
mod timeline;
mod totals;
mod transcripts;
mod trash;
mod update_edge;
mod update_node;
mod upload;
mod usage;
mod users;
mod versions;
mod work_of;
mod writer;

pub(crate) use context::{RawBody, Request, Surface};
pub(crate) use execute::execute;
pub use operation::ToolSet;
pub(crate) use operation::{Access, Entry, Payload, Reach, Route};

/// What most operations import.
mod prelude {
    pub(super) use schemars::JsonSchema;
    pub(super) use serde::Deserialize;
    pub(super) use waggle_config::limits::*;
    pub(super) use waggle_proto::wire;

    pub(super) use super::context::Context;
    pub(super) use super::operation::{Effect, Operation, Outcome, Payload, Reply};
    pub(super) use crate::arguments::*;
    pub(super) use crate::fault::Fault;
    pub(super) use crate::model::*;
    pub(super) use crate::response::{Item, Needs, list};
}

#[cfg(test)]
mod tests;
