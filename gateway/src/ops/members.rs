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
    } else if let Ok(sharing) = cx.app.sharing.of(cx.app, &cx.caller.tenant).await
        && sharing.access(project) == Access::Restricted
    {
        let readers = format!("Only the members of the project {project} can read it");
        answer.head.insert("readers".to_owned(), readers.into());
    }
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
