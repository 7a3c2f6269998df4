//! The policy of the cluster, or of the tenant that `tenant_id` names.

use std::time::Duration;

use waggle_config::policy_file::FILE_BYTES_MAX;

use crate::ops::prelude::*;
use crate::ops::transcripts::SweepReport;

/// Applying waits for the data shards.
const TIMEOUT: Duration = Duration::from_secs(45);

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetPolicy {
    /// Also explain the settings of this namespace
    namespace: Option<Text<SCOPE_PART_BYTES_MAX>>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ApplyPolicy {
    /// The TOML file. An empty one removes the policy
    #[schemars(extend("x-keep-empty" = true))]
    policy: Text<FILE_BYTES_MAX>,
    /// Check and count, but change nothing
    dry_run: bool,
}

output! {
    pub(crate) struct PolicyState {
        version: u64,
        policy: String,
        applied: bool,
        warnings: Vec<String>,
        due?: Option<SweepReport>,
        settings?: Vec<PolicySetting>,
    }

    pub(crate) struct PolicySetting {
        name: String,
        value: String,
        source: String,
    }
}

impl Operation for GetPolicy {
    type Output = PolicyState;
    const TITLE: &str = "Show a policy";
    const DESCRIPTION: &str = "The cluster's policy as TOML, or with ?tenant_id= a tenant's.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::PolicyRequest {
            namespace: self.namespace.map(|namespace| namespace.0),
            ..wire::PolicyRequest::default()
        };
        administer(cx, request).await
    }
}

impl Operation for ApplyPolicy {
    type Output = PolicyState;
    const TITLE: &str = "Apply a policy";
    const DESCRIPTION: &str =
        "Replace the cluster's policy, or with ?tenant_id= a tenant's, and count the turns that are due.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::PolicyRequest {
            file: Some(self.policy.0),
            dry_run: self.dry_run,
            ..wire::PolicyRequest::default()
        };
        administer(cx, request).await
    }
}

async fn administer(cx: &Context<'_>, mut request: wire::PolicyRequest) -> Result<Reply<PolicyState>, Fault> {
    request.principal = cx.principal();
    request.tenant = cx.selected_tenant.as_ref().map(ToString::to_string).unwrap_or_default();
    let reply = cx.send_meta_within(TIMEOUT, request).await?;
    cx.app.sharing.forget(cx.selected_tenant.as_ref());
    let settings = reply.settings.into_iter().map(|setting| PolicySetting {
        name: setting.name,
        value: setting.value,
        source: setting.source,
    });
    Ok(Reply::from(PolicyState {
        version: reply.version,
        policy: reply.file,
        applied: reply.applied,
        warnings: reply.warnings,
        due: reply.due.map(SweepReport::from),
        settings: settings.collect(),
    }))
}
