//! A grant: one person's consent to one client. Its code and all its tokens name it, and end with it.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PersonId;
use waggle_domain::cluster::meta::KeyScopes;

use super::store::{Audited, Kind, Stored};
use super::{common, scopes_in};
use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

/// A further grant ends the one of this person that was renewed longest ago.
const PER_PERSON_MAX: usize = 100;

/// What a client has asked for.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Terms {
    pub(crate) client_id: String,
    pub(crate) client_name: String,
    /// Empty for the device flow.
    pub(crate) redirect_uri: String,
    /// Of PKCE. Only the device flow may leave it empty.
    pub(super) challenge: String,
    pub(crate) scope: String,
    pub(super) issuer: String,
    /// The MCP path of the resource.
    pub(crate) path: String,
    /// Set if the client was given a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) secret_digest: Option<String>,
    /// For Studio, the grant of the browser in which it runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) browser: Option<String>,
}

impl Terms {
    /// Only a page of the gateway itself can get the code.
    pub(crate) fn is_studio(&self) -> bool {
        self.client_id == super::OWN_CLIENT && self.redirect_uri == format!("{}/studio/", self.issuer)
    }

    /// The grant of a browser that took an invitation, or was added, has no client.
    pub(super) fn is_browser(&self) -> bool {
        self.client_id.is_empty()
    }
}

/// How the person proved who they are.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Subject {
    /// The grant ends with this API key.
    Key(String),
    Provider(Account),
}

/// What the provider last said about a person.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Account {
    /// Those of the last ID token, completed from UserInfo.
    pub(super) claims: Value,
    pub(super) from_user_info: Vec<String>,
    /// The provider's refresh token, sealed.
    pub(super) renewal: Option<String>,
    pub(super) checked_at: i64,
    /// When the check that is under way began.
    pub(super) checking_since: Option<i64>,
    /// When the first check since `checked_at` began. 0 if its failure is not to be bridged.
    pub(super) unconfirmed_since: Option<i64>,
}

impl Subject {
    /// The person as they are now, with those of the client's scopes that they have. A promotion counts only in Studio and
    /// the CLI, and never with an API key, which an agent may hold.
    pub(super) async fn caller(&self, app: &App, terms: &Terms) -> Result<Caller, Fault> {
        let (scope, administration) = (&terms.scope, KeyScopes::ADMIN_READ.with(KeyScopes::ADMIN_WRITE));
        let mut caller = match self {
            Self::Key(id) => Box::pin(app.auth.caller_of_key_id(id)).await?,
            Self::Provider(account) => Box::pin(app.auth.caller_of_claims(&account.claims, scopes_in(scope))).await?,
        };
        caller.identity.is_other_client = terms.client_id != super::OWN_CLIENT;
        if !caller.identity.is_other_client
            && common(scopes_in(scope), administration) != KeyScopes::default()
            && caller.permissions.is_none()
            && caller.grants.is_empty()
            && !caller.identity.has_secret
            && let Some(person) = caller.person()
            && Box::pin(app.sharing.of(app, &caller.tenant))
                .await?
                .administrators
                .iter()
                .any(|id| id == person.as_str())
        {
            caller.scopes = caller.scopes.with(administration);
        }
        caller.scopes = common(caller.scopes, scopes_in(scope));
        if caller.scopes == KeyScopes::default() {
            return Err(Fault::new(
                "authorization_failed",
                format!("you have none of the scopes that the client needs: {scope}"),
            ));
        }
        Ok(caller)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Grant {
    pub(crate) terms: Terms,
    pub(super) subject: Subject,
    pub(super) author: String,
    /// The number of the newest refresh token. While it is 0, the code is valid.
    pub(crate) generation: u64,
    pub(crate) created_at: i64,
    pub(crate) renewed_at: i64,
    /// When an invited person's browser will forget them, unless they sign in before.
    #[serde(default)]
    pub(super) sign_in_by: Option<i64>,
}

impl Kind for Grant {
    const NAME: &str = "grant";
    const KEPT_MAX: u64 = 1_000_000;
}

/// Grants are filed under the credential, which stays when an administrator gives it to another person.
fn prefix(tenant: &TenantId, author: &str) -> String {
    format!("{tenant}/{}/", PersonId::derived(author))
}

/// The grants that rest on these credentials.
pub(crate) async fn of(app: &App, tenant: &TenantId, authors: &[String]) -> Result<Vec<Stored<Grant>>, Fault> {
    let mut all = Vec::new();
    for prefix in authors.iter().map(|author| prefix(tenant, author)) {
        all.extend(Stored::between(app, &prefix, &format!("{prefix}~")).await?);
    }
    Ok(all)
}

/// The grants that end with this one: a browser and its tabs are one sign-in. The browser is last, so that a failed end can be repeated.
pub(crate) fn of_device<'a>(all: &'a [Stored<Grant>], one: &Stored<Grant>) -> Vec<&'a Stored<Grant>> {
    let browser = one.value.terms.browser.as_ref().unwrap_or(&one.name);
    let mut device = Vec::from_iter(
        all.iter()
            .filter(|tab| tab.value.terms.browser.as_ref() == Some(browser)),
    );
    device.extend(all.iter().find(|grant| grant.name == *browser));
    device
}

/// Returns its name.
pub(super) async fn create(
    app: &App,
    mut terms: Terms,
    subject: Subject,
    generation: u64,
    lifetime: i64,
) -> Result<String, Fault> {
    let (caller, now) = (subject.caller(app, &terms).await?, app.clock.wall());
    let earlier = of(app, &caller.tenant, std::slice::from_ref(&caller.principal)).await?;
    if let Some(idle) = earlier
        .iter()
        // A browser's grant may be the only credential of an invited person. Each visit to Studio makes a grant, and those go
        // first, so that visits sign no app out.
        .min_by_key(|grant| {
            let terms = &grant.value.terms;
            (terms.is_browser(), !terms.is_studio(), grant.value.renewed_at)
        })
        .filter(|_| earlier.len() >= PER_PERSON_MAX)
    {
        idle.end(app, "system", "grant.ended").await?;
    }
    terms.scope = caller.scopes.words().join(" ");
    let name = prefix(&caller.tenant, &caller.principal) + &hex::encode(super::tokens::random_bytes::<16>()?);
    let grant = Grant {
        terms,
        subject,
        author: caller.principal.clone(),
        generation,
        created_at: now.0,
        renewed_at: now.0,
        sign_in_by: None,
    };
    let audited = Audited {
        tenant: caller.tenant.clone(),
        actor: &caller.principal,
        event_type: "grant.created",
    };
    Stored::new(name.clone(), grant, now.plus(lifetime))
        .save(app, Some(audited))
        .await?;
    Ok(name)
}

/// The part of a grant's name that its person sees.
pub(crate) fn id_of(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or_default()
}

impl Stored<Grant> {
    pub(crate) fn id(&self) -> &str {
        id_of(&self.name)
    }

    pub(super) fn tenant(&self) -> Option<TenantId> {
        self.name.split('/').next()?.parse().ok()
    }

    pub(crate) async fn end(&self, app: &App, actor: &str, event_type: &'static str) -> Result<(), Fault> {
        self.remove(
            app,
            self.tenant().map(|tenant| Audited {
                tenant,
                actor,
                event_type,
            }),
        )
        .await?;
        app.oauth.get().inspect(|server| server.callers.invalidate(&self.name));
        Ok(())
    }
}
