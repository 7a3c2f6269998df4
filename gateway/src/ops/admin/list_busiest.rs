//! Who causes the cluster's load. Metrics cannot say, because they name no tenant.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use waggle_domain::base::order::Order as _;

use crate::ops::prelude::*;
use crate::route::STATUS_TIME_MAX;

/// Of each node. More than are listed, because a caller's load may be spread over several.
const ASKED: u32 = 500;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListBusiest {
    /// Of tenants, and of keys
    limit: Int<1, 100, 10>,
}

output! {
    pub(crate) struct Busiest {
        tenants: Vec<BusyTenant>,
        keys: Vec<BusyKey>,
    }

    pub(crate) struct BusyTenant {
        tenant_id: String,
        calls_per_minute: u64,
    }

    pub(crate) struct BusyKey {
        tenant_id: String,
        /// `key:ID`, or the subject of a sign-in.
        credential: String,
        /// Of its person or service.
        name?: String,
        calls_per_minute: u64,
    }
}

impl Operation for ListBusiest {
    type Output = Busiest;
    const TITLE: &str = "Busiest tenants and keys";
    const DESCRIPTION: &str = "By the calls that nodes have served for them in the last minute.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut sums: BTreeMap<(String, String), u64> = BTreeMap::new();
        for caller in cx
            .app
            .cluster
            .loads("", ASKED)
            .await
            .into_iter()
            .flat_map(|reply| reply.callers)
        {
            *sums.entry((caller.tenant, caller.principal)).or_default() += caller.calls_per_minute;
        }
        let mut sums = Vec::from_iter(sums);
        sums.order_by_key(|(_, calls)| Reverse(*calls));
        let mut busiest = Busiest::default();
        for ((tenant_id, credential), calls_per_minute) in sums {
            if credential.is_empty() {
                busiest.tenants.push(BusyTenant {
                    tenant_id,
                    calls_per_minute,
                });
            } else {
                busiest.keys.push(BusyKey {
                    tenant_id,
                    credential,
                    name: String::new(),
                    calls_per_minute,
                });
            }
        }
        busiest.tenants.truncate(self.limit.0 as usize);
        busiest.keys.truncate(self.limit.0 as usize);
        // An overloaded cluster gives its figures without the names.
        let naming = futures::future::join_all(busiest.keys.iter_mut().map(|key| add_name(cx, key)));
        let _ = tokio::time::timeout(STATUS_TIME_MAX, naming).await;
        Ok(busiest.into())
    }
}

async fn add_name(cx: &Context<'_>, key: &mut BusyKey) {
    if let Ok(tenant) = key.tenant_id.parse()
        && let Ok(owners) = cx
            .app
            .auth
            .people
            .owners(&tenant, [key.credential.clone()].into())
            .await
        && let Some(owner) = owners.values().next()
    {
        key.name.clone_from(&owner.name);
    }
}
