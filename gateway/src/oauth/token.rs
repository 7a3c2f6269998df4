//! The token and revocation endpoints. A code works once. A refresh token returns the same successor until that is used. Any
//! other second use ends the grant.

use std::time::Duration;

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::audit::Chain;

use super::exchange::Exchange;
use super::grants::{Grant, Subject};
use super::refusal::Refusal;
use super::store::Stored;
use super::{
    ACCESS_PREFIX, Server, access, authorize, common, device, invitations, millis, provider, recheck, scopes_in, tokens,
};
use crate::audit::recorder::Group;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

pub(super) const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
pub(super) const GRANT_TYPES: [&str; 3] = ["authorization_code", "refresh_token", DEVICE_GRANT];
/// The age of a grant that cannot be checked again, because the provider issued no refresh token.
const UNCHECKED_AGE_MAX: i64 = Millis::DAY;
/// The parameter by which `waggle login --admin` asks for a second grant, and the field that has its tokens.
const ORDINARY: &str = "ordinary_grant";
const PER_GRANT_AND_MINUTE: u32 = 60;
/// Of saving a grant that other renewals and the provider's check change too.
const ATTEMPTS_MAX: usize = 5;

/// The grant of this name, if it is the calling client's. Each use has its own rate limit, so that a thief's renewals cannot
/// keep the owner from ending the grant.
async fn load(exchange: &Exchange<'_>, name: &str, usage: &str) -> Result<Option<Stored<Grant>>, Refusal> {
    let client_id = exchange.need("client_id")?;
    exchange.limit(format!("{usage} {name}"), PER_GRANT_AND_MINUTE)?;
    match Stored::<Grant>::get(exchange.app, name).await? {
        Some(grant) if grant.value.terms.client_id != client_id => {
            Err(Refusal::grant("it was issued to another client"))
        }
        Some(grant) => super::client_secrets::check(exchange, &grant.value.terms).map(|()| Some(grant)),
        None => Ok(None),
    }
}

/// The name of the grant, and the generation of the code or refresh token.
async fn presented(exchange: &Exchange<'_>) -> Result<(String, u64), Refusal> {
    let (prefix, parameter) = match exchange.need("grant_type")? {
        "authorization_code" => (tokens::CODE, "code"),
        "refresh_token" => (tokens::REFRESH, "refresh_token"),
        DEVICE_GRANT => return Ok((device::poll(exchange).await?, 0)),
        _ => {
            let what = format!("the grant types are {}", GRANT_TYPES.join(", "));
            return Err(Refusal::new("unsupported_grant_type", what));
        }
    };
    let read = exchange.server.keys.verify(prefix, exchange.need(parameter)?);
    read.and_then(|(name, number)| Some((name.to_owned(), number.parse().ok()?)))
        .ok_or_else(|| Refusal::grant(format!("the {parameter} is not valid")))
}

pub(super) async fn issue(exchange: &Exchange<'_>) -> Result<Value, Refusal> {
    let (app, (name, generation)) = (exchange.app, presented(exchange).await?);
    let mut grant = load(exchange, &name, &generation.to_string())
        .await?
        .ok_or_else(Refusal::ended)?;
    if generation == 0 {
        check_proof(exchange, &grant.value)?;
    }
    is_repeat(app, &grant, generation).await?;
    check_origin(app, &grant.value)?;
    exchange.limit(format!("grant {name}"), PER_GRANT_AND_MINUTE)?;
    let wanted = wanted_scopes(exchange, &grant.value)?;
    grant = Box::pin(recheck::confirm(exchange, grant)).await?;
    for _ in 0..ATTEMPTS_MAX {
        let is_repeat = is_repeat(app, &grant, generation).await?;
        let scopes = common(person(exchange, &grant).await?.scopes, wanted);
        if is_repeat {
            audit_repeat(app, &grant);
        }
        if is_repeat || rotate(exchange, &mut grant).await? {
            let mut tokens = response(exchange, &grant, scopes);
            // Only with the code, so that a stolen refresh token cannot start a sign-in that outlives its own.
            if generation == 0
                && scopes.contains(KeyScopes::ADMIN_WRITE)
                && exchange.get(ORDINARY).is_some()
                && let Some(ordinary) = Box::pin(ordinary_grant(exchange, &grant.value)).await
            {
                tokens[ORDINARY] = ordinary;
            }
            return Ok(tokens);
        }
        grant = Stored::get(app, &name).await?.ok_or_else(Refusal::ended)?;
    }
    Err(Fault::unavailable("this sign-in keeps changing; try again", Duration::from_secs(1)).into())
}

/// A company can adopt a provider after people have signed in with invitations or keys. The provider cannot be asked about such a
/// grant, so somebody whom it has disabled would keep reading. The grant is not ended, in case the operator takes the provider back.
fn check_origin(app: &App, grant: &Grant) -> Result<(), Refusal> {
    if app.auth.oidc().is_some() && matches!(grant.subject, Subject::Key(_)) {
        return Err(Refusal::grant(
            "this server now uses an identity provider; sign in again with your work account",
        ));
    }
    Ok(())
}

