//! Who asks. A credential becomes a [`Caller`] here and nowhere else; everything after reads tenant, author and scopes
//! from it.

mod claims;
mod grants;
mod identity;
mod jwks;
mod key_cache;
pub(crate) mod oidc;
mod request;
mod restricted;
mod ring_provider;
mod single_flight;
pub(crate) mod token_error;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use waggle_cache::{Cache, Expiry};
use waggle_config::checked::access::OidcConfig;
use waggle_config::limits::KEYS_CACHED_MAX;
use waggle_config::runtime::clock::Clock;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::cluster::placement::upgrade;
use waggle_domain::governance::permissions::Permissions;
pub(crate) use waggle_formats::handoff::names_tenant;
use waggle_proto::wire;

use self::request::Presented;
use crate::fault::Fault;
use crate::keys::{ApiKeyText, hash_matches};
use crate::options::Secret;
use crate::people::People;
use crate::route::Cluster;
use identity::Identity;
use key_cache::CachedKey;
use oidc::{Oidc, OidcError};
use single_flight::SingleFlight;
use token_error::TokenError;

/// Keys of this tenant administer the whole cluster; keys of any other only their own tenant.
pub const OPERATOR_TENANT: &str = "system";

/// A key that was used in this time is asked for at once, and does not wait behind those that nobody knows.
const KNOWN_KEPT: Duration = Duration::from_secs(3600);
/// Longer than any question about a key takes.
const REVOKED_KEPT: Duration = Duration::from_secs(60);
/// Questions about keys that are not known here, at the same time. Anybody can ask them, and each takes a round of the
/// meta shard; known keys do not wait for them.
const UNKNOWN_AT_ONCE: usize = 32;

/// The holder of a valid credential.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    pub(crate) tenant: TenantId,
    /// What rate limits and cursors belong to: the id of an API key, or the tenant and subject of a token.
    pub(crate) key_id: String,
    /// The author of everything done with it.
    pub(crate) principal: String,
    pub(crate) scopes: KeyScopes,
    /// None: every namespace of the tenant.
    pub(crate) permissions: Option<Permissions>,
    pub(crate) unlimited: bool,
    /// The grants of a token, if its scopes do not all reach the same namespaces. See [`Self::for_scopes`].
    pub(crate) grants: Vec<(KeyScopes, Option<Permissions>)>,
    pub(crate) identity: Identity,
}

impl Caller {
    /// Who keeps the books of a tenant whose own caller was checked before: it can do nothing that needs a scope.
    pub(crate) fn for_upkeep(tenant: TenantId) -> Self {
        Self {
            tenant,
            key_id: String::new(),
            principal: "system".to_owned(),
            scopes: KeyScopes::default(),
            permissions: None,
            unlimited: false,
            identity: Identity::default(),
            grants: Vec::new(),
        }
    }

    pub(crate) fn is_operator(&self) -> bool {
        self.tenant.as_str() == OPERATOR_TENANT && self.permissions.is_none()
    }

    pub(crate) fn require_operator(&self) -> Result<(), Fault> {
        if self.is_operator() {
            return Ok(());
        }
        Err(Fault::new(
            "authorization_failed",
            "this key administers its own tenant only; use an operator's key",
        ))
    }

    pub(crate) fn require(&self, needed: KeyScopes) -> Result<(), Fault> {
        if self.scopes.contains(needed) {
            return Ok(());
        }
        metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "scope").increment(1);
        let credential = if self.principal.starts_with("user:") || self.identity.grant.is_some() {
            "token"
        } else {
            "key"
        };
        let missing = KeyScopes::from_bits(needed.bits() & !self.scopes.bits());
        Err(Fault::new(
            "authorization_failed",
            format!(
                "this {credential} lacks the scope {}; it has {}; ask an administrator to do this, or for a {credential} that has the scope",
                missing.words().join(" and "),
                if self.scopes.words().is_empty() {
                    "none".to_owned()
                } else {
                    self.scopes.words().join(", ")
                }
            ),
        ))
    }
}

/// Outside the admin API, a request that names a tenant is refused, so that no caller believes it has selected one.
pub(crate) fn tenant_given() -> Fault {
    let what = "the tenant is the one of the credential and cannot be chosen; leave 'tenant_id' out";
    Fault::new("authorization_failed", what).with_field("tenant_id")
}

/// Checks credentials.
pub(crate) struct Auth {
    cluster: Arc<Cluster>,
    pepper: Secret,
    clock: Arc<dyn Clock>,
    rows: Cache<String, Arc<CachedKey>>,
    /// Keys that were revoked here a moment ago, and when: an answer to an older question must not bring them back.
    revoked: Cache<String, Duration>,
    unknown: Semaphore,
    /// Without sharing, the calls whose lookup ends first keep the threads busy while those of the same key run out of time.
    lookups: SingleFlight<Result<CachedKey, Fault>>,
    oidc: OnceLock<Oidc>,
    /// Tenants that tokens named and that exist.
    tenants: Cache<String, ()>,
    pub(crate) people: People,
}

