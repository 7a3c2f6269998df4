//! What the person is told about their credential. A conversation shows each kind once.

use crate::client::sign_in::{ENDED, NOT_RENEWED};
use crate::client::{Credential, Known, without_mcp};
use crate::failure::Failure;

pub(super) struct Notice {
    pub(super) kind: &'static str,
    pub(super) text: String,
}

fn remedy(known: &Known) -> String {
    match known.credential {
        Some(Credential::SignIn(_)) => format!("Run `waggle login --url {}`.", without_mcp(&known.base)),
        Some(Credential::Key(_)) | None => "Run `waggle doctor`.".to_owned(),
    }
}

pub(super) fn is_refusal(failure: &Failure) -> bool {
    matches!(failure.code.as_deref(), Some("authentication_failed" | ENDED))
}

pub(super) fn of_warning(known: &Known, warning: &str) -> Option<Notice> {
    let what = warning.strip_prefix("sign_in_expiring: ")?;
    Some(Notice {
        kind: "expiring",
        text: format!("Waggle: {what}. {}", remedy(known)),
    })
}

pub(super) fn of_failure(known: &Known, failure: &Failure) -> Option<Notice> {
    let (kind, next) = match failure.code.as_deref() {
        Some(NOT_RENEWED) => ("outage", "It resumes by itself.".to_owned()),
        _ if is_refusal(failure) => ("ended", remedy(known)),
        _ => return None,
    };
    let cause = failure.what.replace(char::is_control, " ");
    let text = format!("Waggle: memory has stopped, and your conversations wait on this computer ({cause}). {next}");
    Some(Notice { kind, text })
}
