//! Gets tokens from the gateway or its identity provider, through a browser here or on another device.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Login;
use crate::client::{SignIn, without_mcp};
use crate::failure::{self, Failure};
use crate::oauth::{Callback, endpoint, send};
use crate::output::print_error;

const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// RFC 8628: the default pause between two polls, and what `slow_down` adds to it.
const POLL_SECONDS: u64 = 5;
const DEVICE_SECONDS_MAX: u64 = 1_800;

/// The `oidc` of the gateway's `/api/auth/config`.
#[derive(Deserialize)]
struct Settings {
    issuer: String,
    client_id: Option<String>,
    scopes: Vec<String>,
    resource: String,
}

/// The provider's discovery document.
#[derive(Deserialize)]
struct Provider {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    device_authorization_endpoint: Option<String>,
    registration_endpoint: Option<String>,
    revocation_endpoint: Option<String>,
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
    #[serde(default)]
    scopes_supported: Vec<String>,
}

async fn get(sign_in: &SignIn, url: &str) -> Result<Value> {
    let target = endpoint(url)?;
    match send(sign_in.http(&target)?.get(target)).await {
        Ok((status, body)) if status.is_success() => Ok(body),
        Ok((status, _)) => {
            let next = if status.is_redirection() || [401, 403].contains(&status.as_u16()) {
                "if an access proxy guards the gateway, save its token with `waggle connect URL --header 'NAME: VALUE'`"
            } else if status.is_server_error() {
                "try again in a few seconds"
            } else {
                "check the address; the gateway's root page shows the command to run"
            };
            Err(Failure::new(failure::UNAVAILABLE, format!("{url} returned {status}"))
                .next(next)
                .into())
        }
        Err(error) => Err(crate::client::unreachable(url, error.root_cause()).into()),
    }
}

/// Returns the response of the token endpoint, which also gets the `further` fields.
pub(super) async fn authenticate(args: &Login, sign_in: &mut SignIn, further: &[(&str, &str)]) -> Result<Value> {
    let mut config = get(sign_in, &format!("{}/api/auth/config", sign_in.gateway)).await?;
    let Ok(settings) = serde_json::from_value::<Settings>(config.get_mut("oidc").map(Value::take).unwrap_or_default())
    else {
        let what = format!(
            "{} has no identity provider, and its own sign-in is off",
            sign_in.gateway
        );
        return Err(Failure::new(failure::CONFIGURATION, what)
            .next("use an API key, as in `waggle connect URL --key-file FILE`, or have sign_in.mode turned on")
            .into());
    };
    // Otherwise a server could collect tokens for another one (RFC 9728).
    if without_mcp(&settings.resource) != sign_in.gateway {
        let what = format!("this gateway calls itself {}", settings.resource);
        return Err(Failure::new(failure::CONFIGURATION, what)
            .next("sign in with that URL if you trust it")
            .into());
    }
    let discovery = format!(
        "{}/.well-known/openid-configuration",
        settings.issuer.trim_end_matches('/')
    );
    let provider: Provider =
        serde_json::from_value(get(sign_in, &discovery).await?).with_context(|| format!("read {discovery}"))?;
    anyhow::ensure!(
        provider.issuer == settings.issuer,
        "{discovery} describes another issuer"
    );
    let offline = provider
        .scopes_supported
        .iter()
        .filter(|scope| *scope == "offline_access");
    let administration = ["admin:read", "admin:write"].map(str::to_owned);
    let scopes: Vec<&str> = settings
        .scopes
        .iter()
        .chain(&args.scopes)
        .chain(administration.iter().filter(|_| args.admin))
        .chain(offline)
        .map(String::as_str)
        .collect();
    match authorize(args, sign_in, &settings, &provider, &scopes, further).await {
        // Keycloak lists the scope for the whole realm, and refuses it to a client that lacks it.
        Err(error) if scopes.contains(&"offline_access") && refuses_scope(&error) => {
            print_error("The provider refused the scopes; trying again without offline_access.");
            let fewer: Vec<&str> = scopes.into_iter().filter(|scope| *scope != "offline_access").collect();
            authorize(args, sign_in, &settings, &provider, &fewer, further).await
        }
        outcome => outcome,
    }
}

/// The codes of the authorisation endpoint and of Keycloak's token endpoint.
fn refuses_scope(error: &anyhow::Error) -> bool {
    matches!(
        Failure::from_error(error).code.as_deref(),
        Some("invalid_scope" | "not_allowed")
    )
}

