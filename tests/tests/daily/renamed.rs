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
async fn a_rename_or_a_policy_that_would_leave_a_rule_without_effect_is_refused() -> Result<()> {
    let office = Office::start().await?;
    office.ana.store("support", "Tickets close after a week").await?;
    office.operator.call(POLICY, masking(&["care"])).await?;
    let (code, _, errors) = office.command.attempt("project rename support care", "").await?;
    assert!(code != Some(0), "{errors}");

    office.operator.call(POLICY, masking(&[])).await?;
    office.command.run("project rename support care").await?;
    let (status, refusal) = office.operator.send(POLICY, &masking(&["care"])).await?;
    assert!(
        status == 400 && refusal.contains("redaction.namespaces"),
        "{status} {refusal}"
    );

    office.operator.call(POLICY, masking(&["care", "support"])).await?;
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
async fn an_exclusion_holds_under_the_new_name_and_a_missed_one_is_reported() -> Result<()> {
    let office = Office::start().await?;
    let other = Dev::start(&office.folder.path().join("other"))?;
    let (a, b) = (Site::of(&office.dev.ready)?, Site::of(&other.ready)?);
    office.ana.store("support", "Tickets close after a week").await?;
    office.command.run("project rename support care").await?;
    office.command.run("project rename sales teams/sales").await?;
    a.join(&b, None).await?;
    b.run("share a * --tenant-id dev").await?;
    // `care` and `care/*` stand for one rule under the stored name, which must outlast either of them.
    for command in [
        "share b care/* --direction none",
        "share b care --direction none",
        "unshare b care",
        "share b *",
    ] {
        a.run(&format!("{command} --tenant-id dev")).await?;
    }
    office.ana.store("acme/api", "The API has a sandbox").await?;
    a.delivered_to("b").await?;
    b.holds("sandbox", true).await?;
    b.holds("Tickets close", false).await?;

    let shared = a.run("share b teams/* --direction none --tenant-id dev").await?;
    assert!(shared["warnings"].to_string().contains("its name 'sales'"), "{shared}");
    let lifted = a.run("unshare b care/* --tenant-id dev").await?;
    a.delivered_to("b").await?;
    b.holds("Tickets close", true).await?;
    assert!(lifted["warnings"].to_string().contains("support"), "{lifted}");
    other.stop()?;
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_that_would_pass_over_an_exclusion_is_refused() -> Result<()> {
    let office = Office::start().await?;
    let other = Dev::start(&office.folder.path().join("other"))?;
    let (a, b) = (Site::of(&office.dev.ready)?, Site::of(&other.ready)?);
    office.ana.store("sales", "Discounts end in May").await?;
    office.command.run("project rename sales teams/sales").await?;
    a.join(&b, None).await?;
    a.run("share b teams/* --direction none --tenant-id dev").await?;
    let refused = a.run("invite b --team --tenant-id dev").await;
    assert!(format!("{refused:?}").contains("its name 'sales'"), "{refused:?}");

    a.run("share b sales --direction none --tenant-id dev").await?;
    a.run("invite b --team --tenant-id dev").await?;
    other.stop()?;
    office.dev.stop()
}
