//! How this machine reached a gateway when it was connected. Coding clients start the bridge and hooks without the shell's variables.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use reqwest::header::{HeaderName, HeaderValue};
use reqwest::{Certificate, ClientBuilder, NoProxy, Proxy, Url};
use serde::{Deserialize, Serialize};
use waggle_config::certificates::https::read_authorities;
use waggle_config::identity::{self, Access};

use super::{is_loopback, variable_text};
use crate::context;
use crate::failure::{self, Failure};

const HEADER_BYTES_MAX: usize = 16 * 1024;
const OWN_HEADERS: [&str; 5] = ["authorization", "x-api-key", "host", "accept", "transfer-encoding"];
const PROBE_TIME_MAX: Duration = Duration::from_millis(500);
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Network {
    /// That of `--ca-file`.
    ca_file: Option<PathBuf>,
    /// That of `SSL_CERT_FILE`.
    system_ca_file: Option<PathBuf>,
    proxy: Option<String>,
    no_proxy: Option<String>,
    /// What an access proxy wants with every request to the gateway, by names in lower case.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    headers: BTreeMap<String, String>,
}

fn either_case(name: &str) -> Option<String> {
    variable_text(name).or_else(|| variable_text(&name.to_lowercase()))
}

fn proxy_variable(url: &str) -> Option<String> {
    either_case(if url.starts_with("http://") {
        "HTTP_PROXY"
    } else {
        "HTTPS_PROXY"
    })
    .or_else(|| either_case("ALL_PROXY"))
}

pub(super) fn certificates(path: &Path) -> Result<Vec<Certificate>> {
    let all = read_authorities(path).context("read the CA file")?;
    all.iter()
        .map(|der| Certificate::from_der(der).context("read the CA file"))
        .collect()
}

impl Network {
    pub(crate) fn load(gateway: &str) -> Self {
        let saved = context::saved_network(gateway).and_then(|file| std::fs::read(file).ok());
        saved
            .and_then(|bytes| serde_json::from_slice(&bytes).ok())
            .unwrap_or_default()
    }

    /// Saves what this process uses. Whatever it does not set stays as it was saved.
    pub(crate) fn save(gateway: &str, ca_file: Option<&Path>) -> Result<()> {
        let (earlier, is_remote) = (Self::load(gateway), !is_loopback(gateway));
        let absolute = |path: &Path| std::path::absolute(path).ok();
        let system_ca_file = variable_text("SSL_CERT_FILE").filter(|_| is_remote);
        let proxy = proxy_variable(gateway).filter(|_| is_remote);
        let network = Self {
            ca_file: ca_file.and_then(absolute).or(earlier.ca_file),
            system_ca_file: system_ca_file
                .and_then(|file| absolute(file.as_ref()))
                .or(earlier.system_ca_file),
            no_proxy: if proxy.is_some() {
                either_case("NO_PROXY")
            } else {
                earlier.no_proxy
            },
            proxy: proxy.or(earlier.proxy),
            headers: earlier.headers,
        };
        network.write(gateway)
    }

    /// Adds lines of the form `NAME: VALUE`. One without a value removes its header. No error quotes a value.
    pub(crate) fn save_headers(gateway: &str, lines: &[String]) -> Result<()> {
        let mut network = Self::load(gateway);
        let refused = |what: String| Failure::new(failure::USAGE, format!("--header: {what}"));
        for line in lines {
            let parts = line
                .split_once(':')
                .map(|(name, value)| (HeaderName::try_from(name.trim()), value.trim()));
            let Some((Ok(name), value)) = parts else {
                return Err(refused("write 'NAME: VALUE'".to_owned()).into());
            };
            if OWN_HEADERS.contains(&name.as_str()) || name.as_str().starts_with("content-") {
                return Err(refused(format!(
                    "the gateway needs {name} itself; let the proxy read another header"
                ))
                .into());
            }
            HeaderValue::try_from(value)
                .map_err(|_| refused(format!("the value of {name} has a control character")))?;
            match value {
                "" => network.headers.remove(name.as_str()),
                _ => network.headers.insert(name.to_string(), value.to_owned()),
            };
        }
        if network
            .headers
            .iter()
            .map(|(name, value)| name.len() + value.len())
            .sum::<usize>()
            > HEADER_BYTES_MAX
        {
            return Err(refused(format!("the headers have more than {HEADER_BYTES_MAX} bytes")).into());
        }
        network.write(gateway)
    }

