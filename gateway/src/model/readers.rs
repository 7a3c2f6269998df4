//! Says in the response to a write who can read it.

use waggle_domain::base::scope::name_key;
use waggle_domain::graph::attributes::{Audience, MemoryAttributes};
use waggle_formats::redaction::{MASKED, PRIVATE_TEXT_REMOVED};
use waggle_proto::wire;

use super::output;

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
        let new = MemoryAttributes::default();
        Self::new(
            project,
            &if project.trim().is_empty() {
                new.for_nobody_named()
            } else {
                new
            },
        )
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
            Audience::Team if attributes.names_no_readers() => (
                "team",
                "It names no project, so it is for the whole team, and for no end user".to_owned(),
            ),
            Audience::Repository if attributes.reaches_end_users(&key) => (
                "end_users",
                format!("It is for everybody who reads the project {project}, and for every end user below it"),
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

/// What an importer is told about masked and private text.
pub(crate) fn import_warnings(masked: u64, with_private_text: u64) -> Vec<String> {
    let all = [
        (masked, MASKED.to_owned()),
        (with_private_text, PRIVATE_TEXT_REMOVED.to_owned()),
    ];
    all.into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(_, warning)| warning)
        .collect()
}
