//! Resolves once for each call which project it means, and for whom it reads. Every operation uses the result.

use std::borrow::Cow;

use serde_json::Value;
use waggle_domain::base::owner::{PERSONAL, is_all_users, person_of};
use waggle_domain::base::scope::name_key;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::repositories::{ALL, THIS_SITE};

use super::operation::{EndUsers, Entry, ProjectUse};
use super::placement;
use crate::arguments::Arguments;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

pub(super) struct Resolved<'a> {
    /// As confined by the project.
    pub(super) caller: Cow<'a, Caller>,
    /// The call named the project `.all`.
    pub(super) is_for_team: bool,
}

/// Also replaces the argument `project` by the name under which it is stored.
pub(super) async fn resolve<'a>(
    app: &App,
    caller: &'a Caller,
    entry: &Entry,
    is_agent: bool,
    bounded: bool,
    arguments: &mut Arguments,
) -> Result<Resolved<'a>, Fault> {
    let given = entry.field("project").and(arguments.get("project"));
    let named = name_key(given.and_then(Value::as_str).unwrap_or_default());
    let is_for_team = named == ALL;
    let is_malformed = given.is_some_and(|project| !project.is_string() && !project.is_null());
    let covers_all = covers_end_users(caller, entry, arguments);
    let mut caller = Cow::Borrowed(caller);
    let names_personal = named == PERSONAL || person_of(&named).is_some();
    let recorded = recorded_in(app, &caller).await?;
    let is_recorded = recorded.is_some();
    if let Some(repository) = recorded {
        // Hooks record the answer for the team. The briefing of the repository has the caller's preferences, and no other personal note.
        if entry.is_briefing && named.is_empty() && caller.person().is_some() {
            arguments.insert("project".to_owned(), repository.clone().into());
        } else if entry.is_read_only() && !entry.is_briefing && !names_personal && !names_item(arguments) {
            caller.to_mut().identity.hides_personal = entry.end_users != EndUsers::Covered;
        }
        caller.to_mut().identity.destinations.push(repository);
    }
    let mut placed = place(app, &caller, entry, bounded, arguments).await?;
    if is_for_team && (entry.has_turns || arguments.contains_key("transcript")) {
        placed = Some(ALL.to_owned());
    } else if !is_for_team && !is_malformed && is_agent && stays_at_this_site(&caller, entry, placed.as_deref()) {
        placed = Some(THIS_SITE.to_owned());
    }
    if let Some(project) = placed {
        refuse_if_recorded(app, &caller, &project).await?;
        // An import copies records from other projects, and must notice that their IDs are taken.
        if entry.project_use != ProjectUse::Imports
            && let Cow::Owned(confined) = caller.in_project(&project)
        {
            caller = Cow::Owned(confined);
        }
        // Hooks record what an agent makes of a briefing, in the briefing's project.
        let key = name_key(&project);
        if entry.is_briefing && is_recorded && !names_personal && person_of(&key).is_some() {
            caller.to_mut().identity.hides_personal = true;
        }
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
    if caller.identity.end_user.is_none() && !covers_all && !is_all_users(&named) {
        caller.to_mut().identity.hides_end_users = true;
    }
    Ok(Resolved { caller, is_for_team })
}

/// A model has chosen what a service stores, and has named no project. No rule for another site may send that.
fn stays_at_this_site(caller: &Caller, entry: &Entry, placed: Option<&str>) -> bool {
    let has_project = placed.is_some_and(|name| !name.trim().is_empty());
    entry.project_use == ProjectUse::Stores && caller.kind() == Some(PersonKind::Service) && !has_project
}

/// Whether a call reaches the end users without naming them. Only one that searches, lists or stores does not.
fn covers_end_users(caller: &Caller, entry: &Entry, arguments: &Arguments) -> bool {
    match entry.end_users {
        EndUsers::Covered => true,
        EndUsers::ListedForAdministrators if caller.scopes.contains(KeyScopes::ADMIN_READ) => true,
        _ if entry.is_admin() || names_item(arguments) => true,
        _ => !entry.is_read_only() && entry.project_use != ProjectUse::Stores,
    }
}

fn names_item(arguments: &Arguments) -> bool {
    let is_given = |name: &&str| arguments.get(*name).is_some_and(|id| !id.is_null());
    ["node_id", "edge_id", "memory_id"].iter().any(is_given)
}

async fn place(
    app: &App,
    caller: &Caller,
    entry: &Entry,
    bounded: bool,
    arguments: &Arguments,
) -> Result<Option<String>, Fault> {
    let given = match arguments.get("project") {
        _ if entry.is_admin() || entry.field("project").is_none() => return Ok(None),
        Some(Value::String(project)) => Some(project.clone()),
        None | Some(Value::Null) => None,
        // Validation refuses it.
        Some(_) => return Ok(None),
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
