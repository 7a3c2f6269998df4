//! The other lines that the response to a write shows: those that it replaced, and those that it may replace.

use waggle_domain::cluster::meta::KeyScopes;

use super::prelude::*;

output! {
    pub(super) struct RelatedLine {
        id: String,
        /// `#handle age [marks] text`, as an agent reads it.
        text: String,
        /// The text alone. A long one is an excerpt.
        content: String,
        /// Since it was last stated, such as `5min`, `3h` or `200d`.
        age: String,
        /// It no longer holds.
        retired?: bool,
        /// `.all` for a line of the whole team, or the name of another project. Only a write there supersedes it.
        project?: String,
    }
}

/// A credential that can only write is shown nobody's text.
pub(super) fn may_show(cx: &Context<'_>) -> bool {
    cx.caller.scopes.contains(KeyScopes::GRAPH_READ)
}

pub(super) async fn of(cx: &Context<'_>, hits: &[wire::NodeHit]) -> Vec<RelatedLine> {
    if hits.is_empty() || !may_show(cx) {
        return Vec::new();
    }
    let names = &cx.names_of(hits, &[], &[]).await;
    let line = |hit: &wire::NodeHit| {
        let memory = hit.memory.as_ref()?;
        let dated = Lines { names, weak: false }.memory(hit, memory, &memory.content);
        let (handle, rest) = dated.split_once(' ')?;
        let ((marks, text), age) = (marks_and_text(rest), age(said_at(memory), cx.now));
        Some(RelatedLine {
            id: id(&memory.id),
            text: format!("{handle} {age} {marks}{text}"),
            content: memory.content.clone(),
            age,
            project: String::new(),
            retired: memory.state == "closed",
        })
    };
    hits.iter().filter_map(line).collect()
}
