//! Dot products of a query with the rows of a block, by the widest instructions at hand. All paths give equal sums: they
//! add whole numbers.
//!
//! Rows are stored as unsigned bytes, 128 above their value, because the widest instruction multiplies unsigned by
//! signed; 128 x (sum of the query) is taken off once at the end.

#![cfg_attr(
    any(target_arch = "x86_64", target_arch = "aarch64"),
    expect(
        unsafe_code,
        reason = "calls of functions for instructions that were detected, and loads of whole lines"
    )
)]

use super::sign_scan::Tables;
use super::signs::tables_of;

/// Bytes of a line: one cache line, one wide register.
pub(crate) const LINE: usize = 64;

/// One line of a row.
#[derive(Clone, Copy)]
#[repr(C, align(64))]
pub(crate) struct Line([u8; LINE]);

impl Line {
    pub(crate) const ZERO: Self = Self([128; LINE]);

    /// The first components of a slice; what it lacks is 0.
    pub(crate) fn of(components: &[i8]) -> Self {
        let mut line = Self::ZERO;
        for (byte, component) in line.0.iter_mut().zip(components) {
            *byte = (*component as u8) ^ 0x80;
        }
        line
    }

    /// The same of components as a file has them.
    pub(crate) fn of_bytes(components: &[u8]) -> Self {
        let mut line = Self::ZERO;
        for (byte, component) in line.0.iter_mut().zip(components) {
            *byte = component ^ 0x80;
        }
        line
    }

    pub(crate) fn first_byte(&self) -> u8 {
        self.0[0]
    }

    pub(crate) fn components(&self) -> [i8; LINE] {
        self.0.map(|byte| (byte ^ 0x80) as i8)
    }
}

#[repr(C, align(64))]
#[derive(Clone, Copy)]
struct Signed([i8; LINE]);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Path {
    Portable,
    #[cfg(target_arch = "x86_64")]
    Avx2,
    #[cfg(target_arch = "x86_64")]
    Vnni,
    #[cfg(target_arch = "aarch64")]
    Neon,
}

/// Those that this processor has, the best last.
pub(crate) fn paths() -> impl DoubleEndedIterator<Item = Path> {
    let all = [
        (Path::Portable, true),
        #[cfg(target_arch = "x86_64")]
        (Path::Avx2, is_x86_feature_detected!("avx2")),
        #[cfg(target_arch = "x86_64")]
        (
            Path::Vnni,
            is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512vnni"),
        ),
        #[cfg(target_arch = "aarch64")]
        (Path::Neon, true),
    ];
    all.into_iter().filter_map(|(path, is_there)| is_there.then_some(path))
}

pub(crate) fn best_path() -> Path {
    paths().next_back().unwrap_or(Path::Portable)
}

/// A query in the layout of the rows.
pub struct Query {
    lines: Vec<Signed>,
    scale: f32,
    /// What the shift of the rows adds to every sum.
    excess: i32,
    path: Path,
    pub(crate) signs: Vec<Tables>,
}

impl Query {
    pub(crate) fn new(components: &[i8], scale: f32, lines: usize) -> Self {
        let mut laid_out = vec![Signed([0; LINE]); lines];
        for (line, part) in laid_out.iter_mut().zip(components.chunks(LINE)) {
            for (into, from) in line.0.iter_mut().zip(part) {
                *into = *from;
            }
        }
        let excess = laid_out
            .iter()
            .flat_map(|line| line.0)
            .map(|component| 128 * i32::from(component))
            .sum();
        Self {
            lines: laid_out,
            scale,
            excess,
            path: best_path(),
            signs: tables_of(components, lines),
        }
    }

    pub(crate) fn scale(&self) -> f32 {
        self.scale
    }

    /// The cosine with a row as a file has it.
    pub fn cosine_of(&self, components: &[u8], scale: f32) -> f32 {
        /// Those of every supported model.
        const LINES: usize = 6;
        let mut sum = 0;
        for (query, bytes) in self.lines.chunks(LINES).zip(components.chunks(LINES * LINE)) {
            let mut row = [Line::ZERO; LINES];
            for (line, bytes) in row.iter_mut().zip(bytes.chunks(LINE)) {
                *line = Line::of_bytes(bytes);
            }
            sum += shifted_dot(self.path, &row, query);
        }
        (sum - self.excess) as f32 * (scale * self.scale)
    }

    /// Appends the sum of each of `rows` of a block to `dots`.
    pub(crate) fn dots(&self, block: &[Line], rows: &[u32], dots: &mut Vec<i32>) {
        let per_row = self.lines.len();
        dots.extend(
            rows.iter()
                .map(|row| self.dot(&block[*row as usize * per_row..][..per_row])),
        );
    }

    #[inline]
    pub(crate) fn dot(&self, row: &[Line]) -> i32 {
        shifted_dot(self.path, row, &self.lines) - self.excess
    }
}

#[inline]
fn shifted_dot(path: Path, row: &[Line], query: &[Signed]) -> i32 {
    match path {
        Path::Portable => portable(row, query),
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the path is chosen only where the processor has AVX2.
        Path::Avx2 => unsafe { x86::avx2(row, query) },
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the path is chosen only where the processor has AVX-512 F and VNNI.
        Path::Vnni => unsafe { x86::vnni(row, query) },
        #[cfg(target_arch = "aarch64")]
        // SAFETY: every such processor has NEON.
        Path::Neon => unsafe { neon(row, query) },
    }
}

