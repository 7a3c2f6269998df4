use super::create_key::{CreatedKey, expiry, generate};
use super::keys::{Key, find};
use crate::ops::prelude::*;
use waggle_domain::cluster::people::PersonKind;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RotateKey {
    /// The key to replace
    id: String,
    /// How long the old key still works, unless it expires earlier
    overlap_seconds: Int<0, 2_592_000, 86_400>,
    /// When the new key expires
    expires_at: Option<Time>,
    /// Default 90; 0 never expires
    expires_in_days: Option<Int<0, 3650>>,
}

output! {
    #[derive(Deserialize)]
    pub struct RotatedKey {
        #[serde(flatten)]
        successor: CreatedKey,
        /// The old key, with its new expiry.
        replaces: Key,
    }
}

/// Whoever created a key may have done so before its owner became a member, so that gives no right to it.
async fn is_member(cx: &Context<'_>, key: &wire::KeyInfo) -> Result<bool, Fault> {
    let Some(owner) = key.owner.as_ref().filter(|_| cx.caller.permissions.is_some()) else {
        return Ok(false);
    };
    let projects = super::projects::fetch(cx, &key.tenant_id).await?;
    let member_as = super::projects::member_as(&owner.id, &owner.groups);
    Ok(member_as.iter().any(|member| projects.entries().has_member(member)))
}

impl Operation for RotateKey {
    type Output = RotatedKey;
    const TITLE: &str = "Rotate a key";
    const DESCRIPTION: &str =
        "Create a key with the same tenant, name, scopes and permissions. The old key expires after the overlap.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let expires_at = expiry(self.expires_at, self.expires_in_days.map(|days| days.0), cx.now)?;
        let old = find(cx, &self.id).await?;
        if old.revoked_at.is_some() || old.expires_at.is_some_and(|at| at <= cx.now.0) {
            let what = "the key has expired or was revoked; create a new one instead";
            return Err(Fault::validation("id", what));
        }
        // The new key reaches its owner's personal memory and projects, which namespace permissions do not cover.
        let is_personal = old
            .owner
            .as_ref()
            .is_some_and(|owner| owner.kind == PersonKind::Person as u32);
        let is_own = cx.caller.is_own(&format!("key:{}", old.key_id));
        let is_protected = is_personal && !cx.caller.is_own(&old.created_by);
        if !is_own && (is_protected || is_member(cx, &old).await?) {
            cx.caller.require_reach("update_person", crate::ops::Reach::Tenant)?;
        }
        let info = wire::KeyInfo {
            created_by: cx.principal(),
            expires_at,
            ..old
        };
        let (key, successor) = generate(cx, info).await?;
        let request = wire::RotateKeyRequest {
            successor: Some(successor),
            old_key_id: self.id.clone(),
            old_expires_at: cx.now.plus(i64::from(self.overlap_seconds.0) * 1_000).0,
        };
        let reply = cx.send_meta(request).await?;
        cx.app.auth.forget(&self.id);
        let (new, old) = reply.successor.zip(reply.old).ok_or_else(Fault::internal)?;
        tracing::info!(
            key = self.id,
            successor = new.key_id,
            by = cx.caller.principal,
            "key rotated"
        );
        Ok(Reply::from(RotatedKey {
            successor: CreatedKey::new(new, &key),
            replaces: old.into(),
        }))
    }
}
