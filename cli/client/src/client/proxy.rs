//! Tells a gateway's response from that of a proxy in front of it.

use std::fmt;

use reqwest::header::{CONTENT_DISPOSITION, CONTENT_TYPE, LOCATION};
use reqwest::{Response, Url};
use serde_json::Value;

use super::refusal::refused;
use crate::failure::{self, Failure};

const HEADER_ADVICE: &str =
    "if an access proxy guards the gateway, save its token with `waggle connect URL --header 'NAME: VALUE'`";

/// Why a proxy has responded in the gateway's place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// It wants a sign-in of its own, for every request.
    LoginPage,
    /// This request is too large.
    SizeLimit,
    /// It objects to this request, as a firewall does.
    Refusal,
    /// It does not reach the gateway, or lets nothing through for now.
    Outage,
}

/// A response that the gateway did not send.
#[derive(Clone, Debug)]
pub(crate) struct ProxyResponse {
    pub(crate) cause: Cause,
    pub(crate) status: u16,
    /// Where it has redirected the request, without a query, which may hold a secret.
    redirect: Option<String>,
}

/// What is known of a response before its body is read.
pub(crate) struct Head {
    pub(crate) status: u16,
    is_page: bool,
    has_request_id: bool,
    redirect: Option<String>,
}

impl Head {
    /// `asked` is the address of the request.
    pub(crate) fn of(response: &Response, asked: &str) -> Self {
        let (headers, url) = (response.headers(), response.url());
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let is_elsewhere =
            Url::parse(asked).is_ok_and(|asked| (asked.origin(), asked.path()) != (url.origin(), url.path()));
        let next = text(LOCATION).filter(|_| response.status().is_redirection());
        let redirect = next
            .and_then(|next| url.join(next).ok())
            .or_else(|| is_elsewhere.then(|| url.clone()));
        Self {
            status: response.status().as_u16(),
            // An export as HTML is an attachment.
            is_page: text(CONTENT_TYPE).is_some_and(|kind| kind.starts_with("text/html"))
                && text(CONTENT_DISPOSITION).is_none(),
            has_request_id: headers.contains_key("x-request-id"),
            redirect: redirect.map(|url| format!("{}{}", url.origin().ascii_serialization(), url.path())),
        }
    }

    /// Fails if the response is a proxy's. `body` is null if it is not JSON, or has not been read.
    pub(crate) fn check(&self, body: &Value) -> Result<(), ProxyResponse> {
        let is_ours = body.get("error_code").is_some()
            || body.get("jsonrpc").is_some()
            || (self.has_request_id && self.status != 413 && !self.is_page && self.redirect.is_none());
        let cause = match self.status {
            _ if is_ours => return Ok(()),
            200..=299 if !self.is_page && (self.redirect.is_none() || !body.is_null()) => return Ok(()),
            _ if self.redirect.is_some() => Cause::LoginPage,
            200..=399 | 401 | 407 | 511 => Cause::LoginPage,
            413 => Cause::SizeLimit,
            404 | 408 | 429 | 502.. => Cause::Outage,
            _ => Cause::Refusal,
        };
        Err(ProxyResponse {
            cause,
            status: self.status,
            redirect: self.redirect.clone(),
        })
    }
}

impl ProxyResponse {
    pub(crate) fn of(error: &anyhow::Error) -> Option<&Self> {
        error.downcast_ref()
    }

    /// Whether other requests may pass.
    pub(crate) fn concerns_one_request(&self) -> bool {
        matches!(self.cause, Cause::SizeLimit | Cause::Refusal)
    }

    /// It has the code and the exit code of its status.
    pub(crate) fn failure(&self) -> Failure {
        let failure = refused(&Value::Null, self.status, &self.to_string());
        match self.cause {
            Cause::LoginPage if self.status < 400 => failure.with_exit(failure::GENERAL).next(HEADER_ADVICE),
            Cause::LoginPage => failure.next(HEADER_ADVICE),
            Cause::SizeLimit => {
                failure.next("ask its operator to raise that limit, which nginx calls client_max_body_size")
            }
            Cause::Refusal => failure.next(format!("its log has the reason; {HEADER_ADVICE}")),
            Cause::Outage => failure,
        }
    }
}

impl fmt::Display for ProxyResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = self.status;
        match (self.cause, &self.redirect) {
            (_, Some(target)) => write!(f, "a proxy redirected the request to {target}, probably its login page"),
            (Cause::LoginPage, _) => write!(
                f,
                "a proxy answered {status} with its login page, in the gateway's place"
            ),
            (Cause::SizeLimit, _) => write!(f, "a proxy answered {status}: the request exceeds its size limit"),
            (Cause::Refusal, _) => write!(f, "a proxy or a firewall answered {status}, and refused this request"),
            (Cause::Outage, _) => write!(f, "a proxy or another server answered {status} in the gateway's place"),
        }
    }
}

impl std::error::Error for ProxyResponse {}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_response_is_the_gateways_only_if_it_looks_like_one() {
        let cause = |status, is_page, is_redirected: bool, body: Value| {
            let head = Head {
                status,
                is_page,
                has_request_id: false,
                redirect: is_redirected.then(|| "https://sso.example/".to_owned()),
            };
            head.check(&body).err().map(|response| response.cause)
        };
        assert_eq!(cause(200, false, false, json!({"nodes": []})), None);
        assert_eq!(
            cause(413, false, false, json!({"error_code": "payload_too_large"})),
            None
        );
        assert_eq!(cause(202, false, false, Value::Null), None);
        for (status, is_page, is_redirected, body, expected) in [
            (200, true, false, Value::Null, Cause::LoginPage),
            (200, false, true, Value::Null, Cause::LoginPage),
            (403, true, true, Value::Null, Cause::LoginPage),
            (401, false, false, json!({"error": "no session"}), Cause::LoginPage),
            (413, true, false, Value::Null, Cause::SizeLimit),
            (400, false, false, json!({"error": "blocked"}), Cause::Refusal),
            (403, true, false, Value::Null, Cause::Refusal),
            (502, true, false, Value::Null, Cause::Outage),
        ] {
            assert_eq!(cause(status, is_page, is_redirected, body), Some(expected), "{status}");
        }
    }
}
