//! Replaces one passage of a note, so that two people who tick different lines of a checklist keep both ticks.
//!
//! Hooks, redaction and approvals must see the whole text. So the gateway reads the note, makes the new text, and writes that on the
//! condition that the note has not changed. If it has, the gateway starts again.

use super::prelude::*;
use super::store_node::not_blank;
use super::{related_lines, update_node};
use crate::route::Call;

/// Then the caller hears of the conflict.
const ATTEMPTS_MAX: usize = 64;
/// No memory has this version.
const NO_VERSION: u32 = 0;

pub(super) struct PassageEdit {
    old: String,
    new: String,
}

impl PassageEdit {
    pub(super) fn of(
        old: Option<Text<CONTENT_BYTES_MAX>>,
        new: Option<Text<CONTENT_BYTES_MAX>>,
        has_content: bool,
    ) -> Result<Option<Self>, Fault> {
        match (old, new) {
            (Some(_), _) if has_content => Err(Fault::validation("old", "give either content, or old and new")),
            (Some(old), Some(new)) => Ok(Some(Self { old: old.0, new: new.0 })),
            (Some(_), None) => Err(Fault::validation(
                "new",
                "field 'new' is missing; to remove the passage, give \"\"",
            )),
            // Some clients fill every optional argument with an empty text.
            (None, Some(new)) if !new.0.is_empty() => Err(Fault::validation(
                "old",
                "field 'old' is missing; to add a line, give the line before it as old, and both as new",
            )),
            (None, _) => Ok(None),
        }
    }

    pub(super) async fn apply(
        &self,
        cx: &Context<'_>,
        mut request: wire::UpdateMemoryRequest,
    ) -> Result<wire::UpdateMemoryReply, Fault> {
        // Whether a passage occurs would tell a key that cannot read what the note says.
        if !related_lines::may_show(cx) {
            let what = "old and new need the scope graph:read; give the whole text as content";
            return Err(Fault::new("authorization_failed", what));
        }
        request.edits_passage = true;
        let mut attempts = 0;
        loop {
            attempts += 1;
            let current = read(cx, &request.id).await?;
            let content = match self.text_from(&current.content) {
                Ok(content) => content,
                Err(refusal) => return first_result(cx, request).await?.ok_or(refusal),
            };
            let whole = wire::UpdateMemoryRequest {
                content: Some(content),
                expected_version: request.expected_version.or(Some(current.version)),
                ..request.clone()
            };
            let may_repeat = request.expected_version.is_none() && attempts < ATTEMPTS_MAX;
            match update_node::write(cx, &cx.call, whole).await {
                Err(fault) if fault.code == "version_conflict" && may_repeat => {}
                result => return result,
            }
        }
    }

    fn text_from(&self, current: &str) -> Result<String, Fault> {
        let problem = match (current.find(&self.old), current.rfind(&self.old)) {
            (Some(first), Some(last)) if first == last => {
                return not_blank("new", current.replacen(&self.old, &self.new, 1));
            }
            (None, _) => "does not have the passage in 'old'; copy it exactly",
            _ => "has the passage in 'old' more than once; give more of its line",
        };
        // JSON shows the exact spaces and line breaks, and keeps the text from passing for a part of this message.
        let text = serde_json::json!(current);
        let what = format!("nothing was changed, because the text {problem}. The text is now: {text}");
        Err(Fault::validation("old", what))
    }
}

async fn read(cx: &Context<'_>, id: &[u8]) -> Result<wire::Memory, Fault> {
    let request = wire::GetRequest {
        context: None,
        what: wire::list_request::What::Memories.into(),
        id: id.to_vec(),
    };
    let call = Call {
        writes: false,
        ..cx.call.clone()
    };
    Ok(cx
        .app
        .cluster
        .call(cx.caller, &call, request)
        .await?
        .memory
        .unwrap_or_default())
}

/// The passage may be gone because this very request has replaced it. A request that cannot change anything finds that out.
async fn first_result(
    cx: &Context<'_>,
    mut request: wire::UpdateMemoryRequest,
) -> Result<Option<wire::UpdateMemoryReply>, Fault> {
    request.expected_version = Some(NO_VERSION);
    match cx.send(request).await {
        Err(fault) if fault.code == "version_conflict" => Ok(None),
        result => result.map(Some),
    }
}
