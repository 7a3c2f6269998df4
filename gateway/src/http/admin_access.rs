//! An admin listener with TLS can be reached from other machines, so its status, health and metrics need a credential too.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use http::Response;
use http::request::Parts;
use uuid::Uuid;
use waggle_domain::cluster::meta::KeyScopes;

use super::answer::rest_fault;
use crate::fault::Fault;
use crate::state::App;

/// These reveal nothing about the cluster.
const OPEN_PATHS: [&str; 4] = ["/studio", "/livez", "/health/live", "/startupz"];

pub(crate) fn protect(router: Router, app: &Arc<App>, has_tls: bool) -> Router {
    if has_tls {
        router.layer(from_fn_with_state(Arc::clone(app), require_operator))
    } else {
        router
    }
}

async fn require_operator(State(app): State<Arc<App>>, request: Request, next: Next) -> Response<Body> {
    let (parts, body) = request.into_parts();
    let path = parts.uri.path();
    // The routes of the admin API check their own credential, and admit tenant administrators.
    let is_exempt = path.starts_with("/api/admin/") || path.starts_with("/studio/") || OPEN_PATHS.contains(&path);
    if !is_exempt && let Err(fault) = check_operator(&app, &parts).await {
        return rest_fault(&fault, &Uuid::now_v7().to_string());
    }
    next.run(Request::from_parts(parts, body)).await
}

async fn check_operator(app: &Arc<App>, parts: &Parts) -> Result<(), Fault> {
    let caller = super::gate::authenticate(app, &parts.headers, &parts.extensions, "").await?;
    let caller = caller.for_scopes(KeyScopes::ADMIN_READ);
    if !caller.is_operator() {
        return Err(Fault::new(
            "authorization_failed",
            "status, health and metrics need an operator's key (tenant 'system')",
        ));
    }
    caller.require(KeyScopes::ADMIN_READ)
}
