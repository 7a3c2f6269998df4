//! Secrets for the hosted clients that cannot do without one. PKCE is required of them all the same.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::StatusCode;
use http::header::AUTHORIZATION;
use percent_encoding::percent_decode_str;

use super::exchange::Exchange;
use super::grants::Terms;
use super::refusal::Refusal;
use super::tokens;

/// The first is that of a public client.
pub(super) const METHODS: [&str; 3] = ["none", "client_secret_post", "client_secret_basic"];

fn invalid(description: &str) -> Refusal {
    Refusal {
        status: StatusCode::UNAUTHORIZED,
        ..Refusal::new("invalid_client", description)
    }
}

/// The ID and the secret of a Basic header, each form-encoded (RFC 6749, section 2.3.1).
fn decode(header: &str) -> Option<[String; 2]> {
    let (scheme, encoded) = header.split_once(' ')?;
    let bytes = STANDARD.decode(encoded.trim()).ok()?;
    let (id, secret) = str::from_utf8(&bytes).ok()?.split_once(':')?;
    let plain = |text: &str| {
        percent_decode_str(&text.replace('+', " "))
            .decode_utf8_lossy()
            .into_owned()
    };
    scheme.eq_ignore_ascii_case("basic").then(|| [id, secret].map(plain))
}

/// Takes a Basic header for the parameters that the body lacks. With another ID in the body, it is a proxy's.
pub(super) fn read_header(exchange: &mut Exchange<'_>) {
    let header = exchange.parts.headers.get(AUTHORIZATION);
    let Some([id, secret]) = header.and_then(|value| decode(value.to_str().ok()?)) else {
        return;
    };
    if id.is_empty() || exchange.get("client_id").is_some_and(|given| given != id) {
        return;
    }
    exchange.parameters.insert("client_id".to_owned(), id);
    if !secret.is_empty() {
        exchange.parameters.entry("client_secret".to_owned()).or_insert(secret);
    }
}

/// A client that was given no secret may send any, because some cannot leave it out.
pub(super) fn check(exchange: &Exchange<'_>, terms: &Terms) -> Result<(), Refusal> {
    match (&terms.secret_digest, exchange.get("client_secret")) {
        (None, _) => Ok(()),
        (Some(digest), Some(secret)) if *digest == tokens::digest(secret) => Ok(()),
        (Some(_), Some(_)) => Err(invalid("client_secret is not the one that the client was given")),
        (Some(_), None) => Err(invalid("this client was given a client_secret, and must send it")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_basic_header_has_form_encoded_parts() {
        let header = |scheme: &str, text: &str| format!("{scheme} {}", STANDARD.encode(text));
        let read = decode(&header("basic", "https%3A%2F%2Fa.example:b+c:d"));
        assert_eq!(read, Some(["https://a.example", "b c:d"].map(str::to_owned)));
        assert_eq!(decode(&header("Bearer", "a:b")), None);
        assert_eq!(decode(&header("Basic", "a")), None);
    }
}
