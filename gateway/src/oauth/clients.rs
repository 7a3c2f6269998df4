//! Who a client is and where it may be redirected to. PKCE stands in for a secret, unless a client asks for one too.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::{Host, Url};
use waggle_domain::base::time::Millis;

use super::exchange::Exchange;
use super::refusal::Refusal;
use super::store::{Kind, Stored};
use crate::fault::Fault;

const REGISTERED_PREFIX: &str = "client-";
const NAME_CHARS_MAX: usize = 100;
const REDIRECTS_MAX: usize = 10;
pub(super) const URL_BYTES_MAX: usize = 512;
/// A registration is kept this long until somebody signs in with it, and then this long after each sign-in.
const UNUSED_KEPT: i64 = 7 * Millis::DAY;
const USED_KEPT: i64 = 400 * Millis::DAY;
/// Editors that sign in through a scheme of their own. Others, such as those of browsers, could send the code anywhere.
const EDITOR_SCHEMES: [&str; 3] = ["cursor", "vscode", "vscode-insiders"];

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Client {
    pub(super) name: String,
    pub(super) redirect_uris: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) secret_digest: Option<String>,
}

impl Kind for Client {
    const NAME: &str = "client";
    const KEPT_MAX: u64 = 100_000;
}

/// Counted apart, so that a flood of registrations displaces no client that is in use.
#[derive(Serialize, Deserialize)]
struct Unused(Client);

impl Kind for Unused {
    const NAME: &str = "registration";
    const KEPT_MAX: u64 = 10_000;
}

pub(super) fn is_loopback(url: &Url) -> bool {
    url.scheme() == "http"
        && match url.host() {
            Some(Host::Ipv4(address)) => address.is_loopback(),
            Some(Host::Ipv6(address)) => address.is_loopback(),
            host => host == Some(Host::Domain("localhost")),
        }
}

/// HTTPS, HTTP on loopback, or an editor's own scheme.
fn is_redirect_uri(text: &str) -> bool {
    let is_plain = text.len() <= URL_BYTES_MAX
        && text
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !b"#\\*".contains(&byte));
    Url::parse(text).is_ok_and(|url| {
        let is_safe = if url.scheme() == "http" {
            is_loopback(&url)
        } else {
            url.scheme() == "https" || EDITOR_SCHEMES.contains(&url.scheme())
        };
        is_plain && is_safe && url.username().is_empty() && url.password().is_none()
    })
}

/// The text before and after the port of a loopback address.
fn around_port(text: &str) -> Option<(&str, &str)> {
    let rest = text
        .strip_prefix("http://")
        .filter(|_| Url::parse(text).is_ok_and(|url| is_loopback(&url)))?;
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    Some((
        authority
            .rsplit_once(':')
            .filter(|(_, port)| port.parse::<u16>().is_ok())
            .map_or(authority, |(host, _)| host),
        path,
    ))
}

impl Client {
    /// From the metadata of RFC 7591.
    pub(super) fn read(metadata: &Value) -> Result<Self, Refusal> {
        let is_device = metadata["grant_types"]
            .as_array()
            .is_some_and(|types| types.contains(&json!(super::token::DEVICE_GRANT)));
        let given = serde_json::from_value::<Option<Vec<String>>>(metadata["redirect_uris"].clone())
            .ok()
            .map(Option::unwrap_or_default);
        let are_valid = |uris: &Vec<String>| {
            (is_device || !uris.is_empty())
                && uris.len() <= REDIRECTS_MAX
                && uris.iter().all(|uri| is_redirect_uri(uri))
        };
        let Some(redirect_uris) = given.filter(are_valid) else {
            let what = format!(
                "redirect_uris must be 1 to {REDIRECTS_MAX} URLs of at most {URL_BYTES_MAX} bytes, without a user, a wildcard or a \
                 fragment, and with https unless they are on loopback"
            );
            return Err(Refusal::new("invalid_redirect_uri", what));
        };
        let name = metadata["client_name"]
            .as_str()
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .unwrap_or("An unnamed application");
        let reorders_text = |c: char| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if name.chars().count() > NAME_CHARS_MAX || name.contains(char::is_control) || name.contains(reorders_text) {
            return Err(Refusal::new(
                "invalid_client_metadata",
                format!("client_name must be at most {NAME_CHARS_MAX} printable characters"),
            ));
        }
        Ok(Self {
            name: name.to_owned(),
            redirect_uris,
            secret_digest: None,
        })
    }

    /// Character for character, except for the port on loopback (RFC 8252, section 7.3).
    pub(super) fn may_redirect_to(&self, uri: &str) -> bool {
        let matches = |known: &String| {
            known == uri
                || (is_redirect_uri(uri) && around_port(known).is_some_and(|known| Some(known) == around_port(uri)))
        };
        self.redirect_uris.iter().any(matches)
    }
}

/// What is known of a client beside the name that it gives itself.
pub(super) fn provenance(exchange: &Exchange<'_>, id: &str) -> String {
    match Url::parse(id) {
        _ if exchange.server.config.clients.contains_key(id) => "Your administrator registered it.".to_owned(),
        Ok(url) => format!("It is published by {}.", url.host_str().unwrap_or_default()),
        Err(_) if id.is_empty() => "It becomes a way to sign in as you, like this one.".to_owned(),
        Err(_) if id == super::OWN_CLIENT => "It uses the name of Waggle's own programs.".to_owned(),
        Err(_) => "It chose this name itself, and nobody has verified it.".to_owned(),
    }
}

