//! What a request is authorized with: an API key, or the tokens that `waggle login` saved. Either can be given as a key file.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use waggle_config::certificates::https::read_authorities;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};

use crate::failure::{self, Failure};
use crate::oauth::{endpoint, post_form};

const PROVIDER_TIME_MAX: Duration = Duration::from_secs(20);
/// Assumed if the provider does not state one.
const LIFETIME_SECONDS_DEFAULT: i64 = 300;
/// A token is renewed this long before it expires, or at half of a shorter lifetime.
const MARGIN_SECONDS: i64 = 60;

#[derive(Clone)]
pub(crate) enum Credential {
    Key(String),
    /// The file of a [`SignIn`]. It is read for each request, because other processes renew it too.
    SignIn(PathBuf),
}

impl std::fmt::Debug for Credential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credential")
    }
}

impl Credential {
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let text = read_saved(path)?;
        Ok(if text.starts_with('{') {
            Self::SignIn(path.to_owned())
        } else {
            Self::Key(text)
        })
    }

    /// The bearer token, renewed if it is about to expire.
    pub(crate) async fn bearer(&self) -> Result<String> {
        let path = match self {
            Self::Key(key) => return Ok(key.clone()),
            Self::SignIn(path) => path,
        };
        let mut saved = SignIn::load(path)?;
        if saved.is_due() {
            // A provider that rotates refresh tokens ends the sign-in when one is used twice.
            let lock = File::create(path.with_extension("lock")).context("lock the sign-in")?;
            let _locked = tokio::task::spawn_blocking(move || lock.lock().map(|()| lock)).await??;
            saved = SignIn::load(path)?;
            if saved.is_due() {
                let _refreshing = REFRESHING.lock().await;
                saved.refresh().await?;
                saved.save(path)?;
            }
        }
        Ok(saved.access_token)
    }
}

fn read_saved(path: &Path) -> Result<String> {
    identity::read_key(path).map_err(|error| {
        let error = anyhow::Error::from(error);
        if !crate::context::is_signed_out(path) {
            return error;
        }
        // A hook shows only the message, so the advice is part of it.
        let what = "you are signed out; run `waggle connect URL`";
        Failure::new(Failure::from_error(&error).exit, what).into()
    })
}

/// Held from the start of a refresh until it is saved.
static REFRESHING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// For a process that gives up on another thread. If it ended during a refresh, it would lose the only valid refresh token.
pub(crate) fn finish_refresh(time_max: Duration) {
    if REFRESHING.try_lock().is_err() {
        drop(super::block_on(async {
            Ok(tokio::time::timeout(time_max, REFRESHING.lock()).await.is_ok())
        }));
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SignIn {
    pub(crate) gateway: String,
    /// The tenant and the author.
    pub(crate) user: String,
    pub(crate) resource: String,
    /// What was requested. Empty in a sign-in of release 0.1.
    #[serde(default)]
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
}

fn now() -> i64 {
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

    fn is_due(&self) -> bool {
        now() >= self.renew_at
    }

    /// For the provider's endpoint at `url`. A redirect could take a token elsewhere, so none is followed.
    pub(crate) fn http(&self, url: &reqwest::Url) -> Result<reqwest::Client> {
        let mut builder = reqwest::Client::builder()
            .timeout(PROVIDER_TIME_MAX)
            .redirect(reqwest::redirect::Policy::none());
        if super::is_loopback(url.as_str()) {
            builder = builder.no_proxy();
        }
        if let Some(path) = &self.ca_file {
            for der in read_authorities(path).context("read the CA file")? {
                builder = builder.tls_certs_merge([reqwest::Certificate::from_der(&der).context("read the CA file")?]);
            }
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
            Ok((status, body)) if status.is_success() || (status.is_client_error() && body["error"].is_string()) => {
                Ok(body)
            }
            Ok((status, _)) => Err(Failure::new(failure::UNAVAILABLE, format!("{url} returned {status}")).into()),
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
        let lifetime = response["expires_in"].as_i64().unwrap_or(LIFETIME_SECONDS_DEFAULT);
        let margin = if self.refresh_token.is_some() {
            MARGIN_SECONDS.min(lifetime / 2)
        } else {
            0
        };
        self.renew_at = now().saturating_add(lifetime - margin);
        Ok(())
    }

    pub(crate) fn refusal(what: &str, response: &Value) -> Failure {
        let reasons = ["error", "error_description"]
            .into_iter()
            .filter_map(|name| response[name].as_str());
        Failure::new(
            failure::PERMISSION,
            [what].into_iter().chain(reasons).collect::<Vec<_>>().join(": "),
        )
    }

    async fn refresh(&mut self) -> Result<()> {
        let Some(token) = self.refresh_token.clone() else {
            let next = format!("run `waggle login --url {}`", self.gateway);
            return Err(Failure::new(failure::PERMISSION, "the sign-in has expired")
                .next(next)
                .into());
        };
        let grant = [("grant_type", "refresh_token"), ("refresh_token", token.as_str())];
        let scope = Vec::from_iter((!self.scope.is_empty()).then_some(("scope", self.scope.as_str())));
        let mut response = self.post(&self.token_endpoint, &[&grant[..], &scope].concat()).await?;
        // The provider granted less than was requested.
        if response["error"] == "invalid_scope" {
            response = self.post(&self.token_endpoint, &grant).await?;
        }
        self.accept(&response)
    }
}
