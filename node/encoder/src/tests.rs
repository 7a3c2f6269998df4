//! Loading the model inside the program.

use std::borrow::Cow;

use super::*;

fn encoder() -> Encoder {
    Encoder::embedded().expect("the embedded model loads")
}

fn refused(change: impl FnOnce(&mut Vec<u8>)) -> ModelError {
    let mut bytes = EMBEDDED.0.to_vec();
    change(&mut bytes);
    match Encoder::from_packed(Cow::Owned(bytes), KernelChoice::Detect) {
        Ok(_) => panic!("a damaged file was loaded"),
        Err(error) => error,
    }
}

#[test]
fn the_embedded_model_is_aligned_and_keeps_its_id() {
    assert_eq!(EMBEDDED.0.as_ptr().addr() % 64, 0);
    // Changing it orphans every stored vector: a new file in model/ needs a decision, not a test edit.
    assert_eq!(encoder().model_id(), "all-minilm-l6-v2/i8-1/6dbc5eed9900078e");
    assert_eq!(encoder().tokens_max(), 256);
}

#[test]
fn a_damaged_file_is_refused_with_the_reason() {
    assert!(matches!(refused(|b| b.truncate(10)), ModelError::NotAModel));
    assert!(matches!(refused(|b| b[0] = b'X'), ModelError::NotAModel));
    assert!(matches!(refused(|b| b[8] = 9), ModelError::FormatVersion { found: 9 }));
    assert!(matches!(refused(|b| b.truncate(1 << 20)), ModelError::Length { .. }));
    assert!(matches!(refused(|b| b[20_000_000] ^= 1), ModelError::Checksum));
}
