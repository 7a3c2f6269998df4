//! Is this process alive, may traffic come, and what is it? Bodies list named checks; public ones say no more.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{RawQuery, State};
use axum::routing::get;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response, StatusCode};
use serde_json::{Value, json};
use tokio::time::Instant;
use waggle_config::format;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire;

use super::answer::json_response;
use crate::conditions::{self, under_replicated, unreached};
use crate::mcp::schema::tool_list_bytes;
use crate::metric;
use crate::ops::ToolSet;
use crate::route::STATUS_TIME_MAX;
use crate::secret_marks::wrong_secret;
use crate::state::App;

const CHECK_TIME_MAX: Duration = Duration::from_secs(2);

const WRONG_SECRET: &str =
    "this gateway has another secret than its cluster; copy pepper and cluster-secret from a gateway that works";

/// How long a node may take to say what does not work: whoever asks `/readyz` waits a second or two itself.
const DEGRADED_TIME_MAX: Duration = Duration::from_millis(500);

/// How long a scrape of the metrics waits for the nodes, on whose answers the conditions rest.
const SCRAPE_TIME_MAX: Duration = Duration::from_secs(1);

/// The paths that balancers ask, without tenant data or cluster detail.
pub(crate) fn public_routes() -> Router<Arc<App>> {
    alive_routes()
        .route("/readyz", get(readyz))
        .route("/health/ready", get(readyz))
        .route("/health/shards", get(shards))
}

/// Probes and metrics, for a listener that has its own access control.
pub(crate) fn monitoring_routes() -> Router<Arc<App>> {
    public_routes().route("/metrics", get(metrics_page))
}

async fn shards(State(app): State<Arc<App>>) -> Response<Body> {
    json_response(StatusCode::OK, &json!(app.cluster.quorum().await))
}

fn alive_routes() -> Router<Arc<App>> {
    Router::new()
        .route("/livez", get(livez))
        .route("/health/live", get(livez))
        .route("/startupz", get(startupz))
}

/// The rest, for the admin listener.
pub(crate) fn admin_routes() -> Router<Arc<App>> {
    alive_routes()
        .route("/readyz", get(readyz_for_operators))
        .route("/health/ready", get(readyz_for_operators))
        .route("/healthz", get(healthz))
        .route("/status", get(status))
        .route("/metrics", get(metrics_page))
}

async fn livez() -> Response<Body> {
    checks(&[("event_loop", true, "answers")], None, None)
}

async fn startupz() -> Response<Body> {
    checks(&[("started", true, "nothing to replay")], None, None)
}

