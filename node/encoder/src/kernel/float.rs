//! The f32 steps between the matrices. Everything is inlined into the pass of a kernel and turned into its vector
//! instructions there; loops over arrays of [`LANES`] values tell the compiler that sums may be split that way.

use super::Kernels;
use crate::DIMENSIONS;

pub(super) const LANES: usize = 16;
/// Adding it leaves the nearest whole number in the low bits: rounding that every vector unit can do.
const ROUNDING: f32 = 12_582_912.0;

#[derive(Clone, Copy)]
pub(crate) struct NormView<'a> {
    pub(crate) gain: &'a [f32],
    pub(crate) shift: &'a [f32],
    pub(crate) epsilon: f32,
}

/// Per output the scale of its weights and its bias.
pub(crate) type Columns<'a> = (&'a [f32], &'a [f32]);

#[inline(always)]
pub(super) fn multiply_add<K: Kernels>(a: f32, b: f32, c: f32) -> f32 {
    if K::FUSED { a.mul_add(b, c) } else { a * b + c }
}

/// 2 to the x for x up to 0, with a relative error below 3e-7. It is never less than 2^-100, because products with smaller
/// numbers would be subnormal and slow.
#[inline(always)]
pub(super) fn exp2<K: Kernels>(x: f32) -> f32 {
    let x = if x < -100.0 { -100.0 } else { x };
    let shifted = x + ROUNDING;
    let rest = x - (shifted - ROUNDING);
    let mut sum = 0.001_327_648_8;
    for term in [0.009_675_547, 0.055_507_13, 0.240_221_2, 0.693_146_94, 1.000_000_1] {
        sum = multiply_add::<K>(sum, rest, term);
    }
    f32::from_bits(sum.to_bits().wrapping_add(shifted.to_bits() << 23))
}

/// x times the share of a normal distribution below x, with an absolute error below 2e-6. A minimax polynomial gives the 16th
/// root of the distribution's tail, so it needs no division and no exponential.
#[inline(always)]
pub(super) fn gelu<K: Kernels>(x: f32) -> f32 {
    let size = if x.abs() < 5.5 { x.abs() } else { 5.5 };
    let mut tail = -4.509_871e-5;
    for term in [
        0.000_689_069_04,
        -0.001_387_686_9,
        -0.017_777_324,
        -0.047_774_702,
        0.957_604_8,
    ] {
        tail = multiply_add::<K>(tail, size, term);
    }
    for _ in 0..4 {
        tail *= tail;
    }
    let positive = if x > 0.0 { x } else { 0.0 };
    multiply_add::<K>(-size, tail, positive)
}

/// Shares of every channel, and the channels whose copies follow the row.
type Spread<'a> = (&'a [f32], &'a [u16]);

/// Rounds each row to -127..=127 by its own largest value, outliers shared out among copies.
#[inline(always)]
pub(crate) fn quantise<'a, K: Kernels>(
    input: &[f32],
    (shares, sources): Spread<'_>,
    output: &'a mut Vec<K::Activation>,
    scales: &mut Vec<f32>,
) -> &'a [K::Activation] {
    let width = shares.len();
    let spread_width = width + sources.len();
    let rows = input.len() / width;
    let output = room(output, rows * spread_width);
    scales.resize(rows, 0.0);
    let (shares, _) = shares.as_chunks::<LANES>();
    let outputs = output.chunks_exact_mut(spread_width);
    for ((row, output), scale) in input.chunks_exact(width).zip(outputs).zip(scales) {
        let (row, _) = row.as_chunks::<LANES>();
        let mut largest = [0.0f32; LANES];
        for (chunk, shares) in row.iter().zip(shares) {
            for ((max, x), share) in largest.iter_mut().zip(chunk).zip(shares) {
                let size = (x * share).abs();
                *max = if size > *max { size } else { *max };
            }
        }
        let largest = largest.into_iter().fold(f32::MIN_POSITIVE, f32::max);
        let factor = 127.0 / largest;
        *scale = largest / 127.0;
        let (output, copies) = output.split_at_mut(width);
        // One flat loop: over chunks, the compiler vectorises the outer loop with gathers.
        for ((x, share), out) in row.as_flattened().iter().zip(shares.as_flattened()).zip(&mut *output) {
            let bits = multiply_add::<K>(*x * share, factor, ROUNDING).to_bits();
            *out = K::activation(bits.wrapping_sub(ROUNDING.to_bits()).cast_signed());
        }
        for (copy, source) in copies.iter_mut().zip(sources) {
            *copy = output[usize::from(*source)];
        }
    }
    output
}

