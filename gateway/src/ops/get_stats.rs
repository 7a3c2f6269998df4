use serde_json::{Map, Value, json};

use super::prelude::*;

pub(super) const LISTED_MAX: usize = 10;

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetStats {
    project: ScopePart,
}

output! {
    pub(super) struct Stats {
        total_nodes: u64,
        total_edges: u64,
        node_type_breakdown: Map<String, Value>,
        /// Counts by relationship, then by confidence.
        edge_type_breakdown: Map<String, Value>,
        open_conflicts: u64,
        closed_nodes: u64,
        total_sessions: u64,
        total_turns: u64,
        bytes: u64,
        embedding_status: EmbeddingStatus,
        index_status: IndexStatus,
        project_known: bool,
        most_connected_nodes: Vec<ConnectedNode>,
        most_recent_nodes: Vec<RecentNode>,
    }

    pub(super) struct EmbeddingStatus {
        model: String,
        awaiting: u64,
    }

    pub(super) struct IndexStatus {
        state: String,
        bytes: u64,
        documents: u64,
    }

    pub(super) struct ConnectedNode {
        id: String,
        label: String,
        edges: u32,
    }

    pub(super) struct RecentNode {
        id: String,
        label: String,
        node_type: &'static str,
        updated_at: String,
    }
}

impl Operation for GetStats {
    type Output = Stats;
    const TITLE: &str = "Statistics";
    const DESCRIPTION: &str = "Counts by type, open conflicts, sessions, bytes, hubs, recent memories, index status.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let reply = cx
            .send(wire::StatsRequest {
                context: None,
                project: self.project.0,
            })
            .await?;
        let mut edge_type_breakdown = Map::new();
        for row in &reply.links_by_kind {
            let by_confidence = edge_type_breakdown
                .entry(relationship(row.relationship))
                .or_insert(json!({}));
            by_confidence[confidence(row.confidence)] = row.count.into();
        }
        let connected = |memory: wire::ConnectedMemory| ConnectedNode {
            id: id(&memory.id),
            label: memory.label,
            edges: memory.links,
        };
        let recent = |memory: wire::Memory| RecentNode {
            id: id(&memory.id),
            label: memory.label,
            node_type: node_type(memory.kind),
            updated_at: time(memory.updated_at),
        };
        Ok(Reply::from(Stats {
            total_nodes: reply.memories,
            total_edges: reply.links,
            node_type_breakdown: counts_by_type(&reply.memories_by_kind),
            edge_type_breakdown,
            open_conflicts: reply.open_conflicts,
            closed_nodes: reply.closed,
            total_sessions: reply.sessions,
            total_turns: reply.turns,
            bytes: reply.text_bytes,
            embedding_status: EmbeddingStatus {
                model: reply.embedding_model,
                awaiting: reply.awaiting_vectors,
            },
            index_status: IndexStatus {
                state: reply.index_state,
                bytes: reply.index_bytes,
                documents: reply.index_documents,
            },
            project_known: reply.project_known,
            most_connected_nodes: reply
                .most_connected
                .into_iter()
                .take(LISTED_MAX)
                .map(connected)
                .collect(),
            most_recent_nodes: reply.most_recent.into_iter().take(LISTED_MAX).map(recent).collect(),
        }))
    }
}
