//! What an agent gets of a page.

use anyhow::Result;
use serde_json::json;

use super::Office;

#[tokio::test(flavor = "multi_thread")]
async fn hits_have_their_lines_order_status_and_neighbours() -> Result<()> {
    let office = Office::start().await?;
    let steps = "# Step 1\nTo fail the database over, stop the writers.\n\
                 # Step 2\nTo fail the database over, promote the replica.\n\
                 # Step 3\nTo fail the database over, move the address.\n";
    let code = "# Cache\n```sh\n# empties it\nredis-cli flushall\n```\n";
    office.write(
        "wiki/runbook.md",
        format!("---\nstatus: deprecated\n---\n{steps}{code}"),
    )?;
    for copy in ["a", "b", "c"] {
        office.write(&format!("wiki/{copy}/lunch.md"), "# Lunch\nThe canteen opens at noon.")?;
    }
    office.import("wiki").await?;
    let search = async |query: &str| office.ben.agent("query_graph", json!({"query": query})).await;

    let found = search("fail the database over").await?;
    let places = ["Step 1", "Step 2", "Step 3"].map(|step| found.find(step));
    assert!(places[0].is_some() && places.is_sorted(), "{found}");
    assert!(
        found.contains("status deprecated") && found.contains("undated"),
        "{found}"
    );
    assert!(!found.contains("outdated"), "{found}");

    let found = search("redis-cli flushall").await?;
    assert!(found.contains("\n  # empties it\n  redis-cli flushall\n"), "{found}");
    let found = search("When does the canteen open?").await?;
    assert_eq!(found.matches("opens at noon").count(), 1, "{found}");

    let around = json!({"memory_id": office.id_of("Step 2").await?, "around": 1});
    let replayed = office.ben.tool("memory_replay", around).await?;
    let labels = [0, 1, 2, 3].map(|number| replayed["sections"][number]["label"].as_str());
    let expected = [1, 2, 3].map(|step| format!("runbook.md › Step {step}"));
    assert_eq!(Vec::from_iter(labels.into_iter().flatten()), expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_without_a_date_comes_last_in_an_order_by_time() -> Result<()> {
    let office = Office::start().await?;
    let dated = "---\ndate: 2024-03-01\n---\n# Parking\nBicycle parking is in the yard.";
    office.write("wiki/dated.md", dated)?;
    office.write("wiki/plain.md", "# Parking\nCar parking is in the garage.")?;
    office.import("wiki").await?;
    for order in ["newest", "oldest"] {
        let search = json!({"query": "parking", "order": order});
        let found = office.ben.agent("query_graph", search).await?;
        let places = ["yard", "garage"].map(|word| found.find(word));
        assert!(places[0].is_some() && places.is_sorted(), "{order}: {found}");
    }
    Ok(())
}
