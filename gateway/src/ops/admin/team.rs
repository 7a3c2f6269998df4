//! What a tenant's own administrators decide: its repositories, and who administers it.

use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::projects::{PROJECTS_MAX, Projects};
use waggle_domain::governance::repositories::{check_alias, check_description, check_entry};
use wire::project_edits::edit::Kind;
use wire::project_edits::{Edit, Lines};
use wire::team_change::Change;

use super::erase::target;
use crate::ops::prelude::*;
use crate::ops::{directory, people};

/// A change waits for the tenant's shard.
pub(super) const TIMEOUT: Duration = Duration::from_secs(45);

const ACTIVE_DAYS: i64 = 90;

type Entries = List<Text<1024>, PROJECTS_MAX>;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetTeam {}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetRepositories {
    /// Replaces the list: project names, and patterns such as github.com/acme/* or *
    #[schemars(extend("x-keep-empty" = true))]
    repositories: Option<Entries>,
    /// Replaces the aliases, each NEW_NAME=OLD_NAME
    #[schemars(extend("x-keep-empty" = true))]
    aliases: Option<Entries>,
    /// Replaces what agents are told belongs in each entry, each NAME=SENTENCE
    #[schemars(extend("x-keep-empty" = true))]
    descriptions: Option<Entries>,
    /// Only check the change, and say which projects it would stop sharing
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Promote {
    id: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Demote {
    id: String,
}

output! {
    pub(crate) struct Team {
        tenant_id: String,
        repositories: Vec<String>,
        aliases: Vec<String>,
        descriptions?: Vec<String>,
        /// After a change: the projects of the last 90 days in which people's new work is now personal.
        no_longer_shared?: Vec<String>,
        /// The IDs of the people who were promoted. A key can have admin scopes without that.
        administrators: Vec<String>,
        /// Whether the server redacts what is stored.
        has_redaction: bool,
        /// After a change: what was kept although the request left it out.
        warnings?: Vec<String>,
    }
}

async fn describe(cx: &Context<'_>, tenant: &TenantId) -> Result<Team, Fault> {
    cx.app.sharing.forget(Some(tenant));
    let sharing = cx.app.sharing.of(cx.app, tenant).await?;
    let list = sharing.projects.list().to_stored();
    Ok(Team {
        tenant_id: tenant.to_string(),
        repositories: list.shared,
        aliases: list.aliases,
        descriptions: list.descriptions,
        warnings: Vec::new(),
        no_longer_shared: Vec::new(),
        administrators: sharing.administrators.clone(),
        has_redaction: sharing.has_redaction,
    })
}

async fn change(cx: &Context<'_>, tenant: &TenantId, change: Change) -> Result<Team, Fault> {
    let request = wire::PolicyRequest {
        principal: cx.principal(),
        tenant: tenant.to_string(),
        team: Some(wire::TeamChange { change: Some(change) }),
        ..Default::default()
    };
    cx.send_meta_within(TIMEOUT, request).await?;
    describe(cx, tenant).await
}

/// Does nothing for somebody who was not promoted.
pub(in crate::ops) async fn demote(cx: &Context<'_>, tenant: &TenantId, id: String) -> Outcome<GetTeam> {
    let team = describe(cx, tenant).await?;
    if !team.administrators.contains(&id) {
        return Ok(team.into());
    }
    change(cx, tenant, Change::Demote(id)).await.map(Reply::from)
}

fn checked(field: &str, given: Entries, check: fn(&str) -> Result<(), String>) -> Result<Vec<String>, Fault> {
    let entry = |text: Text<1024>| {
        let text = text.0.trim();
        let fine = if text.contains(char::is_control) {
            Err("has control characters".to_owned())
        } else {
            check(text)
        };
        fine.map(|()| text.to_owned())
            .map_err(|why| Fault::validation(field, format!("{text:?} {why}")))
    };
    given.0.into_iter().map(entry).collect()
}

/// An alias is followed once, so each is made to name the project that it finally leads to. A later one replaces an earlier
/// one of its name, and one that leads back to its own name ends a renaming.
fn flattened(aliases: Vec<String>) -> Result<Vec<String>, Fault> {
    let mut pairs: Vec<(String, String)> = Vec::new();
    for (name, project) in aliases.iter().filter_map(|alias| alias.split_once('=')) {
        let (name, project) = (name.trim(), project.trim());
        let earlier = pairs.iter().find(|(other, _)| name_key(other) == name_key(project));
        let project = earlier.map_or(project, |(_, target)| target).to_owned();
        pairs.retain(|(other, _)| name_key(other) != name_key(name));
        if name_key(&project) == name_key(name) {
            continue;
        }
        if pairs.iter().any(|(_, target)| name_key(target) == name_key(name)) {
            return Err(Fault::validation(
                "aliases",
                format!("{name:?} holds the memory of another name, so it cannot be an alias"),
            ));
        }
        pairs.push((name.to_owned(), project));
    }
    Ok(pairs
        .into_iter()
        .map(|(name, project)| format!("{name}={project}"))
        .collect())
}

impl Operation for GetTeam {
    type Output = Team;
    const TITLE: &str = "Show a team's settings";
    const DESCRIPTION: &str = "The repositories that a tenant shares, and its administrators.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        Ok(describe(cx, &target(cx, "").await?).await?.into())
    }
}

impl Operation for SetRepositories {
    type Output = Team;
    const TITLE: &str = "List repositories";
    const DESCRIPTION: &str =
        "Replace the repositories that a tenant shares, or their aliases. Nothing that is stored moves.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, "").await?;
        let mut kinds = Vec::new();
        if let Some(given) = self.repositories {
            kinds.push(Kind::SetList(Lines {
                lines: checked("repositories", given, check_entry)?,
            }));
        }
        if let Some(given) = self.aliases {
            kinds.push(Kind::SetAliases(Lines {
                lines: flattened(checked("aliases", given, check_alias)?)?,
            }));
        }
        if let Some(given) = self.descriptions {
            let lines = checked("descriptions", given, check_description)?;
            kinds.push(Kind::SetDescriptions(Lines { lines }));
        }
        let edits = wire::ProjectEdits {
            edits: kinds.into_iter().map(|kind| Edit { kind: Some(kind) }).collect(),
            ..Default::default()
        };
        let (reply, edited) = super::edit_projects::send(cx, &tenant, edits, self.dry_run).await?;
        let unpack = |packed| wire::EditedProjects::unpack(packed).ok_or_else(Fault::internal);
        Ok(Reply::from(Team {
            no_longer_shared: no_longer_shared(cx, &tenant, &unpack(&edited.before)?, &unpack(&edited.after)?).await,
            warnings: reply.warnings,
            ..describe(cx, &tenant).await?
        }))
    }
}

