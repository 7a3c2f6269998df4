//! Finds the gateway and the credential in options, environment variables and saved contexts.

use std::path::{Path, PathBuf};

use anyhow::Result;
use waggle_config::identity::DataDir;

use super::http::{ca_file_variable, http_trusting};
use super::{Client, Credential, SignIn, check_scheme, variable_text, without_mcp};
use crate::context::{self, Context};
use crate::failure::{self, Failure};
use crate::program;

#[derive(clap::Args, Clone, Debug)]
pub struct ClientArgs {
    /// Gateway URL, such as http://127.0.0.1:7700; for admin commands, the admin listener's. Default: WAGGLE_URL (or
    /// WAGGLE_ADMIN_URL), then the context saved by `waggle dev`.
    #[arg(long, value_name = "URL", help_heading = "Connection")]
    url: Option<String>,
    /// File that contains the API key. Default: WAGGLE_KEY, then the context saved by `waggle login` or `waggle dev`.
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    key_file: Option<PathBuf>,
    /// PEM file of CAs to trust for HTTPS, instead of the system's. Default: WAGGLE_CA_FILE.
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    ca_file: Option<PathBuf>,
    /// Context to use. Default: WAGGLE_CONTEXT, then that of `waggle login`, then that of the first `waggle dev`.
    #[arg(long, value_name = "NAME", help_heading = "Connection")]
    context: Option<String>,
    /// For an operator's command, the data directory of a running `waggle standalone` or `waggle dev`. It supplies the
    /// admin listener and the operator's key, instead of any variable or context.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["url", "context"], help_heading = "Connection")]
    data: Option<PathBuf>,
}

/// Which listener a command talks to, and with which key of a context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Public,
    Admin,
}

/// What is known here of a gateway, without asking it.
#[derive(Clone, Debug)]
pub(crate) struct Known {
    /// The address as it was given.
    pub(crate) base: String,
    pub(crate) credential: Option<Credential>,
    /// Where the key came from, if from a file.
    pub(crate) key_file: Option<PathBuf>,
}

impl Known {
    /// The API key. A sign-in has none that could be handed on.
    pub(crate) fn key(&self) -> Option<&str> {
        match &self.credential {
            Some(Credential::Key(key)) => Some(key),
            Some(Credential::SignIn(_)) | None => None,
        }
    }
}

pub(crate) const NO_CREDENTIAL: &str = "no_credential";

pub(crate) fn no_credential() -> Failure {
    Failure::new(failure::USAGE, "no API key is configured")
        .code(NO_CREDENTIAL)
        .next("pass --key-file, set WAGGLE_KEY, or run `waggle login`")
}

impl ClientArgs {
    /// For a token that has not been saved yet.
    pub fn with_token(base: &str, token: &str, ca_file: Option<&Path>) -> Result<Client> {
        Ok(Client {
            http: http_trusting(base, ca_file)?,
            base: base.to_owned(),
            credential: Credential::Key(token.to_owned()),
            headers: Vec::new(),
        })
    }

    /// The same options for this gateway, and for this key file if one is given.
    pub(crate) fn at(&self, url: &str, key_file: Option<PathBuf>) -> Self {
        Self {
            url: Some(url.to_owned()),
            key_file: key_file.or_else(|| self.key_file.clone()),
            ..self.clone()
        }
    }

    /// Whether the person has named a key, and not left it to what is saved.
    pub(crate) fn names_key(&self) -> bool {
        self.key_file.is_some() || variable_text("WAGGLE_KEY").is_some()
    }

    /// Whether `--url` is that of an MCP endpoint, not only of a gateway.
    pub(crate) fn names_endpoint(&self) -> bool {
        self.url
            .as_deref()
            .is_some_and(|url| without_mcp(url) != url.trim_end_matches('/'))
    }

    pub fn public(&self) -> Result<Client> {
        self.connect(Side::Public)
    }

    /// For a command that prints stored text. Unless that goes to a terminal, an agent may be running it, and hooks would record in
    /// this directory's repository what the agent makes of it.
    pub fn for_reading(&self) -> Result<Client> {
        Ok(self.public()?.for_reading())
    }

