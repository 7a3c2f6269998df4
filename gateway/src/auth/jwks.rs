//! The identity provider's signing keys: discovery, and a cache that follows rotation and outlasts outages.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use jsonwebtoken::DecodingKey;
use serde_json::Value;
use tokio::sync::{Mutex, Notify};
use waggle_config::certificates::{self, https};
use waggle_config::checked::access::{OidcConfig, is_loopback_url, is_secure_url};
use waggle_config::runtime::clock::Clock;

use super::oidc::OidcError;
use super::token_error::TokenError;

/// Timeout of discovery and the key set together.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Least time between two fetches that tokens cause; also the pause after a failed refresh.
pub(super) const REFETCH_INTERVAL: Duration = Duration::from_secs(10);
/// How long cached keys are trusted while the provider is unreachable.
const KEYS_AGE_MAX: Duration = Duration::from_secs(24 * 3600);
const DOCUMENT_BYTES_MAX: usize = 1024 * 1024;

pub(crate) struct SigningKeys {
    issuer: String,
    refresh_interval: Duration,
    pub(crate) http: reqwest::Client,
    /// The last valid discovery document.
    discovery: ArcSwapOption<Value>,
    clock: Arc<dyn Clock>,
    current: ArcSwapOption<KeySet>,
    /// Why the last fetch failed, if it did.
    failure: ArcSwapOption<String>,
    /// Held during every fetch. Holds the time of the last one that a token caused.
    fetching: Mutex<Option<Duration>>,
    /// Ends the pause between two periodic refreshes.
    refresh_now: Notify,
}

/// Notifies when dropped, unless it has been emptied.
struct NotifyOnCancel<'a>(Option<&'a Notify>);

impl Drop for NotifyOnCancel<'_> {
    fn drop(&mut self) {
        if let Some(notify) = self.0 {
            notify.notify_one();
        }
    }
}

struct KeySet {
    keys: Vec<PublicKey>,
    fetched_at: Duration,
}

struct PublicKey {
    id: Option<String>,
    algorithms: Vec<&'static str>,
    key: DecodingKey,
}

impl SigningKeys {
    pub(super) fn new(config: &OidcConfig, clock: Arc<dyn Clock>) -> Result<Self, OidcError> {
        certificates::install_provider();
        let mut builder = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none());
        if let Some(path) = &config.ca_file {
            let mut roots = Vec::new();
            for der in https::read_authorities(path)? {
                roots.push(reqwest::Certificate::from_der(&der)?);
            }
            builder = builder.tls_certs_only(roots);
        }
        if is_loopback_url(&config.issuer) {
            // A proxy cannot reach this machine's loopback.
            builder = builder.no_proxy();
        }
        Ok(Self {
            issuer: config.issuer.clone(),
            refresh_interval: config.keys_refresh_interval,
            http: builder.build()?,
            clock,
            current: ArcSwapOption::empty(),
            discovery: ArcSwapOption::empty(),
            failure: ArcSwapOption::empty(),
            fetching: Mutex::new(None),
            refresh_now: Notify::new(),
        })
    }

    /// The key that verifies a token with this `kid` and `alg`. A cache miss causes one rate-limited fetch.
    pub(super) async fn find(&self, id: Option<&str>, algorithm: &str) -> Result<DecodingKey, TokenError> {
        if let Some(key) = self.cached(id, algorithm) {
            return Ok(key);
        }
        let mut last = self.fetching.lock().await;
        let now = self.clock.monotonic();
        let is_due = last.is_none_or(|at| now.saturating_sub(at) >= REFETCH_INTERVAL);
        if is_due && self.cached(id, algorithm).is_none() {
            *last = Some(now);
            // A client that disconnects cancels this fetch, which no token may repeat for a while.
            let mut on_cancel = NotifyOnCancel(Some(&self.refresh_now));
            self.refresh().await;
            on_cancel.0.take();
        }
        match self.cached(id, algorithm) {
            Some(key) => Ok(key),
            None if self.failure().is_some() => Err(TokenError::Unavailable),
            None => Err(TokenError::invalid(
                "unknown",
                "the identity provider does not publish the token's signing key; sign in again",
            )),
        }
    }

    /// Refreshes the keys periodically, so that a key that the provider removes stops working. Never returns.
    pub(super) async fn keep_fresh(&self) {
        loop {
            let fetching = self.fetching.lock().await;
            self.refresh().await;
            drop(fetching);
            let pause = if self.failure().is_some() {
                self.refresh_interval.min(REFETCH_INTERVAL)
            } else {
                self.refresh_interval
            };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.refresh_now.notified() => {}
            }
        }
    }

    pub(crate) async fn discovery(&self) -> Option<Arc<Value>> {
        if self.discovery.load().is_none() {
            // A miss waits for the fetch that is under way, or starts one.
            drop(self.find(None, "").await);
        }
        self.discovery.load_full()
    }

    pub(crate) fn failure(&self) -> Option<Arc<String>> {
        self.failure.load_full()
    }

    fn cached(&self, id: Option<&str>, algorithm: &str) -> Option<DecodingKey> {
        let set = self.current.load_full()?;
        if self.clock.monotonic().saturating_sub(set.fetched_at) >= KEYS_AGE_MAX {
            return None;
        }
        select(&set.keys, id, algorithm).cloned()
    }

    async fn refresh(&self) {
        let fetched = match tokio::time::timeout(FETCH_TIMEOUT, self.fetch()).await {
            Ok(fetched) => fetched,
            Err(_) => Err(format!("no response within {FETCH_TIMEOUT:?}")),
        };
        self.failure.store(fetched.as_ref().err().cloned().map(Arc::new));
        let outcome = match fetched {
            Ok(keys) => {
                let fetched_at = self.clock.monotonic();
                self.current.store(Some(Arc::new(KeySet { keys, fetched_at })));
                "ok"
            }
            Err(error) => {
                tracing::warn!(issuer = %self.issuer, %error, "cannot fetch the identity provider's signing keys");
                "error"
            }
        };
        metrics::counter!("waggle_auth_jwks_fetches_total", "outcome" => outcome).increment(1);
    }

    async fn fetch(&self) -> Result<Vec<PublicKey>, String> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let discovery = self.get(&url).await?;
        let stated = &discovery["issuer"];
        if stated.as_str() != Some(self.issuer.as_str()) {
            return Err(format!(
                "{url} names the issuer {stated}; oidc.issuer must match it exactly"
            ));
        }
        let keys_url = discovery["jwks_uri"].as_str().unwrap_or_default();
        let is_downgrade = self.issuer.starts_with("https://") && !keys_url.starts_with("https://");
        if is_downgrade || !is_secure_url(keys_url) {
            return Err(format!("{url} has no jwks_uri with https"));
        }
        self.discovery.store(Some(Arc::new(discovery.clone())));
        let document = self.get(keys_url).await?;
        match document["keys"].as_array() {
            Some(keys) => Ok(keys.iter().filter_map(PublicKey::from_jwk).collect()),
            None => Err(format!("{keys_url} is not a JWK set")),
        }
    }

    async fn get(&self, url: &str) -> Result<Value, String> {
        match crate::outbound::json(self.http.get(url), DOCUMENT_BYTES_MAX).await {
            Ok((status, document)) if status.is_success() => Ok(document),
            Ok((status, _)) => Err(format!("{url}: HTTP {status}")),
            Err(why) => Err(format!("{url}: {why}")),
        }
    }
}

