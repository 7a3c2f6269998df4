//! A tenant's rules and the records that they produce: policies, permissions, quotas, approvals, audit and erasure.

pub mod approval;
pub mod audit;
pub mod erasure;
pub mod members;
pub mod permissions;
pub mod policy;
pub mod projects;
pub mod quota;
pub mod redaction;
pub mod repositories;
pub mod viewer;
