//! The vector of an item: one row for its whole text, then one for each passage of a long memory or each sentence of a
//! user's message.

use waggle_domain::base::kind::Role;
use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_domain::graph::transcript::Turn;
use waggle_encoder::Divided;
use waggle_encoder::passages::{passages, sentences};

use crate::call::Call;

/// The text that stands for a memory's meaning.
pub(crate) fn meaning_of(label: &str, content: &str) -> String {
    // A label that only repeats the beginning of the content adds tokens and no meaning.
    let begins_alike = content.to_lowercase().starts_with(&label.to_lowercase());
    if label.is_empty() || begins_alike {
        content.to_owned()
    } else {
        format!("{label}: {content}")
    }
}

/// Whether a turn was embedded without its sentences.
pub(crate) fn lacks_sentences(turn: &Turn, vector: &Vector) -> bool {
    turn.role == Role::User && vector.components.len() == Vector::DIMENSIONS && !sentences(&turn.text).is_empty()
}

/// What is embedded of a memory.
pub(crate) fn of_memory(label: &str, content: &str) -> Divided {
    let mut own = Divided::from(content.to_owned());
    own.passages = passages(content);
    own.after(meaning_of(label, content).strip_suffix(content).unwrap_or_default())
}

/// The texts to embed of a turn, in the order of the rows. Each sentence takes a pass, because a preference is often one of many.
pub(crate) fn turn_texts(role: Role, text: &str) -> Vec<String> {
    let mut texts = vec![waggle_domain::graph::episode::without_recalled(text).to_owned()];
    if role == Role::User {
        texts.extend(sentences(text).into_iter().map(|range| text[range].to_owned()));
    }
    texts
}

/// The vector to store with a memory, and the one to find similar memories with. They differ when there is time for the
/// whole text but not for its passages.
pub(crate) async fn for_write(call: &Call, label: &str, content: &str) -> (VectorDraft, VectorDraft) {
    let text = of_memory(label, content);
    let stored = embed_rows(call, &text).await;
    if stored == VectorDraft::Pending && !text.passages.is_empty() {
        return (stored, embed_rows(call, &text.text.into()).await);
    }
    (stored.clone(), stored)
}

async fn embed_rows(call: &Call, text: &Divided) -> VectorDraft {
    join_drafts(call.engine.embedder.divided_for_write(call.cache_scope(), text).await)
}

/// As [`join`]; pending if any row is.
pub(crate) fn join_drafts(drafts: impl IntoIterator<Item = VectorDraft>) -> VectorDraft {
    let mut rows = Vec::new();
    for draft in drafts.into_iter().collect::<Vec<_>>() {
        rows.push(match draft {
            VectorDraft::Ready(vector) => Some(vector),
            VectorDraft::None => None,
            VectorDraft::Pending => return VectorDraft::Pending,
        });
    }
    join(rows).map_or(VectorDraft::None, VectorDraft::Ready)
}

/// Joins the rows of an item under one scale. The first one stands in for a passage that the model cannot read.
pub(crate) fn join(rows: Vec<Option<Vector>>) -> Option<Vector> {
    let first = rows.iter().flatten().next()?;
    let scale_of = |row: &Vector| f32::from_bits(row.scale_bits);
    let scale = rows.iter().flatten().map(scale_of).fold(0.0, f32::max);
    let rescaled = rows.iter().map(|row| row.as_ref().unwrap_or(first)).flat_map(|row| {
        let factor = scale_of(row) / scale;
        let components = row.components.iter();
        components.map(move |value| (f32::from(*value) * factor).round() as i8)
    });
    Some(Vector {
        model: first.model.clone(),
        scale_bits: scale.to_bits(),
        components: rescaled.collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_keep_their_values_and_positions() {
        let row = |scale: f32, components: &[i8]| Vector {
            model: "m".to_owned(),
            scale_bits: scale.to_bits(),
            components: components.to_vec(),
        };
        let joined = join(vec![Some(row(0.25, &[120, -40])), None, Some(row(0.5, &[127, 3]))]);
        assert_eq!(joined, Some(row(0.5, &[60, -20, 60, -20, 127, 3])));
        assert_eq!(join(vec![None, None]), None);
    }
}
