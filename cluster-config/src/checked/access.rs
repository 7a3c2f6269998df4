//! How clients reach a gateway and sign in: the `[https]` and `[oidc]` sections.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::permissions::{Permissions, Right};

use super::reader::Reader;

/// The signature algorithms that `oidc.algorithms` may name. None of them uses a shared secret.
const ALGORITHMS: [&str; 9] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA",
];

/// The certificate that a gateway presents to its clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpsConfig {
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// Whether the admin listener serves HTTPS too.
    pub admin: bool,
}

/// The identity provider whose access tokens a gateway accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcConfig {
    pub issuer: String,
    /// `gateway.public_url`, without a trailing slash.
    pub public_url: String,
    /// Empty: the URLs of the MCP endpoints.
    pub audiences: Vec<String>,
    pub algorithms: Vec<String>,
    pub ca_file: Option<PathBuf>,
    pub client_id: Option<String>,
    /// What clients are told to request.
    pub scopes: Vec<String>,
    pub author_claim: String,
    pub groups_claim: String,
    pub tenant_claim: Option<String>,
    pub grants: Vec<Grant>,
    pub keys_refresh_interval: Duration,
}

/// One entry of `oidc.grants`: `GROUP -> TENANT SCOPE... [RIGHT=PATTERN...]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// None (`*`): every user.
    pub group: Option<String>,
    /// None (`*`): the tenant in `oidc.tenant_claim`.
    pub tenant: Option<TenantId>,
    pub scopes: KeyScopes,
    /// None: every namespace.
    pub permissions: Option<Permissions>,
}

impl FromStr for Grant {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (group, rest) = text.rsplit_once("->").ok_or("it has no '->'")?;
        let group = match group.trim() {
            "" => return Err("it names no group".to_owned()),
            "*" => None,
            name => Some(name.to_owned()),
        };
        let mut words = rest.split_whitespace();
        let tenant = match words.next().ok_or("it names no tenant")? {
            "*" => None,
            name => Some(name.parse::<TenantId>().map_err(|why| why.to_string())?),
        };
        let mut scopes = KeyScopes::default();
        let (rules, words): (Vec<&str>, Vec<&str>) = words.partition(|word| word.contains('='));
        for word in words {
            scopes = scopes.with(word.parse::<KeyScopes>()?);
        }
        if scopes == KeyScopes::default() {
            return Err("it names no scope".to_owned());
        }
        let permissions = (!rules.is_empty()).then(|| checked_rules(&rules, scopes)).transpose()?;
        Ok(Self {
            group,
            tenant,
            scopes,
            permissions,
        })
    }
}

/// A rule without its scope would take effect only when another grant supplies that scope.
fn checked_rules(rules: &[&str], scopes: KeyScopes) -> Result<Permissions, String> {
    let permissions = Permissions::parse(rules)?;
    for (right, needed) in [
        (Right::Read, KeyScopes::GRAPH_READ),
        (Right::Transcripts, KeyScopes::GRAPH_READ),
        (Right::Write, KeyScopes::GRAPH_WRITE),
    ] {
        if permissions.names(right) && !scopes.contains(needed) {
            return Err(format!(
                "{}= needs the scope {}",
                right.word(),
                needed.words().join(" ")
            ));
        }
    }
    Ok(permissions)
}

/// Whether signing keys may be fetched from `url`: it is HTTPS, or HTTP on loopback.
pub fn is_secure_url(url: &str) -> bool {
    (url.starts_with("https://") && !host_of(url).is_empty()) || (url.starts_with("http://") && is_loopback_url(url))
}

pub fn is_loopback_url(url: &str) -> bool {
    let host = host_of(url);
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|address| address.is_loopback())
}

/// User information stays part of the result, so that it cannot pass for a loopback host.
fn host_of(url: &str) -> &str {
    let authority = url.split('/').nth(2).unwrap_or_default();
    match authority.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => authority,
    }
}

