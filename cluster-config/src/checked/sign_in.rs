//! The `[sign_in]` section: the gateway as an authorisation server.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use super::access::is_secure_url;
use super::reader::Reader;
use crate::keys::Role;
use crate::raw::Raw;

/// Anybody can have an account there.
pub const GOOGLE: &str = "https://accounts.google.com";

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignInConfig {
    /// Redirect URIs by client ID.
    pub clients: BTreeMap<String, Vec<String>>,
    pub token_lifetime: Duration,
    pub grant_age_max: Duration,
    /// Empty without a provider.
    pub provider_client_id: String,
    pub provider_secret_file: Option<PathBuf>,
    pub provider_scopes: Vec<String>,
    pub allowed_domains: Vec<String>,
    pub recheck_interval: Duration,
}

impl Default for SignInConfig {
    fn default() -> Self {
        values(&mut Reader::new(&Raw::default(), Role::Gateway))
    }
}

pub(super) fn read(reader: &mut Reader<'_>) -> Option<SignInConfig> {
    let (config, issuer, url) = (
        values(reader),
        reader.text("oidc.issuer"),
        reader.text("gateway.public_url"),
    );
    let (is_on, has_client) = (
        reader.text("sign_in.mode") == "on",
        !config.provider_client_id.is_empty(),
    );
    let problems = [
        (
            has_client && (issuer.is_empty() || !is_on),
            "sign_in.provider_client_id",
            "needs oidc.issuer and sign_in.mode = \"on\"",
            "set both",
        ),
        (
            has_client && !is_secure_url(&url),
            "gateway.public_url",
            "must be an https URL for sign-in",
            "http works on loopback only",
        ),
        (
            !has_client && !config.allowed_domains.is_empty(),
            "sign_in.allowed_domains",
            "needs sign_in.provider_client_id",
            "register the gateway at the provider",
        ),
        (
            has_client && issuer == GOOGLE && config.allowed_domains.is_empty(),
            "sign_in.allowed_domains",
            "is empty, so every Google account could sign in",
            "name your domains",
        ),
    ];
    for (_, key, what, advice) in problems.into_iter().filter(|problem| problem.0) {
        reader.conflict(key, format!("{key} {what}"), advice);
    }
    // A provider at which the gateway has no client stays the authorisation server.
    (is_on && (issuer.is_empty() || has_client)).then_some(config)
}

fn values(reader: &mut Reader<'_>) -> SignInConfig {
    let mut clients = BTreeMap::new();
    for entry in reader.list("sign_in.clients") {
        let mut words = entry.split_whitespace().map(str::to_owned);
        let (id, uris): (_, Vec<String>) = (words.next().unwrap_or_default(), words.collect());
        if uris.is_empty()
            || uris
                .iter()
                .any(|uri| !uri.contains(':') || uri.contains('#') || (uri.starts_with("http") && !is_secure_url(uri)))
        {
            let what = format!(
                "sign_in.clients: '{}' needs redirect URIs without a fragment, and https beyond loopback",
                entry.escape_debug()
            );
            reader.conflict(
                "sign_in.clients",
                what,
                "write CLIENT_ID REDIRECT_URI..., such as 'editor http://127.0.0.1/callback'",
            );
        }
        clients.insert(id, uris);
    }
    SignInConfig {
        clients,
        token_lifetime: reader.time("sign_in.token_lifetime"),
        grant_age_max: reader.time("sign_in.grant_age_max"),
        provider_client_id: reader.text("sign_in.provider_client_id"),
        provider_secret_file: reader.optional_path("sign_in.provider_secret_file"),
        provider_scopes: reader.list("sign_in.provider_scopes"),
        allowed_domains: reader.list("sign_in.allowed_domains"),
        recheck_interval: reader.time("sign_in.recheck_interval"),
    }
}
