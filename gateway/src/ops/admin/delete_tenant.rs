//! Deletes a tenant with everything that it has.

use std::time::Duration;

use super::erase::{ErasureStatus, status};
use crate::ops::prelude::*;

/// It waits for the tenant's shard.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Deserialize, JsonSchema)]
pub(crate) struct DeleteTenant {
    id: String,
    /// The id again
    confirm: Option<String>,
}

impl Operation for DeleteTenant {
    type Output = ErasureStatus;
    const TITLE: &str = "Delete a tenant";
    const DESCRIPTION: &str = "Permanently delete a tenant's keys and data. Repeat the call until `complete`.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = cx.admin_tenant(&self.id)?;
        if self.confirm.as_deref() != Some(tenant.as_str()) {
            let what = format!("this permanently deletes all keys and data of {tenant}; repeat its id in `confirm`");
            return Err(Fault::new("confirm_required", what).with_field("confirm"));
        }
        let request = wire::PolicyRequest {
            principal: cx.principal(),
            tenant: tenant.to_string(),
            delete_tenant: true,
            ..wire::PolicyRequest::default()
        };
        cx.send_meta_within(TIMEOUT, request).await?;
        cx.app.auth.forget_tenant(&tenant);
        cx.app.transfer.uploads.forget_tenant(tenant.as_str());
        status(cx, &tenant).await
    }
}
