//! Identifies a person without a provider: by an API key, or by an invitation and then by their browser.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use super::browser::Person;
use super::exchange::Exchange;
use super::grants::{self, Grant, Subject, Terms};
use super::store::{Kind, Stored};
use super::{SIGN_IN_TIME, millis, tokens};
use crate::fault::Fault;
use crate::state::App;

const PREFIX: &str = "wgi_";
/// Between the gateway's URL and an invitation. Browsers do not send a fragment, so it reaches no log.
pub(crate) const LINK_PATH: &str = "/studio/#invitation=";
const LIFETIME: i64 = 7 * Millis::DAY;
const SESSION_COOKIE: &str = "session";
/// The longest that browsers keep a cookie. Its grant decides how long it counts.
const COOKIE_LIFETIME: i64 = 400 * Millis::DAY;
/// The generation of a browser's grant with such a cookie. One that release 0.2 set ends with the grant's first period.
const LASTING: u64 = 2;
/// A client extends its person's browsers this often during its life, so once a day by default.
const EXTENSIONS: i64 = 90;

/// It stands for a key whose secret nobody has. It is stored under its hash.
#[derive(Serialize, Deserialize)]
struct Invitation {
    key_id: String,
    is_used: bool,
    #[serde(default)]
    taken: Option<Taken>,
}

/// After a double click or a lost response, the browser has no session and sends the invitation again.
#[derive(Serialize, Deserialize)]
struct Taken {
    /// The digest of its cookie.
    browser: String,
    session: String,
    at: i64,
}

impl Kind for Invitation {
    const NAME: &str = "invitation";
    const KEPT_MAX: u64 = 100_000;
}

/// Returns the invitation and when it expires.
pub(crate) async fn create(app: &App, key_id: String) -> Result<(String, Millis), Fault> {
    let (text, until) = (PREFIX.to_owned() + &tokens::random()?, app.clock.wall().plus(LIFETIME));
    Stored::new(
        tokens::digest(&text),
        Invitation {
            key_id,
            is_used: false,
            taken: None,
        },
        until,
    )
    .save(app, None)
    .await?;
    Ok((text, until))
}

/// When each unused invitation expires, by the ID of its key.
pub(crate) async fn pending(app: &App) -> Result<HashMap<String, Millis>, Fault> {
    let all = Stored::<Invitation>::all(app).await?.into_iter();
    let unused = all.filter(|stored| !stored.value.is_used);
    Ok(unused.map(|stored| (stored.value.key_id, stored.expires_at)).collect())
}

/// The grant that this browser's cookie names.
pub(super) async fn stored_session(exchange: &Exchange<'_>) -> Result<Option<Stored<Grant>>, Fault> {
    let cookie = exchange.cookie(SESSION_COOKIE);
    match cookie.and_then(|cookie| exchange.server.keys.verify(tokens::SESSION, cookie)) {
        Some((name, _)) => Stored::get(exchange.app, name).await,
        None => Ok(None),
    }
}

pub(super) fn drop_cookie(exchange: &Exchange<'_>) {
    exchange.set_cookie(SESSION_COOKIE, "", 0);
}

/// The person who has used an invitation in this browser, and their name.
pub(super) async fn session(exchange: &Exchange<'_>) -> Result<Option<(Subject, String)>, Fault> {
    let Some(mut stored) = stored_session(exchange).await? else {
        return Ok(None);
    };
    if std::mem::replace(&mut stored.value.generation, LASTING) < LASTING {
        stored.save(exchange.app, None).await?;
    }
    let Grant { subject, terms, .. } = stored.value;
    let owner = subject
        .caller(exchange.app, &terms)
        .await
        .ok()
        .and_then(|caller| caller.identity.owner);
    set_session(exchange, &stored.name);
    Ok(owner.map(|owner| (subject, owner.name.clone())))
}

fn set_session(exchange: &Exchange<'_>, name: &str) {
    *exchange.session.lock() = Some(name.to_owned());
    exchange.set_cookie(
        SESSION_COOKIE,
        &exchange.server.keys.sign(tokens::SESSION, name, 0),
        COOKIE_LIFETIME,
    );
}

pub(super) fn browser_terms(name: &str) -> Terms {
    Terms {
        client_name: name.to_owned(),
        scope: KeyScopes::ALL.words().join(" "),
        ..Terms::default()
    }
}

/// Makes an approved grant this browser's, for as long as that of an invitation lasts.
pub(super) async fn keep_browser(exchange: &Exchange<'_>, session: &mut Stored<Grant>) -> Result<(), Fault> {
    if session.value.generation < LASTING {
        session.value.generation = LASTING;
        session.expires_at = exchange.now().plus(millis(exchange.server.config.grant_age_max));
        // A conflict means that a second click has done the same, or that the grant was ended, which the cookie cannot undo.
        session.save(exchange.app, None).await?;
    }
    set_session(exchange, &session.name);
    Ok(())
}

