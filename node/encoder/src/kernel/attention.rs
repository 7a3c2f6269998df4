//! Self-attention in f32, inlined into the pass of a kernel like the steps of [`super::float`].

use super::Kernels;
use super::float::{LANES, exp2, multiply_add};
use crate::DIMENSIONS;
use crate::model::{ATTENTION_WIDTH, HEAD_WIDTH, HEADS};

/// Queries that share one reading of keys and values. Their sums fill twelve of AVX2's sixteen registers.
const ROWS: usize = 6;

type Lanes = [f32; LANES];

/// Buffers of one attention head.
#[derive(Default)]
pub(crate) struct HeadScratch {
    /// For each group of [`LANES`] tokens, one line per component.
    keys: Vec<[Lanes; HEAD_WIDTH]>,
    /// For each group of [`LANES`] components, one line per token.
    values: [Vec<Lanes>; HEAD_WIDTH / LANES],
    scores: [Vec<Lanes>; ROWS],
}

impl HeadScratch {
    #[inline(always)]
    pub(crate) fn prepare(&mut self, tokens: usize) {
        let groups = tokens.div_ceil(LANES);
        self.keys.resize(groups, [[0.0; LANES]; HEAD_WIDTH]);
        self.values
            .iter_mut()
            .for_each(|lines| lines.resize(tokens, [0.0; LANES]));
        self.scores.iter_mut().for_each(|row| row.resize(groups, [0.0; LANES]));
    }
}

/// Every token looks at every token, head by head. `input` holds queries, keys and values side by side.
#[inline(always)]
pub(crate) fn attention<K: Kernels>(input: &[f32], scratch: &mut HeadScratch, output: &mut [f32]) {
    let (input, _) = input.as_chunks::<ATTENTION_WIDTH>();
    let (output, _) = output.as_chunks_mut::<DIMENSIONS>();
    for at in (0..HEADS).map(|head| head * HEAD_WIDTH) {
        for (token, row) in input.iter().enumerate() {
            for (line, key) in scratch.keys[token / LANES].iter_mut().zip(&row[DIMENSIONS + at..]) {
                line[token % LANES] = *key;
            }
            let (parts, _) = row[2 * DIMENSIONS + at..].as_chunks::<LANES>();
            for (lines, part) in scratch.values.iter_mut().zip(parts) {
                lines[token] = *part;
            }
        }
        for (rows, output) in input.chunks(ROWS).zip(output.chunks_mut(ROWS)) {
            attend::<K>(rows, at, input.len(), scratch, output);
        }
    }
}

/// Up to [`ROWS`] tokens of the head that begins at component `at`.
#[inline(always)]
fn attend<K: Kernels>(
    rows: &[[f32; ATTENTION_WIDTH]],
    at: usize,
    tokens: usize,
    scratch: &mut HeadScratch,
    output: &mut [[f32; DIMENSIONS]],
) {
    let mut factors: [&[f32]; ROWS] = [&[]; ROWS];
    for (r, query) in factors.iter_mut().enumerate() {
        *query = &rows[r.min(rows.len() - 1)][at..];
    }
    for (group, keys) in scratch.keys.iter().enumerate() {
        for (scores, sums) in scratch.scores.iter_mut().zip(&weighted_sums::<K>(factors, keys)) {
            scores[group] = *sums;
        }
    }
    let mut totals = [0.0_f32; ROWS];
    for (scores, total) in scratch.scores.iter_mut().zip(&mut totals).take(rows.len()) {
        // The last group may hold keys of an earlier, longer text.
        scores.as_flattened_mut()[tokens..].fill(f32::MIN);
        *total = exponentiate::<K>(scores);
    }
    for (weights, scores) in factors.iter_mut().zip(&scratch.scores) {
        *weights = scores.as_flattened();
    }
    for (part, values) in scratch.values.iter().enumerate() {
        let sums = weighted_sums::<K>(factors, values);
        for ((sums, total), row) in sums.iter().zip(totals).zip(&mut *output) {
            let share = 1.0 / total;
            for (out, sum) in row[at + part * LANES..][..LANES].iter_mut().zip(sums) {
                *out = sum * share;
            }
        }
    }
}

/// For each row of `factors`, the sum of `lines` weighted by it.
#[inline(always)]
fn weighted_sums<K: Kernels>(mut factors: [&[f32]; ROWS], lines: &[Lanes]) -> [Lanes; ROWS] {
    for row in &mut factors {
        *row = &row[..lines.len()];
    }
    let mut sums = [[0.0_f32; LANES]; ROWS];
    for (index, line) in lines.iter().enumerate() {
        for (sums, row) in sums.iter_mut().zip(&factors) {
            for (sum, x) in sums.iter_mut().zip(line) {
                *sum = multiply_add::<K>(row[index], *x, *sum);
            }
        }
    }
    sums
}

/// Replaces scores by the numerators of their softmax, and returns its denominator.
#[inline(always)]
fn exponentiate<K: Kernels>(scores: &mut [Lanes]) -> f32 {
    let scale = std::f32::consts::LOG2_E / (HEAD_WIDTH as f32).sqrt();
    let largest = reduce(scores, f32::MIN, |a, b| if a > b { a } else { b });
    for x in scores.as_flattened_mut() {
        *x = exp2::<K>((*x - largest) * scale);
    }
    reduce(scores, 0.0, |a, b| a + b)
}

/// Lane by lane, and then by halves.
#[inline(always)]
fn reduce(groups: &[Lanes], start: f32, join: impl Fn(f32, f32) -> f32) -> f32 {
    let mut lanes = [start; LANES];
    for group in groups {
        for (lane, x) in lanes.iter_mut().zip(group) {
            *lane = join(*lane, *x);
        }
    }
    for half in [8, 4, 2, 1] {
        for at in 0..half {
            lanes[at] = join(lanes[at], lanes[at + half]);
        }
    }
    lanes[0]
}
