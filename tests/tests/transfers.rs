//! A whole graph out of the real server, over its URL, and into another tenant.

use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Context, Result, ensure};
use reqwest::StatusCode;
use serde_json::json;
use waggle_tests::disk::Disk;
use waggle_tests::mcp::Client;
use waggle_tests::operator::Operator;
use waggle_tests::world::{World, records};

/// `waggle` with these arguments, as somebody would type it.
fn waggle(world: &World, key: &str, arguments: &[&str]) -> Result<(Option<i32>, String)> {
    let output = std::process::Command::new(waggle_tests::workspace::binary()?)
        .args(arguments)
        .args(["--url", &world.base])
        .env("WAGGLE_KEY", key)
        .output()?;
    let said = [output.stdout, output.stderr].concat();
    Ok((output.status.code(), String::from_utf8(said)?))
}

async fn fill(client: &Client) -> Result<()> {
    let turns = [
        (
            "We decided to use PostgreSQL for the ledger because it has strong transactions.",
            "Noted: PostgreSQL.",
        ),
        (
            "The ledger depends on the payments service. Zoë prefers short branches.",
            "I will remember that.",
        ),
        (
            "We moved the ledger from PostgreSQL to CockroachDB.",
            "CockroachDB it is.",
        ),
    ];
    for (user, assistant) in turns {
        let turn = json!({
            "user_message": user, "assistant_response": assistant,
            "project": "ledger", "agent_id": "claude", "session_id": "s1",
        });
        client.call("observe_conversation", turn).await?.ok()?;
    }
    let memory = json!({
        "label": "Retention", "content": "Backups are kept for 30 days", "node_type": "concept",
        "project": "ops", "tags": ["requirement"],
    });
    let stored = client.call("store_node", memory).await?.ok()?;
    let id = stored.str("id")?.to_owned();
    let change = json!({"node_id": id, "content": "Backups are kept for 90 days"});
    client.call("update_node", change).await?.ok()?;
    let gone = json!({"label": "Gone", "content": "The old badge colour is green", "node_type": "fact"});
    let gone = client.call("store_node", gone).await?.ok()?;
    client
        .call("delete_node", json!({"node_id": gone.str("id")?}))
        .await?
        .ok()?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_goes_into_another_tenant_and_comes_out_the_same() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    fill(&client).await?;
    let (status, file) = world.export(&world.dev.api_key, "format=json").await?;
    ensure!(status == StatusCode::OK, "{status}: {file}");
    let wanted = records(&file)?;
    ensure!(
        wanted["nodes"].as_array().is_some_and(|nodes| nodes.len() > 3),
        "{wanted}"
    );
    ensure!(
        wanted["tombstones"].as_array().map(Vec::len) == Some(1),
        "{}",
        wanted["tombstones"]
    );

    // In another tenant, only an administrator keeps the authors.
    let key = world
        .new_tenant("copy", &["graph:read", "graph:write", "admin:write"])
        .await?;
    let (status, tried) = world.import(&key, "dry_run=true", file.clone()).await?;
    ensure!(status == StatusCode::OK, "{tried}");
    let (_, empty) = world.export(&key, "").await?;
    ensure!(
        records(&empty)?["nodes"] == json!([]),
        "a trial writes nothing: {empty}"
    );
    let (status, imported) = world.import(&key, "", file.clone()).await?;
    ensure!(status == StatusCode::OK, "{imported}");
    for field in [
        "nodes_created",
        "edges_created",
        "transcripts_created",
        "tombstones_created",
    ] {
        ensure!(
            tried[field] == imported[field],
            "{field}: {} {}",
            tried[field],
            imported[field]
        );
    }
    ensure!(
        imported["hash_verified"] == true && imported["conflict_count"] == 0,
        "{imported}"
    );
    let (_, copy) = world.export(&key, "").await?;
    ensure!(records(&copy)? == wanted, "the copy differs:\n{copy}\nfrom\n{file}");

    let (_, again) = world.import(&key, "", file.clone()).await?;
    ensure!(again["nodes_created"] == 0 && again["nodes_updated"] == 0, "{again}");
    let (_, copy) = world.export(&key, "").await?;
    ensure!(records(&copy)? == wanted, "a second import changes nothing");
    let (_, source) = world.export(&world.dev.api_key, "").await?;
    ensure!(records(&source)? == wanted, "the tenant of the file is untouched");

    // What was imported is found, by words at once and by meaning as soon as its vector is there.
    let copy = Client::new(&world.dev.mcp_url, &key)?;
    let found = copy
        .call(
            "query_graph",
            json!({"query": "how long are backups kept", "project": "ops"}),
        )
        .await?
        .ok()?;
    ensure!(found.text.contains("90 days"), "{}", found.text);

    let errors = world.dev.errors()?;
    ensure!(errors.is_empty(), "the server logged errors:\n{}", errors.join("\n"));
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_file_is_refused_and_a_foreign_one_has_the_importer_as_author() -> Result<()> {
    let world = World::start()?;
    fill(&Client::of(&world.dev)?).await?;
    let (_, file) = world.export(&world.dev.api_key, "project=ops").await?;
    let key = world.new_tenant("other", &["graph:read", "graph:write"]).await?;
    let (status, refused) = world.import(&key, "", file.replace("90 days", "91 days")).await?;
    ensure!(status == StatusCode::BAD_REQUEST, "{refused}");
    ensure!(refused["error_code"] == "hash_verification_failed", "{refused}");

    let at = file.find("\"signature\":").context("find the signature")?;
    let unsigned = format!("{}\"signature\":null}}\n", &file[..at]);
    let (status, imported) = world.import(&key, "project=mine", unsigned).await?;
    ensure!(status == StatusCode::OK && imported["nodes_created"] == 1, "{imported}");
    let (_, copy) = world.export(&key, "").await?;
    let copy = records(&copy)?;
    let node = &copy["nodes"][0];
    ensure!(node["project"] == "mine" && node["namespace"] == "mine", "{copy:?}");
    ensure!(node["metadata"]["claimed_author"].is_string(), "{node}");
    ensure!(node["metadata"]["claimed_author"] != node["author"], "{node}");
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transcript_handed_over_before_a_backup_is_known_after_the_restore() -> Result<()> {
    let world = World::start()?;
    let transcript = json!({
        "project": "shop", "agent_id": "planner", "session_id": "s1",
        "messages": [
            {"role": "user", "content": "We decided to use PostgreSQL for orders.", "message_id": "m1"},
            {"role": "assistant", "content": "Noted: PostgreSQL."},
            {"role": "tool", "content": "exit code 0"},
            {"role": "user", "content": "The orders service depends on the ledger."},
        ],
    });
    let stored = world.hand_over(&world.dev.api_key, &transcript).await?;
    ensure!(stored["transcript_records_written"] == 4, "{stored}");
    ensure!(stored["logical_turns_processed"] == 1, "{stored}");
    let (_, file) = world.export(&world.dev.api_key, "format=json").await?;
    let abhi = world.export_bytes(&world.dev.api_key, "format=abhi").await?;

    for (tenant, file) in [("json", file.clone().into_bytes()), ("abhi", abhi)] {
        let key = world
            .new_tenant(tenant, &["graph:read", "graph:write", "admin:write"])
            .await?;
        let (status, imported) = world.import(&key, "", file).await?;
        ensure!(status == StatusCode::OK, "{tenant}: {imported}");
        let (_, before) = world.export(&key, "").await?;
        let again = world.hand_over(&key, &transcript).await?;
        ensure!(again["transcript_records_written"] == 0, "{tenant}: {again}");
        ensure!(again["transcript_records_skipped"] == 4, "{tenant}: {again}");
        ensure!(again["nodes_created"] == 0, "{tenant}: {again}");
        let (_, after) = world.export(&key, "").await?;
        ensure!(
            records(&after)? == records(&before)?,
            "{tenant}: the hand-off changed something"
        );

        // The user block at the end still waits for its answer.
        let mut longer = transcript.clone();
        let answer = json!({"role": "assistant", "content": "Noted: orders needs the ledger."});
        longer["messages"]
            .as_array_mut()
            .context("find the messages")?
            .push(answer);
        let longer = world.hand_over(&key, &longer).await?;
        ensure!(longer["transcript_records_written"] == 1, "{tenant}: {longer}");
        ensure!(longer["logical_turns_processed"] == 1, "{tenant}: {longer}");
    }
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_goes_through_a_link_or_into_a_pipe() -> Result<()> {
    let world = World::start()?;
    fill(&Client::of(&world.dev)?).await?;
    let folder = tempfile::tempdir()?;
    let link = folder.path().join("latest.json");
    std::os::unix::fs::symlink("monday.json", &link)?;
    let (code, said) = waggle(
        &world,
        &world.dev.api_key,
        &["export", "--output", link.to_str().context("a path")?],
    )?;
    ensure!(code == Some(0) && link.is_symlink(), "{said}");
    ensure!(std::fs::read_to_string(folder.path().join("monday.json"))?.contains("90 days"));
    let (code, said) = waggle(&world, &world.dev.api_key, &["export", "--output", "/dev/stdout"])?;
    ensure!(code == Some(0) && said.contains("90 days"), "{said}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vault_comes_back_from_a_folder_and_from_a_zip() -> Result<()> {
    let world = World::start()?;
    fill(&Client::of(&world.dev)?).await?;
    let key = world.dev.api_key.clone();
    let folder = tempfile::tempdir()?;
    let zip = folder.path().join("vault.zip");
    let zip_name = zip.to_str().context("a path of text")?;
    let (code, said) = waggle(&world, &key, &["export", "--format", "vault", "--output", zip_name])?;
    ensure!(code == Some(0), "{said}");
    let mode = zip.metadata()?.permissions().mode();
    ensure!(mode & 0o077 == 0, "others may read what agents know: {mode:o}");
    let (code, said) = waggle(&world, &key, &["import", zip_name, "--json"])?;
    ensure!(code == Some(0) && said.contains("\"format\": \"vault\""), "{said}");
    ensure!(
        said.contains("\"nodes_updated\": 0,") && said.contains("\"conflict_count\": 0,"),
        "{said}"
    );

    let unpacked = folder.path().join("notes");
    let note = unpack(&zip, &unpacked, "90 days")?;
    let text = std::fs::read_to_string(&note)?;
    std::fs::write(&note, text.replace("90 days", "120 days"))?;
    let notes = unpacked.to_str().context("a path of text")?;
    let (code, said) = waggle(&world, &key, &["import", notes, "--dry-run", "--json"])?;
    ensure!(code == Some(0) && said.contains("\"nodes_updated\": 1,"), "{said}");
    let (code, said) = waggle(&world, &key, &["import", notes, "--json"])?;
    ensure!(code == Some(0) && said.contains("\"nodes_updated\": 1,"), "{said}");
    let (code, said) = waggle(&world, &key, &["import", notes, "--json"])?;
    ensure!(code == Some(0) && said.contains("\"nodes_updated\": 0,"), "{said}");
    let (_, file) = world.export(&key, "").await?;
    ensure!(file.contains("120 days"), "the edit is there");

    let (code, said) = waggle(
        &world,
        &key,
        &["import", notes, "--strategy", "branch", "--project", "x"],
    )?;
    ensure!(code != Some(0) && said.contains("strategy"), "{said}");
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn another_file_under_the_same_request_id_is_refused_and_the_same_one_is_not() -> Result<()> {
    let world = World::start()?;
    fill(&Client::of(&world.dev)?).await?;
    let (_, file) = world.export(&world.dev.api_key, "format=json&project=ops").await?;
    let (_, other) = world.export(&world.dev.api_key, "format=json&project=ledger").await?;
    let key = world.new_tenant("copy", &["graph:read", "graph:write"]).await?;
    let import = async |id: &str, file: &str| -> Result<(StatusCode, String)> {
        let url = format!("{}/api/graph/import", world.base);
        let request = world.http.post(url).bearer_auth(&key).header("idempotency-key", id);
        let answer = request.body(file.to_owned()).send().await?;
        Ok((answer.status(), answer.text().await?))
    };
    let (status, first) = import("import-1", &file).await?;
    ensure!(status == StatusCode::OK, "{first}");
    let (status, again) = import("import-1", &file).await?;
    ensure!(status == StatusCode::OK, "{again}");
    let (status, refused) = import("import-1", &other).await?;
    ensure!(
        status.is_client_error() && refused.contains("request_id_reused"),
        "{status}: {refused}"
    );
    let (status, refused) = import(&"x".repeat(200), &other).await?;
    ensure!(status == StatusCode::BAD_REQUEST, "{status}: {refused}");
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vault_takes_settled_conflicts_to_another_cluster() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    for content in ["We decided to use PostgreSQL", "We decided to use MySQL"] {
        let decision = json!({"label": content, "content": content, "node_type": "decision"});
        client.call("store_node", decision).await?.ok()?;
    }
    let conflicts = client.call("list_conflicts", json!({})).await?.ok()?;
    let edge = conflicts.list("conflicts").first().context("a conflict")?["edge"].clone();
    let settle = json!({"edge_id": edge["id"], "winner": edge["source_id"], "resolution_note": "it was measured"});
    client.call("resolve_conflict", settle).await?.ok()?;
    let folder = tempfile::tempdir()?;
    let zip = folder.path().join("vault.zip");
    let zip = zip.to_str().context("a path of text")?;
    let (code, said) = waggle(
        &world,
        &world.dev.api_key,
        &["export", "--format", "vault", "--output", zip],
    )?;
    ensure!(code == Some(0), "{said}");

    let other = World::start()?;
    for round in 0..2 {
        let (code, said) = waggle(&other, &other.dev.api_key, &["import", zip, "--json"])?;
        ensure!(
            code == Some(0) && said.contains("\"conflict_count\": 0,"),
            "round {round}: {said}"
        );
        let elsewhere = Client::of(&other.dev)?;
        let open = elsewhere.call("list_conflicts", json!({})).await?.ok()?;
        ensure!(open.list("conflicts").is_empty(), "round {round}: {}", open.structured);
        let settled = elsewhere
            .call("list_conflicts", json!({"include_resolved": true}))
            .await?
            .ok()?;
        let settled_for = settled.list("conflicts").iter().map(|it| &it["winner"]);
        ensure!(
            settled_for.eq([&edge["source_id"]]),
            "round {round}: {}",
            settled.structured
        );
    }
    world.dev.stop()
}

/// Unpacks a ZIP and gives the file whose text holds `word`.
fn unpack(zip: &std::path::Path, into: &std::path::Path, word: &str) -> Result<std::path::PathBuf> {
    zip::ZipArchive::new(std::fs::File::open(zip)?)?.extract(into)?;
    let mut waiting = vec![into.to_owned()];
    while let Some(folder) = waiting.pop() {
        for entry in std::fs::read_dir(&folder)? {
            let path = entry?.path();
            if path.is_dir() {
                waiting.push(path);
            } else if path.extension().is_some_and(|end| end == "md") && std::fs::read_to_string(&path)?.contains(word)
            {
                return Ok(path);
            }
        }
    }
    anyhow::bail!("no file holds {word}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_export_leaves_no_file_and_says_why() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    // The secret comes after several pages of the export. Runes get no vector, which would take most of the test's time.
    let part = |number: u32| {
        let content = format!("Part {number}: {}", "ᚠᚢᚦ ".repeat(4_500));
        let id = format!("0190c0de-0000-7000-8000-{number:012x}");
        json!({"id": id, "label": format!("Part {number}"), "content": content, "node_type": "note"})
    };
    let file = json!({"schema_version": 7, "nodes": Vec::from_iter((0..40).map(part)), "edges": []});
    let (_, report) = world.import(&world.dev.api_key, "", file.to_string()).await?;
    ensure!(report["nodes_created"] == 40, "{report}");
    let secret = json!({
        "label": "Token", "content": "the token is ghp_abcdefghijklmnopqrstuvwxyz0123456789", "node_type": "note",
    });
    let unmasked = json!({"policy": "[redaction]\nmask = []\n"});
    world.admin("/api/admin/policy?tenant_id=dev", unmasked).await?;
    client.call("store_node", secret).await?.ok()?;
    let (status, answer) = world.export(&world.dev.api_key, "format=json").await?;
    ensure!(status == StatusCode::BAD_REQUEST, "{status}: {answer}");
    ensure!(answer.contains("secrets_found") && !answer.contains("ghp_"), "{answer}");
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("all.json");
    let name = file.to_str().context("a path of text")?;
    let (code, said) = waggle(&world, &world.dev.api_key, &["export", "--output", name])?;
    ensure!(code != Some(0) && said.contains("secrets_found"), "{code:?} {said}");
    ensure!(std::fs::read_dir(folder.path())?.next().is_none(), "a file is left");
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_branch_leaves_out_what_was_erased_here() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    fill(&client).await?;
    let (_, file) = world.export(&world.dev.api_key, "").await?;
    let backup = records(&file)?;
    let nodes = backup["nodes"].as_array().context("find the nodes")?;
    let edge = &backup["edges"][0];
    let gone = edge["source_id"].as_str().context("find a link")?;
    client.call("delete_node", json!({"node_id": gone})).await?.ok()?;
    let (status, report) = world
        .import(&world.dev.api_key, "strategy=branch&project=branch", file.clone())
        .await?;
    ensure!(status == StatusCode::OK, "{report}");
    ensure!(report["nodes_created"] == nodes.len() - 1, "{report}");
    let named = json!({"record": "node", "id": gone, "reason": "erased_here", "fields": ""});
    ensure!(report["conflicts"] == json!([named]), "{report}");
    let content = nodes.iter().find(|node| node["id"] == gone).context("find the node")?["content"].clone();
    let (_, after) = world.export(&world.dev.api_key, "project=branch").await?;
    let after = records(&after)?;
    let revived = after["nodes"].as_array().context("find the nodes")?;
    ensure!(
        revived.iter().all(|node| node["content"] != content),
        "{content} is back"
    );
    world.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_export_brings_no_erased_text_back_into_the_database() -> Result<()> {
    let world = World::start()?;
    fill(&Client::of(&world.dev)?).await?;
    let (_, file) = world.export(&world.dev.api_key, "").await?;
    Operator::of(&world.dev)?
        .run("erase --session s1 --project ledger --wait 120")
        .await?;
    let (status, report) = world.import(&world.dev.api_key, "", file).await?;
    ensure!(
        status == StatusCode::OK && report["transcripts_created"] == 0,
        "{report}"
    );
    ensure!(report["conflicts"].to_string().contains("erased_here"), "{report}");
    let data = std::path::Path::new(world.dev.ready["data_dir"].as_str().context("data_dir")?);
    let disk = Disk::read(&data.join("store"))?;
    ensure!(!disk.files_with("kept for 90 days").is_empty());
    for text in ["postgresql", "cockroachdb", "short branches"] {
        ensure!(
            disk.files_with(text).is_empty(),
            "{text} is in {:?}",
            disk.files_with(text)
        );
    }
    world.dev.stop()
}
