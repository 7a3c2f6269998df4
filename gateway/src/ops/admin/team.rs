//! What a tenant's own administrators decide: its repositories, and who administers it.

use std::time::Duration;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::repositories::{SECTION, check_alias, check_entry};
use wire::team_change::Change;

use super::erase::target;
use crate::ops::people;
use crate::ops::prelude::*;

/// A change waits for the tenant's shard.
const TIMEOUT: Duration = Duration::from_secs(45);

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
        administrators: sharing.administrators.clone(),
        has_redaction: sharing.has_redaction,
    })
}

async fn change(cx: &Context<'_>, tenant: &TenantId, change: Change) -> Outcome<GetTeam> {
    // An earlier node would ignore it.
    cx.require_format(FormatVersion::FIFTH).await?;
    let request = wire::PolicyRequest {
        principal: cx.principal(),
        tenant: tenant.to_string(),
        team: Some(wire::TeamChange { change: Some(change) }),
        ..Default::default()
    };
    cx.send_meta_within(TIMEOUT, request).await?;
    Ok(describe(cx, tenant).await?.into())
}

/// Does nothing for somebody who was not promoted.
pub(in crate::ops) async fn demote(cx: &Context<'_>, tenant: &TenantId, id: String) -> Outcome<GetTeam> {
    let team = describe(cx, tenant).await?;
    if !team.administrators.contains(&id) {
        return Ok(team.into());
    }
    change(cx, tenant, Change::Demote(id)).await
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
        let shared = self
            .repositories
            .map(|given| checked("repositories", given, check_entry))
            .transpose()?;
        let aliases = self
            .aliases
            .map(|given| checked("aliases", given, check_alias))
            .transpose()?;
        // A JSON list of strings without control characters is TOML too.
        let line = |key: &str, list: Vec<String>| format!("{key} = {}\n", serde_json::json!(list));
        let shared = shared
            .or(before.repositories)
            .map(|list| line("shared", list))
            .unwrap_or_default();
        let file = format!(
            "[{SECTION}]\n{shared}{}",
            line("aliases", aliases.map(flattened).transpose()?.unwrap_or(before.aliases))
        );
        change(cx, &tenant, Change::Repositories(file)).await
    }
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
        change(cx, &tenant, Change::Promote(person.id)).await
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
