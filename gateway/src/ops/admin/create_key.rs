use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ApiKey, KeyScopes};
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::audit::Chain;
use waggle_domain::governance::permissions::Permissions;

use super::keys::Key;
use crate::audit::recorder::Group;
use crate::keys::ApiKeyText;
use crate::ops::people::find;
use crate::ops::prelude::*;

const LIFETIME_DAYS_DEFAULT: u32 = 90;
/// A gateway takes one such share of the room that is left before it counts again.
const ROOM_SHARES: usize = 64;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateKey {
    /// Default: the caller's tenant
    pub(super) tenant_id: Name<NAME_BYTES_MAX>,
    /// What the key is for; required
    pub(super) name: Name<NAME_BYTES_MAX>,
    #[schemars(extend("default" = ["graph:read", "graph:write"], "items" = {"type": "string", "enum": KeyScopes::ALL.words()}))]
    pub(super) scopes: Vec<String>,
    /// Rules such as read=team/*, write=team/pay or transcripts=team/pay. Default: those of `person`, or else of the caller
    #[schemars(extend("x-keep-empty" = true))]
    permissions: Option<Vec<String>>,
    expires_at: Option<Time>,
    /// Default 90; 0 never expires
    expires_in_days: Option<Int<0, 3650>>,
    /// A label; the log records the real caller
    created_by: Name<NAME_BYTES_MAX>,
    /// Exempt from rate limits; operators only
    unlimited: bool,
    /// The ID of its owner. Default: a new person with the key's name
    pub(in crate::ops) person: Option<String>,
    /// The new owner is a program or a team, and has no personal memory
    pub(super) service: bool,
    /// For restoring the tenant: reaches every personal project and waits for no approval; operators only
    restore: bool,
}

output! {
    #[derive(Deserialize)]
    pub struct CreatedKey {
        #[serde(flatten)]
        info: Key,
        /// The secret. It is shown only here; the cluster stores a keyed hash.
        key: String,
        /// The same as `key`.
        raw_api_key: String,
        prefix: String,
        note: String,
    }
}

impl Operation for CreateKey {
    type Output = CreatedKey;
    const TITLE: &str = "Create a key";
    const DESCRIPTION: &str = "Create an API key. Only an operator can grant scopes that its own key lacks.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        self.create(cx, true).await
    }
}

impl CreateKey {
    /// An invitation's key has no secret.
    pub(in crate::ops) async fn create(self, cx: &Context<'_>, has_secret: bool) -> Outcome<Self> {
        let tenant_id = cx.admin_tenant(&self.tenant_id.0)?.to_string();
        if self.name.0.trim().is_empty() {
            return Err(Fault::validation(
                "name",
                "field 'name' is missing; say what the key is for",
            ));
        }
        let scopes = self
            .scopes
            .iter()
            .filter_map(|word| word.parse().ok())
            .reduce(KeyScopes::with);
        let example = "field 'scopes' must be a list such as [\"graph:read\", \"graph:write\"]";
        let scopes = scopes.ok_or_else(|| Fault::validation("scopes", example))?;
        let tenant = cx.admin_tenant(&self.tenant_id.0)?;
        let of_person = match &self.person {
            Some(person) => permissions_of(cx, &tenant, person, self.permissions.is_none()).await?,
            None => None,
        };
        let permissions = match &self.permissions {
            Some(rules) => Some(new_rules(cx, &tenant, rules).await?),
            None => of_person.clone().or_else(|| cx.caller.permissions.clone()),
        };
        let widens = of_person
            .zip(permissions.as_ref())
            .is_some_and(|(had, given)| !had.includes(given));
        let new_person_kind = self.new_owner(cx).await? as u32;
        let info = wire::KeyInfo {
            tenant_id,
            expires_at: expiry(self.expires_at, self.expires_in_days.map(|days| days.0), cx.now)?,
            name: self.name.0,
            created_by: if self.created_by.0.trim().is_empty() {
                cx.principal()
            } else {
                self.created_by.0
            },
            unlimited: self.unlimited,
            ..Default::default()
        };
        let (key, request) = generate(cx, info.granting(scopes, permissions.as_ref())).await?;
        let person = self.person.unwrap_or_default();
        let info = cx
            .send_meta(wire::CreateKeyRequest {
                person,
                new_person_kind,
                secret_hash: if has_secret {
                    request.secret_hash
                } else {
                    ApiKey::NO_SECRET.to_vec()
                },
                ..request
            })
            .await?;
        cx.app.sharing.forget(Some(&tenant));
        if widens {
            let group = Group {
                actor: cx.principal(),
                operation: cx.entry.name,
                event_type: "person.permissions.widened",
                resource_type: "person",
                status: "ok",
                error_code: "",
            };
            cx.app.audit.note(&tenant, Chain::Control, group, cx.now, []);
        }
        tracing::info!(
            key = info.key_id,
            tenant = info.tenant_id,
            by = cx.caller.principal,
            "key created"
        );
        Ok(CreatedKey::new(info, &key).into())
    }

