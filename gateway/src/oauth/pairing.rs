//! Adds a browser to a person who has no provider. It shows a device code, which they approve where they are signed in.

use axum::response::Response;

use super::authorize::{self, Pending};
use super::device::{self, Decision, Ticket};
use super::exchange::Exchange;
use super::grants::{Grant, Terms};
use super::invitations;
use super::refusal::Refusal;
use super::store::Stored;

/// As many codes as the device flow gives one address in a minute.
const PER_MINUTE: u32 = 60;

/// Shows the consent page again, with a code. Only this browser can open the sealed request, and so redeem the code.
pub(super) async fn start(exchange: &Exchange<'_>, mut pending: Pending) -> Result<Response, Refusal> {
    exchange.limit_address("/oauth/device", PER_MINUTE)?;
    let terms = Terms {
        issuer: exchange.issuer.clone(),
        ..invitations::browser_terms("A browser that you added")
    };
    pending.pairing = Some(device::create(exchange, terms).await?);
    authorize::show(exchange, &pending, None).await
}

/// Whether a second click finds the browser with this very grant.
async fn is_taken(exchange: &Exchange<'_>, session: &Stored<Grant>) -> Result<bool, Refusal> {
    Ok(invitations::stored_session(exchange)
        .await?
        .is_some_and(|own| own.name == session.name))
}

/// Completes the sign-in for which the code was asked, once that is approved.
pub(super) async fn redeem(
    exchange: &Exchange<'_>,
    mut pending: Pending,
    ticket: &Ticket,
) -> Result<Response, Refusal> {
    let problem = match device::decision(exchange, ticket).await? {
        Some(Decision::Open) => return authorize::show(exchange, &pending, Some("the code is not approved yet")).await,
        Some(Decision::Granted(name)) => match Stored::<Grant>::get(exchange.app, &name).await? {
            // Anybody who saw the code may have approved it, and would get this person's notes.
            Some(session) if ticket.approver.is_none() => {
                let caller = session.value.subject.caller(exchange.app, &session.value.terms).await?;
                let name = caller
                    .identity
                    .owner
                    .map_or(caller.principal, |owner| owner.name.clone());
                pending.pairing.insert(ticket.clone()).approver = Some(name);
                return authorize::show(exchange, &pending, None).await;
            }
            Some(session)
                if super::browser::occupant(exchange).await?.is_some() && !is_taken(exchange, &session).await? =>
            {
                "somebody has signed in to this browser meanwhile"
            }
            Some(mut session) => {
                invitations::keep_browser(exchange, &mut session).await?;
                return authorize::finish(exchange, &pending, session.value.subject).await;
            }
            None => "the approval has ended",
        },
        Some(Decision::Denied) => "the code was refused",
        None => "the code has expired",
    };
    pending.pairing = None;
    authorize::show(exchange, &pending, Some(problem)).await
}
