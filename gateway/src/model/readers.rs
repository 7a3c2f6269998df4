//! Says in the response to a write who can read it.

use waggle_domain::base::scope::name_key;
use waggle_domain::graph::attributes::{Audience, MemoryAttributes};
use waggle_proto::wire;

use super::output;

/// The warning for a write that keeps its `<private>` elements.
pub(crate) const PRIVATE_TEXT_KEPT: &str =
    "private_text_kept: the text between <private> tags is stored like any other; remove it before you send it";

output! {
    pub(crate) struct Readers {
        /// `author`, `repository`, `team` or `end_users`.
        audience: &'static str,
        /// The project and its readers, as a sentence.
        readers: String,
    }
}

impl Readers {
    pub(crate) fn of_project(project: &str) -> Self {
        Self::new(project, &MemoryAttributes::default())
    }

    pub(crate) fn of_memory(memory: &wire::Memory) -> Self {
        let project = memory.scope.as_ref().map_or("", |scope| &scope.project);
        Self::new(project, &super::attributes(memory))
    }

    fn new(project: &str, attributes: &MemoryAttributes) -> Self {
        let key = name_key(project);
        let (audience, readers) = match attributes.audience(&key) {
            Audience::Author => (
                "author",
                format!("It is personal: only you can read it, in the project {project}"),
            ),
            Audience::Team => (
                "team",
                "It is for the whole team in every repository, and for no end user".to_owned(),
            ),
            Audience::EndUsers if key.is_empty() => (
                "end_users",
                "It has no project, so it reaches every repository and every end user".to_owned(),
            ),
            Audience::EndUsers => (
                "end_users",
                format!("It is for the end user {project}, and for keys that read that project"),
            ),
            _ => (
                "repository",
                format!("It is shared with everybody who reads the project {project}"),
            ),
        };
        Self { audience, readers }
    }
}

/// What an importer is told about records that every end user can read, and about those with private text.
pub(crate) fn import_warnings(for_end_users: u64, with_private_text: u64) -> Vec<String> {
    let reach = format!(
        "reaches_end_users: {for_end_users} of the records have no project, so every end user of an application can read \
         them; import into a project, or notes into .all for the team alone"
    );
    let all = [
        (for_end_users, reach),
        (with_private_text, PRIVATE_TEXT_KEPT.to_owned()),
    ];
    all.into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(_, warning)| warning)
        .collect()
}
