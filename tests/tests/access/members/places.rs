//! A restricted project stays so wherever its rows go: in divided indexes, in backups and at peers.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_domain::state::tables::typed;
use waggle_tests::offline::Offline;
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

use super::server;
use waggle_tests::company::{ALL, Caller, Company, MARK, RESTRICTED, text};

fn offline(folder: &Path, words: &str) -> Result<Value> {
    let mut command = std::process::Command::new(workspace::binary()?);
    let done = command
        .args(words.split(' '))
        .arg("--json")
        .current_dir(folder)
        .output()?;
    ensure!(
        done.status.success(),
        "{words}: {}",
        String::from_utf8_lossy(&done.stderr)
    );
    Ok(serde_json::from_slice(&done.stdout)?)
}

/// Loses the cluster, and builds another from the backups.
fn recover(folder: &Path, dev: Dev) -> Result<(Dev, Value)> {
    dev.stop()?;
    std::fs::rename(folder.join("data"), folder.join("lost"))?;
    let secrets = "--pepper-file lost/secrets/pepper --cluster-secret-file lost/secrets/cluster-secret";
    let report = offline(folder, &format!("backup restore --from backups --data data {secrets}"))?;
    Ok((Dev::start(&folder.join("data"))?, report))
}

fn follow(company: &mut Company, dev: &Dev) -> Result<()> {
    company.operator = Caller::operator(dev)?;
    for caller in [&mut company.hana, &mut company.colleague, &mut company.administrator] {
        *caller = caller.at(dev);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn with_divided_indexes_and_personal_memory() -> Result<()> {
    let (folder, dev) = server()?;
    let mut company = Company::start(&dev).await?;
    company.hana.store(".personal", "My salary is my own business").await?;
    dev.stop()?;
    let data = folder.path().join("data");
    let stopped = Offline::open(&data)?;
    stopped.edit(|tables| {
        let at = typed::last_stamp(&*tables).wall;
        stopped.add_turns(tables, 0..20_000, at)
    })?;
    drop(stopped);
    let dev = Dev::start(&data)?;
    follow(&mut company, &dev)?;
    for query in ["salary band", "what happened today"] {
        eventually(async || {
            company
                .hana
                .finds("salary band", MARK)
                .await?
                .then_some(())
                .ok_or(anyhow::anyhow!("loading"))
        })
        .await?;
        assert!(!company.colleague.finds(query, MARK).await?);
    }
    for project in ["", "sales", "hr", "People Ops"] {
        for tool in ["query_graph", "prime_context"] {
            let arguments = json!({"project": project, "query": "salary band"});
            company.hana.agent(tool, arguments.clone()).await?;
            let told = company.colleague.agent(tool, arguments).await?;
            assert!(!told.contains(MARK), "{tool} in {project}: {told}");
        }
        let list = json!({"project": project, "order": "newest"});
        assert!(
            !company
                .colleague
                .call("POST /api/list", list)
                .await?
                .to_string()
                .contains(MARK)
        );
    }
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restore_nobody_is_let_in_until_the_members_are_confirmed() -> Result<()> {
    let (folder, dev) = server()?;
    let mut company = Company::start(&dev).await?;
    company.hana.store("legal", "The lawsuit is about a patent").await?;
    company.hana.store("handbook", "Holidays are 25 days").await?;
    let handbook = json!({"name": "handbook", "members": ["Hana"], "everybody_reads": true});
    company.hana.set_members(handbook).await?;
    offline(folder.path(), "backup create --data data --to backups")?;
    company
        .hana
        .set_members(json!({"name": "legal", "members": ["Hana"]}))
        .await?;
    offline(folder.path(), "backup create --data data --to backups --erasures-only")?;

    let (dev, report) = recover(folder.path(), dev)?;
    follow(&mut company, &dev)?;
    let names = report["suspended_projects"].as_array().into_iter().flatten();
    let names = Vec::from_iter(names.map(|project| text(project, "/name")));
    assert_eq!(names, ["handbook", "hr", "legal", "People Ops"]);
    let (hana, ben) = (&company.hana, &company.colleague);
    assert!(!hana.finds("salary band", MARK).await? && !hana.finds("lawsuit", "patent").await?);
    assert!(ben.finds("holidays", "25 days").await?);
    for project in ["hr", "handbook"] {
        assert_eq!(
            hana.say(project, "a-session-during-the-suspension", "Go on").await?.0,
            503
        );
    }

    let status_warns = async |expected: bool| {
        let status = Operator::of_cluster(&dev)?.run("status").await?.to_string();
        anyhow::ensure!(status.contains("4 projects are suspended") == expected, "{status}");
        Ok(())
    };
    eventually(async || status_warns(true).await).await?;
    let operator = Operator::of(&dev)?;
    let (code, _, shown) = operator.attempt("project confirm", "").await?;
    assert!(
        code == Some(2) && shown.contains("group:hr") && shown.contains("Gus"),
        "{shown}"
    );
    operator.run("project confirm --yes").await?;
    eventually(async || status_warns(false).await).await?;
    assert!(hana.finds("lawsuit", "patent").await? && !ben.finds("lawsuit", "patent").await?);
    company.assert_restricted(&[ben]).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenants_copy_is_restricted_without_members_and_a_rollback_keeps_todays() -> Result<()> {
    let (folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    for project in ["People Ops", "legal", "sales"] {
        hana.store(project, &format!("The budget of {project} is secret"))
            .await?;
    }
    hana.set_members(json!({"name": "People Ops", "members": ["Hana"]}))
        .await?;
    offline(folder.path(), "backup create --data data --to backups")?;
    for project in ["People Ops", "legal"] {
        hana.set_members(json!({"name": project, "members": ["Ben"]})).await?;
    }
    let restore = format!(
        "backup restore-tenant --from {}/backups --tenant dev",
        folder.path().display()
    );
    for flags in ["--into copy", "--replace dev"] {
        Operator::of_cluster(&dev)?.run(&format!("{restore} {flags}")).await?;
    }
    let reader = operator
        .issue("Reader", json!({"tenant_id": "copy", "scopes": ALL}))
        .await?;
    for (caller, expected) in [
        (&reader, [false, false, true]),
        (&hana, [false, false, true]),
        (&ben, [true; 3]),
    ] {
        for (project, expected) in ["People Ops", "legal", "sales"].into_iter().zip(expected) {
            let found = caller.finds("budget", &format!("of {project}")).await?;
            assert_eq!(found, expected, "{} in {project}", caller.name);
        }
    }
    reader.set_members(json!({"name": "legal", "add": ["Reader"]})).await?;
    assert!(reader.finds("budget", "of legal").await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn at_a_peer_nothing_of_it_arrives_until_it_is_opened() -> Result<()> {
    let ((_here, dev), (_there, peer)) = (server()?, server()?);
    let company = Company::start(&dev).await?;
    let (hana, a, b) = (&company.hana, Site::of(&dev.ready)?, Site::of(&peer.ready)?);
    a.join(&b, None).await?;
    let shared = a.run("share b * --turns --tenant-id dev").await?;
    assert!(text(&shared, "/warnings/0").contains("People Ops"), "{shared}");
    b.run("share a * --turns --tenant-id dev").await?;
    let refused = a.run("share b hr --tenant-id dev").await.expect_err("restricted");
    assert!(refused.to_string().contains("only members"), "{refused}");
    for project in RESTRICTED {
        b.store(project, "The other office has its own pay scale").await?;
    }
    b.store("sales", "The other office sells boats").await?;
    a.holds("sells boats", true).await?;
    b.holds("has a bonus", true).await?;
    a.delivered_to("b").await?;
    assert!(!b.export().await?.contains(MARK));
    assert!(!hana.finds("pay scale", "other office has").await?);
    assert_eq!(a.feed("b").await?["quarantined"], 0);

    let restricted = hana.set_members(json!({"name": "sales", "members": ["Hana"]})).await?;
    assert_eq!(restricted["sites"], json!(["b"]));
    hana.store("sales", "The discount is now secret").await?;
    let open = json!({"name": "People Ops", "confirm": true});
    hana.call("POST /api/admin/projects/open", open).await?;
    b.holds(MARK, true).await?;
    a.holds("own pay scale", true).await?;
    a.delivered_to("b").await?;
    let export = b.export().await?;
    assert!(export.contains("has a bonus") && !export.contains("now secret") && !export.contains("rose last year"));
    peer.stop().and(dev.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_takes_any_listed_name_and_nothing_restricted_or_unplaced() -> Result<()> {
    let ((_here, dev), (_there, peer)) = (server()?, server()?);
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let service = operator.issue("quoter", json!({"service": true})).await?;
    let list = json!({"repositories": ["Customer Support", "People Ops"]});
    hana.call("PUT /api/admin/team/repositories", list).await?;
    hana.set_members(json!({"name": "People Ops", "members": ["Hana"]}))
        .await?;
    hana.store("People Ops", "Severance is three months").await?;
    let note = json!({"label": "Hallam", "content": "Hallam is behind on payments", "node_type": "fact"});
    service.agent("store_node", note).await?;
    let exchange = json!({"user_message": "Initech is behind too", "assistant_response": "Noted."});
    service.agent("observe_conversation", exchange).await?;
    service.store("Field Sales", "The van needs tyres").await?;
    hana.store("Customer Support", "Refunds take five days").await?;

    let (a, b) = (Site::of(&dev.ready)?, Site::of(&peer.ready)?);
    let invited = a.run("invite b --as a --team --turns --tenant-id dev").await?;
    b.run(&format!("accept {} --yes", text(&invited, "/invitation")))
        .await?;
    b.holds("Refunds", true).await?;
    b.store("Customer Support", "Returns are free").await?;
    a.holds("Returns are free", true).await?;
    assert!(!b.export().await?.contains("tyres"));
    a.run("share b * --turns --tenant-id dev").await?;
    b.run("share a * --turns --tenant-id dev").await?;
    b.holds("tyres", true).await?;
    a.delivered_to("b").await?;
    let export = b.export().await?;
    for words in ["Severance", "Hallam", "Initech"] {
        assert!(!export.contains(words), "{words}");
    }
    peer.stop().and(dev.stop())
}