pub(super) fn https(reader: &mut Reader<'_>) -> Option<HttpsConfig> {
    let admin_listen = reader.listen("gateway.admin_listen");
    let is_remote = !admin_listen.ip().is_loopback();
    let always = reader.text("https.admin") == "always";
    let certificate = reader.optional_path("https.certificate_file");
    let key = reader.optional_path("https.key_file");
    let is_partial = certificate.is_some() || key.is_some() || always;
    let (Some(certificate), Some(key)) = (certificate, key) else {
        report_missing_certificate(reader, is_partial, admin_listen);
        return None;
    };
    if is_remote && reader.list("gateway.public_hosts").is_empty() && reader.text("gateway.public_url").is_empty() {
        reader.conflict(
            "gateway.admin_listen",
            format!("gateway.admin_listen {admin_listen} is not loopback, but gateway.public_hosts names no host"),
            "name the hosts or addresses that administrators use",
        );
    }
    Some(HttpsConfig {
        certificate,
        key,
        admin: is_remote || always,
    })
}

fn report_missing_certificate(reader: &mut Reader<'_>, is_partial: bool, admin_listen: SocketAddr) {
    if is_partial {
        reader.conflict(
            "https.certificate_file",
            "HTTPS needs both https.certificate_file and https.key_file".to_owned(),
            "set both, or remove the [https] section",
        );
    } else if !admin_listen.ip().is_loopback() {
        reader.conflict(
            "gateway.admin_listen",
            format!("gateway.admin_listen {admin_listen} is not a loopback address, and this listener has no TLS"),
            "set https.certificate_file and https.key_file, or listen on 127.0.0.1 or ::1",
        );
    }
}

pub(super) fn oidc(reader: &mut Reader<'_>) -> Option<OidcConfig> {
    let issuer = reader.text("oidc.issuer");
    if issuer.is_empty() {
        if !reader.list("oidc.grants").is_empty() {
            reader.conflict(
                "oidc.grants",
                "oidc.grants is set, but oidc.issuer is not".to_owned(),
                "name the identity provider, or remove the [oidc] section",
            );
        }
        return None;
    }
    let optional = |text: String| Some(text).filter(|text| !text.is_empty());
    let tenant_claim = optional(reader.text("oidc.tenant_claim"));
    let mut scopes = reader.list("oidc.scopes");
    if scopes.is_empty() {
        scopes = vec!["graph:read".to_owned(), "graph:write".to_owned()];
    }
    let config = OidcConfig {
        issuer,
        public_url: reader.text("gateway.public_url").trim_end_matches('/').to_owned(),
        audiences: reader.list("oidc.audiences"),
        algorithms: reader.list("oidc.algorithms"),
        ca_file: reader.optional_path("oidc.ca_file"),
        client_id: optional(reader.text("oidc.client_id")),
        scopes,
        author_claim: reader.text("oidc.author_claim"),
        groups_claim: reader.text("oidc.groups_claim"),
        grants: grants(reader, tenant_claim.is_some()),
        tenant_claim,
        keys_refresh_interval: reader.time("oidc.keys_refresh_interval"),
    };
    check_oidc(reader, &config);
    Some(config)
}

fn grants(reader: &mut Reader<'_>, has_tenant_claim: bool) -> Vec<Grant> {
    const EXAMPLE: &str = "write GROUP -> TENANT SCOPE..., such as 'engineering -> acme graph:read graph:write'";
    let texts = reader.list("oidc.grants");
    if texts.is_empty() {
        let what = "oidc.grants is empty, so no token would have access".to_owned();
        reader.conflict("oidc.issuer", what, EXAMPLE);
    }
    let mut grants = Vec::new();
    for text in texts {
        let problem = |why: &str| format!("oidc.grants: '{}': {why}", text.escape_debug());
        match text.parse::<Grant>() {
            Ok(grant) if grant.tenant.is_none() && !has_tenant_claim => reader.conflict(
                "oidc.grants",
                problem("the tenant '*' needs oidc.tenant_claim"),
                "name the tenant, or the claim that holds it",
            ),
            Ok(grant) => grants.push(grant),
            Err(why) => reader.conflict("oidc.grants", problem(&why), EXAMPLE),
        }
    }
    grants
}

