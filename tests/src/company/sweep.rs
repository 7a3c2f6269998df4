//! Makes every call as one caller.

use std::collections::BTreeSet;

use crate::workspace;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::section::page_of;

use super::calls::{CALLS, EXEMPT, Effect};
use super::{Caller, Company, MARK, Rows, SESSION};

const TOOLS: &str = "POST /api/tools/";
const RESOURCES: [&str; 2] = ["graph://stats", "graph://recent"];

/// Two words of each line of a list in `tests/compatibility`.
fn listed(file: &str, skipped: usize) -> Result<BTreeSet<(String, String)>> {
    let all = std::fs::read_to_string(workspace::root().join("tests/compatibility").join(file))?;
    let mut pairs = BTreeSet::new();
    for line in all.lines() {
        let mut words = line.split(' ').skip(skipped).map(str::to_owned);
        pairs.insert(words.next().zip(words.next()).context("two words")?);
    }
    Ok(pairs)
}

/// The routes and tools that have neither a call nor an exemption.
pub fn uncovered() -> Result<Vec<String>> {
    let tools = listed("tools.txt", 0)?;
    let mut known = BTreeSet::from_iter(CALLS.iter().map(|(route, ..)| (*route).to_owned()));
    known.extend(
        EXEMPT
            .iter()
            .flat_map(|(.., routes)| routes.split(", "))
            .map(str::to_owned),
    );
    known.extend(tools.iter().map(|(endpoint, _)| format!("POST {endpoint}")));
    let mut wanted = Vec::from_iter(tools.iter().map(|(_, tool)| format!("{TOOLS}{tool}")));
    for (method, path) in listed("rest-routes.txt", 0)?
        .into_iter()
        .chain(listed("other-routes.txt", 1)?)
    {
        let path = path.strip_suffix('/').filter(|rest| !rest.is_empty()).unwrap_or(&path);
        wanted.push(format!("{method} {path}"));
    }
    wanted.retain(|route| !known.contains(route));
    Ok(wanted)
}

/// One request, and what it would do for a member.
pub struct Request {
    route: String,
    body: Value,
    effect: Effect,
}

impl Company {
    fn filled(&self, template: &str, rows: &Rows, project: &str, export: &Value) -> Result<String> {
        let handle = Handle::of(&rows.node.parse::<MemoryId>()?.bytes()).to_string();
        let (export, file) = (export.to_string(), json!(export.to_string()).to_string());
        let mut text = template.to_owned();
        for (name, value) in [
            ("/api/exports/{link}", rows.link.as_str()),
            ("/api/approvals/{id}", &format!("/api/approvals/{}", self.approval)),
            ("{id}", &rows.node),
            ("{node_id}", &rows.node),
            ("{edge_id}", &rows.edge),
            ("{transcript_id}", &rows.turn),
            ("$PROJECT", project),
            ("$SESSION", SESSION),
            ("$NODE", &rows.node),
            ("$RIVAL", &rows.rival),
            ("$EDGE", &rows.edge),
            ("$SAID", &rows.said),
            ("$TURN", &rows.turn),
            ("$TRASHED", &rows.trashed),
            ("$OPEN", &self.open_node),
            ("$HANDLE", &handle),
            ("$PAGE", &format!("{:016x}", page_of(&format!("{MARK}.md"), true))),
            ("$EXPORT", &export),
            ("$FILE", &file),
        ] {
            text = text.replace(name, value);
        }
        Ok(text)
    }

