use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct CanonicalizeNode {
    /// Merged away
    node_ids: List<Id, IDS_PER_CALL_MAX>,
    /// Stays
    canonical_id: Id,
}

output! {
    pub(super) struct Merged {
        merged_node_ids: Vec<String>,
        edges_repointed: u32,
        edges_dropped: u32,
        aliases_added: u32,
        #[serde(flatten)]
        readers: Readers,
        canonical_node?: Option<Node>,
    }
}

impl Operation for CanonicalizeNode {
    type Output = Merged;
    const TITLE: &str = "Merge memories";
    const DESCRIPTION: &str = "Merge memories of one project into one; their ids keep resolving.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if self.node_ids.0.is_empty() {
            let what = "field 'node_ids' is empty; name the memories to merge into canonical_id";
            return Err(Fault::validation("node_ids", what));
        }
        let request = wire::CanonicalizeRequest {
            context: None,
            ids: self.node_ids.0.into_iter().map(Id::to_vec).collect(),
            canonical: self.canonical_id.to_vec(),
        };
        let reply = cx.send(request).await?;
        Ok(Reply::from(Merged {
            merged_node_ids: ids(&reply.merged),
            edges_repointed: reply.links_moved,
            edges_dropped: reply.links_dropped,
            aliases_added: reply.aliases_added,
            readers: reply.memory.as_ref().map(Readers::of_memory).unwrap_or_default(),
            canonical_node: reply.memory.map(|memory| Node::new(memory, cx.tenant())),
        }))
    }
}