impl PublicKey {
    /// None for a key that is symmetric, meant for encryption, of an unknown type or malformed.
    fn from_jwk(jwk: &Value) -> Option<Self> {
        let text = |name: &str| jwk.get(name).and_then(Value::as_str);
        if text("use").is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let (mut algorithms, key) = match (text("kty")?, text("crv")) {
            ("RSA", _) => (
                vec!["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
                DecodingKey::from_rsa_components(text("n")?, text("e")?),
            ),
            ("EC", Some("P-256")) => (vec!["ES256"], DecodingKey::from_ec_components(text("x")?, text("y")?)),
            ("EC", Some("P-384")) => (vec!["ES384"], DecodingKey::from_ec_components(text("x")?, text("y")?)),
            ("OKP", Some("Ed25519")) => (vec!["EdDSA"], DecodingKey::from_ed_components(text("x")?)),
            _ => return None,
        };
        if let Some(only) = text("alg") {
            algorithms.retain(|algorithm| *algorithm == only);
        }
        Some(Self {
            id: text("kid").map(str::to_owned),
            algorithms,
            key: key.ok()?,
        })
    }
}

/// A token may omit `kid` only while a single key fits its algorithm.
fn select<'a>(keys: &'a [PublicKey], id: Option<&str>, algorithm: &str) -> Option<&'a DecodingKey> {
    let mut fitting = keys.iter().filter(|key| key.algorithms.contains(&algorithm));
    let found = match id {
        Some(_) => fitting.find(|key| key.id.as_deref() == id),
        None => fitting.next().filter(|_| fitting.next().is_none()),
    };
    found.map(|found| &found.key)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use serde_json::json;
    use waggle_config::runtime::clock::System;

    use super::*;

    #[tokio::test]
    async fn a_cancelled_fetch_is_left_to_the_periodic_refresh() {
        certificates::install_provider();
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let keys = SigningKeys {
            issuer: format!("http://{}", silent.local_addr().unwrap()),
            refresh_interval: KEYS_AGE_MAX,
            http: reqwest::Client::builder().no_proxy().build().unwrap(),
            clock: Arc::new(System::new()),
            current: ArcSwapOption::empty(),
            discovery: ArcSwapOption::empty(),
            failure: ArcSwapOption::empty(),
            fetching: Mutex::new(None),
            refresh_now: Notify::new(),
        };
        assert!(keys.find(Some("new"), "RS256").now_or_never().is_none());
        assert!(keys.refresh_now.notified().now_or_never().is_some());
    }

    #[test]
    fn only_a_signing_key_that_fits_the_algorithm_is_selected() {
        let published = [
            json!({"kid": "any", "kty": "RSA", "n": "AQAB", "e": "AQAB"}),
            json!({"kid": "pinned", "kty": "RSA", "alg": "RS256", "n": "AQAB", "e": "AQAB"}),
            json!({"kid": "encryption", "kty": "RSA", "use": "enc", "n": "AQAB", "e": "AQAB"}),
            json!({"kid": "shared", "kty": "oct", "k": "AQAB"}),
            json!({"kid": "curve", "kty": "EC", "crv": "P-256", "x": "AQAB", "y": "AQAB"}),
            json!("not a key"),
        ];
        let keys: Vec<PublicKey> = published.iter().filter_map(PublicKey::from_jwk).collect();
        for (id, algorithm, is_found) in [
            (Some("any"), "PS256", true),
            (Some("any"), "ES256", false),
            (Some("any"), "HS256", false),
            (Some("pinned"), "RS256", true),
            (Some("pinned"), "PS256", false),
            (Some("encryption"), "RS256", false),
            (Some("shared"), "HS256", false),
            (None, "ES256", true),
            (None, "RS256", false),
        ] {
            assert_eq!(select(&keys, id, algorithm).is_some(), is_found, "{id:?} {algorithm}");
        }
    }
}
