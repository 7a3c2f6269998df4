//! Signs in to Google with the operator's own OAuth client: an authorization code with PKCE, sent to a loopback callback.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::oauth::{Callback, post_form};
pub(super) use waggle_client::oauth::{endpoint, http};
use waggle_config::identity::{self, Access};

/// Reaches only the files that this OAuth client created.
const SCOPE: &str = "https://www.googleapis.com/auth/drive.file";

#[derive(clap::Args)]
pub(super) struct SignIn {
    /// The JSON file of your OAuth client, of type "Desktop app" [default: ~/.waggle/google-client-secret.json].
    #[arg(long, value_name = "FILE")]
    client_secret_path: Option<PathBuf>,
    /// Where the sign-in is kept [default: ~/.waggle/google-drive-token.json].
    #[arg(long, value_name = "FILE")]
    token_path: Option<PathBuf>,
    /// Only print the sign-in URL.
    #[arg(long)]
    no_open_browser: bool,
    /// The loopback port that the browser returns to; 0 takes a free one.
    #[arg(long, value_name = "PORT", default_value_t = 0)]
    callback_port: u16,
}

#[derive(Deserialize)]
struct ClientFile {
    installed: OAuthClient,
}

#[derive(Deserialize)]
struct OAuthClient {
    client_id: String,
    client_secret: String,
    auth_uri: String,
    token_uri: String,
}

/// An access token, and the means to renew it.
pub(super) struct Session {
    client: OAuthClient,
    token_file: PathBuf,
    pub(super) access_token: String,
    refresh_token: String,
}

impl Session {
    /// Continues the saved sign-in, or asks the user for a new one.
    pub(super) async fn open(args: &SignIn) -> Result<Self> {
        let path = or_default(args.client_secret_path.clone(), "google-client-secret.json")?;
        let wrong = |why: String| {
            Failure::new(failure::CONFIGURATION, format!("read {}: {why}", path.display()))
                .next("download a \"Desktop app\" OAuth client from Google Cloud and pass it as --client-secret-path")
        };
        let text = identity::read_text(&path).map_err(|error| wrong(error.to_string()))?;
        let file: ClientFile = serde_json::from_str(&text).map_err(|error| wrong(error.to_string()))?;
        let token_file = or_default(args.token_path.clone(), "google-drive-token.json")?;
        let saved: Value = match identity::read_text(&token_file) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Value::Null,
            read => {
                let text = read.with_context(|| format!("read {}", token_file.display()))?;
                let parsed = serde_json::from_str(&text);
                parsed.with_context(|| format!("read {} (delete it to sign in again)", token_file.display()))?
            }
        };
        let mut session = Self {
            client: file.installed,
            token_file,
            access_token: String::new(),
            refresh_token: saved["refresh_token"].as_str().unwrap_or_default().to_owned(),
        };
        if session.refresh_token.is_empty() || !session.refresh().await? {
            session.sign_in(args).await?;
        }
        Ok(session)
    }

    /// Renews the access token. False if the sign-in has expired or was revoked.
    pub(super) async fn refresh(&mut self) -> Result<bool> {
        let token = self.refresh_token.clone();
        self.exchange(&[("grant_type", "refresh_token"), ("refresh_token", token.as_str())])
            .await
    }

    async fn sign_in(&mut self, args: &SignIn) -> Result<()> {
        let callback = Callback::listen(args.callback_port).await?;
        let mut url = endpoint(&self.client.auth_uri)?;
        url.query_pairs_mut()
            .append_pair("client_id", &self.client.client_id)
            .append_pair("scope", SCOPE)
            .append_pair("access_type", "offline")
            .append_pair("prompt", "consent");
        let code = callback.authorize(url, "Google Drive", !args.no_open_browser).await?;
        let grant = code.grant();
        if self.exchange(&grant).await? {
            return Ok(());
        }
        Err(Failure::new(failure::PERMISSION, "Google did not accept the sign-in; try again").into())
    }

    /// Trades a grant for tokens. False if the grant is not valid.
    async fn exchange(&mut self, grant: &[(&str, &str)]) -> Result<bool> {
        let url = endpoint(&self.client.token_uri)?;
        let client = [
            ("client_id", self.client.client_id.as_str()),
            ("client_secret", self.client.client_secret.as_str()),
        ];
        let sent = post_form(&http(&url)?, url, &[grant, &client].concat()).await;
        let (status, body) = sent.context("reach Google's token endpoint")?;
        if body["error"] == "invalid_grant" {
            return Ok(false);
        }
        let Some(token) = body["access_token"].as_str() else {
            let why = body["error"].as_str().unwrap_or("no access token");
            let what = format!("Google's token endpoint returned {status}: {why}");
            return Err(Failure::new(failure::exit_of_status(status.as_u16()), what).into());
        };
        token.clone_into(&mut self.access_token);
        if let Some(token) = body["refresh_token"].as_str() {
            token.clone_into(&mut self.refresh_token);
            // The fields of Google's "authorized user" files, which Waggle reads too.
            let saved = json!({
                "refresh_token": token,
                "client_id": self.client.client_id,
                "client_secret": self.client.client_secret,
            });
            identity::write(&self.token_file, format!("{saved:#}\n").as_bytes(), Access::Owner)?;
        }
        Ok(true)
    }
}

fn or_default(given: Option<PathBuf>, name: &str) -> Result<PathBuf> {
    let default = || Some(PathBuf::from(std::env::var_os("HOME")?).join(".waggle").join(name));
    let path = given.or_else(default);
    path.context("HOME is not set; pass --client-secret-path and --token-path")
}
