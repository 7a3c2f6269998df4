//! Creating and deleting tenants.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::sync::Arc;

use crate::support::Hosted;
use waggle_config::runtime::clock::System;
use waggle_domain::base::kind::Kind;
use waggle_node::EngineOptions;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::{
    CreateTenantRequest, NodeStatusRequest, PolicyRequest, StoreMemoryRequest, UpdateLinkRequest,
};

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

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_arrives_after_its_tenant_was_deleted_stays_out_of_the_log() {
    // The deletion itself still adds a few entries.
    const WRITES: u64 = 25;
    let hosted = Hosted::start().await;
    let mut meta = MetaServiceClient::new(hosted.channel.clone());
    let mut memory = MemoryServiceClient::new(hosted.channel.clone());
    let (tenant, principal) = (hosted.context("").tenant, "operator".to_owned());
    let creation = CreateTenantRequest {
        tenant_id: tenant.clone(),
        name: tenant.clone(),
        principal: principal.clone(),
    };
    meta.create_tenant(creation).await.unwrap();
    let deletion = PolicyRequest {
        principal,
        tenant,
        delete_tenant: true,
        ..PolicyRequest::default()
    };
    meta.administer_policy(deletion).await.unwrap();
    let shard = hosted.shard().0;
    let applied = async |meta: &mut MetaServiceClient<_>| {
        let status = meta.node_status(NodeStatusRequest {}).await.unwrap().into_inner();
        status
            .shards
            .iter()
            .find(|one| one.shard == shard)
            .unwrap()
            .applied_index
    };
    let before = applied(&mut meta).await;

    for number in 0..WRITES {
        let store = StoreMemoryRequest {
            context: Some(hosted.context("")),
            label: format!("Parcel {number}"),
            content: format!("Parcel {number} is late."),
            kind: u32::from(Kind::Fact.number()),
            ..StoreMemoryRequest::default()
        };
        let update = UpdateLinkRequest {
            context: Some(hosted.context("")),
            id: vec![7; 16],
            weight_thousandths: 500,
            ..UpdateLinkRequest::default()
        };
        let refusals = [
            memory.store_memory(store).await.unwrap_err(),
            memory.update_link(update).await.unwrap_err(),
        ];
        for refusal in refusals {
            assert_eq!(refusal.code(), tonic::Code::NotFound, "{refusal}");
            assert!(refusal.message().contains("acme"), "{refusal}");
        }
    }
    let after = applied(&mut meta).await;
    assert!(after - before < WRITES, "the log grew from {before} to {after}");
    drop((meta, memory));
    hosted.end().await;
}
