//! A person's way to the provider and back.

use axum::response::Response;
use serde::{Deserialize, Serialize};
use waggle_config::checked::sign_in::GOOGLE;

use super::authorize::{self, Pending};
use super::browser::SIGNED_OUT_COOKIE;
use super::exchange::Exchange;
use super::grants::{Account, Subject};
use super::provider::{Provider, check_domain, denied, unavailable};
use super::refusal::Refusal;
use super::store::{Kind, Stored};
use super::{SIGN_IN_TIME, page, tokens};

/// A person who has consented and is now at the provider. It is stored under the `state`, sealed to their browser, and emptied
/// by its one use.
#[derive(Serialize, Deserialize)]
struct Login(String);

impl Kind for Login {
    const NAME: &str = "login";
    const KEPT_MAX: u64 = 10_000;
}

#[derive(Serialize, Deserialize)]
struct Secrets {
    pending: Pending,
    nonce: String,
    verifier: String,
    #[serde(default)]
    asked_for_offline_access: bool,
}

fn redirect_uri(exchange: &Exchange<'_>) -> String {
    format!("{}/oauth/callback", exchange.issuer)
}

/// `is_offline` asks for a refresh token.
pub(super) async fn start(
    exchange: &Exchange<'_>,
    browser: &str,
    pending: Pending,
    is_offline: bool,
) -> Result<Response, Refusal> {
    // A provider keeps few refresh tokens for a person, so those of Studio's tabs would displace those of their agents. It would also
    // show its consent page at each visit.
    let is_offline = is_offline && !pending.terms.is_studio();
    // Studio comes here without a click. While the provider is down, a person with an API key needs the link back to Studio's form.
    let provider = Provider::of(exchange.app)
        .await
        .map_err(|refusal| pending.refuse(refusal))?;
    let (mut url, scope) = (provider.endpoint("authorization_endpoint")?, provider.scope(is_offline));
    let is_offline_at_google = provider.oidc.config.issuer == GOOGLE && is_offline;
    let (state, secrets) = (
        tokens::random()?,
        Secrets {
            pending,
            nonce: tokens::random()?,
            verifier: tokens::random()?,
            asked_for_offline_access: scope.split(' ').any(|scope| scope == "offline_access"),
        },
    );
    // A refresh token takes a consent prompt, except at Entra ID, where that locks out everybody who may not consent.
    let is_entra = provider.discovery.get("cloud_instance_name").is_some();
    let prompts = is_offline_at_google || (secrets.asked_for_offline_access && !is_entra);
    let mut prompt = Vec::from_iter(prompts.then_some("consent"));
    if secrets.pending.asks_who || exchange.cookie(SIGNED_OUT_COOKIE).is_some() {
        // Google lacks the standard's value.
        prompt.push(if provider.oidc.config.issuer == GOOGLE {
            "select_account"
        } else {
            "login"
        });
    }
    url.query_pairs_mut()
        .extend_pairs([("response_type", "code"), ("code_challenge_method", "S256")])
        .extend_pairs([
            ("client_id", &exchange.server.config.provider_client_id),
            ("redirect_uri", &redirect_uri(exchange)),
            ("scope", &scope),
            ("state", &state),
            ("nonce", &secrets.nonce),
            ("code_challenge", &tokens::digest(&secrets.verifier)),
        ])
        .extend_pairs((!prompt.is_empty()).then(|| ("prompt", prompt.join(" "))))
        .extend_pairs(is_offline_at_google.then_some(("access_type", "offline")));
    let context = format!("login {browser}");
    let login = Login(exchange.server.keys.seal(&context, &secrets)?);
    Stored::new(state, login, exchange.now().plus(SIGN_IN_TIME))
        .save(exchange.app, None)
        .await?;
    Ok(page::redirect(url.as_str()))
}

pub(super) async fn callback(exchange: &Exchange<'_>) -> Result<Response, Refusal> {
    let context = format!("login {}", authorize::browser(exchange)?);
    let mut login = Stored::<Login>::get(exchange.app, exchange.need("state")?)
        .await?
        .ok_or_else(authorize::expired)?;
    let secrets: Secrets = exchange
        .server
        .keys
        .open(&context, &std::mem::take(&mut login.value.0))
        .ok_or_else(authorize::expired)?;
    if !login.save(exchange.app, None).await? {
        return Err(authorize::expired());
    }
    match identify(exchange, &secrets).await {
        Ok(subject) => {
            if exchange.cookie(SIGNED_OUT_COOKIE).is_some() {
                exchange.set_cookie(SIGNED_OUT_COOKIE, "", 0);
            }
            authorize::finish(exchange, &secrets.pending, subject).await
        }
        // A provider may list the scope, and refuse it to this client or this person.
        Err(refusal) if refusal.error == "invalid_scope" && secrets.asked_for_offline_access => {
            start(exchange, authorize::browser(exchange)?, secrets.pending, false).await
        }
        Err(refusal) if refusal.error == "invalid_scope" => Err(secrets.pending.refuse(denied(refusal.description))),
        Err(refusal) => Err(secrets.pending.refuse(refusal)),
    }
}

async fn identify(exchange: &Exchange<'_>, secrets: &Secrets) -> Result<Subject, Refusal> {
    let provider = Provider::of(exchange.app).await?;
    let promises_issuer = provider.discovery["authorization_response_iss_parameter_supported"] == true;
    if exchange
        .get("iss")
        .map_or(promises_issuer, |issuer| issuer != provider.oidc.config.issuer)
    {
        return Err(denied("the response is not from the configured identity provider"));
    }
    if let Some(error) = exchange.get("error") {
        let description = exchange.get("error_description").unwrap_or_default();
        let refusal = denied(format!("the identity provider refused: {error} {description}"));
        let is_about_scope = error == "invalid_scope" || description.contains("offline_access");
        return Err(if is_about_scope {
            Refusal {
                error: "invalid_scope",
                ..refusal
            }
        } else {
            refusal
        });
    }
    let redirect_uri = redirect_uri(exchange);
    let fields = [
        ("grant_type", "authorization_code"),
        ("code", exchange.need("code")?),
        ("code_verifier", &secrets.verifier),
        ("redirect_uri", &redirect_uri),
    ];
    let response = provider.tokens(&fields).await?;
    let claims = provider
        .id_claims(&response)
        .await?
        .filter(|claims| claims["nonce"] == secrets.nonce.as_str());
    let mut claims = claims.ok_or_else(|| denied("the identity provider sent no ID token for this sign-in"))?;
    let completed = provider.complete(&mut claims, &response).await;
    let allowed = check_domain(&exchange.server.config.allowed_domains, &claims);
    let mut account = Account {
        claims,
        from_user_info: completed.as_ref().ok().cloned().unwrap_or_default(),
        renewal: provider.renewal(&response)?,
        checked_at: exchange.now().0,
        ..Account::default()
    };
    if account.renewal.is_some() && completed.is_ok() {
        // Later, an absent claim would not show whether the person has left their last group. A recheck asks again after a failure.
        let _ = Box::pin(provider.follow_groups(&mut account, &response)).await;
    }
    let subject = Subject::Provider(account);
    // Where UserInfo never works, the ID token decides.
    if let Err(failure) = completed
        && (failure.is_worth_waiting
            || allowed.is_err()
            || subject.caller(exchange.app, &secrets.pending.terms).await.is_err())
    {
        return Err(unavailable(exchange.server, &failure.why));
    }
    provider.note("ok");
    allowed.map(|()| subject)
}
