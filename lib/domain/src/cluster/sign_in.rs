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

/// The display name of another site's author. The meta shard keeps it as a record of its own kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerName {
    pub tenant: TenantId,
    /// The tenant, the peer and the author, with spaces between them.
    pub name: String,
}

impl PeerName {
    pub const KIND: &str = "peer_name";
    const KEPT_MAX: u64 = 1_000_000;

    /// `None` for a row of another kind.
    pub fn of_row(key: &str) -> Option<Self> {
        let name = key.strip_prefix(&SignInRecord::key(Self::KIND, ""))?;
        let (tenant, _) = name.split_once(' ')?;
        Some(Self {
            tenant: tenant.parse().ok()?,
            name: name.to_owned(),
        })
    }

    /// Stores the record of a name, or with `None` removes it.
    pub fn change(name: String, value: Option<SignInRecord>) -> ChangeSignIn {
        ChangeSignIn {
            kind: Self::KIND.to_owned(),
            name,
            expected: None,
            value,
            kept_max: Self::KEPT_MAX,
            event: None,
        }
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
