//! The listener for Prometheus and health probes. It may bind any address, so it serves no tenant data and no cluster
//! details: probes get only a status, and `/metrics` can require a bearer token.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context as _, Result};
use axum::http::{HeaderMap, Request, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;
use waggle_config::checked::MetricsConfig;
use waggle_config::identity;
use waggle_config::runtime::tasks::{Kind, Tasks};

/// Further connections wait in the kernel's backlog.
const CONNECTIONS_MAX: usize = 256;
/// A connection carries one request, and is closed after this time at the latest.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(10);
const HEAD_BYTES_MAX: usize = 16 * 1024;
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Serves the metrics and probes of `routes` until `stop`, if a listener is configured.
pub async fn serve(config: &MetricsConfig, routes: Router, stop: CancellationToken, tasks: &Tasks) -> Result<()> {
    let Some(address) = config.listen() else {
        return Ok(());
    };
    let token = config.token_file().map(identity::read_key).transpose();
    let token = token.context("read metrics.token_file")?;
    // Digests compare in constant time.
    let token = token.map(|token| blake3::hash(token.as_bytes()));
    let listener = TcpListener::bind(address)
        .await
        .with_context(|| format!("listen at {address} (metrics.listen)"))?;
    let address = listener.local_addr().context("get the address of metrics.listen")?;
    tracing::info!(%address, needs_token = token.is_some(), "serving metrics");
    spawn(listener, routes, token, stop, tasks);
    Ok(())
}

// An `async fn` is compiled in the crate that awaits it, and this keeps the server here.
#[inline(never)]
fn spawn(listener: TcpListener, routes: Router, token: Option<blake3::Hash>, stop: CancellationToken, tasks: &Tasks) {
    tasks.spawn(Kind::Listener, "metrics", accept(listener, routes, token, stop));
}

async fn accept(listener: TcpListener, routes: Router, token: Option<blake3::Hash>, stop: CancellationToken) {
    let mut connections: FuturesUnordered<BoxFuture<'static, ()>> = FuturesUnordered::new();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            Some(()) = connections.next(), if !connections.is_empty() => {}
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => connections.push(Box::pin(connection(stream, routes.clone(), token))),
                Err(error) => {
                    tracing::debug!(%error, "the metrics listener could not accept a connection");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            },
        }
    }
}

async fn connection(stream: TcpStream, routes: Router, token: Option<blake3::Hash>) {
    let service = hyper::service::service_fn(move |request: Request<Incoming>| respond(routes.clone(), token, request));
    let served = http1::Builder::new()
        .keep_alive(false)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service);
    if let Ok(Err(error)) = tokio::time::timeout(CONNECTION_TIME_MAX, served).await {
        tracing::debug!(%error, "a metrics connection failed");
    }
}

async fn respond(
    routes: Router,
    token: Option<blake3::Hash>,
    request: Request<Incoming>,
) -> Result<Response, Infallible> {
    let path = request.uri().path().to_owned();
    match path.as_str() {
        "/metrics" if is_authorized(request.headers(), token) => routes.oneshot(request).await,
        "/metrics" => {
            let challenge = [(header::WWW_AUTHENTICATE, "Bearer")];
            let message = "send the content of metrics.token_file as a bearer token\n";
            Ok((StatusCode::UNAUTHORIZED, challenge, message).into_response())
        }
        "/livez" | "/startupz" | "/readyz" => {
            let status = routes.oneshot(request).await?.status();
            Ok((status, Json(json!({"ok": status.is_success()}))).into_response())
        }
        _ => {
            let message = "this listener serves /metrics, /livez, /startupz and /readyz\n";
            Ok((StatusCode::NOT_FOUND, message).into_response())
        }
    }
}

fn is_authorized(headers: &HeaderMap, token: Option<blake3::Hash>) -> bool {
    let Some(token) = token else {
        return true;
    };
    let credential = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    credential
        .and_then(|value| value.split_once(' '))
        .is_some_and(|(scheme, given)| {
            scheme.eq_ignore_ascii_case("bearer") && blake3::hash(given.trim().as_bytes()) == token
        })
}