fn check_oidc(reader: &mut Reader<'_>, config: &OidcConfig) {
    if !is_secure_url(&config.issuer) || config.issuer.contains(['?', '#', ' ']) {
        reader.conflict(
            "oidc.issuer",
            format!("oidc.issuer: '{}' is not an https URL", config.issuer.escape_debug()),
            "copy the `issuer` of the provider's discovery document; http works on loopback only",
        );
    }
    if !is_quotable(&config.public_url) {
        reader.conflict(
            "oidc.issuer",
            "oidc.issuer needs gateway.public_url, in ASCII".to_owned(),
            "set it to the URL that clients use, such as https://memory.example.org",
        );
    }
    let is_known = |name: &String| ALGORITHMS.contains(&name.as_str());
    if config.algorithms.is_empty() || !config.algorithms.iter().all(is_known) {
        reader.conflict(
            "oidc.algorithms",
            format!("oidc.algorithms: {:?} is not allowed", config.algorithms),
            &format!("name one or more of {}", ALGORITHMS.join(", ")),
        );
    }
    for scope in config.scopes.iter().filter(|scope| !is_quotable(scope)) {
        reader.conflict(
            "oidc.scopes",
            format!("oidc.scopes: '{}' is not an OAuth scope", scope.escape_debug()),
            "write one scope per entry, without spaces or quotes",
        );
    }
}

/// Whether a text is one word that can go between the quotes of a `WWW-Authenticate` parameter as it is.
fn is_quotable(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\');
    !text.is_empty() && text.bytes().all(is_plain)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::raw::Raw;

    #[test]
    fn keys_are_fetched_over_https_or_on_loopback() {
        for (url, is_secure) in [
            ("https://login.example.org/realms/acme", true),
            ("http://127.0.0.1:9000/jwks", true),
            ("http://localhost", true),
            ("http://[::1]:9000", true),
            ("http://login.example.org", false),
            ("http://localhost.example.org", false),
            ("http://localhost:80@example.org", false),
            ("login.example.org", false),
            ("https://", false),
        ] {
            assert_eq!(is_secure_url(url), is_secure, "{url}");
        }
    }

    #[test]
    fn mistakes_in_https_and_oidc_are_named() {
        const BASE: &str = "[tls]\nca_file = 'a'\ncertificate_file = 'c'\nkey_file = 'k'\n\
                            [gateway]\npepper_file = 'p'\ncluster_secret_file = 's'\n";
        const ISSUER: &str = "[oidc]\nissuer = 'https://login.example.org'\n";
        for (text, expected) in [
            ("admin_listen = '10.0.0.1:7701'".to_owned(), "this listener has no TLS"),
            ("[https]\nkey_file = 'k'".to_owned(), "HTTPS needs both"),
            (
                "[oidc]\ngrants = ['* -> a graph:read']".to_owned(),
                "oidc.issuer is not",
            ),
            (
                "[oidc]\nissuer = 'http://example.org'".to_owned(),
                "is not an https URL",
            ),
            (ISSUER.to_owned(), "needs gateway.public_url"),
            (ISSUER.to_owned(), "oidc.grants is empty"),
            (format!("{ISSUER}algorithms = ['HS256']"), "is not allowed"),
            (format!("{ISSUER}scopes = ['a b']"), "is not an OAuth scope"),
            (format!("{ISSUER}grants = ['staff acme']"), "it has no '->'"),
            (format!("{ISSUER}grants = ['staff -> acme']"), "it names no scope"),
            (format!("{ISSUER}grants = ['staff -> acme read']"), "unknown scope"),
            (
                format!("{ISSUER}grants = ['staff -> acme graph:read see=a']"),
                "is not a rule",
            ),
            (
                format!("{ISSUER}grants = ['staff -> acme graph:read write=a']"),
                "needs the scope graph:write",
            ),
            (
                format!("{ISSUER}grants = ['* -> * graph:read']"),
                "needs oidc.tenant_claim",
            ),
        ] {
            let raw = Raw::parse(&format!("{BASE}{text}\n"), Path::new("gateway.toml"));
            let problems = crate::checked::gateway(&raw).expect_err(expected).to_string();
            assert!(problems.contains(expected), "{text}: {problems}");
        }
    }
}
