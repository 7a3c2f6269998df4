//! Brings an endpoint's vectors of any size to the stored size.
//!
//! The matrix has one entry of +1 or -1 in each column, so its rows are orthogonal and cosines hold in expectation. The
//! ending `/384` of an endpoint's model ID stands for this matrix: another one needs another ending.

use waggle_encoder::DIMENSIONS;

pub(super) fn project(values: &[f32]) -> Vec<f32> {
    let mut signs = vec![0_u8; values.len().max(DIMENSIONS)];
    blake3::Hasher::new().finalize_xof().fill(&mut signs[DIMENSIONS..]);
    let mut projected = vec![0.0; DIMENSIONS];
    for (at, (value, sign)) in values.iter().zip(signs).enumerate() {
        projected[at % DIMENSIONS] += if sign & 1 == 0 { *value } else { -value };
    }
    projected
}

#[test]
fn the_matrix_never_changes() {
    assert_eq!(project(&[1.0; DIMENSIONS]), [1.0; DIMENSIONS]);
    assert_eq!(project(&[1.0; 2])[..3], [1.0, 1.0, 0.0]);
    assert_eq!(
        project(&[1.0; 768])[..12],
        [0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 2.0, 2.0, 2.0, 0.0, 2.0]
    );
}