/// The tokens of a second grant, for an administrator's agents. After a failure the client can still ask the person for one.
async fn ordinary_grant(exchange: &Exchange<'_>, first: &Grant) -> Option<Value> {
    // Two grants cannot share a provider's refresh token, which each use may replace.
    if first.terms.client_id != super::OWN_CLIENT || matches!(first.subject, Subject::Provider(_)) {
        return None;
    }
    let scopes = common(scopes_in(&first.terms.scope), super::DEFAULT_SCOPES);
    let mut terms = first.terms.clone();
    terms.scope = scopes.words().join(" ");
    let lifetime = age_max(exchange.server, first);
    let name = super::grants::create(exchange.app, terms, first.subject.clone(), 1, lifetime)
        .await
        .ok()?;
    let grant = Stored::<Grant>::get(exchange.app, &name).await.ok()??;
    Some(response(exchange, &grant, scopes))
}

/// Whether this refresh token was used before, and its successor not yet. Any other old token ends the grant: two parties hold
/// it, and nobody can tell which is the thief.
async fn is_repeat(app: &App, grant: &Stored<Grant>, generation: u64) -> Result<bool, Refusal> {
    match grant.value.generation.checked_sub(generation) {
        Some(0) => Ok(false),
        Some(1) if generation > 0 => Ok(true),
        _ => {
            grant.end(app, &grant.value.author, "grant.reused").await?;
            Err(Refusal::grant(
                "it was used before, so the sign-in has ended; sign in again",
            ))
        }
    }
}

fn audit_repeat(app: &App, grant: &Stored<Grant>) {
    if let Some(tenant) = grant.tenant() {
        let group = Group {
            actor: grant.value.author.clone(),
            operation: "/oauth/token",
            event_type: "grant.repeated",
            resource_type: "grant",
            status: "ok",
            error_code: "",
        };
        app.audit.note(&tenant, Chain::Control, group, app.clock.wall(), []);
    }
}

fn age_max(server: &Server, grant: &Grant) -> i64 {
    let config = &server.config;
    millis(config.grant_age_max).min(match &grant.subject {
        Subject::Provider(account) if account.renewal.is_none() => {
            // Studio asks for no refresh token, and must not outlast a check because of that.
            if grant.terms.is_studio() {
                millis(config.recheck_interval + config.token_lifetime)
            } else {
                UNCHECKED_AGE_MAX
            }
        }
        Subject::Provider(_) | Subject::Key(_) => i64::MAX,
    })
}

/// Returns false if somebody else has changed the grant.
async fn rotate(exchange: &Exchange<'_>, grant: &mut Stored<Grant>) -> Result<bool, Refusal> {
    let now = exchange.now();
    grant.expires_at = Millis(grant.value.created_at).plus(age_max(exchange.server, &grant.value));
    if grant.expires_at <= now {
        return Err(Refusal::grant(
            "this sign-in has reached its maximum age; sign in again",
        ));
    }
    Box::pin(invitations::extend_sessions(exchange, grant)).await?;
    (grant.value.generation, grant.value.renewed_at) = (grant.value.generation + 1, now.0);
    let is_saved = grant.save(exchange.app, None).await?;
    exchange.server.callers.invalidate(&grant.name);
    Ok(is_saved)
}

fn response(exchange: &Exchange<'_>, grant: &Stored<Grant>, scopes: KeyScopes) -> Value {
    let (server, now) = (exchange.server, exchange.now());
    let until = now.plus(millis(server.config.token_lifetime)).min(grant.expires_at);
    json!({
        "access_token": access::issue(server, &grant.name, scopes, until),
        "token_type": "Bearer",
        "expires_in": (until.0 - now.0).max(0) / Millis::SECOND,
        "refresh_token": server.keys.sign(tokens::REFRESH, &grant.name, grant.value.generation),
        // Other servers end the grant at a repeat, so a client must not assume this.
        "refresh_token_repeatable": true,
        "scope": scopes.words().join(" "),
    })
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

/// Ends the grant of a person who is no longer admitted.
async fn person(exchange: &Exchange<'_>, grant: &Stored<Grant>) -> Result<Caller, Refusal> {
    let (
        app,
        Grant {
            subject, terms, author, ..
        },
    ) = (exchange.app, &grant.value);
    let admitted = async {
        if let Subject::Provider(account) = subject {
            provider::check_domain(&exchange.server.config.allowed_domains, &account.claims)?;
        }
        Ok::<_, Refusal>(subject.caller(app, terms).await?)
    };
    match admitted.await {
        Err(refusal) if !refusal.is_temporary() => {
            grant.end(app, author, "grant.refused").await?;
            Err(Refusal::grant(refusal.description))
        }
        outcome => outcome,
    }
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
