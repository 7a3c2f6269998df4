//! The HTTP side of the authorisation server: routes, metadata (RFC 8414), and how a refusal is shown and audited.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::header::{ALLOW, ORIGIN, RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderValue, Method, StatusCode};
use serde_json::{Value, json};
use waggle_domain::cluster::meta::KeyScopes;

use super::exchange::{Exchange, parameters};
use super::refusal::Refusal;
use super::{authorize, browser, client_secrets, clients, device, login, page, token};
use crate::audit::recorder::Group;
use crate::http::answer::{json_response, not_found, rest_fault};
use crate::state::App;

/// The largest query string or body.
const REQUEST_BYTES_MAX: usize = 16 * 1024;

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Metadata,
    Keys,
    Register,
    Token,
    Revoke,
    Device,
    Authorize,
    Activate,
    Consent,
    Callback,
    Browser,
    SignOut,
}

/// With the requests that one address may send in a minute. Where there is no number, the grant has a limit.
const ROUTES: [(&str, &str, Step, Option<u32>); 15] = [
    ("GET", "/.well-known/oauth-authorization-server", Step::Metadata, None),
    // `waggle login` and some clients look only here.
    ("GET", "/.well-known/openid-configuration", Step::Metadata, None),
    // With a path in the public URL, RFC 8414 puts it after the well-known name.
    (
        "GET",
        "/.well-known/oauth-authorization-server/{*prefix}",
        Step::Metadata,
        None,
    ),
    (
        "GET",
        "/.well-known/openid-configuration/{*prefix}",
        Step::Metadata,
        None,
    ),
    ("GET", "/oauth/keys", Step::Keys, None),
    ("POST", "/oauth/register", Step::Register, Some(120)),
    ("POST", "/oauth/token", Step::Token, None),
    ("POST", "/oauth/revoke", Step::Revoke, None),
    ("POST", "/oauth/device", Step::Device, Some(60)),
    ("GET", "/oauth/authorize", Step::Authorize, Some(300)),
    ("GET", "/oauth/activate", Step::Activate, Some(60)),
    ("POST", "/oauth/consent", Step::Consent, Some(300)),
    ("GET", "/oauth/callback", Step::Callback, Some(300)),
    ("POST", "/oauth/browser", Step::Browser, Some(300)),
    ("POST", "/oauth/sign-out", Step::SignOut, Some(300)),
];

pub(crate) fn routes() -> Router<Arc<App>> {
    ROUTES.into_iter().fold(Router::new(), |router, route| {
        router.route(
            route.1,
            axum::routing::any(move |State(app): State<Arc<App>>, request| async move {
                Box::pin(serve(&app, route, request)).await
            }),
        )
    })
}

async fn serve(
    app: &Arc<App>,
    (method, path, step, rate): (&'static str, &'static str, Step, Option<u32>),
    request: Request,
) -> Response {
    let (mut parts, body) = request.into_parts();
    // A proxy's referrer policy can make a browser hide the origin. The form is bound to a cookie that no other site can send.
    let header = |name| parts.headers.get(name).map(HeaderValue::as_bytes);
    let is_foreign = header("sec-fetch-site").is_some_and(|site| site != b"same-origin");
    if step == Step::Consent && header("origin") == Some(b"null") && !is_foreign {
        parts.headers.remove(ORIGIN);
    }
    if let Some(name) = path.strip_suffix("/{*prefix}")
        && parts.uri.path().strip_prefix(name) != Some(super::path_prefix(app))
    {
        return not_found("");
    }
    let origin = match app.public_guard.check(&parts.uri, &parts.headers) {
        Ok(origin) => origin,
        Err(fault) => return rest_fault(&fault, ""),
    };
    let Some((server, issuer)) = app.oauth.get().zip(super::issuer(app, &parts)) else {
        return not_found("");
    };
    // No other site may read a page.
    let is_page = matches!(step, Step::Authorize | Step::Activate | Step::Consent | Step::Callback);
    // These act on the cookie alone, which a neighbouring host's page would also send.
    let is_of_studio = matches!(step, Step::Browser | Step::SignOut);
    if is_of_studio && is_foreign {
        return StatusCode::FORBIDDEN.into_response();
    }
    let is_open_to_sites = !is_page && !is_of_studio;
    if parts.method == Method::OPTIONS && is_open_to_sites {
        let mut response = StatusCode::NO_CONTENT.into_response();
        origin.mark_preflight(response.headers_mut(), method);
        return response;
    }
    if parts.method != method {
        return (StatusCode::METHOD_NOT_ALLOWED, [(ALLOW, method)]).into_response();
    }
    let mut exchange = Exchange {
        app,
        server,
        issuer,
        parts,
        parameters: BTreeMap::new(),
        session: parking_lot::Mutex::default(),
        cookies: parking_lot::Mutex::default(),
    };
    let outcome = match rate.map_or(Ok(()), |rate| exchange.limit_address(path, rate)) {
        Ok(()) => run(&mut exchange, step, body).await,
        Err(fault) => Err(fault.into()),
    };
    let mut response = outcome.unwrap_or_else(|refusal| {
        audit_refusal(app, path, refusal.error);
        let mut response = if is_page {
            page::refusal(&exchange.issuer, &refusal)
        } else {
            json_response(
                refusal.status,
                &json!({"error": refusal.error, "error_description": refusal.plain()}),
            )
        };
        if refusal.status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static("Basic realm=\"Waggle\"");
            response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
        }
        response.headers_mut().extend(
            refusal
                .retry_after
                .map(|seconds| (RETRY_AFTER, HeaderValue::from(seconds))),
        );
        response
    });
    exchange.write_cookies(response.headers_mut());
    if is_open_to_sites {
        origin.mark(response.headers_mut());
    }
    response
}

