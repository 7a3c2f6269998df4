//! The earlier texts of a note as lines, so that a reader sees who changed what.

use super::prelude::*;

/// Of the newest earlier texts. `get_node_history` has the rest.
const SHOWN_MAX: usize = 20;

/// The newest first, each with its day and with whoever wrote that text.
pub(super) async fn lines(cx: &Context<'_>, memory: Option<&wire::Memory>) -> Result<Vec<String>, Fault> {
    let Some(memory) = memory.filter(|memory| memory.version > 1) else {
        return Ok(Vec::new());
    };
    let request = wire::HistoryRequest {
        context: None,
        id: memory.id.clone(),
        max_depth: 0,
    };
    let versions = cx.send(request).await?.versions;
    // A tag or a pin makes a version too. A text is from the first version that has it.
    let texts = versions.chunk_by(|new, old| new.content == old.content);
    let mut hits = Vec::new();
    for version in texts.skip(1).filter_map(<[_]>::last).take(SHOWN_MAX) {
        let is_first = version.version == 1;
        hits.push(wire::NodeHit {
            memory: Some(wire::Memory {
                label: version.label.clone(),
                content: version.content.clone(),
                editor: if is_first {
                    String::new()
                } else {
                    version.author.clone()
                },
                version: version.version,
                said_at: Some(if is_first {
                    version.valid_from
                } else {
                    version.recorded_at
                }),
                state: EARLIER_VERSION.to_owned(),
                has_old_label: false,
                conflicts: Vec::new(),
                ..memory.clone()
            }),
            ..Default::default()
        });
    }
    let names = cx.names_of(&hits, &[], &[]).await;
    let lines = Lines {
        names: &names,
        weak: false,
    };
    let line = |hit: &wire::NodeHit| hit.memory.as_ref().map(|old| lines.memory(hit, old, &old.content));
    Ok(hits.iter().filter_map(line).collect())
}
