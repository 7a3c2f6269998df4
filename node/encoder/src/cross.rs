//! A BERT cross-encoder: reads a query and a passage together and scores how well the passage answers the query.

use super::model::{Forward, SecondSegment};
use super::weights::Packed;
use super::{DIMENSIONS, Encoder, KernelChoice, ModelError};

/// The second token type minus the first, which the packed positions already include.
pub(super) const SEGMENT_SHIFT: &str = "segment_shift";
pub(super) const POOLER: &str = "pooler";
pub(super) const POOLER_BIAS: &str = "pooler.bias";
pub(super) const CLASSIFIER: &str = "classifier";
pub(super) const CLASSIFIER_BIAS: &str = "classifier.bias";

/// Query tokens that the model sees, marks included. The rest of the input is left for the passage.
const QUERY_TOKENS_MAX: usize = 64;

/// The sentence encoder's layers and kernels with a classification head.
pub struct CrossEncoder {
    encoder: Encoder,
    head: Head,
}

/// Why a packed model cannot rerank.
#[derive(Debug, thiserror::Error)]
pub enum CrossEncoderError {
    #[error("the model has no classifier with one output; reranking needs a cross-encoder")]
    NoClassifier,
    #[error(transparent)]
    Model(#[from] ModelError),
}

struct Head {
    segment_shift: Box<[f32]>,
    pooler: Box<[f32]>,
    pooler_bias: Box<[f32]>,
    classifier: Box<[f32]>,
    classifier_bias: f32,
}

impl Head {
    fn load(packed: &Packed) -> Result<Self, ModelError> {
        Ok(Self {
            segment_shift: packed.floats(SEGMENT_SHIFT, 1, DIMENSIONS)?,
            pooler: packed.floats(POOLER, DIMENSIONS, DIMENSIONS)?,
            pooler_bias: packed.floats(POOLER_BIAS, 1, DIMENSIONS)?,
            classifier: packed.floats(CLASSIFIER, 1, DIMENSIONS)?,
            classifier_bias: packed.floats(CLASSIFIER_BIAS, 1, 1)?[0],
        })
    }

    fn logit(&self, first_token: &[f32]) -> f32 {
        let (rows, _) = self.pooler.as_chunks::<DIMENSIONS>();
        let mut logit = self.classifier_bias;
        for ((row, bias), weight) in rows.iter().zip(&self.pooler_bias).zip(&self.classifier) {
            let sum: f32 = row.iter().zip(first_token).map(|(w, x)| w * x).sum();
            logit += weight * (sum + bias).tanh();
        }
        logit
    }
}

impl CrossEncoder {
    /// Loads a file that [`super::pack::pack_directory`] made from a cross-encoder.
    pub fn from_packed(bytes: Vec<u8>) -> Result<Self, CrossEncoderError> {
        let packed = Packed::parse(bytes.into())?;
        if packed.manifest.section(CLASSIFIER).is_none() {
            return Err(CrossEncoderError::NoClassifier);
        }
        let head = Head::load(&packed)?;
        let encoder = Encoder::from_packed(packed.bytes, KernelChoice::Detect)?;
        Ok(Self { encoder, head })
    }

    /// The model's logit: higher is more relevant. Blocks for milliseconds.
    pub fn score(&self, query: &str, passage: &str) -> f32 {
        let encoder = &self.encoder;
        let (ids, start) = pair(
            encoder.token_ids(query),
            &encoder.token_ids(passage),
            encoder.tokens_max(),
        );
        let mut scratch = encoder.spare.lock().pop().unwrap_or_default();
        scratch.second_segment = Some(SecondSegment {
            start,
            shift: self.head.segment_shift.clone(),
        });
        encoder.engine.forward(Forward {
            model: &encoder.model,
            ids: &ids,
            scratch: &mut scratch,
        });
        let logit = self.head.logit(scratch.first_token());
        encoder.spare.lock().push(scratch);
        logit
    }
}

/// Joins two encoded texts to `[CLS] query [SEP] passage [SEP]`, and returns where the passage starts.
fn pair(mut ids: Vec<u32>, passage: &[u32], tokens_max: usize) -> (Vec<u32>, usize) {
    shorten(&mut ids, QUERY_TOKENS_MAX.min(tokens_max - 1));
    let start = ids.len();
    ids.extend_from_slice(&passage[1..]);
    shorten(&mut ids, tokens_max);
    (ids, start)
}

/// Keeps the end mark.
fn shorten(ids: &mut Vec<u32>, length: usize) {
    if ids.len() > length {
        ids.drain(length - 1..ids.len() - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_model_is_refused() {
        let loaded = CrossEncoder::from_packed(crate::EMBEDDED.0.to_vec());
        assert!(matches!(loaded, Err(CrossEncoderError::NoClassifier)));
    }

    #[test]
    fn a_pair_keeps_its_marks_within_the_input_limit() {
        let text = |id: u32, count: usize| [vec![101], vec![id; count], vec![102]].concat();
        assert_eq!(pair(text(7, 1), &text(8, 2), 256), (vec![101, 7, 102, 8, 8, 102], 3));
        assert_eq!(pair(text(7, 0), &text(8, 0), 256), (vec![101, 102, 102], 2));
        let (ids, start) = pair(text(7, 254), &text(8, 254), 256);
        assert_eq!((ids.len(), start), (256, 64));
        assert_eq!(ids[62..65], [7, 102, 8]);
        assert_eq!(ids[254..], [8, 102]);
    }
}
