//! The shared projects that the caller reads, as a person chooses among them.

use waggle_domain::governance::members::Access;

use super::directory;
use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListOwnProjects {}

output! {
    pub(super) struct OwnProjects {
        /// The listed ones in their order, and then the others, the last used first.
        projects: Vec<OwnProject>,
    }

    pub(super) struct OwnProject {
        name: String,
        description?: String,
        /// `open`, `read_only` or `restricted`.
        access: &'static str,
        /// The caller is a member, or the project is open. The credential's scopes may still forbid it.
        may_write: bool,
    }
}

impl Operation for ListOwnProjects {
    type Output = OwnProjects;
    const TITLE: &str = "List my projects";
    const DESCRIPTION: &str = "The shared projects that the caller reads, with their descriptions and access.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut projects = Vec::new();
        if cx.caller.identity.end_user.is_some() {
            return Ok(OwnProjects { projects }.into());
        }
        let sharing = cx.app.sharing.of(cx.app, &cx.caller.tenant).await?;
        for project in directory::fetch(cx, false).await? {
            if !project.name.ends_with('*') {
                projects.push(OwnProject {
                    access: Access::word(sharing.access(&project.name)),
                    may_write: !project.is_read_only,
                    name: project.name,
                    description: project.description,
                });
            }
        }
        Ok(OwnProjects { projects }.into())
    }
}
