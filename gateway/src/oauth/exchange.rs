//! One request to the authorisation server: its parameters, its cookies and its rate limits.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::sync::Arc;

use http::HeaderMap;
use http::header::{COOKIE, SET_COOKIE};
use http::request::Parts;
use parking_lot::Mutex;
use waggle_domain::base::time::Millis;

use super::Server;
use super::refusal::Refusal;
use crate::fault::Fault;
use crate::limits::bucket::Bucket;
use crate::state::App;

/// A whole gateway admits this many times what one address may send.
const ADDRESSES: u32 = 10;
/// Separates the values of a repeated parameter.
pub(super) const REPEATED: char = '\0';

pub(super) struct Exchange<'a> {
    pub(super) app: &'a Arc<App>,
    pub(super) server: &'a Server,
    pub(super) issuer: String,
    pub(super) parts: Parts,
    pub(super) parameters: BTreeMap<String, String>,
    pub(super) cookies: Mutex<Vec<String>>,
    /// The grant of the browser, once this request has proved it.
    pub(super) session: Mutex<Option<String>>,
}

/// An empty parameter counts as absent, and only `resource` may be repeated (RFC 6749, section 3.1; RFC 8707).
pub(super) fn parameters(form: &[u8]) -> Result<BTreeMap<String, String>, Refusal> {
    let mut all = BTreeMap::<String, String>::new();
    for (name, value) in url::form_urlencoded::parse(form)
        .into_owned()
        .filter(|(_, value)| !value.is_empty())
    {
        if value.contains(REPEATED) || (name != "resource" && all.contains_key(&name)) {
            return Err(Refusal::request("a parameter is repeated, or has a NUL"));
        }
        all.entry(name)
            .and_modify(|earlier| *earlier = format!("{earlier}{REPEATED}{value}"))
            .or_insert(value);
    }
    Ok(all)
}

impl Exchange<'_> {
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }

    pub(super) fn need(&self, name: &str) -> Result<&str, Refusal> {
        self.get(name)
            .ok_or_else(|| Refusal::request(format!("the parameter {name} is missing")))
    }

    pub(super) fn now(&self) -> Millis {
        self.app.clock.wall()
    }

    /// The prefix keeps a neighbouring host from setting it.
    fn cookie_name(&self, name: &str) -> (String, &'static str) {
        if self.issuer.starts_with("https:") {
            (format!("__Host-waggle-{name}="), "; Secure")
        } else {
            (format!("waggle-{name}="), "")
        }
    }

    pub(super) fn cookie(&self, name: &str) -> Option<&str> {
        let (name, _) = self.cookie_name(name);
        let lines = self
            .parts
            .headers
            .get_all(COOKIE)
            .into_iter()
            .filter_map(|line| line.to_str().ok());
        lines
            .flat_map(|line| line.split(';'))
            .find_map(|pair| pair.trim().strip_prefix(&name))
            .filter(|value| !value.is_empty())
    }

    pub(super) fn set_cookie(&self, name: &str, value: &str, lifetime: i64) {
        let ((name, secure), seconds) = (self.cookie_name(name), lifetime / Millis::SECOND);
        self.cookies.lock().push(format!(
            "{name}{value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}"
        ));
    }

    pub(super) fn write_cookies(&self, headers: &mut HeaderMap) {
        for cookie in self.cookies.lock().iter().filter_map(|cookie| cookie.parse().ok()) {
            headers.append(SET_COOKIE, cookie);
        }
    }

    /// For a caller who has proved nothing yet.
    pub(super) fn limit_address(&self, step: &str, per_minute: u32) -> Result<(), Fault> {
        let peer = self
            .parts
            .extensions
            .get::<SocketAddr>()
            .map(|peer| peer.ip().to_canonical());
        // Behind a load balancer, everybody would be one address. The total still bounds a forged header.
        let is_internal = peer.is_some_and(|peer| match peer {
            IpAddr::V4(peer) => peer.is_private() || peer.is_loopback(),
            IpAddr::V6(peer) => peer.is_unique_local() || peer.is_loopback(),
        });
        let header = self
            .parts
            .headers
            .get_all("x-forwarded-for")
            .into_iter()
            .next_back()
            .filter(|_| is_internal);
        let forwarded = header.and_then(|line| line.to_str().ok()?.rsplit(',').next()?.trim().parse::<IpAddr>().ok());
        let address = match forwarded.map(|address| address.to_canonical()).or(peer) {
            // One subscriber has a whole /64.
            Some(IpAddr::V6(address)) => (address.to_bits() >> 64).to_string(),
            address => format!("{address:?}"),
        };
        self.limit(format!("{step} {address}"), per_minute)?;
        self.limit(step.to_owned(), per_minute * ADDRESSES)
    }

    pub(super) fn limit(&self, subject: String, per_minute: u32) -> Result<(), Fault> {
        let (now, rate) = (
            self.server.started + self.app.clock.monotonic(),
            NonZeroU32::new(per_minute).unwrap_or(NonZeroU32::MIN),
        );
        let taken = self
            .server
            .rates
            .get_with(subject, || Arc::new(Mutex::new(Bucket::new(rate, now))))
            .lock()
            .take(now);
        taken.map_err(|wait| {
            Fault::new(
                "rate_limited",
                format!("more than {per_minute} such requests a minute; try again shortly"),
            )
            .with_retry_after(wait)
        })
    }
}
