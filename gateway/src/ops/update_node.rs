use waggle_domain::base::handle::Handle;
use waggle_domain::state::command::UpdateMemory;
use waggle_domain::state::import::check;

use super::passage_edit::PassageEdit;
use super::prelude::*;
use super::quote::{KEEP_OUT, LACKS_REQUEST, Quote, WORDS_HIDDEN};
use super::related_lines::{self, RelatedLine};
use super::store_node::{Validity, not_blank};
use crate::ops::former_tags::FormerTags;
use crate::route::Call;

const REPLACED: &str = "nothing was changed, because that memory has been replaced. If your text should hold instead of its \
                        successor's, update the successor.";
const LABEL_REPLACED: &str = "label_replaced: the label had a word that this edit removed, so the text's first words are now the \
                              label. If the text lacks its subject, give a new label";

#[derive(Deserialize, JsonSchema)]
pub(super) struct UpdateNode {
    node_id: Id,
    /// Further memories that valid_to retires
    #[schemars(extend("x-hidden" = true))]
    also: Option<List<Id, IDS_PER_CALL_MAX>>,
    /// A passage that its text has exactly once
    #[schemars(extend("x-hidden" = true))]
    old: Option<Text<CONTENT_BYTES_MAX>>,
    /// Its replacement
    #[schemars(extend("x-hidden" = true, "x-keep-empty" = true))]
    new: Option<Text<CONTENT_BYTES_MAX>>,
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
    /// For a .personal or members-only note: the user's exact sentences that say it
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
        /// The lines that an edit of the whole text has removed.
        overwritten?: Option<RelatedLine>,
        /// Those of `also`.
        also_retired?: Vec<String>,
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
        let passage = PassageEdit::of(self.old, self.new, changes.content.is_some())?;
        if self.reopen && passage.is_some() {
            return Err(Fault::validation(
                "reopen",
                "give it without old and new, and then edit the text",
            ));
        }
        // An update without changes confirms.
        if is_default(&changes) && passage.is_none() && !self.confirm {
            let what =
                "nothing to change; give old and new, or at least one of content, label, tags, valid_from, valid_to";
            return Err(Fault::validation("content", what));
        }
        let also = self.also.map(|list| list.0).unwrap_or_default();
        let only_end = wire::UpdateMemoryRequest {
            valid_to,
            ..Default::default()
        };
        let only_retires = valid_to.is_some() && changes == only_end && passage.is_none() && !self.reopen;
        if !also.is_empty() && (!only_retires || self.expected_version.is_some()) {
            let what = "field 'also' retires several memories; give it with valid_to, and with no other change";
            return Err(Fault::validation("also", what));
        }
        let former_tags = FormerTags::among(changes.tags.as_ref().map_or(&[], |list| &list.tags));
        let quote = self.request.map(|quote| quote.0);
        let is_quoted = quote.as_ref().is_some_and(|quote| !quote.is_empty());
        let request = wire::UpdateMemoryRequest {
            id: self.node_id.to_vec(),
            expected_version: self.expected_version.map(|version| version.0),
            note: self.reason.0,
            request: quote,
            ..changes
        };
        let reply = match passage {
            Some(passage) => Box::pin(passage.apply(cx, request)).await?,
            None if also.is_empty() => write(cx, &cx.call, request).await?,
            None => Box::pin(retire_all(cx, request, &also)).await?,
        };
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
            (reply.is_label_replaced, LABEL_REPLACED),
        ]);
        warnings.extend(former_tags.warnings(&memory));
        Ok(Reply::from(Updated {
            readers: Readers::of_memory(&memory),
            warnings,
            overwritten: Box::pin(related_lines::of(cx, reply.overwritten.as_slice()))
                .await
                .pop(),
            also_retired: also.iter().map(|one| id(&one.0)).collect(),
            node: Node::new(memory, cx.tenant()).with_new_conflicts(&reply.conflicts),
            previous_version: reply.previous_version,
            possible_duplicates: reply.possible_duplicates.into_iter().map(Into::into).collect(),
        }))
    }
}

/// Runs the hooks on an update, and sends it.
pub(super) async fn write(
    cx: &Context<'_>,
    call: &Call,
    mut request: wire::UpdateMemoryRequest,
) -> Result<wire::UpdateMemoryReply, Fault> {
    // A hook's pending write can be stored, so the quote joins the request only after the hooks.
    let quote = request.request.take();
    let mut request = crate::hooks::pre_store(cx.app, cx.caller, call, request).await?;
    request.request = quote;
    cx.app.cluster.call(cx.caller, call, request).await
}

/// Each memory is a write of its own, with its own hooks and approval. One that is refused does not keep the others.
async fn retire_all(
    cx: &Context<'_>,
    first: wire::UpdateMemoryRequest,
    also: &[Id],
) -> Result<wire::UpdateMemoryReply, Fault> {
    let mut ids = vec![first.id.clone()];
    for other in also {
        if !ids.iter().any(|id| *id == other.0) {
            ids.push(other.0.to_vec());
        }
    }
    let mut replies = Vec::new();
    let mut refusal = None;
    let mut left = Vec::new();
    for (number, id) in ids.iter().enumerate() {
        let request = wire::UpdateMemoryRequest {
            id: id.clone(),
            ..first.clone()
        };
        match write(cx, &cx.call.part(number), request).await {
            Ok(reply) => replies.push(reply),
            Err(fault) => {
                left.push(format!("{} ({})", Handle::of(id), fault.code));
                refusal.get_or_insert(fault);
            }
        }
    }
    let Some(mut fault) = refusal else {
        return Ok(replies.swap_remove(0));
    };
    fault.what += &format!(
        "; {} of {} were retired, but not {}",
        replies.len(),
        ids.len(),
        left.join(", ")
    );
    // The whole call is what its caller can repeat.
    if fault.ran_as.is_some() {
        fault.ran_as = Some(cx.call.request_id.clone());
    }
    Err(fault)
}