#[cfg(target_arch = "aarch64")]
#[target_feature(enable = "neon")]
fn neon(row: &[Line], query: &[Signed]) -> i32 {
    use std::arch::aarch64::*;

    let mut sums = [vdupq_n_s32(0); 2];
    for (a, b) in row.iter().zip(query) {
        for at in (0..LINE).step_by(16) {
            // SAFETY: both lines have 64 bytes.
            let (a, b) = unsafe { (vld1q_u8(a.0.as_ptr().add(at)), vld1q_s8(b.0.as_ptr().add(at))) };
            // 255 times 128 still fits into 16 bits.
            let low = vmulq_s16(
                vreinterpretq_s16_u16(vmovl_u8(vget_low_u8(a))),
                vmovl_s8(vget_low_s8(b)),
            );
            let high = vmulq_s16(vreinterpretq_s16_u16(vmovl_high_u8(a)), vmovl_high_s8(b));
            sums = [vpadalq_s16(sums[0], low), vpadalq_s16(sums[1], high)];
        }
    }
    vaddvq_s32(vaddq_s32(sums[0], sums[1]))
}

fn portable(row: &[Line], query: &[Signed]) -> i32 {
    row.iter()
        .zip(query)
        .map(|(a, b)| {
            a.0.iter()
                .zip(&b.0)
                .map(|(a, b)| i32::from(*a) * i32::from(*b))
                .sum::<i32>()
        })
        .sum()
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use std::arch::x86_64::*;

    use super::{Line, Signed};

    #[target_feature(enable = "avx512f,avx512vnni")]
    pub(crate) fn vnni(row: &[Line], query: &[Signed]) -> i32 {
        let mut sums = [_mm512_setzero_si512(); 2];
        for (index, (a, b)) in row.iter().zip(query).enumerate() {
            // SAFETY: both are 64 bytes long and aligned to 64.
            let (a, b) = unsafe {
                (
                    _mm512_load_si512(a.0.as_ptr().cast()),
                    _mm512_load_si512(b.0.as_ptr().cast()),
                )
            };
            sums[index % 2] = _mm512_dpbusd_epi32(sums[index % 2], a, b);
        }
        _mm512_reduce_add_epi32(_mm512_add_epi32(sums[0], sums[1]))
    }

    #[target_feature(enable = "avx2")]
    pub(crate) fn avx2(row: &[Line], query: &[Signed]) -> i32 {
        let mut sums = [_mm256_setzero_si256(); 4];
        for (a, b) in row.iter().zip(query) {
            for (quarter, sum) in sums.iter_mut().enumerate() {
                // SAFETY: a quarter of 64 bytes is 16 bytes, and lies on a multiple of 16.
                let (a, b) = unsafe {
                    (
                        _mm_load_si128(a.0.as_ptr().add(quarter * 16).cast()),
                        _mm_load_si128(b.0.as_ptr().add(quarter * 16).cast()),
                    )
                };
                // Widened to 16 bits first: the instruction for bytes saturates silently.
                let products = _mm256_madd_epi16(_mm256_cvtepu8_epi16(a), _mm256_cvtepi8_epi16(b));
                *sum = _mm256_add_epi32(*sum, products);
            }
        }
        let sum = _mm256_add_epi32(_mm256_add_epi32(sums[0], sums[1]), _mm256_add_epi32(sums[2], sums[3]));
        let sum = _mm_add_epi32(_mm256_castsi256_si128(sum), _mm256_extracti128_si256(sum, 1));
        let sum = _mm_add_epi32(sum, _mm_shuffle_epi32(sum, 0b00_00_11_10));
        let sum = _mm_add_epi32(sum, _mm_shuffle_epi32(sum, 0b00_00_00_01));
        _mm_cvtsi128_si32(sum)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_paths_give_equal_sums() {
        for lines in [1, 2, 6, 24] {
            let mut state = 1_u32;
            let mut random = |extreme: bool| -> Vec<i8> {
                (0..lines * LINE)
                    .map(|_| {
                        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                        if extreme {
                            if state >> 31 == 0 { 127 } else { -127 }
                        } else {
                            ((state >> 24) as i8).max(-127)
                        }
                    })
                    .collect()
            };
            for extreme in [false, true] {
                let (row, query) = (random(extreme), random(extreme));
                let block: Vec<Line> = row.chunks(LINE).map(Line::of).collect();
                let exact: i32 = row.iter().zip(&query).map(|(a, b)| i32::from(*a) * i32::from(*b)).sum();
                for path in paths() {
                    let mut query = Query::new(&query, 1.0, lines);
                    query.path = path;
                    let as_in_a_file = Vec::from_iter(row.iter().map(|value| value.cast_unsigned()));
                    assert_eq!(query.cosine_of(&as_in_a_file, 1.0).to_bits(), (exact as f32).to_bits());
                    let mut dots = Vec::new();
                    query.dots(&block, &[0], &mut dots);
                    assert_eq!(dots, [exact], "{path:?}, {lines} lines, extreme {extreme}");
                }
            }
        }
    }
}
