use waggle_domain::state::command::UpdateMemory;
use waggle_domain::state::import::check;

use super::prelude::*;
use super::quote::{KEEP_OUT, LACKS_REQUEST, Quote, WORDS_HIDDEN};
use super::related_lines::{self, RelatedLine};
use super::store_node::{Validity, not_blank};
use crate::ops::former_tags::FormerTags;

const REPLACED: &str = "nothing was changed, because that memory has been replaced. If your text should hold instead of its \
                        successor's, update the successor.";

#[derive(Deserialize, JsonSchema)]
pub(super) struct UpdateNode {
    node_id: Id,
    /// New statement
    content: Option<Text<CONTENT_BYTES_MAX>>,
    /// New name
    label: Option<Label>,
    /// Replaces your tags
    tags: Option<List<Text<{ check::TAG_BYTES_MAX }>, { check::TAGS_MAX }>>,
    #[serde(flatten)]
    validity: Validity,
    /// Refuse if it changed since
    expected_version: Option<Version>,
    /// Why; kept in its history
    reason: OptionalText<NOTE_BYTES_MAX>,
    /// For a .personal or members-only note: the user's sentences that say it or ask for it, copied exactly, without other tasks
    #[schemars(extend("x-hidden" = true, "x-secret" = true))]
    request: Option<Quote>,
    /// Opaque data for programs; replaces all of it
    #[schemars(extend("x-hidden" = true))]
    metadata: Option<Metadata>,
    /// Removes valid_to, also if another memory has superseded it
    #[schemars(extend("x-hidden" = true))]
    reopen: bool,
    /// Makes a suggestion a line of the project page
    #[schemars(extend("x-hidden" = true))]
    confirm: bool,
}

output! {
    pub(super) struct Updated {
        #[serde(flatten)]
        node: Node,
        previous_version: u32,
        #[serde(flatten)]
        readers: Readers,
        /// The text that it replaced, if that was somebody else's edit.
        overwritten?: Option<RelatedLine>,
        possible_duplicates?: Vec<PossibleDuplicate>,
        warnings?: Vec<&'static str>,
    }
}

impl Operation for UpdateNode {
    type Output = Updated;
    const TITLE: &str = "Correct a memory";
    const DESCRIPTION: &str = "Change a memory, keeping versions. valid_to retires it.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (valid_from, mut valid_to) = self.validity.bounds()?;
        if self.reopen && valid_to.replace(UpdateMemory::NO_END.0).is_some() {
            return Err(Fault::validation("reopen", "give either reopen or valid_to"));
        }
        if self.confirm && valid_to.is_some() {
            return Err(Fault::validation("confirm", "give it without valid_to and reopen"));
        }
        let changes = wire::UpdateMemoryRequest {
            label: self.label.map(|label| not_blank("label", label.0)).transpose()?,
            content: self
                .content
                .map(|content| not_blank("content", content.0))
                .transpose()?,
            tags: self.tags.map(|tags| wire::TagList {
                tags: tags.into_strings(),
            }),
            valid_from,
            valid_to,
            metadata: self.metadata.map(|metadata| metadata.0),
            ..Default::default()
        };
        // An update without changes confirms.
        if is_default(&changes) && !self.confirm {
            let what = "nothing to change; give at least one of content, label, tags, valid_from, valid_to";
            return Err(Fault::validation("content", what));
        }
        let former_tags = FormerTags::among(changes.tags.as_ref().map_or(&[], |list| &list.tags));
        let request = wire::UpdateMemoryRequest {
            id: self.node_id.to_vec(),
            expected_version: self.expected_version.map(|version| version.0),
            note: self.reason.0,
            ..changes
        };
        let quote = self.request.map(|quote| quote.0);
        let mut request = crate::hooks::pre_store(cx.app, cx.caller, &cx.call, request).await?;
        let is_quoted = quote.as_ref().is_some_and(|quote| !quote.is_empty());
        request.request = quote;
        let reply = cx.send(request).await?;
        if reply.successor.is_some() {
            let mut what = REPLACED.to_owned();
            for line in Box::pin(related_lines::of(cx, reply.successor.as_slice())).await {
                what += &format!("\n{}", line.text);
            }
            return Err(Fault::new("version_conflict", what).with_field("node_id"));
        }
        let memory = reply.memory.unwrap_or_default();
        let mut warnings = warnings([
            (reply.has_hidden_words, WORDS_HIDDEN),
            (reply.lacks_request, LACKS_REQUEST),
            (is_quoted, KEEP_OUT),
        ]);
        warnings.extend(former_tags.warnings(&memory));
        Ok(Reply::from(Updated {
            readers: Readers::of_memory(&memory),
            warnings,
            overwritten: Box::pin(related_lines::of(cx, reply.overwritten.as_slice()))
                .await
                .pop(),
            node: Node::new(memory, cx.tenant()).with_new_conflicts(&reply.conflicts),
            previous_version: reply.previous_version,
            possible_duplicates: reply.possible_duplicates.into_iter().map(Into::into).collect(),
        }))
    }
}
