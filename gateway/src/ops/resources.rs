//! The reads behind MCP resources and prompt completion.

use super::get_stats::LISTED_MAX;
use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct RecentMemories {}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ScopeNames {}

output! {
    pub(super) struct Recent {
        total_nodes: u64,
        recent: Vec<BriefNode>,
    }

    /// By argument of the memory policy prompt.
    pub(super) struct Names {
        project: Vec<String>,
        agent_id: Vec<String>,
        session_id: Vec<String>,
    }
}

impl Operation for RecentMemories {
    type Output = Recent;
    const TITLE: &str = "Recent memories";
    const DESCRIPTION: &str = "The most recently updated current memories.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let reply = cx.send(wire::StatsRequest::default()).await?;
        let recent = reply.most_recent.iter().take(LISTED_MAX).map(Into::into).collect();
        Ok(Recent {
            total_nodes: reply.memories,
            recent,
        }
        .into())
    }
}

impl Operation for ScopeNames {
    type Output = Names;
    const TITLE: &str = "Scope names";
    const DESCRIPTION: &str = "The projects, agents and sessions that the tenant has used.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let reply = cx
            .send(wire::ListScopesRequest {
                titles_max: Some(0),
                ..Default::default()
            })
            .await?;
        Ok(Reply::from(Names {
            project: reply.projects.into_iter().map(|project| project.name).collect(),
            agent_id: reply.agents.into_iter().map(|agent| agent.name).collect(),
            session_id: reply.sessions.into_iter().map(|session| session.session_id).collect(),
        }))
    }
}
