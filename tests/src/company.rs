//! A company whose projects `hr` and `People Ops` hold marked rows of every kind.

pub mod calls;
pub mod sweep;

use crate::server::Dev;
use crate::site::eventually;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

/// In everything that only members may see, and in no request of the others.
pub const MARK: &str = "zebracorn";
pub const RESTRICTED: [&str; 2] = ["hr", "People Ops"];
/// The session that requests name. Another one has the mark in its ID.
pub const SESSION: &str = "pay-review-of-this-spring";
pub const ALL: [&str; 4] = ["graph:read", "graph:write", "admin:read", "admin:write"];

pub fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    let found = value.pointer(pointer).and_then(Value::as_str);
    found.unwrap_or_else(|| panic!("no {pointer} in {value}"))
}

/// A credential at both listeners of a gateway.
#[derive(Clone)]
pub struct Caller {
    pub name: String,
    /// The ID of its owner.
    pub id: String,
    pub key: String,
    pub urls: [String; 2],
    header: Option<(&'static str, &'static str)>,
    http: reqwest::Client,
}

impl Caller {
    pub fn operator(dev: &Dev) -> Result<Self> {
        let in_data = || format!("{}/secrets/operator-key", text(&dev.ready, "/data_dir"));
        let file = dev.ready["operator_key_file"]
            .as_str()
            .map_or_else(in_data, str::to_owned);
        Ok(Self::operator_in(file.as_ref(), Default::default())?.at(dev))
    }

    /// The operator whose key is in this file, at a public and an admin address.
    pub fn operator_in(key_file: &std::path::Path, urls: [String; 2]) -> Result<Self> {
        Ok(Self {
            name: "operator".to_owned(),
            id: String::new(),
            key: std::fs::read_to_string(key_file)?.trim().to_owned(),
            urls,
            header: None,
            http: crate::http_builder().build()?,
        })
    }

    /// The same at another server.
    pub fn at(&self, dev: &Dev) -> Self {
        Self {
            urls: [dev.mcp_url.trim_end_matches("/mcp").to_owned(), dev.admin_url.clone()],
            ..self.clone()
        }
    }

    pub fn with_header(&self, name: &'static str, value: &'static str) -> Self {
        Self {
            name: format!("{} with {name}", self.name),
            header: Some((name, value)),
            ..self.clone()
        }
    }

    /// Creates a key in the tenant `dev`, unless `key` names another.
    pub async fn issue(&self, name: &str, mut key: Value) -> Result<Self> {
        key["name"] = json!(name);
        key["unlimited"] = json!(true);
        if key["tenant_id"].is_null() {
            key["tenant_id"] = json!("dev");
        }
        let created = self.call("POST /api/admin/keys", key).await?;
        Ok(Self {
            name: name.to_owned(),
            id: text(&created, "/person/id").to_owned(),
            key: text(&created, "/key").to_owned(),
            ..self.clone()
        })
    }

    pub async fn send(&self, route: &str, body: &Value) -> Result<(u16, String)> {
        let (method, path) = route.split_once(' ').context("a method and a path")?;
        let url = format!("{}{path}", self.urls[usize::from(path.starts_with("/api/admin/"))]);
        let mut request = self.http.request(method.parse()?, url).bearer_auth(&self.key);
        request = request.header("content-type", "application/json");
        request = request.header("accept", "application/json, text/event-stream");
        if let Some((name, value)) = self.header {
            request = request.header(name, value);
        }
        let response = request.body(body.to_string()).send().await?;
        Ok((response.status().as_u16(), response.text().await?))
    }

    pub async fn call(&self, route: &str, body: Value) -> Result<Value> {
        let (status, response) = self.send(route, &body).await?;
        ensure!(status < 300, "{} at {route}: {status} {response}", self.name);
        Ok(serde_json::from_str(&response)?)
    }

    pub async fn get(&self, path: &str) -> Result<Value> {
        self.call(&format!("GET {path}"), json!({})).await
    }

    pub async fn tool(&self, name: &str, arguments: Value) -> Result<Value> {
        self.call(&format!("POST /api/tools/{name}"), arguments).await
    }

    /// The whole response of an MCP endpoint.
    pub async fn rpc(&self, endpoint: &str, method: &str, params: Value) -> Result<String> {
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
        Ok(self.send(&format!("POST {endpoint}"), &call).await?.1)
    }

    /// A tool's result as a chat app gets it.
    pub async fn agent(&self, tool: &str, arguments: Value) -> Result<String> {
        let params = json!({"name": tool, "arguments": arguments});
        let response: Value = serde_json::from_str(&self.rpc("/mcp/agent", "tools/call", params).await?)?;
        Ok(text(&response, "/result/content/0/text").to_owned())
    }

    pub async fn try_store(&self, project: &str, content: &str) -> Result<(u16, String)> {
        self.send("POST /api/tools/store_node", &note(project, content)).await
    }

    /// Returns the note's ID.
    pub async fn store(&self, project: &str, content: &str) -> Result<String> {
        let stored = self.tool("store_node", note(project, content)).await?;
        Ok(text(&stored, "/id").to_owned())
    }

