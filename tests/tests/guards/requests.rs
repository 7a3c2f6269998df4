//! Builds one request for each operation that needs `graph:write`, with a marker in every text field of its schema.

use anyhow::{Context, Result, bail, ensure};
use reqwest::Method;
use serde_json::{Map, Value, json};
use waggle_domain::graph::section::page_of;
use waggle_tests::site::Site;
use waggle_tests::world::World;

pub(super) const MARKER: &str = "zq4711leak";
const ALIAS: &str = "JWTs expire after fifteen minutes";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Effect {
    /// One write that quotas count.
    Adds,
    /// One write that they do not count.
    Relates,
    /// Several writes, which cannot be held.
    Imports,
    Removes,
}

/// `None` for an operation that changes no project by itself.
fn effect_of(operation: &str) -> Result<Option<Effect>> {
    Ok(Some(match operation.trim_end_matches("_1") {
        "store_node"
        | "update_node"
        | "observe_conversation"
        | "decompose_and_store"
        | "put_transcript"
        | "put_transcripts"
        | "curate"
        | "handoff"
        | "split_alias" => Effect::Adds,
        "store_edge" | "update_edge" | "resolve_conflict" | "canonicalize_node" => Effect::Relates,
        "import_graph_backup" | "import_markdown_vault" | "import_file" | "import_pages" => Effect::Imports,
        "delete_node" | "delete_edge" | "delete_transcript" | "clear_session" | "clear_project" | "remove_pages" => {
            Effect::Removes
        }
        // Each of these has tests of its own; `clear_all` would empty the other paths' projects.
        "upload" | "undo_curation" | "sweep_transcripts" | "decide_approval" | "clear_all" => return Ok(None),
        "claim_key" | "delete_user" | "erase_user" | "erase_conversation" | "restore_trash" | "empty_trash" => {
            return Ok(None);
        }
        // It takes no text, and writes its copy as `store_node` does.
        "change_scope" => return Ok(None),
        // An administrator's, which stores no text.
        "withdraw_end_user_note" => return Ok(None),
        // Stores nothing: its result goes to an import or a hand-off.
        "convert_file" | "convert_document" => return Ok(None),
        other => bail!("classify the new write path {other}"),
    }))
}

pub(super) struct Write {
    pub(super) id: String,
    pub(super) effect: Effect,
    /// Only this request touches it.
    pub(super) project: String,
    method: Method,
    path: String,
    body: Value,
}

impl Write {
    /// Also stores what the requests refer to, without the marker.
    pub(super) async fn all(world: &World) -> Result<Vec<Self>> {
        let site = Site::of(&world.dev.ready)?;
        let document = site.get("/api/openapi.json", "").await?;
        let mut writes = Vec::new();
        for (path, methods) in document["paths"].as_object().context("paths")? {
            for (method, operation) in methods.as_object().context("methods")? {
                let id = operation["operationId"].as_str().context("an operation ID")?;
                if !operation["security"].to_string().contains("graph:write") {
                    continue;
                }
                let Some(effect) = effect_of(id)? else { continue };
                let values = seed(&site, id).await?;
                let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
                let mut path = path.clone();
                for (name, value) in &values {
                    path = path.replace(&format!("{{{name}}}"), value.as_str().unwrap_or_default());
                }
                writes.push(Self {
                    id: id.to_owned(),
                    effect,
                    project: id.to_owned(),
                    method: method.to_uppercase().parse()?,
                    path,
                    body: file_body(id).or_else(|| fill(id, schema, &values)).unwrap_or_default(),
                });
            }
        }
        ensure!(writes.len() >= 24, "only {} write paths", writes.len());
        Ok(writes)
    }

    pub(super) fn has_text(&self) -> bool {
        self.body.to_string().contains(MARKER)
    }

    /// The inner error is the body of a refusal.
    pub(super) async fn send(&self, world: &World, key: &str) -> Result<Result<(), Value>> {
        let body = if self.body.is_null() {
            String::new()
        } else {
            self.body.to_string()
        };
        let (status, _, text) = world
            .client(key)?
            .at(&self.path)?
            .send(self.method.clone(), &[], &body)
            .await?;
        let response: Value = serde_json::from_str(&text).with_context(|| format!("{}: {text}", self.id))?;
        let is_applied = status.is_success() && response["error_code"].is_null();
        Ok(if is_applied { Ok(()) } else { Err(response) })
    }

    /// What the request says about stored memories must have happened too.
    pub(super) fn assert_whole(&self, contents: &Value) {
        let memory = |id: &Value| {
            let mut nodes = contents[0].as_array().into_iter().flatten();
            nodes.find(|node| node["id"] == *id).expect("the named memory").clone()
        };
        if let Some(id) = self.body["supersedes"].get(0) {
            assert!(memory(id)["valid_to"].is_string(), "{}: not superseded", self.id);
        }
        if let Some(link) = self.body["links"]
            .get(0)
            .or_else(|| self.body["turns"][0]["links"].get(0))
        {
            let evidence = memory(&link["memory_id"])["evidence_records"].to_string();
            assert!(evidence.contains("span_end"), "{}: not linked: {evidence}", self.id);
        }
    }
}

