//! The gateway as one ordinary OpenID Connect client of the company's provider. The provider's tokens never reach a client.

use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::{Url, form_urlencoded};
use waggle_config::checked::access::is_secure_url;
use waggle_config::checked::sign_in::GOOGLE;

use super::authorize::{self, Pending};
use super::exchange::Exchange;
use super::grants::Subject;
use super::refusal::Refusal;
use super::store::{Kind, Stored};
use super::{SIGN_IN_TIME, millis, page, tokens};
use crate::auth::oidc::Oidc;
use crate::fault::Fault;

const RESPONSE_BYTES_MAX: usize = 128 * 1024;
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(10);
const RENEWAL: &str = "provider refresh token";

/// A person who has consented and is now at the provider. It is stored under the `state`, sealed to their browser, and emptied
/// by its one use.
#[derive(Serialize, Deserialize)]
struct Login(String);

impl Kind for Login {
    const NAME: &str = "login";
    const KEPT_MAX: u64 = 10_000;
}

#[derive(Serialize, Deserialize)]
struct Secrets {
    pending: Pending,
    nonce: String,
    verifier: String,
}

struct Provider<'a> {
    exchange: &'a Exchange<'a>,
    oidc: &'a Oidc,
    discovery: Arc<Value>,
}

fn unavailable(why: &str) -> Refusal {
    tracing::warn!(why, "the identity provider cannot be used");
    Fault::unavailable(
        format!("the identity provider cannot be used: {why}"),
        Duration::from_secs(10),
    )
    .into()
}

fn denied(why: impl Into<String>) -> Refusal {
    Fault::new("authorization_failed", why).into()
}

impl<'a> Provider<'a> {
    async fn of(exchange: &'a Exchange<'a>) -> Result<Self, Refusal> {
        let oidc = exchange
            .app
            .auth
            .oidc()
            .ok_or_else(|| denied("this gateway has no identity provider"))?;
        let discovery = Box::pin(oidc.keys.discovery())
            .await
            .ok_or_else(|| unavailable("its discovery document is not available"))?;
        Ok(Self {
            exchange,
            oidc,
            discovery,
        })
    }

    fn endpoint(&self, name: &str) -> Result<Url, Refusal> {
        let url = self.discovery[name]
            .as_str()
            .filter(|url| is_secure_url(url))
            .and_then(|url| Url::parse(url).ok());
        url.ok_or_else(|| unavailable(&format!("it has no {name} with https")))
    }

    /// `None` if the provider does not publish that list.
    fn lists(&self, list: &str, value: &str) -> Option<bool> {
        Some(self.discovery[list].as_array()?.contains(&json!(value)))
    }

    fn scope(&self) -> String {
        let configured = &self.exchange.server.config.provider_scopes;
        let usual = ["profile", "email", "offline_access"]
            .into_iter()
            .filter(|scope| configured.is_empty() && self.lists("scopes_supported", scope) != Some(false));
        let others = configured
            .iter()
            .map(String::as_str)
            .filter(|scope| *scope != "openid")
            .chain(usual);
        ["openid"].into_iter().chain(others).collect::<Vec<_>>().join(" ")
    }

    fn redirect_uri(&self) -> String {
        format!("{}/oauth/callback", self.exchange.issuer)
    }

    /// Only `invalid_grant` speaks of the person. Any other error, such as an expired secret, must not end their grant.
    async fn tokens(&self, fields: &[(&str, &str)]) -> Result<Value, Refusal> {
        let (server, mut fields) = (self.exchange.server, fields.to_vec());
        let (id, secret) = (
            server.config.provider_client_id.as_str(),
            server
                .provider_secret
                .as_ref()
                .map(|secret| String::from_utf8_lossy(secret.bytes())),
        );
        let mut request = self
            .oidc
            .keys
            .http
            .post(self.endpoint("token_endpoint")?)
            .timeout(RESPONSE_TIME_MAX);
        let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        match secret.as_deref() {
            Some(secret)
                if self.lists("token_endpoint_auth_methods_supported", "client_secret_basic") != Some(false) =>
            {
                request = request.basic_auth(encoded(id), Some(encoded(secret)));
            }
            secret => fields.extend(
                [("client_id", id)]
                    .into_iter()
                    .chain(secret.map(|secret| ("client_secret", secret))),
            ),
        }
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        let request = request
            .header("content-type", "application/x-www-form-urlencoded")
            .body(form);
        let (status, response) = crate::outbound::json(request, RESPONSE_BYTES_MAX)
            .await
            .map_err(|why| unavailable(&why))?;
        let [error, description] =
            ["error", "error_description"].map(|name| response[name].as_str().unwrap_or_default());
        match error {
            "" if status.is_success() => Ok(response),
            "invalid_grant" | "interaction_required" => {
                Err(denied(format!("the identity provider refused: {error} {description}")))
            }
            _ => Err(unavailable(&format!("{status} {error} {description}"))),
        }
    }

