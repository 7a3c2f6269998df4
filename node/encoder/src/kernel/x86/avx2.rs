//! Exact matrix products with AVX2's 8-bit multiply, whose sums have only 16 bits.
//!
//! The weights, plus 128, are its unsigned operand. Four products then fit into 16 bits if the positive activations among
//! them add up to at most 128, and the negative ones too. That holds for most, because a row is scaled by its largest value.
//! The other activations are taken out of the row and multiplied in a slower way that cannot overflow.

use std::arch::x86_64::*;
use std::ops::Range;

use super::{half_u8, narrow_256, quarter_u8};
use crate::kernel::MatrixView;
use crate::weights::{BLOCK_INPUTS, BLOCK_OUTPUTS};

const HALF_BLOCK: usize = BLOCK_OUTPUTS / 2;
/// 255 times this fits an i16.
const SUM_MAX: i16 = 128;

/// The activations of one step, each the bits of an i8.
pub(super) type Quad = [u8; BLOCK_INPUTS];
/// The weights of one step, for twice eight outputs.
type Block = [[u8; HALF_BLOCK * BLOCK_INPUTS]; 2];

/// The weights of 16 outputs.
#[derive(Clone, Copy)]
struct Panel<'a> {
    signed: &'a [Block],
    /// Plus 128.
    unsigned: &'a [[__m256i; 2]],
    /// Half of the next panel, to prefetch. The model is larger than a core's cache.
    ahead: *const Block,
}

/// The activations, split by size.
pub(super) struct Split {
    /// Row after row, with zeros in place of the large ones.
    pub(super) small: Vec<[Quad; 2]>,
    /// Each with its step.
    pub(super) large: Vec<(usize, Quad)>,
    pub(super) rows: Vec<Row>,
}

pub(super) struct Row {
    pub(super) large: Range<usize>,
    /// What the offset of the weights adds to every sum.
    pub(super) excess: i32,
}

#[target_feature(enable = "avx2")]
pub(super) fn sums(input: &[u8], matrix: MatrixView<'_>, sums: &mut [i32]) {
    let split = split(input, matrix.inputs);
    let (blocks, _): (&[Block], _) = matrix.weights.as_chunks().0.as_chunks();
    let panels = blocks.chunks_exact(matrix.inputs / BLOCK_INPUTS);
    let offset = _mm256_set1_epi8(i8::MIN);
    let mut unsigned = vec![[offset; 2]; matrix.inputs / BLOCK_INPUTS];
    for (at, signed) in (0..).step_by(BLOCK_OUTPUTS).zip(panels) {
        for (to, block) in unsigned.iter_mut().zip(signed) {
            *to = [
                _mm256_xor_si256(half_u8(&block[0]), offset),
                _mm256_xor_si256(half_u8(&block[1]), offset),
            ];
        }
        let mut row = 0;
        while row < split.rows.len() {
            let panel = Panel {
                signed,
                unsigned: &unsigned,
                ahead: signed.as_ptr_range().end.wrapping_add(row.min(1) * signed.len() / 2),
            };
            let to = &mut sums[row * matrix.outputs + at..];
            row += match split.rows.len() - row {
                1 => tile::<1>(&split, row, panel, to, matrix.outputs),
                2 => tile::<2>(&split, row, panel, to, matrix.outputs),
                3 | 5 | 6 => tile::<3>(&split, row, panel, to, matrix.outputs),
                _ => tile::<4>(&split, row, panel, to, matrix.outputs),
            };
        }
    }
}

#[target_feature(enable = "avx2")]
pub(super) fn split(input: &[u8], inputs: usize) -> Split {
    let (mut small, mut large, mut rows) = (input.as_chunks().0.as_chunks().0.to_vec(), Vec::new(), Vec::new());
    for row in small.chunks_exact_mut(inputs / (2 * BLOCK_INPUTS)) {
        let first = large.len();
        for (step, quads) in (0..).step_by(4).zip(row.as_flattened_mut().as_chunks_mut::<4>().0) {
            let (alone, together) = overflows(&quads.as_flattened().as_chunks().0[0]);
            // Of two quads that overflow only together, the first one goes.
            let mut taken = alone | (together & !(alone >> 1) & 0b0101);
            while taken != 0 {
                let at = taken.trailing_zeros() as usize;
                taken &= taken - 1;
                large.push((step + at, std::mem::take(&mut quads[at])));
            }
        }
        let values = row.as_flattened().as_flattened().iter();
        let sum = values.fold(0_i32, |sum, x| sum.wrapping_add(i32::from(x.cast_signed())));
        rows.push(Row {
            large: first..large.len(),
            excess: 128 * sum,
        });
    }
    Split { small, large, rows }
}

