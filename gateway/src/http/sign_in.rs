//! Tells clients where to sign in: protected-resource metadata (RFC 9728), `WWW-Authenticate` challenges (RFC 6750), and the
//! settings of the browser app.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::routing::{MethodRouter, any};
use http::header::{ALLOW, AUTHORIZATION, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderValue, Method, Response, StatusCode, Uri};
use serde_json::{Value, json};
use uuid::Uuid;

use super::answer::{json_response, rest_fault};
use crate::fault::Fault;
use crate::mcp::{defaults, endpoints};
use crate::oauth;
use crate::state::App;

const METADATA_PATH: &str = "/.well-known/oauth-protected-resource";

/// Where this request's client signs in.
struct Authority {
    base_url: String,
    issuer: String,
    client_id: Option<String>,
    scopes: Vec<String>,
}

fn authority(app: &App, parts: &Parts) -> Option<Authority> {
    if let Some(issuer) = oauth::issuer(app, parts) {
        let scopes = oauth::DEFAULT_SCOPES.words().into_iter().map(str::to_owned).collect();
        return Some(Authority {
            base_url: issuer.clone(),
            issuer,
            client_id: Some(oauth::OWN_CLIENT.to_owned()),
            scopes,
        });
    }
    let config = app.auth.oidc()?.config.clone();
    Some(Authority {
        base_url: config.public_url,
        issuer: config.issuer,
        client_id: config.client_id,
        scopes: config.scopes,
    })
}

/// Adds sign-in to the public router. Where nobody can sign in there is no metadata, because some clients then ignore their
/// static key.
pub(crate) fn extend(router: Router, app: &Arc<App>) -> Router {
    let settings = |authority: Option<Authority>, _: &Uri| {
        let oidc = authority.map(|at| json!({"issuer": at.issuer, "client_id": at.client_id, "scopes": at.scopes, "resource": format!("{}/mcp", at.base_url)}));
        Some(json!({"oidc": oidc}))
    };
    let mut router = router.route("/api/auth/config", document(app, settings));
    if app.auth.oidc().is_none() && app.oauth.get().is_none() {
        return router;
    }
    for (suffix, path) in endpoints().map(|(path, _)| (path, path)).chain([("", "/mcp")]) {
        router = router.route(
            &format!("{METADATA_PATH}{suffix}"),
            document(app, move |at, uri| Some(metadata(&at?, path, uri))),
        );
    }
    // With a path in the public URL, RFC 9728 puts it after the well-known name.
    let start = format!("{METADATA_PATH}{}", oauth::path_prefix(app));
    let prefixed = document(app, move |at, uri| {
        let asked = Some(uri.path().strip_prefix(&start)?)
            .filter(|rest| !rest.is_empty())
            .unwrap_or("/mcp");
        Some(metadata(&at?, endpoints().find(|(path, _)| *path == asked)?.0, uri))
    });
    router = router.route(&format!("{METADATA_PATH}/{{*resource}}"), prefixed);
    router.layer(from_fn_with_state(Arc::clone(app), add_challenge))
}

impl Authority {
    /// The query of a connection's URL, which clients compare with the resource. A provider would take it for another audience.
    fn defaults_in(&self, uri: &Uri) -> String {
        let is_carried = |query: &&str| {
            self.issuer == self.base_url
                && !query.is_empty()
                && !query.contains(['"', '\\'])
                && defaults::are_all(query)
        };
        uri.query()
            .filter(is_carried)
            .map(|query| format!("?{query}"))
            .unwrap_or_default()
    }
}

fn metadata(authority: &Authority, path: &str, uri: &Uri) -> Value {
    json!({
        "resource": format!("{}{path}{}", authority.base_url, authority.defaults_in(uri)),
        "resource_name": "Waggle",
        "authorization_servers": [authority.issuer],
        "scopes_supported": authority.scopes,
        "bearer_methods_supported": ["header"],
    })
}

/// A JSON document that needs no credential. `body` also gets the address of the request.
fn document(
    app: &Arc<App>,
    body: impl Fn(Option<Authority>, &Uri) -> Option<Value> + Clone + Send + Sync + 'static,
) -> MethodRouter {
    let app = Arc::clone(app);
    any(move |request: Request| {
        let (parts, rest) = request.into_parts();
        let (body, request) = (
            body(authority(&app, &parts), &parts.uri),
            Request::from_parts(parts, rest),
        );
        std::future::ready(body.map_or_else(
            || super::gate::no_such_path(&app, &request),
            |body| serve_document(&app, &request, &body),
        ))
    })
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

/// Completes the bare challenge of a refusal. The paths under `/k` are for static keys and keep it bare, and those under
/// `/oauth` challenge a client.
async fn add_challenge(State(app): State<Arc<App>>, request: Request, next: Next) -> Response<Body> {
    if ["/k/", "/oauth/"]
        .iter()
        .any(|start| request.uri().path().starts_with(start))
    {
        return next.run(request).await;
    }
    let (mut parts, ()) = http::Request::new(()).into_parts();
    (parts.uri, parts.headers) = (request.uri().clone(), request.headers().clone());
    let mut response = next.run(request).await;
    let Some(authority) = response
        .headers()
        .get(WWW_AUTHENTICATE)
        .and_then(|_| authority(&app, &parts))
    else {
        return response;
    };
    let path = endpoints()
        .map(|(path, _)| path)
        .find(|path| *path == parts.uri.path().trim_end_matches('/'));
    let has_credential = parts.headers.contains_key(AUTHORIZATION);
    let error = if response.status() == StatusCode::FORBIDDEN {
        "error=\"insufficient_scope\", "
    } else if has_credential {
        "error=\"invalid_token\", "
    } else {
        ""
    };
    let challenge = format!(
        "Bearer {error}resource_metadata=\"{}{METADATA_PATH}{}{}\", scope=\"{}\"",
        authority.base_url,
        path.unwrap_or("/mcp"),
        path.map(|_| authority.defaults_in(&parts.uri)).unwrap_or_default(),
        authority.scopes.join(" ")
    );
    if let Ok(value) = HeaderValue::from_str(&challenge) {
        response.headers_mut().insert(WWW_AUTHENTICATE, value);
    }
    response
}
