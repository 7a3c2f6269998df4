//! Every operation of the registry, as the OpenAPI document lists it, over every entrance with every kind of key.
//! `access/namespaces.rs` runs the same calls with namespace permissions.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use waggle_tests::world::World;

const SCOPES: [&str; 4] = ["graph:read", "graph:write", "admin:read", "admin:write"];
const MARKER: &str = "zebracorn";
/// The admin operations that `gateway.tenant_admin` also serves on the public listener.
const ON_BOTH_LISTENERS: &str = "list_team_sites admin_list_people admin_add_person admin_update_person admin_remove_person get_team \
    set_repositories promote demote list_keys invite revoke_key erase get_erasure list_erasure_review create_service_key \
    mark_reviewed list_end_user_notes withdraw_end_user_note list_projects set_project_members open_project confirm_project edit_projects \
    list_erased_texts lift_erased_text";

/// A valid value for a required argument. Ids are those of another tenant.
fn example(name: &str, schema: &Value, foreign: &[String; 3]) -> Value {
    match (
        schema["type"].as_str().or(schema["type"][0].as_str()),
        schema["format"].as_str(),
    ) {
        _ if schema["enum"].is_array() => schema["enum"][0].clone(),
        (_, Some("uuid")) if name == "edge_id" => json!(foreign[2]),
        (_, Some("uuid")) => json!(foreign[usize::from(matches!(name, "target_id" | "canonical_id"))]),
        (Some("array"), _) => json!([example(name, &schema["items"], foreign)]),
        (Some("number"), _) => json!(0.5),
        (Some("integer"), _) => json!(9_999),
        (Some("object"), _) => json!({}),
        _ => json!("victim"),
    }
}

