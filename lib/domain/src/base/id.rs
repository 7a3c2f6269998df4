//! Identities. Memories, links, turns and evidence are UUIDs that the leader makes before a proposal; tenants and
//! principals are text that comes from the credential.

use std::fmt;
use std::str::FromStr;

use uuid::Uuid;

use crate::base::time::Millis;

macro_rules! uuid_id {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Uuid);

        impl $name {
            /// Wraps an identifier that somebody else made; this crate never makes one.
            pub const fn from_uuid(uuid: Uuid) -> Self {
                Self(uuid)
            }

            /// The identifier as a UUID.
            pub const fn uuid(self) -> Uuid {
                self.0
            }

            /// The sixteen bytes of the UUID, big endian: byte order is text order.
            pub const fn bytes(self) -> [u8; 16] {
                self.0.into_bytes()
            }

            /// Reads the sixteen bytes that [`Self::bytes`] gave.
            pub const fn from_bytes(bytes: [u8; 16]) -> Self {
                Self(Uuid::from_bytes(bytes))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.as_hyphenated().fmt(f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0.as_hyphenated())
            }
        }

        impl FromStr for $name {
            type Err = uuid::Error;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Uuid::try_parse(text).map(Self)
            }
        }
    )*};
}

uuid_id! {
    /// A memory: a vertex of a tenant's graph. Never reused, also after erasure (I-21).
    MemoryId,
    /// A directed, typed link between two memories.
    LinkId,
    /// One stored utterance of a session; agents see it as `transcript_id` and, in evidence and hits, as `turn_id`.
    TurnId,
    /// One piece of evidence of a memory.
    EvidenceId,
    /// The call that brought a user message and its answer together.
    PairId,
    /// A message of a transcript inside its session: a hash of what names it (`handoff::identity_of`).
    MessageId,
    /// Something that was cleared: a turn, a piece of evidence or a memory by its own id, a session or a message by a hash
    /// over its names.
    ErasedId,
}

impl From<MemoryId> for Item {
    fn from(id: MemoryId) -> Self {
        Self::Memory(id)
    }
}

impl From<TurnId> for Item {
    fn from(id: TurnId) -> Self {
        Self::Turn(id)
    }
}

impl From<TurnId> for ErasedId {
    fn from(turn: TurnId) -> Self {
        Self(turn.0)
    }
}

impl From<EvidenceId> for ErasedId {
    fn from(evidence: EvidenceId) -> Self {
        Self(evidence.0)
    }
}

impl From<MemoryId> for ErasedId {
    fn from(memory: MemoryId) -> Self {
        Self(memory.0)
    }
}

impl RequestId {
    const SCOPE_END: char = '\u{2}';

    /// From format 3 on, each credential has request IDs of its own.
    pub fn scoped(principal: &Principal, given: &str) -> Self {
        let scope = xxhash_rust::xxh3::xxh3_64(principal.0.as_bytes());
        Self(format!("{scope:016x}{}{given}", Self::SCOPE_END))
    }

    /// The ID as the caller gave it, if it is scoped.
    pub(crate) fn unscoped(&self) -> Option<&str> {
        self.0.split_once(Self::SCOPE_END).map(|(_, given)| given)
    }
}

impl PairId {
    /// The same with the mark of an episode, which is a checksum in its last 32 bits. A turn cannot gain a field, and every
    /// release, export and peer keeps this ID.
    #[must_use]
    pub fn in_episode(self) -> Self {
        let head = u128::from_be_bytes(self.bytes()) >> 32;
        let checksum = xxhash_rust::xxh3::xxh3_64(&head.to_be_bytes()) >> 32;
        Self::from_bytes(((head << 32) | u128::from(checksum)).to_be_bytes())
    }
}

/// The ID of a turn can carry the speaker's UTC offset, which thereby survives exports, backups and peers of any release.
/// Such an ID is a UUIDv8 (RFC 9562, custom layout): a UUIDv7 that ends with a marker and the offset in quarters of an hour.
impl TurnId {
    const OFFSET_MARKER: [u8; 2] = *b"tz";

