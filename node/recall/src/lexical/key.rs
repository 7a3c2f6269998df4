//! The key of an index's hashes. A stored index keeps it, which the standard library's hasher does not allow.

use std::hash::{BuildHasher, RandomState};

use siphasher::sip::SipHasher13;

#[derive(Clone, Copy)]
pub(crate) struct HashKey(pub(crate) [u64; 2]);

impl HashKey {
    pub(crate) fn random() -> Self {
        let random = RandomState::new();
        Self([0_u8, 1].map(|part| random.hash_one(part)))
    }
}

impl BuildHasher for HashKey {
    type Hasher = SipHasher13;

    fn build_hasher(&self) -> SipHasher13 {
        SipHasher13::new_with_keys(self.0[0], self.0[1])
    }
}
