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
    pub outage_time_max: Duration,
    pub fetches_client_documents: bool,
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

/// Why sign-in cannot work although it is on. Released gateways start with these settings, so they are no errors.
pub(super) fn warnings(reader: &mut Reader<'_>) -> Vec<String> {
    let [mode, url, issuer, client] = [
        "sign_in.mode",
        "gateway.public_url",
        "oidc.issuer",
        "sign_in.provider_client_id",
    ]
    .map(|key| reader.text(key));
    let scopes = reader.list("sign_in.provider_scopes");
    let domains = reader.list("sign_in.allowed_domains");
    let needs_address = !domains.is_empty() && issuer != GOOGLE;
    let found = [
        (
            url.split('/').skip(3).any(|part| part == "mcp"),
            "gateway.public_url names an MCP endpoint, so clients are sent to the wrong address; leave /mcp out",
        ),
        (
            domains
                .iter()
                .any(|domain| domain.starts_with('.') || domain.contains(['@', '*', '/', ' '])),
            "an entry of sign_in.allowed_domains matches nobody; write each domain plainly, such as example.org",
        ),
        (
            !url.is_empty() && !is_secure_url(&url),
            "nobody can sign in, because gateway.public_url is neither https nor on loopback; serve HTTPS at that URL",
        ),
        (
            !issuer.is_empty() && client.is_empty(),
            "the gateway's own sign-in is off, because oidc.issuer is set without sign_in.provider_client_id; set that too, \
             or set sign_in.mode = \"off\" to use only the provider's tokens",
        ),
        (
            needs_address && !scopes.is_empty() && !scopes.iter().any(|scope| scope == "email"),
            "sign_in.allowed_domains needs a verified address, which sign_in.provider_scopes does not ask for; add email",
        ),
    ];
    let found = found.into_iter().filter(|(holds, _)| *holds && mode == "on");
    found.map(|(_, warning)| warning.to_owned()).collect()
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
        outage_time_max: reader.time("sign_in.outage_time_max"),
        fetches_client_documents: reader.text("sign_in.client_documents") == "fetch",
    }
}

#[test]
fn settings_that_keep_everybody_out_get_a_warning() {
    let provider =
        "oidc.issuer = 'https://id.example'\nsign_in.provider_client_id = 'a'\nsign_in.allowed_domains = ['a']";
    for (text, expected) in [
        ("gateway.public_url = 'https://memory.example'", ""),
        ("gateway.public_url = 'http://memory.example'", "https"),
        ("oidc.issuer = 'https://id.example'", "provider_client_id"),
        ("gateway.public_url = 'https://memory.example/mcp/'", "leave /mcp out"),
        ("sign_in.allowed_domains = ['@example.org']", "matches nobody"),
        (provider, ""),
        (
            &format!("{provider}\nsign_in.provider_scopes = ['groups']"),
            "add email",
        ),
    ] {
        for mode in ["on", "off"] {
            let raw = Raw::parse(
                &format!("sign_in.mode = '{mode}'\n{text}"),
                std::path::Path::new("gateway.toml"),
            );
            let found = warnings(&mut Reader::new(&raw, Role::Gateway)).concat();
            let expected = if mode == "on" { expected } else { "" };
            assert!(
                found.contains(expected) && found.is_empty() == expected.is_empty(),
                "{text}: {found}"
            );
        }
    }
}
