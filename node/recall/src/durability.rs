//! Whether an English sentence makes sense without its conversation and will still matter next week: multinomial logistic
//! regression over its words, word pairs and embedding. `scripts/durability/train.py` writes the weights.

use std::collections::{BTreeSet, HashMap};
use std::sync::LazyLock;

use waggle_domain::graph::memory::Vector;
pub use waggle_language::fragment::is_fragment;

use crate::rank::durability::MODEL;

/// The logits of talk and of a task against a durable sentence: with an embedding, then without one.
type Weights = [f32; 4];

struct Model {
    features: HashMap<&'static str, Weights>,
    dimensions: Vec<Weights>,
}

static MODEL_WEIGHTS: LazyLock<Model> = LazyLock::new(|| {
    let (mut features, mut dimensions) = (HashMap::new(), Vec::new());
    for (name, numbers) in include_str!("durability.tsv")
        .lines()
        .filter_map(|line| line.split_once('\t'))
    {
        let mut weights = Weights::default();
        for (weight, number) in weights.iter_mut().zip(numbers.split('\t')) {
            *weight = number.parse().unwrap_or_default();
        }
        if name == "@" {
            dimensions.push(weights);
        } else {
            features.insert(name, weights);
        }
    }
    Model { features, dimensions }
});

/// The probabilities of two of the three classes. The rest is talk.
#[derive(Clone, Copy, Debug)]
pub struct Rating {
    /// It is a standing rule, a decision or a lasting fact.
    pub durable: f32,
    /// It is an instruction for one task.
    pub task: f32,
}

impl Rating {
    /// Without a vector of the built-in model, the words alone decide.
    pub fn of(text: &str, vector: Option<&Vector>) -> Self {
        let model = &*MODEL_WEIGHTS;
        let mut sums = Weights::default();
        let mut add = |weights: &Weights, factor: f32| {
            sums.iter_mut()
                .zip(weights)
                .for_each(|(sum, weight)| *sum += weight * factor)
        };
        for feature in features(text) {
            model
                .features
                .get(feature.as_str())
                .inspect(|weights| add(weights, 1.0));
        }
        let vector = vector.filter(|vector| vector.model.starts_with(MODEL));
        if let Some(vector) = vector {
            for (component, weights) in vector.whole_text().iter().zip(&model.dimensions) {
                add(weights, f32::from(*component) * f32::from_bits(vector.scale_bits));
            }
        }
        let [talk, task] = if vector.is_some() {
            [sums[0], sums[1]]
        } else {
            [sums[2], sums[3]]
        }
        .map(|logit| logit.min(30.0).exp());
        let total = 1.0 + talk + task;
        Self {
            durable: 1.0 / total,
            task: task / total,
        }
    }

    /// The probability of being durable, with its odds multiplied by `factor`.
    pub(crate) fn durable_with(self, factor: f32) -> f32 {
        self.durable * factor / (self.durable * factor + 1.0 - self.durable)
    }
}

/// As `features` in the training script. `^` is in every text, and so carries the bias.
fn features(text: &str) -> BTreeSet<String> {
    let text = text.to_lowercase().replace(['\'', '’'], "");
    let mut words = vec!["^"];
    for (number, part) in text.split('`').enumerate() {
        if number % 2 == 1 {
            words.push("`");
            continue;
        }
        let found = part
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty());
        words.extend(found.map(|word| {
            if word.contains(|c: char| c.is_ascii_digit()) {
                "#"
            } else {
                word
            }
        }));
    }
    words.push("$");
    let pairs = words.windows(2).map(|pair| pair.join(" "));
    pairs
        .chain(words.iter().filter(|word| **word != "$").map(|word| (*word).to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_tasks_and_talk_are_told_apart_by_their_words() {
        assert_eq!(MODEL_WEIGHTS.dimensions.len(), Vector::DIMENSIONS);
        assert!(Rating::of("Never store ferry tickets in plain text", None).durable > 0.7);
        assert!(Rating::of("Don't change the ferry timetable yet, just list the gaps", None).task > 0.7);
        let talk = Rating::of("Hmm, that second ferry looks a bit odd to me", None);
        assert!(talk.durable + talk.task < 0.3, "{talk:?}");
    }

    #[test]
    fn features_ignore_case_numbers_and_code() {
        let expected = ["#", "# `", "^", "^ dont", "`", "` $", "dont", "dont #"];
        assert_eq!(features("Don’t v2 `rm -rf`!").into_iter().collect::<Vec<_>>(), expected);
    }
}
