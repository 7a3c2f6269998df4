//! REST for federation, for operators. Bodies and responses are the messages of `wire/site.proto` as JSON.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::routing::{get, post};
use http::{Method, Response, StatusCode};
use serde_json::{Value, json};
use waggle_memory::format::{FormatVersion, upgrade_required};
use waggle_memory::meta::KeyScopes;
use waggle_proto::wire::site;

use super::admin::{newest_placement, respond};
use super::body;
use super::cluster::operator;
use crate::app::App;
use crate::fault::Fault;
use crate::route::timed;

const BODY_BYTES_MAX: usize = 64 * 1024;
/// Some commands wait for the peer.
const TIMEOUT: Duration = Duration::from_secs(45);

pub(super) fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/api/admin/sites", get(route).post(route))
        .route("/api/admin/sites/{peer}", get(route).delete(route))
        .route("/api/admin/sites/{peer}/{action}", post(route))
}

async fn route(State(app): State<Arc<App>>, Path(path): Path<Vec<String>>, request: Request) -> Response<Body> {
    let action = match (request.method(), path.get(1)) {
        (_, Some(action)) => action.as_str(),
        (&Method::POST, _) => "accept",
        (&Method::DELETE, _) => "remove",
        _ => "list",
    };
    let peer = path.first().cloned().unwrap_or_default();
    respond(StatusCode::OK, administer(&app, peer, action, request).await)
}

async fn administer(app: &App, peer: String, action: &str, request: Request) -> Result<Value, Fault> {
    let (parts, content) = request.into_parts();
    let scope = if matches!(action, "list" | "quarantine") {
        KeyScopes::ADMIN_READ
    } else {
        KeyScopes::ADMIN_WRITE
    };
    let call = operator(app, &parts.uri, &parts.headers, scope).await?;
    let bytes = body::read(&parts.headers, content, BODY_BYTES_MAX).await?;
    let text = if bytes.is_empty() { "{}" } else { body::text(&bytes)? };
    let Ok(Value::Object(fields)) = serde_json::from_str(text) else {
        return Err(Fault::new("malformed_request", "the body is not a JSON object"));
    };
    let action =
        serde_json::from_value(json!({ action: fields })).map_err(|error| Fault::validation("", error.to_string()))?;
    // Checked here too, because a node of the previous release does not know the call.
    if newest_placement(app).await?.format < FormatVersion::SECOND.0 {
        return Err(Fault::validation(
            "format_version",
            upgrade_required(FormatVersion::SECOND, FormatVersion::FIRST).to_string(),
        ));
    }
    let request = site::Request {
        peer,
        principal: call.caller.principal.clone(),
        action: Some(action),
    };
    let response = app.cluster.meta_within(TIMEOUT, |mut client, left| {
        let request = timed(request.clone(), left);
        async move { client.administer_sites(request).await }
    });
    Ok(json!(response.await?.result))
}
