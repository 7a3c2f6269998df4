//! Embeds a long text and its passages in one pass, which is known as late chunking. A passage's vector is the mean of its
//! tokens' outputs, so it also knows the text around it.

use std::ops::Range;

use super::tokenizer::Tokens;
use super::{Embedding, Encoder, Vector};

/// A text that gets a vector as a whole, and then one for each passage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Divided {
    pub text: String,
    /// Byte ranges that follow each other. What precedes the first is only in the whole text.
    pub passages: Vec<Range<usize>>,
}

impl From<String> for Divided {
    fn from(text: String) -> Self {
        Self {
            text,
            passages: Vec::new(),
        }
    }
}

impl Divided {
    /// The number of its vectors.
    pub const fn rows(&self) -> usize {
        1 + self.passages.len()
    }

    /// The text of each vector, for a model that returns no tokens.
    pub fn apart(&self) -> Vec<String> {
        let passages = self.passages.iter().map(|range| self.part(range.clone()));
        let all = std::iter::once(self.text.as_str()).chain(passages);
        all.map(str::to_owned).collect()
    }

    /// The same behind a start that belongs to no passage.
    #[must_use]
    pub fn after(&self, start: &str) -> Self {
        let shifted = |range: &Range<usize>| start.len() + range.start..start.len() + range.end;
        Self {
            text: format!("{start}{}", self.text),
            passages: self.passages.iter().map(shifted).collect(),
        }
    }

    /// A peer may send any range.
    fn part(&self, range: Range<usize>) -> &str {
        self.text.get(range).unwrap_or_default()
    }
}

impl Encoder {
    /// The first embedding is exactly that of [`Self::embed`], and counts the tokens of all passes.
    pub fn embed_divided(&self, divided: &Divided) -> Vec<Embedding> {
        let Some(first) = divided.passages.first() else {
            return vec![self.embed(&divided.text)];
        };
        let tokenize = |range: Range<usize>| self.tokenizer.encode(divided.part(range));
        let whole = self.tokenizer.encode(&divided.text);
        let passages = Vec::from_iter(divided.passages.iter().cloned().map(tokenize));
        let mut vectors = vec![None];
        let mut tokens = whole.ids.len();
        if whole.carry_meaning() {
            let spans = spans_in(&whole.ids, 1 + tokenize(0..first.start).content().len(), &passages);
            vectors = self.pass(&whole.ids, &spans);
        }
        // The passages beyond the model's longest input share further passes.
        while let Some(rest) = passages.get(vectors.len() - 1..).filter(|rest| !rest.is_empty()) {
            let ids = self.tokenizer.join(rest);
            tokens += ids.len();
            vectors.extend(self.pass(&ids, &spans_in(&ids, 1, rest)).into_iter().skip(1));
        }

        let mut all = Vec::new();
        for (vector, own) in vectors.into_iter().zip(std::iter::once(&whole).chain(&passages)) {
            all.push(Embedding {
                vector: vector.filter(|_| own.carry_meaning()),
                tokens: std::mem::take(&mut tokens),
                truncated: own.truncated,
            });
        }
        all
    }

    /// The vector of all tokens, and then that of each span of them.
    pub(super) fn pass(&self, ids: &[u32], spans: &[Range<usize>]) -> Vec<Option<Vector>> {
        let mut scratch = self.spare.lock().pop().unwrap_or_default();
        self.engine.forward(super::Forward {
            model: &self.model,
            ids,
            scratch: &mut scratch,
        });
        let mut vectors = vec![Vector::from_floats(&scratch.pooled)];
        for span in spans {
            vectors.push(Vector::from_floats(scratch.mean_of(span.clone())));
        }
        self.spare.lock().push(scratch);
        vectors
    }
}

/// Where an input has the tokens of these passages, for as many as follow each other from `start` on.
fn spans_in(ids: &[u32], mut start: usize, passages: &[Tokens]) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    for passage in passages {
        let span = start..start + passage.content().len();
        if ids.get(span.clone()) != Some(passage.content()) {
            break;
        }
        start = span.end;
        spans.push(span);
    }
    spans
}
