//! What replies and refusals say about the members of projects.

use waggle_domain::governance::members::{Access, Member};
use waggle_domain::governance::repositories::THIS_SITE;

use super::people;
use super::prelude::*;
use crate::response::Answer;

/// Adds to a refusal in a read-only project whom to ask. An end user learns no employee's name.
pub(super) async fn with_names(cx: &Context<'_>, mut fault: Fault) -> Fault {
    let details = fault.details.take().unwrap_or_default();
    let words = details.as_array().filter(|_| cx.caller.identity.end_user.is_none());
    let mut names = Vec::new();
    for word in words.into_iter().flatten().filter_map(|word| word.as_str()) {
        let name = match word.parse() {
            Ok(Member::Person(id)) => {
                let found = people::find(cx, &cx.caller.tenant, id.as_str()).await;
                found.map_or_else(|_| id.to_string(), |person| person.name)
            }
            _ => word.to_owned(),
        };
        names.push(serde_json::json!(name).to_string());
    }
    if !names.is_empty() {
        fault.what += &format!("; ask one of {}", names.join(", "));
    }
    fault
}

/// Corrects the sentence on who reads a write, where the project's name alone does not tell.
pub(super) async fn name_readers(cx: &Context<'_>, answer: &mut Answer) {
    if answer.head.get("audience").is_none_or(|word| word != "repository") {
        return;
    }
    // An edit names no project, but its result does.
    let stored = answer.head.get("project").and_then(|name| name.as_str());
    let project = stored.unwrap_or(&cx.scope.project).to_owned();
    let project = project.as_str();
    if project == THIS_SITE {
        let readers = "It names no project, so it is for the team at this site, and for no end user";
        answer.head.insert("audience".to_owned(), "team".into());
        answer.head.insert("readers".to_owned(), readers.into());
    } else if let Ok(sharing) = cx.app.sharing.of(cx.app, &cx.caller.tenant).await {
        let name = sharing.projects.shown(project);
        let readers = match sharing.access(project) {
            // Another site may have copies from before the restriction, which no write reaches.
            Access::Restricted if sharing.has_peers => {
                format!("Only the members of the project {name} at this site can read it")
            }
            Access::Restricted => format!("Only the members of the project {name} can read it"),
            _ if name == project => return,
            _ => Readers::of_project(name).readers,
        };
        answer.head.insert("readers".to_owned(), readers.into());
    }
}

/// For a read that names a restricted project. Without this, its reply would look as if the project were empty.
pub(super) async fn read_warning(cx: &Context<'_>, answer: &Answer) -> Option<String> {
    let project = &cx.scope.project;
    // An empty search has the node's hint, and a bounded read must not need the leader.
    let has_hint = answer
        .head
        .get("empty_reason")
        .is_some_and(|reason| reason == "scope_unknown");
    if !cx.entry.is_read_only() || cx.entry.is_admin() || project.is_empty() || has_hint || cx.bounded.is_some() {
        return None;
    }
    let sharing = cx.app.sharing.of(cx.app, &cx.caller.tenant).await.ok()?;
    if sharing.access(project) != Access::Restricted
        || super::placement::is_member(cx.app, cx.caller, project).await.ok()?
    {
        return None;
    }
    let name = sharing.projects.shown(project);
    Some(format!(
        "not_a_member: you are no member of the project {name:?}, so nothing of it is shown; an administrator can add you"
    ))
}

/// For a write below a project's new name, because the projects below it have kept theirs.
pub(super) async fn rename_warning(cx: &Context<'_>, asked: &str) -> Option<String> {
    if cx.entry.is_read_only() || cx.entry.is_admin() || !asked.contains('/') {
        return None;
    }
    let sharing = cx.app.sharing.of(cx.app, &cx.caller.tenant).await.ok()?;
    let projects = &sharing.projects;
    let (parent, stored) = projects
        .renamed_parent(asked)
        .filter(|_| projects.list().resolve(asked) == asked && !projects.knows(asked))?;
    Some(format!(
        "renamed_parent: {parent:?} is a further name of {stored:?}, and the earlier projects below it still start with \"{stored}/\""
    ))
}

/// For an export, which has a restricted project only if it names that one.
pub(super) async fn export_warning(cx: &Context<'_>, project: &str) -> Option<String> {
    if !project.trim().is_empty() || cx.caller.viewer().is_privileged {
        return None;
    }
    let sharing = cx.app.sharing.of(cx.app, &cx.caller.tenant).await.ok()?;
    let count = Some(sharing.restricted().len()).filter(|count| *count > 0)?;
    Some(format!(
        "restricted_left_out: a file has no members, so this one leaves out the restricted projects ({count}); a member can \
         export each by its name"
    ))
}
