//! Where a message of Waggle's stood in the transcript that was handed over. Waggle kept a hash of role, text, position and
//! time instead of the position. It kept no time either, so a message with one cannot be told any more.

use sha2::{Digest as _, Sha256};

/// How an identity begins that is a hash, and no id of a client.
const HASHED: &str = "fp:";
/// Positions that are tried for one message. Each costs a fraction of a microsecond.
const TRIES_MAX: u32 = 10_000;
/// Messages in a row that were tried in vain, after which only the likely position is tried.
const VAIN_MAX: u32 = 100;

/// What the messages before have told.
#[derive(Debug, Default)]
pub(super) struct Positions {
    /// How far the positions of a transcript that went on stand before the numbers of its turns.
    offset: u32,
    vain: u32,
}

/// What an identity is.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Named {
    ById,
    At(u32),
    Unknown,
}

impl Positions {
    pub(super) fn name(&mut self, identity: &str, role: &str, text: &str, turn_index: u32) -> Named {
        let Some(hash) = identity.strip_prefix(HASHED).and_then(digest_of) else {
            return Named::ById;
        };
        let begun = Sha256::new()
            .chain_update(role.as_bytes())
            .chain_update([0])
            .chain_update(text.as_bytes())
            .chain_update([0]);
        let fits = |position: u32| {
            let whole = begun.clone().chain_update(position.to_string()).chain_update([0]);
            <[u8; 32]>::from(whole.finalize()) == hash
        };
        let likely = turn_index.checked_sub(self.offset);
        let more = if self.vain < VAIN_MAX { TRIES_MAX } else { 0 };
        let others = (turn_index.saturating_sub(more)..=turn_index).rev().take(more as usize);
        match likely.into_iter().chain(others).find(|position| fits(*position)) {
            Some(position) => {
                self.offset = turn_index - position;
                self.vain = 0;
                Named::At(position)
            }
            None => {
                self.vain += 1;
                Named::Unknown
            }
        }
    }
}

fn digest_of(hex: &str) -> Option<[u8; 32]> {
    let digits: Vec<u8> = hex
        .chars()
        .map(|digit| digit.to_digit(16).and_then(|digit| u8::try_from(digit).ok()))
        .collect::<Option<_>>()?;
    let bytes: Vec<u8> = digits.chunks_exact(2).map(|pair| pair[0] << 4 | pair[1]).collect();
    (digits.len() == 64).then(|| bytes.try_into().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Waggle makes it.
    fn hashed(role: &str, text: &str, position: u32, time: &str) -> String {
        let digest: [u8; 32] = Sha256::digest(format!("{role}\0{text}\0{position}\0{time}")).into();
        let hex: String = hex::encode(digest);
        format!("{HASHED}{hex}")
    }

    #[test]
    fn a_hash_tells_the_position_unless_a_time_is_in_it() {
        let mut positions = Positions::default();
        for (identity, turn_index, expect) in [
            ("m-17".to_owned(), 4, Named::ById),
            ("fp:17".to_owned(), 4, Named::ById),
            (hashed("user", "hello", 0, ""), 0, Named::At(0)),
            (hashed("user", "hello", 7, ""), 7, Named::At(7)),
            // The transcript came again and was longer: its turns are numbered behind those of the first time.
            (hashed("user", "hello", 10, ""), 20, Named::At(10)),
            (hashed("user", "hello", 11, ""), 21, Named::At(11)),
            (hashed("user", "hello", 12, "2026-01-01T00:00:00Z"), 22, Named::Unknown),
            (hashed("user", "other", 12, ""), 22, Named::Unknown),
            (hashed("user", "hello", 23, ""), 22, Named::Unknown),
            (hashed("user", "hello", 12, ""), 22, Named::At(12)),
        ] {
            assert_eq!(
                positions.name(&identity, "user", "hello", turn_index),
                expect,
                "{identity}"
            );
        }
    }

    #[test]
    fn after_many_in_vain_only_the_likely_position_is_tried() {
        let mut positions = Positions::default();
        for index in 0..VAIN_MAX {
            let identity = hashed("user", "a", index, "noon");
            assert_eq!(positions.name(&identity, "user", "a", index), Named::Unknown);
        }
        let late = |position, index, positions: &mut Positions| {
            positions.name(&hashed("user", "a", position, ""), "user", "a", index)
        };
        assert_eq!(late(3, 200, &mut positions), Named::Unknown);
        assert_eq!(late(200, 200, &mut positions), Named::At(200));
        assert_eq!(
            late(3, 200, &mut positions),
            Named::At(3),
            "one that is found gives hope again"
        );
    }
}
