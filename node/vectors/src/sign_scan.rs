//! The distances of 32 rows from a query, by their sign bits. All paths give equal sums.
//!
//! The rows' bytes are interleaved, and four signs select one of a table's 16 distances. One instruction looks that up for all rows
//! of a group, as in the "fast scan" of product quantisation.

#![cfg_attr(
    any(target_arch = "x86_64", target_arch = "aarch64"),
    expect(
        unsafe_code,
        reason = "calls of functions for instructions that were detected, and loads of whole arrays"
    )
)]

use super::dot::Path;

/// Rows whose bytes are interleaved.
pub(crate) const GROUP: usize = 32;
/// A byte adds at most 16 to a distance, so the sum of this many fits into a byte.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
const BYTES_PER_SUM: usize = 12;

/// The same byte of each row of a group.
pub(crate) type Lanes = [u8; GROUP];
/// For the low and the high half of a byte.
pub(crate) type Tables = [[u8; 16]; 2];

#[inline]
pub(crate) fn distances(path: Path, group: &[Lanes], query: &[Tables]) -> [u16; GROUP] {
    match path {
        Path::Portable => portable(group, query),
        #[cfg(target_arch = "x86_64")]
        // SAFETY: both paths prove AVX2, which AVX-512 includes. The scan waits for memory, so wider instructions gain nothing.
        Path::Avx2 | Path::Vnni => unsafe { avx2(group, query) },
        #[cfg(target_arch = "aarch64")]
        // SAFETY: every such processor has NEON.
        Path::Neon => unsafe { neon(group, query) },
    }
}

fn portable(group: &[Lanes], query: &[Tables]) -> [u16; GROUP] {
    let mut sums = [0; GROUP];
    for (lanes, [low, high]) in group.iter().zip(query) {
        for (sum, byte) in sums.iter_mut().zip(lanes) {
            *sum += u16::from(low[usize::from(byte & 0xf)] + high[usize::from(byte >> 4)]);
        }
    }
    sums
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn avx2(group: &[Lanes], query: &[Tables]) -> [u16; GROUP] {
    use std::arch::x86_64::*;

    /// The processor's own prefetching stops at the end of each page.
    const AHEAD_BYTES: usize = 4_096;

    let half = _mm256_set1_epi8(0xf);
    let mut sums = [_mm256_setzero_si256(); 2];
    for (bytes, tables) in group.chunks(BYTES_PER_SUM).zip(query.chunks(BYTES_PER_SUM)) {
        let mut part = _mm256_setzero_si256();
        for (lanes, [low, high]) in bytes.iter().zip(tables) {
            _mm_prefetch::<_MM_HINT_T0>(lanes.as_ptr().wrapping_add(AHEAD_BYTES).cast());
            // SAFETY: the lanes have 32 bytes, and each table has 16.
            let (signs, low, high) = unsafe {
                (
                    _mm256_loadu_si256(lanes.as_ptr().cast()),
                    _mm256_broadcastsi128_si256(_mm_loadu_si128(low.as_ptr().cast())),
                    _mm256_broadcastsi128_si256(_mm_loadu_si128(high.as_ptr().cast())),
                )
            };
            let of_low = _mm256_shuffle_epi8(low, _mm256_and_si256(signs, half));
            let of_high = _mm256_shuffle_epi8(high, _mm256_and_si256(_mm256_srli_epi16::<4>(signs), half));
            part = _mm256_add_epi8(part, _mm256_add_epi8(of_low, of_high));
        }
        sums[0] = _mm256_add_epi16(sums[0], _mm256_cvtepu8_epi16(_mm256_castsi256_si128(part)));
        sums[1] = _mm256_add_epi16(sums[1], _mm256_cvtepu8_epi16(_mm256_extracti128_si256::<1>(part)));
    }
    // SAFETY: both types are 64 bytes of integers.
    unsafe { std::mem::transmute(sums) }
}

#[cfg(target_arch = "aarch64")]
#[target_feature(enable = "neon")]
fn neon(group: &[Lanes], query: &[Tables]) -> [u16; GROUP] {
    use std::arch::aarch64::*;

    let half = vdupq_n_u8(0xf);
    let mut sums = [[vdupq_n_u16(0); 2]; 2];
    for (bytes, tables) in group.chunks(BYTES_PER_SUM).zip(query.chunks(BYTES_PER_SUM)) {
        let mut parts = [vdupq_n_u8(0); 2];
        for (lanes, [low, high]) in bytes.iter().zip(tables) {
            // SAFETY: the lanes have 32 bytes, and each table has 16.
            let (signs, low, high) = unsafe {
                (
                    vld1q_u8_x2(lanes.as_ptr()),
                    vld1q_u8(low.as_ptr()),
                    vld1q_u8(high.as_ptr()),
                )
            };
            for (part, signs) in parts.iter_mut().zip([signs.0, signs.1]) {
                let of_low = vqtbl1q_u8(low, vandq_u8(signs, half));
                let of_high = vqtbl1q_u8(high, vshrq_n_u8::<4>(signs));
                *part = vaddq_u8(*part, vaddq_u8(of_low, of_high));
            }
        }
        for ([first, second], part) in sums.iter_mut().zip(parts) {
            *first = vaddw_u8(*first, vget_low_u8(part));
            *second = vaddw_high_u8(*second, part);
        }
    }
    // SAFETY: both types are 64 bytes of integers.
    unsafe { std::mem::transmute(sums) }
}
