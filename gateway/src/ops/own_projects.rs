//! The shared projects that the caller reads, as a person chooses among them.

use waggle_domain::governance::members::Access;

use super::admin::projects::{Directory, ProjectMember};
use super::directory;
use super::prelude::*;

const MEMBERS_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(3);

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListOwnProjects {
    /// Also those that take no new text
    include_finished: bool,
    /// Leave out the members, which saves reading the tenant's people
    omit_members: bool,
}

output! {
    pub(super) struct OwnProjects {
        /// The listed ones in their order, and then the others, the last used first.
        projects: Vec<OwnProject>,
    }

    pub(super) struct OwnProject {
        name: String,
        /// What people call it since a rename.
        shown_name?: String,
        other_names?: Vec<String>,
        finished?: bool,
        /// Who reads a restricted project, or writes a read-only one.
        members?: Vec<ProjectMember>,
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
        let wanted = wire::ListScopesRequest {
            with_finished: self.include_finished,
            ..Default::default()
        };
        let readable = directory::fetch_as(cx, cx.caller, wanted).await?.projects;
        let mut people = None;
        if !self.omit_members
            && readable
                .iter()
                .any(|project| sharing.access(&project.name) != Access::Open)
        {
            // The list must be available while the meta shard is not.
            let read = tokio::time::timeout(MEMBERS_TIME_MAX, Directory::read(cx, cx.caller.tenant.as_str()));
            people = read.await.ok().and_then(Result::ok);
        }
        for project in readable {
            if !project.name.ends_with('*') {
                let finished = sharing.projects.is_finished(&project.name);
                projects.push(OwnProject {
                    shown_name: sharing
                        .projects
                        .shown_name(&project.name)
                        .unwrap_or_default()
                        .to_owned(),
                    other_names: sharing.projects.list().names_of(&project.name).split_off(1),
                    finished,
                    members: people
                        .as_ref()
                        .map(|all| all.describe(&project.name).members)
                        .unwrap_or_default(),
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
