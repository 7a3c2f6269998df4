//! Changes projects: all changes of a request, or none. The meta leader decides, and every other route for projects comes here.

use std::collections::BTreeSet;

use waggle_domain::base::id::TenantId;
use waggle_domain::governance::audit::Chain;
use waggle_domain::governance::members::{Access, Change, Member, entry_name};
use waggle_domain::governance::projects::PROJECTS_MAX;
use wire::project_edits::edit::Kind;
use wire::project_edits::{Edit, Named};

use super::erase::target;
use super::project_report::{Activity, ChangedProject, Comparison};
use super::projects::Directory;
use super::team::{TIMEOUT, no_longer_shared};
use crate::ops::prelude::*;

/// Enough to list, describe and restrict every project.
const CHANGES_MAX: usize = 3 * PROJECTS_MAX;
const NAME_BYTES_MAX: usize = 1_024;
pub(super) const MEMBERS_MAX: usize = 1_000;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct EditProjects {
    /// Made in this order
    pub(super) changes: List<ProjectChange, CHANGES_MAX>,
    /// Accept names that are neither listed nor in use
    pub(super) create: bool,
    /// Needed if two projects would join, or if everybody could then read what only members could
    pub(super) confirm: bool,
    /// Only say what would change
    pub(super) dry_run: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    #[default]
    Add,
    Remove,
    Finish,
    Rename,
    Describe,
    Members,
    Open,
    Confirm,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ProjectChange {
    pub(super) action: Action,
    /// A project, or a pattern such as github.com/acme/*
    pub(super) name: String,
    /// For `rename`
    pub(super) new_name: Option<String>,
    /// For `describe`
    pub(super) description: Option<String>,
    /// For `members`, like the following. Replaces the members
    pub(super) members: Option<Vec<String>>,
    pub(super) add: Option<Vec<String>>,
    pub(super) remove: Option<Vec<String>>,
    pub(super) everybody_reads: Option<bool>,
    /// Add the members of the pattern above, now and in future
    pub(super) inherit: Option<bool>,
}

output! {
    pub(crate) struct EditedProjects {
        applied: bool,
        /// Each project that the request names, as it is afterwards.
        changes: Vec<ChangedProject>,
        /// The projects with members of their own that a change of the pattern above has changed too.
        reached?: Vec<String>,
        /// Those to which such a change, or a part of it, does not apply.
        missed?: Vec<String>,
        /// The new names that already were projects.
        joined?: Vec<String>,
        /// The sites to which a project stops or starts crossing. They keep the copies that they have.
        sites?: Vec<String>,
        /// The projects of the last 90 days in which people's new work is now personal.
        no_longer_shared?: Vec<String>,
        warnings?: Vec<String>,
    }
}

/// `admits` is false for those who are to be taken out.
fn members(
    cx: &Context<'_>,
    directory: &Directory,
    field: &str,
    given: Option<&[String]>,
    admits: bool,
) -> Result<BTreeSet<Member>, Fault> {
    let given = given.unwrap_or_default();
    if given.len() > MEMBERS_MAX {
        return Err(Fault::validation(
            field,
            format!("one change names at most {MEMBERS_MAX} members"),
        ));
    }
    let mut members = BTreeSet::new();
    for text in given.iter().map(|text| text.trim()) {
        let member = match text.parse() {
            Ok(Member::ProviderGroup(_)) if admits && !cx.app.auth.has_provider_groups() => {
                let what = format!(
                    "{text:?} needs an entry of oidc.grants that names a group; only then is the provider asked again who is \
                     in its groups"
                );
                return Err(Fault::validation(field, what));
            }
            Ok(group @ (Member::Group(_) | Member::ProviderGroup(_))) => group,
            Ok(person) if !admits => person,
            _ => {
                let person = directory.person(field, text)?;
                if admits && person.removed_at.is_some() {
                    let what = format!(
                        "{:?} was removed; `waggle person edit --readmit` ends that",
                        person.name
                    );
                    return Err(Fault::validation(field, what));
                }
                Member::Person(person.id.parse().map_err(|_| Fault::internal())?)
            }
        };
        members.insert(member);
    }
    Ok(members)
}

impl ProjectChange {
    /// A field of another action is refused, because ignoring `members` would leave a project open.
    fn check_fields(&self) -> Result<(), Fault> {
        if self.name.len() > NAME_BYTES_MAX {
            return Err(Fault::validation(
                "name",
                format!("a name has at most {NAME_BYTES_MAX} bytes"),
            ));
        }
        for (field, is_given, action) in [
            ("new_name", self.new_name.is_some(), Action::Rename),
            ("description", self.description.is_some(), Action::Describe),
            ("members", self.members.is_some(), Action::Members),
            ("add", self.add.is_some(), Action::Members),
            ("remove", self.remove.is_some(), Action::Members),
            ("everybody_reads", self.everybody_reads.is_some(), Action::Members),
            ("inherit", self.inherit.is_some(), Action::Members),
        ] {
            if is_given && action != self.action {
                let what = format!(
                    "'{field}' belongs to another action than this change of {:?}; send a change for each",
                    self.name
                );
                return Err(Fault::validation(field, what));
            }
            if !is_given && action == self.action && action != Action::Members {
                return Err(Fault::validation(
                    field,
                    format!("the change of {:?} lacks '{field}'", self.name),
                ));
            }
        }
        Ok(())
    }

    /// Returns what the node is sent, and the change of members if it is one.
    fn checked(&self, cx: &Context<'_>, directory: &Directory) -> Result<(Kind, Option<Change>), Fault> {
        self.check_fields()?;
        let name = self.name.clone();
        let named = |text: &Option<String>| Named {
            name: self.name.clone(),
            text: text.clone().unwrap_or_default(),
        };
        let path = || entry_name(&self.name).map_err(|why| Fault::validation("name", format!("{:?} {why}", self.name)));
        let change = match self.action {
            Action::Add => return Ok((Kind::Add(name), None)),
            Action::Remove => return Ok((Kind::Remove(name), None)),
            Action::Finish => return Ok((Kind::Finish(name), None)),
            Action::Rename => return Ok((Kind::Rename(named(&self.new_name)), None)),
            Action::Describe => return Ok((Kind::Describe(named(&self.description)), None)),
            Action::Confirm => {
                let project = directory.describe(path()?);
                if project.access == Access::Open.word() || !project.members_of.is_empty() {
                    let what = format!("{name:?} has no members of its own; see `waggle project list`");
                    return Err(Fault::new("not_found", what).with_field("name"));
                }
                return Ok((Kind::Confirm(name), None));
            }
            Action::Open => Change {
                access: Some(Access::Open),
                ..Change::default()
            },
            Action::Members => {
                let replaced = members(cx, directory, "members", self.members.as_deref(), true)?;
                Change {
                    access: self.everybody_reads.map(|everybody| {
                        if everybody {
                            Access::ReadOnly
                        } else {
                            Access::Restricted
                        }
                    }),
                    members: self.members.as_ref().map(|_| replaced),
                    add: members(cx, directory, "add", self.add.as_deref(), true)?,
                    remove: members(cx, directory, "remove", self.remove.as_deref(), false)?,
                    inherits: self.inherit == Some(true),
                }
            }
        };
        Ok((Kind::Members(wire::MembersChange::new(path()?, &change)), Some(change)))
    }
}

/// Returns the node's reply, and the part of it that is about projects.
pub(super) async fn send(
    cx: &Context<'_>,
    tenant: &TenantId,
    edits: wire::ProjectEdits,
    dry_run: bool,
) -> Result<(wire::PolicyReply, wire::EditedProjects), Fault> {
    let request = wire::PolicyRequest {
        principal: cx.principal(),
        tenant: tenant.to_string(),
        projects: Some(edits),
        dry_run,
        ..Default::default()
    };
    let reply = cx.send_meta_within(TIMEOUT, request).await;
    cx.app.sharing.forget(Some(tenant));
    cx.app.audit.touch(tenant, Chain::Control);
    let mut reply = reply?;
    let edited = reply.projects.take().ok_or_else(Fault::internal)?;
    Ok((reply, edited))
}

impl EditProjects {
    pub(super) async fn apply(self, cx: &Context<'_>) -> Result<EditedProjects, Fault> {
        let tenant = target(cx, "").await?;
        let changes = self.changes.0;
        let directory = Directory::read(cx, tenant.as_str()).await?;
        let mut edits = Vec::new();
        let mut of_members = Vec::new();
        for one in &changes {
            let (kind, change) = one.checked(cx, &directory)?;
            edits.push(Edit { kind: Some(kind) });
            of_members.extend(change.map(|change| (one.name.trim(), change)));
        }
        let mut narrowing = of_members.clone();
        for one in &changes {
            let access = |name: &str| directory.projects.access(name.trim());
            // The project takes the members of the pattern in which its new name lies.
            if one
                .new_name
                .as_ref()
                .is_some_and(|new_name| access(new_name) > access(&one.name))
            {
                narrowing.push((one.name.trim(), Change::default()));
            }
        }
        let activity = Activity::of(cx, &tenant, &directory, &narrowing).await?;
        if !self.create {
            let added = changes.iter().filter(|one| one.action == Action::Add);
            let added = BTreeSet::from_iter(added.map(|one| one.name.trim()));
            for (name, change) in of_members.iter().filter(|(name, _)| !added.contains(name)) {
                activity.require_known(&directory, name, change)?;
            }
        }

        let edits = wire::ProjectEdits {
            edits,
            is_confirmed: self.confirm,
            accepts_new_names: self.create,
        };
        let (reply, edited) = send(cx, &tenant, edits, self.dry_run).await?;
        let comparison = Comparison {
            before: directory.with(&edited.before)?,
            after: directory.with(&edited.after)?,
            activity,
        };
        if !reply.applied && !self.dry_run {
            return Err(comparison.needs_confirmation(&edited));
        }
        let names = Vec::from_iter(changes.iter().map(|one| one.name.trim()));
        Ok(EditedProjects {
            applied: reply.applied,
            changes: comparison.report(&names, &of_members, reply.applied),
            reached: edited.reached,
            missed: edited.missed,
            joined: edited.joined,
            sites: reply.sites,
            no_longer_shared: no_longer_shared(cx, &tenant, &comparison.before.projects, &comparison.after.projects)
                .await,
            warnings: reply.warnings,
        })
    }
}

impl Operation for EditProjects {
    type Output = EditedProjects;
    const TITLE: &str = "Change projects";
    const DESCRIPTION: &str =
        "Add, rename, describe, finish and remove projects, and change their members. All changes are made, or none.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        self.apply(cx).await.map(Reply::from)
    }
}
