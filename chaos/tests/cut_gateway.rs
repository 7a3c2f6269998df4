//! A gateway that cannot reach one node, while all nodes reach each other.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use waggle_chaos::cluster::{Cluster, Peer, Shape};
use waggle_chaos::proxy::Wire;
use waggle_launcher::binary;

/// Without another way nothing would be served until the wire is good again, and that is after this.
const SERVED_MAX: Duration = Duration::from_secs(30);

async fn remember(cluster: &Cluster, gateway: usize, what: &str) -> Result<()> {
    let url = cluster.urls().get(gateway).context("a gateway")?.clone();
    let key = cluster.root.join("tenant-key").display().to_string();
    let arguments = ["memory", "add", what, "--json", "--url", &url, "--key-file", &key];
    let deadline = Instant::now() + SERVED_MAX;
    loop {
        match cluster.waggle(&arguments).await {
            Ok(said) => {
                ensure!(said.contains(what), "{said}");
                return Ok(());
            }
            // The first calls may end before another way is found.
            Err(error) if format!("{error:#}").contains("service_unavailable") && Instant::now() < deadline => {}
            Err(error) => return Err(error.context(what.to_owned())),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_cannot_reach_a_node_goes_through_another_one() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let shape = Shape {
        repairs_soon: false,
        nodes: 3,
        gateways: 2,
        shards: 1,
        tenants: 1,
        bug: None,
        small_disk: None,
        snapshot_entries: 1_000,
    };
    let cluster = Cluster::start(&binary()?, folder.path(), shape, 1).await?;
    let key = &cluster.tenants.first().context("a tenant")?.key;
    File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(cluster.root.join("tenant-key"))?
        .write_all(key.as_bytes())?;
    remember(&cluster, 1, "The gauge of the weir is read at noon").await?;
    // One that drops what is sent, and one that refuses it.
    for (wire, what) in [
        (Wire::held(), "The weir has two gates"),
        (Wire::refusing(), "The lower gate was mended in May"),
    ] {
        // Whoever leads, tenants or the meta shard.
        for node in 1..=3 {
            let way = cluster.wire(Peer::Gateway(2), Peer::Node(node))?;
            way.set(wire);
            if wire.refuse {
                way.reset();
            }
            remember(&cluster, 1, &format!("{what}, said without node {node}")).await?;
            way.set(Wire::default());
        }
    }
    let log = std::fs::read_to_string(cluster.root.join("logs/gateway-2.log"))?;
    ensure!(
        log.contains("relaying calls through"),
        "nothing went through another node"
    );
    Ok(())
}
