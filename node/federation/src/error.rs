//! Typed errors. Only the code crosses to the other site; details may name things that it must not see.

use std::fmt;

use waggle_domain::base::format::FormatVersion;

macro_rules! codes {
    ($($name:ident $word:literal $meaning:literal,)*) => {
        /// The kind of an error, as logs, metrics and peers see it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code { $(#[doc = $meaning] $name),* }

        impl Code {
            pub const fn word(self) -> &'static str {
                match self { $(Self::$name => $word),* }
            }

            const fn meaning(self) -> &'static str {
                match self { $(Self::$name => $meaning),* }
            }

            /// A code of a later release counts as a temporary failure.
            pub fn parse(word: &str) -> Self {
                match word { $($word => Self::$name,)* _ => Self::Unavailable }
            }
        }
    };
}

codes! {
    Unavailable "unavailable" "a shard is unavailable",
    Connection "connection_failed" "the connection failed",
    Timeout "timeout" "no complete response in time",
    Handshake "handshake_failed" "the TLS handshake failed",
    UnknownSite "unknown_site" "the site key is unknown or was removed",
    BadInvitation "invalid_invitation" "the invitation is unknown, used or expired, or its name belongs to another site's key",
    Paused "paused" "federation is paused",
    PeerOutdated "peer_outdated" "the link waits for a site whose data has a format below 9",
    NotShared "not_shared" "no share rule for this tenant and direction; both sites must run `waggle site share`",
    TooLarge "frame_too_large" "a message exceeds its size limit",
    Decompression "decompression_refused" "a compressed frame breaks a limit",
    Malformed "malformed_message" "a message is malformed",
    SequenceGap "sequence_gap" "a batch does not continue from the checkpoint",
    ClockAhead "clock_ahead" "a record is dated in the future",
}

impl Code {
    pub fn with(self, detail: impl fmt::Display) -> Error {
        Error {
            code: self,
            detail: detail.to_string(),
        }
    }

    /// The error for a code that the peer sent.
    pub(crate) fn reported(self) -> Error {
        self.with(format_args!("the peer reports: {}", self.meaning()))
    }

    /// Whether a correct peer never causes it.
    pub(crate) const fn is_violation(self) -> bool {
        matches!(
            self,
            Self::TooLarge | Self::Decompression | Self::Malformed | Self::SequenceGap
        )
    }
}

#[derive(Clone, Debug, thiserror::Error)]
#[error("{}: {detail}", code.word())]
pub struct Error {
    pub code: Code,
    pub detail: String,
}

/// Every request and response states its sender's format. An older peer would drop a line's audience, and show the team's lines to
/// its end users, so nothing crosses in either direction until that peer has been upgraded.
pub(crate) fn check_format(stated: u32) -> Result<(), Error> {
    if FormatVersion(stated) >= FormatVersion::SERVED_MIN {
        return Ok(());
    }
    Err(Code::PeerOutdated.with(format_args!(
        "the link is paused, because the peer's data has a format below {}; upgrade that site, and the link goes on",
        FormatVersion::SERVED_MIN
    )))
}

impl From<Code> for Error {
    fn from(code: Code) -> Self {
        code.with(code.meaning())
    }
}

impl From<quinn::ConnectionError> for Error {
    fn from(error: quinn::ConnectionError) -> Self {
        match error {
            quinn::ConnectionError::ApplicationClosed(close) => {
                Code::parse(&String::from_utf8_lossy(&close.reason)).reported()
            }
            quinn::ConnectionError::TransportError(error) => Code::Handshake.with(error),
            // Its reason is the peer's text.
            quinn::ConnectionError::ConnectionClosed(close) => Code::Handshake.with(close.error_code),
            other => Code::Connection.with(other),
        }
    }
}

impl From<tokio::time::error::Elapsed> for Error {
    fn from(_: tokio::time::error::Elapsed) -> Self {
        Code::Timeout.into()
    }
}
