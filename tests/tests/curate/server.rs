//! The curator that `waggle standalone` runs by itself.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::company::{ALL, Caller, text};
use waggle_tests::server::{Server, isolated};
use waggle_tests::site::eventually;
use waggle_tests::workspace;

use super::scripted::Rig;

/// A server on the rig's data, with its operator.
fn start(rig: &Rig, name: &str, curator_flags: Option<&str>) -> Result<(Server, Caller)> {
    let home = rig.home.path();
    let mut command = isolated(&workspace::binary()?, home);
    command.args([
        "standalone",
        "--json",
        "--url=http://127.0.0.1:7700",
        "--tenant-id=dev",
        "--data=data",
    ]);
    command.args(["--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0"]);
    if let Some(flags) = curator_flags {
        command.args([
            "--curator-endpoint",
            &rig.endpoint,
            "--curator-model=scripted",
            "--curator-idle-seconds=0",
        ]);
        command.args(flags.split_whitespace());
    }
    command
        .current_dir(home)
        .env("WAGGLE__NODE__DISK_RESERVE_BYTES", "64MiB");
    let server = Server::start("standalone", &mut command, &home.join(name))?;
    let ready = server.logged("setup_link")?;
    let urls = [
        format!("http://{}", text(&ready, "/listen")),
        text(&ready, "/admin_url").to_owned(),
    ];
    Ok((
        server,
        Caller::operator_in(&home.join("data/secrets/operator-key"), urls)?,
    ))
}

fn at(caller: &Caller, operator: &Caller) -> Caller {
    let mut moved = caller.clone();
    moved.urls.clone_from(&operator.urls);
    moved
}

async fn status(operator: &Caller, holds: impl Fn(&Value) -> bool) -> Result<Value> {
    let mut at_admin = operator.clone();
    at_admin.urls[0].clone_from(&operator.urls[1]);
    eventually(async || {
        let status = at_admin.get("/status").await?;
        ensure!(holds(&status["curator"]), "{}", status["curator"]);
        Ok(status)
    })
    .await
}

async fn is_sent(rig: &Rig, words: &str) -> Result<()> {
    eventually(async || {
        json!(rig.requests())
            .to_string()
            .find(words)
            .map(drop)
            .with_context(|| format!("{words:?} was not sent"))
    })
    .await
}

async fn is_left_to_server(caller: &Caller, project: &str, session: &str) -> Result<bool> {
    let read = caller.call(
        "POST /api/curation/turns",
        json!({"project": project, "session_id": session}),
    );
    Ok(read.await?["left_to_server"] == true)
}

#[tokio::test(flavor = "multi_thread")]
async fn it_reads_only_new_conversations_that_it_was_let_into() -> Result<()> {
    let rig = Rig::start().await?;
    let (server, operator) = start(&rig, "without", None)?;
    let ana = operator.issue("Ana", json!({"scopes": ALL})).await?;
    let app = operator.issue("app", json!({"service": true})).await?;
    ana.set_members(json!({"name": "board", "add": [ana.id]})).await?;
    ana.set_members(json!({"name": "wiki", "everybody_reads": true, "add": [ana.id]}))
        .await?;
    let changes = ["api", "board", "wiki"].map(|name| json!({"action": "add", "name": name}));
    ana.call("POST /api/admin/projects", json!({"changes": changes, "create": true}))
        .await?;
    ana.say("api", "old", "Fold the old flags").await?;
    status(&operator, Value::is_null).await?;
    server.stop()?;

    let (server, operator) = start(&rig, "with", Some(""))?;
    let [ana, app] = [&ana, &app].map(|caller| at(caller, &operator));
    ana.say(".personal", "diary", "Book the dentist").await?;
    ana.say("board", "merger", "Draft the merger").await?;
    ana.say("wiki", "edit", "Reword the handbook").await?;
    app.say("shop/users/ida", "chat", "Return my boots").await?;
    let correction = "no, depths in fathoms here, not metres";
    rig.will_reply(Ok(
        json!({"add": [{"kind": "rule", "content": "Give depths in fathoms.", "quote": correction}]}).to_string(),
    ));
    ana.say("api", "new", correction).await?;
    eventually(async || {
        let page = ana.get("/api/page?project=api").await?;
        ensure!(
            page["lines"][0]["content"] == "Give depths in fathoms." && page["lines"][0]["from_you"] == true,
            "{page}"
        );
        Ok(())
    })
    .await?;
    let well = status(&operator, |curator| curator["backlog"] == 0).await?;
    assert_eq!(
        (rig.requests().len(), &well["curator"]["last_error"]),
        (1, &Value::Null)
    );
    for (project, session) in [
        ("api", "old"),
        (".personal", "diary"),
        ("board", "merger"),
        ("wiki", "edit"),
    ] {
        assert!(!is_left_to_server(&ana, project, session).await?, "{project}");
    }

    ana.say("api", "old", "And stow the old flags").await?;
    is_sent(&rig, "stow").await?;

    let people = ana.get("/api/admin/people").await?;
    let mut people = people["people"].as_array().context("people")?.iter();
    let curator = people
        .find(|person| person["name"] == "Curator")
        .context("its service")?;
    ana.set_members(json!({"name": "board", "add": [curator["id"]]}))
        .await?;
    ana.set_members(json!({"name": "shop", "add": [curator["id"], app.id]}))
        .await?;
    is_sent(&rig, "merger").await?;
    is_sent(&rig, "boots").await?;
    let sent = json!(rig.requests()).to_string();
    assert!(!sent.contains("dentist") && !sent.contains("handbook"), "{sent}");
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn its_backlog_its_budget_and_its_last_error_are_shown() -> Result<()> {
    let rig = Rig::start().await?;
    let (server, operator) = start(&rig, "poor", Some("--curator-tokens=10"))?;
    let ana = operator.issue("Ana", json!({"scopes": ALL})).await?;
    ana.call(
        "POST /api/admin/projects",
        json!({"changes": [{"action": "add", "name": "api"}], "create": true}),
    )
    .await?;
    ana.say("api", "first", "Oil the winch").await?;
    status(&operator, |curator| {
        curator["backlog"] == 1 && curator["over_budget"] == true
    })
    .await?;
    assert!(rig.requests().is_empty() && !is_left_to_server(&ana, "api", "first").await?);
    server.stop()?;

    rig.will_reply(Ok("Ahoy".to_owned()));
    rig.will_reply(Ok("Ahoy".to_owned()));
    let (server, operator) = start(&rig, "failing", Some(""))?;
    let failing = status(&operator, |curator| curator["last_error"].is_string()).await?;
    assert!(
        failing["conditions"].to_string().contains("curator_failing"),
        "{failing}"
    );
    let mut screen = isolated(&workspace::binary()?, rig.home.path());
    let screen = screen
        .args(["status", "--data=data"])
        .current_dir(rig.home.path())
        .output()?;
    let screen = String::from_utf8(screen.stdout)?;
    assert!(
        screen.contains("curator  scripted, backlog 1\n")
            && screen.contains("cannot be used")
            && !screen.contains("Ahoy"),
        "{screen}"
    );
    server.stop()
}
