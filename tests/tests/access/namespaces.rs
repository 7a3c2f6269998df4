//! Namespace permissions: every operation, with a restricted key and a restricted token.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::gateway::Gateway;
use super::provider::{Provider, SigningKey, unix_seconds};
use crate::operations::sample_request;

/// In everything that the restricted callers must not see.
const MARKER: &str = "zebracorn";
/// The namespace that they cannot read. Sample requests use this word for every name and query.
const HIDDEN: &str = "victim";
const RULES: [&str; 2] = ["read=shared", "write=team/*"];
const SCOPES: [&str; 4] = ["graph:read", "graph:write", "admin:read", "admin:write"];
const KEYS: &str = "/api/admin/keys";

struct Setup {
    gateway: Gateway,
    http: reqwest::Client,
    /// An unrestricted key of the tenant.
    owner: String,
    token: String,
    _provider: Provider,
    _folder: TempDir,
}

impl Setup {
    async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let signing_key = SigningKey::new("first")?;
        let provider = Provider::start(&signing_key).await?;
        let grants = format!("team -> dev {} {}", SCOPES.join(" "), RULES.join(" "));
        let settings = [
            ("GATEWAY__PUBLIC_URL", "https://memory.example.org"),
            ("GATEWAY__PUBLIC_HOSTS", "memory.example.org"),
            ("OIDC__ISSUER", provider.issuer.as_str()),
            ("OIDC__ALGORITHMS", "ES256"),
            ("OIDC__GRANTS", grants.as_str()),
        ];
        let gateway = Gateway::start(folder.path(), &settings)?;
        let token = signing_key.sign(&json!({
            "iss": provider.issuer, "aud": "https://memory.example.org/mcp", "sub": "ada",
            "exp": unix_seconds() + 600, "groups": ["team"], "scope": SCOPES.join(" "),
        }))?;
        let operator = std::fs::read_to_string(text(&gateway.dev.ready, "operator_key_file")?)?;
        let mut setup = Self {
            gateway,
            http: waggle_tests::http_builder().build()?,
            owner: String::new(),
            token,
            _provider: provider,
            _folder: folder,
        };
        let request = json!({"tenant_id": "dev", "name": "owner", "scopes": SCOPES, "unlimited": true});
        setup.owner = text(&setup.post(operator.trim(), KEYS, request).await?, "key")?;
        Ok(setup)
    }

    async fn send(&self, key: &str, method: &str, path: &str, body: &Value) -> Result<(u16, String)> {
        let address = if path.starts_with("/api/admin/") {
            &self.gateway.admin_address
        } else {
            &self.gateway.address
        };
        let method: Method = method.to_uppercase().parse()?;
        let request = self.http.request(method, format!("http://{address}{path}"));
        let response = request.bearer_auth(key).body(body.to_string()).send().await?;
        Ok((response.status().as_u16(), response.text().await?))
    }

    async fn get(&self, key: &str, path: &str) -> Result<String> {
        let (status, body) = self.send(key, "get", path, &json!({})).await?;
        ensure!(status == 200, "{path}: {status} {body}");
        Ok(body)
    }

    async fn post(&self, key: &str, path: &str, body: Value) -> Result<Value> {
        let (status, body) = self.send(key, "post", path, &body).await?;
        ensure!(status < 300, "{path}: {status} {body}");
        Ok(serde_json::from_str(&body)?)
    }

    async fn new_key(&self, creator: &str, rules: &[&str]) -> Result<Value> {
        let request = json!({"name": "test", "scopes": SCOPES, "permissions": rules});
        self.post(creator, KEYS, request).await
    }

    /// Two memories and the conflict between them.
    async fn store_pair(&self, project: &str, word: &str) -> Result<[String; 3]> {
        let mut ids: [String; 3] = Default::default();
        for (id, fact) in ids.iter_mut().zip(["is a victim", "owns 7 boats"]) {
            let node = json!({
                "label": format!("{word} {fact}"), "content": format!("{word} {fact}"), "node_type": "fact",
                "tags": [word], "project": project, "agent_id": word, "session_id": word,
                // Nobody but the owner may read transcripts.
                "transcript": format!("{word} {fact}, said the victim {MARKER}"),
                "span_start": 0, "span_end": word.len(),
            });
            *id = text(&self.post(&self.owner, "/api/tools/store_node", node).await?, "id")?;
        }
        ids[2] = self.contradict(&ids[0], &ids[1]).await?;
        Ok(ids)
    }

    async fn contradict(&self, source: &str, target: &str) -> Result<String> {
        let edge = json!({"source_id": source, "target_id": target, "relationship": "contradicts"});
        text(&self.post(&self.owner, "/api/tools/store_edge", edge).await?, "id")
    }

    /// The ids and versions of everything.
    async fn state(&self) -> Result<Vec<String>> {
        let graph: Value = serde_json::from_str(&self.get(&self.owner, "/api/graph").await?)?;
        let rows = ["nodes", "edges"].into_iter().filter_map(|list| graph[list].as_array());
        Ok(rows
            .flatten()
            .map(|row| format!("{} {}", row["id"], row["version"]))
            .collect())
    }
}

