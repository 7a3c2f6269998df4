//! `make test-upgrade`: rolls a loaded three-node cluster from the released binary to this one.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::json;
use waggle_domain::base::format::FormatRange;
use waggle_tests::balancer::Balancer;
use waggle_tests::busy::{Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

use waggle_tests::company::{Caller, Company, RESTRICTED};

#[tokio::test(flavor = "multi_thread")]
async fn no_call_fails_and_replicas_stay_equal() -> Result<()> {
    let released = PathBuf::from(std::env::var_os("WAGGLE_OLD_BIN").context("run `make test-upgrade`")?);
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    // Time for the balancer to notice that a gateway is stopping.
    let settings = [("WAGGLE__GATEWAY__LEAVE_TIME", "2s")];
    let dev = Dev::start_binary(
        &released,
        &data,
        &["--nodes", "3", "--gateways", "2", "--shards", "2"],
        &settings,
    )?;
    let mut cluster = Cluster::of(dev, &data, &settings)?;
    let site = Site::of(&cluster.dev.ready)?;
    let balancer = Balancer::start(&cluster.gateways).await?;
    let gateways = std::mem::replace(&mut cluster.gateways, vec![balancer.mcp_url.clone()]);
    let writers = Writers::start(&cluster, 8)?;
    cluster.gateways = gateways;
    let check = async |cluster: &Cluster, stage: &str| {
        cluster.whole().await?;
        let told = writers.progress(Instant::now(), 100).await?;
        assert_eq!(told.repeated, 0, "failed calls: {stage}");
        // Digests can only be compared at one log index.
        let _quiet = writers.hold().await;
        eventually(async || cluster.replicas_are_equal().await).await?;
        println!("{stage}: {} writes, none failed, replicas equal", told.writes.len());
        anyhow::Ok(())
    };
    check(&cluster, "released binary").await?;
    let released_format = cluster.admin("/api/admin/cluster").await?["format_version"].take();
    for node in 1..=3 {
        cluster.stop_node(node)?;
        cluster.start_node(node)?;
        check(&cluster, &format!("node {node} upgraded")).await?;
        // Old and new nodes each lead the other kind.
        for leader in [3, 1] {
            let shard = cluster.admin("/api/admin/tenants/dev").await?["shard"].take();
            let path = format!("/api/admin/shards/{shard}/leader");
            eventually(async || cluster.post(&path, &json!({"to_node": leader})).await).await?;
            check(&cluster, &format!("  node {leader} leads")).await?;
        }
    }
    for gateway in [1, 2] {
        cluster.stop_gateway(gateway)?;
        cluster.start_gateway(gateway)?;
        cluster.gateway_is_ready(gateway).await?;
        check(&cluster, &format!("gateway {gateway} upgraded")).await?;
    }
    let finalized = cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await?;
    let formats = &finalized["format_version"];
    assert_eq!(formats["after"], FormatRange::SUPPORTED.highest.0, "{finalized}");
    assert_eq!(
        formats["before"], released_format,
        "only finalising may raise the format"
    );
    check(&cluster, "finalized").await?;
    site.run("invite b --as a").await?;
    site.run("share b *").await?;
    check(&cluster, "federation in use").await?;
    nothing_is_lost(&cluster, &writers.end().await?).await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_gateway_shows_a_restricted_project_to_nobody() -> Result<()> {
    let released = PathBuf::from(std::env::var_os("WAGGLE_OLD_BIN").context("run `make test-upgrade`")?);
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let dev = Dev::start_binary(
        &released,
        &data,
        &["--nodes", "3", "--gateways", "2", "--shards", "1"],
        &[],
    )?;
    let mut cluster = Cluster::of(dev, &data, &[])?;
    for node in 1..=3 {
        cluster.stop_node(node)?;
        cluster.start_node(node)?;
        cluster.whole().await?;
    }
    cluster.stop_gateway(1)?;
    cluster.start_gateway(1)?;
    cluster.gateway_is_ready(1).await?;
    eventually(async || cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await).await?;

    let company = Company::start(&cluster.dev).await?;
    let mut behind_old = company.hana.clone();
    behind_old.unknown_arguments = &["since", "without_session"];
    cluster.gateways[1]
        .trim_end_matches("/mcp")
        .clone_into(&mut behind_old.urls[0]);
    assert!(behind_old.finds("salary", "has a bonus").await?);
    // Hooks keep a conversation after this status.
    assert_eq!(
        behind_old.say("hr", "a-session-behind-it", "Raise the band").await?.0,
        503
    );
    company.assert_restricted(&[&behind_old]).await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_site_and_this_one_exchange_data_before_and_after_finalizing() -> Result<()> {
    let released = PathBuf::from(std::env::var_os("WAGGLE_OLD_BIN").context("run `make test-upgrade`")?);
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("new");
    let old = Dev::start_binary(&released, &folder.path().join("old"), &[], &[])?;
    let dev = Dev::start_binary(&released, &data, &["--nodes", "3", "--shards", "1"], &[])?;
    let mut cluster = Cluster::of(dev, &data, &[])?;
    let (a, b) = (Site::of(&old.ready)?, Site::of(&cluster.dev.ready)?);
    a.join(&b, None).await?;
    a.run("share b *").await?;
    b.run("share a *").await?;
    for node in 1..=3 {
        cluster.stop_node(node)?;
        cluster.start_node(node)?;
        cluster.whole().await?;
    }
    cluster.stop_gateway(1)?;
    cluster.start_gateway(1)?;
    cluster.gateway_is_ready(1).await?;
    for stage in ["upgraded", "finalized"] {
        for (from, to, name) in [(&a, &b, "old"), (&b, &a, "new")] {
            let id = from.store("p", &format!("The {name} site was {stage} first")).await?;
            to.holds(&format!("{name} site was {stage} first"), true).await?;
            let edited = format!("The {name} site was {stage} second");
            to.tool("update_node", json!({"node_id": id, "content": edited}))
                .await?;
            from.holds(&edited, true).await?;
            let doomed = from.store("p", &format!("Doomed note of {name} when {stage}")).await?;
            to.holds("Doomed", true).await?;
            to.tool("delete_node", json!({"node_id": doomed})).await?;
            from.holds("Doomed", false).await?;
        }
        a.delivered_to("b").await?;
        b.delivered_to("a").await?;
        // Leaders are still being balanced after the restarts, and the connection follows that of the meta shard.
        let verified = eventually(async || b.run("verify a --dry-run").await).await?;
        assert_eq!(verified["equal"], true, "{stage}");
        cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await?;
    }

    // The released site knows no exclusion for a name with a space, and would reject a request that has one.
    let hana = Caller::operator(&cluster.dev)?
        .issue("Hana", json!({"scopes": ["graph:read", "graph:write", "admin:write"]}))
        .await?;
    for project in RESTRICTED {
        hana.set_members(json!({"name": project, "members": ["Hana"]})).await?;
        hana.store(project, "The salary band is secret").await?;
        a.store(project, "The old site has a pay scale").await?;
    }
    for (from, to, line) in [(&a, &b, "The old site goes on"), (&b, &a, "The new site goes on")] {
        from.store("p", line).await?;
        to.holds(line, true).await?;
    }
    assert!(!a.export().await?.contains("salary") && !hana.finds("pay scale", "old site has").await?);
    assert_eq!(b.feed("a").await?["quarantined"], 0);
    old.stop().and(cluster.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_site_recovers_the_released_records_after_both_sites_upgraded() -> Result<()> {
    let released = PathBuf::from(std::env::var_os("WAGGLE_OLD_BIN").context("run `make test-upgrade`")?);
    let folder = tempfile::tempdir()?;
    let [paris, tokyo, copy] = ["paris", "tokyo", "copy"].map(|name| folder.path().join(name));
    let start_released = |data| Dev::start_binary(&released, data, &[], &[]);
    let exchange = async |servers: [&Dev; 2], word: &str| {
        for (from, to) in [(0, 1), (1, 0)] {
            let line = format!("Berth {from} takes {word}");
            Site::of(&servers[from].ready)?.store(".all", &line).await?;
            Site::of(&servers[to].ready)?.holds(&line, true).await?;
        }
        anyhow::Ok(())
    };
    let one = start_released(&paris)?;
    let other = start_released(&tokyo)?;
    Site::of(&one.ready)?.join(&Site::of(&other.ready)?, None).await?;
    Site::of(&one.ready)?.run("share b *").await?;
    Site::of(&other.ready)?.run("share a *").await?;
    other.stop()?;
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .args([&tokyo, &copy])
            .status()?
            .success()
    );

    let other = start_released(&tokyo)?;
    exchange([&one, &other], "barges").await?;
    one.stop()?;
    let one = Dev::start(&paris)?;
    exchange([&one, &other], "ferries").await?;
    other.stop()?;
    let other = Dev::start(&tokyo)?;
    exchange([&one, &other], "tankers").await?;
    other.stop()?;

    let other = Dev::start(&copy)?;
    let restored = Site::of(&other.ready)?;
    for word in ["barges", "ferries", "tankers"] {
        restored.holds(&format!("Berth 1 takes {word}"), true).await?;
    }
    restored.delivered_to("a").await?;
    assert_eq!(restored.feed("a").await?["quarantined"], 0);
    assert_eq!(restored.run("verify a --dry-run").await?["equal"], true);
    one.stop().and(other.stop())
}
