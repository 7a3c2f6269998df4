//! Finding what a service has written or reworded.

use anyhow::Result;
use serde_json::json;
use waggle_tests::company::text;

use super::{Office, list};

#[tokio::test(flavor = "multi_thread")]
async fn notes_are_listed_by_their_last_wording_and_its_date() -> Result<()> {
    let office = Office::start().await?;
    let bot = office.operator.issue("triage", json!({"service": true})).await?;
    office.ana.store("support", "Tickets close after a week").await?;
    let reworded = office.ana.store("support", "Refunds need a receipt").await?;
    let own = bot.store("support", "Chats are answered within an hour").await?;
    bot.tool(
        "update_node",
        json!({"node_id": reworded, "content": "Refunds need nothing"}),
    )
    .await?;

    let ids = async |filter: &str| -> Result<Vec<String>> {
        let page = office
            .ana
            .get(&format!("/api/graph/nodes?project=support&{filter}"))
            .await?;
        let mut all = Vec::from_iter(list(&page, "nodes")?.iter().map(|node| text(node, "/id").to_owned()));
        all.sort();
        Ok(all)
    };
    let mut both = vec![reworded.clone(), own.clone()];
    both.sort();
    for order in ["", "&order=newest", "&order=oldest"] {
        assert_eq!(ids(&format!("worded_by={}{order}", bot.id)).await?, both, "{order}");
        assert_eq!(
            ids(&format!("person={}{order}", bot.id)).await?,
            std::slice::from_ref(&own)
        );
        assert_eq!(ids(&format!("updated_since=2020-01-01{order}")).await?.len(), 3);
        assert!(ids(&format!("updated_before=2020-01-01{order}")).await?.is_empty());
    }
    Ok(())
}
