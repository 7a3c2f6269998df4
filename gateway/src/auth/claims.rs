//! Maps the claims of a verified access token to tenant, author, scopes and namespace permissions.

use serde_json::Value;
use waggle_config::checked::access::{Grant, OidcConfig};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PersonId;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::cluster::people::PersonKind;
use waggle_proto::wire::PersonInfo;

use super::identity::Identity;
use super::token_error::TokenError;
use super::{Caller, OPERATOR_TENANT};

/// With its prefix, an author must fit the 256 bytes of an API key's `created_by`.
const NAME_BYTES_MAX: usize = 250;
/// In a grant, names a service instead of a group.
const SERVICE_PREFIX: &str = "client_id=";

pub(super) fn caller_of(config: &OidcConfig, claims: &Value) -> Result<Caller, TokenError> {
    let subject = name(claims, "sub")?;
    let service = service_of(claims);
    // Claims about a person, such as Okta's `uid`, are absent from a service's token.
    let has_author = claim(claims, &config.author_claim).is_some();
    let author = if service.is_some() && !has_author {
        subject
    } else {
        name(claims, &config.author_claim)?
    };
    let claimed_tenant = match &config.tenant_claim {
        Some(path) => Some(name(claims, path)?),
        None => None,
    };
    let client_group = service.map(|client| format!("{SERVICE_PREFIX}{client}"));
    let mut groups = texts(claim(claims, &config.groups_claim));
    groups.retain(|group| !group.starts_with(SERVICE_PREFIX));
    groups.extend(client_group.as_deref());
    let (tenant, granted) = grant_for(&config.grants, &groups, claimed_tenant).map_err(|error| match error {
        TokenError::Forbidden("no_grant", _) if has_group_overage(claims, &config.groups_claim) => {
            let what = format!(
                "the provider left the claim '{}' out because this user has too many groups (group overage); ask your \
                 administrator to use app roles, or to send only the groups that are assigned to the application",
                config.groups_claim
            );
            TokenError::Forbidden("group_overage", what)
        }
        other => other,
    })?;
    let scopes = KeyScopes::from_bits(granted.bits() & token_scopes(claims).bits());
    if scopes == KeyScopes::default() {
        let what = format!(
            "the token has none of the scopes that this user may use; sign in again and request {}",
            granted.words().join(" ")
        );
        return Err(TokenError::NoScope(what));
    }
    let matching = config
        .grants
        .iter()
        .filter(|grant| is_member(grant, &groups) && tenant_of(grant, claimed_tenant).is_some());
    let principal = format!("user:{author}");
    let shown = ["name", "preferred_username", "email"]
        .into_iter()
        .find_map(|claim| name(claims, claim).ok());
    let owner = PersonInfo {
        id: PersonId::derived(&principal).to_string(),
        name: service.or(shown).unwrap_or(author).to_owned(),
        kind: if service.is_some() {
            PersonKind::Service
        } else {
            PersonKind::Person
        } as u32,
        ..PersonInfo::default()
    };
    let provider_groups = groups.iter().filter(|_| rechecks_groups(config));
    let caller = Caller {
        identity: Identity {
            owner: Some(owner.into()),
            provider_groups: provider_groups.map(|group| (*group).to_owned()).collect(),
            ..Identity::default()
        },
        // Rate limits and cursors follow the user across token renewals. The id of an API key has no colon.
        key_id: format!("user:{tenant}/{subject}"),
        principal,
        tenant,
        scopes,
        permissions: None,
        unlimited: false,
        grants: Vec::new(),
    };
    Ok(caller.with_grants(
        matching
            .map(|grant| (grant.scopes, grant.permissions.clone()))
            .collect(),
    ))
}

/// Only a grant that names a group makes the gateway ask the provider again. Without one, groups would last as long as a sign-in.
pub(super) fn rechecks_groups(config: &OidcConfig) -> bool {
    config.grants.iter().any(|grant| grant.group.is_some())
}

