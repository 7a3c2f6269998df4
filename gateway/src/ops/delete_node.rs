use wire::transcripts_request::{Action, Delete};

use super::prelude::*;
use crate::route::Call;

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
    const DESCRIPTION: &str = "Delete a memory and its history. update_node retires it instead.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::DeleteMemoryRequest {
            context: None,
            id: self.node_id.to_vec(),
            expected_version: self.expected_version.map(|version| version.0),
        };
        let reply = match cx.send(request).await {
            // An agent cannot tell the handle of a turn from that of a memory.
            Err(fault) if fault.code == "not_found" && cx.surface == Surface::Agent => {
                return delete_turn(cx, self.node_id).await?.map(Reply::from).ok_or(fault);
            }
            reply => reply?,
        };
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

async fn delete_turn(cx: &Context<'_>, turn: Id) -> Result<Option<DeletedNode>, Fault> {
    let action = Action::Delete(Delete {
        transcript_id: turn.to_vec(),
    });
    // The call's own request ID already stands for the refusal.
    let call = Call {
        is_agent: true,
        ..Call::new(uuid::Uuid::now_v7().to_string(), 0, cx.call.deadline, true)
    };
    let reply = cx
        .app
        .cluster
        .call(
            cx.caller,
            &call,
            wire::TranscriptsRequest {
                context: None,
                action: Some(action),
            },
        )
        .await?;
    Ok((!reply.transcripts.is_empty()).then(|| DeletedNode {
        id: id(&turn.0),
        deleted: true,
        ..DeletedNode::default()
    }))
}
