//! Restricts and opens projects, and changes and confirms their members.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::audit::Chain;
use waggle_domain::governance::members::{Access, Change, Member, Projects, entry_name};
use waggle_domain::governance::permissions::Right;
use wire::team_change;

use super::erase::target;
use super::projects::{Directory, Project};
use super::team::TIMEOUT;
use crate::ops::prelude::*;

type Members = List<Text<512>, 1_000>;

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

output! {
    pub(crate) struct ChangedProject {
        project: Project,
        applied: bool,
        /// What everybody can read because of this change. Absent if the project was not restricted, or still is.
        opened?: Option<OpenedHistory>,
        /// Those who have written there in the last 90 days, and lose the right to read or to write.
        writers_losing_access?: Vec<PersonName>,
        /// The sites to which the share rules send the project while it is not restricted. They keep the copies that they have.
        sites?: Vec<String>,
        warnings?: Vec<String>,
    }

    pub(crate) struct OpenedHistory {
        memories: u64,
        turns: u64,
    }
}

/// One change of one project, before it is applied.
struct Edit<'a> {
    cx: &'a Context<'a>,
    tenant: TenantId,
    name: &'a str,
    directory: Directory,
}

impl<'a> Edit<'a> {
    async fn begin(cx: &'a Context<'a>, given: &'a str) -> Result<Self, Fault> {
        let tenant = target(cx, "").await?;
        cx.require_format(FormatVersion::EIGHTH).await?;
        let name = entry_name(given).map_err(|why| Fault::validation("name", format!("{given:?} {why}")))?;
        let directory = Directory::read(cx, tenant.as_str()).await?;
        Ok(Self {
            cx,
            tenant,
            name,
            directory,
        })
    }

