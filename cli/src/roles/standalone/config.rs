//! The settings of `waggle standalone`: its flags, over the variables, over a file in its data directory.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use waggle_client::client::is_loopback;
use waggle_client::failure::{self, Failure};
use waggle_config::identity::{self, Access, DataDir};
use waggle_config::raw::Raw;
use waggle_config::{GatewayConfig, NodeConfig, checked};
use waggle_domain::cluster::meta::NodeId;

use super::Args;
use crate::commands::model;
use crate::roles::preflight::{self, Process, Started};

pub(super) fn file(dir: &DataDir) -> PathBuf {
    dir.config("standalone")
}

/// Reads `--url`.
pub(super) fn url(text: &str) -> Result<String, String> {
    let url = waggle_client::client::without_mcp(text).trim_end_matches('/');
    let is_secure = url.starts_with("https://") || (url.starts_with("http://") && is_loopback(url));
    if !is_secure || url.parse::<tonic::transport::Uri>().is_err() {
        return Err(
            "people sign in there, so it must be like https://memory.example.org, or http://127.0.0.1:7700 for a trial"
                .to_owned(),
        );
    }
    Ok(url.to_owned())
}

/// The host of the server's URL, unless only this machine reaches it.
pub(super) fn public_host(url: &str) -> Option<String> {
    let uri: tonic::transport::Uri = url.parse().ok()?;
    uri.host().filter(|_| !is_loopback(url)).map(str::to_owned)
}

fn template(node: NodeId, url: &str) -> String {
    format!(
        r#"# The settings of `waggle standalone`. Its flags and WAGGLE__ variables take precedence.
# Paths start at the directory of this file. [tls] and gateway.nodes matter only in a cluster.
# Sites that you invite reach the port of node.listen over UDP, unless you set node.federation_listen.

[node]
data_dir = ".."
listen = "127.0.0.1:7710"
admin_listen = "127.0.0.1:7711"

[gateway]
public_url = {url:?}
tenant_admin = "on"
nodes = ["{id}@127.0.0.1:7710"]
pepper_file = "../secrets/pepper"
cluster_secret_file = "../secrets/cluster-secret"

[sign_in]
mode = "on"

[tls]
ca_file = "../certificates/ca.pem"
certificate_file = "../certificates/node-{id}.pem"
key_file = "../certificates/node-{id}.key"
"#,
        id = node.0
    )
}

/// The client's archives that a package has installed beside this program.
fn installed_downloads() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?.canonicalize().ok()?;
    Some(program.parent()?.parent()?.join("share/waggle/downloads"))
        .filter(|folder| folder.join("SHA256SUMS").is_file())
}

pub(super) struct Settings {
    pub(super) node: NodeConfig,
    pub(super) gateway: GatewayConfig,
    pub(super) started: Started,
    /// What the file, the variables and the flags say together.
    pub(super) raw: Raw,
}

/// Writes the file at the first start. `acme_file` has a certificate and its key.
pub(super) fn load(args: &Args, dir: &DataDir, node: NodeId, acme_file: Option<PathBuf>) -> Result<Settings> {
    let path = file(dir);
    if !path.exists() {
        identity::write(&path, template(node, &args.url).as_bytes(), Access::Everyone)?;
    }
    let mut raw = crate::config_file::load(&path);
    let text = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
    let has_downloads = raw.given().any(|(key, _)| key == "gateway.downloads");
    let downloads = args
        .downloads
        .clone()
        .or_else(|| installed_downloads().filter(|_| !has_downloads));
    let mut flags = Vec::new();
    let mut overlay = |raw: &mut Raw, key: &'static str, flag: &'static str, value: &str| {
        raw.overlay_flag(key, flag, value);
        flags.push((key, flag, value.to_owned()));
    };
    for (key, flag, value) in [
        ("https.certificate_file", "--acme", text(&acme_file)),
        ("https.key_file", "--acme", text(&acme_file)),
        ("gateway.public_url", "--url", Some(args.url.clone())),
        (
            "gateway.listen",
            "--listen",
            args.listen.map(|address| address.to_string()),
        ),
        (
            "gateway.admin_listen",
            "--admin-listen",
            args.admin_listen.map(|address| address.to_string()),
        ),
        ("gateway.downloads", "--downloads", text(&downloads)),
        (
            "gateway.backup",
            "--backup-to",
            Some(args.backup_choice().to_owned()).filter(|choice| choice != "scheduled"),
        ),
        (
            "https.certificate_file",
            "--certificate-file",
            text(&args.certificate_file),
        ),
        (
            "https.key_file",
            "--certificate-key-file",
            text(&args.certificate_key_file),
        ),
    ] {
        if let Some(value) = value {
            overlay(&mut raw, key, flag, &value);
        }
    }
    if let Some(source) = &args.model {
        raw.overlay_flag("embedding.model", "--model", source);
        let installed = model::installed_name(checked::node(&raw)?.recall().embedding(), source)?;
        overlay(&mut raw, "embedding.model", "--model", &installed);
    }
    if let Some(address) = default_listen(&raw, &args.url)? {
        overlay(&mut raw, "gateway.listen", "--url", &address);
    }
    // It is bound only once an operator invites a peer. The node's own port is TCP, and a single server never opens it.
    let for_sites = checked::node(&raw)?.federation_listen();
    let is_chosen = raw.given().any(|(key, _)| key == "node.federation_listen");
    if let Some(host) = public_host(&args.url).filter(|_| !is_chosen && for_sites.ip().is_loopback()) {
        let any = if host.starts_with('[') { "[::]" } else { "0.0.0.0" };
        overlay(
            &mut raw,
            "node.federation_listen",
            "--url",
            &format!("{any}:{}", for_sites.port()),
        );
    }
    let (node, gateway) = (checked::node(&raw)?, checked::gateway(&raw)?);
    if gateway.https().is_some() && args.url.starts_with("http://") {
        return Err(
            Failure::new(failure::USAGE, "a certificate is given, but --url starts with http://")
                .next("write https://")
                .into(),
        );
    }
    let started = preflight::start(&path, &raw, Process::Standalone)?;
    Ok(Settings {
        node,
        gateway,
        started: started.with_flags(flags),
        raw,
    })
}

/// The URL's port, if this process is what clients reach there. Behind a proxy, the key's own default applies.
fn default_listen(raw: &Raw, url: &str) -> Result<Option<String>> {
    let has = |key: &str| raw.given().any(|(given, _)| given == key);
    let port = url.parse::<tonic::transport::Uri>().context("read --url")?.port_u16();
    Ok(match () {
        () if has("gateway.listen") => None,
        () if url.starts_with("http://") => Some(format!("127.0.0.1:{}", port.unwrap_or(80))),
        () if !has("https.certificate_file") => None,
        () if is_loopback(url) => Some(format!("127.0.0.1:{}", port.unwrap_or(443))),
        () => Some(format!("0.0.0.0:{}", port.unwrap_or(443))),
    })
}
