//! A write is shown its nearest memories although its vector does not arrive.

use std::sync::Arc;
use std::time::Duration;

use waggle_config::runtime::clock::System;
use waggle_domain::base::kind::Kind;
use waggle_node::EngineOptions;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::{Scope, StoreMemoryRequest};

use crate::support::Hosted;

#[tokio::test(flavor = "multi_thread")]
async fn the_nearest_memory_is_found_by_keywords_and_the_reply_says_so() {
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut options = EngineOptions {
        embed_wait_max: Duration::ZERO,
        ..EngineOptions::default()
    };
    options.embedding.url = format!("http://{}/v1", silent.local_addr().unwrap());
    options.embedding.model = "silent".to_owned();
    waggle_config::certificates::install_provider();
    let hosted = Hosted::start_with(Arc::new(System::new()), options).await;
    let store = async |content: &str, lists_nearest| {
        let request = StoreMemoryRequest {
            context: Some(waggle_proto::wire::CallContext {
                is_agent: true,
                ..hosted.context("")
            }),
            scope: Some(Scope {
                project: "harbour".to_owned(),
                ..Scope::default()
            }),
            label: content.to_owned(),
            content: content.to_owned(),
            kind: Kind::Fact.number().into(),
            lists_nearest,
            waits_for_nearest: true,
            ..StoreMemoryRequest::default()
        };
        MemoryServiceClient::new(hosted.channel.clone())
            .store_memory(request)
            .await
            .unwrap()
            .into_inner()
    };
    store("Pilots board tankers at the outer buoy", false).await;
    store("Lunch comes from a bakery", false).await;
    let reply = store("Tankers wait for their pilots by the inner buoy", true).await;
    assert!(reply.is_nearest_by_keywords);
    let nearest = Vec::from_iter(reply.nearest.into_iter().map(|hit| hit.memory.unwrap().content));
    assert_eq!(nearest, ["Pilots board tankers at the outer buoy"]);
    hosted.end().await;
}
