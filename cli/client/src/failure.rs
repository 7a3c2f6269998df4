//! How a command fails: what failed, why, what to do next, a stable code, and the exit code that scripts look at.

use std::fmt;
use std::process::ExitCode;

use waggle_config::certificates::CertificateError;
use waggle_config::format::Unsupported;
use waggle_config::identity::{IdentityError, SecretError};
use waggle_config::problem;

use crate::output::print_error;
use crate::program;

pub const GENERAL: u8 = 1;
pub const USAGE: u8 = 2;
pub const NOT_FOUND: u8 = 3;
pub const PERMISSION: u8 = 4;
pub const CONFLICT: u8 = 5;
pub const UNAVAILABLE: u8 = 6;
pub const TIME_OUT: u8 = 7;
pub const PARTIAL: u8 = 8;
pub const CHECK_FAILED: u8 = 9;
pub const CONFIGURATION: u8 = problem::EXIT_CODE;

/// A failure that is ready to be shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub what: String,
    pub(crate) next: Option<String>,
    pub code: Option<String>,
    pub(crate) request_id: Option<String>,
    /// The argument that a gateway refused.
    pub(crate) field: Option<Box<str>>,
    pub exit: u8,
}

impl Failure {
    pub fn new(exit: u8, what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            next: None,
            code: None,
            request_id: None,
            field: None,
            exit,
        }
    }

    #[must_use]
    pub fn next(mut self, next: impl Into<String>) -> Self {
        self.next = Some(next.into());
        self
    }

    #[must_use]
    pub fn code(mut self, code: &str) -> Self {
        self.code = Some(code.to_owned());
        self
    }

    #[must_use]
    pub fn with_exit(mut self, exit: u8) -> Self {
        self.exit = exit;
        self
    }

    /// Any error as a failure; one of ours keeps its exit code, also under a context.
    pub fn from_error(error: &anyhow::Error) -> Self {
        if let Some(failure) = error.downcast_ref::<Self>() {
            return failure.clone();
        }
        if let Some(response) = crate::client::proxy::ProxyResponse::of(error) {
            return response.failure();
        }
        let what = chain_text(error);
        let misconfigured = error.chain().any(|cause| {
            cause.is::<problem::Problems>()
                || cause.is::<CertificateError>()
                || cause.is::<IdentityError>()
                || cause.is::<SecretError>()
        });
        let unsupported = error.chain().any(|cause| cause.is::<Unsupported>());
        let exit = if misconfigured || unsupported {
            CONFIGURATION
        } else {
            GENERAL
        };
        Self {
            code: unsupported.then(|| Unsupported::CODE.to_owned()),
            ..Self::new(exit, what)
        }
    }
}

/// Every cause once: some errors say their cause themselves.
fn chain_text(error: &anyhow::Error) -> String {
    error
        .chain()
        .map(ToString::to_string)
        .fold(String::new(), |text, cause| {
            if text.is_empty() {
                cause
            } else if text.ends_with(&cause) {
                text
            } else {
                format!("{text}: {cause}")
            }
        })
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl std::error::Error for Failure {}

/// Shows an error on stderr and gives the exit code.
pub fn report(error: &anyhow::Error) -> ExitCode {
    let failure = Failure::from_error(error);
    print_error(&format!("error: {}", failure.what));
    if let Some(next) = &failure.next {
        print_error(&format!("  next: {next}"));
    }
    if let Some(code) = &failure.code {
        let manual = format!(" (waggle explain {code})");
        print_error(&format!("  code: {code}{}", program::advice(&manual, "")));
    }
    if let Some(request_id) = &failure.request_id {
        print_error(&format!("  request: {request_id}"));
    }
    ExitCode::from(failure.exit)
}

/// The page of `waggle explain` for a code.
pub fn page_of(code: &str) -> &str {
    if ["data_", "store_", "shard_"]
        .iter()
        .any(|prefix| code.starts_with(prefix))
        || code == Unsupported::CODE
    {
        "startup-errors"
    } else {
        code
    }
}

/// The exit code of an HTTP status.
pub fn exit_of_status(status: u16) -> u8 {
    match status {
        401 | 403 => PERMISSION,
        404 => NOT_FOUND,
        409 => CONFLICT,
        429 | 502 | 503 => UNAVAILABLE,
        408 | 504 => TIME_OUT,
        _ => GENERAL,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::Context as _;

    #[test]
    fn the_exit_code_survives_a_context_only_where_it_must() {
        let failure = Failure {
            code: Some("not_found".to_owned()),
            ..Failure::new(NOT_FOUND, "no such key")
        };
        let error = anyhow::Error::from(failure.clone());
        assert_eq!(Failure::from_error(&error), failure);
        let secret = SecretError::Empty("pepper".into());
        let error = Err::<(), _>(secret).context("start the gateway").expect_err("an error");
        let shown = Failure::from_error(&error);
        assert_eq!(
            (shown.exit, shown.what.as_str()),
            (CONFIGURATION, "start the gateway: pepper is empty")
        );
        assert_eq!(Failure::from_error(&anyhow::anyhow!("plain")).exit, GENERAL);
        let missing = SecretError::Io {
            path: "k".into(),
            source: std::io::ErrorKind::NotFound.into(),
        };
        let shown = Failure::from_error(&anyhow::Error::from(missing)).what;
        assert_eq!(shown.matches("not found").count(), 1, "{shown}");
    }

    #[test]
    fn statuses_have_exit_codes() {
        for (status, exit) in [
            (400, 1),
            (401, 4),
            (403, 4),
            (404, 3),
            (409, 5),
            (422, 1),
            (429, 6),
            (503, 6),
            (504, 7),
        ] {
            assert_eq!(exit_of_status(status), exit, "{status}");
        }
    }
}
