//! A cluster takes so many tenants and no more, and says so.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::sync::Arc;

use crate::support::Hosted;
use waggle_config::runtime::clock::System;
use waggle_node::EngineOptions;
use waggle_proto::wire::CreateTenantRequest;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

#[tokio::test(flavor = "multi_thread")]
async fn one_tenant_too_many_is_refused_and_those_that_exist_are_not() {
    let engine = EngineOptions {
        tenants_max: 3,
        ..EngineOptions::default()
    };
    let hosted = Hosted::start_with(Arc::new(System::new()), engine).await;
    let mut meta = MetaServiceClient::new(hosted.channel.clone());
    let mut create = async |tenant: &str| {
        let request = CreateTenantRequest {
            tenant_id: tenant.to_owned(),
            name: tenant.to_owned(),
            principal: "operator".to_owned(),
        };
        meta.create_tenant(request)
            .await
            .map(|reply| reply.into_inner().existed)
    };
    for tenant in ["ada", "bea", "cem"] {
        assert!(!create(tenant).await.unwrap(), "{tenant} is new");
    }
    let refused = create("dan").await.unwrap_err();
    assert!(refused.message().contains("3 tenants; at most 3"), "{refused}");
    assert!(create("ada").await.unwrap(), "who is there stays");
    drop(meta);
    hosted.end().await;
}