impl Auth {
    /// Whether the groups of a provider's sign-in can restrict it to namespaces.
    pub(crate) fn has_restricted_groups(&self) -> bool {
        self.oidc
            .get()
            .is_some_and(|oidc| oidc.config.grants.iter().any(|grant| grant.permissions.is_some()))
    }

    /// Whether the groups of a provider's sign-in can be members of projects.
    pub(crate) fn has_provider_groups(&self) -> bool {
        self.oidc
            .get()
            .is_some_and(|oidc| claims::rechecks_groups(&oidc.config))
    }

    pub(crate) fn new(cluster: Arc<Cluster>, pepper: Secret, clock: Arc<dyn Clock>) -> Self {
        Self {
            people: People::new(Arc::clone(&cluster), Arc::clone(&clock)),
            cluster,
            pepper,
            clock,
            rows: kept_for(KNOWN_KEPT),
            revoked: kept_for(REVOKED_KEPT),
            unknown: Semaphore::new(UNKNOWN_AT_ONCE),
            lookups: SingleFlight::new(),
            oidc: OnceLock::new(),
            tenants: kept_for(KNOWN_KEPT),
        }
    }

    /// Accepts the tokens of a provider from now on. Only the first call has an effect.
    pub(crate) fn enable_oidc(&self, config: OidcConfig) -> Result<(), OidcError> {
        let oidc = Oidc::new(config, Arc::clone(&self.clock))?;
        self.oidc.get_or_init(|| oidc);
        Ok(())
    }

    pub(crate) fn oidc(&self) -> Option<&Oidc> {
        self.oidc.get()
    }

    /// Keeps the provider's signing keys fresh until `stop`.
    pub(crate) async fn watch_provider(&self, stop: &CancellationToken) {
        if let Some(oidc) = self.oidc() {
            tokio::select! {
                () = stop.cancelled() => {}
                () = Box::pin(oidc.keep_keys_fresh()) => {}
            }
        }
    }

    async fn check_token(&self, oidc: &Oidc, token: &str) -> Result<Caller, (Fault, &'static str)> {
        self.admit(oidc.caller_of(token).await.map_err(TokenError::into_refusal)?)
            .await
    }

    /// The person whom verified claims of the provider describe, within `scopes`.
    pub(crate) async fn caller_of_claims(
        &self,
        claims: &serde_json::Value,
        scopes: KeyScopes,
    ) -> Result<Caller, Fault> {
        let oidc = self.oidc().filter(|oidc| claims["iss"] == oidc.config.issuer.as_str());
        let oidc = oidc.ok_or_else(|| refused("the identity provider has changed; sign in again"))?;
        let mut claims = claims.clone();
        (claims["scope"], claims["scp"]) = (scopes.words().join(" ").into(), serde_json::Value::Null);
        let caller = claims::caller_of(&oidc.config, &claims).map_err(|error| error.into_refusal().0)?;
        self.admit(caller).await.map_err(|(fault, _)| fault)
    }

    /// The holder of a key whose secret was checked before.
    pub(crate) async fn caller_of_key_id(&self, id: &str) -> Result<Caller, Fault> {
        let CachedKey { reply: row, fetched } = self.find(id).await?;
        let info = row
            .key
            .ok_or_else(|| refused("the key behind this sign-in is gone; sign in again"))?;
        let mut caller = self.holder(info, fetched).map_err(|(fault, _)| fault)?;
        self.require_served(&caller).await?;
        caller.identity.has_secret = row.secret_hash != waggle_domain::cluster::meta::ApiKey::NO_SECRET;
        Ok(caller)
    }

    pub(crate) async fn caller_of_key(&self, key: &str) -> Result<Caller, Fault> {
        self.check_key(Presented::Key(key)).await.map_err(|(fault, _)| fault)
    }

    async fn admit(&self, mut caller: Caller) -> Result<Caller, (Fault, &'static str)> {
        let exists = self.has_tenant(&caller.tenant).await;
        if !exists.map_err(|fault| (fault, "unavailable"))? {
            let what = format!(
                "there is no tenant {}; ask your administrator to create it",
                caller.tenant
            );
            return Err(TokenError::Forbidden("no_tenant", what).into_refusal());
        }
        self.require_served(&caller)
            .await
            .map_err(|fault| (fault, "unavailable"))?;
        self.identify(&mut caller)
            .await
            .map_err(|fault| (fault, "unavailable"))?;
        if caller
            .identity
            .owner
            .as_ref()
            .is_some_and(|owner| owner.removed_at.is_some())
        {
            return Err((removed(), "revoked"));
        }
        Ok(caller)
    }

    /// Replaces the person that a token describes by the stored one, if there is one.
    async fn identify(&self, caller: &mut Caller) -> Result<(), Fault> {
        let described = caller.identity.owner.take();
        let (stored, confirmed_at) = self.people.owner(&caller.tenant, &caller.principal).await?;
        caller.identity.owner = stored.or(described);
        caller.identity.confirmed_at = confirmed_at;
        if let Some(owner) = caller
            .identity
            .owner
            .as_ref()
            .filter(|owner| owner.removed_at.is_none())
        {
            let own = owner
                .credentials
                .iter()
                .find(|credential| credential.author == caller.principal);
            self.people.note_use(
                &caller.tenant,
                &caller.principal,
                owner,
                own.and_then(|own| own.last_used_at),
            );
        }
        Ok(())
    }

