//! Gives a call with `user_id` the effect of the header `Waggle-User`.

use std::borrow::Cow;

use serde_json::Value;
use waggle_domain::base::scope::name_key;
use waggle_formats::end_user::{FIELD, UserId};
use waggle_formats::handoff::Problem;

use super::operation::{Entry, ProjectUse};
use super::placement::{other_case, stored_name};
use crate::arguments::Arguments;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

fn refusal(problem: Problem) -> Fault {
    Fault::validation(FIELD, problem.to_string())
}

/// Takes `user_id` out of the arguments, and `project` too, which the confined caller now stands for.
pub(super) async fn take<'a>(
    app: &App,
    caller: &'a Caller,
    entry: &Entry,
    defaults: &Arguments,
    arguments: &mut Arguments,
) -> Result<Cow<'a, Caller>, Fault> {
    if entry.is_admin() {
        return Ok(Cow::Borrowed(caller));
    }
    let Some(id) = arguments.shift_remove(FIELD) else {
        return Ok(Cow::Borrowed(caller));
    };
    let user = UserId::read(&id).map_err(refusal)?;
    let named = arguments
        .shift_remove("project")
        .filter(|name| !name.is_null() && name != "");
    let default = defaults.get("project").filter(|_| caller.identity.end_user.is_none());
    let application = match named.as_ref().or(default) {
        Some(Value::String(name)) => name,
        Some(_) => return Err(Fault::validation("project", "field 'project' must be a text")),
        None => "",
    };
    let confined = Box::pin(confine(app, caller, &user, application, entry.project_use)).await?;
    confined.require_reach(entry.name, entry.reach)?;
    if entry.field("project").is_some() {
        arguments.insert("project".to_owned(), confined.identity.end_user.clone().into());
    }
    Ok(Cow::Owned(confined))
}

/// The caller on behalf of this user. Without `application`, the header must have named the same user.
pub(super) async fn confine(
    app: &App,
    caller: &Caller,
    user: &UserId,
    application: &str,
    purpose: ProjectUse,
) -> Result<Caller, Fault> {
    let mut confined = caller.clone();
    let of_header = confined.identity.end_user.take();
    let given = match &of_header {
        Some(project) if application.trim().is_empty() => project,
        _ => application,
    };
    let project = user.project_in(given).map_err(refusal)?;
    if of_header.is_some_and(|named| name_key(&named) != name_key(&project)) {
        let what = "'project' and 'user_id' name another user than the header Waggle-User does";
        return Err(Fault::new("authorization_failed", what).with_field(FIELD));
    }
    // An application may have built the name itself before. Its user would seem to have no memory, and an erasure would miss that.
    confined.identity.hides_end_users = false;
    let other_form = match user.unhashed(&project) {
        Some(unhashed) => {
            let stored = stored_name(app, &confined, purpose, &unhashed).await?;
            stored.filter(|stored| stored.rsplit('/').next() == unhashed.rsplit('/').next())
        }
        None => None,
    };
    if let Some(stored) = other_form {
        let what = format!("this user is stored as the project {stored:?}; pass that as 'project', without 'user_id'");
        return Err(Fault::validation(FIELD, what));
    }
    if let Some(what) = other_case(app, &confined, purpose, &project).await? {
        return Err(Fault::validation(FIELD, what));
    }
    confined.identity.end_user = Some(project);
    Ok(confined)
}