/// The client of a token that was issued to a service and not to a person: it is its own subject, or Entra ID, Auth0 or
/// Keycloak says so. Keycloak sets `clientHost` only for a service account; a name alone could be a person's.
fn service_of(claims: &Value) -> Option<&str> {
    let client = ["cid", "client_id", "azp", "appid"]
        .into_iter()
        .find_map(|name| claims[name].as_str());
    let subject = claims["sub"].as_str()?;
    let is_service = client == Some(subject)
        || (client.is_some() && subject.strip_suffix("@clients") == client)
        || claims["gty"] == "client-credentials"
        || (claims["clientHost"].is_string()
            && claims["preferred_username"]
                .as_str()
                .is_none_or(|name| name.starts_with("service-account-")))
        || claims["idtyp"] == "app"
        || (claims["oid"] == subject && !has_scope_claim(claims));
    is_service.then(|| client.unwrap_or(subject))
}

fn has_scope_claim(claims: &Value) -> bool {
    claims.get("scope").or_else(|| claims.get("scp")).is_some()
}

/// Entra ID replaces a long list of groups by a reference to its API.
fn has_group_overage(claims: &Value, groups_claim: &str) -> bool {
    claim(claims, groups_claim).is_none()
        && (claims["_claim_names"].get(groups_claim).is_some() || claims["hasgroups"] == true)
}

fn is_member(grant: &Grant, groups: &[&str]) -> bool {
    grant.group.as_deref().is_none_or(|group| groups.contains(&group))
}

/// The one tenant that the matching grants open, and the union of their scopes.
fn grant_for(grants: &[Grant], groups: &[&str], claimed: Option<&str>) -> Result<(TenantId, KeyScopes), TokenError> {
    let mut found: Option<(TenantId, KeyScopes)> = None;
    for grant in grants {
        let Some(tenant) = tenant_of(grant, claimed).filter(|_| is_member(grant, groups)) else {
            continue;
        };
        found = match found {
            None => Some((tenant, grant.scopes)),
            Some((first, scopes)) if first == tenant => Some((first, scopes.with(grant.scopes))),
            Some((first, _)) => {
                let what = format!(
                    "this user's groups open both tenant {first} and tenant {tenant}; ask your administrator to remove \
                     one or to set oidc.tenant_claim"
                );
                return Err(TokenError::Forbidden("ambiguous", what));
            }
        };
    }
    found.ok_or_else(|| {
        let what = "no entry of oidc.grants matches this user; ask your administrator for access";
        TokenError::Forbidden("no_grant", what.to_owned())
    })
}

fn tenant_of(grant: &Grant, claimed: Option<&str>) -> Option<TenantId> {
    match &grant.tenant {
        Some(tenant) => claimed
            .is_none_or(|claimed| claimed == tenant.as_str())
            .then(|| tenant.clone()),
        // A claim alone never makes an operator.
        None => claimed?
            .parse::<TenantId>()
            .ok()
            .filter(|tenant| tenant.as_str() != OPERATOR_TENANT),
    }
}

/// Providers use `scope` or `scp`, as a list or as words in one text. Scopes of other services are ignored. Entra ID gives
/// an application `roles` instead. An ID token has those too, but is not a service's.
fn token_scopes(claims: &Value) -> KeyScopes {
    let has_roles_instead = !has_scope_claim(claims) && service_of(claims).is_some();
    ["scope", "scp"]
        .into_iter()
        .chain(has_roles_instead.then_some("roles"))
        .flat_map(|path| texts(claims.get(path)))
        .flat_map(str::split_whitespace)
        .filter_map(|word| word.parse::<KeyScopes>().ok())
        .fold(KeyScopes::default(), KeyScopes::with)
}

/// The claim with this exact name, or else at this dotted path, such as `realm_access.roles`.
fn claim<'a>(claims: &'a Value, path: &str) -> Option<&'a Value> {
    claims
        .get(path)
        .or_else(|| path.split('.').try_fold(claims, |value, step| value.get(step)))
}

