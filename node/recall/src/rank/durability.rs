//! How likely a text is to be more than small talk, from its sentence embedding alone. Recall has no more than that for the
//! sentences of a turn; writes and briefings use `crate::durability`.
//! `scripts/durability/train.py` writes the weights.

use std::sync::LazyLock;

use waggle_domain::graph::memory::Vector;

/// The model whose vectors the weights belong to.
pub const MODEL: &str = "all-minilm-l6-v2/";

/// The bias, then one weight for each dimension.
static WEIGHTS: LazyLock<Vec<f32>> = LazyLock::new(|| {
    let lines = include_str!("durability.txt").lines();
    lines.filter_map(|line| line.parse().ok()).collect()
});

/// A probability; `None` for a vector of another model.
pub fn durability(vector: &Vector) -> Option<f32> {
    let (bias, weights) = WEIGHTS.split_first()?;
    if !vector.model.starts_with(MODEL) || vector.whole_text().len() != weights.len() {
        return None;
    }
    let products = vector.components.iter().zip(weights).map(|(a, b)| f32::from(*a) * b);
    let logit = bias + products.sum::<f32>() * f32::from_bits(vector.scale_bits);
    Some(1.0 / (1.0 + (-logit).exp()))
}

/// The cosine of two unit vectors; 0 if their models differ.
pub fn cosine(a: &Vector, b: &Vector) -> f32 {
    if a.model != b.model {
        return 0.0;
    }
    let dot = a.dots(b.whole_text()).next().unwrap_or(0);
    dot as f32 * f32::from_bits(a.scale_bits) * f32::from_bits(b.scale_bits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_weights_fit_their_model_only() {
        let vector = |model: &str, sign: f32| Vector {
            model: model.to_owned(),
            scale_bits: 0.001_f32.to_bits(),
            components: WEIGHTS
                .iter()
                .skip(1)
                .map(|weight| (weight * sign * 20.0) as i8)
                .collect(),
        };
        assert_eq!(WEIGHTS.len(), 385);
        assert!(durability(&vector(MODEL, 1.0)).is_some_and(|p| p > 0.99));
        assert!(durability(&vector(MODEL, -1.0)).is_some_and(|p| p < 0.01));
        assert_eq!(durability(&vector("other", 1.0)), None);
    }
}
