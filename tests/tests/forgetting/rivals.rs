//! Two writers replace one memory.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::site::eventually;

use super::{Office, handle, memories, note};

fn successor(content: &str, replaced: &[&str]) -> Value {
    json!({"project": "p", "label": content, "content": content, "node_type": "note", "supersedes": replaced})
}

#[tokio::test(flavor = "multi_thread")]
async fn the_second_agent_is_shown_the_first() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let task = note(cara, "p", "The rotation of the secret is open.").await?;
    let claims = ["A robot does the rotation.", "It waits for the night shift."];
    let (first, second) = tokio::try_join!(
        cara.agent("store_node", successor(claims[0], &[&task])),
        ben.agent("store_node", successor(claims[1], &[&task])),
    )?;
    let mut sides = [(first, cara, claims[0]), (second, ben, claims[1])];
    sides.sort_by_key(|(reply, ..)| !reply.starts_with("Stored"));
    let [(won, winner, winners_claim), (lost, loser, losers_claim)] = sides;
    let won = handle(&won)?;
    assert!(lost.contains(&won) && lost.contains(&winner.name), "{lost}");
    let current = async || {
        let all = memories(cara, "p").await?;
        anyhow::Ok(all.iter().filter(|node| node["state"] == "current").count())
    };
    assert_eq!(current().await?, 1);

    let repeated = loser.agent("store_node", successor(winners_claim, &[&task])).await?;
    assert!(repeated.contains(&format!("Already known as {won}")), "{repeated}");
    let insisted = loser
        .agent("store_node", successor(losers_claim, &[&task, &won]))
        .await?;
    assert!(insisted.starts_with("Stored") && current().await? == 1, "{insisted}");
    let by_program = loser
        .tool("store_node", successor("The vendor has done it.", &[&task]))
        .await;
    assert!(by_program.unwrap_err().to_string().contains(losers_claim));
    assert_eq!(current().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_sites_get_a_conflict_unless_they_agree() -> Result<()> {
    let paris = Office::start().await?;
    let tokyo = Office::start().await?;
    let [a, b] = paris.join(&tokyo).await?;
    let disputed = paris.cara.store("p", "Refunds are approved by Marie").await?;
    let agreed = paris.cara.store("p", "The depot closes at five").await?;
    b.holds("closes at five", true).await?;
    a.run("pause b").await?;
    b.run("pause a").await?;
    for (office, content) in [
        (&paris, "Since January, Jean signs off every refund"),
        (&tokyo, "Such requests go to the finance desk in Osaka"),
    ] {
        office.cara.tool("store_node", successor(content, &[&disputed])).await?;
        office
            .cara
            .tool("store_node", successor("The depot closes at six", &[&agreed]))
            .await?;
    }
    a.run("resume b").await?;
    b.run("resume a").await?;
    a.delivered_to("b").await?;
    b.delivered_to("a").await?;
    for office in [&paris, &tokyo] {
        eventually(async || {
            let conflicts = office.ben.tool("list_conflicts", json!({})).await?["conflicts"].take();
            let is_theirs = conflicts.to_string().contains("Osaka");
            ensure!(
                is_theirs && conflicts.as_array().map(Vec::len) == Some(1),
                "{conflicts}"
            );
            Ok(())
        })
        .await?;
    }
    Ok(())
}
