//! Connections: their timeouts, proxies and trusted certificates, and what to say when one fails.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::network::{Network, certificates};
use super::{is_loopback, variable_text};
use crate::failure::{self, Failure};
use crate::program;

/// A little more than the longest call of a gateway.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(55);

/// For calls to one address.
pub(crate) fn http(base: &str) -> Result<reqwest::Client> {
    http_trusting(base, ca_file_variable().as_deref())
}

/// For a service that is not a gateway: `WAGGLE_CA_FILE` does not apply, and a key is not carried through a redirect.
pub fn http_for_third_party(base: &str) -> Result<reqwest::Client> {
    let builder = http_builder(base).redirect(reqwest::redirect::Policy::none());
    builder.build().context("set up HTTP")
}

pub(super) fn ca_file_variable() -> Option<PathBuf> {
    variable_text("WAGGLE_CA_FILE").map(PathBuf::from)
}

fn http_builder(base: &str) -> reqwest::ClientBuilder {
    let builder = reqwest::Client::builder()
        .timeout(ANSWER_TIME_MAX)
        .connect_timeout(Duration::from_secs(5));
    Network::load(base).route(builder, base)
}

pub(super) fn http_trusting(base: &str, ca_file: Option<&Path>) -> Result<reqwest::Client> {
    let mut builder = Network::load(base).identify(http_builder(base));
    if let Some(path) = ca_file {
        builder = builder.tls_certs_only(certificates(path)?);
    } else if base.starts_with("http://") && is_loopback(base) {
        // On Linux, reading the system's certificates would be much of a hook's work.
        builder = builder.tls_certs_only([]);
    } else {
        builder = Network::load(base).trust(builder);
    }
    builder.build().context("set up HTTP")
}

/// A connection that failed, with advice for its innermost error.
pub(crate) fn unreachable(url: &str, cause: &dyn std::error::Error) -> Failure {
    let general = program::advice(
        "is the server running? `waggle dev` starts one; --url selects another",
        "check the address and your network or VPN, or ask your administrator whether the gateway is up",
    );
    Failure::new(failure::UNAVAILABLE, format!("reach {url}: {cause}"))
        .next(tls_advice(&cause.to_string()).unwrap_or(general))
}

/// What to do about a connection that failed in TLS or at a proxy, by the innermost error. None: neither is the cause.
pub(crate) fn tls_advice(cause: &str) -> Option<&'static str> {
    const ADVICE: [(&str, &str); 9] = [
        (
            "CaUsedAsEndEntity",
            "the server's certificate is marked as a CA; make a self-signed one with `-addext basicConstraints=critical,CA:FALSE`",
        ),
        (
            "proxy authorization required",
            "your proxy wants a password: set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT, and run `waggle connect URL` again to save it",
        ),
        (
            "tunnel",
            "your proxy refused the connection; check HTTPS_PROXY and NO_PROXY, which `waggle connect` saves",
        ),
        (
            "UnknownIssuer",
            "pass its CA certificate with --ca-file, or set WAGGLE_CA_FILE",
        ),
        (
            "invalid peer certificate",
            "check the host name in the URL, --ca-file, and the server's certificate",
        ),
        (
            "received corrupt message",
            "the server does not speak TLS at this port; try http://",
        ),
        (
            "invalid HTTP version",
            "the server may expect TLS at this port; try https://",
        ),
        (
            "received fatal alert",
            "the server refused the TLS handshake; it must offer TLS 1.2 or 1.3",
        ),
        ("peer is incompatible", "the server must offer TLS 1.2 or 1.3"),
    ];
    let found = ADVICE.into_iter().find(|(sign, _)| cause.contains(*sign));
    found.map(|(_, advice)| advice)
}
