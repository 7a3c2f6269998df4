//! Asks the provider whether the person of a grant is still there. A provider may rotate its refresh token, so only one check
//! of a grant runs in the cluster at a time, and it saves its result even if the client has left.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::exchange::Exchange;
use super::grants::{Account, Grant, Subject};
use super::millis;
use super::provider::{self, Provider};
use super::refusal::Refusal;
use super::store::Stored;
use crate::fault::Fault;
use crate::state::App;

/// After this, a check counts as lost with its gateway. It exceeds the timeouts of all its requests together.
const LEASE: Duration = Duration::from_secs(120);
/// How long renewals wait for a check. A hook has three seconds in all, and needs a token or a reason by then.
const WAIT: Duration = Duration::from_secs(2);
/// The same where no outage is bridged.
const WAIT_MAX: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(200);
const REFUSED: &str = "the identity provider has refused to renew this sign-in; sign in again";
const ATTEMPTS_MAX: usize = 10;

type Check = JoinHandle<Result<(), Refusal>>;

fn account(grant: &mut Stored<Grant>) -> Option<&mut Account> {
    match &mut grant.value.subject {
        Subject::Provider(account) if account.renewal.is_some() => Some(account),
        Subject::Provider(_) | Subject::Key(_) => None,
    }
}

async fn reload(app: &App, name: &str) -> Result<Stored<Grant>, Refusal> {
    Stored::get(app, name).await?.ok_or_else(Refusal::ended)
}

/// Returns the grant as it is after a check that was due. While the provider fails, that is its last word, for a limited time.
pub(super) async fn confirm(exchange: &Exchange<'_>, mut grant: Stored<Grant>) -> Result<Stored<Grant>, Refusal> {
    let (app, config, now) = (exchange.app, &exchange.server.config, exchange.now().0);
    for _ in 0..ATTEMPTS_MAX {
        let Some(due) =
            account(&mut grant).filter(|account| now - account.checked_at >= millis(config.recheck_interval))
        else {
            return Ok(grant);
        };
        let running = due.checking_since.filter(|since| now - since < millis(LEASE));
        let began_at = *due.checking_since.insert(running.unwrap_or(now));
        due.unconfirmed_since.get_or_insert(now);
        let before = due.clone();
        if running.is_none() && !grant.save(app, None).await? {
            grant = reload(app, &grant.name).await?;
            continue;
        }
        let own = running.is_none().then(|| {
            let work = check(Arc::clone(app), grant.name.clone(), before.clone());
            exchange.server.checks.spawn(Box::pin(work))
        });
        let waited = Duration::from_millis(u64::try_from(now - began_at).unwrap_or_default());
        let time_max = if config.outage_time_max.is_zero() {
            WAIT_MAX
        } else {
            WAIT.saturating_sub(waited)
        };
        let failure = match timeout(time_max, end_of(app, &grant.name, own)).await {
            Ok(Err(refusal)) if !refusal.is_temporary() => return Err(refusal),
            outcome => outcome.ok().and_then(Result::err),
        };
        grant = reload(app, &grant.name).await?;
        let is_bridged = |since: i64| (now - since).max(0) < millis(config.outage_time_max);
        if account(&mut grant).is_some_and(|after| {
            after.checked_at != before.checked_at || after.unconfirmed_since.is_some_and(is_bridged)
        }) {
            return Ok(grant);
        }
        return Err(match failure {
            Some(refusal) if refusal.is_explained => Refusal::grant(REFUSED),
            // The cause may be the gateway's own secret, and `invalid_grant` would make the client discard its tokens.
            Some(refusal) if refusal.may_concern_person => Refusal {
                description: REFUSED.to_owned(),
                ..refusal
            },
            Some(refusal) => refusal,
            None => provider::outage("it has not confirmed this sign-in"),
        });
    }
    Err(Fault::unavailable("this sign-in keeps changing; try again", POLL).into())
}

async fn end_of(app: &App, name: &str, own: Option<Check>) -> Result<(), Refusal> {
    if let Some(check) = own {
        return check.await.map_err(|_| Fault::internal())?;
    }
    while account(&mut reload(app, name).await?).is_some_and(|account| account.checking_since.is_some()) {
        sleep(POLL).await;
    }
    Ok(())
}

async fn check(app: Arc<App>, name: String, mut result: Account) -> Result<(), Refusal> {
    let asking = async { Provider::of(&app).await?.renew(&mut result).await };
    let outcome = asking.await.map_err(|refusal| {
        if refusal.is_temporary() {
            refusal
        } else {
            Refusal::grant(refusal.description)
        }
    });
    match &outcome {
        Ok(()) => (result.checked_at, result.unconfirmed_since) = (app.clock.wall().0, None),
        Err(refusal) if refusal.may_concern_person => result.unconfirmed_since = Some(0),
        Err(_) => {}
    }
    let is_refused = outcome.as_ref().is_err_and(|refusal| !refusal.is_temporary());
    for _ in 0..ATTEMPTS_MAX {
        match record(&app, &name, &result, is_refused).await {
            Ok(true) => return outcome,
            Ok(false) => {}
            Err(_) => sleep(POLL).await,
        }
    }
    Err(Fault::unavailable("the identity provider's response could not be saved; try again", POLL).into())
}

/// Returns false if a renewal has changed the grant meanwhile.
async fn record(app: &App, name: &str, result: &Account, is_refused: bool) -> Result<bool, Fault> {
    let Some(mut grant) = Stored::<Grant>::get(app, name).await? else {
        return Ok(true);
    };
    if is_refused {
        return grant
            .end(app, &grant.value.author, "grant.refused")
            .await
            .map(|()| true);
    }
    // A later check may have taken over, and its result is newer.
    let Some(stored) = account(&mut grant).filter(|stored| stored.checked_at <= result.checked_at) else {
        return Ok(true);
    };
    *stored = Account {
        checking_since: None,
        ..result.clone()
    };
    grant.save(app, None).await
}

/// For a gateway that stops.
pub(crate) async fn finish_checks(app: &App, time_max: Duration) {
    if let Some(server) = app.oauth.get() {
        server.checks.close();
        if timeout(time_max, server.checks.wait()).await.is_err() {
            tracing::warn!(
                "stopping before the identity provider has responded; some people may have to sign in again"
            );
        }
    }
}
