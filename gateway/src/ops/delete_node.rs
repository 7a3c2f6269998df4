use super::prelude::*;
use super::quote::Quote;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DeleteNode {
    node_id: Id,
    /// Further memories and turns, which one undo restores with it
    #[schemars(extend("x-hidden" = true))]
    also: Option<List<Id, IDS_PER_CALL_MAX>>,
    /// asked_to_forget if the user wants it unsaid or kept from others. wrong_or_outdated if it is only stale, false or a duplicate,
    /// even if they say forget
    #[schemars(extend("x-hidden" = true))]
    reason: Option<Reason>,
    /// The user's sentences that ask to forget it or say it, copied exactly, without other tasks. Never stored. Otherwise empty.
    #[schemars(extend("x-hidden" = true, "x-secret" = true))]
    request: Option<Quote>,
    /// Refuse if it changed since
    #[schemars(extend("x-hidden" = true))]
    expected_version: Option<Version>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Reason {
    AskedToForget,
    WrongOrOutdated,
}

output! {
    pub(super) struct DeletedNode {
        id: String,
        label?: String,
        deleted: bool,
        deleted_edges: u32,
        turns_kept: u32,
        receipt?: String,
        /// The other memories and turns that went.
        also_deleted?: Vec<String>,
        /// If it was a turn, or had `also` or a reason: the batch of the trash that restores all.
        batch?: Option<u64>,
        /// With a reason or a request: what else went, and what still says it.
        report?: Vec<String>,
    }
}

impl Operation for DeleteNode {
    type Output = DeletedNode;
    const TITLE: &str = "Delete a memory";
    const DESCRIPTION: &str = "Delete a memory, or a turn with its answer. update_node retires.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let also = self.also.map(|list| list.0).unwrap_or_default();
        let quote = self.request.map(|quote| quote.0).unwrap_or_default();
        // A program that gives no reason has no other conversation searched.
        let forgets = cx.call.is_agent || self.reason.is_some() || !quote.is_empty();
        if forgets && self.expected_version.is_some() {
            let what = "a deletion with a reason takes no 'expected_version'; leave one of them out";
            return Err(Fault::validation("expected_version", what));
        }
        let is_correction = self.reason == Some(Reason::WrongOrOutdated);
        let request = wire::DeleteMemoryRequest {
            is_correction,
            request: quote,
            forgets,
            also: also.into_iter().map(Id::to_vec).collect(),
            context: None,
            id: self.node_id.to_vec(),
            expected_version: self.expected_version.map(|version| version.0),
        };
        let reply = cx.send(request).await?;
        let report = match &reply.forgotten {
            Some(forgotten) => Box::pin(super::forgotten::report(cx, forgotten, is_correction)).await,
            None => Vec::new(),
        };
        Ok(Reply::from(DeletedNode {
            report,
            id: id(&reply.id),
            label: reply.label,
            deleted: reply.deleted,
            deleted_edges: reply.deleted_links,
            turns_kept: reply.turns_kept,
            receipt: reply.receipt,
            also_deleted: ids(&reply.also_deleted),
            batch: reply.batch,
        }))
    }
}
