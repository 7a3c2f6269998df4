//! The clients that a person has signed in, and invitations.

use waggle_domain::base::id::TenantId;
use waggle_domain::base::order::Order as _;
use waggle_domain::cluster::meta::ApiKey;

use super::admin::create_key::CreateKey;
use super::prelude::*;
use crate::oauth::{grants, invitations};

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListGrants {}

#[derive(Deserialize, JsonSchema)]
pub(super) struct EndGrant {
    id: Text<32>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Invite {
    #[serde(flatten)]
    key: CreateKey,
}

output! {
    pub(super) struct GrantList {
        grants: Vec<GrantInfo>,
    }

    pub(super) struct GrantInfo {
        id: String,
        client_id: String,
        /// The client may have chosen it.
        client_name: String,
        /// Empty for a device or a browser.
        redirect_uri: String,
        scopes: Vec<String>,
        /// The MCP path that its tokens are for.
        resource: String,
        created_at: String,
        renewed_at: String,
        expires_at: String,
        /// This request came with its token.
        current: bool,
        /// For Studio in an invited or added browser: that browser's ID. Ending either ends both.
        browser?: String,
    }

    pub(super) struct EndedGrant {
        id: String,
    }

    pub(super) struct Invitation {
        tenant_id: String,
        /// It works once, on the sign-in page, and is shown only here.
        invitation: String,
        /// Opens Studio with it. Absent without `gateway.public_url`.
        link?: Option<String>,
        expires_at: String,
        /// Revoking this key ends the invitation and every sign-in that came from it.
        key_id: String,
        /// The keys of the person's unused invitations, which no longer work.
        ended_key_ids?: Vec<String>,
    }
}

fn authors(cx: &Context<'_>) -> Vec<String> {
    cx.caller.authors().cloned().collect()
}

impl Operation for ListGrants {
    type Output = GrantList;
    const TITLE: &str = "List my sign-ins";
    const DESCRIPTION: &str = "The clients that the caller has allowed to act for them, newest first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut all = grants::of(cx.app, &cx.caller.tenant, &authors(cx)).await?;
        all.order_by_key(|grant| std::cmp::Reverse(grant.value.created_at));
        let grants = all
            .into_iter()
            .filter(|grant| grant.value.generation > 0)
            .map(|grant| GrantInfo {
                id: grant.id().to_owned(),
                current: cx.caller.identity.grant.as_deref() == Some(&grant.name),
                browser: grant
                    .value
                    .terms
                    .browser
                    .as_deref()
                    .map(grants::id_of)
                    .unwrap_or_default()
                    .to_owned(),
                client_id: grant.value.terms.client_id,
                client_name: grant.value.terms.client_name,
                redirect_uri: grant.value.terms.redirect_uri,
                scopes: grant.value.terms.scope.split(' ').map(str::to_owned).collect(),
                resource: grant.value.terms.path,
                created_at: time(grant.value.created_at),
                renewed_at: time(grant.value.renewed_at),
                expires_at: time(grant.expires_at.0),
            });
        Ok(GrantList {
            grants: grants.collect(),
        }
        .into())
    }
}

impl Operation for EndGrant {
    type Output = EndedGrant;
    const TITLE: &str = "End a sign-in";
    const DESCRIPTION: &str = "End one of the caller's grants. Every gateway refuses its tokens within seconds.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let all = grants::of(cx.app, &cx.caller.tenant, &authors(cx)).await?;
        let grant = all
            .iter()
            .find(|grant| grant.id() == self.id.0)
            .ok_or_else(|| Fault::new("not_found", "you have no such sign-in"))?;
        let is_person = match cx.caller.identity.grant.as_deref() {
            Some(own) => all.iter().any(|one| one.name == own && one.value.terms.is_studio()),
            None => cx.caller.principal.starts_with("key:"),
        };
        if !is_person && cx.caller.identity.grant.as_deref() != Some(&grant.name) {
            let what = "an agent's token can end only its own sign-in; end others in Studio, or with your API key";
            return Err(Fault::new("authorization_failed", what));
        }
        let own = cx.caller.scopes.words();
        if !own.contains(&"graph:write") && !grant.value.terms.scope.split(' ').all(|scope| own.contains(&scope)) {
            return Err(Fault::new(
                "authorization_failed",
                "a client that only reads cannot end a sign-in that may do more",
            ));
        }
        // The caller's own grant goes last, because a failed call needs it to be repeated.
        let mut device = grants::of_device(&all, grant);
        device.order_by_key(|one| cx.caller.identity.grant.as_deref() == Some(&one.name));
        for one in device {
            one.end(cx.app, &cx.caller.principal, "grant.ended").await?;
        }
        Ok(EndedGrant { id: self.id.0 }.into())
    }
}

impl Operation for Invite {
    type Output = Invitation;
    const TITLE: &str = "Invite a person";
    const DESCRIPTION: &str = "Create a key whose secret nobody gets, and a single-use invitation to sign in with it. The person's unused invitations end.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if cx.app.oauth.get().is_none() || cx.app.auth.oidc().is_some() {
            return Err(Fault::validation(
                "",
                "invitations need sign_in.mode = \"on\", and a gateway without an identity provider",
            ));
        }
        let person = self.key.person.clone();
        let key = self.key.create(cx, false).await?.answer.complete().structured;
        let [tenant_id, key_id] = ["tenant_id", "key_id"].map(|name| key[name].as_str().unwrap_or_default().to_owned());
        let (invitation, until) = invitations::create(cx.app, key_id.clone()).await?;
        let ended_key_ids = match person {
            Some(person) => Box::pin(end_unused(cx, &cx.admin_tenant(&tenant_id)?, &person, &key_id)).await?,
            None => Vec::new(),
        };
        Ok(Invitation {
            ended_key_ids,
            tenant_id,
            link: cx
                .app
                .public_url
                .get()
                .filter(|url| !url.is_empty())
                .map(|url| format!("{url}{}{invitation}", invitations::LINK_PATH)),
            invitation,
            expires_at: time(until.0),
            key_id,
        }
        .into())
    }
}

/// Revokes a person's other keys that have neither a secret nor a sign-in. Only an unused invitation could still open them.
async fn end_unused(cx: &Context<'_>, tenant: &TenantId, person: &str, kept: &str) -> Result<Vec<String>, Fault> {
    // Of two simultaneous invitations, the later one stays.
    let made_at = cx.app.cluster.find_key(kept).await?.key.map(|key| key.created_at);
    let mut ended = Vec::new();
    for credential in super::people::find(cx, tenant, person).await?.credentials {
        let Some(key_id) = credential.author.strip_prefix("key:").filter(|id| *id != kept) else {
            continue;
        };
        let found = cx.app.cluster.find_key(key_id).await?;
        if found.secret_hash == ApiKey::NO_SECRET
            && found
                .key
                .is_some_and(|key| key.revoked_at.is_none() && (Some(key.created_at), key_id) < (made_at, kept))
            && grants::of(cx.app, tenant, std::slice::from_ref(&credential.author))
                .await?
                .is_empty()
        {
            let request = wire::RevokeKeyRequest {
                principal: cx.principal(),
                key_id: key_id.to_owned(),
                of_tenant: tenant.to_string(),
            };
            cx.send_meta(request).await?;
            cx.app.auth.forget(key_id);
            ended.push(key_id.to_owned());
        }
    }
    Ok(ended)
}