async fn readyz(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response<Body> {
    checks(&ready(&app).await, query.as_deref(), None)
}

/// The same, with what does not work elsewhere in the cluster: this gateway serves what is left.
async fn readyz_for_operators(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response<Body> {
    let (ready, degraded) = tokio::join!(ready(&app), degraded(&app));
    checks(&ready, query.as_deref(), Some(degraded))
}

async fn healthz(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response<Body> {
    let mut all = vec![("event_loop", true, "answers")];
    let (ready, degraded) = tokio::join!(ready(&app), degraded(&app));
    all.extend(ready);
    checks(&all, query.as_deref(), Some(degraded))
}

async fn degraded(app: &App) -> Vec<String> {
    let statuses = app.cluster.statuses(DEGRADED_TIME_MAX).await;
    let unreached = unreached(app.cluster.known_placement().as_deref(), &statuses);
    let told = statuses.into_iter().flat_map(|(node, reply)| match reply {
        None => vec![silent(app, node)],
        Some(reply) => reply.degraded.iter().map(|why| format!("{node}: {why}")).collect(),
    });
    told.chain(unreached).collect()
}

fn silent(app: &App, node: NodeId) -> String {
    match app.cluster.relay_for(node) {
        Some(through) => format!("{node} does not answer this gateway; its calls go through {through}"),
        None => format!("{node} does not answer"),
    }
}

type Check = (&'static str, bool, &'static str);

async fn ready(app: &App) -> Vec<Check> {
    let draining = app.draining.is_cancelled();
    let placement = app.cluster.placement(Instant::now() + CHECK_TIME_MAX).await;
    let supported = format::supported();
    let fits = placement
        .as_ref()
        .map_or(true, |placement| supported.contains(active_format(placement)));
    let is_raised = placement
        .as_ref()
        .map_or(true, |placement| active_format(placement) >= FormatVersion::SERVED_MIN);
    // The placement is remembered; whether anybody can be served has to be asked.
    let placed = placement.as_ref().is_ok_and(|placement| !placement.shards.is_empty());
    let served = placed && app.cluster.reaches_a_shard().await;
    let marks = placement.as_ref().map_or(&[][..], |placement| &placement.secret_marks);
    let wrong = wrong_secret(&app.secret_marks, marks);
    if let Some(key) = wrong {
        tracing::error!(key, "{WRONG_SECRET}");
    }
    vec![
        (
            "secrets",
            wrong.is_none(),
            wrong.map_or("those of the cluster", |_| WRONG_SECRET),
        ),
        (
            "not_draining",
            !draining,
            if draining { "shutting down" } else { "accepts calls" },
        ),
        (
            "format_version",
            fits && is_raised,
            if !fits {
                "the cluster uses one that this release does not support; start a release that does"
            } else if !is_raised {
                "the cluster's data waits to be raised to a format that is served; see `waggle status`"
            } else {
                "this release supports that of the cluster"
            },
        ),
        (
            "placement",
            placed,
            if placed { "read from a node" } else { "no node answers" },
        ),
        (
            "shards",
            served,
            if served {
                "a shard is served"
            } else {
                "no node that answers here serves a shard"
            },
        ),
    ]
}

/// `?exclude=name` leaves a check out.
fn checks(all: &[Check], query: Option<&str>, degraded: Option<Vec<String>>) -> Response<Body> {
    let excluded: Vec<&str> = query
        .unwrap_or_default()
        .split('&')
        .filter_map(|pair| pair.strip_prefix("exclude="))
        .collect();
    let counted: Vec<&Check> = all.iter().filter(|(name, _, _)| !excluded.contains(name)).collect();
    let ok = counted.iter().all(|(_, ok, _)| *ok);
    let listed: Vec<Value> = counted
        .iter()
        .map(|(name, ok, why)| json!({"name": name, "ok": ok, "reason": why}))
        .collect();
    let status = if ok {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    let mut body = json!({"ok": ok, "checks": listed});
    if let Some(degraded) = degraded {
        body["degraded"] = json!(degraded);
    }
    json_response(status, &body)
}

fn active_format(placement: &wire::Placement) -> FormatVersion {
    wire::format_of(placement.format)
}

async fn status(State(app): State<Arc<App>>) -> Response<Body> {
    let statuses = conditions::statuses(&app, STATUS_TIME_MAX).await;
    let placement = app.cluster.known_placement();
    let unreached = unreached(placement.as_deref(), &statuses);
    let conditions = conditions::of(&app, &statuses);
    let nodes: Vec<Value> = statuses
        .into_iter()
        .map(|(node, reply)| match reply {
            None => json!({"node": node.to_string(), "answers": false}),
            Some(reply) => json!({
                "node": node.to_string(),
                "answers": true,
                "version": reply.version,
                "commit": reply.commit,
                "read_only": reply.read_only,
                "degraded": reply.degraded,
                "disk_free_bytes": reply.disk_free_bytes,
                "disk_total_bytes": reply.disk_total_bytes,
                "encoder": {
                    "queue": reply.encoder_queue,
                    "without_vectors": reply.awaiting_vectors,
                    "kernel": reply.encoder_kernel,
                    "model": reply.encoder_model,
                },
                "index_bytes": reply.index_bytes,
                "index_tenants": reply.index_tenants,
                "shards": reply.shards.iter().map(|shard| json!({
                    "shard": format!("shd_{}", shard.shard),
                    "is_leader": shard.is_leader,
                    "is_led": shard.is_led,
                    "term": shard.term,
                    "last_log_index": shard.last_log_index,
                    "committed_index": shard.committed_index,
                    "applied_index": shard.applied_index,
                    "replica": shard.replica,
                    "role": shard.role,
                    "leader_node": shard.leader_node,
                    "voters": shard.voters,
                    "halted": shard.halted,
                })).collect::<Vec<_>>(),
            }),
        })
        .collect();
    let supported = format::supported();
    let body = json!({
        "role": "gateway",
        "version": env!("CARGO_PKG_VERSION"),
        "commit": waggle_config::release::commit(),
        "draining": app.draining.is_cancelled(),
        "cluster_id": placement.as_ref().map(|placement| hex::encode(&placement.cluster_id)),
        "format_version": {
            "active": placement.as_ref().map(|placement| active_format(placement).0),
            "lowest": supported.lowest.0,
            "highest": supported.highest.0,
        },
        "placement_version": placement.as_ref().map(|placement| placement.version),
        "degraded": unreached.as_slice(),
        "under_replicated": placement.as_deref().and_then(under_replicated),
        "warnings": crate::oauth::warnings(&app),
        "conditions": conditions,
        "curator": app.curator.get().map(|curator| curator.status.lock().clone()),
        "nodes": nodes,
    });
    json_response(StatusCode::OK, &body)
}

async fn metrics_page(State(app): State<Arc<App>>) -> Response<Body> {
    let Some(handle) = &app.metrics else {
        return super::answer::not_found("");
    };
    conditions::set_gauges(&conditions::of(
        &app,
        &conditions::statuses(&app, SCRAPE_TIME_MAX).await,
    ));
    app.process.collect();
    metric::set_gauges();
    for set in ToolSet::SERVED {
        metrics::gauge!("waggle_mcp_tools_list_bytes", "path" => set.path()).set(tool_list_bytes(set) as f64);
    }
    if let Some(placement) = app.cluster.known_placement() {
        metrics::gauge!("waggle_format_version_active").set(f64::from(active_format(&placement).0));
    }
    metrics::gauge!("waggle_format_version_supported_max").set(f64::from(format::supported().highest.0));
    let mut response = Response::new(Body::from(handle.render()));
    response.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8"),
    );
    response
}
