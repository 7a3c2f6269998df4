//! A browser is one person at a time: whom it stands for, and the end of that.

use serde::Serialize;
use serde_json::{Value, json};
use waggle_domain::base::time::Millis;

use super::exchange::Exchange;
use super::grants::{self, Grant};
use super::invitations;
use super::refusal::Refusal;
use super::store::Stored;
use crate::auth::Caller;
use crate::fault::Fault;

/// Set from a sign-out until the next login at the provider, whose own session would otherwise sign the next person in as the last.
pub(super) const SIGNED_OUT_COOKIE: &str = "signed-out";
const SIGNED_OUT_TIME: i64 = 400 * Millis::DAY;

#[derive(Serialize)]
pub(super) struct Person {
    /// The tenant and the person, or the credential if nobody has claimed that.
    pub(super) id: String,
    pub(super) name: String,
}

impl From<&Caller> for Person {
    fn from(caller: &Caller) -> Self {
        let owner = caller.identity.owner.as_ref();
        let id = owner.map_or(caller.principal.as_str(), |owner| owner.id.as_str());
        Self {
            id: format!("{}/{id}", caller.tenant),
            name: owner.map_or(&caller.principal, |owner| &owner.name).clone(),
        }
    }
}

/// The person whom this browser's cookie stands for.
#[derive(Serialize)]
pub(super) struct Occupant {
    #[serde(flatten)]
    pub(super) person: Person,
    /// No other browser of theirs could approve a new one.
    pub(super) is_only_browser: bool,
}

pub(super) async fn occupant(exchange: &Exchange<'_>) -> Result<Option<Occupant>, Fault> {
    let Some(session) = invitations::stored_session(exchange).await? else {
        return Ok(None);
    };
    let caller = match session.value.subject.caller(exchange.app, &session.value.terms).await {
        // Its key was revoked, or its person removed.
        Err(fault) if matches!(fault.status, 401 | 403) => return Ok(None),
        caller => caller?,
    };
    let all = grants::of(exchange.app, &caller.tenant, &Vec::from_iter(caller.authors().cloned())).await?;
    let mut is_only_browser = true;
    for other in &all {
        let Grant {
            terms,
            subject,
            generation,
            ..
        } = &other.value;
        // The grant of a revoked key is still stored.
        if terms.is_browser() && *generation > 0 && other.name != session.name {
            is_only_browser &= subject.caller(exchange.app, terms).await.is_err();
        }
    }
    Ok(Some(Occupant {
        person: Person::from(&caller),
        is_only_browser,
    }))
}

/// Ends a person's sign-in in this browser, with its tabs. The apps that it has allowed go on. The request names the person, because it may
/// arrive after somebody else has signed in.
pub(super) async fn sign_out(exchange: &Exchange<'_>) -> Result<(), Refusal> {
    let person = exchange.need("person")?;
    if exchange.app.auth.oidc().is_some() {
        exchange.set_cookie(SIGNED_OUT_COOKIE, "true", SIGNED_OUT_TIME);
    }
    if occupant(exchange)
        .await?
        .is_some_and(|occupant| occupant.person.id == person)
        && let Some(session) = invitations::stored_session(exchange).await?
    {
        end(exchange, &session).await?;
        invitations::drop_cookie(exchange);
    }
    Ok(())
}

pub(super) async fn end(exchange: &Exchange<'_>, session: &Stored<Grant>) -> Result<(), Fault> {
    let author = &session.value.author;
    let tenant = session.tenant().ok_or_else(Fault::internal)?;
    let all = grants::of(exchange.app, &tenant, std::slice::from_ref(author)).await?;
    for grant in grants::of_device(&all, session) {
        grant.end(exchange.app, author, "grant.ended").await?;
    }
    Ok(())
}

/// For Studio, which names both people before it accepts an invitation. It uses no invitation up.
pub(super) async fn describe(exchange: &Exchange<'_>) -> Result<Value, Refusal> {
    let mut invited = None;
    if let Some(secret) = exchange.get("secret") {
        invited = invitations::person_of(exchange, secret).await?;
    }
    Ok(json!({"occupant": occupant(exchange).await?, "invited": invited}))
}
