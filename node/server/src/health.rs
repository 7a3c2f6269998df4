//! The admin listener of a node: health, status, metrics. Loopback only, because it asks for no credential, and for
//! loopback names only, because a web page in a browser of this machine must not read it.

use std::sync::{Arc, OnceLock};

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use metrics_exporter_prometheus::PrometheusHandle;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use waggle_config::runtime::tasks::{Kind, Tasks};

use crate::status::NodeStatus;

/// Looks at the node; blocks for a moment.
type Probe = Arc<dyn Fn() -> NodeStatus + Send + Sync>;

/// A node's health endpoints. They exist before the node does, because replaying its log may take minutes.
#[derive(Clone)]
pub struct Health {
    /// Set when the node has started.
    probe: Arc<OnceLock<Probe>>,
    metrics: PrometheusHandle,
    draining: CancellationToken,
}

impl Health {
    /// Reports a starting node until [`Self::started`].
    pub fn new(metrics: PrometheusHandle, tasks: &Tasks) -> Self {
        Self {
            probe: Arc::default(),
            metrics,
            draining: tasks.stopping(),
        }
    }

    /// All endpoints, without access control. The router must be dropped before the node can stop.
    pub fn routes(&self) -> Router {
        Router::new()
            .route("/livez", get(|| async { Json(json!({"ok": true})) }))
            .route("/startupz", get(startupz))
            .route("/readyz", get(readyz))
            .route("/healthz", get(healthz))
            .route("/status", get(status))
            .route("/metrics", get(metrics_page))
            .with_state(self.clone())
    }

    /// Serves the admin listener until `stop`.
    pub fn serve_admin(&self, listener: TcpListener, stop: CancellationToken, tasks: &Tasks) {
        let router = self.routes().layer(middleware::from_fn(loopback_names_only));
        tasks.spawn(Kind::Listener, "node admin", async move {
            if let Err(error) = axum::serve(listener, router)
                .with_graceful_shutdown(stop.cancelled_owned())
                .await
            {
                tracing::error!(%error, "the admin listener ended");
            }
        });
    }

    /// From now on there is a node to ask. Only the listener holds it then, and lets go of it when it ends.
    pub fn started(self, probe: impl Fn() -> NodeStatus + Send + Sync + 'static) {
        // It starts once.
        let _ = self.probe.set(Arc::new(probe));
    }

    /// None while it starts.
    async fn look(&self) -> Option<NodeStatus> {
        let probe = Arc::clone(self.probe.get()?);
        tokio::task::spawn_blocking(move || probe()).await.ok()
    }
}

async fn metrics_page(State(health): State<Health>) -> Response {
    let content_type = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    (content_type, health.metrics.render()).into_response()
}

async fn startupz(State(health): State<Health>) -> Response {
    let started = health.probe.get().is_some();
    answer(started, json!({"ok": started}))
}

async fn readyz(State(health): State<Health>) -> Response {
    let draining = health.draining.is_cancelled();
    let status = health.look().await;
    let ready = !draining && status.as_ref().is_some_and(NodeStatus::is_ready);
    let body = json!({
        "ok": ready,
        "draining": draining,
        "starting": status.is_none(),
        "degraded": status.map(|status| status.degraded()).unwrap_or_default(),
    });
    answer(ready, body)
}

async fn healthz(State(health): State<Health>) -> Response {
    match health.look().await {
        None => answer(false, json!({"ok": false})),
        Some(status) => {
            let checks = status.checks();
            let ok = checks.iter().all(|check| check.ok);
            answer(ok, json!({"ok": ok, "checks": checks}))
        }
    }
}

async fn status(State(health): State<Health>) -> Response {
    let Some(status) = health.look().await else {
        let body = json!({"role": "node", "version": env!("CARGO_PKG_VERSION"), "starting": true});
        return answer(false, body);
    };
    let shards: Vec<Value> = status
        .shards
        .iter()
        .map(|shard| {
            json!({
                "shard": shard.shard.to_string(),
                "is_leader": shard.is_leader,
                "has_leader": shard.has_leader,
                "term": shard.term,
                "last_log_index": shard.last_log_index,
                "committed_index": shard.committed_index,
                "applied_index": shard.applied_index,
                "halted": shard.halted,
            })
        })
        .collect();
    let body = json!({
        "role": "node",
        "version": env!("CARGO_PKG_VERSION"),
        "commit": waggle_config::release::commit(),
        "node": status.node.to_string(),
        "format_version": {
            "active": status.format.0,
            "lowest": status.formats.lowest.0,
            "highest": status.formats.highest.0,
        },
        "draining": health.draining.is_cancelled(),
        "read_only": status.read_only,
        "degraded": status.degraded(),
        "disk_free_bytes": status.disk_free_bytes,
        "disk_total_bytes": status.disk_total_bytes,
        "index_bytes": status.index_bytes,
        "index_tenants": status.index_tenants,
        "encoder": {"queue": status.encoder_queue, "kernel": status.encoder_kernel, "model": status.encoder_model},
        "shards": shards,
        "jobs": status.jobs,
    });
    answer(true, body)
}

fn answer(ok: bool, body: Value) -> Response {
    let status = if ok {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    (status, Json(body)).into_response()
}

async fn loopback_names_only(request: Request, next: Next) -> Response {
    let host = request
        .headers()
        .get(header::HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    if is_loopback_name(host) && !request.headers().contains_key(header::ORIGIN) {
        return next.run(request).await;
    }
    (StatusCode::FORBIDDEN, Json(json!({"code": "host_not_allowed"}))).into_response()
}

fn is_loopback_name(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if !port.contains(']') => name,
        _ => host,
    };
    name.eq_ignore_ascii_case("localhost")
        || name == "[::1]"
        || name.parse::<std::net::Ipv4Addr>().is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_this_machine_are_answered() {
        for (host, fine) in [
            ("127.0.0.1:7711", true),
            ("localhost", true),
            ("[::1]:7711", true),
            ("[::1]", true),
            ("127.evil.example:7711", false),
            ("example.org", false),
            ("", false),
        ] {
            assert_eq!(is_loopback_name(host), fine, "{host}");
        }
    }
}
