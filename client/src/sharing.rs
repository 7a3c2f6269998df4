//! A person's own choices about what leaves their machine, and what the tenant shares.

use waggle_domain::base::kind::Role;
use waggle_domain::governance::repositories::Repositories;
use waggle_domain::graph::episode::Activity;
use waggle_formats::foreign::{PrivateWords, without_secrets};

use crate::client::variable_text;
use crate::responses::Me;

/// A turn as it may be sent. `secrets` has those of the conversation's prompts, which the agent may repeat without their context.
pub(crate) fn masked(role: Role, text: &str, secrets: &PrivateWords) -> String {
    match variable_text("WAGGLE_MASK_SECRETS").as_deref() {
        Some("off" | "false" | "0") => text.to_owned(),
        // An activity is masked when it is made.
        _ if role == Role::Tool && Activity::parse(text).is_some() => secrets.remove_from(text),
        _ => secrets.remove_from(&without_secrets(text)),
    }
}

pub(crate) fn sends_only_listed() -> bool {
    variable_text("WAGGLE_ONLY_LISTED").is_some_and(|value| !matches!(value.as_str(), "off" | "false" | "0"))
}

/// Without a list, every repository counts as listed, and no other folder does.
pub(crate) fn is_listed(me: &Me, project: &str, is_repository: bool) -> bool {
    let list = Repositories::new(me.repositories.clone(), me.repository_aliases.clone());
    is_repository && list.admits(list.resolve(project))
}

/// Where colleagues can read a conversation.
pub(crate) fn describe(me: &Me) -> String {
    match (&me.repositories, &me.personal_project) {
        (None, _) => {
            "your organisation lists no repositories, so every repository is shared, also a side project".to_owned()
        }
        (Some(list), personal) => format!(
            "only these repositories are shared: {}; any other conversation is {}",
            if list.is_empty() {
                "none".to_owned()
            } else {
                list.join(", ")
            },
            if personal.is_some() {
                "personal"
            } else {
                "refused, unless this is a service's key"
            },
        ),
    }
}
