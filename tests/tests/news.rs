//! "What is new?" at `/mcp/agent`, and what a reply says about its caller and its project.

use anyhow::Result;
use serde_json::json;
use waggle_tests::company::{ALL, Caller, note};
use waggle_tests::server::Dev;

#[tokio::test(flavor = "multi_thread")]
async fn a_period_lists_what_its_reader_may_see_with_an_import_as_one_line() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(folder.path())?;
    let operator = Caller::operator(&dev)?;
    let ben = operator.issue("Ben", json!({"scopes": ALL})).await?;
    let cara = operator.issue("Cara", json!({})).await?;
    ben.set_members(json!({"name": "hr", "members": ["Ben"]})).await?;
    let mut changed = note("sales", "The pilot starts on 1 February");
    changed["supersedes"] = json!([ben.store("sales", "The pilot starts on 18 January").await?]);
    ben.tool("store_node", changed).await?;
    let forgotten = ben.store("sales", "The zebracorn deal is off").await?;
    ben.tool("delete_node", json!({"node_id": forgotten})).await?;
    ben.store("hr", "A zebracorn gets a raise").await?;
    ben.store(".personal", "My zebracorn is ill").await?;
    for (project, word) in [("handbook", "setting"), ("hr", "zebracorn")] {
        let files = Vec::from_iter(
            (0..30).map(|page| json!({"path": format!("{word}{page}.md"), "text": "It is on in New York."})),
        );
        let import = json!({"project": project, "source": "wiki", "files": files});
        ben.call("POST /api/sources/import", import).await?;
    }

    for question in [
        json!({"query": "What is new?"}),
        json!({"query": "What is new this week?"}),
        json!({"query": "What did the submarines achieve today?"}),
        json!({"since": "2 days ago"}),
    ] {
        let news = cara.agent("query_graph", question).await?;
        let lines = Vec::from_iter(news.lines().filter(|line| line.starts_with('#')));
        let expected = ["setting", "1 February", "18 January"];
        assert_eq!(lines.len(), expected.len(), "{news}");
        for (line, words) in lines.iter().zip(expected) {
            assert!(line.contains(words), "{news}");
            assert_eq!(line.contains("outdated"), words == "18 January", "{news}");
        }
        assert!(news.contains("1 of 30 sections"), "{news}");
    }
    let of_project = json!({"since": "2 days ago", "project": "sales"});
    assert!(!cara.agent("query_graph", of_project).await?.contains("imported"));

    for (query, listed, left_out) in [
        ("What's new in sales?", "1 February", "setting"),
        ("What changed in the handbook this week?", "imported", "1 February"),
    ] {
        let news = cara.agent("query_graph", json!({"query": query})).await?;
        assert!(news.contains(listed) && !news.contains(left_out), "{news}");
    }

    // A question that has an answer keeps it.
    let answered = json!({"query": "When does the pilot start?", "since": "2 days ago"});
    let found = cara.agent("query_graph", answered).await?;
    assert!(found.contains("1 February") && !found.contains("the list"), "{found}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_briefing_names_its_caller_and_a_default_project_points_to_the_others() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(folder.path())?;
    let operator = Caller::operator(&dev)?;
    let ben = operator.issue("Ben", json!({})).await?;
    assert!(
        ben.agent("prime_context", json!({}))
            .await?
            .contains("You act for \"Ben\"")
    );
    let shop = operator.issue("shop", json!({"service": true})).await?;
    let customer = shop.with_header("waggle-user", "shop/users/ida");
    assert!(
        !customer
            .agent("prime_context", json!({}))
            .await?
            .contains("You act for")
    );

    ben.store("support", "Exports stop at 50,000 rows").await?;
    ben.store("sales", "Globex renews every September").await?;
    for (arguments, has_advice, has_answer) in [
        (json!({"query": "When does Globex renew?"}), true, false),
        (
            json!({"query": "When does Globex renew?", "project": ".all"}),
            false,
            true,
        ),
        (json!({"query": "Where do exports stop?"}), false, false),
    ] {
        let call = json!({"name": "query_graph", "arguments": arguments});
        let reply = ben.rpc("/mcp/agent?project=support", "tools/call", call).await?;
        assert_eq!(reply.contains("the project .all"), has_advice, "{reply}");
        assert_eq!(reply.contains("September"), has_answer, "{reply}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn members_learn_of_a_project_before_its_first_note() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(folder.path())?;
    let operator = Caller::operator(&dev)?;
    let ben = operator.issue("Ben", json!({"scopes": ALL})).await?;
    let cara = operator.issue("Cara", json!({})).await?;
    ben.set_members(json!({"name": "Salaries", "members": ["Cara"]}))
        .await?;
    assert_eq!(cara.get("/api/me/projects").await?["projects"][0]["name"], "Salaries");
    assert_eq!(ben.get("/api/me/projects").await?["projects"], json!([]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn many_changes_of_one_writer_leave_room_and_name_the_arguments_that_list_them() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(folder.path())?;
    let operator = Caller::operator(&dev)?;
    let ben = operator.issue("Ben", json!({})).await?;
    let sync = operator.issue("sync", json!({"service": true})).await?;
    let note = ben.store("sales", "Hooli signed an expansion").await?;
    for number in 100..260 {
        sync.store("support", &format!("Ticket {number} is open")).await?;
    }
    let person = sync.get("/api/me").await?["person"]["id"].clone();
    let renewed = operator.issue("sync", json!({"person": person})).await?;
    renewed.store("sales", "The export ran").await?;

    let news = ben.agent("query_graph", json!({"since": "1 day ago"})).await?;
    assert!(news.contains("Hooli") && news.contains("The export ran"), "{news}");
    assert!(news.contains(" of 160 notes"), "{news}");
    let arguments = news
        .lines()
        .find_map(|line| line.split_once("To list them: "))
        .map(|(_, json)| json);
    let arguments = arguments.unwrap_or_default().trim_end_matches(')');
    let opened = ben.agent("query_graph", serde_json::from_str(arguments)?).await?;
    assert!(
        opened.contains("Ticket 259") && opened.contains("160 notes"),
        "{opened}"
    );
    assert!(!opened.contains("Hooli") && !opened.contains("export"), "{opened}");
    for (writer, reader, shown, left_out) in [
        ("me", &ben, "Hooli", "export"),
        ("me", &sync, "export", "Hooli"),
        ("Sync", &ben, "export", "Hooli"),
    ] {
        let own = reader
            .agent("query_graph", json!({"by": writer, "since": "1 day ago"}))
            .await?;
        assert!(own.contains(shown) && !own.contains(left_out), "{own}");
    }

    let activity = ben
        .tool("timeline", json!({"activity": true, "fold": true, "limit": 3}))
        .await?;
    let counts = Vec::from_iter(
        activity["items"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|item| item["count"].as_u64()),
    );
    assert_eq!(counts, [None, Some(160), None], "{activity}");

    // A line names the last editor, so a search by them finds it.
    let search = json!({"query": "Hooli expansion", "by": "sync"});
    assert!(!ben.agent("query_graph", search.clone()).await?.contains("signed"));
    let edit = json!({"node_id": note, "content": "Hooli signed an expansion in May"});
    renewed.tool("update_node", edit).await?;
    assert!(ben.agent("query_graph", search).await?.contains("in May"));

    let pilot = ben.store("sales", "The pilot starts in January").await?;
    let mut correction = waggle_tests::company::note("sales", "The pilot starts in March");
    correction["supersedes"] = json!([pilot]);
    renewed.tool("store_node", correction).await?;
    let own = ben
        .agent("query_graph", json!({"by": "me", "since": "1 day ago"}))
        .await?;
    assert!(own.contains("outdated] The pilot starts in January"), "{own}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_stays_in_a_place_and_offers_only_names_that_its_reader_may_see() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(folder.path())?;
    let operator = Caller::operator(&dev)?;
    let ben = operator.issue("Ben", json!({"scopes": ALL})).await?;
    let cara = operator.issue("Cara", json!({})).await?;
    ben.set_members(json!({"name": "hr", "members": ["Ben"]})).await?;
    for (project, channel, customer) in [
        ("shop", "bug-kestrel", 17),
        ("shop", "bug-osprey", 42),
        ("hr", "bug-zebracorn", 99),
    ] {
        let messages = ["Ana", "Ida", "Uwe"].map(|speaker| {
            let content = format!("{speaker}: The export crashes for customer {customer}, says {speaker}.");
            json!({"role": "user", "content": content, "message_id": speaker})
        });
        let conversation = json!({"project": project, "session_id": channel, "messages": messages});
        ben.call("POST /api/transcripts/handoff", conversation).await?;
        let files =
            json!([{"path": format!("{channel}/export.md"), "text": format!("The export writes {customer} files.")}]);
        ben.call(
            "POST /api/sources/import",
            json!({"project": project, "source": channel, "files": files}),
        )
        .await?;
    }
    let ask = async |arguments| cara.agent("query_graph", arguments).await;
    let all = ask(json!({"query": "export crashes"})).await?;
    assert!(all.contains("in bug-kestrel") && all.contains("in bug-osprey"), "{all}");
    let channel = ask(json!({"query": "export", "in": "bug-kestrel"})).await?;
    assert!(
        channel.contains("customer 17") && !channel.contains("customer 42") && !channel.contains("files"),
        "{channel}"
    );
    let listed = ask(json!({"in": "Osprey"})).await?;
    assert!(
        listed.contains("customer 42") && listed.contains("42 files") && !listed.contains("customer 17"),
        "{listed}"
    );
    let spoken = ask(json!({"query": "export crashes", "by": "Ida"})).await?;
    assert!(spoken.contains("says Ida"), "{spoken}");
    let imported = ask(json!({"query": "export crashes", "by": "Ben"})).await?;
    assert!(!imported.contains("says Ida"), "{imported}");
    let unknown = ask(json!({"query": "export", "in": "falcon"})).await?;
    assert!(
        unknown.contains("bug-kestrel") && !unknown.contains("zebracorn") && !unknown.contains("customer"),
        "{unknown}"
    );
    assert_eq!(ask(json!({"query": "export", "in": "zebracorn"})).await?, unknown);
    let news = ask(json!({"since": "1 day ago"})).await?;
    assert!(news.contains("in bug-osprey]"), "{news}");
    let accented = ask(json!({"query": "export crashes", "by": "Ída", "in": "ke\u{301}strel"})).await?;
    assert!(accented.contains("17, says Ida"), "{accented}");

    // Reading on keeps the mark that stops an agent from repeating the words elsewhere.
    let found = ben.agent("query_graph", json!({"in": "bug-zebracorn"})).await?;
    let hit = found.lines().find(|line| line.contains("says Ida"));
    let handle = hit.and_then(|line| line.split(' ').next());
    let replay = ben
        .agent("memory_replay", json!({"memory_id": handle, "around": 5}))
        .await?;
    assert_eq!(replay.matches("members only] ").count(), 3, "{replay}");
    Ok(())
}
