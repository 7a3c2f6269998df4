//! Two offices that share only the team's lines.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::site::{Site, eventually};

use super::team::Team;
use super::{Member, text};

impl Member {
    async fn learns_name(&self, of: &Member, expected: Option<&str>) -> Result<()> {
        let route = format!("/api/authors?authors=site:paris/key:{}", text(&of.created, "/key_id"));
        eventually(async || {
            let found = self.get(&route).await?;
            ensure!(found["authors"][0]["name"].as_str() == expected, "{found}");
            Ok(())
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_teams_lines_cross_alone_with_the_names_of_their_writers() -> Result<()> {
    let paris = Team::start().await?;
    let tokyo = Team::start().await?;
    let inviter = Site::of(&paris.dev.ready)?;
    let guest = Site::of(&tokyo.dev.ready)?;
    let note = paris.stayer.store("shop", "fact", "The shop opens at nine").await?;
    paris.leaver.store(".all", "rule", "Never mention the merger").await?;
    inviter.run("invite tokyo --as paris --share * --turns").await?;
    let invited = inviter.run("invite tokyo --as paris --share .all").await?;
    guest
        .run(&format!("accept {} --yes", text(&invited, "/invitation")))
        .await?;
    assert_eq!(
        inviter.feed("tokyo").await?["rules"],
        guest.feed("paris").await?["rules"]
    );
    guest.holds("merger", true).await?;
    tokyo.stayer.learns_name(&paris.leaver, Some("Leaver at paris")).await?;
    tokyo.stayer.learns_name(&paris.stayer, None).await?;
    tokyo.lead.assert_has(&[], &["nine"]).await?;

    // A note that becomes the team's crosses then.
    let route = format!("POST /api/graph/nodes/{}/scope", text(&note, "/id"));
    paris.stayer.call(&route, json!({"project": ".all"})).await?;
    guest.holds("nine", true).await?;
    tokyo.stayer.learns_name(&paris.stayer, Some("Stayer at paris")).await?;
    let told = tokyo
        .lead
        .for_user("shop/users/ida")
        .call("POST /api/context", json!({"query": "merger and shop hours"}))
        .await?
        .to_string();
    assert!(!told.contains("mention") && !told.contains("nine"), "{told}");
    inviter.delivered_to("tokyo").await?;
    assert_eq!(guest.run("verify paris --dry-run").await?["equal"], true);

    let links = tokyo.lead.get("/api/admin/team/sites").await?;
    assert_eq!(links["peers"][0]["feeds"][0]["inbound"], json!([".all"]));
    assert_eq!(tokyo.stayer.status("GET /api/admin/team/sites", json!({})).await?, 403);
    assert_eq!(
        tokyo
            .lead
            .status("POST /api/admin/sites/paris/pause", json!({}))
            .await?,
        403
    );

    paris.erase_leaver().await?;
    guest.holds("merger", false).await?;
    tokyo.stayer.learns_name(&paris.leaver, None).await?;
    inviter.run("names tokyo off").await?;
    tokyo.stayer.learns_name(&paris.stayer, None).await
}
