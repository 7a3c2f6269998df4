//! What a gateway answers.

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use waggle_config::release;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_formats::mcp::ToolSet;

use super::{Check, Status, quorum};
use crate::client::proxy::Cause;
use crate::client::{Client, ClientArgs, is_loopback};
use crate::output::decode;
use crate::program;
use crate::responses::{Capabilities, Memory, Recall};

const PROJECT: &str = "waggle-doctor";
/// The header counts seconds, and the call takes time.
const CLOCK_SECONDS_MAX: i64 = 5;
/// Beyond it relative times ("today") mean something else on the two sides.
const CLOCK_SECONDS_FAIL: i64 = 300;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Initialized {
    protocol_version: String,
}

#[derive(Deserialize)]
struct ToolList {
    tools: Vec<Value>,
}

pub(super) fn checks(client: &ClientArgs, write: bool) -> Vec<Check> {
    let client = match client.public() {
        Ok(client) => client,
        Err(error) => return vec![Check::fail("reachable", &error, "correct the address or the key")],
    };
    let date = match client.probe_head("/readyz") {
        Err(error) => return vec![Check::fail("reachable", &error, "is the server running?")],
        Ok((head, date)) => {
            // A proxy may keep /readyz to itself with another status, and still pass calls.
            if let Err(response) = head.check(&Value::Null)
                && response.cause == Cause::LoginPage
                && client.me().is_err()
            {
                return vec![Check::fail("reachable", &response.into(), "")];
            }
            let reachable = match head.status {
                200 => Check::ok("reachable", format!("{} is ready", client.base())),
                404 => Check::warn(
                    "reachable",
                    format!("{} responds, but has no /readyz", client.base()),
                    "is it the address of a Waggle gateway?",
                ),
                other => Check::warn(
                    "reachable",
                    format!("{} returned {other}: it is not ready", client.base()),
                    program::advice(
                        "wait for it to start; `waggle status` shows the cause",
                        "wait for it to start, or tell your administrator",
                    ),
                ),
            };
            (reachable, date)
        }
    };
    let (reachable, date) = date;
    let mut checks = vec![reachable, tls(client.base())];
    checks.extend(date.map(|date| clock(&date)));
    let quorum = quorum::check(&client);
    let is_lost = quorum.as_ref().is_some_and(|check| check.status == Status::Fail);
    checks.extend(quorum);
    if is_lost {
        return checks;
    }
    let initialized = initialize(&client);
    let works = initialized.status == Status::Ok;
    checks.push(initialized);
    if !works {
        return checks;
    }
    checks.extend(key_and_version(&client));
    checks.push(tools(&client));
    checks.extend(embeddings(&client));
    checks.extend(super::language::check(&client));
    if write {
        checks.push(match round_trip(&client) {
            Ok(detail) => Check::ok("write", detail),
            Err(error) => Check::fail(
                "write",
                &error,
                program::advice(
                    "does the key have graph:write? `waggle status` shows the nodes",
                    "ask your administrator whether you have graph:write",
                ),
            ),
        });
    }
    checks
}

fn tls(base: &str) -> Check {
    if base.starts_with("https://") {
        Check::ok("tls", "the certificate is valid for the host name")
    } else if is_loopback(base) {
        Check::ok("tls", "not needed on this machine")
    } else {
        Check::warn(
            "tls",
            "the key is sent unencrypted",
            "enable HTTPS on the gateway or a proxy, and use https://",
        )
    }
}

fn clock(date: &str) -> Check {
    let Ok(server) = jiff::fmt::rfc2822::parse(date) else {
        return Check::warn(
            "clock",
            format!("the server identifies itself as '{}'", date.escape_debug()),
            "is it a proxy?",
        );
    };
    let here = System::new().wall().0 / 1000;
    let apart = (server.timestamp().as_second() - here).abs();
    match apart {
        0..=CLOCK_SECONDS_MAX => Check::ok("clock", format!("{apart} s apart")),
        _ => Check {
            status: if apart > CLOCK_SECONDS_FAIL {
                Status::Fail
            } else {
                Status::Warn
            },
            ..Check::warn(
                "clock",
                format!("the server's clock differs by {apart} s"),
                "synchronise both clocks with NTP",
            )
        },
    }
}

fn initialize(client: &Client) -> Check {
    let params = json!({
        "protocolVersion": "2025-11-25",
        "capabilities": {},
        "clientInfo": {"name": "waggle doctor", "version": env!("CARGO_PKG_VERSION")},
    });
    match client
        .rpc("/mcp", "initialize", &params)
        .and_then(|result| decode::<Initialized>(&result))
    {
        Ok(answer) => Check::ok("protocol", format!("MCP {}", answer.protocol_version)),
        Err(error) => Check::fail("protocol", &error, "is it the address of a Waggle gateway?"),
    }
}

