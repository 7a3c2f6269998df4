//! The person's part of a sign-in: the client's request, the consent, and the way back to the client.

use axum::response::Response;
use serde::{Deserialize, Serialize};
use url::Url;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use super::clients::{self, Client};
use super::exchange::{Exchange, REPEATED};
use super::grants::{self, Subject, Terms};
use super::refusal::Refusal;
use super::{DEFAULT_SCOPES, SIGN_IN_TIME, device, invitations, login, page, pairing, scopes_in, tokens};
use crate::ops::ToolSet;

const CODE_LIFETIME: i64 = 120 * Millis::SECOND;
const STATE_BYTES_MAX: usize = 4_096;
/// Ties the pages of a sign-in to one browser.
const BROWSER_COOKIE: &str = "browser";

/// A request that waits for the person.
#[derive(Serialize, Deserialize)]
pub(super) struct Pending {
    pub(super) terms: Terms,
    pub(super) state: Option<String>,
    /// Set in the device flow.
    pub(super) user_code: Option<String>,
    /// Set while this browser waits for its person's approval on another device.
    #[serde(default)]
    pub(super) pairing: Option<device::Ticket>,
    /// The key or invitation of somebody else than the browser's person, while the page asks whether to switch.
    #[serde(default)]
    pub(super) secret: Option<String>,
    /// Somebody has signed out of Studio here, so the provider must not pass its earlier login on.
    #[serde(default)]
    pub(super) asks_who: bool,
    pub(super) until: i64,
}

impl Pending {
    /// The client's address with a response. It names the issuer, so that the client cannot mistake it for another's (RFC 9207).
    fn back(&self, fields: &[(&str, &str)]) -> Option<String> {
        let mut url = Url::parse(&self.terms.redirect_uri).ok()?;
        url.query_pairs_mut()
            .extend_pairs(fields)
            .extend_pairs(self.state.iter().map(|state| ("state", state)))
            .append_pair("iss", &self.terms.issuer);
        Some(url.into())
    }

    /// The error page gets a link. A redirect would let anybody who registers a client send people anywhere.
    pub(super) fn refuse(&self, refusal: Refusal) -> Refusal {
        Refusal {
            back: self.back(&[("error", refusal.error), ("error_description", &refusal.plain())]),
            ..refusal
        }
    }
}

/// The MCP path that the parameters `resource` name (RFC 8707). Only a token for `/mcp` serves several endpoints.
pub(super) fn resource(exchange: &Exchange<'_>, issuer: &str) -> Result<Option<(&'static str, ToolSet)>, Refusal> {
    let Some(given) = exchange.get("resource") else {
        return Ok(None);
    };
    // A connection's URL may have defaults in its query, which do not make it another resource.
    let canonical = |url: &str| {
        let endpoint = url
            .split_once('?')
            .filter(|(_, query)| crate::mcp::defaults::are_all(query));
        Url::parse(endpoint.map_or(url, |(endpoint, _)| endpoint).trim_end_matches('/')).ok()
    };
    let endpoint = |given: &str| {
        let is_named =
            |path: &str| canonical(given).is_some_and(|given| Some(given) == canonical(&format!("{issuer}{path}")));
        crate::mcp::endpoints().find(|(path, set)| is_named(path) || (*set == ToolSet::All && is_named("")))
    };
    let named: Vec<_> = given
        .split(REPEATED)
        .map(endpoint)
        .collect::<Option<_>>()
        .unwrap_or_default();
    let found = named
        .iter()
        .find(|one| one.1 == ToolSet::All || named.iter().all(|other| other.0 == one.0));
    found.copied().map(Some).ok_or_else(|| {
        Refusal::new(
            "invalid_target",
            format!("resource must be {issuer}/mcp or one endpoint below it"),
        )
    })
}

/// Reads what the authorisation request and the device request have in common.
pub(super) fn terms(exchange: &Exchange<'_>, client: Client, redirect_uri: &str) -> Result<Terms, Refusal> {
    let challenge = exchange.get("code_challenge").unwrap_or_default();
    let is_s256 = exchange.get("code_challenge_method") == Some("S256") && challenge.len() == 43;
    if !(is_s256 || (challenge.is_empty() && redirect_uri.is_empty())) {
        return Err(Refusal::request(
            "PKCE is required: send code_challenge with code_challenge_method=S256",
        ));
    }
    let (path, set) = resource(exchange, &exchange.issuer)?.unwrap_or((ToolSet::All.path(), ToolSet::All));
    let scopes = match scopes_in(exchange.get("scope").unwrap_or_default()) {
        _ if set == ToolSet::ReadOnly => KeyScopes::GRAPH_READ,
        asked if asked == KeyScopes::default() => DEFAULT_SCOPES,
        asked => asked,
    };
    Ok(Terms {
        client_id: exchange.need("client_id")?.to_owned(),
        client_name: client.name,
        redirect_uri: redirect_uri.to_owned(),
        challenge: challenge.to_owned(),
        scope: scopes.words().join(" "),
        issuer: exchange.issuer.clone(),
        path: path.to_owned(),
        secret_digest: client.secret_digest,
        browser: None,
    })
}

