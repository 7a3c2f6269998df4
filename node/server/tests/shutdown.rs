//! A node ends although vectors are still to come, and leaves them to the next start.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use waggle_config::runtime::clock::System;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_node::EngineOptions;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::{ObserveRequest, Scope};
use waggle_store::{Database, Start, StoreOptions};

use crate::support::Hosted;

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_does_not_wait_for_texts_that_are_being_embedded() {
    // An embeddings endpoint that never responds. Its timeout is longer than the time that the node has to stop.
    let endpoint = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut options = EngineOptions {
        embed_wait_max: Duration::ZERO,
        ..EngineOptions::default()
    };
    options.embedding.url = format!("http://{}/v1", endpoint.local_addr().unwrap());
    options.embedding.model = "silent".to_owned();
    options.embedding.timeout = Duration::from_secs(600);
    waggle_config::certificates::install_provider();
    let hosted = Hosted::start_with(Arc::new(System::new()), options).await;
    let mut memory = MemoryServiceClient::new(hosted.channel.clone());
    let request = ObserveRequest {
        context: Some(hosted.context("")),
        scope: Some(Scope::default()),
        user_message: "ships came and went".to_owned(),
        ..ObserveRequest::default()
    };
    memory.observe(request).await.unwrap();
    let mut requests = Vec::new();
    while !requests.last().is_some_and(|(_, has_text)| *has_text) {
        let (mut connection, _) = endpoint.accept().await.unwrap();
        let mut received = Vec::new();
        while !received.ends_with(b"}") && connection.read_buf(&mut received).await.unwrap() > 0 {}
        requests.push((connection, String::from_utf8_lossy(&received).contains("ships")));
    }
    drop(memory);
    let shard = hosted.shard();
    let folder = hosted.end_and_keep().await;

    // Nothing was finished on the way out, and nothing is forgotten: the next start finds what is left.
    let store = StoreOptions::development(Start::Any);
    let database = Database::open(&folder.path().join("store"), &store).unwrap();
    let tenant = "acme".parse().unwrap();
    let waiting = database
        .read(shard, |tables| {
            TenantRows::new(tables, &tenant).awaiting_vectors(None, 100).len()
        })
        .unwrap();
    assert!(waiting > 0, "the text no longer waits for its vector");
}
