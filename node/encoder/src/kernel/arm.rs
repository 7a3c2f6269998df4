//! NEON with the dot product extension, which ARM servers and Apple processors have.
#![expect(unsafe_code, reason = "vector instructions; safe Rust has no int8 dot product")]

use std::arch::aarch64::{int32x4_t, uint8x16_t, vdupq_n_s32};
use std::arch::{asm, is_aarch64_feature_detected};

use super::{Kernels, MatrixView};
use crate::model::{Forward, Quantised};
use crate::weights::{BLOCK_INPUTS, BLOCK_OUTPUTS};

const REGISTER_BYTES: usize = 16;
/// Registers that hold one block of weights, and the sums of its outputs.
const REGISTERS: usize = BLOCK_OUTPUTS * BLOCK_INPUTS / REGISTER_BYTES;

/// Proof that this machine has the dot product extension.
#[derive(Clone, Copy)]
pub(crate) struct Neon(());

impl Neon {
    pub(super) fn detect() -> Option<Neon> {
        is_aarch64_feature_detected!("dotprod").then_some(Neon(()))
    }
}

impl Kernels for Neon {
    /// The bits of an i8.
    type Activation = u8;
    const FUSED: bool = true;

    #[inline(always)]
    fn activation(value: i32) -> u8 {
        value as u8
    }

    #[inline(always)]
    fn buffer(quantised: &mut Quantised) -> &mut Vec<u8> {
        &mut quantised.offset
    }

    fn sums(self, input: &[u8], matrix: MatrixView<'_>, sums: &mut Vec<i32>) {
        let rows = matrix.check(input.len(), sums);
        // SAFETY: `self` proves the extension.
        unsafe { sums_dotprod(input, rows, matrix, sums) }
    }

    fn forward(self, task: Forward<'_>) {
        task.run(self);
    }
}

#[target_feature(enable = "neon,dotprod")]
fn sums_dotprod(input: &[u8], rows: usize, matrix: MatrixView<'_>, sums: &mut [i32]) {
    for at in (0..matrix.outputs).step_by(BLOCK_OUTPUTS) {
        let mut row = 0;
        while row < rows {
            let from = &input[row * matrix.inputs..];
            let to = &mut sums[row * matrix.outputs..];
            row += match rows - row {
                1 => tile::<1>(from, matrix, at, to),
                2 => tile::<2>(from, matrix, at, to),
                3 => tile::<3>(from, matrix, at, to),
                _ => tile::<4>(from, matrix, at, to),
            };
        }
    }
}

/// The first `R` rows by the 16 outputs from `at` on, with all sums in registers. Returns `R`.
#[target_feature(enable = "neon,dotprod")]
fn tile<const R: usize>(from: &[u8], matrix: MatrixView<'_>, at: usize, to: &mut [i32]) -> usize {
    let steps = matrix.inputs / BLOCK_INPUTS;
    let (registers, _) = matrix.weights[at * matrix.inputs..].as_chunks::<REGISTER_BYTES>();
    let blocks = &registers.as_chunks::<REGISTERS>().0[..steps];
    let (quads, _) = from.as_chunks::<BLOCK_INPUTS>();
    let mut rows: [&[[u8; BLOCK_INPUTS]]; R] = [&[]; R];
    for r in 0..R {
        rows[r] = &quads[r * steps..][..steps];
    }
    let mut sums = [[vdupq_n_s32(0); REGISTERS]; R];
    for step in 0..steps {
        // SAFETY: same size, all bits valid.
        let weights: [uint8x16_t; REGISTERS] = unsafe { std::mem::transmute(blocks[step]) };
        for r in 0..R {
            let quad = vdupq_n_s32(i32::from_ne_bytes(rows[r][step]));
            for part in 0..REGISTERS {
                sums[r][part] = signed_dot(sums[r][part], weights[part], quad);
            }
        }
    }
    for (sums, to) in sums.iter().zip(to.chunks_mut(matrix.outputs)) {
        // SAFETY: same size, all bits valid.
        let sums: [i32; BLOCK_OUTPUTS] = unsafe { std::mem::transmute(*sums) };
        to[at..at + BLOCK_OUTPUTS].copy_from_slice(&sums);
    }
    R
}

/// Adds to each lane the products of its four signed bytes. The intrinsic for it, `vdotq_s32`, is not stable.
#[inline]
#[target_feature(enable = "neon,dotprod")]
fn signed_dot(mut sums: int32x4_t, weights: uint8x16_t, quad: int32x4_t) -> int32x4_t {
    // SAFETY: the instruction touches only these registers.
    unsafe {
        asm!(
            "sdot {sums:v}.4s, {weights:v}.16b, {quad:v}.16b",
            sums = inout(vreg) sums,
            weights = in(vreg) weights,
            quad = in(vreg) quad,
            options(pure, nomem, nostack, preserves_flags),
        );
    }
    sums
}
