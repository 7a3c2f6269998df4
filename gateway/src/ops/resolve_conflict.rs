use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ResolveConflict {
    /// Conflict edge
    edge_id: Id,
    /// The memory that stays
    winner: Option<Id>,
    /// Why
    resolution_note: OptionalText<NOTE_BYTES_MAX>,
    /// Loser ended; default now
    valid_to: Option<Time>,
}

output! {
    pub(super) struct Resolved {
        resolved: bool,
        winner?: String,
        resolution_note?: String,
        resolved_at?: Option<String>,
        resolved_by?: String,
        edge?: Option<Edge>,
        source_node?: Option<BriefNode>,
        target_node?: Option<BriefNode>,
    }
}

impl Operation for ResolveConflict {
    type Output = Resolved;
    const TITLE: &str = "Resolve a conflict";
    const DESCRIPTION: &str = "The winner stays, the other is closed; without winner both stay.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::ResolveConflictRequest {
            context: None,
            link_id: self.edge_id.to_vec(),
            winner: self.winner.map(Id::to_vec).unwrap_or_default(),
            note: self.resolution_note.0,
            valid_to: self.valid_to.map(|at| at.0),
        };
        let reply = cx.send(request).await?;
        let edge = reply.link.as_ref().map(Into::into);
        let resolution = reply.link.and_then(|link| link.resolution).unwrap_or_default();
        Ok(Reply::from(Resolved {
            resolved: resolution.resolved,
            winner: id(&resolution.winner),
            resolution_note: resolution.note,
            resolved_at: resolution.at.map(time),
            resolved_by: resolution.by,
            edge,
            source_node: reply.source.as_ref().map(Into::into),
            target_node: reply.target.as_ref().map(Into::into),
        }))
    }
}
