//! The token and revocation endpoints. A code and each refresh token work once; a second use ends the grant.

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use super::exchange::Exchange;
use super::grants::{Grant, Subject};
use super::refusal::Refusal;
use super::store::Stored;
use super::{ACCESS_PREFIX, access, authorize, common, device, millis, provider, scopes_in, tokens};
use crate::auth::Caller;
use crate::state::App;

pub(super) const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
pub(super) const GRANT_TYPES: [&str; 3] = ["authorization_code", "refresh_token", DEVICE_GRANT];
/// The age of a grant that cannot be checked again, because the provider issued no refresh token.
const UNCHECKED_AGE_MAX: i64 = Millis::DAY;
const PER_GRANT_AND_MINUTE: u32 = 60;

/// The grant of this name, if it is the calling client's. Each use has its own rate limit, so that a thief's renewals cannot
/// keep the owner from ending the grant.
async fn load(exchange: &Exchange<'_>, name: &str, usage: &str) -> Result<Option<Stored<Grant>>, Refusal> {
    let client_id = exchange.need("client_id")?;
    exchange.limit(format!("{usage} {name}"), PER_GRANT_AND_MINUTE)?;
    match Stored::<Grant>::get(exchange.app, name).await? {
        Some(grant) if grant.value.terms.client_id != client_id => {
            Err(Refusal::grant("it was issued to another client"))
        }
        found => Ok(found),
    }
}

pub(super) async fn issue(exchange: &Exchange<'_>) -> Result<Value, Refusal> {
    let (app, server, now) = (exchange.app, exchange.server, exchange.now());
    let presented = |prefix, parameter| {
        let read = server
            .keys
            .verify(prefix, exchange.need(parameter)?)
            .and_then(|(name, number)| Some((name.to_owned(), number.parse::<u64>().ok()?)));
        read.ok_or_else(|| Refusal::grant(format!("the {parameter} is not valid")))
    };
    let (name, generation) = match exchange.need("grant_type")? {
        "authorization_code" => presented(tokens::CODE, "code")?,
        "refresh_token" => presented(tokens::REFRESH, "refresh_token")?,
        DEVICE_GRANT => (device::poll(exchange).await?, 0),
        _ => {
            return Err(Refusal::new(
                "unsupported_grant_type",
                format!("the grant types are {}", GRANT_TYPES.join(", ")),
            ));
        }
    };
    let mut grant = load(exchange, &name, &generation.to_string())
        .await?
        .ok_or_else(|| Refusal::grant("this sign-in has ended; sign in again"))?;
    if generation == 0 {
        check_proof(exchange, &grant.value)?;
    }
    if generation != grant.value.generation {
        return Err(reused(app, &grant).await);
    }
    exchange.limit(format!("grant {name}"), PER_GRANT_AND_MINUTE)?;
    let wanted = wanted_scopes(exchange, &grant.value)?;
    let scopes = match person(exchange, &mut grant.value).await {
        Ok(caller) => common(caller.scopes, wanted),
        Err(refusal) if refusal.is_temporary() => {
            // The provider may have rotated its refresh token before the failure.
            if matches!(grant.value.subject, Subject::Provider { .. }) {
                grant.save(app, None).await?;
            }
            return Err(refusal);
        }
        Err(refusal) => {
            grant.end(app, &grant.value.author, "grant.refused").await?;
            return Err(Refusal::grant(refusal.description));
        }
    };
    let is_unchecked = matches!(grant.value.subject, Subject::Provider { renewal: None, .. });
    let age_max = millis(server.config.grant_age_max).min(if is_unchecked { UNCHECKED_AGE_MAX } else { i64::MAX });
    (grant.value.generation, grant.value.renewed_at, grant.expires_at) =
        (generation + 1, now.0, Millis(grant.value.created_at).plus(age_max));
    if grant.expires_at <= now {
        return Err(Refusal::grant(
            "this sign-in has reached its maximum age; sign in again",
        ));
    }
    if !grant.save(app, None).await? {
        return Err(reused(app, &grant).await);
    }
    server.callers.invalidate(&name);
    let until = now.plus(millis(server.config.token_lifetime)).min(grant.expires_at);
    Ok(json!({
        "access_token": access::issue(server, &name, scopes, until),
        "token_type": "Bearer",
        "expires_in": (until.0 - now.0) / Millis::SECOND,
        "refresh_token": server.keys.sign(tokens::REFRESH, &name, grant.value.generation),
        "scope": scopes.words().join(" "),
    }))
}

/// That the code is redeemed by whoever asked for it. A verifier without a challenge would be a downgrade (RFC 9700, 4.8).
fn check_proof(exchange: &Exchange<'_>, grant: &Grant) -> Result<(), Refusal> {
    let verifier = exchange.get("code_verifier");
    if verifier.map(tokens::digest).unwrap_or_default() != grant.terms.challenge
        || verifier.is_some_and(|text| !(43..=128).contains(&text.len()))
    {
        return Err(Refusal::grant(
            "code_verifier must have 43 to 128 characters, and match code_challenge",
        ));
    }
    if exchange
        .get("redirect_uri")
        .is_some_and(|uri| uri != grant.terms.redirect_uri)
    {
        return Err(Refusal::grant("redirect_uri is not that of the authorisation request"));
    }
    Ok(())
}

/// A request can narrow the grant, and never widen or move it.
fn wanted_scopes(exchange: &Exchange<'_>, grant: &Grant) -> Result<KeyScopes, Refusal> {
    if authorize::resource(exchange, &grant.terms.issuer)?.is_some_and(|(path, _)| path != grant.terms.path) {
        return Err(Refusal::new(
            "invalid_target",
            "resource is not that of the authorisation request",
        ));
    }
    let (granted, asked) = (
        scopes_in(&grant.terms.scope),
        scopes_in(exchange.get("scope").unwrap_or_default()),
    );
    let wanted = if asked == KeyScopes::default() {
        granted
    } else {
        common(granted, asked)
    };
    (wanted != KeyScopes::default())
        .then_some(wanted)
        .ok_or_else(|| Refusal::new("invalid_scope", format!("the grant has only {}", grant.terms.scope)))
}

async fn person(exchange: &Exchange<'_>, grant: &mut Grant) -> Result<Caller, Refusal> {
    Box::pin(provider::check_again(exchange, &mut grant.subject)).await?;
    Ok(grant.subject.caller(exchange.app, &grant.terms.scope).await?)
}

/// Two parties hold it, and nobody can tell which is the thief.
async fn reused(app: &App, grant: &Stored<Grant>) -> Refusal {
    let ended = grant.end(app, &grant.value.author, "grant.reused").await;
    ended.map_or_else(Refusal::from, |()| {
        Refusal::grant("it was used before, so the sign-in has ended; sign in again")
    })
}

/// RFC 7009. Either kind of token ends the whole grant, and an unknown one is no error.
pub(super) async fn revoke(exchange: &Exchange<'_>) -> Result<Value, Refusal> {
    let token = exchange.need("token")?;
    if let Some((name, _)) = [tokens::REFRESH, ACCESS_PREFIX]
        .into_iter()
        .find_map(|prefix| exchange.server.keys.verify(prefix, token))
        && let Some(grant) = load(exchange, name, "revoke").await?
    {
        grant.end(exchange.app, &grant.value.author, "grant.ended").await?;
    }
    Ok(json!({}))
}
