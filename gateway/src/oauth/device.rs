//! The device flow (RFC 8628), for a machine without a browser.

use std::time::Duration;

use axum::response::Response;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use waggle_domain::base::time::Millis;

use super::authorize::{self, Pending};
use super::exchange::Exchange;
use super::grants::Terms;
use super::refusal::Refusal;
use super::store::{Kind, Stored};
use super::{SIGN_IN_TIME, clients, page, tokens};
use crate::fault::Fault;

/// Consonants only, so that a code spells nothing. Ten of them have 40 bits.
const LETTERS: &[u8; 16] = b"BCDFGHJKLMNPRSTX";
const POLL_SECONDS: u32 = 2;

/// Stored under its user code.
#[derive(Serialize, Deserialize)]
struct Device {
    terms: Terms,
    /// Also in the device code, because user codes come round again.
    nonce: String,
    decision: Decision,
    /// The digest of the browser that decided, which may send its form again.
    #[serde(default)]
    decided_by: String,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub(super) enum Decision {
    Open,
    Denied,
    Granted(String),
}

/// What the device that asked for a code knows of it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Ticket {
    pub(super) code: String,
    nonce: String,
    /// Who has approved it, once the device has been told.
    #[serde(default)]
    pub(super) approver: Option<String>,
}

impl Kind for Device {
    const NAME: &str = "device";
    const KEPT_MAX: u64 = 10_000;
}

/// As it is shown, whatever case and punctuation it was typed with.
fn user_code(typed: &str) -> String {
    let mut code: String = typed.chars().filter(char::is_ascii_alphabetic).collect();
    code.insert(code.len() / 2, '-');
    code.to_ascii_uppercase()
}

pub(super) async fn create(exchange: &Exchange<'_>, terms: Terms) -> Result<Ticket, Refusal> {
    let code = user_code(&String::from_iter(
        tokens::random_bytes::<10>()?.map(|byte| char::from(LETTERS[usize::from(byte % 16)])),
    ));
    let device = Stored::new(
        code,
        Device {
            terms,
            nonce: tokens::random()?,
            decision: Decision::Open,
            decided_by: String::new(),
        },
        exchange.now().plus(SIGN_IN_TIME),
    );
    if !device.save(exchange.app, None).await? {
        return Err(Fault::unavailable("the code was taken; try again", Duration::ZERO).into());
    }
    Ok(Ticket {
        code: device.name,
        nonce: device.value.nonce,
        approver: None,
    })
}

pub(super) async fn start(exchange: &Exchange<'_>) -> Result<Value, Refusal> {
    let terms = authorize::terms(exchange, clients::find(exchange).await?, "")?;
    let Ticket { code, nonce, .. } = create(exchange, terms).await?;
    Ok(json!({
        "device_code": exchange.server.keys.sign(tokens::DEVICE, &code, &nonce),
        "user_code": code,
        "verification_uri": format!("{}/oauth/activate", exchange.issuer),
        "expires_in": SIGN_IN_TIME / Millis::SECOND,
        "interval": POLL_SECONDS,
    }))
}

async fn undecided(exchange: &Exchange<'_>, code: &str) -> Result<Option<Stored<Device>>, Fault> {
    Ok(Stored::<Device>::get(exchange.app, code)
        .await?
        .filter(|device| device.value.decision == Decision::Open))
}

pub(super) async fn activate(exchange: &Exchange<'_>) -> Result<Response, Refusal> {
    let Some(typed) = exchange.get("user_code") else {
        return Ok(page::activation(&exchange.issuer, None));
    };
    let Some(device) = undecided(exchange, &user_code(typed)).await? else {
        super::routes::audit_refusal(exchange.app, "/oauth/activate", "invalid_request");
        return Ok(page::activation(
            &exchange.issuer,
            Some("this code is unknown, used or expired"),
        ));
    };
    authorize::show(
        exchange,
        &Pending {
            terms: device.value.terms,
            state: None,
            user_code: Some(device.name),
            pairing: None,
            secret: None,
            asks_who: false,
            until: device.expires_at.0,
        },
        None,
    )
    .await
}

pub(super) async fn decide(exchange: &Exchange<'_>, code: &str, grant: Option<String>) -> Result<Response, Refusal> {
    let browser = tokens::digest(authorize::browser(exchange)?);
    if let Some(mut device) = undecided(exchange, code).await? {
        device.value.decision = grant.map_or(Decision::Denied, Decision::Granted);
        device.value.decided_by.clone_from(&browser);
        device.save(exchange.app, None).await?;
    }
    let decided = Stored::<Device>::get(exchange.app, code)
        .await?
        .filter(|device| device.value.decided_by == browser);
    let Device { decision, terms, .. } = decided.ok_or_else(authorize::expired)?.value;
    let title = match decision {
        Decision::Granted(_) if terms.is_browser() => "Now choose Allow on the other device",
        Decision::Granted(_) => "The device is signed in",
        Decision::Denied | Decision::Open => "The device was refused",
    };
    Ok(page::done(&exchange.issuer, title))
}

/// `None` once the code has expired.
pub(super) async fn decision(exchange: &Exchange<'_>, ticket: &Ticket) -> Result<Option<Decision>, Fault> {
    let device = Stored::<Device>::get(exchange.app, &ticket.code).await?;
    let own = device.filter(|device| device.value.nonce == ticket.nonce);
    Ok(own.map(|device| device.value.decision))
}

/// The name of the grant, once the person has made it.
pub(super) async fn poll(exchange: &Exchange<'_>) -> Result<String, Refusal> {
    let verified = exchange
        .server
        .keys
        .verify(tokens::DEVICE, exchange.need("device_code")?);
    let (code, nonce) = verified.ok_or_else(|| Refusal::grant("the device code is not valid"))?;
    exchange
        .limit(format!("poll {code}"), 60 / POLL_SECONDS)
        .map_err(|_| Refusal::new("slow_down", "poll less often"))?;
    let ticket = Ticket {
        code: code.to_owned(),
        nonce: nonce.to_owned(),
        approver: None,
    };
    match decision(exchange, &ticket).await? {
        None => Err(Refusal::new("expired_token", "the device code has expired")),
        Some(Decision::Open) => Err(Refusal::new("authorization_pending", "the person has not decided yet")),
        Some(Decision::Denied) => Err(Refusal::new("access_denied", "the person has refused")),
        Some(Decision::Granted(name)) => Ok(name),
    }
}