    async fn new_owner(&self, cx: &Context<'_>) -> Result<PersonKind, Fault> {
        match (&self.person, self.service, self.restore) {
            (None, false, false) => Ok(PersonKind::Person),
            (None, true, false) => Ok(PersonKind::Service),
            (None, false, true) => cx.caller.require_operator().map(|()| PersonKind::Restore),
            (Some(_), false, false) => {
                cx.caller.require_reach("update_person", crate::ops::Reach::Tenant)?;
                Ok(PersonKind::Person)
            }
            _ => Err(Fault::validation(
                "person",
                "give at most one of person, service and restore",
            )),
        }
    }
}

/// A rule may name any project, and `.all` also selects the lines without one.
/// A rule for a renamed project also gets the name under which that is stored.
async fn new_rules(cx: &Context<'_>, tenant: &TenantId, rules: &[String]) -> Result<Permissions, Fault> {
    let mut given = Permissions::parse(rules)
        .map_err(|why| Fault::validation("permissions", format!("field 'permissions': {why}")))?;
    let sharing = cx.app.sharing.of(cx.app, tenant).await?;
    for stored in given.under_stored_names(sharing.projects.list()) {
        if cx.caller.permissions.as_ref().is_none_or(|own| own.includes(&stored)) {
            given = given.union(&stored);
        }
    }
    let with_team_lines = given.with_team_lines();
    // An administrator whose own key is older cannot hand on more than it has.
    let may_widen = cx
        .caller
        .permissions
        .as_ref()
        .is_none_or(|own| own.includes(&with_team_lines));
    Ok(if may_widen { with_team_lines } else { given })
}

/// What a person's keys allow together; without a valid one, what the latest allowed. `None` if that is everything, or if they
/// never had a key.
async fn permissions_of(
    cx: &Context<'_>,
    tenant: &TenantId,
    person: &str,
    inherits: bool,
) -> Result<Option<Permissions>, Fault> {
    let request = wire::ListKeysRequest {
        tenant_id: tenant.to_string(),
        person: person.to_owned(),
        ..Default::default()
    };
    let keys = list_keys(cx, request, |key| {
        key.owner.as_ref().is_some_and(|owner| owner.id == person)
    })
    .await?;
    if keys.is_empty()
        && inherits
        && cx.app.auth.has_restricted_groups()
        && !find(cx, tenant, person).await?.credentials.is_empty()
    {
        let what = "this person's permissions come from their groups, which a key does not have; name its permissions, or write=* and \
                    transcripts=* for all";
        return Err(Fault::validation("permissions", what));
    }
    // A removal ends all keys at one moment.
    let end = |key: &wire::KeyInfo| {
        key.revoked_at
            .into_iter()
            .chain(key.expires_at)
            .fold(cx.now.0, i64::min)
    };
    let latest = keys.iter().map(end).max();
    let own = keys.iter().filter(|key| Some(end(key)) == latest);
    let writes = |key: &wire::KeyInfo| key.granted_scopes().contains(KeyScopes::GRAPH_WRITE);
    // Beside a key that writes, an unrestricted one that only reads adds no right to write.
    let reading = Permissions::parse(&["transcripts=*".to_owned()])
        .ok()
        .filter(|_| own.clone().any(writes));
    let rules_of = |key: &wire::KeyInfo| {
        key.permissions()
            .map(|own| own.or(reading.clone().filter(|_| !writes(key))))
    };
    let rules: Result<Option<Vec<Permissions>>, _> = own.map(rules_of).collect();
    let rules = rules.map_err(|_| Fault::internal())?;
    Ok(rules.and_then(|rules| rules.into_iter().reduce(|all, one| all.union(&one))))
}

