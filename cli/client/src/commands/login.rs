//! `waggle login` and `waggle logout`: a sign-in at the gateway or its identity provider, for commands, the bridge and hooks.

mod flow;

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use crate::client::{Client, ClientArgs, Network, SignIn, block_on, variable_text, without_mcp};
use crate::commands::agent_hook::spool::Spool;
use crate::commands::connect::mcp_url;
use crate::context::{self, Context};
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, decode, print, print_error};
use crate::responses::Capabilities;

/// Asks the gateway for a second sign-in, without an administrator's rights. Other issuers ignore it (RFC 6749, section 3.2).
const ORDINARY: &str = "ordinary_grant";

#[derive(clap::Args, Clone)]
pub struct Login {
    /// The gateway's URL. Default: WAGGLE_URL, then that of the last sign-in, then that of `waggle dev`.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Its admin listener, for admin commands. Default: WAGGLE_ADMIN_URL.
    #[arg(long, value_name = "URL")]
    admin_url: Option<String>,
    /// Also sign in for `waggle person`, `project` and `erase`. Your agents and other commands get none of these rights.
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
    let (context, user, name) = sign_in(args)?;
    if args.admin && !has_ordinary_credential(without_mcp(&context.mcp_url)) {
        // A provider gives one refresh token for each visit. A script would not expect a second.
        if std::io::stderr().is_terminal() {
            print_error(
                "Allow one more sign-in, without an administrator's rights, for your agents and other commands.",
            );
            sign_in(&Login {
                admin: false,
                scopes: Vec::new(),
                ..args.clone()
            })?;
        } else {
            print_error("note: for your agents and other commands, also run `waggle login`");
        }
    }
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
            if name.is_empty() { &user.author } else { &name },
            without_mcp(&context.mcp_url)
        )
    })
}

/// Whether a key or a sign-in is saved for agents. One that the gateway refuses does not count.
fn has_ordinary_credential(gateway: &str) -> bool {
    if context::saved_key(gateway).is_some_and(|file| file.is_file()) {
        return true;
    }
    let Some(file) = context::saved_sign_in(gateway).filter(|file| file.is_file()) else {
        return false;
    };
    let outcome = Client::for_admin(gateway, &file).and_then(|client| who(&client));
    !outcome.is_err_and(|error| Failure::from_error(&error).exit == failure::PERMISSION)
}

/// Saves the second pair of tokens that the gateway has given an administrator.
fn save_ordinary(of_administrator: &SignIn, tokens: &Value, names: &[String]) -> Result<()> {
    let file = context::saved_sign_in(&of_administrator.gateway).context("find a home directory for the sign-in")?;
    let user = names.iter().max_by_key(|name| Spool::last_use(&file, name));
    let mut ordinary = SignIn {
        user: user.cloned().unwrap_or_default(),
        scope: tokens["scope"].as_str().unwrap_or_default().to_owned(),
        refresh_token: None,
        ..of_administrator.clone()
    };
    ordinary.accept(tokens)?;
    ordinary.save(&file)
}

fn default_url() -> Option<String> {
    [context::LOGIN, context::DEV]
        .into_iter()
        .find_map(|name| Some(Context::load(name).ok()??.mcp_url))
}

/// Signs in, and saves the tokens and the context. Also returns the person's name, if they have one.
pub(crate) fn sign_in(args: &Login) -> Result<(Context, Capabilities, String)> {
    let url = args
        .url
        .clone()
        .or_else(|| variable_text("WAGGLE_URL"))
        .or_else(default_url);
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
    let wants_ordinary = args.admin && !has_ordinary_credential(&gateway);
    let further = Vec::from_iter(wants_ordinary.then_some((ORDINARY, "true")));
    let tokens = block_on(flow::authenticate(args, &mut sign_in, &further))?;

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
            .next("ask one to promote you, wait a few seconds, and sign in by invitation or with your account, not with an API key")
            .into());
    }
    // A person who was invited again is another author, and keeps the spool that has their waiting messages.
    let name_of = |author: &String| json!([user.tenant_id, author]).to_string();
    let me = client.me().unwrap_or_default();
    let names = Vec::from_iter(me.other_authors.iter().chain([&user.author]).map(name_of));
    if let Some(tokens) = tokens.get(ORDINARY).filter(|_| wants_ordinary) {
        save_ordinary(&sign_in, tokens, &names)?;
    }
    sign_in.user = names
        .into_iter()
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
    } else if let Some(other) = default_url().filter(|other| *other != context.mcp_url) {
        print_error(&format!(
            "note: commands without --url still go to {}; `waggle login --url {}` changes that",
            without_mcp(&other),
            without_mcp(&context.mcp_url)
        ));
    }
    if sign_in.refresh_token.is_none() {
        print_error("warning: the provider issued no refresh token, so this sign-in ends when its token expires");
    }
    Ok((context, user, me.person.name))
}

/// Asks the gateway, which also shows whether it accepts the token.
fn who(client: &Client) -> Result<Value> {
    client.post("/api/tools/memory_capabilities", &json!({}))
}

/// Revokes and removes a sign-in, if that is what the file has.
fn end(file: &Path) -> Result<()> {
    let Ok(sign_in) = SignIn::load(file) else { return Ok(()) };
    if let Some((url, token)) = sign_in.revocation_endpoint.as_ref().zip(sign_in.refresh_token.as_ref())
        && let Err(error) = block_on(sign_in.post(url, &[("token", token), ("token_type_hint", "refresh_token")]))
    {
        print_error(&format!("warning: the provider has not revoked the sign-in: {error:#}"));
    }
    std::fs::remove_file(file).with_context(|| format!("remove {}", file.display()))?;
    Ok(())
}

/// `waggle login --admin` saves no context beside another one.
fn end_administrators_sign_ins() -> Result<()> {
    let mut said = String::new();
    for file in context::saved_sign_ins() {
        let Ok(SignIn { gateway, .. }) = SignIn::load(&file) else {
            continue;
        };
        if context::saved_admin_sign_in(&gateway).as_ref() == Some(&file) {
            for own in context::saved_sign_in(&gateway).iter().chain([&file]) {
                end(own)?;
            }
            said += &format!("Signed out of {gateway}.\n");
        }
    }
    print(if said.is_empty() {
        "No user is signed in.\n"
    } else {
        &said
    })
}

pub fn logout() -> Result<()> {
    super::agent_hook::saved_page::drop_all();
    let Some(context) = Context::load(context::LOGIN)? else {
        return end_administrators_sign_ins();
    };
    let saved = SignIn::load(&context.key_file).ok();
    let of_administrator = context::saved_admin_sign_in(without_mcp(&context.mcp_url));
    for file in of_administrator.iter().chain([&context.key_file]) {
        end(file)?;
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
