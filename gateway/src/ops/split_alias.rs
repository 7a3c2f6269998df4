use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct SplitAlias {
    node_id: Id,
    /// Its exact text
    alias: Text<CONTENT_BYTES_MAX>,
}

output! {
    pub(super) struct SplitNode {
        #[serde(flatten)]
        node: Node,
        #[serde(flatten)]
        readers: Readers,
    }
}

impl Operation for SplitAlias {
    type Output = SplitNode;
    const TITLE: &str = "Undo a merge";
    const DESCRIPTION: &str = "Turn one alias of a node into a node of its own, with its evidence.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::SplitAliasRequest {
            context: None,
            id: self.node_id.to_vec(),
            alias: self.alias.0,
        };
        let memory = cx.send(request).await?.memory.unwrap_or_default();
        Ok(Reply::from(SplitNode {
            readers: Readers::of_memory(&memory),
            node: Node::new(memory, cx.tenant()),
        }))
    }
}
