//! What every OAuth sign-in needs: an authorization code with PKCE that comes back to a loopback port (RFC 8252), and form posts.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use axum::Router;
use axum::extract::{Query, State};
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use reqwest::header::CONTENT_TYPE;
use reqwest::{StatusCode, Url};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::client::is_loopback;
use crate::failure::{self, Failure};
use crate::output::print_error;

const SIGN_IN_TIME_MAX: Duration = Duration::from_secs(300);
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);
/// Longest silence of a server, which includes the time to send it one chunk.
const READ_TIME_MAX: Duration = Duration::from_secs(300);
/// The largest response of a provider.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// The loopback port that the browser returns to.
pub struct Callback {
    listener: TcpListener,
    pub(crate) redirect: String,
}

/// An authorization code, with what redeems it.
pub struct Code {
    code: String,
    verifier: String,
    redirect: String,
    /// Who says that they issued it (RFC 9207).
    pub(crate) issuer: Option<String>,
}

impl Code {
    pub fn grant(&self) -> [(&str, &str); 4] {
        [
            ("grant_type", "authorization_code"),
            ("code", &self.code),
            ("code_verifier", &self.verifier),
            ("redirect_uri", &self.redirect),
        ]
    }
}

impl Callback {
    /// Port 0 takes a free one.
    pub async fn listen(port: u16) -> Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", port)).await;
        let listener = listener.with_context(|| format!("listen on port {port}"))?;
        let redirect = format!("http://{}/", listener.local_addr()?);
        Ok(Self { listener, redirect })
    }

    /// Sends the user to `url`, which names the client and the scopes, and waits for the code.
    pub async fn authorize(self, mut url: Url, service: &str, opens_browser: bool) -> Result<Code> {
        let (state, (verifier, challenge)) = (random()?, pkce()?);
        url.query_pairs_mut()
            .append_pair("redirect_uri", &self.redirect)
            .append_pair("response_type", "code")
            .append_pair("state", &state)
            .append_pair("code_challenge_method", "S256")
            .append_pair("code_challenge", &challenge);
        let seconds = SIGN_IN_TIME_MAX.as_secs();
        print_error(&format!("Sign in to {service} within {seconds} s:\n{url}"));
        if opens_browser && let Err(error) = crate::platform::open_browser(url.as_str()) {
            print_error(&format!(
                "warning: the browser did not start ({error}); open the URL yourself"
            ));
        }
        let (sender, mut answers) = mpsc::channel(1);
        let routes = Router::new().route("/", get(callback)).with_state((state, sender));
        let answer = tokio::select! {
            answer = answers.recv() => answer,
            _ = axum::serve(self.listener, routes).into_future() => None,
            () = tokio::time::sleep(SIGN_IN_TIME_MAX) => None,
        };
        let late = || Failure::new(failure::TIME_OUT, format!("nobody signed in within {seconds} s"));
        let mut answer: Parameters = answer.ok_or_else(late)?;
        let Some(code) = answer.remove("code") else {
            let code = answer.get("error").cloned();
            let reasons = ["error", "error_description"]
                .into_iter()
                .filter_map(|name| answer.remove(name));
            let why = reasons
                .reduce(|error, description| format!("{error}: {description}"))
                .unwrap_or_else(|| "no reason given".to_owned());
            let failure = Failure::new(failure::PERMISSION, format!("the sign-in was refused: {why}"));
            return Err(Failure { code, ..failure }.into());
        };
        let redirect = self.redirect;
        Ok(Code {
            issuer: answer.remove("iss"),
            code,
            verifier,
            redirect,
        })
    }
}

pub async fn post_form(http: &reqwest::Client, url: Url, fields: &[(&str, &str)]) -> Result<(StatusCode, Value)> {
    let mut form = url.clone();
    form.query_pairs_mut().clear().extend_pairs(fields);
    let request = http.post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    send(request.body(form.query().unwrap_or_default().to_owned())).await
}

/// A body that is not JSON is null.
pub(crate) async fn send(request: reqwest::RequestBuilder) -> Result<(StatusCode, Value)> {
    let (mut response, mut body) = (request.send().await?, Vec::new());
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        anyhow::ensure!(
            body.len() <= RESPONSE_BYTES_MAX,
            "the response has more than {RESPONSE_BYTES_MAX} bytes"
        );
    }
    Ok((response.status(), serde_json::from_slice(&body).unwrap_or_default()))
}

type Parameters = HashMap<String, String>;

/// Requests without the expected state do not end the wait.
async fn callback(
    State((state, answers)): State<(String, mpsc::Sender<Parameters>)>,
    Query(parameters): Query<Parameters>,
) -> (StatusCode, &'static str) {
    if parameters.get("state") != Some(&state) || answers.try_send(parameters).is_err() {
        return (StatusCode::BAD_REQUEST, "waggle is not waiting for this sign-in.");
    }
    (StatusCode::OK, "You can close this page and return to the terminal.")
}

/// A verifier and its S256 challenge.
pub(crate) fn pkce() -> Result<(String, String)> {
    let verifier = random()?;
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(&verifier));
    Ok((verifier, challenge))
}

fn random() -> Result<String> {
    let mut bytes = [0_u8; 32];
    getrandom::fill(&mut bytes).map_err(|error| anyhow!("take randomness from the operating system: {error}"))?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// An address that credentials may be sent to.
pub fn endpoint(text: &str) -> Result<Url> {
    let is_safe = |url: &Url| url.scheme() == "https" || (url.scheme() == "http" && is_loopback(text));
    let url = Url::parse(text).ok().filter(is_safe);
    url.ok_or_else(|| Failure::new(failure::CONFIGURATION, format!("'{text}' is not an https:// URL")).into())
}

/// Trusts the system's authorities, whatever `--ca-file` says about the cluster.
pub fn http(url: &Url) -> Result<reqwest::Client> {
    let mut builder = reqwest::Client::builder()
        .connect_timeout(CONNECT_TIME_MAX)
        .read_timeout(READ_TIME_MAX);
    if is_loopback(url.as_str()) {
        builder = builder.no_proxy();
    }
    builder.build().context("set up HTTP")
}
