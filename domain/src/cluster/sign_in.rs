//! What the gateways' authorisation server keeps in the meta shard: expiring records that change by compare-and-swap. Only
//! gateways read the values. From format 4.

use crate::base::id::TenantId;
use crate::base::time::Millis;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SignInRecord {
    /// Chosen at random by each writer, so that a repeated command knows its own work.
    pub version: u64,
    pub expires_at: Millis,
    pub value: String,
}

impl SignInRecord {
    /// The name of its row.
    pub fn key(kind: &str, name: &str) -> String {
        format!("record/{kind}/{name}")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSignIn {
    pub kind: String,
    pub name: String,
    /// The version that must be stored, with 0 for none. `None` for any.
    pub expected: Option<u64>,
    /// `None` removes the record.
    pub value: Option<SignInRecord>,
    /// Beyond this number of records of the kind, the one that would expire first is removed.
    pub kept_max: u64,
    /// The tenant and the type of an audit event.
    pub event: Option<(TenantId, String)>,
}