    pub fn admin(&self) -> Result<Client> {
        self.connect(Side::Admin)
    }

    /// For calls that a tenant's administrator may also make on the public listener.
    pub(crate) fn tenant_admin(&self) -> Result<Client> {
        let has_only_public_url = variable_text("WAGGLE_URL").is_some() && variable_text("WAGGLE_ADMIN_URL").is_none();
        match self.admin() {
            Err(error) if has_only_public_url => self.public().map_err(|_| error),
            client => client,
        }
    }

    /// For the public listener, with the sign-in of `waggle login --admin`.
    pub(crate) fn as_administrator(&self) -> Result<Client> {
        let base = self.base(Side::Public, self.context()?.as_ref())?;
        let Some(file) = context::saved_admin_sign_in(without_mcp(&base)).filter(|file| file.is_file()) else {
            let failure = Failure::new(failure::PERMISSION, "you are not signed in as an administrator");
            return Err(failure.next("run `waggle login --admin`").into());
        };
        self.at(&base, Some(file)).public()
    }

    /// The public address, for a command whose `--url` is the admin listener's.
    pub fn public_url(&self, given: Option<&str>) -> Result<String> {
        let public = Self {
            url: given.map(str::to_owned),
            ..self.clone()
        };
        Ok(without_mcp(&public.base(Side::Public, public.context()?.as_ref())?).to_owned())
    }

    pub fn ca_file(&self) -> Option<PathBuf> {
        // A sign-in remembers the one that `waggle login` was given.
        let of_sign_in = || match self.known().ok()?.credential? {
            Credential::SignIn(file) => SignIn::load(&file).ok()?.ca_file,
            Credential::Key(_) => None,
        };
        self.ca_file.clone().or_else(ca_file_variable).or_else(of_sign_in)
    }

    /// For calls to one address, trusting `--ca-file`.
    pub(crate) fn http(&self, base: &str) -> Result<reqwest::Client> {
        http_trusting(base, self.ca_file().as_deref())
    }

    /// The context that counts; one that was asked for by name must exist.
    pub(crate) fn context(&self) -> Result<Option<Context>> {
        let Some(name) = self.context.clone().or_else(|| variable_text("WAGGLE_CONTEXT")) else {
            let url = self.url.clone().or_else(|| variable_text("WAGGLE_URL"));
            return match Context::load(context::LOGIN)? {
                Some(login) if url.is_none_or(|url| login.is_exactly_at(&url)) => Ok(Some(login)),
                _ => Context::load(context::DEV),
            };
        };
        match Context::load(&name)? {
            Some(context) => Ok(Some(context)),
            None => Err(Failure::new(
                failure::NOT_FOUND,
                format!("there is no context '{}'", name.escape_debug()),
            )
            .next(format!(
                "known contexts: {}; {} creates one",
                context::names().join(", "),
                program::advice("`waggle dev`", "`waggle connect URL`")
            ))
            .into()),
        }
    }

    /// The public address and the key, which may be missing.
    pub(crate) fn known(&self) -> Result<Known> {
        let context = self.context()?;
        let base = self.base(Side::Public, context.as_ref())?;
        let from_variable = self.key_file.is_none() && variable_text("WAGGLE_KEY").is_some();
        if let Some(file) = saved_key(&base, context.as_ref()).filter(|_| self.key_file.is_none() && !from_variable) {
            return Ok(Known {
                base,
                credential: Some(Credential::read(&file)?),
                key_file: Some(file),
            });
        }
        let key_file = match &self.key_file {
            _ if from_variable => None,
            Some(path) => Some(path.clone()),
            None => context.as_ref().map(|context| context.key_file.clone()),
        };
        let is_other = self.key_file.is_none() && context.as_ref().is_some_and(|context| !context.is_at(&base));
        let credential = match (&key_file, from_variable) {
            (None, false) => None,
            // Another cluster, whose key nobody gave.
            (Some(_), false) if is_other => {
                return Ok(Known {
                    base,
                    credential: None,
                    key_file: None,
                });
            }
            _ => Some(self.key(Side::Public, &base, context.as_ref())?),
        };
        Ok(Known {
            base,
            credential,
            key_file,
        })
    }

