//! Identifies a person without a provider: by an API key, or by an invitation and then by their browser.

use serde::{Deserialize, Serialize};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use super::exchange::Exchange;
use super::grants::{self, Grant, Subject, Terms};
use super::store::{Kind, Stored};
use super::tokens;
use crate::fault::Fault;
use crate::state::App;

const PREFIX: &str = "wgi_";
const LIFETIME: i64 = 7 * Millis::DAY;
const SESSION_COOKIE: &str = "session";

/// It stands for a key whose secret nobody has. It is stored under its hash.
#[derive(Serialize, Deserialize)]
struct Invitation {
    key_id: String,
    is_used: bool,
}

impl Kind for Invitation {
    const NAME: &str = "invitation";
    const KEPT_MAX: u64 = 100_000;
}

/// Returns the invitation and when it expires.
pub(crate) async fn create(app: &App, key_id: String) -> Result<(String, Millis), Fault> {
    let (text, until) = (PREFIX.to_owned() + &tokens::random()?, app.clock.wall().plus(LIFETIME));
    Stored::new(tokens::digest(&text), Invitation { key_id, is_used: false }, until)
        .save(app, None)
        .await?;
    Ok((text, until))
}

/// The person who has used an invitation in this browser, and their name.
pub(super) async fn session(exchange: &Exchange<'_>) -> Result<Option<(Subject, String)>, Fault> {
    let Some((name, _)) = exchange
        .cookie(SESSION_COOKIE)
        .and_then(|cookie| exchange.server.keys.verify(tokens::SESSION, cookie))
    else {
        return Ok(None);
    };
    let Some(Grant { subject, terms, .. }) = Stored::get(exchange.app, name).await?.map(|stored| stored.value) else {
        return Ok(None);
    };
    let owner = subject
        .caller(exchange.app, &terms.scope)
        .await
        .ok()
        .and_then(|caller| caller.identity.owner);
    Ok(owner.map(|owner| (subject, owner.name.clone())))
}

pub(super) async fn identify(exchange: &Exchange<'_>) -> Result<Subject, Fault> {
    let (app, refused) = (exchange.app, |what| Fault::new("authentication_failed", what));
    let Some(secret) = exchange.get("secret").map(str::trim) else {
        return Ok(session(exchange)
            .await?
            .ok_or_else(|| refused("enter your invitation or API key"))?
            .0);
    };
    if !secret.starts_with(PREFIX) {
        return Ok(Subject::Key(Box::pin(app.auth.caller_of_key(secret)).await?.key_id));
    }
    let spent = || refused("this invitation is unknown, used or expired; ask your administrator for a new one");
    let mut invitation = Stored::<Invitation>::get(app, &tokens::digest(secret))
        .await?
        .ok_or_else(spent)?;
    if std::mem::replace(&mut invitation.value.is_used, true) {
        return Err(spent());
    }
    // The person has no other secret for their next client. As a grant, the browser can be seen and ended like any client.
    let (subject, lifetime) = (
        Subject::Key(invitation.value.key_id.clone()),
        super::millis(exchange.server.config.grant_age_max),
    );
    let terms = Terms {
        client_name: "The browser that took your invitation".to_owned(),
        scope: KeyScopes::ALL.words().join(" "),
        ..Terms::default()
    };
    let name = grants::create(app, terms, subject.clone(), 1, lifetime).await?;
    // Last, so that an outage does not use it up. Without the cookie, nobody can use the grant.
    if !invitation.save(app, None).await? {
        return Err(spent());
    }
    exchange.set_cookie(
        SESSION_COOKIE,
        &exchange.server.keys.sign(tokens::SESSION, &name, 0),
        lifetime,
    );
    Ok(subject)
}
