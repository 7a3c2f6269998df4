//! Synthetic memories: two to six phrases of six words from a real text. A memory's vector is the normalised sum of its
//! phrases' real embeddings, because embedding a million texts would take an hour.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use waggle_domain::graph::memory::Vector;
use waggle_encoder::{self as encoder, DIMENSIONS, Encoder};
use waggle_tests::texts::Dice;

const PHRASE_WORDS: usize = 6;
const PHRASES_MAX: usize = 10_000;
const PHRASES_MIN: usize = 1_000;
const QUERY_WORDS: usize = 9;

pub(crate) struct Corpus {
    words: Vec<String>,
    phrases: Vec<(String, encoder::Vector)>,
    model: String,
}

impl Corpus {
    /// Reads plain text, or the `text` fields of JSON such as LoCoMo's.
    pub(crate) fn read(file: &Path) -> Result<Self> {
        let content = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
        let mut text = String::new();
        let values = serde_json::Deserializer::from_str(&content).into_iter::<Value>();
        values
            .map_while(Result::ok)
            .for_each(|value| collect(&value, &mut text));
        let text = if text.is_empty() { content } else { text };
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        let encoder = Encoder::embedded()?;
        eprintln!("embedding the phrases of {}", file.display());
        let phrases = words.chunks_exact(PHRASE_WORDS).take(PHRASES_MAX).filter_map(|words| {
            let phrase = words.join(" ");
            let vector = encoder.embed(&phrase).vector?;
            Some((phrase, vector))
        });
        let phrases: Vec<_> = phrases.collect();
        ensure!(
            phrases.len() >= PHRASES_MIN,
            "{} has too little text: at least {} words are needed",
            file.display(),
            PHRASES_MIN * PHRASE_WORDS
        );
        Ok(Self {
            words,
            phrases,
            model: encoder.model_id().to_owned(),
        })
    }

    /// The text and vector of memory `number`.
    pub(crate) fn memory(&self, number: u64) -> Result<(String, Vector)> {
        self.text(number, 2..7)
    }

    /// As [`Self::memory`], with a number of phrases in this range.
    pub(crate) fn text(&self, number: u64, phrases: std::ops::Range<u64>) -> Result<(String, Vector)> {
        let mut dice = Dice::new(Dice::new(number).roll());
        let (mut parts, mut sum) = (Vec::new(), [0.0_f32; DIMENSIONS]);
        for _ in 0..phrases.start + dice.below(phrases.end - phrases.start) {
            let (phrase, vector) = &self.phrases[dice.below(self.phrases.len() as u64) as usize];
            parts.push(phrase.as_str());
            for (sum, component) in sum.iter_mut().zip(&vector.components) {
                *sum += f32::from(*component) * vector.scale;
            }
        }
        let unit = encoder::Vector::from_floats(&sum).context("the phrases cancel out")?;
        let vector = Vector {
            model: self.model.clone(),
            scale_bits: unit.scale.to_bits(),
            components: unit.components.into_vec(),
        };
        Ok((parts.join(" "), vector))
    }

    /// Consecutive words of the text.
    pub(crate) fn query(&self, number: u64) -> String {
        self.wordings(number, 1).remove(0)
    }

    /// Queries about one subject. Each shares two thirds of its words with the next.
    pub(crate) fn wordings(&self, number: u64, count: usize) -> Vec<String> {
        let step = QUERY_WORDS / 3;
        let span = QUERY_WORDS + step * (count - 1);
        let start = Dice::new(!number).below((self.words.len() - span) as u64) as usize;
        let windows = self.words[start..start + span].windows(QUERY_WORDS).step_by(step);
        windows.map(|words| words.join(" ")).collect()
    }
}

fn collect(value: &Value, text: &mut String) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| collect(item, text)),
        Value::Object(fields) => {
            if let Some(found) = fields.get("text").and_then(Value::as_str) {
                text.extend([found, " "]);
            }
            fields.values().for_each(|field| collect(field, text));
        }
        _ => {}
    }
}
