//! The gateway as one ordinary OpenID Connect client of the company's provider. The provider's tokens never reach a client.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use url::{Url, form_urlencoded};
use waggle_config::checked::access::is_secure_url;
use waggle_config::checked::sign_in::GOOGLE;

use super::grants::Account;
use super::refusal::Refusal;
use super::{Server, user_info};
use crate::auth::oidc::Oidc;
use crate::fault::Fault;
use crate::state::App;

const RESPONSE_BYTES_MAX: usize = 128 * 1024;
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(10);
/// Nobody waits for a renewal, and its response may hold the only refresh token that still works.
const RENEWAL_TIME_MAX: Duration = Duration::from_secs(60);
/// As long as a sign-in without a refresh token lasts.
const UNCONFIRMED_GROUPS_SECONDS_MAX: i64 = 86_400;
const RENEWAL: &str = "provider refresh token";
/// A renewed ID token may leave these out (OpenID Connect Core, 12.2).
const PROFILE: [&str; 5] = ["email", "email_verified", "xms_edov", "hd", "name"];

pub(super) struct Provider<'a> {
    pub(super) server: &'a Server,
    pub(super) oidc: &'a Oidc,
    pub(super) discovery: Arc<Value>,
}

/// A failure of the UserInfo endpoint.
pub(super) struct Incomplete {
    pub(super) why: String,
    /// It may pass, and a missing claim decides what the person may do.
    pub(super) is_worth_waiting: bool,
    /// It does not know the person of a new token.
    is_refusal: bool,
}

pub(super) fn requests(outcome: &'static str) -> metrics::Counter {
    metrics::counter!("waggle_auth_provider_requests_total", "outcome" => outcome)
}

pub(super) fn outage(why: &str) -> Refusal {
    Fault::unavailable(
        format!("the identity provider cannot be used: {why}"),
        Duration::from_secs(10),
    )
    .into()
}

/// Also tells the operator.
pub(super) fn unavailable(server: &Server, why: &str) -> Refusal {
    tracing::warn!(why, "the identity provider cannot be used");
    requests("error").increment(1);
    *server.provider_failure.lock() = Some(why.to_owned());
    outage(why)
}

pub(super) fn denied(why: impl Into<String>) -> Refusal {
    Fault::new("authorization_failed", why).into()
}

impl<'a> Provider<'a> {
    pub(super) async fn of(app: &'a App) -> Result<Self, Refusal> {
        let (server, oidc) = app
            .oauth
            .get()
            .zip(app.auth.oidc())
            .ok_or_else(|| denied("this gateway has no identity provider"))?;
        let discovery = Box::pin(oidc.keys.discovery())
            .await
            .ok_or_else(|| unavailable(server, "its discovery document is not available"))?;
        Ok(Self {
            server,
            oidc,
            discovery,
        })
    }

    pub(super) fn endpoint(&self, name: &str) -> Result<Url, Refusal> {
        let url = self.discovery[name]
            .as_str()
            .filter(|url| is_secure_url(url))
            .and_then(|url| Url::parse(url).ok());
        url.ok_or_else(|| unavailable(self.server, &format!("it has no {name} with https")))
    }

    /// `None` if the provider does not publish that list.
    fn lists(&self, list: &str, value: &str) -> Option<bool> {
        Some(self.discovery[list].as_array()?.contains(&json!(value)))
    }

    pub(super) fn scope(&self, is_offline: bool) -> String {
        let configured = &self.server.config.provider_scopes;
        let usual = ["profile", "email", "offline_access"]
            .into_iter()
            .filter(|scope| configured.is_empty() && self.lists("scopes_supported", scope) != Some(false));
        let others = configured
            .iter()
            .map(String::as_str)
            .filter(|scope| *scope != "openid")
            .chain(usual)
            .filter(|scope| is_offline || *scope != "offline_access");
        ["openid"].into_iter().chain(others).collect::<Vec<_>>().join(" ")
    }

    /// Only `invalid_grant` speaks of the person. Any other error, such as an expired secret, must not end their grant.
    pub(super) async fn tokens(&self, fields: &[(&str, &str)]) -> Result<Value, Refusal> {
        let is_first = fields.contains(&("grant_type", "authorization_code"));
        let (server, mut fields) = (self.server, fields.to_vec());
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
            .timeout(if is_first { RESPONSE_TIME_MAX } else { RENEWAL_TIME_MAX });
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
            .map_err(|why| unavailable(server, &why))?;
        let [error, description] =
            ["error", "error_description"].map(|name| response[name].as_str().unwrap_or_default());
        let refused = denied(format!("the identity provider refused: {error} {description}"));
        let refusal = match error {
            "" if status.is_success() => return Ok(response),
            "invalid_grant" | "interaction_required" => refused,
            // Keycloak, for a person without the role that offline access needs.
            "not_allowed" | "invalid_scope" if is_first => Refusal {
                error: "invalid_scope",
                ..refused
            },
            _ => {
                let is_ours = [
                    "invalid_client",
                    "unauthorized_client",
                    "server_error",
                    "temporarily_unavailable",
                ]
                .contains(&error);
                // Glewlwyd explains no 400. An unexplained 403 is usually a firewall's.
                let is_refusal = status == 400 || (status == 403 && !error.is_empty());
                return Err(Refusal {
                    may_concern_person: is_refusal && !is_ours,
                    is_explained: is_refusal && !is_ours && !error.is_empty(),
                    ..unavailable(server, format!("{status} {error} {description}").trim_end())
                });
            }
        };
        self.note("refused");
        Err(refusal)
    }

    /// A sign-in or a check has got all the responses that it needs.
    pub(super) fn note(&self, outcome: &'static str) {
        requests(outcome).increment(1);
        *self.server.provider_failure.lock() = None;
    }

