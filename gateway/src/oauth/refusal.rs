//! Why a step of a sign-in failed, in the terms of RFC 6749.

use http::StatusCode;

use crate::fault::Fault;

#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) error: &'static str,
    pub(super) description: String,
    pub(super) status: StatusCode,
    pub(super) retry_after: Option<u64>,
    /// Where a person can take the error back to the client.
    pub(super) back: Option<String>,
    /// A working provider has said no in words that do not prove that the person is gone. That is no outage to bridge.
    pub(super) may_concern_person: bool,
    /// It has named an error, and that is not about the gateway.
    pub(super) is_explained: bool,
}

impl Refusal {
    pub(super) fn new(error: &'static str, description: impl Into<String>) -> Self {
        Self {
            error,
            description: description.into(),
            status: StatusCode::BAD_REQUEST,
            retry_after: None,
            back: None,
            may_concern_person: false,
            is_explained: false,
        }
    }

    pub(super) fn request(description: impl Into<String>) -> Self {
        Self::new("invalid_request", description)
    }

    pub(super) fn grant(description: impl Into<String>) -> Self {
        Self::new("invalid_grant", description)
    }

    pub(super) fn ended() -> Self {
        Self::grant("this sign-in has ended; sign in again")
    }

    /// Whether the same request may succeed later. A client must keep its tokens then.
    pub(super) fn is_temporary(&self) -> bool {
        self.error == "temporarily_unavailable"
    }

    /// The description in the characters that RFC 6749 allows.
    pub(super) fn plain(&self) -> String {
        self.description
            .replace(|c: char| !(' '..='~').contains(&c) || c == '"' || c == '\\', "?")
    }
}

impl From<Fault> for Refusal {
    fn from(fault: Fault) -> Self {
        let (error, status) = match fault.status {
            401 | 403 => ("access_denied", 403),
            429 | 500.. => ("temporarily_unavailable", fault.status),
            status => ("invalid_request", status),
        };
        Self {
            status: StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST),
            retry_after: fault.retry_seconds(),
            ..Self::new(error, fault.what)
        }
    }
}
