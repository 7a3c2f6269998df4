//! The memories without a project that every end user can read, because they were stored before release 0.9.0.

use wire::list_request::Order;

use super::erase::{send_to, target};
use crate::ops::prelude::*;
use crate::route::Call;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct List {
    limit: Int<1, 200, 100>,
    /// The `next` of the previous page
    after: Option<Id>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Withdraw {
    id: Id,
}

output! {
    pub(crate) struct EndUserNotes {
        /// Newest first. Empty in a tenant without end users. A page may be empty and still have a `next`.
        notes: Vec<BriefNode>,
        next?: String,
    }

    pub(crate) struct WithdrawnNote {
        id: String,
        #[serde(flatten)]
        readers: Readers,
    }
}

impl Operation for List {
    type Output = EndUserNotes;
    const TITLE: &str = "List the notes that end users read";
    const DESCRIPTION: &str =
        "The current memories without a project that end users read. Only earlier releases stored such memories.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, "").await?;
        let request = wire::ListRequest {
            for_end_users: true,
            order: Order::Newest.into(),
            limit: self.limit.0,
            after: self.after.map(Id::to_vec).unwrap_or_default(),
            ..Default::default()
        };
        let found = send_to(cx, &tenant, request).await?;
        Ok(Reply::from(EndUserNotes {
            notes: found.memories.iter().map(Into::into).collect(),
            next: id(&found.next),
        }))
    }
}

impl Operation for Withdraw {
    type Output = WithdrawnNote;
    const TITLE: &str = "Make a note the team's";
    const DESCRIPTION: &str = "Keep a memory without a project from end users. The team reads it as before.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let caller = cx.caller.on_tenant(&target(cx, "").await?);
        let call = Call {
            is_for_team: true,
            ..cx.call.clone()
        };
        let request = wire::UpdateMemoryRequest {
            id: self.id.to_vec(),
            note: "kept from end users".to_owned(),
            ..Default::default()
        };
        let memory = cx
            .app
            .cluster
            .call(&caller, &call, request)
            .await?
            .memory
            .unwrap_or_default();
        Ok(Reply::from(WithdrawnNote {
            id: id(&memory.id),
            readers: Readers::of_memory(&memory),
        }))
    }
}