    async fn claims(&self, response: &Value) -> Result<Option<Value>, Refusal> {
        let Some(token) = response["id_token"].as_str() else {
            return Ok(None);
        };
        Ok(Some(
            Box::pin(
                self.oidc
                    .id_token(token, &self.exchange.server.config.provider_client_id),
            )
            .await?,
        ))
    }

    fn renewal(&self, response: &Value) -> Result<Option<String>, Fault> {
        response["refresh_token"]
            .as_str()
            .map(|token| self.exchange.server.keys.seal(RENEWAL, &token))
            .transpose()
    }
}

/// Google verifies any address that somebody opens an account with, so only its claim of a Workspace counts there.
fn check_domain(allowed: &[String], claims: &Value) -> Result<(), Refusal> {
    let is_verified = ["email_verified", "xms_edov"]
        .iter()
        .any(|name| claims[name] == true || claims[name] == "true");
    let domain = if claims["iss"] == GOOGLE {
        claims["hd"].as_str()
    } else {
        claims["email"]
            .as_str()
            .filter(|_| is_verified)
            .and_then(|address| Some(address.rsplit_once('@')?.1))
    };
    if allowed.is_empty()
        || allowed
            .iter()
            .any(|allowed| domain.is_some_and(|domain| allowed.eq_ignore_ascii_case(domain)))
    {
        return Ok(());
    }
    Err(denied(
        "this account has no verified address in sign_in.allowed_domains; use your work account",
    ))
}

pub(super) async fn start(exchange: &Exchange<'_>, pending: Pending) -> Result<Response, Refusal> {
    let provider = Provider::of(exchange).await?;
    let (state, secrets) = (
        tokens::random()?,
        Secrets {
            pending,
            nonce: tokens::random()?,
            verifier: tokens::random()?,
        },
    );
    let (mut url, scope, is_google) = (
        provider.endpoint("authorization_endpoint")?,
        provider.scope(),
        provider.oidc.config.issuer == GOOGLE,
    );
    // A refresh token takes a consent prompt, except at Entra ID, where that locks out everybody who may not consent.
    let prompts =
        is_google || (scope.contains("offline_access") && provider.discovery.get("cloud_instance_name").is_none());
    url.query_pairs_mut()
        .extend_pairs([("response_type", "code"), ("code_challenge_method", "S256")])
        .extend_pairs([
            ("client_id", &exchange.server.config.provider_client_id),
            ("redirect_uri", &provider.redirect_uri()),
            ("scope", &scope),
            ("state", &state),
            ("nonce", &secrets.nonce),
            ("code_challenge", &tokens::digest(&secrets.verifier)),
        ])
        .extend_pairs(prompts.then_some(("prompt", "consent")))
        .extend_pairs(is_google.then_some(("access_type", "offline")));
    let login = Login(
        exchange
            .server
            .keys
            .seal(&format!("login {}", authorize::browser(exchange)?), &secrets)?,
    );
    Stored::new(state, login, exchange.now().plus(SIGN_IN_TIME))
        .save(exchange.app, None)
        .await?;
    Ok(page::redirect(url.as_str()))
}

pub(super) async fn callback(exchange: &Exchange<'_>) -> Result<Response, Refusal> {
    let context = format!("login {}", authorize::browser(exchange)?);
    let mut login = Stored::<Login>::get(exchange.app, exchange.need("state")?)
        .await?
        .ok_or_else(authorize::expired)?;
    let secrets: Secrets = exchange
        .server
        .keys
        .open(&context, &std::mem::take(&mut login.value.0))
        .ok_or_else(authorize::expired)?;
    if !login.save(exchange.app, None).await? {
        return Err(authorize::expired());
    }
    let subject = identify(exchange, &secrets)
        .await
        .map_err(|refusal| secrets.pending.refuse(refusal))?;
    authorize::finish(exchange, &secrets.pending, subject).await
}

