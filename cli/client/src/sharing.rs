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

/// `*` covers a folder that is no repository only for an unclaimed key, such as that of `waggle dev`, and only if it sends everything.
pub(crate) fn is_listed(me: &Me, project: &str, is_repository: bool) -> bool {
    let list = Repositories::new(me.repositories.clone(), me.repository_aliases.clone());
    if is_repository {
        return list.admits(list.resolve(project));
    }
    me.kind == "unclaimed" && me.repositories.iter().any(|entry| entry == "*") && !sends_only_listed()
}

/// Where colleagues can read a conversation.
pub(crate) fn describe(me: &Me) -> String {
    let shared = if me.repositories.is_empty() {
        "no repository is shared until an administrator runs `waggle project add`".to_owned()
    } else {
        format!("only these repositories are shared: {}", me.repositories.join(", "))
    };
    let elsewhere = match me.personal_project {
        Some(_) => "personal",
        None => "not recorded, because the key has no personal memory; `waggle whoami` says why",
    };
    format!("{shared}; any other conversation is {elsewhere}")
}
