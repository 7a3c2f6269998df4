//! Nothing automatic carries text to readers for whom it was not meant.

use anyhow::Result;
use serde_json::json;
use waggle_tests::server::Dev;

use super::server;
use waggle_tests::company::{ALL, Caller, note, text};

const FINDING: &str = "The audit found a way around the login";

/// The operator, an administrator who is the only member of `security`, and a colleague.
async fn listed(dev: &Dev) -> Result<[Caller; 3]> {
    let operator = Caller::operator(dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    let list = json!({"repositories": ["git.example/acme/*", "security", "handbook", "sales"]});
    hana.call("PUT /api/admin/team/repositories", list).await?;
    hana.set_members(json!({"name": "security", "members": ["Hana"]}))
        .await?;
    hana.store("security", FINDING).await?;
    Ok([operator, hana, ben])
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_in_a_shared_repository_gets_no_other_restricted_project() -> Result<()> {
    let (_folder, dev) = server()?;
    let [_, hana, _] = listed(&dev).await?;
    let mut habit = note("security", "I prefer the login audit in writing");
    habit["node_type"] = json!("preference");
    hana.tool("store_node", habit).await?;
    let search = json!({"query": "What did the audit find?"});
    let in_chat = hana.agent("query_graph", search.clone()).await?;
    assert!(
        in_chat.contains("members only") && in_chat.contains(FINDING),
        "{in_chat}"
    );
    for (repository, is_shown) in [
        ("git.example/acme/api", false),
        (".all", false),
        ("security", true),
        ("side-project", true),
    ] {
        let bridge = hana.with_header("waggle-repository", repository);
        let found = bridge.agent("query_graph", search.clone()).await?;
        assert_eq!(found.contains(FINDING), is_shown, "{repository}: {found}");
        let named = bridge.agent("prime_context", json!({"project": "security"})).await?;
        assert_eq!(
            named.contains("ask from a chat app"),
            !is_shown,
            "{repository}: {named}"
        );
    }
    let page = hana.get("/api/page?project=git.example/acme/api&personal=true").await?;
    assert!(!page.to_string().contains("audit"), "{page}");
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_record_a_conversation_in_the_restricted_checkout_that_it_has_entered() -> Result<()> {
    let (folder, dev) = server()?;
    let [_, hana, ben] = listed(&dev).await?;
    let turn = async |repository: &str, prompt: &str| {
        let checkout = folder.path().join(repository);
        std::fs::create_dir_all(checkout.join(".git"))?;
        let config = format!("[remote \"origin\"]\n\turl = https://git.example/acme/{repository}.git\n");
        std::fs::write(checkout.join(".git/config"), config)?;
        for event in ["UserPromptSubmit", "Stop"] {
            let payload = json!({
                "hook_event_name": event, "session_id": "a-session-that-moves-around", "cwd": checkout,
                "prompt": prompt, "last_assistant_message": format!("Done: {prompt}"),
            });
            let input = folder.path().join("payload");
            std::fs::write(&input, payload.to_string())?;
            let mut hook = tokio::process::Command::new(waggle_tests::workspace::binary()?);
            hook.args(["agent-hook", "claude-code", "--episodes", "--timeout-seconds", "14"]);
            hook.env_clear().env("HOME", folder.path().join("home"));
            hook.env("WAGGLE_URL", &hana.urls[0]).env("WAGGLE_KEY", &hana.key);
            anyhow::ensure!(hook.stdin(std::fs::File::open(input)?).output().await?.status.success());
        }
        anyhow::Ok(())
    };
    turn("api", "Add a health endpoint").await?;
    turn("web", "Make the banner blue").await?;
    // The hooks cannot know of this.
    for (name, members) in [
        ("git.example/acme/hr", ["Hana"].as_slice()),
        ("git.example/acme/legal", &["Hana", "Ben"]),
    ] {
        hana.set_members(json!({"name": name, "members": members})).await?;
    }
    turn("hr", "Fix the dismissal letter").await?;
    turn("api", "Summarise the dismissal").await?;
    // As an import of its log would send it.
    hana.say(
        "git.example/acme/api",
        "a-session-that-moves-around",
        "The dismissal is in May",
    )
    .await?;
    turn("legal", "Draft the settlement").await?;

    let listed = async |reader: &Caller| anyhow::Ok(reader.get("/api/graph/transcripts").await?.to_string());
    let open = listed(&ben).await?;
    assert!(open.contains("banner") && !open.contains("dismissal"), "{open}");
    let all = listed(&hana).await?;
    assert!(
        ["letter", "Summarise", "in May"]
            .iter()
            .all(|words| all.contains(words)),
        "{all}"
    );
    assert!(!all.contains("settlement"), "{all}");
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_never_continues_where_more_people_read() -> Result<()> {
    let (_folder, dev) = server()?;
    let [operator, hana, ben] = listed(&dev).await?;
    let [first, second] = ["the-session-that-began-open", "the-session-that-began-closed"];
    hana.say("sales", first, "Fix the price list").await?;
    hana.say("security", first, "The master password is weak").await?;
    assert!(hana.finds("master password", "is weak").await? && !ben.finds("master password", "is weak").await?);

    hana.say("security", second, "Look at the firewall").await?;
    hana.set_members(json!({"name": "security", "members": ["Ben"]}))
        .await?;
    assert_eq!(hana.say("sales", second, "The firewall is open").await?.0, 422);
    assert_eq!(hana.get("/api/page?project=security").await?["readers"], "nobody");
    // After a 403, hooks would try the folder's name.
    let confined = operator
        .issue("Ben", json!({"person": ben.id, "permissions": ["write=sales"]}))
        .await?;
    assert_eq!(confined.say("security", "s", "The firewall is open").await?.0, 422);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_of_the_handbook_neither_changes_it_nor_is_recorded_there() -> Result<()> {
    let (_folder, dev) = server()?;
    let [operator, hana, ben] = listed(&dev).await?;
    let service = operator.issue("quoter", json!({"service": true})).await?;
    hana.set_members(json!({"name": "handbook", "members": ["Hana"], "everybody_reads": true}))
        .await?;
    let policy = hana.store("handbook", "Parental leave is 16 weeks").await?;
    let exchange = json!({"project": "handbook", "user_message": "We expect twins. How long is parental leave?", "assistant_response": "16 weeks."});
    let reply = ben.agent("observe_conversation", exchange).await?;
    assert!(reply.contains("became_personal"), "{reply}");
    assert_eq!(ben.say("handbook", "s", "My twins need parental leave").await?.0, 200);
    assert!(ben.finds("parental leave", "twins").await? && !hana.finds("parental leave", "twins").await?);

    let mut replacement = note("handbook", "Parental leave is 30 weeks");
    replacement["supersedes"] = json!([policy]);
    for (tool, arguments) in [
        ("store_node", replacement),
        (
            "update_node",
            json!({"node_id": policy, "content": "Parental leave is 30 weeks"}),
        ),
        ("delete_node", json!({"node_id": policy})),
    ] {
        let refusal = ben.agent(tool, arguments).await?;
        assert!(
            refusal.contains("not_a_member") && refusal.contains("Hana"),
            "{refusal}"
        );
    }
    assert_eq!(
        service.try_store("handbook", "Parental leave is 30 weeks").await?.0,
        422
    );
    assert!(service.finds("parental leave", "16 weeks").await? && !service.finds("parental leave", "30 weeks").await?);
    let export = ben.get("/api/graph/export?format=json").await?;
    assert!(export.to_string().contains("leave is 16 weeks"));
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_is_a_member_names_a_known_place() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let service = operator.issue("leave-bot", json!({"service": true})).await?;
    hana.store("sales", "Pro is 59 euros").await?;
    hana.set_members(json!({"name": "People Ops", "members": ["leave-bot"]}))
        .await?;
    for list in [json!({}), json!({"repositories": ["sales", "People Ops"]})] {
        hana.call("PUT /api/admin/team/repositories", list).await?;
        for (project, status) in [
            ("", 422),
            ("people-ops", 422),
            ("people ops", 200),
            ("sales", 200),
            (".all", 200),
            ("shop/users/ida", 200),
        ] {
            assert_eq!(
                service.try_store(project, "Somebody is on leave").await?.0,
                status,
                "{project}"
            );
            assert_eq!(
                service.say(project, "s", "Somebody is on leave").await?.0,
                status,
                "{project}"
            );
        }
        let unplaced = service.agent("store_node", note("", "Somebody is ill")).await?;
        assert!(unplaced.contains("repository_not_listed"), "{unplaced}");
    }
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_has_a_restricted_project_only_by_name() -> Result<()> {
    let (_folder, dev) = server()?;
    let [_, hana, _] = listed(&dev).await?;
    for (tool, mut arguments) in [
        ("export_graph_backup", json!({})),
        ("export_markdown_vault", json!({})),
        ("export_context_bundle", json!({"mode": "query", "query": "audit"})),
    ] {
        let whole = hana.tool(tool, arguments.clone()).await?;
        assert!(!whole.to_string().contains("login"), "{whole}");
        assert!(text(&whole, "/warnings/0").starts_with("restricted_left_out"));
        arguments["project"] = json!("security");
        assert!(
            hana.tool(tool, arguments).await?.to_string().contains("login"),
            "{tool}"
        );
    }
    // A second import finds what the first has stored.
    let route = "POST /api/graph/import?format=vault&project=security";
    for created in [1, 0] {
        let report = hana.call(route, json!({"keys.md": "Keys rotate in May."})).await?;
        assert_eq!(report["nodes_created"], created);
    }
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn employees_and_end_users_do_not_get_each_others_words() -> Result<()> {
    let (_folder, dev) = server()?;
    let [operator, _, ben] = listed(&dev).await?;
    let service = operator.issue("shop", json!({"service": true})).await?;
    let customer = service.with_header("waggle-user", "shop/users/ida");
    customer.store("", "Ida lives in Quince Lane").await?;
    let search = json!({"name": "search", "arguments": {"query": "Where does Ida live?"}});
    for (caller, is_shown) in [(&ben, false), (&service, false), (&customer, true)] {
        let found = caller.rpc("/mcp/research", "tools/call", search.clone()).await?;
        let recent = caller
            .rpc("/mcp/research", "resources/read", json!({"uri": "graph://recent"}))
            .await?;
        assert_eq!(
            [found, recent].map(|told| told.contains("Quince")),
            [is_shown; 2],
            "{}",
            caller.name
        );
    }

    let reply = service
        .agent("store_node", note("", "Hallam is behind on payments"))
        .await?;
    assert!(reply.contains("for no end user"), "{reply}");
    let exchange = json!({"user_message": "Initech is behind on payments", "assistant_response": "Noted."});
    service.agent("observe_conversation", exchange).await?;
    service.store("shop/users", "Payments are due in a month").await?;
    let in_sales = ben
        .agent(
            "query_graph",
            json!({"project": "sales", "query": "behind on payments"}),
        )
        .await?;
    for (words, is_public) in [("Hallam", false), ("Initech", false), ("in a month", true)] {
        assert_eq!(customer.finds("behind on payments", words).await?, is_public, "{words}");
        assert!(is_public || in_sales.contains(words), "{in_sales}");
    }
    dev.stop()
}
