//! Projects with members: every kind of caller at every tool and route.

mod lifecycle;
mod managing;
mod moving;
mod places;
mod recording;

use anyhow::Result;
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::company::{Caller, Company, sweep};
use waggle_tests::server::Dev;

fn server() -> Result<(TempDir, Dev)> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    Ok((folder, dev))
}

/// The counts and names that a caller is told about the whole tenant.
async fn statistics(caller: &Caller) -> Result<Value> {
    let mut all = Vec::new();
    for (route, fields) in [
        (
            "POST /api/tools/get_stats",
            "total_nodes total_edges total_turns total_sessions open_conflicts node_type_breakdown",
        ),
        (
            "POST /api/tools/list_context_scopes",
            "projects agent_ids session_ids namespaces",
        ),
        ("POST /api/tools/get_topics", "total_clusters"),
        ("GET /api/transcripts/stats", "namespaces"),
        ("GET /api/approvals", "approvals"),
        ("GET /api/trash", "items"),
    ] {
        let (status, response) = caller.send(route, &json!({})).await?;
        let response: Value = serde_json::from_str(&response)?;
        for field in fields.split(' ').filter(|_| status == 200) {
            assert!(!response[field].is_null(), "no {field} in {response}");
            all.push(json!([field, response[field]]));
        }
    }
    Ok(all.into())
}

#[test]
fn every_tool_and_route_has_a_call_or_an_exemption() -> Result<()> {
    assert_eq!(
        sweep::uncovered()?,
        Vec::<String>::new(),
        "add them to tests/src/company/calls.rs"
    );
    Ok(())
}

/// Nobody has personal memory here, because that alone would put every caller behind a filter.
#[tokio::test(flavor = "multi_thread")]
async fn no_operation_shows_a_project_to_a_non_member() -> Result<()> {
    let (_folder, dev) = server()?;
    let mut company = Company::found(Caller::operator(&dev)?).await?;
    let mut unclaimed = company.colleague.clone();
    unclaimed.name = "the key of the trial server".to_owned();
    unclaimed.key.clone_from(&dev.api_key);
    company.other_outsiders.push(unclaimed);
    let mut before = Vec::new();
    for outsider in company.outsiders() {
        before.push(statistics(outsider).await?);
    }
    company.fill().await?;
    let requests = company.requests().await?;
    let state = company.state().await?;

    for member in company.members() {
        company.assert_shown_to(member, &requests).await?;
    }
    for (outsider, before) in company.outsiders().zip(before) {
        assert_eq!(statistics(outsider).await?, before, "{}", outsider.name);
    }
    for outsider in company.outsiders() {
        company.assert_hidden_from(outsider, &requests).await?;
        assert_eq!(company.state().await?, state, "{} has changed a project", outsider.name);
    }
    dev.stop()
}