async fn run(exchange: &mut Exchange<'_>, step: Step, body: Body) -> Result<Response, Refusal> {
    let input = match exchange.parts.uri.query().unwrap_or_default() {
        _ if exchange.parts.method == Method::POST => {
            crate::body::read(&exchange.parts.headers, body, REQUEST_BYTES_MAX)
                .await?
                .to_vec()
        }
        query if query.len() > REQUEST_BYTES_MAX => {
            return Err(Refusal::request(format!(
                "the query has more than {REQUEST_BYTES_MAX} bytes"
            )));
        }
        query => query.into(),
    };
    if step != Step::Register {
        exchange.parameters = parameters(&input)?;
    }
    if matches!(step, Step::Token | Step::Revoke | Step::Device) {
        client_secrets::read_header(exchange);
    }
    let ok = |value: Value| json_response(StatusCode::OK, &value);
    match step {
        Step::Metadata => Ok(ok(metadata(exchange))),
        Step::Keys => Ok(ok(json!({"keys": []}))),
        Step::Register => Ok(json_response(
            StatusCode::CREATED,
            &clients::register(exchange, &input).await?,
        )),
        Step::Token => Box::pin(token::issue(exchange)).await.map(ok),
        Step::Revoke => token::revoke(exchange).await.map(ok),
        Step::Device => device::start(exchange).await.map(ok),
        Step::Authorize => authorize::ask(exchange).await,
        Step::Activate => device::activate(exchange).await,
        Step::Consent => Box::pin(authorize::consent(exchange)).await,
        Step::Callback => Box::pin(login::callback(exchange)).await,
        Step::Browser => Box::pin(browser::describe(exchange)).await.map(ok),
        Step::SignOut => {
            Box::pin(browser::sign_out(exchange)).await?;
            Ok(ok(json!({})))
        }
    }
}

/// Who was refused is unknown, so it goes to the cluster's log. Equal refusals of five seconds make one event.
pub(super) fn audit_refusal(app: &App, operation: &'static str, error_code: &'static str) {
    if let Ok(tenant) = crate::auth::OPERATOR_TENANT.parse()
        && error_code != "authorization_pending"
    {
        let group = Group {
            actor: "anonymous".to_owned(),
            operation,
            event_type: "sign_in.refused",
            resource_type: "grant",
            status: "denied",
            error_code,
        };
        app.audit.note(
            &tenant,
            waggle_domain::governance::audit::Chain::Control,
            group,
            app.clock.wall(),
            [],
        );
    }
}

fn metadata(exchange: &Exchange<'_>) -> Value {
    let issuer = &exchange.issuer;
    let at = |name| format!("{issuer}/oauth/{name}");
    json!({
        "issuer": issuer,
        "authorization_endpoint": at("authorize"),
        "token_endpoint": at("token"),
        "registration_endpoint": at("register"),
        "revocation_endpoint": at("revoke"),
        "device_authorization_endpoint": at("device"),
        "scopes_supported": KeyScopes::ALL.words(),
        "response_types_supported": ["code"],
        "response_modes_supported": ["query"],
        "grant_types_supported": token::GRANT_TYPES,
        "code_challenge_methods_supported": ["S256"],
        "token_endpoint_auth_methods_supported": client_secrets::METHODS,
        "revocation_endpoint_auth_methods_supported": client_secrets::METHODS,
        "client_id_metadata_document_supported": exchange.server.config.fetches_client_documents,
        "authorization_response_iss_parameter_supported": true,
        // The gateway signs no ID token, but clients require these three of a document that has OpenID Connect's name.
        "jwks_uri": at("keys"),
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": [],
    })
}