    async fn placement(&self) -> Result<wire::Placement, Fault> {
        self.cluster.meta(wire::GetPlacementRequest {}).await
    }

    /// While old data waits to be raised, only an operator gets in, who may have to remove a dead node first.
    async fn require_served(&self, caller: &Caller) -> Result<(), Fault> {
        let check = |placement: &wire::Placement| upgrade::check_served(wire::format_of(placement.format));
        if caller.is_operator() || self.cluster.known_placement().is_none_or(|known| check(&known).is_ok()) {
            return Ok(());
        }
        // The raise may have happened a moment ago.
        let placement = Box::pin(self.placement()).await?;
        check(&placement).map_err(|refused| Fault::new("service_unavailable", refused.0))
    }

    async fn has_tenant(&self, tenant: &TenantId) -> Result<bool, Fault> {
        if self.tenants.contains_key(tenant.as_str()) {
            return Ok(true);
        }
        let request = wire::FindTenantRequest {
            tenant_id: tenant.as_str().to_owned(),
        };
        let reply = self.cluster.meta(request).await?;
        if reply.tenant.is_some() {
            self.tenants.insert(tenant.as_str().to_owned(), ());
        }
        Ok(reply.tenant.is_some())
    }

    async fn check_key(&self, presented: Presented<'_>) -> Result<Caller, (Fault, &'static str)> {
        let text = match presented {
            Presented::Key(text) => text,
            Presented::Nothing => return Err((refused("no credential; send Authorization: Bearer <key>"), "missing")),
            Presented::Token(_) | Presented::Other => {
                return Err((
                    refused("the bearer token is not an API key of this cluster"),
                    "unsupported",
                ));
            }
            Presented::Disagreeing => {
                return Err((
                    refused("Authorization and X-API-Key name two different credentials; send one"),
                    "disagree",
                ));
            }
        };
        let key = ApiKeyText::parse(text).map_err(|why| (refused(&why.to_string()), "malformed"))?;
        let found = self.find(key.kid()).await.map_err(|fault| (fault, "unavailable"))?;
        let row = found.reply;
        let computed = key.keyed_hash(self.pepper.bytes());
        // An unknown id is compared with nothing at the same cost, and refused with the same words.
        let stored: &[u8] = if row.key.is_some() { &row.secret_hash } else { &[0; 32] };
        let matches = hash_matches(stored, &computed);
        let (true, Some(info)) = (matches, row.key) else {
            return Err((
                refused("the API key is not valid; ask your administrator for a new one"),
                "unknown",
            ));
        };
        crate::trace::caller(&info.tenant_id, key.kid());
        let caller = self.holder(info, found.fetched)?;
        self.require_served(&caller)
            .await
            .map_err(|fault| (fault, "unavailable"))?;
        Ok(caller)
    }

    #[allow(clippy::result_large_err, reason = "its asynchronous callers return the same type")]
    fn holder(&self, info: wire::KeyInfo, fetched: Duration) -> Result<Caller, (Fault, &'static str)> {
        let now = self.clock.wall().0;
        // Whenever that was: the time is that of the meta shard's leader, whose clock may be ahead of ours.
        if info.revoked_at.is_some() {
            return Err((
                refused("the API key was revoked; ask your administrator for a new one"),
                "revoked",
            ));
        }
        if info.expires_at.is_some_and(|at| at <= now) {
            return Err((
                refused("the API key has expired; ask your administrator for a new one"),
                "expired",
            ));
        }
        let (Ok(tenant), Ok(permissions)) = (info.tenant_id.parse::<TenantId>(), info.permissions()) else {
            tracing::error!(key = info.key_id, "key row has an invalid tenant or permissions");
            return Err((Fault::internal(), "bad_row"));
        };
        let principal = format!("key:{}", info.key_id);
        match &info.owner {
            Some(owner) if owner.removed_at.is_some() => return Err((removed(), "revoked")),
            Some(owner) => self.people.note_use(&tenant, &principal, owner, info.last_used_at),
            None => {}
        }
        Ok(Caller {
            tenant,
            principal,
            key_id: info.key_id.clone(),
            scopes: info.granted_scopes(),
            permissions,
            unlimited: info.unlimited,
            identity: Identity {
                owner: info.owner.map(Arc::new),
                confirmed_at: Some(fetched),
                key_expires_at: info.expires_at,
                ..Identity::default()
            },
            grants: Vec::new(),
        })
    }
}

fn kept_for<T: Clone + Send + Sync + 'static>(time: Duration) -> Cache<String, T> {
    Cache::new(KEYS_CACHED_MAX as u64, Expiry::Live(time))
}

fn removed() -> Fault {
    refused("this person was removed from the tenant; ask an administrator")
}

fn refused(what: &str) -> Fault {
    metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "auth").increment(1);
    Fault::new("authentication_failed", what)
}