    fn base(&self, side: Side, context: Option<&Context>) -> Result<String> {
        if let (Some(data), None) = (&self.data, &self.url) {
            return admin_url_in(data, side);
        }
        let variable = match side {
            Side::Public => "WAGGLE_URL",
            Side::Admin => "WAGGLE_ADMIN_URL",
        };
        let base = self
            .url
            .clone()
            .or_else(|| variable_text(variable))
            .or_else(|| {
                context.map(|context| match side {
                    Side::Public => context.mcp_url.clone(),
                    Side::Admin => context.admin_url.clone(),
                })
            })
            .ok_or_else(|| {
                let start = program::advice(" start a cluster with `waggle dev`,", "");
                Failure::new(failure::USAGE, "no cluster URL is configured").next(format!(
                    "run `waggle connect URL`,{start} pass --url, or set {variable}"
                ))
            })?;
        check_scheme(&base)?;
        Ok(base)
    }

    fn connect(&self, side: Side) -> Result<Client> {
        let context = self.context()?;
        let base = self.base(side, context.as_ref())?;
        let credential = self.key(side, &base, context.as_ref())?;
        let http = self.http(&base)?;
        Ok(Client {
            http,
            base: without_mcp(&base).to_owned(),
            credential,
            headers: Vec::new(),
        })
    }

    fn key(&self, side: Side, base: &str, context: Option<&Context>) -> Result<Credential> {
        if let Some(path) = &self.key_file {
            return Credential::read(path);
        }
        if let Some(data) = &self.data {
            return Credential::read(&DataDir::new(data).operator_key());
        }
        if let Some(key) = variable_text("WAGGLE_KEY") {
            return Ok(Credential::Key(key.trim().to_owned()));
        }
        let of_administrator =
            context::saved_admin_sign_in(without_mcp(base)).filter(|file| side == Side::Admin && file.is_file());
        if let Some(file) = of_administrator.or_else(|| saved_key(base, context)) {
            return Credential::read(&file);
        }
        let Some(context) = context else {
            return Err(no_credential().into());
        };
        if !context.is_at(base) {
            // A variable of some project must not send this machine's keys elsewhere.
            return Err(Failure::new(
                failure::USAGE,
                format!("the saved key is for {}, not for {base}", context.mcp_url),
            )
            .next("pass --key-file, or set WAGGLE_KEY")
            .into());
        }
        let path = match side {
            Side::Public => &context.key_file,
            Side::Admin => &context.operator_key_file,
        };
        Credential::read(path)
    }
}

fn admin_url_in(data: &Path, side: Side) -> Result<String> {
    if side == Side::Public {
        let failure = Failure::new(
            failure::USAGE,
            "this needs the public address, and --data names only the admin listener",
        );
        return Err(failure
            .next("pass --url and --key-file instead, or --gateway-url where the command has it")
            .into());
    }
    let file = DataDir::new(data).admin_url();
    let text = std::fs::read_to_string(&file).map_err(|error| {
        Failure::new(failure::USAGE, format!("cannot read {}: {error}", file.display()))
            .next("name the data directory of a running `waggle standalone` or `waggle dev`, and run this as its user")
    })?;
    let url = text.trim();
    check_scheme(url)?;
    Ok(url.to_owned())
}

/// A context for the very same gateway comes first.
fn saved_key(base: &str, context: Option<&Context>) -> Option<PathBuf> {
    if context.is_some_and(|context| context.is_exactly_at(base)) {
        return None;
    }
    // `waggle login --admin` leaves the context of another gateway in place.
    let sign_in =
        context::saved_sign_in(without_mcp(base)).filter(|_| context.is_none_or(|context| !context.is_at(base)));
    context::saved_key(base)
        .into_iter()
        .chain(sign_in)
        .find(|file| file.is_file())
}