pub(super) async fn find(exchange: &Exchange<'_>) -> Result<Client, Refusal> {
    let (app, id) = (exchange.app, exchange.need("client_id")?);
    if id == super::OWN_CLIENT {
        let studio = format!("{}/studio/", exchange.issuer);
        let (name, uri) = if exchange.get("redirect_uri") == Some(&studio) {
            ("Waggle Studio", studio)
        } else {
            ("The waggle command", "http://127.0.0.1/".to_owned())
        };
        return Ok(Client {
            name: name.to_owned(),
            redirect_uris: vec![uri],
            secret_digest: None,
        });
    }
    if let Some(uris) = exchange.server.config.clients.get(id) {
        return Ok(Client {
            name: id.to_owned(),
            redirect_uris: uris.clone(),
            secret_digest: None,
        });
    }
    if id.contains("://") {
        return Box::pin(super::client_documents::find(exchange, id)).await;
    }
    let found = match Stored::<Client>::get(app, id).await? {
        Some(used) => Some(used.value),
        None => Stored::<Unused>::get(app, id).await?.map(|unused| unused.value.0),
    };
    found.ok_or_else(|| {
        Refusal::new(
            "invalid_client",
            "the client is unknown or has expired; remove the connection and add it again",
        )
    })
}

/// Keeps the registration of a client with which somebody has signed in.
pub(super) async fn note_use(exchange: &Exchange<'_>, id: &str) -> Result<(), Fault> {
    let (app, until) = (exchange.app, exchange.now().plus(USED_KEPT));
    if !id.starts_with(REGISTERED_PREFIX) {
        return Ok(());
    }
    if let Some(mut used) = Stored::<Client>::get(app, id).await? {
        used.expires_at = until;
        used.save(app, None).await?;
    } else if let Some(unused) = Stored::<Unused>::get(app, id).await? {
        Stored::new(unused.name, unused.value.0, until).save(app, None).await?;
    }
    Ok(())
}

pub(super) async fn register(exchange: &Exchange<'_>, body: &[u8]) -> Result<Value, Refusal> {
    let metadata = serde_json::from_slice(body)
        .map_err(|error| Refusal::new("invalid_client_metadata", format!("the body is not JSON: {error}")))?;
    let mut client = Client::read(&metadata)?;
    let id = REGISTERED_PREFIX.to_owned() + &super::tokens::random()?;
    let [public, with_secret @ ..] = super::client_secrets::METHODS;
    let method = with_secret
        .into_iter()
        .find(|name| metadata["token_endpoint_auth_method"] == *name);
    let secret = method.map(|_| super::tokens::random()).transpose()?;
    client.secret_digest = secret.as_deref().map(super::tokens::digest);
    Stored::new(id.clone(), Unused(client.clone()), exchange.now().plus(UNUSED_KEPT))
        .save(exchange.app, None)
        .await?;
    // Some clients refuse a grant type that they have never heard of.
    let is_wanted = |name: &&str| {
        *name != super::token::DEVICE_GRANT
            || metadata["grant_types"]
                .as_array()
                .is_some_and(|all| all.contains(&json!(name)))
    };
    let mut registered = json!({
        "client_id": id,
        "client_id_issued_at": exchange.now().0 / Millis::SECOND,
        "client_name": client.name,
        "redirect_uris": client.redirect_uris,
        "grant_types": super::token::GRANT_TYPES.into_iter().filter(is_wanted).collect::<Vec<_>>(),
        "response_types": ["code"],
        "token_endpoint_auth_method": method.unwrap_or(public),
    });
    if let Some(secret) = secret {
        registered["client_secret"] = json!(secret);
        registered["client_secret_expires_at"] = json!(0);
    }
    Ok(registered)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_matches_exactly_except_for_a_loopback_port() {
        let uris = [
            "https://app.example/cb?a=1",
            "http://127.0.0.1:5/cb",
            "http://[::1]/cb",
            "vscode://auth/cb",
        ];
        let client = Client::read(&json!({"redirect_uris": uris})).expect("valid");
        for uri in uris
            .into_iter()
            .chain(["http://127.0.0.1/cb", "http://127.0.0.1:61000/cb", "http://[::1]:9/cb"])
        {
            assert!(client.may_redirect_to(uri), "{uri}");
        }
        for uri in [
            "https://app.example/cb",
            "https://app.example:8443/cb?a=1",
            "https://APP.example/cb?a=1",
            "https://app.example/x/../cb?a=1",
            "http://localhost:5/cb",
            "http://127.0.0.1:5/cb/",
            "http://127.0.0.1:5/cb#a",
            "http://127.0.0.1:5@other.example/cb",
            "http://127.0.0.1.other.example/cb",
        ] {
            assert!(!client.may_redirect_to(uri), "{uri}");
        }
        for uri in [
            "http://app.example/",
            "JavaScript:alert(1)",
            "data:text/html,a",
            "https://*.example/",
            "microsoft-edge:https://other.example/",
            "https://a@b.example/",
            "/cb",
        ] {
            assert!(Client::read(&json!({"redirect_uris": [uri]})).is_err(), "{uri}");
        }
    }
}