    /// Unchanged for UTC, and for an offset that no time zone has.
    #[must_use]
    pub fn with_utc_offset(self, minutes: i32) -> Self {
        let Ok(quarters @ (-56..=-1 | 1..=56)) = i8::try_from(minutes / 15) else {
            return self;
        };
        let mut bytes = self.bytes();
        bytes[6] = (bytes[6] & 0x0f) | 0x80;
        [bytes[13], bytes[14]] = Self::OFFSET_MARKER;
        bytes[15] = quarters.cast_unsigned();
        Self::from_bytes(bytes)
    }

    /// What the speaker's clock showed at that moment, as if it were UTC.
    pub fn local_time(self, at: Millis) -> Millis {
        let bytes = self.bytes();
        let has_offset = bytes[6] >> 4 == 8 && [bytes[13], bytes[14]] == Self::OFFSET_MARKER;
        let quarters = if has_offset { bytes[15].cast_signed() } else { 0 };
        at.plus(i64::from(quarters) * 15 * 60 * Millis::SECOND)
    }
}

impl From<LinkId> for ErasedId {
    fn from(id: LinkId) -> Self {
        Self::from_bytes(id.bytes())
    }
}

/// Why a text is not a tenant identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadTenantId(pub String);

impl fmt::Display for BadTenantId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "tenant id '{}' is not valid: use 1 to {} characters of a-z, 0-9, '-', '_' and '.', starting with a letter or digit",
            self.0.escape_debug(),
            TenantId::BYTES_MAX
        )
    }
}

impl std::error::Error for BadTenantId {}

/// An isolated graph and its owner. Always taken from the credential, never from an argument.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TenantId(String);

impl TenantId {
    /// Longest tenant id in bytes; it stands in every key of the store.
    pub const BYTES_MAX: usize = 64;

    /// Comes before every tenant and is none: where a range of tenants begins.
    pub const fn before_all() -> Self {
        Self(String::new())
    }

    /// Sorts after every tenant: the end of a range of tenants.
    pub fn after_all() -> Self {
        Self("~".to_owned())
    }

    /// The identity as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for TenantId {
    type Err = BadTenantId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let starts_well = text
            .bytes()
            .next()
            .is_some_and(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
        let plain = text
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'-' | b'_' | b'.'));
        if starts_well && plain && text.len() <= Self::BYTES_MAX {
            Ok(Self(text.to_owned()))
        } else {
            Err(BadTenantId(text.chars().take(80).collect()))
        }
    }
}

impl fmt::Display for TenantId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TenantId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TenantId({})", self.0)
    }
}

/// Who did something, from the credential: `key:<id>`, `user:<issuer>#<subject>`, `site:<id>` or `system`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Principal(pub String);

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A client's name for one mutating call: the same id and the same arguments within 24 h give the first outcome (I-10).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub String);

/// A UUIDv7 whose random bits are a hash, so that every replica makes the same one.
pub fn derived_uuid(now: Millis, parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = xxhash_rust::xxh3::Xxh3::new();
    hasher.update(&now.0.to_be_bytes());
    for part in parts {
        hasher.update(part);
        hasher.update(&[0xff]);
    }
    let mut bytes = hasher.digest128().to_be_bytes();
    // 48 bits of milliseconds, then version 7 and the RFC 9562 variant.
    let time = u64::try_from(now.0).unwrap_or(0).to_be_bytes();
    bytes
        .iter_mut()
        .zip(time.iter().skip(2))
        .for_each(|(byte, time)| *byte = *time);
    if let Some(byte) = bytes.get_mut(6) {
        *byte = (*byte & 0x0f) | 0x70;
    }
    if let Some(byte) = bytes.get_mut(8) {
        *byte = (*byte & 0x3f) | 0x80;
    }
    bytes
}

/// Something that recall finds: a memory or a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Item {
    /// A memory.
    Memory(MemoryId),
    /// A turn.
    Turn(TurnId),
}
