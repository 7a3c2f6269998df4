//! Finds the credential of a request, and has it checked.

use http::HeaderMap;
use http::header::AUTHORIZATION;

use crate::auth::Caller;
use crate::fault::Fault;
use crate::state::App;

/// What the request carries.
pub(super) enum Presented<'a> {
    Nothing,
    Key(&'a str),
    /// A bearer token that is no key of ours.
    Token(&'a str),
    /// Another scheme, or an X-API-Key that is no key.
    Other,
    Disagreeing,
}

impl App {
    pub(crate) async fn authenticate(&self, headers: &HeaderMap, path: &str) -> Result<Caller, Fault> {
        let began = self.clock.monotonic();
        let (method, outcome) = match (presented(headers), self.auth.oidc()) {
            (Presented::Token(token), _) if token.starts_with(crate::oauth::ACCESS_PREFIX) => {
                ("oauth", crate::oauth::check(self, token, path).await)
            }
            // Boxed, so that the future of every request does not grow by that of an HTTP client.
            (Presented::Token(token), Some(oidc)) => ("oidc", Box::pin(self.auth.check_token(oidc, token)).await),
            (other, _) => ("api_key", self.auth.check_key(other).await),
        };
        let (result, reason) = match &outcome {
            Ok(_) => ("ok", "none"),
            Err((_, reason)) => ("refused", *reason),
        };
        metrics::counter!("waggle_auth_attempts_total", "method" => method, "outcome" => result, "reason" => reason)
            .increment(1);
        let mut caller = outcome.map_err(|(fault, _)| fault)?;
        caller.identity.begin_request(headers, began)?;
        Ok(caller)
    }
}

fn presented(headers: &HeaderMap) -> Presented<'_> {
    let mut bearers = headers.get_all(AUTHORIZATION).iter();
    let mut keys = headers.get_all("x-api-key").iter();
    let (authorization, api_key) = (bearers.next(), keys.next());
    if bearers.next().is_some() || keys.next().is_some() {
        return Presented::Disagreeing;
    }
    let bearer = match authorization.map(|value| value.to_str().ok().and_then(bearer_token)) {
        Some(None) => return Presented::Other,
        Some(Some(token)) => Some(token),
        None => None,
    };
    let key = match api_key.map(|value| value.to_str().map(str::trim)) {
        Some(Err(_)) => return Presented::Other,
        Some(Ok(key)) => Some(key),
        None => None,
    };
    match (bearer, key) {
        (None, None) => Presented::Nothing,
        (Some(one), Some(two)) if one != two => Presented::Disagreeing,
        (Some(text), _) | (None, Some(text)) if text.starts_with("wg_") => Presented::Key(text),
        (Some(text), _) => Presented::Token(text),
        _ => Presented::Other,
    }
}

fn bearer_token(value: &str) -> Option<&str> {
    let (scheme, token) = value.trim().split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(pairs: &[(&'static str, &str)]) -> &'static str {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(*name, value.parse().expect("header"));
        }
        match presented(&headers) {
            Presented::Nothing => "nothing",
            Presented::Key(_) => "key",
            Presented::Token(_) => "token",
            Presented::Other => "other",
            Presented::Disagreeing => "disagreeing",
        }
    }

    #[test]
    fn a_credential_is_found_in_either_header_and_must_agree() {
        assert_eq!(seen(&[]), "nothing");
        assert_eq!(seen(&[("authorization", "Bearer wg_a")]), "key");
        assert_eq!(seen(&[("authorization", "bearer  wg_a")]), "key");
        assert_eq!(seen(&[("x-api-key", "wg_a")]), "key");
        assert_eq!(seen(&[("authorization", "Bearer wg_a"), ("x-api-key", "wg_a")]), "key");
        assert_eq!(
            seen(&[("authorization", "Bearer wg_a"), ("x-api-key", "wg_b")]),
            "disagreeing"
        );
        assert_eq!(
            seen(&[("authorization", "Bearer wg_a"), ("authorization", "Bearer wg_b")]),
            "disagreeing"
        );
        assert_eq!(seen(&[("authorization", "Basic wg_a")]), "other");
        assert_eq!(seen(&[("authorization", "Bearer eyJ.x.y")]), "token");
        assert_eq!(seen(&[("x-api-key", "eyJ.x.y")]), "other");
    }
}
