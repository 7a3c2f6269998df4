use waggle_domain::base::kind::Kind;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::is_shared_name;
use waggle_domain::graph::attributes::Provenance;
use waggle_language::extract::first_words;

use super::prelude::*;
use super::store_node::Stored;
use crate::ops::former_tags::FormerTags;
use crate::route::Call;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ChangeScope {
    node_id: Id,
    /// A project to move it to, `.all` for the whole team, or `.personal` for the caller alone
    project: Text<SCOPE_PART_BYTES_MAX>,
    /// With `.personal`: copy the line as the caller's own preference, and leave the original for the others
    keep_original: bool,
}

impl Operation for ChangeScope {
    type Output = Stored;
    const TITLE: &str = "Move a line, or apply it to every repository";
    const DESCRIPTION: &str = "The line keeps its kind, pin and origin. A move to a project takes along what it replaced, and \
                               deletes the originals; out of a private project, it retires the line and leaves its history. With .all, whoever cannot read that keeps the original.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let is_personal = cx
            .caller
            .person()
            .is_some_and(|person| person.project() == self.project.0);
        let is_preference = is_personal && self.keep_original;
        let moves = !cx.call.is_for_team && !is_preference;
        if moves && self.keep_original {
            return Err(Fault::validation("keep_original", "needs the project .personal"));
        }
        // A person's write to a project that they cannot share becomes personal, which would take the note from the team.
        if moves && !is_personal && !is_shared_name(&self.project.0) {
            let what = "give .all, .personal, or a shared project to which you may write";
            return Err(Fault::validation("project", what));
        }
        let request = wire::GetRequest {
            context: None,
            what: wire::list_request::What::Memories.into(),
            id: self.node_id.to_vec(),
        };
        let read = Call::new(cx.call.request_id.clone(), cx.call.fingerprint, cx.call.deadline, false);
        let found = cx.app.cluster.call(cx.caller, &read, request).await?;
        let original = found.memory.unwrap_or_default();
        if original
            .scope
            .as_ref()
            .is_some_and(|scope| is_end_user(&name_key(&scope.project)))
        {
            return Err(Fault::validation(
                "node_id",
                "an end user's memory stays in that user's project",
            ));
        }
        // Such a label was never shown with the line, and may have an earlier wording.
        let has_hidden_label = attributes(&original).has(Provenance::Extracted) || !original.editor.is_empty();
        let label = Some(first_words(&found.line)).filter(|start| has_hidden_label && !start.trim().is_empty());
        let request = wire::StoreMemoryRequest {
            scope: Some(wire::Scope {
                project: self.project.0,
                ..Default::default()
            }),
            label: label.unwrap_or(original.label),
            content: found.line,
            // Only preferences follow a person into every repository.
            kind: if is_preference {
                Kind::Preference.number().into()
            } else {
                original.kind
            },
            copy_of: original.id,
            copied_version: original.version,
            moves,
            ..Default::default()
        };
        Stored::by(cx, request, FormerTags::among(&[])).await.map(Reply::from)
    }
}