    /// A proxy's URL may hold a password, and a header a token.
    fn write(&self, gateway: &str) -> Result<()> {
        if let Some(file) = context::saved_network(gateway).filter(|file| *self != Self::default() || file.exists()) {
            identity::write(&file, &serde_json::to_vec(self)?, Access::Owner)?;
        }
        Ok(())
    }

    pub(crate) fn has_headers(&self) -> bool {
        !self.headers.is_empty()
    }

    /// For requests to the gateway. No redirect is followed then, because it would carry the headers along.
    pub(super) fn identify(&self, builder: ClientBuilder) -> ClientBuilder {
        if !self.has_headers() {
            return builder;
        }
        let header = |(name, value): (&String, &String)| {
            let mut value = HeaderValue::try_from(value).ok()?;
            value.set_sensitive(true);
            Some((HeaderName::try_from(name).ok()?, value))
        };
        let builder = builder.default_headers(self.headers.iter().filter_map(header).collect());
        builder.redirect(reqwest::redirect::Policy::none())
    }

    /// Adds the saved CAs to the system's, so that a gateway can move to a public certificate.
    pub(super) fn trust(&self, builder: ClientBuilder) -> ClientBuilder {
        #[cfg(target_os = "linux")]
        let builder = match super::system_roots::load() {
            Some(roots) => builder.tls_certs_only(roots),
            None => builder,
        };
        let system = self
            .system_ca_file
            .iter()
            .filter(|_| variable_text("SSL_CERT_FILE").is_none());
        builder.tls_certs_merge(
            system
                .chain(&self.ca_file)
                .flat_map(|file| certificates(file).unwrap_or_default()),
        )
    }

    /// For requests to `url`. The variables of this process come first.
    pub(super) fn route(self, builder: ClientBuilder, url: &str) -> ClientBuilder {
        if is_loopback(url) {
            // A proxy cannot reach this machine's loopback.
            return builder.no_proxy();
        }
        let Some(proxy) = self.proxy.filter(|_| proxy_variable(url).is_none()) else {
            return builder;
        };
        // The laptop may have left the network of that proxy.
        let last = Mutex::new(None::<(Instant, Option<Url>)>);
        let current = move |_: &Url| {
            let mut last = last.lock().ok()?;
            last.take_if(|(at, _)| at.elapsed() >= PROBE_INTERVAL);
            last.get_or_insert_with(|| (Instant::now(), reachable(&proxy)))
                .1
                .clone()
        };
        let exceptions = NoProxy::from_env().or_else(|| NoProxy::from_string(self.no_proxy.as_deref()?));
        builder.proxy(Proxy::custom(current).no_proxy(exceptions))
    }
}

fn reachable(proxy: &str) -> Option<Url> {
    let scheme = if proxy.contains("://") { "" } else { "http://" };
    let url = Url::parse(&format!("{scheme}{proxy}")).ok()?;
    let addresses = url.socket_addrs(|| None).ok()?;
    addresses
        .iter()
        .any(|address| TcpStream::connect_timeout(address, PROBE_TIME_MAX).is_ok())
        .then_some(url)
}

#[test]
fn a_saved_proxy_counts_only_while_it_listens() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    assert_eq!(reachable(&address).unwrap().as_str(), format!("http://{address}/"));
    assert_eq!(reachable("http://user:password@127.0.0.1:0"), None);
}