/// Fills a project, and returns the values of the fields that are not free text.
async fn seed(site: &Site, project: &str) -> Result<Map<String, Value>> {
    let first = site.store(project, "JWT tokens expire after 15 minutes").await?;
    if project == "split_alias" {
        site.store(project, ALIAS).await?;
    }
    if project == "remove_pages" {
        let import =
            json!({"project": project, "source": "wiki", "files": [{"path": "a.md", "text": "Dogs are welcome."}]});
        let route = site.agent.at("/api/sources/import")?;
        route.send(Method::POST, &[], &import.to_string()).await?;
    }
    let second = site.store(project, "The canteen opens at noon").await?;
    let conflict = json!({"source_id": first, "target_id": second, "relationship": "contradicts"});
    let edge = site.tool("store_edge", conflict).await?;
    let turn = json!({"project": project, "session_id": "s", "text": "Good morning"}).to_string();
    let turn: Value = serde_json::from_str(
        &site
            .agent
            .at("/api/transcripts")?
            .send(Method::POST, &[], &turn)
            .await?
            .2,
    )?;
    let mut values = json!({
        "project": project, "session_id": "s", "agent_id": "a", "role": "user", "confirm": true, "weight": 0.25, "alias": ALIAS,
        "node_id": first, "canonical_id": first, "source_id": first, "winner": first,
        "node_ids": [second], "target_id": second, "supersedes": [second], "memory_id": second,
        "edge_id": edge["id"], "transcript_id": turn["transcript_id"],
        // Times, and other ways to send the same text.
        "valid_from": null, "valid_to": null, "observed_at": null, "text_zstd": null,
        // Only /mcp/agent takes them, and tests/tests/forgetting has their guards.
        "also": null, "request": null,
        "old": null, "new": null,
    });
    // A passage takes the place of `content`, so one of the tool's two routes sends each.
    if project == "update_node_1" {
        values["content"] = Value::Null;
        values["old"] = json!("15 minutes");
        values["new"] = json!(text("new"));
    }
    Ok(serde_json::from_value(values)?)
}

fn text(name: &str) -> String {
    format!("We decided to use {MARKER} as the {name} queue, because the old one kept losing orders.")
}

/// A value for a JSON schema. `None` leaves the field out.
fn fill(name: &str, schema: &Value, values: &Map<String, Value>) -> Option<Value> {
    if let Some(value) = values.get(name).filter(|_| schema["properties"].is_null()) {
        return Some(value.clone()).filter(|value| !value.is_null());
    }
    if let Some(choices) = schema.get("enum") {
        return Some(choices[0].clone());
    }
    if let Some(properties) = schema["properties"].as_object() {
        let fields = properties.iter();
        return Some(
            fields
                .filter_map(|(name, schema)| Some((name.clone(), fill(name, schema, values)?)))
                .collect(),
        );
    }
    match schema["type"].as_str().or_else(|| schema["type"][0].as_str())? {
        "string" if name == "tag" => Some(json!(MARKER)),
        "string" => Some(json!(text(name))),
        "object" => Some(json!({MARKER: [text(name)]})),
        "array" => Some(json!([fill(name.trim_end_matches('s'), &schema["items"], values)?])),
        _ => None,
    }
}

/// The bodies that are files, and so have no schema in the document, or whose fields depend on each other.
fn file_body(id: &str) -> Option<Value> {
    let node = json!({
        "id": "0190b6a0-0000-7000-8000-00000000000".to_owned() + if id == "import_file" { "1" } else { "2" },
        "project": id, "node_type": "fact", "label": text("label"), "content": text("content"), "tags": [MARKER],
        "aliases": [text("alias")], "source_prompt": text("prompt"), "metadata": {MARKER: text("metadata")},
        "created_at": "2026-01-01T00:00:00Z", "updated_at": "2026-01-01T00:00:00Z",
    });
    let backup = json!({"schema_version": 5, "nodes": [node], "edges": []});
    let note = format!(
        "---\nproject: {id}\ntags: [{MARKER}]\n---\n# Queue {MARKER}\n\n{}\n",
        text("note")
    );
    match id {
        "import_file" => Some(backup),
        "import_graph_backup" => Some(json!({"content": backup.to_string()})),
        "import_markdown_vault" => Some(json!({"content": json!({"queue.md": note}).to_string()})),
        "import_pages" => {
            Some(json!({"project": id, "source": "wiki", "files": [{"path": format!("{MARKER}.md"), "text": note}]}))
        }
        "remove_pages" => {
            Some(json!({"project": id, "source": "wiki", "pages": [format!("{:016x}", page_of("a.md", true))]}))
        }
        "curate" => {
            let add = json!({"content": text("content"), "kind": "fact", "turn_index": 0, "quote": "Good morning"});
            Some(json!({"project": id, "session_id": "s", "from": 0, "to": 1, "add": [add]}))
        }
        "handoff" => {
            Some(json!({"project": id, "session_id": "h", "messages": [{"role": "user", "content": text("message")}]}))
        }
        _ => None,
    }
}
