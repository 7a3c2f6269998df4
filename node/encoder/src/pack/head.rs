//! The tensors that a cross-encoder has beyond a sentence model. They are small and stay in f32.

use super::super::cross::{CLASSIFIER, CLASSIFIER_BIAS, POOLER, POOLER_BIAS, SEGMENT_SHIFT};
use super::quantise::floats;
use super::safetensors::Tensors;
use super::{DIMENSIONS, PackError, Part};

/// Adds nothing unless the model has a classifier with one output.
pub(super) fn sections(tensors: &Tensors<'_>, parts: &mut Vec<Part>) -> Result<(), PackError> {
    if tensors.rows("classifier.weight") != 1 {
        return Ok(());
    }
    let types = tensors.floats("embeddings.token_type_embeddings.weight", &[2, DIMENSIONS])?;
    let (first, second) = types.split_at(DIMENSIONS);
    let shift: Vec<f32> = second.iter().zip(first).map(|(second, first)| second - first).collect();
    parts.push(floats(SEGMENT_SHIFT.to_owned(), 1, &shift));
    for (section, bias_section, tensor, outputs) in [
        (POOLER, POOLER_BIAS, "pooler.dense", DIMENSIONS),
        (CLASSIFIER, CLASSIFIER_BIAS, "classifier", 1),
    ] {
        let weights = tensors.floats(&format!("{tensor}.weight"), &[outputs, DIMENSIONS])?;
        let bias = tensors.floats(&format!("{tensor}.bias"), &[outputs])?;
        parts.push(floats(section.to_owned(), outputs, &weights));
        parts.push(floats(bias_section.to_owned(), 1, &bias));
    }
    Ok(())
}
