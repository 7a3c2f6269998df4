//! What the error response of a model's API means, for the curator and for embeddings alike.

use std::time::Duration;

use serde_json::Value;
use waggle_domain::base::time::Millis;

const MESSAGE_CHARS_MAX: usize = 300;
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3_600);
/// Servers agree on no status or code for these two, and llama.cpp sends the first with 500.
const TOO_LONG: &str = "context size|context length|context_length|context window|too large|too long|too many tokens|\
                        maximum number of tokens|token limit|must have less than|maximum model length";
const MISCONFIGURED: &str = "api key|api_key|credit balance|insufficient_quota|model_not_found|invalid model|does not support|\
                             not supported|unsupported|unrecognized|unknown parameter";
/// What precedes the size of the context in an error.
const CONTEXT_LEADS: [&str; 4] = ["\"n_ctx\"", "maximum context length is", "tokens >", "tokens allowed"];

/// What to do about a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// Try again later.
    Outage,
    /// Wait.
    RateLimit,
    /// Split the input.
    TooLong,
    /// Set this input aside, and go on.
    Refused,
    /// No request will work until somebody changes a setting.
    Misconfigured,
}

/// An error response.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the model's endpoint answered {status}: {message}")]
pub struct ApiError {
    pub kind: ErrorKind,
    pub status: u16,
    /// The provider's own words, on one line and without the key. They may quote the input.
    pub message: String,
    pub retry_after: Option<Duration>,
    /// The size of the model's context, if the error names it.
    pub context_tokens: Option<u64>,
}

impl ApiError {
    pub fn new(status: u16, body: &str, key: Option<&str>) -> Self {
        let body = key.map_or_else(|| body.to_owned(), |key| body.replace(key, "[key]"));
        let lower = body.to_lowercase();
        let says = |phrases: &str| phrases.split('|').any(|phrase| lower.contains(phrase));
        let kind = match status {
            429 if says("insufficient_quota") => ErrorKind::Misconfigured,
            429 if says("request too large") => ErrorKind::TooLong,
            429 => ErrorKind::RateLimit,
            413 => ErrorKind::TooLong,
            400 | 403 if says("content_filter|content_policy|moderation") => ErrorKind::Refused,
            400 | 422 | 500 if says(TOO_LONG) => ErrorKind::TooLong,
            400 | 422 if !says(MISCONFIGURED) => ErrorKind::Refused,
            408 | 409 | 425 | 500 | 502.. => ErrorKind::Outage,
            _ => ErrorKind::Misconfigured,
        };
        let json: Value = serde_json::from_str(&body).unwrap_or_default();
        let places = ["/error/message", "/0/error/message", "/error", "/message", "/detail"];
        let message = places
            .iter()
            .find_map(|place| json.pointer(place)?.as_str())
            .unwrap_or(&body);
        let number_after = |lead: &&str| {
            let rest = lower.split_once(lead)?.1.trim_start_matches([' ', ':', '(']);
            rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
        };
        Self {
            kind,
            status,
            message: message
                .trim()
                .replace(char::is_control, " ")
                .chars()
                .take(MESSAGE_CHARS_MAX)
                .collect(),
            retry_after: None,
            context_tokens: CONTEXT_LEADS.iter().find_map(number_after),
        }
    }

    /// Reads a `Retry-After` header, which has seconds or a date. More than an hour counts as an hour.
    #[must_use]
    pub fn with_retry_after(mut self, header: Option<&str>, now: Millis) -> Self {
        let seconds = header.map(str::trim).and_then(|header| {
            let date = || jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(header).ok();
            header
                .parse()
                .ok()
                .or_else(|| Some((date()?.as_millisecond() - now.0) as f64 / 1e3))
        });
        self.retry_after = seconds
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
            .map(|wait| wait.min(RETRY_AFTER_MAX));
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_told_from_a_bad_input() {
        for (status, body, kind) in [
            (500, "this input is too large", ErrorKind::TooLong),
            (500, "out of memory", ErrorKind::Outage),
            (529, "busy", ErrorKind::Outage),
            (429, "slow down", ErrorKind::RateLimit),
            (429, "insufficient_quota", ErrorKind::Misconfigured),
            (400, "content_filter", ErrorKind::Refused),
            (400, "bad API key", ErrorKind::Misconfigured),
            (404, "", ErrorKind::Misconfigured),
        ] {
            assert_eq!(ApiError::new(status, body, None).kind, kind, "{body}");
        }
        let error = ApiError::new(
            400,
            r#"{"error": {"message": "k-1:\ntoo long", "n_ctx": 512}}"#,
            Some("k-1"),
        );
        assert_eq!(
            (error.message.as_str(), error.context_tokens),
            ("[key]: too long", Some(512))
        );
        for (header, seconds) in [
            ("7", Some(7)),
            ("Thu, 01 Jan 1970 00:01:00 GMT", Some(60)),
            ("1e9", Some(3_600)),
            ("-1", None),
        ] {
            assert_eq!(
                error.clone().with_retry_after(Some(header), Millis(0)).retry_after,
                seconds.map(Duration::from_secs)
            );
        }
    }
}
