//! Recall hits whose long text is reduced to the passage that matches the query.

use serde_json::Value;
use waggle_memory::passage::PassageFinder;
use waggle_proto::wire::{NodeHit, TurnHit};

use crate::mcp::translate::{self, BRIEF_CONTENT_BYTES};

pub(crate) fn node_hit(hit: &NodeHit, passages: &PassageFinder) -> Value {
    let content = hit.memory.as_ref().map_or("", |memory| memory.content.as_str());
    with_excerpt(translate::node_hit(hit), "content", content, passages)
}

/// A turn that accompanies one of `nodes` has the size limit of a memory, so that it cannot push the other hits off the
/// page. Any other turn is complete.
pub(crate) fn turn_hit(hit: &TurnHit, nodes: &[NodeHit], passages: &PassageFinder) -> Value {
    let value = translate::turn_hit(hit);
    if nodes.iter().any(|node| node.turn_ids.contains(&hit.turn_id)) {
        with_excerpt(value, "text", &hit.text, passages)
    } else {
        value
    }
}

fn with_excerpt(mut value: Value, key: &str, text: &str, passages: &PassageFinder) -> Value {
    if text.len() > BRIEF_CONTENT_BYTES
        && let Some(fields) = value.as_object_mut()
    {
        fields.insert(key.to_owned(), passages.excerpt(text, BRIEF_CONTENT_BYTES).into());
        fields.insert("content_truncated".to_owned(), true.into());
    }
    value
}
