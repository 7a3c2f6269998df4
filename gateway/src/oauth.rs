//! The gateway as the OAuth 2.1 authorisation server for its own URL (docs/develop/design/sign-in.md). All state is in the meta
//! shard or sealed into what the client holds, so any gateway serves any step.

mod access;
mod authorize;
mod browser;
mod client_documents;
mod client_secrets;
mod clients;
mod device;
mod exchange;
pub(crate) mod grants;
pub(crate) mod invitations;
mod known_clients;
mod login;
mod page;
mod pairing;
mod provider;
mod recheck;
mod refusal;
mod routes;
pub(crate) mod store;
mod token;
mod tokens;
mod user_info;
mod warnings;

use std::sync::Arc;
use std::time::Duration;

use http::request::Parts;
use parking_lot::Mutex;
use tokio_util::task::TaskTracker;
use waggle_cache::{Cache, Expiry};
use waggle_config::checked::sign_in::SignInConfig;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use crate::limits::bucket::Bucket;
use crate::options::Secret;
use crate::state::App;

pub(crate) use access::check;
pub(crate) use recheck::finish_checks;
pub(crate) use routes::routes;
pub(crate) use warnings::{log_warnings, warnings};

pub(crate) const ACCESS_PREFIX: &str = "wga_";
/// The client ID of `waggle login` and Studio.
pub(crate) const OWN_CLIENT: &str = "waggle";
pub(crate) const DEFAULT_SCOPES: KeyScopes = KeyScopes::GRAPH_READ.with(KeyScopes::GRAPH_WRITE);
/// How long a person has for the pages of one sign-in.
const SIGN_IN_TIME: i64 = 15 * 60 * Millis::SECOND;

pub(crate) struct Server {
    config: SignInConfig,
    provider_secret: Option<Secret>,
    keys: tokens::Keys,
    /// By the name of their grant.
    callers: Cache<String, Arc<access::Checked>>,
    /// Metadata documents by URL.
    documents: Cache<String, clients::Client>,
    rates: Cache<String, Arc<Mutex<Bucket>>>,
    /// Turns the gateway's monotonic clock into the instants that rate limits take.
    started: tokio::time::Instant,
    /// Checks with the provider, which outlive the request that began them.
    checks: TaskTracker,
    /// Why the last request to the provider failed, if it did.
    provider_failure: Mutex<Option<String>>,
}

impl Server {
    pub(crate) fn new(config: SignInConfig, provider_secret: Option<Secret>, key: [u8; 32]) -> Self {
        if !config.provider_client_id.is_empty() {
            // Prometheus sees no increase in a counter's first sample.
            ["ok", "refused", "error"]
                .into_iter()
                .for_each(|outcome| provider::requests(outcome).increment(0));
        }
        Self {
            config,
            provider_secret,
            keys: tokens::Keys::new(key),
            callers: cache(100_000, 3_600),
            documents: cache(1_000, 300),
            rates: cache(100_000, 3_600),
            started: tokio::time::Instant::now(),
            checks: TaskTracker::new(),
            provider_failure: Mutex::default(),
        }
    }
}

fn cache<K: Eq + std::hash::Hash + Send + Sync + 'static, V: Clone + Send + Sync + 'static>(
    entries: u64,
    seconds: u64,
) -> Cache<K, V> {
    Cache::new(entries, Expiry::Live(Duration::from_secs(seconds)))
}

/// The gateway's URL, if it signs people in there. That needs HTTPS beyond loopback.
pub(crate) fn issuer(app: &App, parts: &Parts) -> Option<String> {
    app.oauth.get()?;
    Some(crate::http::request::base_url(app, parts)).filter(|url| waggle_config::checked::access::is_secure_url(url))
}

/// The path of `gateway.public_url`, without a trailing slash.
pub(crate) fn path_prefix(app: &App) -> &str {
    let address = app.public_url.get().and_then(|url| url.split_once("://"));
    address
        .and_then(|(_, rest)| Some(&rest[rest.find('/')?..]))
        .unwrap_or_default()
}

fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

/// The scopes of ours among these words. Clients add others, such as `openid`, by habit.
fn scopes_in(words: &str) -> KeyScopes {
    words
        .split(' ')
        .filter_map(|word| word.parse().ok())
        .fold(KeyScopes::default(), KeyScopes::with)
}

const fn common(one: KeyScopes, other: KeyScopes) -> KeyScopes {
    KeyScopes::from_bits(one.bits() & other.bits())
}
