//! What the network layer knows of its own site, and how it reaches it.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Sharing, Sites};
use waggle_domain::governance::policy::Policy;
use waggle_proto::wire::federation::{Call, Reply};

use crate::Error;

/// Maximum number of tenants shared with one peer. Each keeps one stream open.
pub const TENANTS_PER_PEER_MAX: usize = 64;

/// A copy of the meta shard's site registry and policies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    pub sites: Sites,
    pub policies: BTreeMap<TenantId, Policy>,
}

impl Directory {
    pub fn sharing(&self, tenant: &TenantId, peer: &str) -> Sharing {
        Sharing::new(self.policies.get(tenant).cloned().unwrap_or_default(), peer)
    }

    /// Whether any rule lets a tenant receive from a peer.
    pub fn receives(&self, tenant: &TenantId, peer: &str) -> bool {
        let policy = self.policies.get(tenant);
        policy.is_some_and(|policy| Sharing::stored_rules(policy, peer).any(|share| share.receive))
    }

    /// The tenants that have a rule for a peer.
    pub fn tenants(&self, peer: &str) -> Vec<TenantId> {
        let has_rule = |tenant: &&TenantId| Sharing::stored_rules(&self.policies[*tenant], peer).next().is_some();
        self.policies.keys().filter(has_rule).cloned().collect()
    }
}

/// The node that federation runs in.
pub trait Host: Send + Sync + 'static {
    /// Runs a call at the leader of the shard that it concerns.
    fn call(&self, call: Call) -> BoxFuture<'_, Result<Reply, Error>>;

    /// The site's data format, or 0 if it does not say.
    fn format(&self) -> u32 {
        0
    }

    /// Whether this node is the one that dials peers.
    fn dials(&self) -> bool;

    /// Whether this node is cut off from its cluster, so that another one should hold the connections.
    fn is_isolated(&self) -> bool;
}
