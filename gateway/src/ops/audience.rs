//! Resolves once for each call which project it means, and for whom it reads. Every operation uses the result.

use std::borrow::Cow;

use serde_json::Value;
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::name_key;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::repositories::{ALL, THIS_SITE};

use super::endpoint::Endpoint;
use super::operation::{Entry, ProjectUse};
use super::placement::{self, Placed};
use crate::arguments::Arguments;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

pub(super) struct Resolved<'a> {
    /// As confined by the project and the endpoint.
    pub(super) caller: Cow<'a, Caller>,
    /// The call named the project `.all`.
    pub(super) is_for_team: bool,
    /// About the project.
    pub(super) warning: Option<String>,
}

/// Also replaces the argument `project` by the name under which it is stored.
pub(super) async fn resolve<'a>(
    app: &App,
    caller: &'a Caller,
    entry: &Entry,
    endpoint: Endpoint,
    bounded: bool,
    arguments: &mut Arguments,
) -> Result<Resolved<'a>, Fault> {
    let given = entry.field("project").and(arguments.get("project"));
    let is_for_team = given.and_then(Value::as_str).is_some_and(|name| name_key(name) == ALL);
    let mut caller = Cow::Borrowed(caller);
    if let Some(repository) = recorded_in(app, &caller).await? {
        caller.to_mut().identity.destinations.push(repository);
    }
    let is_malformed = given.is_some_and(|project| !project.is_string() && !project.is_null());
    let mut placed = place(app, &caller, entry, bounded, arguments).await?;
    if is_for_team && (entry.has_turns || arguments.contains_key("transcript")) {
        placed.project = Some(ALL.to_owned());
    } else if !is_for_team && !is_malformed && stays_inside(app, &caller, entry, endpoint, &placed).await? {
        placed.project = Some(THIS_SITE.to_owned());
    }
    if let Some(project) = placed.project {
        refuse_if_recorded(app, &caller, &project).await?;
        // An import copies records from other projects, and must notice that their IDs are taken.
        if entry.project_use != ProjectUse::Imports
            && let Cow::Owned(confined) = caller.in_project(&project)
        {
            caller = Cow::Owned(confined);
        }
        // Hooks record what an agent makes of a briefing, in the briefing's project.
        let key = name_key(&project);
        if entry.is_briefing && (is_for_team || !key.is_empty()) && person_of(&key).is_none() {
            caller.to_mut().identity.destinations.push(project.clone());
        }
        arguments.insert("project".to_owned(), project.into());
    }
    // Its search must not fill the file's places with what the export then leaves out.
    if entry.is_bundle {
        let project = arguments.get("project").and_then(Value::as_str).unwrap_or_default();
        caller.to_mut().identity.destinations.push(project.to_owned());
    }
    if caller.identity.end_user.is_none() && endpoint.hides_end_users(&caller, entry.is_briefing) {
        caller.to_mut().identity.hides_end_users = true;
    }
    Ok(Resolved {
        caller,
        is_for_team,
        warning: placed.warning,
    })
}

async fn place(
    app: &App,
    caller: &Caller,
    entry: &Entry,
    bounded: bool,
    arguments: &Arguments,
) -> Result<Placed, Fault> {
    let given = match arguments.get("project") {
        _ if entry.is_admin() || entry.field("project").is_none() => return Ok(Placed::default()),
        Some(Value::String(project)) => Some(project.clone()),
        None | Some(Value::Null) => None,
        // Validation refuses it.
        Some(_) => return Ok(Placed::default()),
    };
    let purpose = match entry.project_use {
        ProjectUse::Selects if bounded => ProjectUse::SelectsBounded,
        purpose => purpose,
    };
    placement::place(app, caller, purpose, given).await
}

/// The shared project in which hooks record the conversation of this call. An unlisted repository is recorded as personal.
async fn recorded_in(app: &App, caller: &Caller) -> Result<Option<String>, Fault> {
    let Some(repository) = &caller.identity.repository else {
        return Ok(None);
    };
    let sharing = app.sharing.of(app, &caller.tenant).await?;
    let project = sharing.projects.list().resolve(repository);
    let is_shared = caller.person().is_none() || name_key(project) == ALL || sharing.projects.list().admits(project);
    Ok(is_shared.then(|| project.to_owned()))
}

/// The restricted project that a conversation has entered, if more people read its own. The rest is recorded there.
pub(super) async fn restricted_entered(app: &App, caller: &Caller, own: &str) -> Result<Option<String>, Fault> {
    if caller.identity.entered.is_empty() || person_of(&name_key(own)).is_some() {
        return Ok(None);
    }
    let sharing = app.sharing.of(app, &caller.tenant).await?;
    let mut narrowest = own;
    for entered in &caller.identity.entered {
        let [present, other] = [narrowest, entered].map(|name| sharing.projects.restricting(name));
        if other.is_subset(&present) {
            continue;
        }
        if !present.is_subset(&other) {
            let what = format!(
                "this conversation has been in {narrowest:?} and {entered:?}, which each have their own members, so neither gets \
                 the rest of it; start another"
            );
            return Err(Fault::new("not_a_member", what).with_field("project"));
        }
        narrowest = sharing.projects.list().resolve(entered);
    }
    Ok((narrowest != own).then(|| narrowest.to_owned()))
}

/// The node hides such a project anyway. This says why, in place of an empty result.
async fn refuse_if_recorded(app: &App, caller: &Caller, project: &str) -> Result<(), Fault> {
    let Some(repository) = caller.identity.destinations.first() else {
        return Ok(());
    };
    let sharing = app.sharing.of(app, &caller.tenant).await?;
    let [named, own] = [project, repository].map(|name| sharing.projects.restricting(name));
    if named.is_subset(&own) {
        return Ok(());
    }
    let [project, repository] = [project, repository].map(|name| sharing.projects.shown(name));
    let what = format!(
        "only members read the project {project:?}, and hooks may record this conversation in {repository:?}; ask from a chat \
         app, or outside this repository"
    );
    Err(Fault::new("not_a_member", what).with_field("project"))
}

/// Whether this is a service's write without a project, in a tenant that lists its projects.
async fn stays_inside(
    app: &App,
    caller: &Caller,
    entry: &Entry,
    endpoint: Endpoint,
    placed: &Placed,
) -> Result<bool, Fault> {
    let has_project = placed.project.as_deref().is_some_and(|name| !name.trim().is_empty());
    if !endpoint.keeps_notes_inside
        || entry.project_use != ProjectUse::Stores
        || caller.kind() != Some(PersonKind::Service)
        || has_project
    {
        return Ok(false);
    }
    let sharing = app.sharing.of(app, &caller.tenant).await?;
    Ok(sharing.projects.list().exists())
}
