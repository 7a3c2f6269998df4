//! Subtracts the scope's mean vector from the query. What all texts of a scope have in common, such as the tone of a chat
//! or the field of a project, then no longer decides which of them is nearest.
//!
//! The mean is that of a sample of what passes the filter, so it covers nothing that the caller may not read.

use super::query::QueryVector;
use super::search::Segment;
use super::{TenantIndex, each_bit};
use crate::lexical::bit;
use crate::rank::Tuning;

/// The largest expected sample. Its error moves a meaning by less than 0.01.
const SAMPLE_MAX: usize = 320;
/// A query that is nearly the mean is not stretched to unit length: what is left of it is noise.
const LENGTH_MIN: f32 = 0.5;

/// The centred query.
pub(super) struct Centred {
    pub(super) components: Vec<i8>,
    pub(super) scale: f32,
    /// Its dot product with the subtracted mean. Without that, an average item has a meaning of 0.
    pub(super) offset: f32,
    /// Whether most of the mean was subtracted.
    pub(super) is_centred: bool,
}

/// `add` adds a slot's vector to a sum, and returns whether it has one.
pub(super) fn centre(
    segments: &[Segment<'_>],
    query: QueryVector<'_>,
    tuning: &Tuning,
    add: impl Fn(&TenantIndex, u32, &mut [f32]) -> bool,
) -> Centred {
    let passed: usize = segments.iter().map(|one| one.passed).sum();
    let level = passed.div_ceil(SAMPLE_MAX).next_power_of_two().trailing_zeros() as u8;
    let drawn = segments.iter().flat_map(|one| {
        let slots = one.index.sample(&one.scratch.passes, level);
        slots.into_iter().map(|slot| (one.index, slot))
    });
    let mut sample: Vec<(&TenantIndex, u32)> = drawn.collect();
    // A sum of floats depends on its order.
    sample.sort_unstable_by_key(|(index, slot)| index.columns.item[*slot as usize]);
    let mut mean = vec![0.0_f32; query.components.len()];
    let count = sample
        .into_iter()
        .filter(|(index, slot)| add(index, *slot, &mut mean))
        .count() as f32;
    let weight = count.powi(2) / (count.powi(2) + tuning.centring_half_count.powi(2)).max(1.0);
    mean.iter_mut().for_each(|sum| *sum *= weight / count.max(1.0));
    let given = query.components.iter().map(|value| f32::from(*value) * query.scale);
    let centred: Vec<f32> = given.zip(&mean).map(|(value, mean)| value - mean).collect();
    let length = centred.iter().map(|value| value * value).sum::<f32>().sqrt();
    let length = length.max(LENGTH_MIN);
    let step = centred.iter().fold(f32::EPSILON, |most, value| most.max(value.abs())) / 127.0;
    Centred {
        components: centred.iter().map(|value| (value / step).round() as i8).collect(),
        scale: step / length,
        offset: centred.iter().zip(&mean).map(|(a, b)| a * b).sum::<f32>() / length,
        is_centred: weight >= 0.5,
    }
}

impl TenantIndex {
    /// One in 2^`level` of the slots that pass.
    fn sample(&self, passes: &[u64], level: u8) -> Vec<u32> {
        let mut slots: Vec<u32> = Vec::new();
        if level == 0 {
            slots.extend(each_bit(passes));
        } else {
            for (first, levels) in (0..).step_by(64).zip(self.columns.sample_level.chunks(64)) {
                if levels.iter().fold(0, |most, level| u8::max(most, *level)) >= level {
                    let drawn = (first..).zip(levels).filter(|(_, own)| **own >= level);
                    slots.extend(drawn.map(|(slot, _)| slot).filter(|slot| bit(passes, *slot)));
                }
            }
        }
        slots
    }
}
