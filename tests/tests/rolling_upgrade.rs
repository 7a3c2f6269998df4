//! `make test-upgrade`: rolls a loaded three-node cluster from the released binary to this one.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::format::FormatRange;
use waggle_tests::balancer::Balancer;
use waggle_tests::busy::{Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;
use waggle_tests::server::{self, Dev};
use waggle_tests::site::{Site, eventually};

use waggle_tests::company::{Caller, Company, MARK, RESTRICTED};

async fn edit(administrator: &Caller, change: Value) -> Result<Value> {
    let body = json!({"changes": [change]});
    administrator.call("POST /api/admin/projects", body).await
}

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

async fn restart_nodes(cluster: &mut Cluster) -> Result<()> {
    for node in 1..=3 {
        cluster.stop_node(node)?;
        cluster.start_node(node)?;
        cluster.whole().await?;
    }
    Ok(())
}

async fn restart_gateway(cluster: &mut Cluster) -> Result<()> {
    cluster.stop_gateway(1)?;
    cluster.start_gateway(1)?;
    cluster.gateway_is_ready(1).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unfinished_upgrade_rolls_back_with_what_was_done_meanwhile() -> Result<()> {
    let released = PathBuf::from(std::env::var_os("WAGGLE_OLD_BIN").context("run `make test-upgrade`")?);
    let current = server::binary()?;
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let dev = Dev::start_binary(&released, &data, &["--nodes", "3", "--shards", "1"], &[])?;
    let mut cluster = Cluster::of(dev, &data, &[])?;
    restart_nodes(&mut cluster).await?;
    restart_gateway(&mut cluster).await?;

    let company = Company::start(&cluster.dev).await?;
    let (hana, ben) = (&company.hana, &company.colleague);
    let run = |arguments: &str| {
        let mut command = server::isolated(&current, folder.path());
        command.args(arguments.split(' ')).current_dir(folder.path());
        command.env("WAGGLE_URL", &hana.urls[0]).env("WAGGLE_KEY", &hana.key);
        command.env("WAGGLE_ADMIN_URL", &hana.urls[1]);
        let output = command.output()?;
        ensure!(output.status.success(), "{arguments}: {output:?}");
        Ok(())
    };
    let import = "import --documents --source wiki --project sales wiki";
    let page = "# Travel\n\nTrains are second class.\n\n# Safe\n\nThe safe opens with zq4711.\n";
    std::fs::create_dir(folder.path().join("wiki"))?;
    std::fs::write(folder.path().join("wiki/office.md"), page)?;
    run(import)?;
    run("erase --pattern zq4711")?;
    edit(hana, json!({"action": "rename", "name": "hr", "new_name": "staff"})).await?;
    hana.store("staff", "The welders get a raise").await?;
    let check = async |cluster: &Cluster, stage: &str| {
        ben.store("sales", &format!("The cluster was {stage} on Monday"))
            .await?;
        ensure!(ben.finds("trains", "second class").await?, "{stage}");
        ensure!(hana.finds("welders", "get a raise").await?, "{stage}");
        ensure!(!ben.finds("welders", "get a raise").await?, "{stage}");
        ensure!(!hana.finds("safe opens", "zq4711").await?, "{stage}");
        eventually(async || cluster.replicas_are_equal().await).await
    };
    check(&cluster, "upgraded").await?;

    cluster.use_binary(&released);
    restart_gateway(&mut cluster).await?;
    restart_nodes(&mut cluster).await?;
    check(&cluster, "rolled back").await?;

    cluster.use_binary(&current);
    restart_nodes(&mut cluster).await?;
    restart_gateway(&mut cluster).await?;
    eventually(async || cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await).await?;
    run(import)?;
    check(&cluster, "finalized").await?;
    ensure!(ben.finds("Monday", "was rolled back").await?);
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn everybody_reads_what_they_read_before_and_no_feed_stalls() -> Result<()> {
    const WORDS: [&str; 6] = ["teal", "ochre", "mauve", "sepia", "umber", "coral"];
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

    let operator = Caller::operator(&cluster.dev)?;
    let hana = operator.issue("Hana", json!({})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    let service = operator.issue("app", json!({"service": true})).await?;
    let ida = service.with_header("waggle-user", "shop/users/ida");
    let mut unclaimed = ben.clone();
    unclaimed.key.clone_from(&cluster.dev.api_key);
    let places = [
        (&hana, "shop"),
        (&hana, ""),
        (&hana, ".personal"),
        (&service, ""),
        (&unclaimed, "Test Lab"),
    ];
    for ((writer, project), word) in places.into_iter().zip(WORDS) {
        writer.store(project, &format!("The kettle is {word}")).await?;
    }
    a.store("depot", "The kettle is coral").await?;
    b.holds("coral", true).await?;
    ida.store("shop/users/ida", "Ida owns a kettle").await?;
    let found = async || {
        let mut all = Vec::new();
        for reader in [&hana, &ben, &service, &ida, &unclaimed] {
            for word in WORDS {
                all.push((reader.name.clone(), word, reader.finds("kettle", word).await?));
            }
        }
        ensure!(ida.finds("kettle", "Ida owns").await?);
        Ok(all)
    };
    let before = found().await?;
    ensure!(!ida.finds("kettle", "sepia").await? && ben.finds("kettle", "umber").await?);

    restart_nodes(&mut cluster).await?;
    restart_gateway(&mut cluster).await?;
    let token = format!("ghp_{}", "Zk3mQ9".repeat(6));
    for stage in ["upgraded", "finalized"] {
        eventually(async || {
            let now = found().await?;
            ensure!(now == before, "{stage}: {now:?}");
            Ok(())
        })
        .await?;
        hana.store("shop", &format!("The shop was {stage}")).await?;
        a.holds(&format!("shop was {stage}"), true).await?;
        unclaimed.store("Test Lab", &format!("The lab was {stage}")).await?;
        hana.store(".personal", &format!("The diary was {stage}")).await?;
        ensure!(!ben.finds("diary", "diary was").await?);
        service.store("", &format!("The margin was {stage}")).await?;
        ensure!(!ida.finds("margin", "margin was").await?);
        let masked = a
            .store("depot", &format!("The depot used {token} when {stage}"))
            .await?;
        b.holds(&format!("[REDACTED:credentials] when {stage}"), true).await?;
        a.tool("delete_node", json!({"node_id": masked})).await?;
        a.delivered_to("b").await?;
        b.delivered_to("a").await?;
        assert_eq!(b.feed("a").await?["quarantined"], 0);
        assert_eq!(a.feed("b").await?["quarantined"], 0);
        eventually(async || cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await).await?;
    }
    old.stop().and(cluster.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_gateway_keeps_a_renamed_and_finished_project_restricted() -> Result<()> {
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
    restart_nodes(&mut cluster).await?;
    restart_gateway(&mut cluster).await?;
    eventually(async || cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await).await?;

    let company = Company::start(&cluster.dev).await?;
    let behind_old = |caller: &Caller| {
        let mut caller = caller.clone();
        cluster.gateways[1]
            .trim_end_matches("/mcp")
            .clone_into(&mut caller.urls[0]);
        caller
    };
    let [member, outsider] = [&company.hana, &company.colleague].map(behind_old);
    company.assert_restricted(&[&outsider]).await?;

    edit(
        &company.hana,
        json!({"action": "rename", "name": "hr", "new_name": "staff"}),
    )
    .await?;
    // That gateway keeps the list of names for a few seconds.
    eventually(async || {
        let found = member
            .tool("query_graph", json!({"query": "salary band", "project": "staff"}))
            .await?;
        ensure!(found["nodes"].to_string().contains(MARK), "{found}");
        Ok(())
    })
    .await?;
    member.store("staff", "The welders get a raise").await?;
    assert!(company.other_members[0].finds("welders", "get a raise").await?);

    edit(&company.hana, json!({"action": "finish", "name": "staff"})).await?;
    for name in ["hr", "staff"] {
        let (status, response) = member.try_store(name, "The potters get a raise").await?;
        assert!(status == 422 && response.contains("not_a_member"), "{response}");
    }
    assert!(member.finds("welders", "get a raise").await? && !member.finds("potters", "potters get").await?);
    assert!(!outsider.finds("welders", "get a raise").await?);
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
    restart_nodes(&mut cluster).await?;
    restart_gateway(&mut cluster).await?;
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
        // A restarted node reports its formats in the background.
        eventually(async || cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await).await?;
    }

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
