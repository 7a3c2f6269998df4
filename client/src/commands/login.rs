//! `waggle login` and `waggle logout`: a sign-in at the gateway or its identity provider, for commands, the bridge and hooks.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::client::{Client, ClientArgs, Network, SignIn, block_on, variable_text, without_mcp};
use crate::commands::agent_hook::spool::Spool;
use crate::commands::connect::mcp_url;
use crate::context::{self, Context};
use crate::failure::{self, Failure};
use crate::oauth::{Callback, endpoint, send};
use crate::output::{OutputArgs, decode, print, print_error};
use crate::responses::Capabilities;

const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// RFC 8628: the default pause between two polls, and what `slow_down` adds to it.
const POLL_SECONDS: u64 = 5;
const DEVICE_SECONDS_MAX: u64 = 1_800;

#[derive(clap::Args)]
pub struct Login {
    /// The gateway's URL. Default: WAGGLE_URL, then that of the last sign-in, then that of `waggle dev`.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Its admin listener, for admin commands. Default: WAGGLE_ADMIN_URL.
    #[arg(long, value_name = "URL")]
    admin_url: Option<String>,
    /// Sign in for `waggle person`, `repository` and `erase`. Your agents keep their own sign-in, without these rights.
    #[arg(long, conflicts_with = "admin_url")]
    admin: bool,
    /// Show a code to enter on another device, for a machine without a browser.
    #[arg(long)]
    device: bool,
    /// Only print the sign-in URL.
    #[arg(long)]
    no_open_browser: bool,
    /// The loopback port that the browser returns to; 0 takes a free one.
    #[arg(long, value_name = "PORT", default_value_t = 0)]
    callback_port: u16,
    /// A public client at the provider. Default: the gateway's oidc.client_id, or a dynamic registration.
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// A scope to request beside the gateway's oidc.scopes, such as admin:read. May be repeated.
    #[arg(long = "scope", value_name = "SCOPE")]
    scopes: Vec<String>,
    /// PEM file of CAs to trust for the gateway and the provider. Default: WAGGLE_CA_FILE.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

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

impl Login {
    pub(crate) fn at(url: &str, ca_file: Option<PathBuf>, device: bool, output: OutputArgs) -> Self {
        Self {
            url: Some(url.to_owned()),
            admin_url: None,
            admin: false,
            device,
            no_open_browser: false,
            callback_port: 0,
            client_id: None,
            scopes: Vec::new(),
            ca_file,
            output,
        }
    }
}

pub fn login(args: &Login) -> Result<()> {
    let (context, user) = sign_in(args)?;
    let report =
        json!({"url": context.mcp_url, "tenant_id": context.tenant, "author": user.author, "scopes": user.scopes});
    args.output.show(&report, || {
        if args.admin {
            return format!(
                "Signed in as an administrator of {}.\nNext: `waggle person list --url {}`\n",
                context.tenant,
                without_mcp(&context.mcp_url)
            );
        }
        format!(
            "Signed in to {} as {}.\nNext: `waggle connect {}`\n",
            context.tenant,
            user.author,
            without_mcp(&context.mcp_url)
        )
    })
}

/// Signs in, and saves the tokens and the context.
pub(crate) fn sign_in(args: &Login) -> Result<(Context, Capabilities)> {
    let last = || {
        [context::LOGIN, context::DEV]
            .into_iter()
            .find_map(|name| Some(Context::load(name).ok()??.mcp_url))
    };
    let url = args.url.clone().or_else(|| variable_text("WAGGLE_URL")).or_else(last);
    let url = mcp_url(&url.ok_or_else(|| Failure::new(failure::USAGE, "no gateway is named").next("pass --url"))?)?;
    let gateway = without_mcp(&url).to_owned();
    let ca_file = args
        .ca_file
        .clone()
        .or_else(|| variable_text("WAGGLE_CA_FILE").map(PathBuf::from));
    let mut sign_in = SignIn {
        gateway: gateway.clone(),
        ca_file: ca_file.map(std::path::absolute).transpose()?,
        ..SignIn::default()
    };
    block_on(authenticate(args, &mut sign_in))?;

    // One file for each gateway: installed hooks name it together with their URL.
    let saved = if args.admin {
        context::saved_admin_sign_in
    } else {
        context::saved_sign_in
    };
    let file = saved(&gateway).context("find a home directory for the sign-in; set WAGGLE_CONFIG_HOME")?;
    let client = ClientArgs::with_token(&gateway, &sign_in.access_token, sign_in.ca_file.as_deref())?;
    let user: Capabilities = decode(&who(&client)?)?;
    if args.admin && !user.scopes.iter().any(|scope| scope == "admin:write") {
        let failure = Failure::new(failure::PERMISSION, "you are not an administrator");
        return Err(failure
            .next("ask one to promote you, and sign in by invitation or with your account, not with an API key")
            .into());
    }
    // A person who was invited again is another author, and keeps the spool that has their waiting messages.
    let name_of = |author: &String| json!([user.tenant_id, author]).to_string();
    let me = client.me().unwrap_or_default();
    let names = me.other_authors.iter().chain([&user.author]).map(name_of);
    sign_in.user = names
        .max_by_key(|name| Spool::last_use(&file, name))
        .unwrap_or_default();
    sign_in.save(&file)?;
    Network::save(&gateway, sign_in.ca_file.as_deref())?;
    let key = context::saved_key(&gateway).filter(|key| args.admin && key.is_file());
    let own_file = key.or_else(|| context::saved_sign_in(&gateway)).unwrap_or(file);
    let context = Context {
        admin_url: args
            .admin_url
            .clone()
            .or_else(|| variable_text("WAGGLE_ADMIN_URL"))
            .unwrap_or(gateway),
        mcp_url: url,
        tenant: user.tenant_id.clone(),
        key_file: own_file.clone(),
        operator_key_file: own_file,
        data_dir: PathBuf::new(),
    };
    if !args.admin || context::names().is_empty() {
        context.save(context::LOGIN)?;
    }
    if sign_in.refresh_token.is_none() {
        print_error("warning: the provider issued no refresh token, so this sign-in ends when its token expires");
    }
    Ok((context, user))
}

/// Asks the gateway, which also shows whether it accepts the token.
fn who(client: &Client) -> Result<Value> {
    client.post("/api/tools/memory_capabilities", &json!({}))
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

async fn authenticate(args: &Login, sign_in: &mut SignIn) -> Result<()> {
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
    match authorize(args, sign_in, &settings, &provider, &scopes).await {
        // Keycloak lists the scope for the whole realm, and refuses it to a client that lacks it.
        Err(error) if scopes.contains(&"offline_access") && refuses_scope(&error) => {
            print_error("The provider refused the scopes; trying again without offline_access.");
            let fewer: Vec<&str> = scopes.into_iter().filter(|scope| *scope != "offline_access").collect();
            authorize(args, sign_in, &settings, &provider, &fewer).await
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
) -> Result<()> {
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
        let response = device_flow(sign_in, provider, &scope).await?;
        return sign_in.accept(&response);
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
    let response = sign_in.post(&sign_in.token_endpoint, &code.grant()).await?;
    sign_in.accept(&response)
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
async fn device_flow(sign_in: &SignIn, provider: &Provider, scope: &str) -> Result<Value> {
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
        let response = sign_in.post(&sign_in.token_endpoint, &grant).await?;
        match response["error"].as_str() {
            Some("authorization_pending") => {}
            Some("slow_down") => pause += POLL_SECONDS,
            _ => return Ok(response),
        }
    }
    Err(Failure::new(failure::TIME_OUT, format!("the sign-in timed out after {lifetime} s")).into())
}

pub fn logout() -> Result<()> {
    let Some(context) = Context::load(context::LOGIN)? else {
        return print("No user is signed in.\n");
    };
    let saved = SignIn::load(&context.key_file).ok();
    let of_administrator = context::saved_admin_sign_in(without_mcp(&context.mcp_url));
    for file in of_administrator.iter().chain([&context.key_file]) {
        let Ok(sign_in) = SignIn::load(file) else { continue };
        if let Some((url, token)) = sign_in.revocation_endpoint.as_ref().zip(sign_in.refresh_token.as_ref())
            && let Err(error) = block_on(sign_in.post(url, &[("token", token), ("token_type_hint", "refresh_token")]))
        {
            print_error(&format!("warning: the provider has not revoked the sign-in: {error:#}"));
        }
        std::fs::remove_file(file).with_context(|| format!("remove {}", file.display()))?;
    }
    let copies = [
        context::saved_key(&context.mcp_url),
        context::saved_network(&context.mcp_url),
    ];
    for copy in copies.into_iter().flatten().filter(|copy| copy.exists()) {
        std::fs::remove_file(&copy).with_context(|| format!("remove {}", copy.display()))?;
    }
    Context::remove(context::LOGIN).context("remove the context")?;
    print(&format!("Signed out of {}.\n", context.mcp_url))?;
    let url = without_mcp(&context.mcp_url);
    print_error(&match saved {
        Some(_) => format!(
            "To return, run `waggle connect {url}`. If you used an invitation, use the same browser or be invited again."
        ),
        None => format!("To return, run `waggle connect {url} --key-file FILE`."),
    });
    Ok(())
}
