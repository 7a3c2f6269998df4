//! Offices share the records of erased texts. A partner gets none, and what it brings back is refused.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::company::{ALL, Caller, text};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

const RECORDS: &str = "/api/admin/erasures/texts";

async fn administrator(dev: &Dev) -> Result<Caller> {
    Operator::of(dev)?.run("project add shop").await?;
    Caller::operator(dev)?.issue("Ida", json!({"scopes": ALL})).await
}

async fn import(caller: &Caller, source: &str) -> Result<Value> {
    let files = json!([{"path": "help.md", "text": "Call Hana on 555 0142."}]);
    caller
        .call(
            "POST /api/sources/import",
            json!({"project": "shop", "source": source, "files": files}),
        )
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_office_that_joins_later_masks_the_text_until_either_site_lifts_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let one = Dev::start(&folder.path().join("a"))?;
    let two = Dev::start(&folder.path().join("b"))?;
    let (paris, tokyo) = (Site::of(&one.ready)?, Site::of(&two.ready)?);
    let (ana, kei) = (administrator(&one).await?, administrator(&two).await?);
    let erased = ana
        .call("POST /api/admin/erasures", json!({"text": "555 0142"}))
        .await?;
    ana.store("shop", "The shop opens at nine").await?;
    let invited = paris.run("invite tokyo --as paris --team").await?;
    tokyo
        .run(&format!("accept {} --yes", text(&invited, "/invitation")))
        .await?;
    tokyo.holds("nine", true).await?;

    import(&kei, "wiki").await?;
    paris.holds("Call Hana on [REDACTED:erased].", true).await?;
    kei.call(&format!("DELETE {RECORDS}/{}", text(&erased, "/receipt")), json!({}))
        .await?;
    eventually(async || {
        ensure!(
            ana.get(RECORDS).await?["records"] == json!([]),
            "the record is still in force"
        );
        Ok(())
    })
    .await?;
    import(&kei, "wiki").await?;
    paris.holds("555 0142", true).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partners_import_of_the_same_file_leaves_the_masked_section() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let one = Dev::start(&folder.path().join("a"))?;
    let two = Dev::start(&folder.path().join("b"))?;
    let (a, b) = (Site::of(&one.ready)?, Site::of(&two.ready)?);
    let (ana, pia) = (administrator(&one).await?, administrator(&two).await?);
    a.join(&b, None).await?;
    a.run("share b shop --tenant-id dev").await?;
    b.run("share a shop --tenant-id dev").await?;
    import(&pia, "wiki").await?;
    a.holds("555 0142", true).await?;
    ana.call("POST /api/admin/erasures", json!({"text": "555 0142"}))
        .await?;
    import(&ana, "wiki").await?;
    b.holds("Call Hana on [REDACTED:erased].", true).await?;
    import(&pia, "wiki").await?;
    b.holds("Call Hana on [REDACTED:erased].", true).await?;
    b.holds("555 0142", false).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partner_gets_no_record_and_its_match_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let one = Dev::start(&folder.path().join("a"))?;
    let two = Dev::start(&folder.path().join("b"))?;
    let (a, b) = (Site::of(&one.ready)?, Site::of(&two.ready)?);
    let (ana, pia) = (administrator(&one).await?, administrator(&two).await?);
    a.join(&b, None).await?;
    a.run("share b * --tenant-id dev").await?;
    b.run("share a * --tenant-id dev").await?;
    ana.call("POST /api/admin/erasures", json!({"text": "555 0142"}))
        .await?;
    ana.store("shop", "The shop opens at nine").await?;
    b.holds("nine", true).await?;
    assert_eq!(pia.get(RECORDS).await?["records"], json!([]));

    import(&pia, "wiki").await?;
    pia.store("shop", "The depot opens at ten").await?;
    a.holds("depot", true).await?;
    assert!(!a.export().await?.contains("555 0142"));
    let log = ana.get("/api/admin/audit-events?type=erase.matched").await?;
    assert_eq!(log["events"][0]["actor_id"], "site:b", "{log}");
    one.stop().and(two.stop())
}