/// Generates a key with the attributes of `info` if the caller may have it, and the request that stores it.
pub(super) async fn generate(
    cx: &Context<'_>,
    info: wire::KeyInfo,
) -> Result<(ApiKeyText, wire::CreateKeyRequest), Fault> {
    if !cx.caller.is_operator() && !cx.caller.scopes.contains(info.granted_scopes()) {
        return Err(Fault::new(
            "authorization_failed",
            "a key cannot give scopes that it does not have",
        ));
    }
    if !cx.caller.covers(&info) {
        return Err(Fault::new(
            "authorization_failed",
            "a key cannot give namespace permissions that it does not have",
        ));
    }
    if !cx.caller.is_operator() && info.unlimited {
        return Err(Fault::new(
            "authorization_failed",
            "only an operator's key (tenant 'system') creates unlimited keys",
        ));
    }
    if info
        .owner
        .as_ref()
        .is_some_and(|owner| owner.kind == PersonKind::Restore as u32)
    {
        cx.caller.require_operator()?;
    }
    check_key_count(cx, &info.tenant_id).await?;
    let key = ApiKeyText::make(&cx.app.environment).map_err(|error| {
        tracing::error!(%error, "cannot generate a key");
        Fault::internal()
    })?;
    let request = wire::CreateKeyRequest {
        principal: cx.principal(),
        key: Some(wire::KeyInfo {
            key_id: key.kid().to_owned(),
            created_at: cx.now.0,
            ..info
        }),
        secret_hash: key.keyed_hash(cx.app.pepper.bytes()).to_vec(),
        ..Default::default()
    };
    Ok((key, request))
}

impl CreatedKey {
    pub(super) fn new(info: wire::KeyInfo, key: &ApiKeyText) -> Self {
        Self {
            info: info.into(),
            key: key.reveal(),
            raw_api_key: key.reveal(),
            prefix: key.prefix(),
            note: "the key is shown only now; keep it in a safe place".to_owned(),
        }
    }
}

/// The wanted keys of all pages.
async fn list_keys(
    cx: &Context<'_>,
    mut request: wire::ListKeysRequest,
    is_wanted: impl Fn(&wire::KeyInfo) -> bool,
) -> Result<Vec<wire::KeyInfo>, Fault> {
    let mut keys = Vec::new();
    loop {
        let page = cx.send_meta(request.clone()).await?;
        let last = page
            .keys
            .last()
            .filter(|_| page.truncated)
            .map(|key| (key.tenant_id.clone(), key.key_id.clone()));
        keys.extend(page.keys.into_iter().filter(&is_wanted));
        let Some(last) = last else { return Ok(keys) };
        (request.after_tenant, request.after_key) = last;
    }
}

/// Rate limits apply per key, so the number of a tenant's valid keys is limited too.
async fn check_key_count(cx: &Context<'_>, tenant: &str) -> Result<(), Fault> {
    let take = |room: Arc<AtomicUsize>| {
        room.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |room| room.checked_sub(1))
            .is_ok()
    };
    let has_room = || cx.app.key_room.get(tenant).is_some_and(take);
    if has_room() {
        return Ok(());
    }
    let lock = cx.app.counting_keys.get_with(tenant.to_owned(), Arc::default);
    let _counting = lock.lock().await;
    if has_room() {
        return Ok(());
    }
    let request = wire::ListKeysRequest {
        tenant_id: tenant.to_owned(),
        valid_only: true,
        ..Default::default()
    };
    let count = list_keys(cx, request, |_| true).await?.len();
    if count >= KEYS_PER_TENANT_MAX {
        let what = format!("the tenant has {count} keys; at most {KEYS_PER_TENANT_MAX}; revoke unused keys");
        return Err(Fault::new("limit_exceeded", what));
    }
    let room = (KEYS_PER_TENANT_MAX - count) / ROOM_SHARES;
    cx.app
        .key_room
        .insert(tenant.to_owned(), Arc::new(AtomicUsize::new(room)));
    Ok(())
}

pub(super) fn expiry(at: Option<Time>, days: Option<u32>, now: Millis) -> Result<Option<i64>, Fault> {
    match (at, days) {
        (Some(_), Some(_)) => Err(Fault::validation(
            "expires_at",
            "give expires_at or expires_in_days, not both",
        )),
        (Some(at), None) if at.0 <= now.0 => Err(Fault::validation("expires_at", "field 'expires_at' is in the past")),
        (Some(at), None) => Ok(Some(at.0)),
        (None, Some(0)) => Ok(None),
        (None, days) => Ok(Some(
            now.plus(i64::from(days.unwrap_or(LIFETIME_DAYS_DEFAULT)) * Millis::DAY)
                .0,
        )),
    }
}
