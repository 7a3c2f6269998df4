//! `waggle connect` and `waggle disconnect`: the configuration of the programs that agents run in.

mod curator;
mod earlier_logs;
pub(crate) mod hooks;
mod onboard;
mod report;
mod rules;
mod run;
mod saved_key;
pub mod setup;

use std::path::PathBuf;

use anyhow::{Context as _, Result};

use crate::client::Network;
use crate::client::{ClientArgs, Credential};
use crate::connect::clients::{ALL, Client};
use crate::connect::places::Places;
use crate::connect::target::{Bridge, Target, Way};
use crate::failure::{self, Failure};
use crate::output::OutputArgs;

pub(crate) use run::check_all;
pub use run::disconnect;

#[derive(clap::Args)]
pub struct Connect {
    #[command(flatten)]
    which: Which,
    /// Report each client's status and test its URL, changing nothing. Exits with 9 if a client is not connected.
    #[arg(long)]
    check: bool,
    /// With a URL: agree to what is shared, without being asked.
    #[arg(long)]
    yes: bool,
    /// With a URL: sign in by entering a code on another device, for a machine without a browser.
    #[arg(long)]
    device: bool,
    /// Environment variable from which clients read the key.
    #[arg(long, value_name = "NAME", default_value = "WAGGLE_KEY")]
    key_env: String,
    /// Write the key itself into the client's file.
    #[arg(long, conflicts_with = "bridge")]
    key_in_file: bool,
    /// Configure the stdio bridge, `waggle mcp`, which reads the key from a file. For clients without HTTP support.
    #[arg(long)]
    bridge: bool,
    /// Let hooks send nothing from folders that are not among the tenant's listed projects. Default: as before.
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    only_listed: Option<bool>,
    /// Save a header that an access proxy wants, as 'NAME: VALUE', or as @FILE with one on each line. 'NAME:' removes it.
    /// Clients then use the bridge.
    #[arg(long, conflicts_with_all = ["check", "dry_run", "key_in_file"])]
    header: Vec<String>,
    #[command(flatten)]
    curator: curator::Choice,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub struct Disconnect {
    #[command(flatten)]
    which: Which,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
struct Which {
    /// The clients: antigravity, claude-code, claude-desktop, codex, copilot, cursor, gemini, opencode, openwaggle, pi,
    /// vscode, windsurf, zed. For `connect`, a gateway's URL signs in, and connects every installed client with its hooks.
    #[arg(value_name = "CLIENT", required_unless_present = "all", value_parser = parse_named)]
    clients: Vec<Named>,
    /// Select every installed client.
    #[arg(long, conflicts_with = "clients")]
    all: bool,
    /// Edit the project's configuration in this directory instead of the user's.
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = ".")]
    project_dir: Option<PathBuf>,
    /// Include the memory usage rules in this directory's AGENTS.md, CLAUDE.md or GEMINI.md.
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = ".")]
    rules: Option<PathBuf>,
    /// Include the lifecycle hooks that record and recall without tool calls (claude-code, codex, copilot, cursor, gemini,
    /// opencode, pi). It implies --bridge.
    /// `disconnect` always removes them.
    #[arg(long)]
    hooks: bool,
    /// Show what would change, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone)]
enum Named {
    Client(&'static Client),
    Gateway(String),
}

fn parse_named(text: &str) -> Result<Named, String> {
    if text.contains(['.', ':']) {
        Ok(Named::Gateway(text.to_owned()))
    } else {
        parse_client(text).map(Named::Client)
    }
}

impl Which {
    fn take_gateways(&mut self) -> Vec<String> {
        let urls = self.clients.extract_if(.., |named| matches!(named, Named::Gateway(_)));
        urls.filter_map(|named| {
            if let Named::Gateway(url) = named {
                Some(url)
            } else {
                None
            }
        })
        .collect()
    }
}

pub fn connect(mut args: Connect) -> Result<()> {
    let gateways = args.which.take_gateways();
    if args.key_in_file && (args.which.hooks || !gateways.is_empty()) {
        let what = "hooks need the bridge, which keeps restricted and personal text out of what they record";
        return Err(Failure::new(failure::USAGE, what)
            .next("leave out --key-in-file")
            .into());
    }
    match &gateways[..] {
        [] if args.curator.curator.is_some() && !args.which.hooks => {
            Err(Failure::new(failure::USAGE, "--curator needs --hooks").into())
        }
        [] => {
            let gateway = args.client.known()?.base;
            args.save_headers(&gateway)?;
            args.bridge |= !args.key_in_file && (args.which.hooks || Network::load(&gateway).has_headers());
            run::connect(&args)
        }
        [url] => onboard::run(args, url),
        _ => Err(Failure::new(failure::USAGE, "more than one gateway URL is given").into()),
    }
}

fn parse_client(id: &str) -> Result<&'static Client, String> {
    let id = id.to_ascii_lowercase();
    Client::find(&id).ok_or_else(|| {
        let ids: Vec<_> = ALL.iter().map(|client| client.id).collect();
        format!("no such client; supported clients: {}", ids.join(", "))
    })
}

