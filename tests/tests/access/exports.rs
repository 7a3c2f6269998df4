//! An export's signature vouches for its authors in the tenant that it came from, and in no other.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::world::{World, records};

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_export_keeps_its_authors_only_in_its_own_tenant() -> Result<()> {
    let world = World::start()?;
    let scopes = ["graph:read", "graph:write"];
    let author_key = world.new_tenant("source", &scopes).await?;
    let memory =
        json!({"label": "Ledger", "content": "The ledger runs on PostgreSQL", "node_type": "fact", "project": "books"});
    world.client(&author_key)?.call("store_node", memory).await?.ok()?;
    let original = records(&world.export(&author_key, "").await?.1)?;
    let author = &original["nodes"][0]["author"];
    ensure!(author.is_string(), "{original}");

    let mut files = Vec::new();
    for format in ["json", "abhi"] {
        files.push((
            format,
            world.export_bytes(&author_key, &format!("format={format}")).await?,
        ));
    }
    for (format, file) in files {
        for (tenant, is_trusted) in [("source", true), (format, false)] {
            let key = world.new_tenant(tenant, &scopes).await?;
            let query = format!("strategy=branch&project=from-{format}");
            let (status, report) = world.import(&key, &query, file.clone()).await?;
            ensure!(
                status.is_success() && report["nodes_created"] == 1,
                "{format}: {report}"
            );
            let copy = records(&world.export(&key, &format!("project=from-{format}")).await?.1)?;
            let node = &copy["nodes"][0];
            ensure!(
                (node["author"] == *author) == is_trusted,
                "{format} into {tenant}: {node}"
            );
            ensure!((node["metadata"]["claimed_author"] == *author) != is_trusted, "{node}");
        }
    }
    world.stop()
}