/// The path, query string and body of a call with its required arguments.
pub(crate) fn sample_request(
    template: &str,
    operation: &Value,
    foreign: &[String; 3],
) -> Result<(String, String, Value)> {
    let (mut path, mut query, mut body) = (template.to_owned(), String::new(), json!({}));
    for parameter in operation["parameters"]
        .as_array()
        .context("parameters")?
        .iter()
        .filter(|one| one["required"] == true)
    {
        let name = parameter["name"].as_str().context("name")?;
        // The `id` of a tenant is covered by the tests of tenant selection.
        let value = if name == "id" {
            json!(9_999)
        } else {
            example(name, &parameter["schema"], foreign)
        };
        let value = value.to_string().replace('"', "");
        if parameter["in"] == "query" {
            query += &format!("{}{name}={value}", if query.is_empty() { '?' } else { '&' });
        }
        path = path.replace(&format!("{{{name}}}"), &value);
    }
    let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
    for name in schema["required"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
    {
        body[name] = example(name, &schema["properties"][name], foreign);
    }
    Ok((path, query, body))
}

#[tokio::test]
async fn each_operation_needs_its_scopes_and_stays_in_its_tenant() -> Result<()> {
    let world = World::start()?;
    let victim_key = world.new_tenant("victim", &SCOPES).await?;
    let victim = world.client(&victim_key)?;
    let mut foreign: [String; 3] = Default::default();
    for (id, fact) in foreign.iter_mut().zip(["is a victim", "owns 7 boats"]) {
        let node =
            json!({"label": MARKER, "content": format!("{MARKER} {fact}"), "node_type": "fact", "project": "victim"});
        *id = victim.call("store_node", node).await?.str("id")?.to_owned();
    }
    let edge = json!({"source_id": foreign[0], "target_id": foreign[1], "relationship": "contradicts"});
    foreign[2] = victim.call("store_edge", edge).await?.str("id")?.to_owned();
    let state = async || {
        let graph: Value = serde_json::from_str(&world.get(&victim_key, "/api/graph").await?.1)?;
        let versions = |list: &str| {
            graph[list]
                .as_array()
                .unwrap()
                .iter()
                .map(|row| row["version"].clone())
                .collect::<Vec<_>>()
        };
        anyhow::Ok((versions("nodes"), versions("edges")))
    };
    let before = state().await?;

    // Each scope alone and all of them, in an ordinary tenant and in the operators'.
    world.new_tenant("other", &SCOPES).await?;
    let mut keys = Vec::new();
    for tenant in ["other", "system"] {
        for scopes in SCOPES.chunks(1).chain([&SCOPES[..]]) {
            keys.push((tenant, scopes, world.new_key(tenant, scopes).await?));
        }
    }
    let document: Value = serde_json::from_str(&world.get("", "/api/openapi.json").await?.1)?;
    let mut calls = 0;
    for (template, methods) in document["paths"].as_object().context("paths")? {
        for (method, operation) in methods.as_object().context("methods")? {
            let (path, query, body) = sample_request(template, operation, &foreign)?;
            let is_admin = operation["tags"][0] == "admin";
            let (base, elsewhere) = if is_admin {
                (&world.dev.admin_url, &world.base)
            } else {
                (&world.base, &world.dev.admin_url)
            };
            let send = async |base: &str, key: &str| {
                let request = world
                    .http
                    .request(method.to_uppercase().parse::<Method>()?, format!("{base}{path}{query}"));
                let response = request.bearer_auth(key).body(body.to_string()).send().await?;
                anyhow::Ok((response.status().as_u16(), response.text().await?))
            };
            let name = format!("{method} {template}");
            ensure!(send(base, "wg_none").await?.0 == 401, "{name} without a valid key");
            let id = operation["operationId"].as_str().context("an operation's ID")?;
            let is_on_both = ON_BOTH_LISTENERS
                .split(' ')
                .any(|one| one == id.trim_end_matches(['_', '1', '2']));
            // Another method of the same path may be served there.
            let (statuses_elsewhere, key): (&[u16], _) = if is_on_both {
                (&[401], "wg_none")
            } else {
                (&[404, 405], keys[4].2.as_str())
            };
            let (status, text) = send(elsewhere, key).await?;
            ensure!(
                statuses_elsewhere.contains(&status),
                "{name} on the other listener: {status} {text}"
            );
            if !is_admin {
                let request = world
                    .http
                    .request(method.to_uppercase().parse()?, format!("{base}{path}?tenant_id=victim"));
                ensure!(
                    request.bearer_auth(&keys[9].2).send().await?.status() == 403,
                    "{name} selects a tenant"
                );
            }
            let needed: Vec<&str> = operation["security"][0]["bearer"]
                .as_array()
                .context("scopes")?
                .iter()
                .filter_map(Value::as_str)
                .collect();
            for (tenant, scopes, key) in &keys {
                // The sample names no personal project, so it empties everybody's trash.
                let has_scopes = needed.iter().all(|scope| scopes.contains(scope))
                    && (template != "/api/trash/empty" || scopes.contains(&"admin:write"));
                let is_allowed = has_scopes && (*tenant == "system" || operation["x-operator-only"] == false);
                let mut results = vec![send(base, key).await?];
                if is_on_both && !is_allowed {
                    results.push(send(elsewhere, key).await?);
                } else if is_on_both {
                    ensure!(
                        !send(elsewhere, key).await?.1.contains(MARKER),
                        "{name} shows another tenant's memory"
                    );
                }
                if let Some(tool) = template.strip_prefix("/api/tools/") {
                    let result = world.client(key)?.call(tool, body.clone()).await?;
                    let status = result.structured["status_code"].as_u64().unwrap_or(200);
                    results.push((u16::try_from(status)?, result.text));
                }
                for (status, text) in results {
                    calls += 1;
                    let names_other_tenant = template.starts_with("/api/admin/tenants/") && *tenant != "system";
                    let is_refused = !is_allowed || names_other_tenant;
                    ensure!(
                        (status == 403) == is_refused && status < 500,
                        "{name} as {tenant} {scopes:?}: {status} {text}"
                    );
                    ensure!(
                        !text.contains(MARKER),
                        "{name} as {tenant} shows another tenant's memory: {text}"
                    );
                }
            }
        }
    }
    ensure!(calls > 1_000, "only {calls} calls");
    ensure!(state().await? == before, "another tenant changed the graph");
    world.stop()
}

#[tokio::test]
async fn protocol_edges_of_real_clients_are_served() -> Result<()> {
    let world = World::start()?;
    let client = world.client(&world.dev.api_key)?.at("/mcp/")?;
    let call = |id: u32, tool: &str, arguments: &str| {
        format!(
            r#"{{"jsonrpc":"2.0","id":{id},"method":"tools/call","params":{{"name":"{tool}","arguments":{arguments}}}}}"#
        )
    };
    let store = |id, text: &str| {
        call(
            id,
            "store_node",
            &format!(r#"{{"label":"l","content":"{text}","node_type":"Fact","tags":"PostgreSQL"}}"#),
        )
    };
    let notification = r#"{"jsonrpc":"2.0","method":"notifications/initialized"}"#;
    let recall = call(3, "query_graph", r#"{"query":"","tags":["postgresql"],"as_of":null}"#);
    let batch = format!(
        "[{},{notification},{},{recall}]",
        store(1, r"a cut emoji \ud83d"),
        store(2, "backups run nightly")
    );

    let (_, _, text) = client
        .send(Method::POST, &[("mcp-protocol-version", "2025-03-26")], &batch)
        .await?;
    let responses: Vec<Value> = serde_json::from_str(&text).with_context(|| text.clone())?;
    assert_eq!(
        responses.iter().map(|response| &response["id"]).collect::<Vec<_>>(),
        [1, 2, 3]
    );
    assert_eq!(
        responses[0]["result"]["structuredContent"]["content"],
        "a cut emoji \u{fffd}"
    );
    assert_eq!(
        responses[2]["result"]["structuredContent"]["nodes"]
            .as_array()
            .map(Vec::len),
        Some(2),
        "{text}"
    );

    assert_eq!(
        client.send(Method::POST, &[], &format!("[{notification}]")).await?.0,
        202
    );
    let too_many = format!("[{}]", [notification; 21].join(","));
    for (version, batch, cause) in [
        ("2025-06-18", &batch, "only in protocol revision"),
        ("2025-03-26", &too_many, "1 to 20"),
    ] {
        let (status, _, text) = client
            .send(Method::POST, &[("mcp-protocol-version", version)], batch)
            .await?;
        assert!(status == 400 && text.contains(cause), "{status} {text}");
    }
    world.stop()
}
