use std::cmp::Reverse;

use waggle_domain::base::order::Order as _;

use super::prelude::*;
use crate::response::ListOf;

/// No session takes less of a response.
const SESSION_BYTES_MIN: u32 = 100;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListContextScopes {
    project: ScopePart,
    /// Only sessions of this person ID
    person: ScopePart,
    /// Only sessions begun earlier
    before: Option<Time>,
    /// List only projects
    #[schemars(extend("x-hidden" = true))]
    only_projects: bool,
    #[serde(flatten)]
    paging: Paging,
}

output! {
    pub(super) struct Scopes {
        warnings?: Vec<&'static str>,
        projects: Vec<String>,
        agent_ids: Vec<String>,
        session_ids: Vec<String>,
        namespaces: Vec<String>,
        details: Vec<ScopeDetail>,
    }

    pub(super) struct ScopeDetail {
        /// `project`, `agent`, `session` or `namespace`.
        kind: &'static str,
        agent_id?: String,
        session_id?: String,
        project?: String,
        shown_name?: String,
        namespace?: String,
        title?: String,
        author?: String,
        person?: Option<PersonName>,
        nodes?: Option<u64>,
        turns?: Option<u64>,
        sessions?: Option<u64>,
        agent_ids?: Vec<String>,
        first_used_at?: Option<String>,
        last_used_at?: Option<String>,
        /// When a session's first and last turn were said, however late they were stored.
        started_at?: Option<String>,
        ended_at?: Option<String>,
    }
}

impl Operation for ListContextScopes {
    type Output = Scopes;
    const TITLE: &str = "List projects, agents, sessions";
    const DESCRIPTION: &str =
        "Projects, agents and sessions, last used first. Use it if a scope looks empty or misspelt.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut found = cx
            .send(wire::ListScopesRequest {
                project_only: self.only_projects,
                project: self.project.0,
                authors: super::people::authors_of(cx, &cx.caller.tenant, Some(self.person.0)).await?,
                said_to: self.before.map(|time| time.0),
                titles_max: Some(cx.shown_count() + self.paging.bytes() / SESSION_BYTES_MIN + 1),
                ..Default::default()
            })
            .await?;
        found.projects.retain(|project| !project.name.is_empty());
        found.projects.order_by_key(|project| Reverse(project.last_used_at));
        // One of each kind in turn, so that a short page shows the newest of all.
        let mut items: Vec<(usize, Item)> = (found.projects.into_iter().map(project).enumerate())
            .chain(found.agents.into_iter().map(agent).enumerate())
            .chain(found.sessions.into_iter().map(session).enumerate())
            .chain(found.namespaces.into_iter().map(namespace).enumerate())
            .collect();
        items.order_by_key(|(rank, _)| *rank);
        let output = Scopes {
            warnings: warnings([(found.truncated, "list_cut")]),
            ..Scopes::default()
        };
        Ok(Reply::with_items(
            output,
            cx.unseen(items.into_iter().map(|(_, item)| item)),
        ))
    }
}

fn item(list: ListOf<String>, name: &str, identity: &str, detail: ScopeDetail) -> Item {
    Item::named(list, name.to_owned(), identity).with(list!(Scopes.details), detail)
}

fn usage(kind: &'static str, nodes: u64, turns: u64, last_used_at: i64) -> ScopeDetail {
    ScopeDetail {
        kind,
        nodes: Some(nodes),
        turns: Some(turns),
        last_used_at: (last_used_at > 0).then(|| time(last_used_at)),
        ..ScopeDetail::default()
    }
}

fn project(row: wire::ProjectInfo) -> Item {
    let detail = ScopeDetail {
        project: row.name.clone(),
        namespace: row.namespace,
        sessions: Some(row.sessions),
        ..usage("project", row.memories, row.turns, row.last_used_at)
    };
    item(list!(Scopes.projects), &row.name, &row.name, detail)
}

fn agent(row: wire::AgentInfo) -> Item {
    let detail = ScopeDetail {
        agent_id: row.name.clone(),
        ..usage("agent", row.memories, row.turns, row.last_used_at)
    };
    item(list!(Scopes.agent_ids), &row.name, &row.name, detail)
}

fn session(row: wire::SessionInfo) -> Item {
    // Two projects may use the same session id.
    let identity = format!("{}\0{}", row.project, row.session_id);
    let detail = ScopeDetail {
        session_id: row.session_id.clone(),
        project: row.project,
        title: row.title,
        author: row.author,
        agent_ids: row.agents,
        first_used_at: (row.first_used_at > 0).then(|| time(row.first_used_at)),
        started_at: (row.started_at > 0).then(|| time(row.started_at)),
        ended_at: (row.ended_at > 0).then(|| time(row.ended_at)),
        ..usage("session", row.memories, row.turns, row.last_used_at)
    };
    item(list!(Scopes.session_ids), &row.session_id, &identity, detail)
}

fn namespace(name: String) -> Item {
    let detail = ScopeDetail {
        kind: "namespace",
        namespace: name.clone(),
        ..ScopeDetail::default()
    };
    item(list!(Scopes.namespaces), &name, &name, detail)
}
