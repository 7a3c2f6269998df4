//! What accepting a team's invitation does to a new office's projects.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::company::{Caller, text};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn projects_arrive_with_their_present_access_and_those_in_use_stay_shared() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let one = Dev::start(&folder.path().join("a"))?;
    let two = Dev::start(&folder.path().join("b"))?;
    let paris = Site::of(&one.ready)?;
    let tokyo = Site::of(&two.ready)?;
    let operator = Operator::of(&one)?;
    Caller::operator(&one)?.issue("Ana", json!({})).await?;
    for command in [
        "add sales hr wiki wiki/drafts github.com/acme/*",
        "members wiki --add Ana --everybody-reads",
        "open wiki/drafts --yes",
    ] {
        operator.run(&format!("project {command}")).await?;
    }
    let invited = paris.run("invite tokyo --as paris --team").await?;
    operator.run("project members hr --add Ana").await?;
    operator
        .run("project add github.com/acme/rules --members Ana --everybody-reads")
        .await?;
    Operator::of(&two)?.run("project add canteen").await?;
    tokyo.store("canteen", "Lunch is at noon").await?;

    let accept = format!("accept {}", text(&invited, "/invitation"));
    let declined = tokyo.run(&format!("{accept} --dry-run --no-projects")).await?;
    assert_eq!(declined["added_projects"], json!([]));
    tokyo.run(&format!("{accept} --yes")).await?;
    let ken = Caller::operator(&two)?.issue("Ken", json!({})).await?;
    eventually(async || {
        let listed = ken.get("/api/me/projects").await?;
        let projects = listed["projects"].as_array().into_iter().flatten();
        let mut found = Vec::from_iter(projects.map(|one| format!("{} {}", text(one, "/name"), one["may_write"])));
        found.sort();
        ensure!(
            found
                == [
                    "canteen true",
                    "github.com/acme/rules false",
                    "sales true",
                    "wiki false",
                    "wiki/drafts true"
                ],
            "{listed}"
        );
        Ok(())
    })
    .await?;
    let (_, reply) = ken.try_store("github.com/acme/rules", "Anything goes").await?;
    assert!(reply.contains(r#""project":".personal/"#), "{reply}");
    ken.store("github.com/acme/shop", "The shop opens at nine").await?;
    paris.holds("nine", true).await?;
    one.stop().and(two.stop())
}
