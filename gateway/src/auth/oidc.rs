//! Verifies the access tokens of an OpenID Connect provider.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, Validation};
use serde::Deserialize;
use serde_json::Value;
use waggle_config::certificates::CertificateError;
use waggle_config::checked::access::OidcConfig;
use waggle_config::runtime::clock::Clock;

use super::jwks::SigningKeys;
use super::token_error::TokenError;
use super::{Caller, claims, ring_provider};
use crate::fault::Fault;

const TOKEN_BYTES_MAX: usize = 16 * 1024;
/// How far the provider's clock and ours may differ.
const LEEWAY_SECONDS: f64 = 30.0;

/// Why sign-in cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum OidcError {
    #[error("oidc.ca_file")]
    Authorities(#[from] CertificateError),
    #[error("set up the HTTP client for oidc.issuer")]
    Client(#[from] reqwest::Error),
}

pub(crate) struct Oidc {
    pub(crate) config: OidcConfig,
    audiences: Vec<String>,
    pub(crate) keys: SigningKeys,
    clock: Arc<dyn Clock>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that a recipient must understand. None is implemented.
    crit: Option<Value>,
}

impl Oidc {
    pub(super) fn new(config: OidcConfig, clock: Arc<dyn Clock>) -> Result<Self, OidcError> {
        ring_provider::install();
        let audiences = if config.audiences.is_empty() {
            crate::mcp::endpoints()
                .map(|(path, _)| format!("{}{path}", config.public_url))
                .collect()
        } else {
            config.audiences.clone()
        };
        Ok(Self {
            keys: SigningKeys::new(&config, Arc::clone(&clock))?,
            config,
            audiences,
            clock,
        })
    }

    pub(super) async fn keep_keys_fresh(&self) {
        self.keys.keep_fresh().await;
    }

    pub(super) async fn caller_of(&self, token: &str) -> Result<Caller, TokenError> {
        let verified = self.verify_signature(token).await?;
        self.check_claims(&verified, &self.audiences)?;
        claims::caller_of(&self.config, &verified)
    }

    /// The claims of an ID token that the provider issued to this client.
    pub(crate) async fn id_token(&self, token: &str, client_id: &str) -> Result<Value, Fault> {
        let refusal = |error: TokenError| error.into_refusal().0;
        let claims = self.verify_signature(token).await.map_err(refusal)?;
        self.check_claims(&claims, &[client_id.to_owned()]).map_err(refusal)?;
        let has_other_audiences = claims["aud"].as_array().is_some_and(|all| all.len() > 1);
        if claims["azp"]
            .as_str()
            .map_or(has_other_audiences, |party| party != client_id)
        {
            return Err(refusal(TokenError::invalid(
                "audience",
                "the ID token was issued to another client",
            )));
        }
        Ok(claims)
    }

    async fn verify_signature(&self, token: &str) -> Result<Value, TokenError> {
        if token.len() > TOKEN_BYTES_MAX {
            let what = format!("the token has {} bytes; the limit is {TOKEN_BYTES_MAX}", token.len());
            return Err(TokenError::invalid("malformed", what));
        }
        let Some(header) = header_of(token).filter(|header| header.crit.is_none()) else {
            let what = "the bearer token is neither an API key nor a supported JWT";
            return Err(TokenError::invalid("malformed", what));
        };
        let is_allowed = self.config.algorithms.contains(&header.alg);
        let Some(algorithm) = header.alg.parse::<Algorithm>().ok().filter(|_| is_allowed) else {
            let allowed = self.config.algorithms.join(", ");
            let what = format!("the token's algorithm is not allowed; allowed: {allowed}");
            return Err(TokenError::invalid("algorithm", what));
        };
        let key = self.keys.find(header.kid.as_deref(), &header.alg).await?;
        // The library checks the signature only: it would read the system clock, and its errors name no remedy.
        let mut validation = Validation::new(algorithm);
        validation.required_spec_claims.clear();
        validation.validate_exp = false;
        validation.validate_aud = false;
        match jsonwebtoken::decode::<Value>(token, &key, &validation) {
            Ok(decoded) => Ok(decoded.claims),
            Err(_) => Err(TokenError::invalid(
                "signature",
                "the token's signature or payload is not valid",
            )),
        }
    }

    fn check_claims(&self, token: &Value, audiences: &[String]) -> Result<(), TokenError> {
        if token["iss"].as_str() != Some(self.config.issuer.as_str()) {
            let what = format!("the token's issuer is not {}", self.config.issuer);
            return Err(TokenError::invalid("issuer", what));
        }
        let is_ours = |audience: &Value| audiences.iter().any(|ours| audience.as_str() == Some(ours.as_str()));
        let audience = &token["aud"];
        if !(is_ours(audience) || audience.as_array().is_some_and(|all| all.iter().any(is_ours))) {
            let what = format!("the token's audience is none of {}", audiences.join(", "));
            return Err(TokenError::invalid("audience", what));
        }
        let now = self.clock.wall().0 as f64 / 1_000.0;
        match token["exp"].as_f64() {
            None => return Err(TokenError::invalid("claims", "the token has no numeric 'exp' claim")),
            Some(end) if end + LEEWAY_SECONDS <= now => {
                return Err(TokenError::invalid("expired", "the token has expired; sign in again"));
            }
            Some(_) => {}
        }
        match token.get("nbf").map(Value::as_f64) {
            Some(None) => Err(TokenError::invalid("claims", "the token's 'nbf' claim is not a number")),
            Some(Some(start)) if start - LEEWAY_SECONDS > now => Err(TokenError::invalid(
                "not_yet_valid",
                "the token is not valid yet; check the clocks",
            )),
            _ => Ok(()),
        }
    }
}

fn header_of(token: &str) -> Option<Header> {
    let (encoded, _) = token.split_once('.')?;
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()
}
