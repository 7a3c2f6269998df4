//! Changing who is a member, and what administrators are told.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::operator::Operator;

use super::server;
use crate::access::gateway::Gateway;
use crate::access::provider::{Provider, SigningKey, unix_seconds};
use waggle_tests::company::{ALL, Caller, text};

const BAND: &str = "The salary band starts at 88,000";

async fn reads_hr(caller: &Caller) -> Result<bool> {
    caller.finds("salary band", "88,000").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_opens_only_when_an_administrator_agrees_to_that() -> Result<()> {
    let (_folder, dev) = server()?;
    let (operator, command) = (Caller::operator(&dev)?, Operator::of(&dev)?);
    let hana = operator.issue("Hana", json!({})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    ben.store("hr", BAND).await?;
    assert_eq!(command.attempt("project members rh --add Hana", "").await?.0, Some(3));

    let added = command.run("project add hr sales --members Hana").await?;
    assert_eq!(added["repositories"], json!(["*", "hr", "sales"]));
    assert_eq!(text(&added, "/changes/0/writers_losing_access/0/name"), "Ben");
    command.run("project open sales --yes").await?;
    let own = command.run("project list --for Ben").await?;
    assert_eq!(own["projects"].as_array().map(Vec::len), Some(2), "{own}");
    let (status, refusal) = ben.try_store("hr", "Bands rise").await?;
    assert!(status == 422 && refusal.contains("not_a_member"), "{refusal}");

    // None of these opens it.
    command.run("project rename hr people").await?;
    assert!(reads_hr(&hana).await? && !reads_hr(&ben).await?);
    command.run("project remove hr").await?;
    let policy = json!({"policy": "[repositories]\nshared = [\"hr\", \"people\"]\n"});
    operator.call("POST /api/admin/policy?tenant_id=dev", policy).await?;
    assert_eq!(ben.try_store("people", "Bands rise").await?.0, 422);
    command.run("project members hr --remove Hana").await?;
    for words in ["project open hr", "project members hr --everybody-reads"] {
        let (code, _, asked) = command.attempt(words, "y\n").await?;
        assert!(code == Some(2) && asked.contains("memories: 1,"), "{asked}");
    }
    assert!(!reads_hr(&hana).await? && !reads_hr(&ben).await?);

    command.run("project open hr --yes").await?;
    assert!(reads_hr(&ben).await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_reads_after_adding_themselves_which_the_audit_log_records() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let ada = operator.issue("Ada", json!({"scopes": ALL})).await?;
    let triage = operator
        .issue("triage", json!({"service": true, "permissions": ["write=hr"]}))
        .await?;
    let confined = operator
        .issue("Confined", json!({"scopes": ALL, "permissions": ["write=hr"]}))
        .await?;
    ada.set_members(json!({"name": "hr", "members": ["triage"]})).await?;
    triage.store("hr", BAND).await?;
    assert!(!reads_hr(&ada).await?);
    let author = triage.get("/api/me").await?;
    let rotate = format!(
        "POST /api/admin/keys/{}/rotate",
        &text(&author, "/author")["key:".len()..]
    );
    assert_eq!(confined.send(&rotate, &json!({})).await?.0, 403);

    ada.set_members(json!({"name": "hr", "add": ["Ada"]})).await?;
    assert!(reads_hr(&ada).await?);
    let events = ada.get("/api/admin/audit-events?type=project.members.changed").await?;
    let is_hers = |event: &Value| event["action"] == "create" && event["resource_ids"] == json!(["hr", ada.id]);
    assert!(
        events["events"].as_array().is_some_and(|all| all.iter().any(is_hers)),
        "{events}"
    );
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_follows_its_people_and_a_readmission_restores_no_membership() -> Result<()> {
    let (_folder, dev) = server()?;
    let (operator, command) = (Caller::operator(&dev)?, Operator::of(&dev)?);
    let hana = operator.issue("Hana", json!({})).await?;
    command.run("project add hr --members group:HR").await?;
    command.run("person edit Hana --groups hr,choir").await?;
    hana.store("hr", BAND).await?;
    command.run("person edit Hana --groups choir").await?;
    assert!(!reads_hr(&hana).await?);

    command.run("person edit Hana --groups hr,choir").await?;
    command.run("project members hr --add Hana").await?;
    command.run("person remove Hana").await?;
    let readmitted = command.run("person edit Hana --readmit").await?;
    assert_eq!(readmitted["groups"], json!(["choir"]));
    assert!(!reads_hr(&operator.issue("Hana", json!({"person": hana.id})).await?).await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_providers_group_is_apart_from_one_of_the_same_name() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let signing_key = SigningKey::new("first")?;
    let provider = Provider::start(&signing_key).await?;
    let settings = [
        ("GATEWAY__PUBLIC_URL", "https://memory.example.org"),
        ("GATEWAY__PUBLIC_HOSTS", "memory.example.org"),
        ("OIDC__ISSUER", provider.issuer.as_str()),
        ("OIDC__ALGORITHMS", "ES256"),
        ("OIDC__GRANTS", "staff -> dev graph:read graph:write"),
    ];
    let gateway = Gateway::start(folder.path(), &settings)?;
    let without_provider = Caller::operator(&gateway.dev)?
        .issue("Ada", json!({"scopes": ALL}))
        .await?;
    let members = json!({"name": "hr", "members": ["idp:hr", "group:pay"]});
    assert!(without_provider.set_members(members.clone()).await.is_err());
    let mut ada = without_provider;
    ada.urls = [&gateway.address, &gateway.admin_address].map(|address| format!("http://{address}"));
    ada.set_members(members).await?;
    let signed_in = |subject: &str, group: &str| {
        let mut caller = ada.clone();
        caller.key = signing_key.sign(&json!({
            "iss": provider.issuer, "aud": "https://memory.example.org/mcp", "sub": subject,
            "exp": unix_seconds() + 600, "groups": ["staff", group], "scope": "graph:read graph:write",
        }))?;
        anyhow::Ok(caller)
    };
    signed_in("hana", "hr")?.store("hr", BAND).await?;
    assert!(reads_hr(&signed_in("gus", "hr")?).await?);
    assert!(!reads_hr(&signed_in("hana", "pay")?).await?);
    ada.call(&format!("POST /api/admin/people/{}", ada.id), json!({"groups": ["hr"]}))
        .await?;
    assert!(!reads_hr(&ada).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keys_rule_names_any_project_and_the_teams_lines() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let ben = operator.issue("Ben", json!({})).await?;
    let rules = json!(["read=.all", "write=.all", "write=customer support"]);
    let triage = operator
        .issue("triage", json!({"service": true, "permissions": rules}))
        .await?;
    ben.store(".all", "The office opens at nine").await?;
    ben.store("Field Sales", "The van opens at eight").await?;
    triage.store("Customer Support", "The hotline opens at ten").await?;
    for (words, expected) in [("at nine", true), ("at ten", true), ("at eight", false)] {
        assert_eq!(triage.finds("when it opens", words).await?, expected, "{words}");
    }
    // Without a project, a note would reach every end user.
    assert_eq!(triage.try_store("", "Refunds are rare").await?.0, 403);
    triage.store(".all", "Refunds are rare").await?;
    let keys = operator.get("/api/admin/keys?tenant_id=dev").await?;
    assert!(keys.to_string().contains(&rules.to_string()), "{keys}");
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_approves_their_own_write_under_a_key_that_calls_do_not_carry() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let ada = operator.issue("Ada", json!({"scopes": ALL})).await?;
    let mut keys = Vec::new();
    for _ in 0..66 {
        let key = operator.issue("Ada", json!({"person": ada.id})).await?;
        keys.push((key.get("/api/me").await?["author"].to_string(), key));
    }
    keys.sort_by(|a, b| a.0.cmp(&b.0));
    let policy = json!({"policy": "[approvals.namespaces.\"shop\"]\nhold = true\n"});
    operator.call("POST /api/admin/policy?tenant_id=dev", policy).await?;
    assert_eq!(keys[65].1.try_store("shop", "Pay the invoice").await?.0, 409);
    let decide = format!(
        "POST /api/approvals/{}",
        text(&ada.get("/api/approvals").await?, "/approvals/0/id")
    );
    let approval = json!({"decision": "approve"});
    assert_eq!(ada.send(&decide, &approval).await?.0, 400);
    let other = operator.issue("Bo", json!({"scopes": ALL})).await?;
    assert_eq!(other.call(&decide, approval).await?["status"], "executed");
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_project_has_its_conflicts_statistics_and_topics() -> Result<()> {
    let (_folder, dev) = server()?;
    let ada = Caller::operator(&dev)?.issue("Ada", json!({"scopes": ALL})).await?;
    let source = ada.store("old", "The pump runs at night").await?;
    let target = ada.store("old", "Noise is forbidden after dusk").await?;
    let conflict = json!({"source_id": source, "target_id": target, "relationship": "contradicts"});
    ada.tool("store_edge", conflict).await?;
    ada.call("PUT /api/admin/team/repositories", json!({"aliases": ["old=new"]}))
        .await?;
    ada.store("new", "The valve is blue").await?;
    for project in ["old", "new"] {
        let scope = json!({"project": project});
        let stats = ada.tool("get_stats", scope.clone()).await?;
        assert_eq!([&stats["total_nodes"], &stats["open_conflicts"]], [3, 1]);
        for tool in ["list_conflicts", "get_topics"] {
            assert!(
                ada.tool(tool, scope.clone()).await?.to_string().contains("pump"),
                "{tool}"
            );
        }
    }
    dev.stop()
}
