//! What a tenant's own administrators decide: its repositories, and who administers it.

use std::time::Duration;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::repositories::{Repositories, check_alias, check_description, check_entry};
use wire::team_change::Change;

use super::erase::target;
use crate::ops::prelude::*;
use crate::ops::{directory, people};

/// A change waits for the tenant's shard.
pub(super) const TIMEOUT: Duration = Duration::from_secs(45);

const ACTIVE_DAYS: i64 = 90;

type Entries = List<Text<1024>, 64>;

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
        /// Null if every repository is shared.
        repositories: Option<Vec<String>>,
        aliases: Vec<String>,
        descriptions?: Vec<String>,
        /// After a change: the projects of the last 90 days in which people's new work is now personal.
        no_longer_shared?: Vec<String>,
        /// The IDs of the people who were promoted. A key can have admin scopes without that.
        administrators: Vec<String>,
        /// Whether the server redacts what is stored.
        has_redaction: bool,
    }
}

async fn describe(cx: &Context<'_>, tenant: &TenantId) -> Result<Team, Fault> {
    cx.app.sharing.forget(Some(tenant));
    let sharing = cx.app.sharing.of(cx.app, tenant).await?;
    Ok(Team {
        tenant_id: tenant.to_string(),
        repositories: sharing.repositories.shared.clone(),
        aliases: sharing.repositories.aliases.clone(),
        descriptions: sharing.repositories.descriptions.clone(),
        no_longer_shared: Vec::new(),
        administrators: sharing.administrators.clone(),
        has_redaction: sharing.has_redaction,
    })
}

async fn change(cx: &Context<'_>, tenant: &TenantId, change: Change) -> Result<Team, Fault> {
    // An earlier node would ignore it.
    cx.require_format(FormatVersion::FIFTH).await?;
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
        let before = describe(cx, &tenant).await?;
        let mut old = Repositories::new(before.repositories.clone(), before.aliases.clone());
        old.descriptions.clone_from(&before.descriptions);
        let mut new = old.clone();
        if let Some(given) = self.repositories {
            new.shared = Some(checked("repositories", given, check_entry)?);
        }
        if let Some(given) = self.aliases {
            new.aliases = flattened(checked("aliases", given, check_alias)?)?;
        }
        if let Some(given) = self.descriptions {
            new.descriptions = checked("descriptions", given, check_description)?;
        }
        if !new.descriptions.is_empty() {
            // An earlier node would refuse the key.
            cx.require_format(FormatVersion::SEVENTH).await?;
        }
        let no_longer_shared = no_longer_shared(cx, &tenant, &old, &new).await;
        let team = if self.dry_run {
            before
        } else {
            change(cx, &tenant, Change::Repositories(new.to_policy_file())).await?
        };
        Ok(Team {
            no_longer_shared,
            ..team
        }
        .into())
    }
}

/// Only those that the caller may read. An operator gets the names that `waggle project list` could show them.
async fn no_longer_shared(cx: &Context<'_>, tenant: &TenantId, old: &Repositories, new: &Repositories) -> Vec<String> {
    if old.shared == new.shared {
        return Vec::new();
    }
    let caller = if *tenant == cx.caller.tenant {
        cx.caller.clone()
    } else {
        cx.caller.on_tenant(tenant)
    };
    let mut names = Vec::new();
    // The list must stay changeable while the tenant's data cannot be read.
    for project in directory::fetch_as(cx, &caller, false).await.unwrap_or_default() {
        let is_active = project.last_used_at >= cx.now.0 - ACTIVE_DAYS * Millis::DAY;
        if is_active && old.admits(&project.name) && !new.admits(new.resolve(&project.name)) {
            names.push(project.name);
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