fn key_and_version(client: &Client) -> Vec<Check> {
    let response = client.tool("memory_capabilities", &json!({}));
    let capabilities: Capabilities = match response.and_then(|(response, _)| decode(&response)) {
        Ok(capabilities) => capabilities,
        Err(error) => {
            return vec![Check::fail(
                "key",
                &error,
                program::advice(
                    "create a key with `waggle key create`",
                    "sign in again with `waggle connect URL`",
                ),
            )];
        }
    };
    let scopes: Vec<&str> = capabilities.scopes.iter().map(String::as_str).collect();
    let tenant = &capabilities.tenant_id;
    let me = client.me().unwrap_or_default();
    let mut detail = format!("tenant {tenant}, {}", scopes.join(", "));
    if !me.author.is_empty() {
        detail += &format!("; it {}", crate::commands::whoami::personal_memory(&me));
    }
    let repositories = Check::ok("repositories", crate::sharing::describe(&me));
    let key = if let Some(end) = me
        .key_expires_at
        .filter(|_| me.warnings.iter().any(|warning| warning.starts_with("key_expiring")))
    {
        Check::warn(
            "key",
            format!("{detail}; it expires at {end}"),
            "ask an administrator to run `waggle key rotate`",
        )
    } else if let Some(notice) = me
        .warnings
        .iter()
        .find_map(|warning| warning.strip_prefix("sign_in_expiring: "))
    {
        Check::warn("key", format!("{detail}; {notice}"), "run `waggle login`")
    } else if scopes.contains(&"graph:read") && scopes.contains(&"graph:write") {
        Check::ok("key", detail)
    } else {
        Check::warn("key", detail, "agents need graph:read and graph:write")
    };
    let ours = release::describe(env!("CARGO_PKG_VERSION"), release::commit());
    let theirs = release::describe(&capabilities.server.version, &capabilities.server.commit);
    let numbers = |version: &str| {
        Vec::from_iter(
            version
                .split(['.', '-', '+'])
                .map_while(|part| part.parse::<u64>().ok()),
        )
    };
    // The program for laptops does not know its commit.
    let is_same =
        ours == theirs || (release::commit() == "unknown" && capabilities.server.version == env!("CARGO_PKG_VERSION"));
    let version = if is_same {
        Check::ok("version", theirs)
    } else if numbers(env!("CARGO_PKG_VERSION")) < numbers(&capabilities.server.version) {
        Check::warn(
            "version",
            format!("this client is too old: it is {ours}, and the server is {theirs}"),
            format!("install it again, as {}/ shows", client.base()),
        )
    } else {
        Check::warn(
            "version",
            format!("client {ours}, server {theirs}"),
            "use the same release on both sides",
        )
    };
    vec![key, version, repositories]
}

fn tools(client: &Client) -> Check {
    let count = |set: ToolSet| -> Result<String> {
        let list = client.rpc(set.path(), "tools/list", &json!({}))?;
        let ToolList { tools } = decode(&list).context("the tool list is malformed")?;
        let tokens = json!(tools).to_string().len().div_ceil(4);
        Ok(format!("{} {} tools, {tokens} tokens", set.path(), tools.len()))
    };
    match ToolSet::SERVED.into_iter().map(count).collect::<Result<Vec<_>>>() {
        Ok(sets) => Check::ok("tools", sets.join("; ")),
        Err(error) => Check::fail("tools", &error, "is it the address of a Waggle gateway?"),
    }
}

/// Only trouble is reported. A key that may not read has other checks to say so.
fn embeddings(client: &Client) -> Option<Check> {
    let found = client
        .recall(&json!({"query": "doctor check", "project": PROJECT, "strict_scope": true}))
        .ok()?;
    let cause = found["warnings"]
        .as_array()?
        .iter()
        .find_map(|warning| warning.as_str()?.strip_prefix("embedding_failed: "))?;
    Some(Check::warn(
        "embeddings",
        format!("recall uses keywords only: {cause}"),
        "run `waggle model check` on a node",
    ))
}

/// Stores a memory, finds it, deletes it, and does not find it any more.
fn round_trip(client: &Client) -> Result<String> {
    let mark = format!("doctor check {}", uuid::Uuid::now_v7());
    let (stored, _) = client.tool(
        "store_node",
        &json!({"label": mark, "content": format!("This is {mark}."), "node_type": "note", "project": PROJECT}),
    )?;
    let id = decode::<Memory>(&stored)?.id;
    let find = || -> Result<bool> {
        let query = json!({"query": mark, "project": PROJECT, "max_nodes": 5, "retrieval_mode": "graph"});
        let found = client.recall(&query)?;
        Ok(decode::<Recall>(&found)?.nodes.iter().any(|node| node.id == id))
    };
    let found = find();
    let (deleted, _) = client.tool("delete_node", &json!({"node_id": id}))?;
    anyhow::ensure!(found?, "the memory was stored and was not found");
    anyhow::ensure!(decode::<Memory>(&deleted)?.deleted, "the memory was not deleted");
    anyhow::ensure!(!find()?, "the memory was deleted and is still found");
    Ok("stored, found and deleted a memory".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_are_compared() {
        assert_eq!(clock("Thu, 01 Jan 1970 00:00:00 GMT").status, Status::Fail);
        assert_eq!(clock("yesterday").status, Status::Warn);
        let now = jiff::Timestamp::from_second(System::new().wall().0 / 1000).expect("a time");
        let date = now.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
        assert_eq!(clock(&date).status, Status::Ok, "{date}");
    }

    #[test]
    fn only_this_machine_needs_no_tls() {
        assert_eq!(tls("http://127.0.0.1:7700").status, Status::Ok);
        assert_eq!(tls("https://h").status, Status::Ok);
        assert_eq!(tls("http://h").status, Status::Warn);
    }
}
