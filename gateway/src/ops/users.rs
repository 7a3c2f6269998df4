//! The end users of an application. Each is a project `PROJECT/users/ID`, which the other routes list and export.

use wire::clear_request::What;

use super::admin::erase::{ErasedPage, erase};
use super::clear::{ClearAll, Cleared};
use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListUsers {
    /// The application's project
    project: Text<SCOPE_PART_BYTES_MAX>,
    limit: Int<1, 1000, 100>,
    /// The `next` of the previous page
    after: ScopePart,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct DeleteUser {
    /// PROJECT/users/ID
    project: Text<SCOPE_PART_BYTES_MAX>,
    /// Only count
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct EraseUser {
    #[serde(flatten)]
    user: DeleteUser,
    /// The `next` of the previous response
    after: Option<String>,
}

output! {
    pub(super) struct UserPage {
        users: Vec<EndUser>,
        next?: String,
    }

    pub(super) struct EndUser {
        id: String,
        project: String,
        memories: u64,
        turns: u64,
        last_used_at: String,
    }
}

impl Operation for ListUsers {
    type Output = UserPage;
    const TITLE: &str = "List end users";
    const DESCRIPTION: &str = "The end users of a project who have memories or turns, by ID.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::EndUsersRequest {
            context: None,
            project: self.project.0,
            after: self.after.0,
            limit: self.limit.0,
        };
        let page = cx.send(request).await?;
        let users = page.users.into_iter().map(|user| EndUser {
            id: user.id,
            project: user.project,
            memories: user.memories,
            turns: user.turns,
            last_used_at: time(user.last_used_at),
        });
        Ok(UserPage {
            users: users.collect(),
            next: page.next,
        }
        .into())
    }
}

fn require_user(cx: &Context<'_>) -> Result<(), Fault> {
    let missing = || Fault::validation("project", "field 'project' must name an end user, as PROJECT/users/ID");
    cx.caller.identity.end_user.as_ref().map(drop).ok_or_else(missing)
}

impl Operation for DeleteUser {
    type Output = Cleared;
    const TITLE: &str = "Delete an end user";
    const DESCRIPTION: &str = "Delete all memories and conversations of one end user.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        require_user(cx)?;
        let consent = ClearAll {
            confirm: true,
            dry_run: self.dry_run,
        };
        consent.clear(cx, What::Project, self.project.0, String::new()).await
    }
}

impl Operation for EraseUser {
    type Output = ErasedPage;
    const TITLE: &str = "Erase an end user";
    const DESCRIPTION: &str =
        "Erase one end user's data and ID, also from the nodes' files. Repeat with `after` until `next` is null.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        require_user(cx)?;
        let request = wire::EraseRequest {
            selector: Some(wire::erase_request::Selector::WholeProject(self.user.project.0)),
            dry_run: self.user.dry_run,
            cursor: self.after.unwrap_or_default(),
            ..Default::default()
        };
        erase(cx, &cx.caller.tenant, request).await
    }
}
