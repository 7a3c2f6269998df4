//! A gateway's URL, as people type it.

use anyhow::Result;
use waggle_formats::mcp::ToolSet;

use crate::failure::{self, Failure};

pub(crate) fn check_scheme(url: &str) -> Result<()> {
    if url.contains("://") {
        return Ok(());
    }
    let marks = [':', ';', '/', '\\'];
    let (problem, scheme, rest) = match url.split_once(marks) {
        Some((scheme @ ("http" | "https"), rest)) => ("lacks ://", scheme, rest.trim_start_matches(marks)),
        _ if is_loopback(&format!("http://{url}")) => ("has no scheme", "http", url),
        _ => ("has no scheme", "https", url),
    };
    Err(
        Failure::new(failure::USAGE, format!("the URL '{}' {problem}", url.escape_debug()))
            .next(format!("write {scheme}://{}", rest.escape_debug()))
            .into(),
    )
}

/// People paste the URL that they gave their client.
pub fn without_mcp(url: &str) -> &str {
    // A query has a connection's defaults.
    let url = url
        .split_once('?')
        .map_or(url, |(address, _)| address)
        .trim_end_matches('/');
    let known = ToolSet::SERVED
        .into_iter()
        .map(ToolSet::path)
        .chain([waggle_formats::mcp::RESEARCH_PATH]);
    let base = known
        .filter_map(|path| url.strip_suffix(path))
        .min_by_key(|base| base.len());
    base.map_or(url, |base| base.strip_suffix("/k").unwrap_or(base))
}

pub fn is_loopback(url: &str) -> bool {
    // As the HTTP client reads it: what looks like a host may be a user's name.
    let Ok(url) = reqwest::Url::parse(url) else {
        return false;
    };
    let host = url.host_str().unwrap_or_default();
    host == "localhost"
        || host == "[::1]"
        || host
            .parse::<std::net::Ipv4Addr>()
            .is_ok_and(|address| address.is_loopback())
}

#[test]
fn a_missing_or_mistyped_scheme_is_corrected() {
    for (given, meant) in [
        ("localhost:7700", "http://localhost:7700"),
        ("httpd.example.org/mcp", "https://httpd.example.org/mcp"),
        ("http:/127.0.0.1:7700", "http://127.0.0.1:7700"),
        ("https//example.org", "https://example.org"),
        (r"https:\\example.org", "https://example.org"),
    ] {
        let failure = Failure::from_error(&check_scheme(given).unwrap_err());
        assert_eq!(failure.next, Some(format!("write {meant}")));
    }
}