/// Only those that the caller may read. An operator gets the names that `waggle project list` could show them.
pub(super) async fn no_longer_shared(
    cx: &Context<'_>,
    tenant: &TenantId,
    before: &Projects,
    after: &Projects,
) -> Vec<String> {
    let [old, new] = [before, after].map(Projects::list);
    if old.entries().all(|entry| new.admits(entry)) {
        return Vec::new();
    }
    let caller = if *tenant == cx.caller.tenant {
        cx.caller.clone()
    } else {
        cx.caller.on_tenant(tenant)
    };
    let mut names = Vec::new();
    // The list must stay changeable while the tenant's data cannot be read.
    for project in directory::fetch_as(cx, &caller, wire::ListScopesRequest::default())
        .await
        .unwrap_or_default()
        .projects
    {
        let is_active = project.last_used_at >= cx.now.0 - ACTIVE_DAYS * Millis::DAY;
        if is_active && old.admits(&project.name) && !new.admits(&project.name) {
            names.push(after.shown(&project.name).to_owned());
        }
    }
    names
}

impl Operation for Promote {
    type Output = Team;
    const TITLE: &str = "Promote a person";
    const DESCRIPTION: &str =
        "Give a person's next sign-ins to Studio and the CLI the admin scopes. Their keys and agents get none.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, "").await?;
        let person = people::find(cx, &tenant, &self.id).await?;
        if person.kind != PersonKind::Person as u32 || person.removed_at.is_some() {
            return Err(Fault::validation(
                "id",
                "a service, an unclaimed key or a removed person cannot be promoted",
            ));
        }
        change(cx, &tenant, Change::Promote(person.id)).await.map(Reply::from)
    }
}

impl Operation for Demote {
    type Output = Team;
    const TITLE: &str = "End a promotion";
    const DESCRIPTION: &str = "Take the admin scopes from a person's sign-ins. A key that has them itself keeps them.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if cx.caller.identity.owner.as_ref().is_some_and(|own| own.id == self.id) {
            return Err(Fault::validation(
                "id",
                "you cannot demote yourself; ask another administrator",
            ));
        }
        demote(cx, &target(cx, "").await?, self.id).await
    }
}
