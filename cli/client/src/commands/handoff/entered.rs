//! Tells the gateway which other repositories a logged conversation has been in, as hooks do. If one of them is restricted, the
//! conversation is stored there.

use std::collections::BTreeSet;
use std::path::Path;

use waggle_domain::graph::episode::ENTERED_PROJECTS_MAX;
use waggle_formats::foreign::Conversation;

use crate::client::{Client, ENTERED_HEADER};
use crate::project::Project;

pub(super) fn client_for(client: &Client, conversation: &Conversation) -> Client {
    let mut names = BTreeSet::new();
    // The first directory is the conversation's own, unless the user has named a project in its place.
    for directory in conversation.directories.iter().skip(1) {
        if let Ok(Some(project)) = Project::of(Path::new(&directory.replace('\\', "/")))
            && (!project.is_personal || project.is_work_tree)
            && project.name != conversation.project
        {
            names.insert(project.name);
        }
    }
    // The gateway refuses more names, and only the restricted ones matter.
    if names.len() > ENTERED_PROJECTS_MAX
        && let Ok(me) = client.me()
    {
        names.retain(|name| me.restricts(name));
    }
    client.naming_projects(ENTERED_HEADER, names.iter().map(String::as_str))
}
