//! The products of [`super::avx2`] at twice the width, for processors that have AVX-512 without VNNI.

use std::arch::x86_64::*;

use super::avx2::{Quad, Split, split};
use super::{BLOCK_BYTES, narrow_512, wide_u8};
use crate::kernel::MatrixView;
use crate::weights::{BLOCK_INPUTS, BLOCK_OUTPUTS};

/// Panels of 16 outputs that a tile takes together.
const PANELS: usize = 4;

/// The weights of one step, for 16 outputs.
type Block = [u8; BLOCK_BYTES];

#[target_feature(enable = "avx2,avx512f,avx512bw")]
pub(super) fn sums(input: &[u8], matrix: MatrixView<'_>, sums: &mut [i32]) {
    let split = split(input, matrix.inputs);
    let (blocks, _) = matrix.weights.as_chunks::<BLOCK_BYTES>();
    let groups = blocks.chunks_exact(PANELS * matrix.inputs / BLOCK_INPUTS);
    // A group of panels stays in the cache while all rows pass.
    for (at, group) in (0..).step_by(PANELS * BLOCK_OUTPUTS).zip(groups) {
        let mut row = 0;
        while row < split.rows.len() {
            let to = &mut sums[row * matrix.outputs + at..];
            row += match split.rows.len() - row {
                1 => tile::<1>(&split, row, group, to, matrix.outputs),
                2 => tile::<2>(&split, row, group, to, matrix.outputs),
                3 | 5 | 6 => tile::<3>(&split, row, group, to, matrix.outputs),
                _ => tile::<4>(&split, row, group, to, matrix.outputs),
            };
        }
    }
}

/// `R` rows from `first` on by the 64 outputs of `group`, with all sums in registers. Returns `R`.
#[target_feature(enable = "avx512f,avx512bw")]
fn tile<const R: usize>(split: &Split, first: usize, group: &[Block], to: &mut [i32], outputs: usize) -> usize {
    let (pairs, _) = group.as_chunks::<2>();
    let steps = pairs.len() / PANELS;
    let mut panels: [&[[Block; 2]]; PANELS] = [&[]; PANELS];
    for (p, panel) in panels.iter_mut().enumerate() {
        *panel = &pairs[p * steps..][..steps];
    }
    let mut rows: [&[[Quad; 2]]; R] = [&[]; R];
    for (r, row) in rows.iter_mut().enumerate() {
        *row = &split.small[(first + r) * steps..][..steps];
    }
    // The model is larger than a core's cache, so the first tiles each fetch a quarter of the next group.
    let ahead = group.as_ptr_range().end.wrapping_add((first / 4).min(3) * 2 * steps);
    let ones = _mm512_set1_epi16(1);
    let offset = _mm512_set1_epi8(i8::MIN);
    let mut sums = [[_mm512_setzero_si512(); PANELS]; R];
    for step in 0..steps {
        _mm_prefetch::<_MM_HINT_T1>(ahead.wrapping_add(2 * step).cast());
        _mm_prefetch::<_MM_HINT_T1>(ahead.wrapping_add(2 * step + 1).cast());
        let mut quads = [[ones; 2]; R];
        for r in 0..R {
            quads[r] = [broadcast(rows[r][step][0]), broadcast(rows[r][step][1])];
        }
        for p in 0..PANELS {
            let [a, b] = &panels[p][step];
            let a = _mm512_xor_si512(wide_u8(a), offset);
            let b = _mm512_xor_si512(wide_u8(b), offset);
            for r in 0..R {
                let products = _mm512_add_epi16(
                    _mm512_maddubs_epi16(a, quads[r][0]),
                    _mm512_maddubs_epi16(b, quads[r][1]),
                );
                sums[r][p] = _mm512_add_epi32(sums[r][p], _mm512_madd_epi16(products, ones));
            }
        }
    }
    for r in 0..R {
        let row = &split.rows[first + r];
        let mut sums = sums[r];
        for (step, quad) in &split.large[row.large.clone()] {
            // The weights take the activations' signs. AVX-512 has no instruction for that, so they are negated under a mask.
            let values = broadcast(*quad);
            let negative = _mm512_movepi8_mask(values);
            let sizes = _mm512_abs_epi8(values);
            for p in 0..PANELS {
                let weights = wide_u8(&panels[p][step / 2][step % 2]);
                let weights = _mm512_mask_sub_epi8(weights, negative, _mm512_setzero_si512(), weights);
                sums[p] = _mm512_add_epi32(sums[p], _mm512_madd_epi16(_mm512_maddubs_epi16(sizes, weights), ones));
            }
        }
        let (to, _) = to[r * outputs..][..PANELS * BLOCK_OUTPUTS].as_chunks_mut::<BLOCK_OUTPUTS>();
        for p in 0..PANELS {
            to[p] = narrow_512(_mm512_sub_epi32(sums[p], _mm512_set1_epi32(row.excess)));
        }
    }
    R
}

#[inline]
#[target_feature(enable = "avx512f")]
fn broadcast(quad: Quad) -> __m512i {
    _mm512_set1_epi32(i32::from_ne_bytes(quad))
}