    pub(super) async fn id_claims(&self, response: &Value) -> Result<Option<Value>, Refusal> {
        let Some(token) = response["id_token"].as_str() else {
            return Ok(None);
        };
        Ok(Some(
            Box::pin(self.oidc.id_token(token, &self.server.config.provider_client_id)).await?,
        ))
    }

    pub(super) fn renewal(&self, response: &Value) -> Result<Option<String>, Fault> {
        response["refresh_token"]
            .as_str()
            .map(|token| self.server.keys.seal(RENEWAL, &token))
            .transpose()
    }

    /// Adds what `claims` lack from the UserInfo endpoint, if there is one. Returns the names of the added claims.
    pub(super) async fn complete(&self, claims: &mut Value, response: &Value) -> Result<Vec<String>, Incomplete> {
        let missing = user_info::missing(&self.oidc.config, &self.server.config, claims);
        let endpoint = self.discovery["userinfo_endpoint"]
            .as_str()
            .filter(|url| is_secure_url(url));
        let Some((url, token)) = endpoint
            .zip(response["access_token"].as_str())
            .filter(|_| !missing.is_empty())
        else {
            return Ok(Vec::new());
        };
        let request = self.oidc.keys.http.get(url).bearer_auth(token);
        let decides = missing.iter().any(|name| user_info::decides_access(name));
        let answer = crate::outbound::json(request.timeout(RESPONSE_TIME_MAX), RESPONSE_BYTES_MAX).await;
        let is_refusal = answer
            .as_ref()
            .is_ok_and(|(status, _)| matches!(status.as_u16(), 400 | 401 | 404));
        let (why, is_passing) = match answer {
            Ok((status, _)) if !status.is_success() => (status.to_string(), status.is_server_error() || status == 429),
            Ok((_, info)) if info["sub"] != claims["sub"] => ("it names another person".to_owned(), false),
            Ok((_, info)) => return Ok(user_info::merge(claims, &info, missing)),
            Err(why) => (why.clone(), !why.starts_with(crate::outbound::NOT_JSON)),
        };
        Err(Incomplete {
            why: format!("UserInfo: {why}"),
            is_worth_waiting: is_passing && decides,
            is_refusal,
        })
    }

    /// If UserInfo has the groups that came in an ID token, a renewal without one takes them from there.
    pub(super) async fn follow_groups(&self, account: &mut Account, response: &Value) -> Result<(), Refusal> {
        let config = &self.oidc.config;
        let path = config.groups_claim.as_str();
        let name = if account.claims[path].is_null() {
            path.split('.').next().unwrap_or(path)
        } else {
            path
        };
        let is_followed = account.from_user_info.iter().any(|known| known == name);
        let mut claims = account.claims.clone();
        if is_followed || claims[name].take().is_null() || config.grants.iter().all(|grant| grant.group.is_none()) {
            return Ok(());
        }
        match self.complete(&mut claims, response).await {
            Err(failure) if failure.is_worth_waiting => return Err(unavailable(self.server, &failure.why)),
            _ => {}
        }
        // Otherwise the person has left their last group, or the provider tells groups only at a sign-in.
        if !claims[name].is_null() {
            account.from_user_info.push(name.to_owned());
        } else if let Some((issued, now)) = claims["iat"].as_i64().zip(account.checking_since)
            && (now / 1_000).saturating_sub(issued) > UNCONFIRMED_GROUPS_SECONDS_MAX
        {
            return Err(Refusal {
                may_concern_person: true,
                ..outage("it has not confirmed the groups for a day")
            });
        }
        Ok(())
    }

    /// Asks whether the person is still there, and for their groups. The refresh token may be replaced even if that fails.
    pub(super) async fn renew(&self, account: &mut Account) -> Result<(), Refusal> {
        let token = account
            .renewal
            .as_ref()
            .and_then(|sealed| self.server.keys.open::<String>(RENEWAL, sealed));
        let token = token.filter(|_| account.claims["iss"] == self.oidc.config.issuer.as_str());
        let token = token.ok_or_else(|| denied("the identity provider has changed; sign in again"))?;
        let response = self
            .tokens(&[("grant_type", "refresh_token"), ("refresh_token", &token)])
            .await?;
        account.renewal = self.renewal(&response)?.or(account.renewal.take());
        let mut new = match self.id_claims(&response).await? {
            Some(claims) => claims,
            None => {
                self.follow_groups(account, &response).await?;
                let mut earlier = account.claims.clone();
                for name in &account.from_user_info {
                    earlier[name] = Value::Null;
                }
                earlier
            }
        };
        if new["sub"] != account.claims["sub"] {
            return Err(denied("the identity provider now names another person"));
        }
        match self.complete(&mut new, &response).await {
            Ok(added) => account.from_user_info = added,
            Err(failure)
                if account
                    .from_user_info
                    .iter()
                    .any(|name| user_info::decides_access(name)) =>
            {
                return Err(Refusal {
                    may_concern_person: failure.is_refusal,
                    ..unavailable(self.server, &failure.why)
                });
            }
            Err(_) => account
                .from_user_info
                .iter()
                .for_each(|name| new[name] = account.claims[name].clone()),
        }
        self.note("ok");
        if new["email"].is_null() {
            for name in PROFILE {
                if let Some(earlier) = account.claims.get(name).filter(|_| new[name].is_null()) {
                    new[name] = earlier.clone();
                }
            }
        }
        account.claims = new;
        Ok(())
    }
}

/// Google verifies any address that somebody opens an account with, so only its claim of a Workspace counts there.
pub(super) fn check_domain(allowed: &[String], claims: &Value) -> Result<(), Refusal> {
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