fn places() -> Result<Places> {
    Places::here().ok_or_else(|| {
        Failure::new(
            failure::CONFIGURATION,
            "there is no home directory to look for clients in",
        )
        .next("set HOME")
        .into()
    })
}

impl Connect {
    fn save_headers(&self, gateway: &str) -> Result<()> {
        let mut lines = Vec::new();
        for given in &self.header {
            let text = match given.strip_prefix('@') {
                Some(file) => crate::project::read(file.as_ref()).with_context(|| format!("read {file}"))?,
                None => given.clone(),
            };
            let own = text.lines().filter(|line| !line.trim().is_empty());
            lines.extend(own.map(str::to_owned));
        }
        if lines.is_empty() {
            Ok(())
        } else {
            Network::save_headers(gateway, &lines)
        }
    }

    fn way(&self) -> Way {
        match (self.key_in_file, self.bridge) {
            (true, _) => Way::KeyInFile,
            (_, true) => Way::Bridge,
            _ => Way::Reference,
        }
    }

    fn target(&self) -> Result<Target> {
        check_variable(&self.key_env)?;
        let mut target = target(&self.client, &self.key_env, self.way())?;
        let known = self.client.known()?;
        // The bridge reads the same copy of the variable's key as the hooks.
        if self.which.hooks
            && known.key_file.is_none()
            && crate::client::variable_text(&self.key_env).is_some()
            && let Some(file) = crate::context::saved_key(&known.base)
        {
            target
                .bridge
                .arguments
                .extend(["--key-file".to_owned(), file.display().to_string()]);
        }
        Ok(target)
    }
}

/// What clients are connected to, from the same flags and variables as for every client command.
fn target(client: &ClientArgs, variable: &str, way: Way) -> Result<Target> {
    let known = client.known()?;
    let url = mcp_url(&known.base)?;
    let program = std::env::current_exe().context("find this program")?;
    let mut arguments = vec!["mcp".to_owned(), "--url".to_owned(), url.clone()];
    if let Some(file) = &known.key_file {
        let file = std::path::absolute(file).unwrap_or_else(|_| file.clone());
        arguments.extend(["--key-file".to_owned(), file.display().to_string()]);
    }
    if let Some(file) = client.ca_file() {
        let file = std::path::absolute(&file).unwrap_or(file);
        arguments.extend(["--ca-file".to_owned(), file.display().to_string()]);
    }
    Ok(Target {
        url,
        variable: variable.to_owned(),
        key: known.key().map(str::to_owned),
        // Only the bridge can renew a token.
        way: if matches!(known.credential, Some(Credential::SignIn(_))) {
            Way::Bridge
        } else {
            way
        },
        bridge: Bridge {
            program: program.display().to_string(),
            arguments,
        },
    })
}

fn check_variable(name: &str) -> Result<()> {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let starts_well = name.bytes().next().is_some_and(|byte| !byte.is_ascii_digit());
    if starts_well && name.len() <= 64 && name.bytes().all(plain) {
        return Ok(());
    }
    Err(Failure::new(
        failure::USAGE,
        format!("--key-env: '{}' is not a valid variable name", name.escape_debug()),
    )
    .next("use 1 to 64 of A-Z, a-z, 0-9 and '_', such as WAGGLE_KEY")
    .into())
}

/// The MCP endpoint of an address; one that names an endpoint already, such as /mcp/core, stays.
pub(crate) fn mcp_url(base: &str) -> Result<String> {
    let wrong = |why: &str| {
        Failure::new(failure::USAGE, format!("--url: '{}' {why}", base.escape_debug()))
            .next("give an address such as https://memory.example.org/mcp")
    };
    crate::client::check_scheme(base)?;
    let url = reqwest::Url::parse(base).map_err(|error| wrong(&format!("is not a valid URL: {error}")))?;
    if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none() {
        return Err(wrong("is not http:// or https://").into());
    }
    if url.username() != "" || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
        return Err(wrong("must not contain a user, a query or a fragment; the key is sent in a header").into());
    }
    let base = base.trim_end_matches('/');
    let named = url.path().split('/').any(|part| part == "mcp");
    Ok(if named { base.to_owned() } else { format!("{base}/mcp") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_endpoint_of_an_address_is_found() {
        for (given, url) in [
            ("http://127.0.0.1:7700", "http://127.0.0.1:7700/mcp"),
            ("http://127.0.0.1:7700/mcp/", "http://127.0.0.1:7700/mcp"),
            ("https://h/k/mcp/core", "https://h/k/mcp/core"),
            ("https://h/agents", "https://h/agents/mcp"),
        ] {
            assert_eq!(mcp_url(given).expect("an address"), url);
        }
        for wrong in ["h:1", "ftp://h", "http://user:pw@h", "http://h/mcp?key=1", "nonsense"] {
            assert!(mcp_url(wrong).is_err(), "{wrong}");
        }
    }
}
