//! Creates and lists tenants.

use http::StatusCode;
use waggle_domain::base::id::{BadTenantId, TenantId};
use waggle_domain::cluster::meta::Slot;

use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListTenants {
    /// The `next` of the previous page
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetTenant {
    id: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateTenant {
    tenant_id: String,
    /// Default: the id
    name: Name<NAME_BYTES_MAX>,
}

output! {
    #[derive(Deserialize)]
    pub struct Tenant {
        tenant_id: String,
        name: String,
        status: String,
        created_at: String,
        existed: bool,
    }

    /// A tenant and where it is stored.
    #[derive(Deserialize)]
    pub struct PlacedTenant {
        #[serde(flatten)]
        tenant: Tenant,
        slot: Option<u16>,
        slot_shard: Option<u32>,
        shard: Option<u32>,
        pinned: bool,
    }

    #[derive(Deserialize)]
    pub struct TenantPage {
        tenants: Vec<PlacedTenant>,
        truncated: bool,
        next?: Option<String>,
    }
}

impl Operation for ListTenants {
    type Output = TenantPage;
    const TITLE: &str = "List tenants";
    const DESCRIPTION: &str = "All tenants for an operator, otherwise the caller's own.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let page = if cx.caller.is_operator() {
            cx.send_meta(wire::ListTenantsRequest {
                after: self.after.unwrap_or_default(),
            })
            .await?
        } else {
            let own = cx
                .send_meta(wire::FindTenantRequest {
                    tenant_id: cx.tenant().to_owned(),
                })
                .await?;
            wire::ListTenantsReply {
                tenants: Vec::from_iter(own.tenant),
                truncated: false,
            }
        };
        let placement = cx.send_meta(wire::GetPlacementRequest {}).await?;
        Ok(Reply::from(TenantPage {
            next: page
                .tenants
                .last()
                .filter(|_| page.truncated)
                .map(|last| last.tenant_id.clone()),
            tenants: page
                .tenants
                .into_iter()
                .map(|tenant| placed(tenant, &placement))
                .collect(),
            truncated: page.truncated,
        }))
    }
}

impl Operation for GetTenant {
    type Output = PlacedTenant;
    const TITLE: &str = "Get a tenant";
    const DESCRIPTION: &str = "A tenant with its slot and shard.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant_id = cx.admin_tenant(&self.id)?.to_string();
        let missing = Fault::new(
            "not_found",
            format!("there is no tenant {tenant_id}; see `waggle tenant list`"),
        );
        let tenant = cx
            .send_meta(wire::FindTenantRequest { tenant_id })
            .await?
            .tenant
            .ok_or(missing)?;
        Ok(placed(tenant, &cx.send_meta(wire::GetPlacementRequest {}).await?).into())
    }
}

impl Operation for CreateTenant {
    type Output = Tenant;
    const TITLE: &str = "Create a tenant";
    const DESCRIPTION: &str = "Create a tenant. If it exists, the status is 200 and nothing changes.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant: TenantId = self
            .tenant_id
            .parse()
            .map_err(|why: BadTenantId| Fault::validation("tenant_id", why.to_string()))?;
        let request = wire::CreateTenantRequest {
            principal: cx.principal(),
            tenant_id: tenant.to_string(),
            name: if self.name.0.is_empty() {
                self.tenant_id
            } else {
                self.name.0
            },
        };
        let tenant = cx.send_meta(request).await?;
        let status = tenant.existed.then_some(StatusCode::OK);
        let mut reply = Reply::from(Tenant::from(tenant));
        reply.status = status;
        Ok(reply)
    }
}

impl From<wire::TenantInfo> for Tenant {
    fn from(tenant: wire::TenantInfo) -> Self {
        Self {
            tenant_id: tenant.tenant_id,
            name: tenant.name,
            status: tenant.status,
            created_at: time(tenant.created_at),
            existed: tenant.existed,
        }
    }
}

fn placed(tenant: wire::TenantInfo, placement: &wire::Placement) -> PlacedTenant {
    let slot = tenant.tenant_id.parse().ok().map(|id: TenantId| Slot::of(&id).0);
    let slot_shard = slot.and_then(|slot| placement.slots.get(usize::from(slot)).copied());
    let pin = placement.pins.iter().find(|pin| pin.tenant == tenant.tenant_id);
    PlacedTenant {
        tenant: tenant.into(),
        slot,
        slot_shard,
        shard: pin.map(|pin| pin.shard).or(slot_shard),
        pinned: pin.is_some(),
    }
}
