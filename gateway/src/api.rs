//! The response types of the admin API, for its clients.

pub use crate::conditions::{Condition, Severity};
pub use crate::model::person::PersonName;
pub use crate::ops::admin::create_key::CreatedKey;
pub use crate::ops::admin::finalize_upgrade::{FormatChange, Upgrade};
pub use crate::ops::admin::get_cluster::{ClusterStatus, NodeStatus, ReplicaStatus, ShardStatus};
pub use crate::ops::admin::keys::{Key, KeyPage, RevokedKey};
pub use crate::ops::admin::moves::{Move, Moves};
pub use crate::ops::admin::nodes::{JoinToken, NodeStateChange};
pub use crate::ops::admin::plan_cluster::{ClusterPlan, ReplicationChange, ShardChange};
pub use crate::ops::admin::rotate_key::RotatedKey;
pub use crate::ops::admin::shards::{LeaderTransfer, ReplicaComparison, ReplicaDigest, Verdict, Verification};
pub use crate::ops::admin::tenants::{PlacedTenant, Tenant, TenantPage};
pub use crate::ops::people::{PeoplePage, Person, PersonCredential};
