//! Decides which project a call means, and so who can read what it stores.

use std::time::Duration;

use waggle_config::limits::SCOPE_PART_BYTES_MAX;
use waggle_domain::base::owner::{is_all_users, is_end_user};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::members::Access;
use waggle_domain::governance::permissions::Right;
use waggle_domain::governance::repositories::{ALL, personal_project};
use waggle_proto::wire;

use super::operation::ProjectUse;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::sharing::not_listed;
use crate::state::App;

/// How long a read that needs no leader waits for one to look a name up.
const BOUNDED_LOOKUP_TIME: Duration = Duration::from_millis(500);

/// `None` if the call has no project.
pub(super) async fn place(
    app: &App,
    caller: &Caller,
    purpose: ProjectUse,
    given: Option<String>,
) -> Result<Option<String>, Fault> {
    let mut project = given.clone().unwrap_or_default();
    caller.resolve_project(&mut project)?;
    let key = name_key(&project);
    let removes = purpose == ProjectUse::Removes;
    if key == ALL && removes {
        return Err(Fault::validation(
            "project",
            "`.all` is no project, so delete its memories one by one",
        ));
    }
    if key == ALL {
        return Ok(Some(String::new()));
    }
    let unchanged = |project: String| (given.is_some() || !project.is_empty()).then_some(project);
    // Validation refuses a name that is too long.
    if (key.is_empty() && !matches!(purpose, ProjectUse::Stores | ProjectUse::Imports))
        || purpose == ProjectUse::Groups
        || project.len() > SCOPE_PART_BYTES_MAX
    {
        return Ok(unchanged(project));
    }
    let stores = matches!(purpose, ProjectUse::Stores | ProjectUse::Imports);
    let sharing = if stores && !is_end_user(&key) && (!key.is_empty() || caller.person().is_some()) {
        app.sharing.for_write(app, &caller.tenant, &project).await?
    } else {
        app.sharing.of(app, &caller.tenant).await?
    };
    if is_end_user(&key) {
        if let Some(what) = other_case(app, caller, purpose, &project).await? {
            return Err(Fault::validation("project", what));
        }
        return Ok(Some(project));
    }
    let (list, person) = (sharing.projects.list(), caller.person());
    let resolved = list.resolve(&project).to_owned();
    let is_stored = async |name: &str| Ok::<_, Fault>(stored_name(app, caller, purpose, name).await?.is_some());
    let own = person.as_ref().filter(|_| !list.admits(&resolved));
    let own = own.map(|person| personal_project(person, &resolved));
    // The caller's searches show the personal project, so either choice could remove what they did not mean.
    if let Some(own) = own.as_ref().filter(|_| removes)
        && is_stored(own).await?
        && (is_stored(&project).await? || is_stored(&resolved).await?)
    {
        let what = format!(
            "a shared and a personal project have this name; name your own as {own}; for the shared one, use a service's key, or \
             give only the session_id of your conversation"
        );
        return Err(Fault::validation("project", what));
    }
    // A removal never takes another project than the one that is stored under its name.
    if removes && (own.is_some() || resolved != project) && is_stored(&project).await? {
        return Ok(Some(project));
    }
    if removes && own.is_none() {
        return Ok(Some(resolved));
    }
    // A question to the handbook is the asker's own. Nobody else should find it there, or its answer.
    if let Some(person) = person
        .as_ref()
        .filter(|_| purpose == ProjectUse::Stores && own.is_none())
        && sharing.access(&resolved) == Access::ReadOnly
        && !is_member(app, caller, &resolved).await?
    {
        return Ok(Some(personal_project(person, &resolved)));
    }
    // A key's rules may name a project that has joined another since. The key goes on with that part, and gains no other.
    let right = if stores { Right::Write } else { Right::Read };
    if let Some(rules) = caller.permissions.as_ref().filter(|_| own.is_none())
        && !rules.allows_project(right, &resolved)
        && rules.allows_project(right, &project)
        && is_stored(&project).await?
    {
        return Ok(Some(project));
    }
    match own {
        // The node places each record of the file.
        Some(_) if purpose == ProjectUse::Imports && given.is_none() => Ok(None),
        // What was shared under this name before there was a list stays within reach.
        Some(own) if !stores && !is_stored(&own).await? && (is_all_users(&key) || is_stored(&resolved).await?) => {
            Ok(Some(resolved))
        }
        Some(own) => Ok(Some(own)),
        None if stores && caller.is_unclaimed() && !key.is_empty() && !list.admits(&resolved) => Err(not_listed()),
        None => Ok(unchanged(resolved)),
    }
}

/// Asks the node, because a gateway keeps no members. Fails while that cannot be established.
pub(super) async fn is_member(app: &App, caller: &Caller, project: &str) -> Result<bool, Fault> {
    let request = wire::ListScopesRequest {
        project: project.to_owned(),
        checks_membership: true,
        ..Default::default()
    };
    let deadline = tokio::time::Instant::now() + app.limits.call_time_default();
    let call = Call::new(uuid::Uuid::now_v7().to_string(), 0, deadline, false);
    match Box::pin(app.cluster.call(caller, &call, request)).await {
        Ok(_) => Ok(true),
        Err(fault) if fault.code == "not_a_member" => Ok(false),
        Err(fault) => Err(fault),
    }
}

/// The spelling under which a project is stored.
pub(super) async fn stored_name(
    app: &App,
    caller: &Caller,
    purpose: ProjectUse,
    project: &str,
) -> Result<Option<String>, Fault> {
    let request = wire::ListScopesRequest {
        project: project.to_owned(),
        project_only: true,
        ..Default::default()
    };
    let is_bounded = purpose == ProjectUse::SelectsBounded;
    let time = if is_bounded {
        BOUNDED_LOOKUP_TIME
    } else {
        app.limits.call_time_default()
    };
    let call = Call::new(
        uuid::Uuid::now_v7().to_string(),
        0,
        tokio::time::Instant::now() + time,
        false,
    );
    match Box::pin(app.cluster.call(caller, &call, request)).await {
        Ok(found) => Ok(found.projects.into_iter().next().map(|project| project.name)),
        Err(_) if is_bounded => Ok(None),
        Err(fault) => Err(fault),
    }
}

/// What is wrong, if an end user is stored whose ID differs only in case. Project names ignore case, so the two would be one.
pub(super) async fn other_case(
    app: &App,
    caller: &Caller,
    purpose: ProjectUse,
    project: &str,
) -> Result<Option<String>, Fault> {
    let id = |name: &str| name.trim().rsplit('/').next().unwrap_or_default().to_owned();
    let (own, key) = (id(project), (caller.tenant.clone(), name_key(project)));
    let has_no_case = own.to_lowercase() == own.to_uppercase();
    if purpose == ProjectUse::Erases || has_no_case || app.sharing.end_users.get(&key).is_some_and(|known| known == own)
    {
        return Ok(None);
    }
    let Some(stored) = stored_name(app, caller, purpose, project).await?.map(|name| id(&name)) else {
        return Ok(None);
    };
    app.sharing.end_users.insert(key, stored.clone());
    let what = "an end user is stored whose ID differs from this one only in case; use that spelling for the same user, and \
                for another user encode IDs in one case, for example as hexadecimal digits";
    Ok((stored != own).then(|| what.to_owned()))
}