    /// One exchange, as a coding client's hook sends it.
    pub async fn say(&self, project: &str, session: &str, prompt: &str) -> Result<(u16, String)> {
        let message =
            |role, content| json!({"role": role, "content": content, "message_id": format!("{role} {prompt}")});
        let messages = [message("user", prompt), message("assistant", "Understood.")];
        let body = json!({"project": project, "agent_id": "codex", "session_id": session, "messages": messages});
        self.send("POST /api/transcripts/handoff?episodes=true", &body).await
    }

    /// Whether a search of everything that the caller reads has these words.
    pub async fn finds(&self, query: &str, words: &str) -> Result<bool> {
        let found = self.tool("query_graph", json!({"query": query})).await?;
        Ok([&found["nodes"], &found["replay_hits"]]
            .map(Value::to_string)
            .concat()
            .contains(words))
    }

    /// Changes a project as an administrator of its tenant.
    pub async fn set_members(&self, mut change: Value) -> Result<Value> {
        change["create"] = json!(true);
        self.call("POST /api/admin/projects/members", change).await
    }
}

pub fn note(project: &str, content: &str) -> Value {
    json!({"project": project, "label": content, "content": content, "node_type": "fact"})
}

/// What one restricted project holds.
pub struct Rows {
    pub project: &'static str,
    /// It has an alias, an earlier version and a conflict.
    pub node: String,
    pub rival: String,
    pub edge: String,
    /// It was extracted from the turn.
    pub said: String,
    pub turn: String,
    pub trashed: String,
    /// The path of a member's export.
    pub link: String,
}

pub struct Company {
    pub operator: Caller,
    /// An administrator who is a member.
    pub hana: Caller,
    /// By a group, and a service.
    pub other_members: Vec<Caller>,
    pub colleague: Caller,
    pub administrator: Caller,
    pub other_outsiders: Vec<Caller>,
    pub rows: Vec<Rows>,
    /// A memory of an open project, which has a link to one of `hr` from before the restriction.
    pub open_node: String,
    pub approval: String,
}

impl Company {
    /// With its people, an open project, and restricted ones that are still empty.
    pub async fn found(operator: Caller) -> Result<Self> {
        let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
        let gus = operator.issue("Gus", json!({})).await?;
        let triage = operator.issue("triage", json!({"service": true})).await?;
        let colleague = operator.issue("Ben", json!({})).await?;
        let administrator = operator.issue("Ada", json!({"scopes": ALL})).await?;
        let service = operator.issue("quoter", json!({"service": true})).await?;
        let rules = json!({"permissions": ["write=*", "transcripts=*"]});
        let other_outsiders = vec![
            operator.issue("Former", json!({})).await?,
            operator.issue("Confined", rules).await?,
            service.with_header("waggle-user", "hr/users/ida"),
            service,
        ];
        let groups = json!({"groups": ["HR"]});
        hana.call(&format!("POST /api/admin/people/{}", gus.id), groups).await?;
        let open_node = colleague.store("sales", "The salary of sellers has a bonus").await?;
        colleague
            .say("sales", "weekly-sales-call-one", "We decided to quote in euros.")
            .await?;
        Ok(Self {
            operator,
            hana,
            other_members: vec![gus, triage],
            colleague,
            administrator,
            other_outsiders,
            rows: Vec::new(),
            open_node,
            approval: String::new(),
        })
    }

    pub async fn start(dev: &Dev) -> Result<Self> {
        let mut company = Self::found(Caller::operator(dev)?).await?;
        company.fill().await?;
        Ok(company)
    }

    /// In a tenant without a list, members or a policy. Hana alone writes the marked rows, which are therefore personal.
    pub async fn without_settings(operator: Caller, tenant: &str) -> Result<Self> {
        let person = json!({"tenant_id": tenant});
        let administrator = json!({"tenant_id": tenant, "scopes": ALL});
        let service = operator
            .issue("quoter", json!({"tenant_id": tenant, "service": true}))
            .await?;
        let hana = operator.issue("Ida", administrator.clone()).await?;
        let mut rows = Vec::new();
        for project in RESTRICTED {
            rows.push(fill_project(&hana, &hana, project).await?);
        }
        Ok(Self {
            hana,
            other_members: Vec::new(),
            colleague: operator.issue("Gus", person).await?,
            administrator: operator.issue("Eva", administrator).await?,
            open_node: service.store("", "The salary of sellers has a bonus").await?,
            other_outsiders: vec![service.with_header("waggle-user", "hr/users/ida"), service],
            operator,
            rows,
            approval: "1".to_owned(),
        })
    }

