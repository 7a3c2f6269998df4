//! What an operator learns of a call: its spans, its log line, and its part of the load.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result};
use axum::body::Bytes;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost::Message as _;
use serde_json::{Value, json};
use waggle_tests::world::World;

#[tokio::test(flavor = "multi_thread")]
async fn a_call_is_one_trace_across_gateway_and_node_without_its_text() -> Result<()> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let endpoint = format!("http://{}", listener.local_addr()?);
    let (sender, mut batches) = tokio::sync::mpsc::channel(64);
    let receive = async move |body: Bytes| drop(sender.try_send(body));
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(
        axum::serve(
            listener,
            axum::Router::new().route("/v1/traces", axum::routing::post(receive)),
        )
        .into_future(),
    );
    let world = World::start_in(&[
        ("OTEL_EXPORTER_OTLP_ENDPOINT", &endpoint),
        ("OTEL_BSP_SCHEDULE_DELAY", "50"),
        ("NO_PROXY", "127.0.0.1"),
        ("WAGGLE_LOG", "info,waggle_gateway::trace=debug"),
    ])?;
    let key = world.new_tenant("acme", &["graph:read", "graph:write"]).await?;
    let response = world
        .http
        .post(format!("{}/api/graph/nodes", world.base))
        .bearer_auth(&key)
        .header("traceparent", format!("00-{}-{}-01", "11".repeat(16), "22".repeat(8)))
        .json(&json!({"label": "Quince", "content": "Quince is ripe.", "node_type": "fact"}))
        .send()
        .await?
        .error_for_status()?;

    let mut spans = BTreeMap::new();
    let path = loop {
        let batch = tokio::time::timeout(Duration::from_secs(60), batches.recv())
            .await?
            .context("a batch")?;
        assert!(!String::from_utf8_lossy(&batch).contains("Quince"));
        for resource in ExportTraceServiceRequest::decode(batch)?.resource_spans {
            let is_nodes = format!("{:?}", resource.resource).contains("waggle-node");
            let all = resource.scope_spans.into_iter().flat_map(|scope| scope.spans);
            spans.extend(
                all.filter(|span| span.trace_id == [0x11; 16])
                    .map(|span| (span.span_id.clone(), (is_nodes, span))),
            );
        }
        let commit = spans.values().find(|(_, span)| span.name == "commit");
        let path = Vec::from_iter(std::iter::successors(commit, |(_, span)| {
            spans.get(&span.parent_span_id)
        }));
        if path.last().is_some_and(|(_, root)| root.parent_span_id == [0x22; 8]) {
            break Vec::from_iter(path.iter().map(|(is_nodes, span)| (*is_nodes, span.name.as_str())));
        }
    };
    assert_eq!(
        path,
        [
            (true, "commit"),
            (true, "serve"),
            (false, "call_node"),
            (false, "store_node")
        ]
    );

    let busiest = world
        .http
        .get(format!("{}/api/admin/cluster/busiest", world.dev.admin_url));
    let busiest: Value = busiest.bearer_auth(&world.operator_key).send().await?.json().await?;
    let line = world.dev.logged(response.headers()["x-request-id"].to_str()?)?;
    let credential = format!("key:{}", line["key_id"].as_str().context("a key")?);
    assert!(busiest["keys"].to_string().contains(&credential), "{busiest}");
    assert!(
        line["commit_ms"].is_u64() && !line.to_string().contains("Quince"),
        "{line}"
    );
    world.stop()
}
