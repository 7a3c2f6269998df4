//! Lists and revokes API keys.

use crate::oauth::invitations;
use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListKeys {
    /// The `next` of the previous page
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RevokeKey {
    id: String,
}

output! {
    #[derive(Deserialize)]
    pub struct Key {
        /// The same as `key_id`.
        api_key_id: String,
        key_id: String,
        tenant_id: String,
        name: String,
        scopes: Vec<String>,
        created_by: String,
        created_at: String,
        expires_at: Option<String>,
        revoked_at: Option<String>,
        unlimited: bool,
        /// Namespace permissions. Absent: every namespace.
        permissions?: Vec<String>,
        person?: Option<PersonName>,
        /// Exact to an hour.
        last_used_at?: Option<String>,
    }

    #[derive(Deserialize)]
    pub struct KeyPage {
        keys: Vec<Key>,
        truncated: bool,
        next?: Option<String>,
    }

    /// A page of keys.
    #[schemars(rename = "KeyPage")]
    pub(crate) struct ListedKeys {
        keys: Vec<ListedKey>,
        truncated: bool,
        next?: Option<String>,
    }

    pub(crate) struct ListedKey {
        #[serde(flatten)]
        key: Key,
        /// The key belongs to an invitation that nobody has used, and that works until then.
        invited_until?: Option<String>,
    }

    #[derive(Deserialize)]
    pub struct RevokedKey {
        #[serde(flatten)]
        info: Key,
        revoked: bool,
    }
}

impl Operation for ListKeys {
    type Output = ListedKeys;
    const TITLE: &str = "List keys";
    const DESCRIPTION: &str = "The keys of a tenant. An operator who selects no tenant gets those of all tenants.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let after = self.after.unwrap_or_default();
        let (after_tenant, after_key) = after.split_once('/').unwrap_or_default();
        let request = wire::ListKeysRequest {
            tenant_id: tenant_filter(cx),
            after_tenant: after_tenant.to_owned(),
            after_key: after_key.to_owned(),
            ..Default::default()
        };
        let page = cx.send_meta(request).await?;
        let last = page.keys.last().filter(|_| page.truncated);
        let next = last.map(|last| format!("{}/{}", last.tenant_id, last.key_id));
        let covered = page.keys.into_iter().filter(|key| cx.caller.covers(key));
        let mut keys = Vec::from_iter(covered.map(|key| ListedKey {
            key: key.into(),
            invited_until: None,
        }));
        // Whoever must revoke a key needs the list more than these marks.
        if let Err(fault) = mark_invitations(cx, &mut keys).await {
            tracing::warn!(?fault, "the list of keys does not say which are pending invitations");
        }
        Ok(Reply::from(ListedKeys {
            next,
            keys,
            truncated: page.truncated,
        }))
    }
}

async fn mark_invitations(cx: &Context<'_>, keys: &mut [ListedKey]) -> Result<(), Fault> {
    let is_unused = |ListedKey { key, .. }: &ListedKey| key.revoked_at.is_none() && key.last_used_at.is_none();
    if cx.app.oauth.get().is_none() || !keys.iter().any(is_unused) {
        return Ok(());
    }
    let pending = invitations::pending(cx.app).await?;
    for listed in keys.iter_mut().filter(|listed| is_unused(listed)) {
        listed.invited_until = pending.get(&listed.key.key_id).map(|until| time(until.0));
    }
    Ok(())
}

impl Operation for RevokeKey {
    type Output = RevokedKey;
    const TITLE: &str = "Revoke a key";
    const DESCRIPTION: &str = "Revoke a key on every gateway.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if cx.caller.permissions.is_some() {
            find(cx, &self.id).await?;
        }
        let request = wire::RevokeKeyRequest {
            principal: cx.principal(),
            key_id: self.id.clone(),
            of_tenant: tenant_filter(cx),
        };
        let info = cx.send_meta(request).await?;
        cx.app.auth.forget(&self.id);
        tracing::info!(
            key = self.id,
            tenant = info.tenant_id,
            by = cx.caller.principal,
            "key revoked"
        );
        Ok(RevokedKey {
            revoked: info.revoked_at.is_some(),
            info: info.into(),
        }
        .into())
    }
}

/// A key that the caller may manage. Any other looks like an unknown one.
pub(super) async fn find(cx: &Context<'_>, id: &str) -> Result<wire::KeyInfo, Fault> {
    let tenant = tenant_filter(cx);
    let found = cx.app.cluster.find_key(id).await?.key;
    found
        .filter(|key| (tenant.is_empty() || key.tenant_id == tenant) && cx.caller.covers(key))
        .ok_or_else(|| Fault::new("not_found", "there is no such key; see `waggle key list`"))
}

/// Empty, meaning every tenant, for an operator who selected none.
pub(super) fn tenant_filter(cx: &Context<'_>) -> String {
    let own = (!cx.caller.is_operator()).then_some(&cx.caller.tenant);
    own.or(cx.selected_tenant.as_ref())
        .map(ToString::to_string)
        .unwrap_or_default()
}

impl From<wire::KeyInfo> for Key {
    fn from(key: wire::KeyInfo) -> Self {
        let scopes = key.granted_scopes().words().into_iter().map(str::to_owned).collect();
        let permissions = match key.permissions() {
            Ok(Some(rules)) => rules.given_words(),
            _ => key.restriction.map(|restriction| restriction.rules).unwrap_or_default(),
        };
        Self {
            api_key_id: key.key_id.clone(),
            key_id: key.key_id,
            tenant_id: key.tenant_id,
            name: key.name,
            scopes,
            created_by: key.created_by,
            created_at: time(key.created_at),
            expires_at: key.expires_at.map(time),
            revoked_at: key.revoked_at.map(time),
            unlimited: key.unlimited,
            person: key.owner.as_ref().and_then(PersonName::of),
            last_used_at: key.last_used_at.map(time),
            permissions,
        }
    }
}
