//! A tenant's quotas and usage.

use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::governance::quota::{Resource, UNLIMITED};

use super::erase::{send_to, target};
use crate::ops::prelude::*;

/// Setting waits for the tenant's shard.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetQuotas {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetQuota {
    /// The tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// Limit each namespace that matches NAME, PREFIX/* or *
    namespace: Option<Text<SCOPE_PART_BYTES_MAX>>,
    /// Limit key:ID, user:AUTHOR, or with * each agent
    agent: Option<Text<512>>,
    /// A count, unlimited, or none to remove the limit
    memories: Option<Text<32>>,
    /// A size such as 500MiB, unlimited or none
    stored_bytes: Option<Text<32>>,
    /// A size such as 500MiB, unlimited or none
    transcript_bytes: Option<Text<32>>,
}

output! {
    pub(crate) struct Quotas {
        tenant_id: String,
        quotas: Vec<QuotaLimit>,
        usage: Vec<QuotaUsage>,
        /// Namespaces and agents beyond the first 1,000.
        omitted?: u64,
        warnings?: Vec<String>,
    }

    pub(crate) struct QuotaLimit {
        /// tenant, namespace or agent.
        kind: String,
        name: String,
        resource: String,
        /// Null for unlimited.
        limit: Option<i64>,
    }

    pub(crate) struct QuotaUsage {
        kind: String,
        name: String,
        resource: String,
        used: u64,
        /// The limit that applies, if any.
        limit: Option<u64>,
    }
}

impl Operation for GetQuotas {
    type Output = Quotas;
    const TITLE: &str = "Show quotas";
    const DESCRIPTION: &str = "The limits, and the usage of the tenant, its namespaces and its agents.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        show(cx, &tenant, Vec::new()).await
    }
}

impl Operation for SetQuota {
    type Output = Quotas;
    const TITLE: &str = "Set a quota";
    const DESCRIPTION: &str = "Change the given limits of the tenant, or of namespaces or agents in it.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (kind, name) = match (self.namespace, self.agent) {
            (None, None) => ("tenant", String::new()),
            (Some(namespace), None) => ("namespace", namespace.0),
            (None, Some(agent)) => ("agent", agent.0),
            (Some(_), Some(_)) => return Err(Fault::validation("agent", "give namespace or agent, not both")),
        };
        let mut quotas = Vec::new();
        for (resource, text) in [
            (Resource::Memories, self.memories),
            (Resource::StoredBytes, self.stored_bytes),
            (Resource::TranscriptBytes, self.transcript_bytes),
        ] {
            if let Some(text) = text {
                quotas.push(wire::QuotaSetting {
                    kind: kind.to_owned(),
                    name: name.clone(),
                    resource: resource.word().to_owned(),
                    limit: parse_limit(resource, &text.0)?,
                });
            }
        }
        if quotas.is_empty() {
            return Err(Fault::validation("", "give memories, stored_bytes or transcript_bytes"));
        }
        let tenant = target(cx, &self.tenant_id.0).await?;
        if kind == "agent" {
            let principal = principal_of(cx, &tenant, &name).await;
            let mut resolved = Vec::new();
            for quota in quotas {
                // A limit that can never apply may have been stored earlier, and must be removable.
                if quota.limit.is_none() {
                    resolved.push(quota.clone());
                }
                if quota.limit.is_some() || principal.is_ok() {
                    let name = principal.clone()?;
                    resolved.push(wire::QuotaSetting { name, ..quota });
                }
            }
            quotas = resolved;
        }
        let request = wire::PolicyRequest {
            principal: cx.principal(),
            tenant: tenant.to_string(),
            quotas,
            ..wire::PolicyRequest::default()
        };
        let changed = cx.send_meta_within(TIMEOUT, request).await?;
        show(cx, &tenant, changed.warnings).await
    }
}

