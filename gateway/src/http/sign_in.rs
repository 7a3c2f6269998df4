//! Tells clients where to sign in: protected-resource metadata (RFC 9728), `WWW-Authenticate` challenges (RFC 6750), and the
//! settings of the browser app.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::routing::{MethodRouter, any};
use http::header::{ALLOW, AUTHORIZATION, WWW_AUTHENTICATE};
use http::{HeaderValue, Method, Response, StatusCode};
use serde_json::{Value, json};
use uuid::Uuid;
use waggle_config::checked::access::OidcConfig;

use super::answer::{json_response, rest_fault};
use crate::ToolSet;
use crate::auth::oidc::resource;
use crate::fault::Fault;
use crate::state::App;

const METADATA_PATH: &str = "/.well-known/oauth-protected-resource";

/// Adds sign-in to the public router. Without a provider there is no metadata, because some clients then ignore their static key.
pub(crate) fn extend(router: Router, app: &Arc<App>) -> Router {
    let Some(oidc) = app.auth.oidc() else {
        return router.route("/api/auth/config", document(app, json!({"oidc": null})));
    };
    let config = &oidc.config;
    let settings = json!({"oidc": {
        "issuer": config.issuer,
        "client_id": config.client_id,
        "scopes": config.scopes,
        "resource": resource(config, ToolSet::All),
    }});
    let mut router = router
        .route("/api/auth/config", document(app, settings))
        .route(METADATA_PATH, document(app, metadata(config, ToolSet::All)));
    for set in ToolSet::SERVED {
        let path = format!("{METADATA_PATH}{}", set.path());
        router = router.route(&path, document(app, metadata(config, set)));
    }
    router.layer(from_fn_with_state(Arc::new(config.clone()), add_challenge))
}

fn metadata(config: &OidcConfig, set: ToolSet) -> Value {
    json!({
        "resource": resource(config, set),
        "resource_name": "Waggle",
        "authorization_servers": [config.issuer],
        "scopes_supported": config.scopes,
        "bearer_methods_supported": ["header"],
    })
}

/// A fixed JSON document that needs no credential.
fn document(app: &Arc<App>, body: Value) -> MethodRouter {
    let (app, body) = (Arc::clone(app), Arc::new(body));
    any(move |request: Request| std::future::ready(serve_document(&app, &request, &body)))
}

fn serve_document(app: &App, request: &Request, body: &Value) -> Response<Body> {
    let refuse = |fault: Fault| rest_fault(&fault, &Uuid::now_v7().to_string());
    let origin = match app.public_guard.check(request.uri(), request.headers()) {
        Ok(origin) => origin,
        Err(fault) => return refuse(fault),
    };
    if request.method() == Method::OPTIONS {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        origin.mark_preflight(response.headers_mut(), "GET");
        return response;
    }
    let mut response = if request.method() == Method::GET || request.method() == Method::HEAD {
        json_response(StatusCode::OK, body)
    } else {
        let mut response = refuse(Fault::new("method_not_allowed", "this path is read with GET"));
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET"));
        response
    };
    origin.mark(response.headers_mut());
    response
}

/// Completes the bare challenge of a refusal. The paths under `/k` are for static keys and keep it bare.
async fn add_challenge(State(config): State<Arc<OidcConfig>>, request: Request, next: Next) -> Response<Body> {
    let path = request.uri().path();
    if path.starts_with("/k/") {
        return next.run(request).await;
    }
    let set = ToolSet::SERVED
        .into_iter()
        .find(|set| set.path() == path.trim_end_matches('/'));
    let has_credential = request.headers().contains_key(AUTHORIZATION);
    let mut response = next.run(request).await;
    if !response.headers().contains_key(WWW_AUTHENTICATE) {
        return response;
    }
    let error = if response.status() == StatusCode::FORBIDDEN {
        "error=\"insufficient_scope\", "
    } else if has_credential {
        "error=\"invalid_token\", "
    } else {
        ""
    };
    let challenge = format!(
        "Bearer {error}resource_metadata=\"{}{METADATA_PATH}{}\", scope=\"{}\"",
        config.public_url,
        set.unwrap_or(ToolSet::All).path(),
        config.scopes.join(" ")
    );
    if let Ok(value) = HeaderValue::from_str(&challenge) {
        response.headers_mut().insert(WWW_AUTHENTICATE, value);
    }
    response
}
