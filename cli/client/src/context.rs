//! Contexts: how client commands find a cluster that was started here. `waggle dev` writes one; a context names files
//! with keys, and never holds a key.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use waggle_config::identity::{self, Access};

use crate::client::is_loopback;

/// The context that `waggle dev` writes and that commands use when nothing else is said.
pub const DEV: &str = "dev";
/// The tenant that `waggle dev` creates.
pub const DEV_TENANT: &str = "dev";
/// The context that `waggle login` writes. It comes before [`DEV`].
pub(crate) const LOGIN: &str = "login";

const KEYS: &str = "keys";
const SIGN_INS: &str = "sign-ins";

/// Loopback answers at once or not at all.
const CONNECT_TIME_MAX: std::time::Duration = std::time::Duration::from_millis(300);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context {
    pub mcp_url: String,
    pub admin_url: String,
    pub tenant: String,
    pub key_file: PathBuf,
    /// Key of an operator, for tenants and keys of others.
    pub operator_key_file: PathBuf,
    pub data_dir: PathBuf,
}

impl Context {
    pub(crate) fn load(name: &str) -> Result<Option<Self>> {
        let Some(path) = path_of(name) else { return Ok(None) };
        let text = match std::fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error).with_context(|| format!("read {}", path.display())),
        };
        let command = if name == LOGIN { "connect URL" } else { "dev" };
        serde_json::from_str(&text).map(Some).with_context(|| {
            format!(
                "read {}; remove it, and `waggle {command}` recreates it",
                path.display()
            )
        })
    }

    /// Saves the context of a server that starts, and gives the name it got. The first one keeps the name that commands
    /// use by themselves, as long as it runs; another one at the same time gets the port as part of its name.
    pub fn save_for(&self, port: u16) -> Result<String> {
        let other = Self::load(DEV)
            .ok()
            .flatten()
            .filter(|known| known.data_dir != self.data_dir && known.answers());
        let name = if other.is_some() {
            format!("{DEV}-{port}")
        } else {
            DEV.to_owned()
        };
        self.save(&name)?;
        Ok(name)
    }

    /// Whether an address is one of this context: the same host and port, or both on this machine, where a cluster has several.
    pub(crate) fn is_at(&self, base: &str) -> bool {
        self.is_exactly_at(base)
            || (is_loopback(base) && [&self.mcp_url, &self.admin_url].iter().any(|url| is_loopback(url)))
    }

    pub(crate) fn is_exactly_at(&self, base: &str) -> bool {
        let place = |url: &str| {
            let url = reqwest::Url::parse(url).ok()?;
            Some((
                url.scheme() == "https",
                url.host_str()?.to_owned(),
                url.port_or_known_default(),
            ))
        };
        [&self.mcp_url, &self.admin_url]
            .iter()
            .any(|url| place(url).is_some() && place(url) == place(base))
    }

    pub(crate) fn remove(name: &str) -> std::io::Result<()> {
        path_of(name).map_or(Ok(()), std::fs::remove_file)
    }

    /// Whether something listens at its address.
    fn answers(&self) -> bool {
        let host = self.mcp_url.split("://").nth(1).and_then(|rest| rest.split('/').next());
        let address = host.and_then(|host| host.parse::<std::net::SocketAddr>().ok());
        address.is_some_and(|address| std::net::TcpStream::connect_timeout(&address, CONNECT_TIME_MAX).is_ok())
    }

    pub fn save(&self, name: &str) -> Result<()> {
        let path = path_of(name).context("find a home directory for the context; set WAGGLE_CONFIG_HOME")?;
        let text = serde_json::to_string_pretty(self).context("write the context as JSON")?;
        identity::write(&path, format!("{text}\n").as_bytes(), Access::Owner)?;
        Ok(())
    }
}

/// `$WAGGLE_CONFIG_HOME`, else `$XDG_CONFIG_HOME/waggle`, else `~/.config/waggle`.
pub(crate) fn config_home() -> Option<PathBuf> {
    let of = |name: &str| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    of("WAGGLE_CONFIG_HOME")
        .or_else(|| of("XDG_CONFIG_HOME").map(|dir| dir.join("waggle")))
        .or_else(|| crate::platform::home().map(|dir| dir.join(".config/waggle")))
}

fn file_for(folder: &str, url: &str) -> Option<PathBuf> {
    let digest = <sha2::Sha256 as sha2::Digest>::digest(crate::client::without_mcp(url));
    Some(config_home()?.join(folder).join(hex::encode(&digest[..8])))
}

/// Where `waggle connect` keeps the API key for exactly this gateway.
pub(crate) fn saved_key(url: &str) -> Option<PathBuf> {
    file_for(KEYS, url)
}

/// Where its proxy and CA files are noted.
pub(crate) fn saved_network(url: &str) -> Option<PathBuf> {
    file_for("networks", url)
}

/// Where `waggle login` keeps its tokens for this gateway.
pub(crate) fn saved_sign_in(gateway: &str) -> Option<PathBuf> {
    let digest = <sha2::Sha256 as sha2::Digest>::digest(gateway);
    Some(config_home()?.join(format!("{SIGN_INS}/{}.json", hex::encode(&digest[..8]))))
}

/// Where `waggle login --admin` keeps them. Hooks and the bridge never read it.
pub(crate) fn saved_admin_sign_in(gateway: &str) -> Option<PathBuf> {
    Some(saved_sign_in(gateway)?.with_extension("admin.json"))
}

/// The files of both kinds, for every gateway.
pub(crate) fn saved_sign_ins() -> Vec<PathBuf> {
    let entries = config_home().and_then(|home| home.join(SIGN_INS).read_dir().ok());
    entries
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect()
}

/// Whether this is a saved credential that `waggle logout` has removed. Installed hooks still name it.
pub(crate) fn is_signed_out(key_file: &Path) -> bool {
    config_home().is_some_and(|home| {
        [KEYS, SIGN_INS]
            .iter()
            .any(|folder| key_file.starts_with(home.join(folder)))
    }) && key_file.try_exists().is_ok_and(|exists| !exists)
}

/// The contexts that exist here, by name.
pub(crate) fn names() -> Vec<String> {
    let dir = config_home().map(|home| home.join("contexts"));
    let mut names: Vec<String> = dir
        .and_then(|dir| std::fs::read_dir(dir).ok())
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| Some(entry.file_name().to_str()?.strip_suffix(".json")?.to_owned()))
        .collect();
    names.sort_unstable();
    names
}

/// A name is a file name: nothing that leads elsewhere.
fn is_name(name: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    (1..=64).contains(&name.len()) && name.bytes().all(plain)
}

fn path_of(name: &str) -> Option<PathBuf> {
    if !is_name(name) {
        return None;
    }
    config_home().map(|home| home.join("contexts").join(format!("{name}.json")))
}

/// `$XDG_DATA_HOME/waggle`, else `~/.local/share/waggle`, else a directory of the working directory.
pub fn default_data_dir() -> PathBuf {
    let of = |name: &str| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    of("XDG_DATA_HOME")
        .or_else(|| crate::platform::home().map(|home| home.join(".local/share")))
        .map_or_else(|| Path::new("waggle-data").to_owned(), |dir| dir.join("waggle"))
}