fn texts(value: Option<&Value>) -> Vec<&str> {
    match value {
        Some(Value::String(text)) => vec![text.as_str()],
        Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    }
}

fn name<'a>(claims: &'a Value, path: &str) -> Result<&'a str, TokenError> {
    claim(claims, path)
        .and_then(Value::as_str)
        .filter(|text| (1..=NAME_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control))
        .ok_or_else(|| {
            let what = format!("the token needs the claim '{path}': 1 to {NAME_BYTES_MAX} bytes of printable text");
            TokenError::invalid("claims", what)
        })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_and_the_tenant_claim_select_one_tenant() {
        let grants: Vec<Grant> = [
            "staff -> acme graph:read",
            "Site Reliability -> acme graph:write",
            "partners -> other graph:read",
            "customers -> * graph:read",
            "operators -> system admin:read",
        ]
        .iter()
        .map(|text| text.parse().expect("a grant"))
        .collect();
        for (groups, claimed, expected) in [
            (vec!["staff"], None, "acme graph:read"),
            (vec!["staff", "Site Reliability"], None, "acme graph:read graph:write"),
            (vec!["Staff"], None, "no_grant"),
            (vec![], Some("acme"), "no_grant"),
            (vec!["staff", "partners"], None, "ambiguous"),
            (vec!["staff", "partners"], Some("other"), "other graph:read"),
            (vec!["staff"], Some("other"), "no_grant"),
            (vec!["customers"], Some("shop"), "shop graph:read"),
            (vec!["customers"], Some("system"), "no_grant"),
            (vec!["operators"], Some("system"), "system admin:read"),
        ] {
            let found = match grant_for(&grants, &groups, claimed) {
                Ok((tenant, scopes)) => format!("{tenant} {}", scopes.words().join(" ")),
                Err(TokenError::Forbidden(reason, _)) => reason.to_owned(),
                Err(other) => format!("{other:?}"),
            };
            assert_eq!(found, expected, "{groups:?} {claimed:?}");
        }
    }

    #[test]
    fn only_a_service_gets_scopes_from_its_roles() {
        let roles = json!(["agents", "graph:read"]);
        for (claims, service, scopes) in [
            (
                json!({"sub": "s", "oid": "s", "azp": "app", "roles": roles}),
                Some("app"),
                KeyScopes::GRAPH_READ,
            ),
            (
                json!({"sub": "s", "idtyp": "app", "roles": roles}),
                Some("s"),
                KeyScopes::GRAPH_READ,
            ),
            (
                json!({"sub": "0oa", "cid": "0oa", "scp": ["graph:write"]}),
                Some("0oa"),
                KeyScopes::GRAPH_WRITE,
            ),
            (
                json!({"sub": "pairwise", "oid": "o", "roles": roles}),
                None,
                KeyScopes::default(),
            ),
            (
                json!({"sub": "ada", "cid": "0oa", "scp": "email", "roles": roles}),
                None,
                KeyScopes::default(),
            ),
        ] {
            assert_eq!(
                (service_of(&claims), token_scopes(&claims)),
                (service, scopes),
                "{claims}"
            );
        }
    }

    #[test]
    fn claims_are_read_in_the_shapes_that_providers_use() {
        let claims = json!({"realm_access": {"roles": ["a", "b"]}, "https://example.org/team": "c"});
        assert_eq!(texts(claim(&claims, "realm_access.roles")), ["a", "b"]);
        assert_eq!(texts(claim(&claims, "https://example.org/team")), ["c"]);
        for claims in [
            json!({"scope": "openid graph:read"}),
            json!({"scp": "graph:read"}),
            json!({"scp": ["email", "graph:read"]}),
        ] {
            assert_eq!(token_scopes(&claims), KeyScopes::GRAPH_READ, "{claims}");
        }
    }
}
