//! The trash: deleted memories, links and turns, until their period ends.

use super::prelude::*;
use wire::trash_request::Action;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListTrash {
    #[serde(flatten)]
    selection: TrashSelection,
    limit: Int<1, 200, 50>,
    /// Also every text of each item, as it is stored
    with_texts: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct RestoreTrash {
    #[serde(flatten)]
    selection: TrashSelection,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct EmptyTrash {
    #[serde(flatten)]
    selection: TrashSelection,
    /// Must be true
    confirm: bool,
}

#[derive(Deserialize, JsonSchema)]
struct TrashSelection {
    /// One memory, link or turn
    id: Option<Text<36>>,
    /// What one call deleted
    batch: Option<Int<1, { u32::MAX as usize }>>,
    /// Only in this project
    project: ScopePart,
    /// The `next` of the previous response
    after: Option<Text<64>>,
}

output! {
    pub(super) struct TrashPage {
        items: Vec<TrashItem>,
        /// How long a new deletion stays. 0: the trash is off.
        days: u32,
        /// Null at the end. A page before the end may be empty.
        next: Option<String>,
    }

    pub(super) struct TrashItem {
        id: String,
        /// memory, link or turn.
        kind: String,
        project: String,
        /// The beginning of its text.
        preview: String,
        texts?: Vec<String>,
        /// It is a section of a document.
        is_section?: bool,
        batch: u64,
        /// deleted, cleared or rolled_back.
        cause: String,
        deleted_by: String,
        deleted_at: String,
        expires_at: String,
    }

    /// What has left the trash.
    pub(super) struct TrashCounts {
        memories: u64,
        links: u64,
        turns: u64,
        /// Links that stay, because an end is deleted or the same link was drawn again.
        kept: u64,
        /// Repeat the call with this as `after`, until it is null.
        next: Option<String>,
    }
}

fn is_administrator(cx: &Context<'_>) -> bool {
    cx.caller
        .scopes
        .contains(waggle_domain::cluster::meta::KeyScopes::ADMIN_WRITE)
}

impl TrashSelection {
    async fn send(
        self,
        cx: &Context<'_>,
        action: Action,
        (limit, with_texts): (u32, bool),
    ) -> Result<wire::TrashReply, Fault> {
        let id = self.id.map(|id| uuid::Uuid::try_parse(&id.0)).transpose();
        let after = hex::decode(self.after.map(|after| after.0).unwrap_or_default());
        cx.send(wire::TrashRequest {
            context: None,
            action: action.into(),
            id: id
                .map_err(|_| Fault::validation("id", "is not a UUID"))?
                .map(|id| id.as_bytes().to_vec()),
            batch: self.batch.map(|batch| batch.0.into()),
            project: Some(self.project.0).filter(|project| !project.is_empty()),
            after: after.map_err(|_| Fault::validation("after", "is not the `next` of an earlier response"))?,
            limit,
            with_texts,
            is_administrator: is_administrator(cx),
        })
        .await
    }
}

fn next(reply: &wire::TrashReply) -> Option<String> {
    (!reply.next.is_empty()).then(|| hex::encode(&reply.next))
}

fn counts(reply: &wire::TrashReply) -> Reply<TrashCounts> {
    let [memories, links, turns] =
        ["memory", "link", "turn"].map(|kind| reply.counts.get(kind).copied().unwrap_or_default());
    Reply::from(TrashCounts {
        memories,
        links,
        turns,
        kept: reply.kept,
        next: next(reply),
    })
}

impl Operation for ListTrash {
    type Output = TrashPage;
    const TITLE: &str = "List the trash";
    const DESCRIPTION: &str =
        "What the caller wrote or deleted, newest batch first. An administrator sees all that they may read.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let reply = self
            .selection
            .send(cx, Action::List, (self.limit.0, self.with_texts))
            .await?;
        let item = |item: wire::trash_reply::Item| TrashItem {
            id: uuid::Uuid::from_slice(&item.id).unwrap_or_default().to_string(),
            kind: item.kind,
            project: item.project,
            preview: item.preview,
            texts: item.texts,
            is_section: item.is_section,
            batch: item.batch,
            cause: item.cause,
            deleted_by: item.deleted_by,
            deleted_at: time(item.deleted_at),
            expires_at: time(item.expires_at),
        };
        Ok(Reply::from(TrashPage {
            next: next(&reply),
            days: reply.days,
            items: reply.items.into_iter().map(item).collect(),
        }))
    }
}

impl Operation for RestoreTrash {
    type Output = TrashCounts;
    const TITLE: &str = "Restore from the trash";
    const DESCRIPTION: &str = "Bring back one item or a batch under the same IDs, with their evidence and links.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if self.selection.id.is_some() == self.selection.batch.is_some() {
            return Err(Fault::validation("", "give either id or batch"));
        }
        Ok(counts(&self.selection.send(cx, Action::Restore, (0, false)).await?))
    }
}

impl Operation for EmptyTrash {
    type Output = TrashCounts;
    const TITLE: &str = "Empty the trash";
    const DESCRIPTION: &str = "Make deletions final. Outside the caller's personal project this needs admin:write.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if !is_administrator(cx) && waggle_domain::base::owner::person_of(&self.selection.project.0).is_none() {
            return Err(Fault::new(
                "authorization_failed",
                "emptying the trash needs the scope admin:write, except in your personal project; an administrator \
                 uses Studio, or `waggle trash empty --admin`",
            ));
        }
        if !self.confirm {
            return Err(Fault::validation(
                "confirm",
                "must be true; what leaves the trash can come back only from a backup",
            ));
        }
        Ok(counts(&self.selection.send(cx, Action::Empty, (0, false)).await?))
    }
}