pub(super) async fn ask(exchange: &Exchange<'_>) -> Result<Response, Refusal> {
    let client = clients::find(exchange).await?;
    let redirect_uri = match (exchange.get("redirect_uri"), &client.redirect_uris[..]) {
        (None, [only]) => only.clone(),
        (given, _) => given.unwrap_or_default().to_owned(),
    };
    if !client.may_redirect_to(&redirect_uri) {
        return Err(Refusal::request(
            "redirect_uri is not one that the client has registered",
        ));
    }
    if exchange.get("state").is_some_and(|state| state.len() > STATE_BYTES_MAX) {
        return Err(Refusal::request(format!("state has more than {STATE_BYTES_MAX} bytes")));
    }
    let read = match exchange.get("response_type") {
        Some("code") => terms(exchange, client, &redirect_uri),
        _ => Err(Refusal::new("unsupported_response_type", "response_type must be code")),
    };
    let mut pending = Pending {
        terms: Terms {
            redirect_uri,
            issuer: exchange.issuer.clone(),
            ..Terms::default()
        },
        state: exchange.get("state").map(str::to_owned),
        user_code: None,
        pairing: None,
        secret: None,
        asks_who: false,
        until: exchange.now().0 + SIGN_IN_TIME,
    };
    pending.terms = read.map_err(|refusal| pending.refuse(refusal))?;
    pending.asks_who = pending.terms.is_studio() && exchange.get("prompt") == Some("consent");
    if pending.terms.is_studio() && !pending.asks_who {
        return Box::pin(open_studio(exchange, pending)).await;
    }
    show(exchange, &pending, None).await
}

/// A code for this server's own Studio goes only to a page that the server serves, so a known person need not consent. The command line
/// has the same client ID, but any local program can use its address.
async fn open_studio(exchange: &Exchange<'_>, pending: Pending) -> Result<Response, Refusal> {
    if exchange.app.auth.oidc().is_some() {
        return login::start(exchange, &keep_browser_cookie(exchange)?, pending, false).await;
    }
    let Some((subject, _)) = invitations::session(exchange).await? else {
        if exchange.get("prompt") == Some("none") {
            let back = pending.back(&[("error", "login_required")]).ok_or_else(expired)?;
            return Ok(page::redirect(&back));
        }
        return show(exchange, &pending, None).await;
    };
    let may_administer =
        |scopes: KeyScopes| scopes.contains(KeyScopes::ADMIN_READ) || scopes.contains(KeyScopes::ADMIN_WRITE);
    match subject.caller(exchange.app, &pending.terms).await {
        Ok(caller) if !may_administer(caller.scopes) => finish(exchange, &pending, subject).await,
        _ => show(exchange, &pending, None).await,
    }
}

/// Returns its value, which is new if the browser had none.
fn keep_browser_cookie(exchange: &Exchange<'_>) -> Result<String, Refusal> {
    let browser = exchange
        .cookie(BROWSER_COOKIE)
        .map_or_else(tokens::random, |known| Ok(known.to_owned()))?;
    exchange.set_cookie(BROWSER_COOKIE, &browser, 2 * SIGN_IN_TIME);
    Ok(browser)
}

/// Only this browser can send the request back.
fn seal(exchange: &Exchange<'_>, pending: &Pending) -> Result<String, Refusal> {
    let browser = keep_browser_cookie(exchange)?;
    Ok(exchange.server.keys.seal(&format!("consent {browser}"), pending)?)
}

/// The consent page. Every other client's request gets it, whatever the person has allowed before.
pub(super) async fn show(
    exchange: &Exchange<'_>,
    pending: &Pending,
    problem: Option<&str>,
) -> Result<Response, Refusal> {
    let sealed = seal(exchange, pending)?;
    let proof = match exchange.app.auth.oidc() {
        Some(_) => page::Proof::Provider,
        None => page::Proof::Secret(invitations::session(exchange).await?.map(|(_, name)| name)),
    };
    Ok(page::consent(
        pending,
        &clients::provenance(exchange, &pending.terms.client_id),
        &sealed,
        &proof,
        problem,
    ))
}

pub(super) fn expired() -> Refusal {
    Refusal::request("this sign-in has expired, or was started in another browser; start it again in the application")
}

