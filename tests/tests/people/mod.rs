//! People, personal memory and end users.

mod applications;
mod attributes;
mod audiences;
mod changes_of_mind;
mod connect;
mod directory;
mod documents;
mod end_users;
mod large;
mod offices;
mod origin;
mod ownership;
mod privacy;
mod readers;
mod records;
mod restores;
mod review_lists;
mod reviews;
mod shared_projects;
mod team;
mod trash;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::server::Dev;

const GRAPH: [&str; 2] = ["graph:read", "graph:write"];
const ALL: [&str; 4] = ["graph:read", "graph:write", "admin:read", "admin:write"];

/// A credential at both listeners.
#[derive(Clone)]
struct Member {
    http: reqwest::Client,
    urls: [String; 2],
    key: String,
    /// The response that created the key.
    created: Value,
    /// The value of the header `Waggle-User`.
    user: Option<&'static str>,
}

fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_else(|| panic!("no {pointer} in {value}"))
}

impl Member {
    fn operator(dev: &Dev) -> Result<Self> {
        let in_data = || format!("{}/secrets/operator-key", text(&dev.ready, "/data_dir"));
        let file = dev.ready["operator_key_file"]
            .as_str()
            .map_or_else(in_data, str::to_owned);
        Ok(Self {
            http: waggle_tests::http_builder().build()?,
            urls: [dev.mcp_url.trim_end_matches("/mcp").to_owned(), dev.admin_url.clone()],
            key: std::fs::read_to_string(file)?.trim().to_owned(),
            created: Value::Null,
            user: None,
        })
    }

    fn with_key(&self, created: Value) -> Self {
        Self {
            key: text(&created, "/key").to_owned(),
            created,
            ..self.clone()
        }
    }

    fn for_user(&self, project: &'static str) -> Self {
        Self {
            user: Some(project),
            ..self.clone()
        }
    }

    async fn issue(&self, mut key: Value) -> Result<Self> {
        (key["tenant_id"], key["unlimited"]) = (json!("dev"), json!(true));
        Ok(self.with_key(self.call("POST /api/admin/keys", key).await?))
    }

    async fn hire(&self, name: &str, scopes: &[&str]) -> Result<Self> {
        self.issue(json!({"name": name, "scopes": scopes})).await
    }

    async fn rotate(&self, member: &Self) -> Result<Self> {
        let route = format!("POST /api/admin/keys/{}/rotate", text(&member.created, "/key_id"));
        Ok(self.with_key(self.call(&route, json!({})).await?))
    }

    fn id(&self) -> &str {
        text(&self.created, "/person/id")
    }

    async fn send(&self, route: &str, body: &(impl ToString + Sync)) -> Result<(u16, String)> {
        let (method, path) = route.split_once(' ').context("a method and a path")?;
        let url = format!("{}{path}", self.urls[usize::from(path.starts_with("/api/admin/"))]);
        let request = self
            .http
            .request(method.parse()?, url)
            .bearer_auth(&self.key)
            .body(body.to_string());
        let response = self
            .user
            .iter()
            .fold(request, |request, user| request.header("Waggle-User", *user))
            .send()
            .await?;
        Ok((response.status().as_u16(), response.text().await?))
    }

    async fn status(&self, route: &str, body: Value) -> Result<u16> {
        Ok(self.send(route, &body).await?.0)
    }

    async fn call(&self, route: &str, body: Value) -> Result<Value> {
        let (status, response) = self.send(route, &body).await?;
        ensure!(status < 300, "{route}: {status} {response}");
        Ok(serde_json::from_str(&response)?)
    }

    async fn get(&self, path: &str) -> Result<Value> {
        self.call(&format!("GET {path}"), json!({})).await
    }

    async fn tool(&self, name: &str, arguments: Value) -> Result<Value> {
        self.call(&format!("POST /api/tools/{name}"), arguments).await
    }

    async fn store(&self, project: &str, kind: &str, content: &str) -> Result<Value> {
        self.tool(
            "store_node",
            json!({"project": project, "label": content, "content": content, "node_type": kind}),
        )
        .await
    }

    /// One exchange, as a coding client's hook sends it.
    async fn say(&self, project: &str, prompt: &str) -> Result<(u16, String)> {
        let message =
            |role, content| json!({"role": role, "content": content, "message_id": format!("{role} {}", prompt.len())});
        let messages = [message("user", prompt), message("assistant", "Understood.")];
        let body = json!({"project": project, "agent_id": "codex", "session_id": "s", "messages": messages});
        self.send("POST /api/transcripts/handoff?episodes=true", &body).await
    }

    /// The lines of the hooks' briefing, and those of `prime_context`.
    async fn briefings(&self, project: &str) -> Result<[String; 2]> {
        let page = self.get(&format!("/api/page?personal=true&project={project}")).await?;
        let lines = page["lines"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|line| text(line, "/text"));
        let primed = self
            .tool("prime_context", json!({"project": project, "format": "text"}))
            .await?;
        Ok([lines.collect::<Vec<_>>().join("\n"), text(&primed, "/text").to_owned()])
    }

    async fn export(&self) -> Result<String> {
        Ok(self
            .get("/api/graph/export?format=json&secrets=include")
            .await?
            .to_string())
    }
}
