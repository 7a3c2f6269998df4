//! The trash, with people, erasures and a second site.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

use super::{ALL, GRAPH, Member, text};

impl Member {
    pub(super) async fn delete(&self, node: &Value) -> Result<()> {
        self.tool("delete_node", json!({"node_id": node["id"]})).await.map(drop)
    }

    pub(super) async fn untrash(&self, node: &Value) -> Result<()> {
        let restored = self.call("POST /api/trash/restore", json!({"id": node["id"]})).await?;
        ensure!(restored["memories"] == 1, "{restored}");
        Ok(())
    }

    pub(super) async fn reword(&self, node: &Value, content: &str) -> Result<()> {
        self.tool("update_node", json!({"node_id": node["id"], "content": content}))
            .await
            .map(drop)
    }

    pub(super) async fn reread(&self, node: &Value) -> Result<Value> {
        self.get(&format!("/api/graph/nodes/{}", text(node, "/id"))).await
    }

    async fn erase_by(&self, selector: &str, value: &str) -> Result<()> {
        self.call("POST /api/admin/erasures", json!({selector: value, "tenant_id": "dev"}))
            .await
            .map(drop)
    }

    async fn author(&self) -> Result<String> {
        Ok(text(
            &self
                .store("scratch", "note", &format!("{} was here", self.id()))
                .await?,
            "/author",
        )
        .to_owned())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_is_undone_and_an_erasure_is_not() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start_in(folder.path(), &[], &[])?;
    let operator = Member::operator(&dev)?;
    let (ana, bob) = (operator.hire("Ana", &ALL).await?, operator.hire("Bob", &GRAPH).await?);

    // The passage leaves recall with its memory, and returns with it.
    let turn = json!({"project": "shop", "user_message": "Thanks, marmot! We decided to use PostgreSQL for orders.", "assistant_response": "Fine."});
    ana.tool("observe_conversation", turn).await?;
    let recall = async || {
        let query = json!({"project": "shop", "query": "marmot PostgreSQL orders", "retrieval_mode": "verbatim"});
        anyhow::Ok(
            ana.tool("query_graph", query)
                .await?
                .to_string()
                .contains("marmot! We decided"),
        )
    };
    let nodes = ana.get("/api/graph/nodes?project=shop&node_type=decision").await?;
    assert!(recall().await?);
    ana.delete(&nodes["nodes"][0]).await?;
    assert!(!recall().await?);
    assert_eq!(bob.get("/api/trash").await?["items"], json!([]));
    ana.untrash(&nodes["nodes"][0]).await?;
    assert!(recall().await?);

    // An original is current if it returns without its replacement.
    let old = ana.store("shop", "fact", "Badges are blue").await?;
    let new = json!({"project": "shop", "label": "Lanyards", "content": "Staff wear lanyards", "node_type": "fact", "supersedes": [old["id"]]});
    let new = ana.tool("store_node", new).await?;
    assert!(ana.reread(&old).await?["valid_to"].is_string());
    ana.delete(&old).await?;
    ana.delete(&new).await?;
    ana.untrash(&old).await?;
    assert!(ana.reread(&old).await?["valid_to"].is_null());

    // An erased author's edits go from the trash. A colleague's later text stays, until it is erased by its words.
    let (trashed, corrected) = (
        ana.store("shop", "fact", "The ferry leaves at dawn").await?,
        ana.store("shop", "fact", "Lunch is free").await?,
    );
    bob.reword(&trashed, "The ferry leaves at zqnoon").await?;
    bob.reword(&corrected, "Lunch is zqcostly").await?;
    ana.reword(&corrected, "Lunch is zqcostly.").await?;
    ana.delete(&trashed).await?;
    operator.erase_by("author", &bob.author().await?).await?;
    ana.untrash(&trashed).await?;
    assert_eq!(ana.reread(&trashed).await?["content"], "The ferry leaves at dawn");
    assert_eq!(ana.reread(&corrected).await?["content"], "Lunch is zqcostly.");
    operator.erase_by("text", "zqcostly").await?;
    let export = ana.export().await?;
    assert!(!export.contains("zqnoon") && !export.contains("zqcostly"));

    operator.erase_by("text", "lanyards").await?;
    assert!(ana.untrash(&new).await.is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_keeps_its_own_work_and_undoes_no_erasure() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut dev = Dev::start_in(
        &folder.path().join("data"),
        &["--sites", "2"],
        &[("WAGGLE_CONFIG_HOME", &folder.path().to_string_lossy())],
    )?;
    let (here, there, operator) = (
        Site::of(&dev.ready)?,
        Site::of(&dev.ready["sites"][1])?,
        Member::operator(&dev)?,
    );
    dev.ready = dev.ready["sites"][1].clone();
    (dev.mcp_url, dev.admin_url) = (
        text(&dev.ready, "/mcp_url").to_owned(),
        text(&dev.ready, "/admin_url").to_owned(),
    );
    let peer = Member::operator(&dev)?.hire("Kei", &ALL).await?;
    let (ana, bob) = (operator.hire("Ana", &ALL).await?, operator.hire("Bob", &GRAPH).await?);
    let is_gone = async |member: &Member, node: &Value| {
        eventually(async || {
            ensure!(member.reread(node).await.is_err());
            Ok(())
        })
        .await
    };

    // Its versions and unshared links survive a deletion that is undone.
    let ferry = ana.store("shared", "fact", "The ferry leaves at dawn").await?;
    there.holds("dawn", true).await?;
    peer.reword(&ferry, "The ferry leaves at dusk").await?;
    let plan = peer.store("own", "fact", "The trip takes a day").await?;
    peer.tool(
        "store_edge",
        json!({"source_id": plan["id"], "target_id": ferry["id"], "relationship": "depends_on"}),
    )
    .await?;
    here.holds("dusk", true).await?;
    ana.delete(&ferry).await?;
    is_gone(&peer, &ferry).await?;
    ana.untrash(&ferry).await?;
    there.holds("depends_on", true).await?;
    assert_eq!(peer.reread(&ferry).await?["version"], 2);

    // Its deletion and its edit survive the erasure of an earlier editor.
    let (deleted, edited) = (
        ana.store("shared", "fact", "Badges are blue").await?,
        ana.store("shared", "fact", "Lunch is free").await?,
    );
    bob.reword(&deleted, "Badges are zqgreen").await?;
    bob.reword(&edited, "Lunch is zqcostly").await?;
    there.holds("zqcostly", true).await?;
    here.run("pause site-2").await?;
    peer.delete(&deleted).await?;
    peer.reword(&edited, "Lunch is on the terrace").await?;
    operator.erase_by("author", &bob.author().await?).await?;
    here.run("resume site-2").await?;
    here.holds("terrace", true).await?;
    is_gone(&ana, &deleted).await?;

    // A link's note that was erased in this site's trash does not return from the peer's.
    let one = ana.store("shared", "fact", "The kiosk opens at six").await?;
    let other = ana.store("shared", "fact", "Lockers are on the roof").await?;
    let link = ana
        .tool(
            "store_edge",
            json!({"source_id": one["id"], "target_id": other["id"], "relationship": "contradicts"}),
        )
        .await?;
    ana.tool(
        "resolve_conflict",
        json!({"edge_id": link["id"], "resolution_note": "see hazelnut"}),
    )
    .await?;
    there.holds("hazelnut", true).await?;
    ana.delete(&one).await?;
    is_gone(&peer, &one).await?;
    operator.erase_by("text", "hazelnut").await?;
    peer.untrash(&one).await?;
    here.holds("kiosk", true).await?;
    there.delivered_to("site-1").await?;
    here.holds("hazelnut", false).await?;

    // What left this site's trash before an erasure does not return from the peer's.
    let secret = ana.store("shared", "fact", "The pager code is walnut").await?;
    there.holds("walnut", true).await?;
    ana.delete(&secret).await?;
    is_gone(&peer, &secret).await?;
    ana.call("POST /api/trash/empty", json!({"confirm": true})).await?;
    operator.erase_by("text", "walnut").await?;
    peer.untrash(&secret).await?;
    is_gone(&peer, &secret).await?;
    here.holds("walnut", false).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_obeys_permissions_quotas_and_approvals_and_is_audited() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start_in(folder.path(), &[], &[])?;
    let operator = Member::operator(&dev)?;
    let (ana, bob) = (operator.hire("Ana", &ALL).await?, operator.hire("Bob", &GRAPH).await?);
    let outsider = operator
        .issue(json!({"name": "Cy", "scopes": ALL, "permissions": ["write=docs"]}))
        .await?;
    let mut deleted = Vec::new();
    for (project, content) in [
        ("shop", "Badges are blue"),
        ("shop", "The ferry leaves at dawn"),
        (".personal", "My locker is 7"),
    ] {
        let node = bob.store(project, "fact", content).await?;
        bob.delete(&node).await?;
        deleted.push(node);
    }
    assert_eq!(outsider.get("/api/trash").await?["items"], json!([]));
    assert!(outsider.untrash(&deleted[0]).await.is_err());
    assert!(!ana.get("/api/trash").await?.to_string().contains("locker"));

    operator
        .call("POST /api/admin/policy", json!({"policy": "[approvals]\nhold = true"}))
        .await?;
    assert!(bob.untrash(&deleted[0]).await.is_err());
    ana.untrash(&deleted[0]).await?;
    assert!(
        ana.get("/api/admin/audit-events?tenant_id=dev")
            .await?
            .to_string()
            .contains("trash.restored")
    );

    operator
        .call("PUT /api/admin/quotas", json!({"tenant_id": "dev", "memories": "1"}))
        .await?;
    let refused = ana.untrash(&deleted[1]).await;
    assert!(format!("{refused:?}").contains("quota"), "{refused:?}");
    dev.stop()
}
