//! Serves Graph Studio from the bundle in `gateway/studio/dist`. The files are public: they contain no tenant data, and
//! the page authenticates each API request itself.

use axum::Router;
use axum::body::Body;
use axum::response::Redirect;
use axum::routing::get;
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, HeaderValue, Response, StatusCode, Uri};
use xxhash_rust::xxh3::xxh3_64;

/// Ends with `connect-src`, so that an origin can be appended.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
                      connect-src 'self'";

const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";
const SVG: &str = "image/svg+xml";

/// The path under `/studio/`, the content type and the content.
type Asset = (&'static str, &'static str, &'static [u8]);

static MEMORY_PAGES: [Asset; 4] = [
    ("pdf.js", SCRIPT, include_bytes!("../../studio/dist/pdf.js")),
    ("", HTML, include_bytes!("../../studio/dist/studio.html")),
    ("studio.js", SCRIPT, include_bytes!("../../studio/dist/studio.js")),
    ("relay.js", SCRIPT, include_bytes!("../../studio/dist/relay.js")),
];
static ADMIN_PAGES: [Asset; 2] = [
    ("", HTML, include_bytes!("../../studio/dist/admin.html")),
    ("admin.js", SCRIPT, include_bytes!("../../studio/dist/admin.js")),
];
static SHARED: [Asset; 3] = [
    ("style.css", CSS, include_bytes!("../../studio/dist/style.css")),
    ("icon.svg", SVG, include_bytes!("../../studio/dist/icon.svg")),
    ("licenses.txt", TEXT, include_bytes!("../../studio/dist/licenses.txt")),
];

/// The memory pages, for the public listener. They may contact the OIDC issuer to sign in.
pub(crate) fn routes<S: Clone + Send + Sync + 'static>(oidc_issuer: Option<&str>) -> Router<S> {
    serve(&MEMORY_PAGES, &policy(oidc_issuer))
}

/// The key and cluster pages, for the admin listener.
pub(crate) fn admin_routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    serve(&ADMIN_PAGES, &policy(None))
}

fn serve<S: Clone + Send + Sync + 'static>(pages: &[Asset], policy: &HeaderValue) -> Router<S> {
    // The redirect is relative, so that it keeps a proxy's path prefix.
    let mut router = Router::new().route("/studio", get(|| async { Redirect::temporary("studio/") }));
    for &(name, content_type, content) in pages.iter().chain(&SHARED) {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        headers.insert(CONTENT_SECURITY_POLICY, policy.clone());
        headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
        // No page that opens Studio can script it, not even one of the same origin.
        headers.insert(
            "cross-origin-opener-policy",
            HeaderValue::from_static("noopener-allow-popups"),
        );
        // File names do not change between releases, so browsers must revalidate.
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        // A 304 response keeps the cached policy if a proxy drops headers, so the tag covers the policy too.
        let hash = xxh3_64(content) ^ xxh3_64(policy.as_bytes());
        if let Ok(tag) = HeaderValue::from_str(&format!("W/\"{hash:016x}\"")) {
            headers.insert(ETAG, tag);
        }
        let handler = move |request: HeaderMap| std::future::ready(respond(&request, headers.clone(), content));
        router = router.route(&format!("/studio/{name}"), get(handler));
    }
    router
}

fn respond(request: &HeaderMap, headers: HeaderMap, content: &'static [u8]) -> Response<Body> {
    let mut response = Response::new(Body::from(content));
    if headers
        .get(ETAG)
        .is_some_and(|tag| request.get(IF_NONE_MATCH) == Some(tag))
    {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        *response.body_mut() = Body::empty();
    }
    *response.headers_mut() = headers;
    response
}

fn policy(oidc_issuer: Option<&str>) -> HeaderValue {
    oidc_issuer
        .and_then(origin_of)
        .and_then(|origin| HeaderValue::from_str(&format!("{POLICY} {origin}")).ok())
        .unwrap_or(HeaderValue::from_static(POLICY))
}

/// `None` unless the origin is a single CSP source.
fn origin_of(url: &str) -> Option<String> {
    let uri: Uri = url.parse().ok()?;
    let origin = format!("{}://{}", uri.scheme_str()?, uri.authority()?);
    let is_plain = origin.chars().all(|c| c.is_ascii_alphanumeric() || ".-:/".contains(c));
    is_plain.then_some(origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_policy_adds_only_the_origin_of_the_issuer() {
        for (issuer, added) in [
            (None, ""),
            (Some("https://id.example.com/realms/acme"), " https://id.example.com"),
            (Some("http://127.0.0.1:8080"), " http://127.0.0.1:8080"),
            (Some("https://id.example.com;script-src"), ""),
            (Some("id.example.com"), ""),
        ] {
            assert_eq!(policy(issuer), format!("{POLICY}{added}"), "{issuer:?}");
        }
    }
}
