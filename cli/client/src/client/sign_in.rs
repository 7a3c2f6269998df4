//! The tokens that `waggle login` saved, and the requests that get new ones.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};

use super::credential::read_saved;
use super::network::{Network, certificates};
use crate::failure::{self, Failure};
use crate::oauth::{endpoint, post_form};

/// The code of a failure after which the person has to sign in again.
pub(crate) const ENDED: &str = "sign_in_ended";
/// The code of a renewal that the gateway or the provider cannot make at the moment.
pub(crate) const NOT_RENEWED: &str = "sign_in_unavailable";
const PROVIDER_TIME_MAX: Duration = Duration::from_secs(20);
/// Assumed if the provider does not state one.
const LIFETIME_SECONDS_DEFAULT: i64 = 300;
/// A token is renewed this long before it expires, or at half of a shorter lifetime.
const MARGIN_SECONDS: i64 = 60;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct SignIn {
    pub(crate) gateway: String,
    /// The tenant and one of the person's authors. It names the spool.
    pub(crate) user: String,
    pub(crate) resource: String,
    /// What was requested.
    pub(crate) scope: String,
    pub(crate) client_id: String,
    pub(crate) token_endpoint: String,
    pub(crate) revocation_endpoint: Option<String>,
    /// CAs to trust for the provider, beside the system's.
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) access_token: String,
    pub(crate) refresh_token: Option<String>,
    /// In seconds since 1970.
    pub(crate) renew_at: i64,
    /// Of the access token.
    pub(crate) expires_at: i64,
    /// The issuer has said that a renewal can be repeated, so one may be abandoned.
    #[serde(default)]
    pub(crate) is_repeatable: bool,
}

pub(super) fn now() -> i64 {
    System::new().wall().0 / 1_000
}

impl SignIn {
    pub(crate) fn load(path: &Path) -> Result<Self> {
        // The parser's message could quote a token.
        serde_json::from_str(&read_saved(path)?).map_err(|_| {
            let what = format!("{} is neither an API key nor a sign-in", path.display());
            Failure::new(failure::CONFIGURATION, what)
                .next("run `waggle login`")
                .into()
        })
    }

    pub(crate) fn save(&self, path: &Path) -> Result<()> {
        Ok(identity::write(path, &serde_json::to_vec(self)?, Access::Owner)?)
    }

    pub(super) fn is_due(&self) -> bool {
        now() >= self.renew_at
    }

    pub(super) fn is_valid(&self) -> bool {
        now() + 1 < self.expires_at
    }

    pub(super) fn ended(&self, failure: Failure) -> anyhow::Error {
        failure
            .code(ENDED)
            .next(format!("run `waggle login --url {}`", self.gateway))
            .into()
    }

    /// For the provider's endpoint at `url`. A redirect could take a token elsewhere, so none is followed.
    pub(crate) fn http(&self, url: &reqwest::Url) -> Result<reqwest::Client> {
        let mut builder = reqwest::Client::builder()
            .timeout(PROVIDER_TIME_MAX)
            .redirect(reqwest::redirect::Policy::none());
        let network = Network::load(&self.gateway);
        builder = network.trust(builder);
        if reqwest::Url::parse(&self.gateway).is_ok_and(|gateway| gateway.origin() == url.origin()) {
            builder = network.identify(builder);
        }
        builder = network.route(builder, url.as_str());
        if let Some(path) = &self.ca_file {
            builder = builder.tls_certs_merge(certificates(path)?);
        }
        builder.build().context("set up HTTP")
    }

    /// Posts a form to one of the provider's endpoints, as this client.
    pub(crate) async fn post(&self, url: &str, fields: &[(&str, &str)]) -> Result<Value> {
        let response = self
            .post_plain(url, &[fields, &[("resource", self.resource.as_str())]].concat())
            .await?;
        // Entra ID names the API by its scopes, and may refuse the parameter.
        let refuses_resource = response["error"] == "invalid_target"
            || response["error_description"]
                .as_str()
                .is_some_and(|text| text.contains("AADSTS901002"));
        if refuses_resource {
            self.post_plain(url, fields).await
        } else {
            Ok(response)
        }
    }

    async fn post_plain(&self, url: &str, fields: &[(&str, &str)]) -> Result<Value> {
        let (target, own) = (endpoint(url)?, [("client_id", self.client_id.as_str())]);
        match post_form(&self.http(&target)?, target, &[fields, &own].concat()).await {
            Ok((status, body)) if status.is_success() || is_final(status, &body) => Ok(body),
            Ok((status, body)) => {
                let failure = Self::refusal(&format!("{url} returned {status}"), &body);
                Err(failure
                    .with_exit(failure::UNAVAILABLE)
                    .code(NOT_RENEWED)
                    .next("try again later; if it goes on, tell your administrator")
                    .into())
            }
            Err(error) => Err(Failure::new(failure::UNAVAILABLE, format!("reach {url}: {error:#}")).into()),
        }
    }

    /// Takes the tokens of a response of the token endpoint.
    pub(crate) fn accept(&mut self, response: &Value) -> Result<()> {
        let Some(token) = response["access_token"].as_str() else {
            let next = format!("run `waggle login --url {}`", self.gateway);
            return Err(Self::refusal("the provider issued no token", response)
                .next(next)
                .into());
        };
        token.clone_into(&mut self.access_token);
        self.refresh_token = response["refresh_token"]
            .as_str()
            .map(str::to_owned)
            .or(self.refresh_token.take());
        self.is_repeatable = response["refresh_token_repeatable"] == true;
        let lifetime = response["expires_in"].as_i64().unwrap_or(LIFETIME_SECONDS_DEFAULT);
        let margin = if self.refresh_token.is_some() {
            MARGIN_SECONDS.min(lifetime / 2)
        } else {
            0
        };
        self.expires_at = now().saturating_add(lifetime);
        self.renew_at = self.expires_at.saturating_sub(margin);
        Ok(())
    }

    pub(crate) fn refusal(what: &str, response: &Value) -> Failure {
        let reasons = ["error", "error_description"]
            .into_iter()
            .filter_map(|name| response[name].as_str());
        let what = [what].into_iter().chain(reasons).collect::<Vec<_>>().join(": ");
        Failure {
            code: response["error"].as_str().map(str::to_owned),
            ..Failure::new(failure::PERMISSION, what)
        }
    }

    pub(super) async fn refresh(&mut self) -> Result<()> {
        let Some(token) = self.refresh_token.clone() else {
            return Err(self.ended(Failure::new(failure::PERMISSION, "the sign-in has expired")));
        };
        let grant = [("grant_type", "refresh_token"), ("refresh_token", token.as_str())];
        let scope = Vec::from_iter((!self.scope.is_empty()).then_some(("scope", self.scope.as_str())));
        let mut response = self.post(&self.token_endpoint, &[&grant[..], &scope].concat()).await?;
        // The provider granted less than was requested.
        if response["error"] == "invalid_scope" {
            response = self.post(&self.token_endpoint, &grant).await?;
        }
        self.accept(&response)
            .map_err(|error| self.ended(Failure::from_error(&error)))
    }
}

/// Whether an error response will be the same later.
fn is_final(status: reqwest::StatusCode, body: &Value) -> bool {
    let is_limited = status == reqwest::StatusCode::TOO_MANY_REQUESTS && body["error"] != "slow_down";
    status.is_client_error() && body["error"].is_string() && body["error"] != "temporarily_unavailable" && !is_limited
}