fn text(value: &Value, field: &str) -> Result<String> {
    let found = value[field]
        .as_str()
        .with_context(|| format!("no {field} in {value}"))?;
    Ok(found.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_shows_or_changes_another_namespace() -> Result<()> {
    let setup = Setup::start().await?;
    let hidden = setup.store_pair(HIDDEN, MARKER).await?;
    let readable = setup.store_pair("shared", "otter").await?;
    let crossing = setup.contradict(&readable[0], &hidden[0]).await?;
    let key = text(&setup.new_key(&setup.owner, &RULES).await?, "key")?;
    let before = setup.state().await?;

    let document: Value = serde_json::from_str(&setup.get("", "/api/openapi.json").await?)?;
    let (mut calls, mut shown_to_owner) = (0, 0);
    for (template, methods) in document["paths"].as_object().context("paths")? {
        for (method, operation) in methods.as_object().context("methods")? {
            let is_read = operation["security"][0]["bearer"] == json!(["graph:read"]);
            let is_closed = operation["tags"][0] == "admin" && !template.starts_with(KEYS);
            let properties = &operation["requestBody"]["content"]["application/json"]["schema"]["properties"];
            for (ids, project) in [(&hidden, HIDDEN), (&readable, "shared"), (&readable, "")] {
                let (path, query, mut body) = sample_request(template, operation, ids)?;
                let path = format!("{path}{query}");
                if !project.is_empty() && properties["project"].is_object() {
                    body["project"] = json!(project);
                }
                for flag in ["explain", "confirm"] {
                    if properties[flag].is_object() {
                        body[flag] = json!(true);
                    }
                }
                // First, so that it fills any cache.
                if is_read {
                    let (_, response) = setup.send(&setup.owner, method, &path, &body).await?;
                    shown_to_owner += usize::from(response.contains(MARKER));
                }
                let sent = format!("{path} {body}");
                for credential in [&key, &setup.token] {
                    let (status, response) = setup.send(credential, method, &path, &body).await?;
                    calls += 1;
                    let seen = format!("{method} {sent}: {status} {response}");
                    ensure!(status < 500 && status != 401, "{seen}");
                    ensure!(!is_closed || status == 403, "{seen}");
                    ensure!(!response.contains(MARKER), "shows hidden text: {seen}");
                    for id in hidden
                        .iter()
                        .chain([&crossing])
                        .filter(|id| !sent.contains(id.as_str()))
                    {
                        ensure!(!response.contains(id.as_str()), "shows a hidden id: {seen}");
                    }
                }
            }
        }
    }
    ensure!(
        calls > 400 && shown_to_owner > 20,
        "{calls} calls, {shown_to_owner} markers"
    );
    ensure!(setup.state().await? == before, "a restricted caller changed the graph");

    for credential in [&key, &setup.token] {
        // What the sweep has stored without a project is personal.
        let personal = setup
            .post(credential, "/api/tools/get_stats", json!({"project": ".personal"}))
            .await?;
        let stats = setup.post(credential, "/api/tools/get_stats", json!({})).await?;
        let shared = |name: &str| Some(stats[name].as_u64()? - personal[name].as_u64().unwrap_or(0));
        let counts = ["total_nodes", "total_edges", "open_conflicts", "total_turns"].map(shared);
        assert_eq!(counts, [2, 1, 1, 0].map(Some), "{stats}");
        let export = setup.get(credential, "/api/graph/export?format=json").await?;
        ensure!(export.contains("otter") && !export.contains(MARKER), "{export}");
        let found = setup
            .post(credential, "/api/tools/query_graph", json!({"query": "boats"}))
            .await?;
        ensure!(found.to_string().contains("otter owns 7 boats"), "{found}");
    }

    // The transcript right is what hides the marker in the readable namespace.
    let reader = text(&setup.new_key(&setup.owner, &["transcripts=shared"]).await?, "key")?;
    let replay = json!({"memory_id": readable[0]});
    let replayed = setup.post(&reader, "/api/tools/memory_replay", replay).await?;
    ensure!(replayed.to_string().contains("otter"), "{replayed}");
    ensure!(setup.get(&reader, "/api/graph/transcripts").await?.contains(MARKER));

    let node = json!({"label": "ours", "content": "we deploy on Fridays", "node_type": "fact", "project": "Team/Pay"});
    let id = text(&setup.post(&key, "/api/tools/store_node", node).await?, "id")?;
    let update = json!({"node_id": id, "content": "we deploy on Mondays"});
    setup.post(&setup.token, "/api/tools/update_node", update).await?;
    for (target, expected) in [(&readable[0], 403), (&hidden[0], 404)] {
        let edge = json!({"source_id": id, "target_id": target, "relationship": "updates"});
        let (status, response) = setup.send(&key, "post", "/api/tools/store_edge", &edge).await?;
        assert_eq!(status, expected, "{response}");
    }
    setup
        .post(&key, "/api/tools/delete_node", json!({"node_id": id}))
        .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restricted_key_hands_on_no_more_than_it_has() -> Result<()> {
    let setup = Setup::start().await?;
    let created = setup.new_key(&setup.owner, &RULES).await?;
    let (key, id) = (text(&created, "key")?, text(&created, "key_id")?);
    for (rules, expected) in [
        (json!(["read=team/a", "write=team/b/*"]), 201),
        (json!(["write=shared"]), 403),
        (json!(["transcripts=team/a"]), 403),
        (json!(["read=*"]), 403),
        (json!(["read=a b"]), 403),
        (json!(["read=a*b"]), 400),
        (json!([]), 400),
        (json!(""), 400),
    ] {
        let request = json!({"name": "child", "permissions": rules});
        let (status, response) = setup.send(&key, "post", KEYS, &request).await?;
        assert_eq!(status, expected, "{rules}: {response}");
    }
    let child = setup.post(&setup.token, KEYS, json!({"name": "child"})).await?;
    assert_eq!(child["permissions"], json!(RULES));

    let wider = setup.post(&setup.owner, KEYS, json!({"name": "wider"})).await?;
    let wider = text(&wider, "key_id")?;
    let listed = setup.get(&key, KEYS).await?;
    ensure!(listed.contains(&id) && !listed.contains(&wider), "{listed}");
    for (method, path) in [
        ("post", format!("{KEYS}/{wider}/rotate")),
        ("delete", format!("{KEYS}/{wider}")),
    ] {
        assert_eq!(setup.send(&key, method, &path, &json!({})).await?.0, 404, "{path}");
    }

    let rotated = setup
        .post(&setup.owner, &format!("{KEYS}/{id}/rotate"), json!({}))
        .await?;
    assert_eq!(
        (&rotated["permissions"], &rotated["scopes"]),
        (&json!(RULES), &json!(SCOPES))
    );
    let node = json!({"label": "l", "content": "c", "node_type": "fact", "project": "shared"});
    let successor = text(&rotated, "key")?;
    assert_eq!(
        setup.send(&successor, "post", "/api/tools/store_node", &node).await?.0,
        403
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_curator_needs_to_read_the_transcripts_that_it_quotes() -> Result<()> {
    let setup = Setup::start().await?;
    let said = "depths in fathoms, not metres";
    let episode = json!({"project": "team/sea", "agent_id": "codex", "session_id": "s", "messages": [{"role": "user", "content": said}]});
    setup
        .post(&setup.owner, "/api/transcripts/handoff?episodes=true", episode)
        .await?;
    let add = json!([{"kind": "rule", "content": "Give depths in fathoms.", "turn_index": 0, "quote": said}]);
    let curation = json!({"project": "team/sea", "session_id": "s", "from": 0, "to": 1, "add": add});
    for (rules, status, reads_page) in [
        ("write=team/*", 403, false),
        ("read=team/* transcripts=team/*", 403, false),
        ("read=team/* write=team/* transcripts=team/*", 200, true),
        ("read=team/*", 403, true),
        ("read=shared", 403, false),
    ] {
        let request =
            json!({"name": "curator", "scopes": SCOPES[..2], "permissions": rules.split(' ').collect::<Vec<_>>()});
        let key = text(&setup.post(&setup.owner, KEYS, request).await?, "key")?;
        assert_eq!(
            setup.send(&key, "post", "/api/curation", &curation).await?.0,
            status,
            "{rules}"
        );
        assert_eq!(
            setup.get(&key, "/api/page?project=team/sea").await?.contains("fathoms"),
            reads_page,
            "{rules}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_in_is_a_person_until_removed() -> Result<()> {
    let setup = Setup::start().await?;
    let node = json!({"label": MARKER, "content": MARKER, "node_type": "fact", "project": ".personal"});
    let person = setup.post(&setup.token, "/api/tools/store_node", node).await?["person"].take();
    assert_eq!(person["name"], "ada");
    assert!(!setup.get(&setup.owner, "/api/graph").await?.contains(MARKER));
    let path = format!("/api/people/{}", text(&person, "id")?);
    waggle_tests::site::eventually(async || {
        ensure!(setup.send(&setup.owner, "delete", &path, &json!({})).await?.0 == 200);
        Ok(())
    })
    .await?;
    assert_eq!(setup.send(&setup.token, "get", "/api/me", &json!({})).await?.0, 401);
    Ok(())
}
