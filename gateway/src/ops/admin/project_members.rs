//! The routes that change the members of one project. Each is one change of [`EditProjects`].

use super::edit_projects::{Action, EditProjects, MEMBERS_MAX, ProjectChange};
use super::project_report::ChangedProject;
use crate::ops::prelude::*;

type Members = List<Text<512>, MEMBERS_MAX>;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetMembers {
    /// A project, or a pattern such as github.com/acme/*. Everything below its name is covered
    name: Text<1024>,
    /// Replaces the members. Each is the ID or name of a person or service, group:NAME or idp:NAME
    #[schemars(extend("x-keep-empty" = true))]
    members: Option<Members>,
    add: Option<Members>,
    remove: Option<Members>,
    /// Whether those who are no members can read it. Default: as before, and false for a project that was open
    everybody_reads: Option<bool>,
    /// Accept a name that is neither listed nor in use
    create: bool,
    /// Needed if everybody could then read what only members could
    confirm: bool,
    /// Only say what would change
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct OpenProject {
    name: Text<1024>,
    /// Needed if everybody could then read what only members could
    confirm: bool,
    /// Only say what would change
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ConfirmProject {
    name: Text<1024>,
}

fn request(action: Action, name: Text<1024>, fields: ProjectChange) -> EditProjects {
    let change = ProjectChange {
        action,
        name: name.0,
        ..fields
    };
    EditProjects {
        changes: List(vec![change]),
        create: false,
        confirm: false,
        dry_run: false,
    }
}

async fn apply(cx: &Context<'_>, request: EditProjects) -> Result<Reply<ChangedProject>, Fault> {
    let mut edited = request.apply(cx).await?;
    let mut changed = edited.changes.pop().ok_or_else(Fault::internal)?;
    changed.warnings.extend(edited.warnings);
    Ok(Reply::from(ChangedProject {
        sites: edited.sites,
        reached: edited.reached,
        missed: edited.missed,
        ..changed
    }))
}

impl Operation for SetMembers {
    type Output = ChangedProject;
    const TITLE: &str = "Set a project's members";
    const DESCRIPTION: &str =
        "Give a project members, who alone write there, and alone read it unless everybody reads.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let texts = |given: Members| given.0.into_iter().map(|text| text.0).collect();
        let fields = ProjectChange {
            members: self.members.map(texts),
            add: self.add.map(texts),
            remove: self.remove.map(texts),
            everybody_reads: self.everybody_reads,
            ..ProjectChange::default()
        };
        let request = EditProjects {
            create: self.create,
            confirm: self.confirm,
            dry_run: self.dry_run,
            ..request(Action::Members, self.name, fields)
        };
        apply(cx, request).await
    }
}

impl Operation for OpenProject {
    type Output = ChangedProject;
    const TITLE: &str = "Open a project";
    const DESCRIPTION: &str = "Let everybody read and write a project, with its whole history.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = EditProjects {
            confirm: self.confirm,
            dry_run: self.dry_run,
            ..request(Action::Open, self.name, ProjectChange::default())
        };
        apply(cx, request).await
    }
}

impl Operation for ConfirmProject {
    type Output = ChangedProject;
    const TITLE: &str = "Confirm a project's members";
    const DESCRIPTION: &str = "End the suspension that a restore has put on a project.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        apply(cx, request(Action::Confirm, self.name, ProjectChange::default())).await
    }
}