    /// Every route for each restricted project, every read also without a project, and every tool at each of its endpoints.
    pub async fn requests(&self) -> Result<Vec<Request>> {
        let export = self
            .colleague
            .get("/api/graph/export?format=json&project=sales")
            .await?;
        let tools = listed("tools.txt", 0)?;
        let mut requests = Vec::new();
        let named = self.rows.iter().map(|rows| (rows, rows.project));
        for (rows, project) in named.chain([(&self.rows[0], "")]) {
            for (route, query, body, effect, _) in CALLS {
                let takes_project = query.contains("$PROJECT") || body.contains("$PROJECT");
                let effect = match (project, effect) {
                    ("", _) if *effect == Effect::Changes || !takes_project => continue,
                    ("", _) => Effect::Reads,
                    _ => *effect,
                };
                let body: Value = serde_json::from_str(&self.filled(body, rows, project, &export)?)?;
                let tool = route.strip_prefix(TOOLS).unwrap_or_default();
                for (endpoint, _) in tools.iter().filter(|(_, name)| name == tool && project != "People Ops") {
                    let params = json!({"name": tool, "arguments": body});
                    requests.push(Request {
                        route: format!("POST {endpoint}"),
                        body: json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}),
                        effect,
                    });
                }
                // These two have no route.
                if !["search", "fetch"].contains(&tool) {
                    let route = self.filled(&format!("{route}{query}"), rows, project, &export)?;
                    requests.push(Request { route, body, effect });
                }
            }
        }
        let prompt = json!({"type": "ref/prompt", "name": "waggle_memory_policy"});
        let completions = ["agent_id", "session_id"].map(|name| {
            (
                "completion/complete",
                json!({"ref": prompt, "argument": {"name": name, "value": "z"}}),
            )
        });
        let resources = RESOURCES.map(|uri| ("resources/read", json!({"uri": uri})));
        for (method, params) in resources.into_iter().chain(completions) {
            requests.push(Request {
                route: "POST /mcp".to_owned(),
                body: json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}),
                effect: Effect::Shows,
            });
        }
        Ok(requests)
    }

    /// Members go first, so that they fill every cache.
    pub async fn assert_shown_to(&self, member: &Caller, requests: &[Request]) -> Result<()> {
        let mut missing = Vec::new();
        for Request { route, body, effect } in requests.iter().filter(|one| one.effect != Effect::Changes) {
            let is_due =
                *effect == Effect::Shows || (*effect == Effect::ShowsAdministrator && member.id == self.hana.id);
            let (status, response) = member.send(route, body).await?;
            if status >= 500 || (is_due && !response.contains(MARK)) {
                missing.push(format!("{route} {body}: {status} {response}"));
            }
        }
        ensure!(
            missing.is_empty(),
            "{} gets no mark:\n{}",
            member.name,
            missing.join("\n")
        );
        Ok(())
    }

    pub async fn assert_hidden_from(&self, outsider: &Caller, requests: &[Request]) -> Result<()> {
        let mut leaks = Vec::new();
        for Request { route, body, .. } in requests {
            let (status, response) = outsider.send(route, body).await?;
            let sent = format!("{route} {body}");
            // Administrators erase, so the audit log and erasures may name IDs to them.
            let may_name = route.contains("/api/admin/");
            let ids = self
                .rows
                .iter()
                .flat_map(|rows| [&rows.node, &rows.rival, &rows.edge, &rows.said, &rows.turn]);
            let names_id = ids
                .filter(|id| !may_name && !sent.contains(*id))
                .any(|id| response.contains(id));
            // A call that is refused for its form shows nothing.
            let is_malformed = response.contains("unknown field") || response.contains("is required");
            if response.contains(MARK) || names_id || is_malformed || status == 401 || status == 500 {
                leaks.push(format!("{sent}: {status} {response}"));
            }
        }
        ensure!(leaks.is_empty(), "{} learns:\n{}", outsider.name, leaks.join("\n"));
        Ok(())
    }

    /// For another state of the same company: Hana reads the projects, and no call shows or changes them for these callers.
    pub async fn assert_restricted(&self, outsiders: &[&Caller]) -> Result<()> {
        let requests = self.requests().await?;
        let before = self.state().await?;
        ensure!(self.hana.finds("salary band", MARK).await?);
        for outsider in outsiders {
            self.assert_hidden_from(outsider, &requests).await?;
        }
        ensure!(
            self.state().await? == before,
            "somebody who is no member has changed a project"
        );
        Ok(())
    }
}