    /// The former member writes a part before they leave.
    pub async fn fill(&mut self) -> Result<()> {
        let (hana, former) = (&self.hana, &self.other_outsiders[0]);
        let early = hana.store("hr", &format!("The {MARK} salary rose last year")).await?;
        let link = json!({"source_id": early, "target_id": self.open_node, "relationship": "relates_to"});
        hana.tool("store_edge", link).await?;
        for project in RESTRICTED {
            let members = ["Hana", "group:hr", "triage", "Former"];
            hana.set_members(json!({"name": project, "members": members})).await?;
            self.rows.push(fill_project(hana, former, project).await?);
            hana.set_members(json!({"name": project, "remove": ["Former"]})).await?;
        }
        let policy = json!({"policy": "[approvals.namespaces.\"hr/offers\"]\nhold = true\n"});
        self.operator
            .call("POST /api/admin/policy?tenant_id=dev", policy)
            .await?;
        let offer = format!("Offer the {MARK} a higher salary");
        let (status, held) = self.other_members[0].try_store("hr/offers", &offer).await?;
        ensure!(status == 409, "{held}");
        self.approval = text(&hana.get("/api/approvals").await?, "/approvals/0/id").to_owned();
        eventually(async || {
            let stats = hana.tool("get_stats", json!({})).await?;
            ensure!(stats["embeddings"]["awaiting"].as_u64().unwrap_or(0) == 0, "{stats}");
            Ok(())
        })
        .await
    }

    pub fn members(&self) -> impl Iterator<Item = &Caller> {
        [&self.hana].into_iter().chain(&self.other_members)
    }

    pub fn outsiders(&self) -> impl Iterator<Item = &Caller> {
        let named = [&self.colleague, &self.administrator, &self.operator];
        named.into_iter().chain(&self.other_outsiders)
    }

    /// All that the restricted projects hold, as a member reads it.
    pub async fn state(&self) -> Result<Value> {
        let mut state = vec![self.hana.get("/api/approvals").await?["approvals"].take()];
        for project in RESTRICTED {
            let mut export = self
                .hana
                .get(&format!("/api/graph/export?format=json&project={project}"))
                .await?;
            for node in export["nodes"].as_array().context("nodes")? {
                state.push(json!([node["id"], node["version"], node["content"]]));
            }
            state.extend(["edges", "transcripts"].map(|list| export[list].take()));
            state.push(self.hana.get(&format!("/api/trash?project={project}")).await?["items"].take());
        }
        Ok(state.into())
    }
}

async fn fill_project(hana: &Caller, former: &Caller, project: &'static str) -> Result<Rows> {
    let mut marked = note(project, &format!("The {MARK} salary band starts at 88,000"));
    marked["tags"] = json!([MARK]);
    marked["agent_id"] = json!(format!("{MARK}-bot"));
    marked["session_id"] = json!(format!("{MARK}-session"));
    let node = text(&former.tool("store_node", marked).await?, "/id").to_owned();
    let edit = json!({"node_id": node, "content": format!("The {MARK} salary band starts at 90,000")});
    former.tool("update_node", edit).await?;
    let twin = hana
        .store(project, &format!("Pay for a {MARK} begins at ninety thousand"))
        .await?;
    hana.tool("canonicalize_node", json!({"canonical_id": node, "node_ids": [twin]}))
        .await?;
    let rival = hana
        .store(project, &format!("No {MARK} salary band is published"))
        .await?;
    let conflict = json!({"source_id": node, "target_id": rival, "relationship": "contradicts"});
    let edge = text(&hana.tool("store_edge", conflict).await?, "/id").to_owned();
    for (kind, content) in [
        ("rule", "Never tell a"),
        ("preference", "I prefer a short salary letter for a"),
    ] {
        let mut line = note(project, &format!("{content} {MARK} about salary bands"));
        line["node_type"] = json!(kind);
        former.tool("store_node", line).await?;
    }
    let trashed = former
        .store(project, &format!("The {MARK} asked about a salary advance"))
        .await?;
    former.tool("delete_node", json!({"node_id": trashed})).await?;
    let exchange = json!({
        "project": project, "session_id": SESSION,
        "user_message": format!("We decided to freeze the {MARK} salary band."), "assistant_response": "Noted.",
    });
    let observed = former.tool("observe_conversation", exchange).await?;
    let said = text(&observed, "/stored_nodes/0/id").to_owned();
    let prompt = format!("Why is the {MARK} salary band so low?");
    former
        .say(project, &format!("coding-session-in-{project}"), &prompt)
        .await?;
    let turns = hana
        .get(&format!(
            "/api/graph/transcripts?project={project}&session_id={SESSION}"
        ))
        .await?;
    for source in ["wiki", MARK] {
        let file =
            json!({"path": format!("{MARK}.md"), "text": format!("Every {MARK} in {source} has a parking place.")});
        let import = json!({"project": project, "source": source, "files": [file]});
        former.call("POST /api/sources/import", import).await?;
    }
    let export = hana
        .tool("export_graph_backup", json!({"project": project, "format": "abhi"}))
        .await?;
    let (_, link) = text(&export, "/uri").split_once("/api/").context("a link")?;
    Ok(Rows {
        project,
        node,
        rival,
        edge,
        said,
        turn: text(&turns, "/transcripts/0/transcript_id").to_owned(),
        trashed,
        link: format!("/api/{link}"),
    })
}
