use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DeleteNode {
    node_id: Id,
    /// Refuse if it changed since
    #[schemars(extend("x-rest-only" = true))]
    expected_version: Option<Version>,
}

output! {
    pub(super) struct DeletedNode {
        id: String,
        label?: String,
        deleted: bool,
        deleted_edges: u32,
        turns_kept: u32,
        receipt?: String,
    }
}

impl Operation for DeleteNode {
    type Output = DeletedNode;
    const TITLE: &str = "Delete a memory";
    const DESCRIPTION: &str =
        "Permanently erase a memory and its history. To retire it instead, set valid_to with update_node.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::DeleteMemoryRequest {
            context: None,
            id: self.node_id.to_vec(),
            expected_version: self.expected_version.map(|version| version.0),
        };
        let reply = cx.send(request).await?;
        Ok(Reply::from(DeletedNode {
            id: id(&reply.id),
            label: reply.label,
            deleted: reply.deleted,
            deleted_edges: reply.deleted_links,
            turns_kept: reply.turns_kept,
            receipt: reply.receipt,
        }))
    }
}
