use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DeleteEdge {
    edge_id: Id,
    /// Refuse if it changed since
    expected_version: Option<Version>,
}

output! {
    pub(super) struct DeletedEdge {
        id: String,
        deleted: bool,
    }
}

impl Operation for DeleteEdge {
    type Output = DeletedEdge;
    const TITLE: &str = "Delete an edge";
    const DESCRIPTION: &str = "Delete one edge, without a tombstone. Its nodes are unchanged.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::DeleteLinkRequest {
            context: None,
            id: self.edge_id.to_vec(),
            expected_version: self.expected_version.map(|version| version.0),
        };
        let id = id(&request.id);
        if !cx.send(request).await?.deleted {
            return Err(Fault::new(
                "not_found",
                format!("no edge '{id}'; check the id, or list the edges"),
            ));
        }
        Ok(DeletedEdge { id, deleted: true }.into())
    }
}
