//! What a record from a peer must satisfy before it is merged.

/// Why a record is in quarantine. The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    OutsidePolicy = 1,
    ForgedOrigin = 2,
    InvalidRecord = 3,
    InvalidVector = 4,
    TooLarge = 5,
    Redaction = 6,
}

impl Refusal {
    pub const ALL: [Self; 6] = [
        Self::OutsidePolicy,
        Self::ForgedOrigin,
        Self::InvalidRecord,
        Self::InvalidVector,
        Self::TooLarge,
        Self::Redaction,
    ];

    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|refusal| *refusal as u8 == number)
    }

    /// The code in logs, metrics and command output.
    pub const fn code(self) -> &'static str {
        match self {
            Self::OutsidePolicy => "outside_policy",
            Self::ForgedOrigin => "forged_origin",
            Self::InvalidRecord => "invalid_record",
            Self::InvalidVector => "invalid_vector",
            Self::TooLarge => "too_large",
            Self::Redaction => "redaction_refused",
        }
    }
}
