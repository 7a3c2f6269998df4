//! Programs that change single memories and links over REST, and agents that see the same over MCP.

use anyhow::{Context, Result, ensure};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;

/// What a request over REST answered.
struct Reply {
    status: StatusCode,
    etag: String,
    body: Value,
}

impl Reply {
    fn id(&self) -> Result<&str> {
        self.body["id"]
            .as_str()
            .with_context(|| format!("no id: {}", self.body))
    }

    fn is(&self, status: u16, code: &str) -> Result<()> {
        ensure!(
            self.status == status && self.body["error_code"] == code,
            "{} {}",
            self.status,
            self.body
        );
        Ok(())
    }

    fn ok(self) -> Result<Self> {
        ensure!(self.status == StatusCode::OK, "{} {}", self.status, self.body);
        Ok(self)
    }
}

async fn rest(client: &Client, method: Method, path: &str, headers: &[(&str, &str)], body: Value) -> Result<Reply> {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let client = client.at_with(path, query)?;
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    let (status, headers, text) = client.send(method, headers, &body).await?;
    let etag = headers.get("etag").and_then(|tag| tag.to_str().ok());
    Ok(Reply {
        status,
        etag: etag.unwrap_or_default().to_owned(),
        body: serde_json::from_str(&text).with_context(|| format!("read {text:?}"))?,
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_stores_changes_and_deletes_what_agents_see() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let client = Client::of(&dev)?;
    let memory = |content: &str, metadata: Value| {
        json!({
            "label": content, "content": content, "node_type": "decision", "project": "shop", "metadata": metadata,
        })
    };
    let post = |path: &'static str, body: Value| rest(&client, Method::POST, path, &[], body);

    // Stored once under one key, whatever the network repeats.
    let body = memory("We use Postgres for orders", json!({"z": 1, "ticket": {"id": "OPS-7"}}));
    let once = [("idempotency-key", "store-1")];
    let first = rest(&client, Method::POST, "/api/graph/nodes", &once, body.clone())
        .await?
        .ok()?;
    let again = rest(&client, Method::POST, "/api/graph/nodes", &once, body)
        .await?
        .ok()?;
    ensure!(
        first.body["created"] == true && again.id()? == first.id()?,
        "{}",
        again.body
    );
    ensure!(first.etag == "\"1\"", "{}", first.etag);
    let other = post("/api/graph/nodes", memory("The invoices run on Sundays", json!({})))
        .await?
        .ok()?;
    let (a, b) = (first.id()?.to_owned(), other.id()?.to_owned());

    // An agent sees what the program noted.
    let history = client.call("get_node_history", json!({ "node_id": a })).await?.ok()?;
    let noted = &history.structured["node"]["metadata"];
    ensure!(
        *noted == json!({"ticket": {"id": "OPS-7"}, "z": 1}),
        "{}",
        history.structured
    );

    // Two programs change the same version: the second one hears of it.
    let node = format!("/api/graph/nodes/{a}");
    let read = rest(&client, Method::GET, &node, &[], Value::Null).await?.ok()?;
    let tag = [("if-match", read.etag.as_str())];
    let changed = rest(
        &client,
        Method::PATCH,
        &node,
        &tag,
        json!({ "content": "We use MySQL for orders" }),
    )
    .await?
    .ok()?;
    ensure!(
        changed.body["version"] == 2 && changed.body["previous_version"] == 1,
        "{}",
        changed.body
    );
    let late = rest(&client, Method::PATCH, &node, &tag, json!({ "label": "Orders" })).await?;
    late.is(409, "version_conflict")?;
    ensure!(late.body["current_version"] == 2, "{}", late.body);
    let late = rest(&client, Method::DELETE, &node, &tag, Value::Null).await?;
    late.is(409, "version_conflict")?;
    let noted = json!({ "metadata": {}, "expected_version": 2 });
    let changed = rest(&client, Method::PATCH, &node, &[], noted).await?.ok()?;
    ensure!(
        changed.body.get("metadata").is_none() && changed.etag == "\"3\"",
        "{}",
        changed.body
    );
    let found = client
        .call(
            "query_graph",
            json!({ "query": "database for orders", "project": "shop" }),
        )
        .await?
        .ok()?;
    ensure!(found.text.contains("We use MySQL for orders"), "{}", found.text);

    // A link: made, weighed, seen from both sides, cut.
    let drawn = json!({ "source_id": b, "target_id": a, "relationship": "depends_on", "weight": 0.4 });
    let link = post("/api/graph/edges", drawn).await?.ok()?;
    let edge = format!("/api/graph/edges/{}", link.id()?);
    let weighed = rest(
        &client,
        Method::PATCH,
        &edge,
        &[("if-match", "\"1\"")],
        json!({ "weight": 0.9 }),
    )
    .await?
    .ok()?;
    ensure!(
        weighed.body["weight"] == 0.9 && weighed.etag == "\"2\"",
        "{}",
        weighed.body
    );
    rest(
        &client,
        Method::PATCH,
        &edge,
        &[("if-match", "\"1\"")],
        json!({ "weight": 0.1 }),
    )
    .await?
    .is(409, "version_conflict")?;
    rest(
        &client,
        Method::DELETE,
        &format!("{edge}?expected_version=1"),
        &[],
        Value::Null,
    )
    .await?
    .is(409, "version_conflict")?;
    let related = client.call("get_related", json!({ "node_id": a })).await?.ok()?;
    ensure!(
        related.structured["edges"][0]["weight"] == 0.9,
        "{}",
        related.structured
    );
    rest(&client, Method::DELETE, &edge, &[], Value::Null).await?.ok()?;
    for method in [Method::GET, Method::DELETE] {
        rest(&client, method, &edge, &[], Value::Null)
            .await?
            .is(404, "not_found")?;
    }
    let related = client.call("get_related", json!({ "node_id": a })).await?.ok()?;
    ensure!(related.list("edges").is_empty(), "{}", related.structured);

    // Reading: a query with its reasons, turns, and what happened.
    let said = json!({
        "user_message": "We decided to ship on Fridays.", "assistant_response": "Noted.",
        "project": "shop", "session_id": "s1",
    });
    client.call("observe_conversation", said).await?.ok()?;
    let why = json!({ "query": "database for orders", "project": "shop" });
    let why = post("/api/graph/retrieval-debug", why).await?.ok()?;
    ensure!(why.body["nodes"][0]["explain"].is_object(), "{}", why.body);
    let why = post(
        "/api/graph/query",
        json!({ "query": "database for orders", "project": "shop" }),
    )
    .await?
    .ok()?;
    ensure!(
        why.body["nodes"][0]["id"] == a.as_str() && why.body.get("explain").is_none(),
        "{}",
        why.body
    );
    let mut texts = Vec::new();
    let mut cursor = String::new();
    loop {
        let path = format!("/api/graph/transcripts?project=Shop&session_id=s1&limit=1{cursor}");
        let page = rest(&client, Method::GET, &path, &[], Value::Null).await?.ok()?;
        texts.extend(
            page.body["transcripts"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|turn| turn["text"].clone()),
        );
        match page.body["next_cursor"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => break,
        }
    }
    ensure!(
        texts == [json!("We decided to ship on Fridays."), json!("Noted.")],
        "{texts:?}"
    );

    // Erased over REST, gone everywhere.
    rest(&client, Method::DELETE, &node, &[], json!({ "expected_version": 3 }))
        .await?
        .ok()?;
    rest(&client, Method::GET, &node, &[], Value::Null)
        .await?
        .is(404, "not_found")?;
    let erased = rest(&client, Method::DELETE, &node, &[], Value::Null).await?.ok()?;
    ensure!(erased.body["deleted"] == false, "{}", erased.body);
    let diff = rest(
        &client,
        Method::GET,
        "/api/graph/diff?project=shop&since=1h",
        &[],
        Value::Null,
    )
    .await?
    .ok()?;
    ensure!(diff.body["deleted_nodes"][0]["id"] == a.as_str(), "{}", diff.body);
    let found = client
        .call(
            "query_graph",
            json!({ "query": "database for orders", "project": "shop" }),
        )
        .await?
        .ok()?;
    ensure!(!found.text.contains("MySQL"), "{}", found.text);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn reopening_removes_an_end_date_and_undoes_superseding() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let client = Client::of(&dev)?;
    let store = async |content: &str, supersedes: Value| {
        let memory = json!({"label": content, "content": content, "node_type": "fact", "supersedes": supersedes});
        anyhow::Ok(client.call("store_node", memory).await?.ok()?.str("id")?.to_owned())
    };
    let patch =
        async |id: &str, body: Value| rest(&client, Method::PATCH, &format!("/api/graph/nodes/{id}"), &[], body).await;
    let old = store("The ferry leaves at dawn", json!([])).await?;
    ensure!(patch(&old, json!({"valid_to": "now"})).await?.ok()?.body["state"] == "closed");
    patch(&old, json!({"reopen": true, "valid_to": "now"}))
        .await?
        .is(400, "validation_failed")?;
    let reopened = patch(&old, json!({"reopen": true})).await?.ok()?.body;
    ensure!(
        reopened["state"] == "current" && reopened["valid_to"].is_null(),
        "{reopened}"
    );
    let found = client.call("query_graph", json!({"query": "ferry"})).await?.ok()?;
    ensure!(found.structured["nodes"][0]["id"] == old);

    store("Boats run only in the evening", json!([old])).await?;
    let reopened = patch(&old, json!({"reopen": true})).await?.ok()?.body;
    ensure!(
        reopened["state"] == "current" && reopened["superseded_by"].is_null(),
        "{reopened}"
    );
    Ok(())
}