pub(super) fn browser<'a>(exchange: &'a Exchange<'_>) -> Result<&'a str, Refusal> {
    exchange.cookie(BROWSER_COOKIE).ok_or_else(expired)
}

pub(super) async fn consent(exchange: &Exchange<'_>) -> Result<Response, Refusal> {
    let pending = exchange
        .server
        .keys
        .open::<Pending>(&format!("consent {}", browser(exchange)?), exchange.need("request")?);
    let pending = pending
        .filter(|pending| pending.until > exchange.now().0)
        .ok_or_else(expired)?;
    let note_refusal = |code| super::routes::audit_refusal(exchange.app, "/oauth/consent", code);
    if exchange.get("deny").is_some() {
        return match &pending.user_code {
            Some(code) => {
                note_refusal("access_denied");
                device::decide(exchange, code, None).await
            }
            None => {
                let back = pending.back(&[("error", "access_denied")]).ok_or_else(expired)?;
                // Anybody can register an address, so a remote one gets a link and no redirect (RFC 9700, 4.11.2).
                let is_local = Url::parse(back.as_str()).is_ok_and(|url| clients::is_loopback(&url));
                if is_local || pending.terms.client_id == super::OWN_CLIENT {
                    note_refusal("access_denied");
                    return Ok(page::redirect(&back));
                }
                Err(pending.refuse(Refusal::new("access_denied", "you have refused access")))
            }
        };
    }
    if exchange.app.auth.oidc().is_some() {
        return login::start(exchange, browser(exchange)?, pending, true).await;
    }
    // A page that approves a code offers no code of its own.
    if exchange.get("pair").is_some() && pending.user_code.is_none() {
        return Box::pin(pairing::start(exchange, pending)).await;
    }
    if let Some(ticket) = pending.pairing.clone() {
        return Box::pin(pairing::redeem(exchange, pending, &ticket)).await;
    }
    Box::pin(identify(exchange, pending)).await
}

/// A browser is one person at a time, so somebody else's secret first asks, and then ends the earlier person's sign-in.
async fn identify(exchange: &Exchange<'_>, mut pending: Pending) -> Result<Response, Refusal> {
    let secret = pending.secret.take().or(exchange.get("secret").map(str::to_owned));
    let earlier = invitations::stored_session(exchange).await?;
    let mut switches = false;
    if let Some(secret) = &secret
        && let Some(occupant) = super::browser::occupant(exchange).await?
        && let Some(next) = invitations::person_of(exchange, secret).await?
        && next.id != occupant.person.id
    {
        if exchange.get("switch").is_none() {
            pending.secret = Some(secret.clone());
            return Ok(page::switch(
                &exchange.issuer,
                &seal(exchange, &pending)?,
                &occupant,
                &next,
            ));
        }
        switches = true;
    }
    let browser = tokens::digest(browser(exchange)?);
    let subject = match invitations::identify(exchange, secret.as_deref(), &browser).await {
        Err(fault) if fault.status == 401 => {
            super::routes::audit_refusal(exchange.app, "/oauth/consent", fault.code);
            return show(exchange, &pending, Some(&fault.what)).await;
        }
        subject => subject?,
    };
    // An invitation replaces the cookie, also that of its own person. A key does not.
    let cookie = exchange.session.lock().clone();
    if let Some(session) = earlier
        && (switches || cookie.as_ref().is_some_and(|name| *name != session.name))
    {
        super::browser::end(exchange, &session).await?;
        if cookie.is_none() {
            invitations::drop_cookie(exchange);
        }
    }
    finish(exchange, &pending, subject).await
}

/// Records the grant of a person who has consented and is identified.
pub(super) async fn finish(exchange: &Exchange<'_>, pending: &Pending, subject: Subject) -> Result<Response, Refusal> {
    // A browser's grant lasts once the browser has taken it, for which it has as long as its code lasts.
    let lifetime = if pending.terms.is_browser() {
        SIGN_IN_TIME
    } else {
        CODE_LIFETIME
    };
    let mut terms = pending.terms.clone();
    if terms.is_studio() {
        terms.browser = exchange.session.lock().take();
    }
    let created = grants::create(exchange.app, terms, subject, 0, lifetime).await;
    let name = created.map_err(|fault| pending.refuse(fault.into()))?;
    clients::note_use(exchange, &pending.terms.client_id).await?;
    match &pending.user_code {
        Some(code) => device::decide(exchange, code, Some(name)).await,
        None => Ok(page::redirect(
            &pending
                .back(&[("code", &exchange.server.keys.sign(tokens::CODE, &name, 0))])
                .ok_or_else(expired)?,
        )),
    }
}