async fn identify(exchange: &Exchange<'_>, secrets: &Secrets) -> Result<Subject, Refusal> {
    let provider = Provider::of(exchange).await?;
    let promises_issuer = provider.discovery["authorization_response_iss_parameter_supported"] == true;
    if exchange
        .get("iss")
        .map_or(promises_issuer, |issuer| issuer != provider.oidc.config.issuer)
    {
        return Err(denied("the response is not from the configured identity provider"));
    }
    if let Some(error) = exchange.get("error") {
        return Err(denied(format!(
            "the identity provider refused: {error} {}",
            exchange.get("error_description").unwrap_or_default()
        )));
    }
    let redirect_uri = provider.redirect_uri();
    let fields = [
        ("grant_type", "authorization_code"),
        ("code", exchange.need("code")?),
        ("code_verifier", &secrets.verifier),
        ("redirect_uri", &redirect_uri),
    ];
    let response = provider.tokens(&fields).await?;
    let claims = provider
        .claims(&response)
        .await?
        .filter(|claims| claims["nonce"] == secrets.nonce.as_str());
    let claims = claims.ok_or_else(|| denied("the identity provider sent no ID token for this sign-in"))?;
    check_domain(&exchange.server.config.allowed_domains, &claims)?;
    Ok(Subject::Provider {
        claims,
        renewal: provider.renewal(&response)?,
        checked_at: exchange.now().0,
    })
}

/// Asks the provider whether the person is still there, and for their groups, if its last word is too old.
pub(super) async fn check_again(exchange: &Exchange<'_>, subject: &mut Subject) -> Result<(), Refusal> {
    let Subject::Provider {
        claims,
        renewal,
        checked_at,
    } = subject
    else {
        return Ok(());
    };
    let config = &exchange.server.config;
    if let Some(sealed) = renewal
        .as_ref()
        .filter(|_| exchange.now().0 - *checked_at >= millis(config.recheck_interval))
    {
        let provider = Provider::of(exchange).await?;
        let token = exchange
            .server
            .keys
            .open::<String>(RENEWAL, sealed)
            .filter(|_| claims["iss"] == provider.oidc.config.issuer.as_str());
        let token = token.ok_or_else(|| denied("the identity provider has changed; sign in again"))?;
        let response = provider
            .tokens(&[("grant_type", "refresh_token"), ("refresh_token", &token)])
            .await?;
        *renewal = provider.renewal(&response)?.or(renewal.take());
        match provider.claims(&response).await? {
            Some(new) if new["sub"] != claims["sub"] => {
                return Err(denied("the identity provider now names another person"));
            }
            Some(mut new) => {
                // A renewed ID token may leave out the profile (OpenID Connect Core, 12.2).
                if new["email"].is_null() {
                    for name in ["email", "email_verified", "xms_edov", "hd", "name"] {
                        if let Some(earlier) = claims.get(name).filter(|_| new[name].is_null()) {
                            new[name] = earlier.clone();
                        }
                    }
                }
                *claims = new;
            }
            None => {}
        }
        *checked_at = exchange.now().0;
    }
    check_domain(&config.allowed_domains, claims)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_domain_counts_only_if_the_provider_vouches_for_it() {
        for (claims, is_allowed) in [
            (json!({"email": "a@Example.org", "email_verified": true}), true),
            (json!({"email": "a@example.org", "xms_edov": true}), true),
            (json!({"iss": GOOGLE, "hd": "example.org"}), true),
            (
                json!({"iss": GOOGLE, "email": "a@example.org", "email_verified": true}),
                false,
            ),
            (json!({"email": "a@example.org"}), false),
            (
                json!({"email": "a@example.org@other.example", "email_verified": true}),
                false,
            ),
            (json!({"email": "a@notexample.org", "email_verified": true}), false),
        ] {
            assert_eq!(
                check_domain(&["example.org".to_owned()], &claims).is_ok(),
                is_allowed,
                "{claims}"
            );
        }
    }
}