    /// `admits` is false for those who are to be taken out.
    fn members(&self, field: &str, given: Option<&Members>, admits: bool) -> Result<BTreeSet<Member>, Fault> {
        let mut members = BTreeSet::new();
        for text in given.iter().flat_map(|list| &list.0).map(|text| text.0.trim()) {
            let member = match text.parse() {
                Ok(Member::ProviderGroup(_)) if admits && !self.cx.app.auth.has_provider_groups() => {
                    let what = format!(
                        "{text:?} needs an entry of oidc.grants that names a group; only then is the provider asked again who is \
                         in its groups"
                    );
                    return Err(Fault::validation(field, what));
                }
                Ok(group @ (Member::Group(_) | Member::ProviderGroup(_))) => group,
                Ok(person) if !admits => person,
                _ => {
                    let person = self.directory.person(field, text)?;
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

    fn access(&self) -> Access {
        let narrowest = self.directory.projects.narrowest(&self.directory.list, self.name);
        narrowest.map_or(Access::Open, |entry| entry.access)
    }

    /// Counts and authors, without any text.
    async fn activity(&self) -> Result<wire::ListScopesReply, Fault> {
        let mut caller = self.cx.caller.on_tenant(&self.tenant);
        caller.identity.is_privileged = true;
        let request = wire::ListScopesRequest {
            activity_of: self.directory.list.names_of(self.name),
            ..Default::default()
        };
        let call = crate::route::Call::new(String::new(), 0, self.cx.call.deadline, false);
        self.cx.app.cluster.call(&caller, &call, request).await
    }

    /// A mistyped name must not look as if the real project had been restricted.
    fn require_known(&self, activity: &wire::ListScopesReply) -> Result<(), Fault> {
        let list = &self.directory.list;
        let key = name_key(list.resolve(self.name));
        let is_entry = |entry: &String| name_key(list.resolve(entry.strip_suffix("/*").unwrap_or(entry))) == key;
        let has_members = self.directory.projects.entries().any(|(own, _)| own == key);
        if has_members || list.shared.iter().flatten().any(is_entry) || !activity.projects.is_empty() {
            return Ok(());
        }
        let what = format!(
            "no project {:?} is listed or in use; see `waggle project list`, or create it with `waggle project add`",
            self.name
        );
        Err(Fault::new("not_found", what).with_field("name"))
    }

    async fn send(&self, change: team_change::Change, dry_run: bool) -> Result<wire::PolicyReply, Fault> {
        let request = wire::PolicyRequest {
            principal: self.cx.principal(),
            tenant: self.tenant.to_string(),
            team: Some(wire::TeamChange { change: Some(change) }),
            dry_run,
            ..Default::default()
        };
        let reply = self.cx.send_meta_within(TIMEOUT, request).await;
        self.cx.app.sharing.forget(Some(&self.tenant));
        self.cx.app.audit.touch(&self.tenant, Chain::Control);
        reply
    }

    /// What only members could read before, and everybody can now.
    fn opened(&self, before: &Projects, activity: &wire::ListScopesReply) -> Option<OpenedHistory> {
        let list = &self.directory.list;
        let opens = |name: &str| {
            !before.restricting(list, name).is_empty() && self.directory.projects.restricting(list, name).is_empty()
        };
        let mut history = opens(self.name).then(OpenedHistory::default)?;
        for project in activity.projects.iter().filter(|project| opens(&project.name)) {
            history.memories += project.memories;
            history.turns += project.turns;
        }
        Some(history)
    }

    /// The owners of these authors who may write to the project as it is now.
    async fn writers(&self, authors: &[String]) -> Result<BTreeMap<String, wire::PersonInfo>, Fault> {
        let mut writers = BTreeMap::new();
        if authors.is_empty() {
            return Ok(writers);
        }
        let request = wire::PeopleRequest {
            tenant: self.tenant.to_string(),
            authors: authors.to_vec(),
            ..Default::default()
        };
        for owner in self.cx.send_meta(request).await?.owners.into_values() {
            if owner.removed_at.is_none() && self.may_write(&owner) {
                writers.insert(owner.id.clone(), owner);
            }
        }
        Ok(writers)
    }

    fn may_write(&self, person: &wire::PersonInfo) -> bool {
        let view = self.directory.view_of(&person.id, &person.groups);
        view.allows_project(Right::Write, self.name)
    }

    fn warnings(&self, project: &Project, change: &Change) -> Vec<String> {
        let mut warnings = Vec::new();
        for member in change.members.iter().flatten().chain(&change.add) {
            if let Member::Group(group) = member
                && self.directory.people_in(group).is_empty()
            {
                warnings.push(format!("nobody is in {member} yet; see `waggle person edit --groups`"));
            }
        }
        for member in &change.remove {
            if let Member::Person(id) = member
                && let Ok(person) = self.directory.person("remove", id.as_str())
                && self
                    .directory
                    .view_of(&person.id, &person.groups)
                    .allows_project(Right::Write, self.name)
            {
                warnings.push(format!("{:?} is still a member through a group", person.name));
            }
        }
        if project.members.is_empty() && self.access() != Access::Open {
            warnings
                .push("it has no members now, which opens nothing; add one, or run `waggle project open`".to_owned());
        }
        if project.suspended {
            warnings.push("it admits nobody until you run `waggle project confirm`".to_owned());
        }
        warnings
    }

    async fn apply(mut self, change: &Change, options: Options) -> Result<ChangedProject, Fault> {
        let mut reports = Vec::new();
        let activity = match self.activity().await {
            Ok(activity) => activity,
            // Taking a right away must not wait for the tenant's data.
            Err(fault) if fault.status == 503 && self.access() != Access::Open && change.access.is_none() => {
                reports.push("recent writers could not be looked up".to_owned());
                wire::ListScopesReply::default()
            }
            Err(fault) => return Err(fault),
        };
        if !options.create {
            self.require_known(&activity)?;
        }
        let mut writers = self.writers(&activity.writers).await?;
        let before = self.directory.projects.clone();
        let was_restricted = self.access() == Access::Restricted;
        self.directory.projects.change(&self.directory.list, self.name, change);
        writers.retain(|_, writer| !self.may_write(writer));
        let opened = self.opened(&before, &activity);
        if let Some(history) = opened.as_ref().filter(|_| !options.confirm && !options.dry_run) {
            let what = format!(
                "everybody could then read the whole history of {:?}: {} memories and {} turns; call again with confirm: true",
                self.name, history.memories, history.turns
            );
            return Err(Fault::new("confirm_required", what));
        }
        let asked = team_change::Change::Members(wire::MembersChange::new(self.name, change));
        let mut reply = self.send(asked, options.dry_run).await?;
        if was_restricted == (self.access() == Access::Restricted) {
            reply.sites.clear();
        }
        let project = self.directory.describe(self.name);
        reports.extend(self.warnings(&project, change));
        Ok(ChangedProject {
            project,
            applied: reply.applied,
            opened,
            writers_losing_access: writers.values().filter_map(PersonName::of).collect(),
            sites: reply.sites,
            warnings: reports,
        })
    }
}

#[derive(Clone, Copy)]
struct Options {
    create: bool,
    confirm: bool,
    dry_run: bool,
}

impl Operation for SetMembers {
    type Output = ChangedProject;
    const TITLE: &str = "Set a project's members";
    const DESCRIPTION: &str =
        "Give a project members, who alone write there, and alone read it unless everybody reads.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let edit = Edit::begin(cx, &self.name.0).await?;
        let replaced = edit.members("members", self.members.as_ref(), true)?;
        let change = Change {
            access: self.everybody_reads.map(|everybody| match everybody {
                true => Access::ReadOnly,
                false => Access::Restricted,
            }),
            members: self.members.as_ref().map(|_| replaced),
            add: edit.members("add", self.add.as_ref(), true)?,
            remove: edit.members("remove", self.remove.as_ref(), false)?,
        };
        if edit.access() == Access::Open && change.members.is_none() && change.add.is_empty() {
            let what = format!(
                "{:?} is open to everybody and has no members; name those who are to keep it",
                edit.name
            );
            return Err(Fault::validation("members", what));
        }
        let options = Options {
            create: self.create,
            confirm: self.confirm,
            dry_run: self.dry_run,
        };
        edit.apply(&change, options).await.map(Reply::from)
    }
}

impl Operation for OpenProject {
    type Output = ChangedProject;
    const TITLE: &str = "Open a project";
    const DESCRIPTION: &str = "Let everybody read and write a project, with its whole history.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let edit = Edit::begin(cx, &self.name.0).await?;
        let change = Change {
            access: Some(Access::Open),
            ..Change::default()
        };
        let options = Options {
            create: edit.access() != Access::Open,
            confirm: self.confirm,
            dry_run: self.dry_run,
        };
        edit.apply(&change, options).await.map(Reply::from)
    }
}

impl Operation for ConfirmProject {
    type Output = ChangedProject;
    const TITLE: &str = "Confirm a project's members";
    const DESCRIPTION: &str = "End the suspension that a restore has put on a project.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut edit = Edit::begin(cx, &self.name.0).await?;
        let project = edit.directory.describe(edit.name);
        if edit.access() == Access::Open || !project.members_of.is_empty() {
            let what = format!("{:?} has no members of its own; see `waggle project list`", edit.name);
            return Err(Fault::new("not_found", what).with_field("name"));
        }
        let reply = edit
            .send(team_change::Change::Confirm(edit.name.to_owned()), false)
            .await?;
        edit.directory.projects.confirm(&edit.directory.list, edit.name);
        Ok(Reply::from(ChangedProject {
            project: edit.directory.describe(edit.name),
            applied: reply.applied,
            ..ChangedProject::default()
        }))
    }
}
