//! Decodes untrusted protobuf with a limit on work. Two bytes can decode into a struct of hundreds, so a limit on the
//! size of a message does not bound its memory.

use prost::Message;
use prost::bytes::Buf;

use crate::log::Malformed;

/// Decodes a message, spending a step on each tag, length and value. Fails when `steps` runs out.
pub fn decode<M: Message + Default>(bytes: &[u8], steps: &mut usize) -> Result<M, Malformed> {
    let decoded = M::decode(Metered { bytes, steps });
    if *steps == 0 {
        return Err(Malformed::NotAMessage("too many fields".to_owned()));
    }
    decoded.map_err(|error| Malformed::NotAMessage(error.to_string()))
}

struct Metered<'a> {
    bytes: &'a [u8],
    steps: &'a mut usize,
}

impl Buf for Metered<'_> {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        // A `Buf` cannot fail. These bytes are no valid varint, so the decoder stops at the next tag.
        const INVALID: &[u8] = &[0xff; 256];
        match *self.steps {
            0 => &INVALID[..INVALID.len().min(self.bytes.len())],
            _ => self.bytes,
        }
    }

    fn advance(&mut self, count: usize) {
        *self.steps = self.steps.saturating_sub(1);
        self.bytes.advance(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::federation::Keys;

    #[test]
    fn fields_cost_steps_and_their_length_does_not() {
        let long = Keys {
            keys: vec![vec![0x0a; 100_000]],
        };
        assert!(decode::<Keys>(&long.encode_to_vec(), &mut 10).unwrap() == long);
        let many = Keys {
            keys: vec![vec![1]; 100],
        }
        .encode_to_vec();
        for mut steps in 0..200 {
            assert!(decode::<Keys>(&many, &mut steps).is_err());
        }
    }
}