/// The author that a quota's `agent` stands for. Refuses a name that no write can have.
async fn principal_of(cx: &Context<'_>, tenant: &TenantId, agent: &str) -> Result<String, Fault> {
    let never = |why: String| {
        Err(Fault::validation(
            "agent",
            format!("this quota could never apply: {why}"),
        ))
    };
    if let Some(key_id) = agent.strip_prefix("key:") {
        let request = wire::FindKeyRequest {
            key_id: key_id.to_owned(),
            any_replica: false,
        };
        if cx
            .send_meta(request)
            .await?
            .key
            .is_none_or(|key| key.tenant_id != tenant.as_str())
        {
            return never(format!("tenant {tenant} has no such key; see `waggle key list`"));
        }
    }
    let qualified = agent.strip_prefix("user:").and_then(|user| user.split_once('#'));
    let Some((issuer, subject)) = qualified.filter(|(issuer, _)| issuer.contains("://")) else {
        return Ok(agent.to_owned());
    };
    match cx.app.auth.oidc().map(|oidc| &oidc.config) {
        Some(config) if config.issuer == issuer && config.author_claim == "sub" => Ok(format!("user:{subject}")),
        _ => never("a user is named by the value of oidc.author_claim, as user:AUTHOR".to_owned()),
    }
}

async fn show(cx: &Context<'_>, tenant: &TenantId, warnings: Vec<String>) -> Result<Reply<Quotas>, Fault> {
    let reply = send_to(cx, tenant, wire::QuotasRequest { context: None }).await?;
    let quotas = reply.settings.into_iter().map(|setting| QuotaLimit {
        kind: setting.kind,
        name: setting.name,
        resource: setting.resource,
        limit: setting.limit.filter(|limit| *limit != UNLIMITED),
    });
    let usage = reply.usage.into_iter().map(|usage| QuotaUsage {
        kind: usage.kind,
        name: usage.name,
        resource: usage.resource,
        used: usage.used,
        limit: usage.limit,
    });
    Ok(Reply::from(Quotas {
        tenant_id: tenant.to_string(),
        quotas: quotas.collect(),
        usage: usage.collect(),
        omitted: reply.omitted,
        warnings,
    }))
}

/// `None` removes the limit.
fn parse_limit(resource: Resource, text: &str) -> Result<Option<i64>, Fault> {
    let text = text.trim().to_ascii_lowercase();
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let number = text.strip_suffix(unit).and_then(|digits| digits.parse::<i64>().ok());
    let is_size = resource != Resource::Memories;
    let factor: Option<i64> = match unit.trim_start() {
        _ if text == "none" => return Ok(None),
        _ if text == "unlimited" => return Ok(Some(UNLIMITED)),
        "" => Some(1),
        "kib" if is_size => Some(1 << 10),
        "mib" if is_size => Some(1 << 20),
        "gib" if is_size => Some(1 << 30),
        "tib" if is_size => Some(1 << 40),
        _ => None,
    };
    let limit = number
        .zip(factor)
        .and_then(|(number, factor)| number.checked_mul(factor));
    limit.map(Some).ok_or_else(|| {
        let (field, units) = (
            resource.word(),
            if is_size { " of bytes, KiB, MiB, GiB or TiB" } else { "" },
        );
        let what = format!("field '{field}' is {text:?}; give a whole number{units}, unlimited or none");
        Fault::validation(field, what)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_whole_numbers_with_binary_units() {
        for (text, limit) in [
            ("0", Some(0)),
            ("2 MiB", Some(2 << 20)),
            ("Unlimited", Some(UNLIMITED)),
            ("none", None),
        ] {
            assert_eq!(parse_limit(Resource::StoredBytes, text), Ok(limit), "{text}");
        }
        for text in ["", "-1", "1.5GiB", "1GB", "KiB", "9999999999TiB"] {
            assert!(parse_limit(Resource::StoredBytes, text).is_err(), "{text}");
        }
        assert!(parse_limit(Resource::Memories, "1KiB").is_err());
    }
}
