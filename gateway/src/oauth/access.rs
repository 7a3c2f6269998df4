//! Checks an access token. Like a key, that costs one keyed hash and a look into a cache.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use super::grants::Grant;
use super::store::Stored;
use super::{ACCESS_PREFIX, Server};
use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

/// A grant is believed this long without asking again.
const FRESH: Duration = Duration::from_secs(2);
/// How long a known grant waits for the meta shard before asking whether that has a leader.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// A person is told this long before their grant ends, or for the last quarter of a shorter one.
const NOTICE_TIME_MAX: i64 = 7 * Millis::DAY;

type Refused = (Fault, &'static str);

pub(super) struct Checked {
    at: Duration,
    /// The caller, and the path of the resource.
    outcome: Result<(Caller, String), Fault>,
}

fn invalid(what: &str) -> Fault {
    Fault::new("authentication_failed", what)
}

pub(super) fn issue(server: &Server, grant: &str, scopes: KeyScopes, until: Millis) -> String {
    server
        .keys
        .sign(ACCESS_PREFIX, grant, format_args!("{}-{}", scopes.bits(), until.0))
}

/// `path` is that of the request. A token for `/mcp` also serves the narrower endpoints and REST.
pub(crate) async fn check(app: &App, token: &str, path: &str) -> Result<Caller, Refused> {
    let read = |server: &Server| {
        let (name, detail) = server.keys.verify(ACCESS_PREFIX, token)?;
        let (scopes, until) = detail.split_once('-')?;
        Some((
            name,
            KeyScopes::from_bits(scopes.parse().ok()?),
            Millis(until.parse().ok()?),
        ))
    };
    let Some((server, (name, scopes, until))) = app.oauth.get().and_then(|server| Some((server, read(server)?))) else {
        return Err((
            invalid("the access token is not valid here; sign in again"),
            "signature",
        ));
    };
    if until <= app.clock.wall() {
        return Err((invalid("the access token has expired; renew it"), "expired"));
    }
    let checked = match server.callers.get(name) {
        Some(known) if app.clock.monotonic().saturating_sub(known.at) < FRESH => known,
        known => Box::pin(check_again(app, server, name, known))
            .await
            .map_err(|fault| (fault, "unavailable"))?,
    };
    let (caller, resource) = checked.outcome.as_ref().map_err(|fault| (fault.clone(), "revoked"))?;
    if path.starts_with("/k/") || (resource != "/mcp" && resource != path.trim_end_matches('/')) {
        return Err((invalid(&format!("this token was issued for {resource}")), "audience"));
    }
    Ok(Caller {
        scopes: super::common(caller.scopes, scopes),
        ..caller.clone()
    })
}

async fn check_again(
    app: &App,
    server: &Server,
    name: &str,
    known: Option<Arc<Checked>>,
) -> Result<Arc<Checked>, Fault> {
    let at = app.clock.monotonic();
    // Nobody can end a grant while the meta shard has no leader, and the other shards go on.
    let last_known = async {
        loop {
            tokio::time::sleep(WAIT_MAX).await;
            if let Some(known) = &known
                && app.cluster.has_lost_meta().await
            {
                return known.outcome.clone();
            }
        }
    };
    let outcome = tokio::select! {
        outcome = resolve(app, name) => outcome,
        outcome = last_known => outcome,
    };
    let outcome = match outcome {
        Err(fault) if !matches!(fault.status, 401 | 403) => return Err(fault),
        // 401 makes a client sign in again.
        outcome => outcome.map_err(|fault| invalid(&fault.what)),
    };
    let checked = Arc::new(Checked { at, outcome });
    server.callers.insert(name.to_owned(), Arc::clone(&checked));
    Ok(checked)
}

async fn resolve(app: &App, name: &str) -> Result<(Caller, String), Fault> {
    let stored = Stored::<Grant>::get(app, name)
        .await?
        .ok_or_else(|| invalid("this sign-in has ended; sign in again"))?;
    let earlier = stored.value.sign_in_by.map(Millis).filter(|by| *by > app.clock.wall());
    let (grant, end) = (
        stored.value,
        earlier.map_or(stored.expires_at, |by| by.min(stored.expires_at)),
    );
    if app
        .public_url
        .get()
        .is_some_and(|url| !url.is_empty() && *url != grant.terms.issuer)
    {
        return Err(invalid("this token was issued for another URL"));
    }
    let mut caller = grant.subject.caller(app, &grant.terms).await?;
    caller.identity.grant = Some(name.into());
    caller.identity.grant_end = Some((end.plus(-NOTICE_TIME_MAX.min((end.0 - grant.created_at) / 4)), end));
    Ok((caller, grant.terms.path))
}
