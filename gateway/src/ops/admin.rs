//! Operations of the admin listener. The CLI deserialises their output types, which `crate::api` exports.

pub(crate) mod audit;
pub(crate) mod create_key;
pub(crate) mod delete_tenant;
pub(crate) mod edit_projects;
pub(crate) mod end_user_notes;
pub(crate) mod erase;
pub(crate) mod erased_texts;
pub(crate) mod finalize_upgrade;
pub(crate) mod get_cluster;
pub(crate) mod keys;
pub(crate) mod list_busiest;
pub(crate) mod moves;
pub(crate) mod nodes;
pub(crate) mod plan_cluster;
pub(crate) mod policy;
pub(crate) mod project_members;
mod project_report;
pub(crate) mod projects;
pub(crate) mod quotas;
pub(crate) mod restore_tenant;
pub(crate) mod retention;
pub(crate) mod rotate_key;
pub(crate) mod service_key;
pub(crate) mod shards;
pub(crate) mod sites;
pub(crate) mod team;
pub(crate) mod tenants;