/// The first `length` places of a buffer, with stale contents. It never shrinks, because growing it again would clear it.
#[inline(always)]
pub(crate) fn room<T: Copy + Default>(buffer: &mut Vec<T>, length: usize) -> &mut [T] {
    buffer.resize(buffer.len().max(length), T::default());
    &mut buffer[..length]
}

/// Applies `finish(output, sum as f32, bias)` to every sum, scaled by its row and its column.
#[inline(always)]
fn each_sum<K: Kernels>(
    sums: &[i32],
    row_scales: &[f32],
    (scales, bias): Columns<'_>,
    output: &mut [f32],
    finish: impl Fn(&mut f32, f32) + Copy,
) {
    let width = bias.len();
    let rows = sums.chunks_exact(width).zip(output.chunks_exact_mut(width));
    for ((sums, output), row_scale) in rows.zip(row_scales) {
        let columns = scales.iter().zip(bias);
        for ((sum, out), (scale, bias)) in sums.iter().zip(output).zip(columns) {
            finish(out, multiply_add::<K>(*sum as f32, row_scale * scale, *bias));
        }
    }
}

#[inline(always)]
pub(crate) fn scale_sums<K: Kernels>(sums: &[i32], row_scales: &[f32], columns: Columns<'_>, output: &mut [f32]) {
    each_sum::<K>(sums, row_scales, columns, output, |out, x| *out = x);
}

/// Adds to what `output` holds: the way around a layer.
#[inline(always)]
pub(crate) fn add_sums<K: Kernels>(sums: &[i32], row_scales: &[f32], columns: Columns<'_>, output: &mut [f32]) {
    each_sum::<K>(sums, row_scales, columns, output, |out, x| *out += x);
}

#[inline(always)]
pub(crate) fn scale_sums_gelu<K: Kernels>(sums: &[i32], row_scales: &[f32], columns: Columns<'_>, output: &mut [f32]) {
    each_sum::<K>(sums, row_scales, columns, output, |out, x| *out = gelu::<K>(x));
}

#[inline(always)]
pub(crate) fn norm_rows<K: Kernels>(rows: &mut [f32], norm: NormView<'_>) {
    let (rows, _) = rows.as_chunks_mut::<DIMENSIONS>();
    for row in rows {
        self::norm::<K>(row, norm);
    }
}

#[inline(always)]
pub(crate) fn norm<K: Kernels>(row: &mut [f32; DIMENSIONS], norm: NormView<'_>) {
    let (chunks, _) = row.as_chunks_mut::<LANES>();
    let mut sums = [0.0f32; LANES];
    for chunk in chunks.iter() {
        for (sum, x) in sums.iter_mut().zip(chunk) {
            *sum += x;
        }
    }
    let mean = sums.iter().sum::<f32>() / DIMENSIONS as f32;
    let mut squares = [0.0f32; LANES];
    for chunk in chunks.iter_mut() {
        for (square, x) in squares.iter_mut().zip(chunk) {
            *x -= mean;
            *square = multiply_add::<K>(*x, *x, *square);
        }
    }
    let variance = squares.iter().sum::<f32>() / DIMENSIONS as f32;
    let factor = 1.0 / (variance + norm.epsilon).sqrt();
    for ((x, gain), shift) in row.iter_mut().zip(norm.gain).zip(norm.shift) {
        *x = multiply_add::<K>(*x * factor, *gain, *shift);
    }
}

#[inline(always)]
pub(crate) fn mean_rows(rows: &[f32], mean: &mut [f32]) {
    mean.fill(0.0);
    let (rows, _) = rows.as_chunks::<DIMENSIONS>();
    for row in rows {
        for (sum, x) in mean.iter_mut().zip(row) {
            *sum += x;
        }
    }
    let share = 1.0 / rows.len() as f32;
    for sum in mean {
        *sum *= share;
    }
}
