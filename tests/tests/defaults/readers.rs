//! Nobody reads what was not shared with them.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::company::{Caller, Company, MARK, note, text};

use super::{Firm, export};

const ALICE: &str = "shop/users/alice";

async fn context(service: &Caller, project: &str, query: &str) -> Result<String> {
    let asked = json!({"project": project, "query": query});
    Ok(service.call("POST /api/context", asked).await?.to_string())
}

/// The sweep of the restricted projects, on rows that are private only because nobody has listed their project.
#[tokio::test(flavor = "multi_thread")]
async fn no_operation_shows_what_a_person_wrote_before_anything_was_listed() -> Result<()> {
    let firm = Firm::start().await?;
    let company = Company::without_settings(firm.operator.clone(), super::TENANT).await?;
    let requests = company.requests().await?;
    for outsider in company.outsiders() {
        company.assert_hidden_from(outsider, &requests).await?;
    }
    ensure!(company.hana.finds("salary band", MARK).await?);
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_is_shared_from_the_moment_that_it_is_listed() -> Result<()> {
    let firm = Firm::start().await?;
    firm.hana.store("shop", "The kettles cost nine euros").await?;
    firm.hana.store("", "The kettles come from Leeds").await?;
    firm.edit(json!({"action": "add", "name": "shop"})).await?;
    firm.hana.store("shop", "The kettles have a lid").await?;
    let read = export(&firm.ben).await?;
    ensure!(read.contains("a lid") && !read.contains("nine euros") && !read.contains("Leeds"));

    firm.apply("[trash]\ndays = 30\n").await?;
    firm.hana.store("shop", "The kettles whistle").await?;
    firm.hana.store("diary", "The kettles bore me").await?;
    let read = export(&firm.ben).await?;
    ensure!(read.contains("whistle") && !read.contains("bore me"));
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn end_users_are_written_to_and_read_only_by_name() -> Result<()> {
    let firm = Firm::sharing("shop").await?;
    let app = &firm.service;
    app.store(ALICE, "Alice takes sertraline with her kettle").await?;
    app.store("shop/users", "Every kettle has a warranty").await?;
    let margin = app.store("", "Our margin on a kettle is 61 percent").await?;
    assert_eq!(app.store("", "Our margin on a kettle is 61 percent").await?, margin);

    let hers = context(app, ALICE, "kettle").await?;
    ensure!(
        hers.contains("sertraline") && hers.contains("warranty") && !hers.contains("61 percent"),
        "{hers}"
    );
    let nobodys = context(app, "", "kettle").await?;
    ensure!(
        nobodys.contains("61 percent") && !nobodys.contains("sertraline"),
        "{nobodys}"
    );
    ensure!(context(app, "shop/users", "kettle").await?.contains("sertraline"));
    ensure!(!firm.ben.finds("kettle", "sertraline").await?);
    ensure!(export(&firm.admin).await?.contains("sertraline"));
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_model_recognises_and_replaces_what_was_stored_without_a_project() -> Result<()> {
    let firm = Firm::start().await?;
    let old = firm.service.store("", "The depot opens at six").await?;
    firm.service
        .agent("store_node", note("", "The depot opens at six"))
        .await?;
    assert_eq!(firm.service.tool("get_stats", json!({})).await?["total_nodes"], 1);
    let mut successor = note("", "The depot opens at seven");
    successor["supersedes"] = json!([old]);
    firm.service.agent("store_node", successor).await?;
    ensure!(firm.ben.finds("depot", "at seven").await?);
    assert_eq!(
        firm.ben.get(&format!("/api/graph/nodes/{old}")).await?["state"],
        "closed"
    );
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_that_moves_into_personal_memory_leaves_its_project() -> Result<()> {
    let firm = Firm::sharing("shop").await?;
    let id = firm.hana.store("shop", "Olga is seeing a lawyer").await?;
    let (is_done, printed) = firm.run(&firm.hana, &format!("memory edit {id} --move-to .personal"))?;
    ensure!(is_done, "{printed}");
    ensure!(!export(&firm.ben).await?.contains("lawyer") && !firm.ben.finds("Olga", "lawyer").await?);
    let own = firm.hana.get("/api/graph/nodes?project=.personal").await?;
    assert_eq!(own["nodes"][0]["node_type"], "fact");
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_with_an_unlisted_project_is_refused_with_the_remedy() -> Result<()> {
    let firm = Firm::sharing("shop").await?;
    let stranger = firm.operator.issue("Kei", json!({})).await?;
    stranger.store("depot", "The depot opens at six").await?;
    std::fs::write(firm.folder.path().join("depot.json"), export(&stranger).await?)?;

    let (is_done, printed) = firm.run(&firm.hana, "import depot.json")?;
    ensure!(!is_done && printed.contains("waggle project add 'depot'"), "{printed}");
    ensure!(!export(&firm.hana).await?.contains("opens at six"));
    let (is_done, printed) = firm.run(&firm.hana, "import depot.json --project shop")?;
    ensure!(
        is_done && export(&firm.ben).await?.contains("opens at six"),
        "{printed}"
    );
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_of_the_original_command_is_a_services() -> Result<()> {
    let firm = Firm::start().await?;
    let (is_done, printed) = firm.run(&firm.operator, "create-api-key --tenant-id firm --name agents --json")?;
    ensure!(is_done, "{printed}");
    let mut created = serde_json::Deserializer::from_str(&printed).into_iter();
    let mut agents = firm.service.clone();
    text(&created.next().unwrap_or(Ok(json!({})))?, "/raw_api_key").clone_into(&mut agents.key);
    agents.store("", "The depot opens at six").await?;
    ensure!(export(&firm.ben).await?.contains("opens at six"));
    firm.stop()
}