async fn authorize(
    args: &Login,
    sign_in: &mut SignIn,
    settings: &Settings,
    provider: &Provider,
    scopes: &[&str],
    further: &[(&str, &str)],
) -> Result<Value> {
    let scope = scopes.join(" ");
    sign_in.scope.clone_from(&scope);
    let callback = if args.device {
        None
    } else {
        Some(Callback::listen(args.callback_port).await?)
    };
    sign_in.client_id = match args
        .client_id
        .clone()
        .or(settings.client_id.clone())
        .filter(|id| !id.is_empty())
    {
        Some(id) => id,
        None => register(sign_in, provider, callback.as_ref()).await?,
    };
    sign_in.resource.clone_from(&settings.resource);
    sign_in.token_endpoint.clone_from(&provider.token_endpoint);
    sign_in.revocation_endpoint.clone_from(&provider.revocation_endpoint);
    let Some(callback) = callback else {
        let response = device_flow(sign_in, provider, &scope, further).await?;
        return sign_in.accept(&response).map(|()| response);
    };
    let mut url = endpoint(&provider.authorization_endpoint)?;
    // OpenID Connect grants offline access only with a consent prompt. In Entra ID that prompt locks out every user who may
    // not consent, and is not needed.
    let asks_consent = scopes.contains(&"offline_access") && url.host_str() != Some("login.microsoftonline.com");
    url.query_pairs_mut()
        .extend_pairs([
            ("client_id", &sign_in.client_id),
            ("scope", &scope),
            ("resource", &sign_in.resource),
        ])
        .extend_pairs(asks_consent.then_some(("prompt", "consent")));
    let code = callback.authorize(url, &sign_in.gateway, !args.no_open_browser).await?;
    anyhow::ensure!(
        code.issuer.as_ref().map_or(
            !provider.authorization_response_iss_parameter_supported,
            |issuer| *issuer == provider.issuer
        ),
        "the sign-in came back from another issuer"
    );
    let response = sign_in
        .post(&sign_in.token_endpoint, &[&code.grant()[..], further].concat())
        .await?;
    sign_in.accept(&response).map(|()| response)
}

/// Registers a public client (RFC 7591), and returns its ID.
async fn register(sign_in: &SignIn, provider: &Provider, callback: Option<&Callback>) -> Result<String> {
    let next = "pass --client-id, or have oidc.client_id set";
    let Some(url) = &provider.registration_endpoint else {
        return Err(Failure::new(
            failure::CONFIGURATION,
            "the provider has no dynamic client registration",
        )
        .next(next)
        .into());
    };
    let client = json!({
        "client_name": "waggle",
        "application_type": "native",
        "token_endpoint_auth_method": "none",
        "grant_types": [callback.map_or(DEVICE_GRANT, |_| "authorization_code"), "refresh_token"],
        "response_types": Vec::from_iter(callback.map(|_| "code")),
        "redirect_uris": Vec::from_iter(callback.map(|callback| &callback.redirect)),
    });
    let url = endpoint(url)?;
    let (_, response) = send(sign_in.http(&url)?.post(url).json(&client))
        .await
        .context("register a client")?;
    let id = response["client_id"].as_str().map(str::to_owned);
    id.ok_or_else(|| {
        SignIn::refusal("the provider did not register a client", &response)
            .next(next)
            .into()
    })
}

/// RFC 8628. Returns the last response of the token endpoint.
async fn device_flow(sign_in: &SignIn, provider: &Provider, scope: &str, further: &[(&str, &str)]) -> Result<Value> {
    let Some(url) = &provider.device_authorization_endpoint else {
        let next = "leave out --device, and forward --callback-port from a machine with a browser";
        return Err(Failure::new(failure::CONFIGURATION, "the provider has no device flow")
            .next(next)
            .into());
    };
    // Keycloak may require PKCE here too, and Auth0 names the API by `audience`. Others ignore both.
    let (verifier, challenge) = crate::oauth::pkce()?;
    let request = [
        ("scope", scope),
        ("audience", &sign_in.resource),
        ("code_challenge", &challenge),
        ("code_challenge_method", "S256"),
    ];
    let started = sign_in.post(url, &request).await?;
    let [Some(device_code), Some(user_code), Some(page)] =
        ["device_code", "user_code", "verification_uri"].map(|name| started[name].as_str())
    else {
        return Err(SignIn::refusal("the provider did not start the device flow", &started).into());
    };
    let lifetime = started["expires_in"]
        .as_u64()
        .unwrap_or(DEVICE_SECONDS_MAX)
        .min(DEVICE_SECONDS_MAX);
    print_error(&format!(
        "Within {lifetime} s, open {page} and enter the code {user_code}"
    ));
    let (mut pause, mut waited) = (started["interval"].as_u64().unwrap_or(POLL_SECONDS).clamp(1, 60), 0);
    while waited < lifetime {
        tokio::time::sleep(Duration::from_secs(pause)).await;
        waited += pause;
        let grant = [
            ("grant_type", DEVICE_GRANT),
            ("device_code", device_code),
            ("code_verifier", &verifier),
        ];
        let response = sign_in
            .post(&sign_in.token_endpoint, &[&grant[..], further].concat())
            .await?;
        match response["error"].as_str() {
            Some("authorization_pending") => {}
            Some("slow_down") => pause += POLL_SECONDS,
            _ => return Ok(response),
        }
    }
    Err(Failure::new(failure::TIME_OUT, format!("the sign-in timed out after {lifetime} s")).into())
}
