//! Which claims come from the provider's UserInfo endpoint. Many providers keep their ID tokens small.

use serde_json::Value;
use waggle_config::checked::access::OidcConfig;
use waggle_config::checked::sign_in::SignInConfig;

const NAMES: [&str; 2] = ["name", "preferred_username"];

pub(super) fn decides_access(claim: &str) -> bool {
    !NAMES.contains(&claim)
}

/// The top-level claims that the settings read and `claims` lack. A dotted path may be one name, or lead into an object.
pub(super) fn missing<'a>(oidc: &'a OidcConfig, sign_in: &SignInConfig, claims: &Value) -> Vec<&'a str> {
    let has_groups = oidc.grants.iter().any(|grant| grant.group.is_some());
    let paths = [
        Some(&oidc.author_claim),
        oidc.tenant_claim.as_ref(),
        has_groups.then_some(&oidc.groups_claim),
    ];
    let names = paths
        .into_iter()
        .flatten()
        .map(|path| vec![path.as_str(), path.split('.').next().unwrap_or(path)]);
    let address = [vec!["email"], vec!["email_verified", "xms_edov"]];
    names
        .chain(address.into_iter().filter(|_| !sign_in.allowed_domains.is_empty()))
        .chain([NAMES.to_vec()])
        .filter(|alternatives| alternatives.iter().all(|name| claims[name].is_null()))
        .flatten()
        .collect()
}

/// Returns the names that it has added.
pub(super) fn merge(claims: &mut Value, info: &Value, missing: Vec<&str>) -> Vec<String> {
    let mut added = Vec::new();
    for name in missing {
        // The provider vouches only for the address that it names beside this claim.
        let is_of_other = ["email_verified", "xms_edov"].contains(&name) && claims["email"] != info["email"];
        if claims[name].is_null() && !info[name].is_null() && !is_of_other {
            claims[name] = info[name].clone();
            added.push(name.to_owned());
        }
    }
    added
}

#[test]
fn a_verification_counts_only_for_its_own_address() {
    use serde_json::json;
    let info = json!({"email": "a@example.org", "email_verified": true, "azp": "other"});
    for (mut claims, added) in [
        (json!({}), vec!["email", "email_verified"]),
        (json!({"email": "a@example.org"}), vec!["email_verified"]),
        (json!({"email": "b@example.org"}), vec![]),
    ] {
        assert_eq!(merge(&mut claims, &info, vec!["email", "email_verified"]), added);
        assert!(claims["azp"].is_null());
    }
}