/// One bit for each of four quads: whether it overflows alone, and whether it does together with the other one of its pair.
#[target_feature(enable = "avx2")]
fn overflows(quads: &[u8; 16]) -> (i32, i32) {
    let (values, zero, ones) = (quarter_u8(quads), _mm_setzero_si128(), _mm_set1_epi8(1));
    let positive = _mm_maddubs_epi16(_mm_max_epi8(values, zero), ones);
    let negative = _mm_maddubs_epi16(_mm_abs_epi8(_mm_min_epi8(values, zero)), ones);
    let paired = |sums| _mm_add_epi16(sums, _mm_shuffle_epi32::<0b10_11_00_01>(sums));
    let too_large = |positive, negative| {
        let over = _mm_cmpgt_epi16(_mm_max_epi16(positive, negative), _mm_set1_epi16(SUM_MAX));
        _mm_movemask_ps(_mm_castsi128_ps(_mm_cmpeq_epi32(over, zero))) ^ 0b1111
    };
    (
        too_large(positive, negative),
        too_large(paired(positive), paired(negative)),
    )
}

/// `R` rows from `first` on by the 16 outputs of `panel`, with all sums in registers. Returns `R`.
#[target_feature(enable = "avx2")]
fn tile<const R: usize>(split: &Split, first: usize, panel: Panel<'_>, to: &mut [i32], outputs: usize) -> usize {
    let (pairs, _) = panel.unsigned.as_chunks::<2>();
    let mut rows: [&[[Quad; 2]]; R] = [&[]; R];
    for (r, row) in rows.iter_mut().enumerate() {
        *row = &split.small[(first + r) * pairs.len()..][..pairs.len()];
    }
    let ones = _mm256_set1_epi16(1);
    let mut sums = [[_mm256_setzero_si256(); 2]; R];
    for step in 0..pairs.len() {
        let weights = pairs[step];
        _mm_prefetch::<_MM_HINT_T1>(panel.ahead.wrapping_add(step).cast());
        for r in 0..R {
            let (a, b) = (broadcast(rows[r][step][0]), broadcast(rows[r][step][1]));
            for half in 0..2 {
                let products = _mm256_add_epi16(
                    _mm256_maddubs_epi16(weights[0][half], a),
                    _mm256_maddubs_epi16(weights[1][half], b),
                );
                sums[r][half] = _mm256_add_epi32(sums[r][half], _mm256_madd_epi16(products, ones));
            }
        }
    }
    for r in 0..R {
        let (row, mut sums) = (&split.rows[first + r], sums[r]);
        for (step, quad) in &split.large[row.large.clone()] {
            // The weights take the activations' signs, so that no product exceeds 127 times 127.
            let values = broadcast(*quad);
            for (sum, weights) in sums.iter_mut().zip(&panel.signed[*step]) {
                let weights = _mm256_sign_epi8(half_u8(weights), values);
                let products = _mm256_maddubs_epi16(_mm256_abs_epi8(values), weights);
                *sum = _mm256_add_epi32(*sum, _mm256_madd_epi16(products, ones));
            }
        }
        let (to, _) = to[r * outputs..][..BLOCK_OUTPUTS].as_chunks_mut::<HALF_BLOCK>();
        for half in 0..2 {
            to[half] = narrow_256(_mm256_sub_epi32(sums[half], _mm256_set1_epi32(row.excess)));
        }
    }
    R
}

#[inline]
#[target_feature(enable = "avx2")]
fn broadcast(quad: Quad) -> __m256i {
    _mm256_set1_epi32(i32::from_ne_bytes(quad))
}