/// While a client of an invited person renews its tokens, their browser can go on allowing clients.
pub(super) async fn extend_sessions(exchange: &Exchange<'_>, client: &mut Stored<Grant>) -> Result<(), Fault> {
    let (now, age_max, grant) = (
        exchange.now(),
        millis(exchange.server.config.grant_age_max),
        &client.value,
    );
    let period = (age_max / EXTENSIONS).max(1);
    let is_due = grant.generation == 0 || now.0 / period != grant.renewed_at / period;
    let Some(tenant) = client
        .tenant()
        .filter(|_| is_due && matches!(grant.subject, Subject::Key(_)))
    else {
        return Ok(());
    };
    let all = grants::of(exchange.app, &tenant, std::slice::from_ref(&grant.author)).await?;
    // One that was approved and never taken is left to expire.
    let is_session = |grant: &Stored<Grant>| grant.value.terms.is_browser() && grant.value.generation > 0;
    let sessions = Vec::from_iter(all.into_iter().filter(is_session));
    let cookie_end = |session: &Stored<Grant>| match session.value.generation {
        LASTING.. => i64::MAX,
        _ => session.value.created_at + age_max,
    };
    client.value.sign_in_by = sessions.iter().map(cookie_end).max().filter(|end| *end < i64::MAX);
    for mut session in sessions {
        (session.value.renewed_at, session.expires_at) = (now.0, now.plus(age_max + period));
        // A conflict means that it was extended or ended just now.
        session.save(exchange.app, None).await?;
    }
    Ok(())
}

/// People paste an invitation's whole link.
fn bare(secret: &str) -> &str {
    let secret = secret.trim();
    secret
        .rsplit_once(LINK_PATH)
        .map_or(secret, |(_, invitation)| invitation)
}

/// Whom an API key or an invitation stands for. `None` if it would sign nobody in.
pub(super) async fn person_of(exchange: &Exchange<'_>, secret: &str) -> Result<Option<Person>, Fault> {
    let secret = bare(secret);
    let auth = &exchange.app.auth;
    let caller = if secret.starts_with(PREFIX) {
        let Some(invitation) = Stored::<Invitation>::get(exchange.app, &tokens::digest(secret)).await? else {
            return Ok(None);
        };
        Box::pin(auth.caller_of_key_id(&invitation.value.key_id)).await
    } else {
        Box::pin(auth.caller_of_key(secret)).await
    };
    match caller {
        Err(fault) if matches!(fault.status, 401 | 403) => Ok(None),
        caller => Ok(Some(Person::from(&caller?))),
    }
}

/// `browser` is the digest of the cookie that ties the pages of this sign-in together.
pub(super) async fn identify(exchange: &Exchange<'_>, secret: Option<&str>, browser: &str) -> Result<Subject, Fault> {
    let (app, refused) = (exchange.app, |what| Fault::new("authentication_failed", what));
    let Some(secret) = secret.map(bare) else {
        return Ok(session(exchange)
            .await?
            .ok_or_else(|| refused("enter your invitation or API key"))?
            .0);
    };
    if !secret.starts_with(PREFIX) {
        return Ok(Subject::Key(Box::pin(app.auth.caller_of_key(secret)).await?.key_id));
    }
    let spent = || {
        refused(
            "this invitation is unknown, used or expired; if you used it on another device, get a code here and approve \
             it there, or else ask your administrator for a new one",
        )
    };
    let load = async || {
        Stored::<Invitation>::get(app, &tokens::digest(secret))
            .await?
            .ok_or_else(spent)
    };
    let mut invitation = load().await?;
    if !invitation.value.is_used {
        // A later invitation has revoked its key.
        let key = app.cluster.find_key(&invitation.value.key_id).await?.key;
        key.filter(|key| key.revoked_at.is_none()).ok_or_else(spent)?;
        take(exchange, invitation, browser).await?;
        invitation = load().await?;
    }
    let is_ours = |taken: &Taken| taken.browser == browser && exchange.now().0 - taken.at < SIGN_IN_TIME;
    let taken = invitation.value.taken.filter(is_ours).ok_or_else(spent)?;
    let session = Stored::<Grant>::get(app, &taken.session).await?.ok_or_else(spent)?;
    set_session(exchange, &session.name);
    Ok(session.value.subject)
}

/// The person has no other secret for their next client. As a grant, the browser can be seen and ended like any client.
async fn take(exchange: &Exchange<'_>, mut invitation: Stored<Invitation>, browser: &str) -> Result<(), Fault> {
    let (app, subject) = (exchange.app, Subject::Key(invitation.value.key_id.clone()));
    let terms = browser_terms("The browser that took your invitation");
    let session = grants::create(
        app,
        terms,
        subject,
        LASTING,
        millis(exchange.server.config.grant_age_max),
    )
    .await?;
    let taken = Taken {
        browser: browser.to_owned(),
        session: session.clone(),
        at: exchange.now().0,
    };
    (invitation.value.is_used, invitation.value.taken) = (true, Some(taken));
    invitation.expires_at = exchange.now().plus(SIGN_IN_TIME);
    // Last, so that an outage does not use it up. Without the cookie, nobody can use the grant.
    if !invitation.save(app, None).await?
        && let Some(spare) = Stored::<Grant>::get(app, &session).await?
    {
        spare.end(app, "system", "grant.ended").await?;
    }
    Ok(())
}
