use super::prelude::*;

const TOP_TAGS_MAX: usize = 5;
/// The id and label of the memories that belong to no topic.
const UNLINKED: &str = "unlinked";

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetTopics {
    #[serde(flatten)]
    scope: Scope,
    max_topics: Int<1, 100, 20>,
    #[serde(flatten)]
    _paging: Paging,
}

output! {
    pub(super) struct Topics {
        total_clusters: u32,
        total_nodes: u32,
        computed_at: String,
        warnings?: Vec<&'static str>,
        clusters: Vec<Topic>,
    }

    pub(super) struct Topic {
        cluster_id: String,
        label?: String,
        node_count: u32,
        top_tags?: Vec<String>,
        nodes?: Vec<TopicNode>,
        nodes_cut?: bool,
    }

    pub(super) struct TopicNode {
        id: String,
        label: String,
        node_type: &'static str,
    }
}

impl Operation for GetTopics {
    type Output = Topics;
    const TITLE: &str = "Topics";
    const DESCRIPTION: &str = "What the memories are about, largest topic first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::TopicsRequest {
            context: None,
            scope: Some(self.scope.into_wire()),
            topics_max: self.max_topics.0,
        };
        let reply = cx.send(request).await?;
        let output = Topics {
            total_clusters: reply.topics_total,
            total_nodes: reply.looked_at,
            computed_at: time(reply.computed_at),
            warnings: warnings([(reply.cut, "scope_cut")]),
            clusters: Vec::new(),
        };
        Ok(Reply::with_items(output, cx.unseen(reply.topics.into_iter().map(item))))
    }
}

fn item(topic: wire::Topic) -> Item {
    let (cluster_id, label) = match topic.memories.first() {
        _ if topic.id.is_empty() => (UNLINKED.to_owned(), UNLINKED.to_owned()),
        Some(central) if topic.words.is_empty() => (id(&topic.id), central.label.clone()),
        _ => (id(&topic.id), topic.words.join(", ")),
    };
    let node = |memory: wire::TopicMemory| TopicNode {
        id: id(&memory.id),
        label: memory.label,
        node_type: node_type(memory.kind),
    };
    let value = Topic {
        cluster_id: cluster_id.clone(),
        label,
        node_count: topic.memory_count,
        top_tags: topic.tags.iter().take(TOP_TAGS_MAX).cloned().collect(),
        nodes_cut: topic.memories.len() < topic.memory_count as usize,
        nodes: topic.memories.into_iter().map(node).collect(),
    };
    Item::named(list!(Topics.clusters), value, &cluster_id)
}
