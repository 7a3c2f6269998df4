//! A rule holds under every name of its project, and a command says what it changes on a link.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;

use super::Office;

const POLICY: &str = "POST /api/admin/policy?tenant_id=dev";

fn masking(projects: &[&str]) -> Value {
    let mut policy = "[repositories]\nshared = [\"sales\", \"support\", \"acme/*\"]\n".to_owned();
    for project in projects {
        policy += &format!("[redaction.namespaces.\"{project}\"]\nmask = [\"email\"]\n");
    }
    json!({"policy": policy})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_for_the_new_name_masks() -> Result<()> {
    let office = Office::start().await?;
    office.ana.store("support", "Tickets close after a week").await?;
    office.operator.call(POLICY, masking(&["care"])).await?;
    office.command.run("project rename support care").await?;
    office
        .ben
        .store("care", "The escalation goes to lead@shop.example")
        .await?;
    assert!(office.ana.finds("escalation", "escalation goes").await?);
    assert!(!office.ana.finds("escalation", "lead@shop.example").await?);
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_and_a_key_work_under_the_new_name() -> Result<()> {
    let office = Office::start().await?;
    office.ana.store("support", "Tickets close after a week").await?;
    office.command.run("project rename support care").await?;
    let rules = json!({"service": true, "permissions": ["write=care"]});
    let bot = office.operator.issue("triage", rules).await?;
    bot.store("care", "Refunds need a receipt").await?;
    assert!(bot.finds("tickets", "after a week").await?);
    assert_eq!(bot.try_store("sales", "Discounts end in May").await?.0, 403);

    let quota = json!({"namespace": "care", "memories": "2"});
    office
        .operator
        .call("PUT /api/admin/quotas?tenant_id=dev", quota)
        .await?;
    let (_, refusal) = office
        .ben
        .try_store("care", "Chats are answered within an hour")
        .await?;
    assert!(refusal.contains("quota_exceeded"), "{refusal}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exclusion_holds_under_each_name_until_the_project_is_shared() -> Result<()> {
    let office = Office::start().await?;
    let other = Dev::start(&office.folder.path().join("other"))?;
    let (a, b) = (Site::of(&office.dev.ready)?, Site::of(&other.ready)?);
    office.ana.store("support", "Tickets close after a week").await?;
    office.command.run("project rename support care").await?;
    office.command.run("project rename sales teams/sales").await?;
    a.join(&b, None).await?;
    b.run("share a * --tenant-id dev").await?;
    for command in [
        "share b care/* --direction none",
        "share b care --direction none",
        "unshare b care",
        "unshare b teams/*",
        "share b *",
    ] {
        a.run(&format!("{command} --tenant-id dev")).await?;
    }
    office.ana.store("sales", "Discounts end in May").await?;
    office.ana.store("acme/api", "The API has a sandbox").await?;
    a.delivered_to("b").await?;
    b.holds("sandbox", true).await?;
    b.holds("Tickets close", false).await?;

    b.holds("Discounts", false).await?;

    a.run("share b care --tenant-id dev").await?;
    b.holds("Tickets close", true).await?;
    b.holds("Discounts", false).await?;
    other.stop()?;
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_passes_over_no_exclusion() -> Result<()> {
    let office = Office::start().await?;
    let other = Dev::start(&office.folder.path().join("other"))?;
    let (a, b) = (Site::of(&office.dev.ready)?, Site::of(&other.ready)?);
    office.ana.store("sales", "Discounts end in May").await?;
    office.command.run("project rename sales teams/sales").await?;
    a.join(&b, None).await?;
    a.run("share b teams/* --direction none --tenant-id dev").await?;
    office.ana.store("support", "Tickets close after a week").await?;
    b.run("share a * --tenant-id dev").await?;
    a.run("invite b --team --tenant-id dev").await?;
    let rules = a.feed("b").await?["rules"].take();
    let sent = |name: &str| {
        rules
            .as_array()
            .into_iter()
            .flatten()
            .any(|rule| rule["pattern"] == name && rule["send"] == true)
    };
    assert!(sent("support") && !sent("sales") && !sent("teams/sales"), "{rules}");
    other.stop()?;
    office.dev.stop()
}
