//! Turns an HTTP request into the arguments of an operation, from its path, query string, body and `If-Match`.

use axum::extract::{FromRequestParts, Query, RawPathParams};
use http::header::{HOST, IF_MATCH};
use http::request::Parts;
use http::{HeaderMap, Method, Uri};
use serde_json::Value;
use waggle_config::limits::REQUEST_ID_BYTES_MAX;

use crate::arguments::{Arguments, FieldKind};
use crate::auth::{names_tenant, tenant_given};
use crate::body;
use crate::fault::Fault;
use crate::ops::Surface;
use crate::ops::{Entry, Payload, RawBody, Request, Route, registry};
use crate::state::App;

const ADMIN_BODY_BYTES_MAX: usize = 64 * 1024;
/// The largest policy file fits, also with every quote escaped.
const PROJECTS_BODY_BYTES_MAX: usize = 3 * waggle_config::policy_file::FILE_BYTES_MAX;
const EXPECTED: &str = "expected_version";

pub(super) async fn read(
    app: &App,
    entry: &Entry,
    route: &Route,
    request: axum::extract::Request,
    request_id: &str,
) -> Result<Request, Fault> {
    let (mut parts, body) = request.into_parts();
    let id = idempotency_key(&parts.headers)?.map(|id| checked_request_id("Idempotency-Key", id));
    let mut request = Request::new(
        Surface::Rest,
        query(entry, route, &parts.uri)?,
        id.transpose()?.unwrap_or(request_id.to_owned()),
    );
    request.base_url = base_url(app, &parts);
    request.tenants = named_tenants(&parts.uri);
    let arguments = &mut request.arguments;
    if let Payload::Upload(media_type) = entry.payload {
        if media_type == "application/json" {
            body::check_content_type(&parts.headers)?;
        }
        request.body = Some(RawBody {
            uri: parts.uri.clone(),
            headers: parts.headers.clone(),
            body,
        });
    } else if route.method != Method::GET {
        if route.method != Method::DELETE && !entry.is_admin() {
            if let Some(name) = arguments.keys().next() {
                let what = format!("'{}' is in the query string; put it into the body", name.escape_debug());
                return Err(Fault::validation(name, what));
            }
            body::check_content_type(&parts.headers)?;
        }
        let bytes_max = if entry.takes_all_projects {
            PROJECTS_BODY_BYTES_MAX
        } else if entry.is_admin() {
            ADMIN_BODY_BYTES_MAX
        } else {
            app.limits.body_bytes_max()
        };
        let bytes = body::read(&parts.headers, body, bytes_max).await?;
        if !(bytes.is_empty() && (route.method == Method::DELETE || entry.is_admin())) {
            let object = serde_json::from_str::<Arguments>(body::text(&bytes)?);
            arguments.extend(object.map_err(|_| Fault::new("malformed_request", "the body is not a JSON object"))?);
        }
    }
    if !entry.is_admin() && arguments.keys().any(|name| names_tenant(name)) {
        return Err(tenant_given());
    }
    let path = RawPathParams::from_request_parts(&mut parts, &()).await;
    for (name, value) in &path.map_err(|_| Fault::new("malformed_request", "the path is not UTF-8"))? {
        if arguments.insert(name.to_owned(), value.into()).is_some() {
            return Err(Fault::validation(
                name,
                format!("'{name}' is already in the path; leave it out"),
            ));
        }
    }
    // An event stream that reconnects keeps its URL, so the header wins.
    if let Some(id) = parts
        .headers
        .get("last-event-id")
        .filter(|_| entry.name == "stream_approvals")
    {
        arguments.insert(
            "after".to_owned(),
            String::from_utf8_lossy(id.as_bytes()).into_owned().into(),
        );
    }
    expect_version(entry, &parts.headers, arguments)?;
    registry::apply_alias(route.name, arguments);
    Ok(request)
}

/// Values stay text; normalisation converts them.
fn query(entry: &Entry, route: &Route, uri: &Uri) -> Result<Arguments, Fault> {
    let mut arguments = Arguments::new();
    for (name, mut text) in pairs(uri)? {
        let kind = entry.field(&name).map(|field| &field.kind);
        // The admin API ignores the parameters that it does not use.
        if entry.is_admin()
            && (kind.is_none()
                || (route.method != Method::GET && name != "confirm" && !matches!(entry.payload, Payload::Upload(_))))
        {
            continue;
        }
        if matches!(kind, Some(FieldKind::Flag)) && text.is_empty() {
            text = "true".to_owned();
        }
        match (arguments.get(&name).and_then(Value::as_str), kind) {
            (Some(earlier), Some(FieldKind::List { .. })) => text = format!("{earlier},{text}"),
            (Some(_), _) => {
                let what = format!("'{}' is in the query string twice; give it once", name.escape_debug());
                return Err(Fault::validation(&name, what));
            }
            _ => {}
        }
        arguments.insert(name, text.into());
    }
    Ok(arguments)
}

fn pairs(uri: &Uri) -> Result<Vec<(String, String)>, Fault> {
    let pairs = Query::try_from_uri(uri).map(|Query(pairs)| pairs);
    pairs.map_err(|why| Fault::validation("query", format!("the query string is malformed: {why}")))
}

pub(super) fn named_tenants(uri: &Uri) -> Vec<String> {
    let pairs = pairs(uri).into_iter().flatten();
    pairs
        .filter(|(name, _)| names_tenant(name))
        .map(|(_, tenant)| tenant)
        .collect()
}

/// `If-Match: "3"` means `expected_version: 3`.
fn expect_version(entry: &Entry, headers: &HeaderMap, arguments: &mut Arguments) -> Result<(), Fault> {
    let Some(header) = headers.get(IF_MATCH) else {
        return Ok(());
    };
    if entry.field(EXPECTED).is_none() {
        return Err(Fault::validation(
            "If-Match",
            "this request changes nothing that has a version; leave If-Match out",
        ));
    }
    let text = header.to_str().unwrap_or_default().trim();
    if text == "*" {
        return Ok(());
    }
    let number = text.trim_start_matches("W/").trim_matches('\u{22}');
    let Some(version) = number.parse::<u32>().ok().filter(|version| *version > 0) else {
        return Err(Fault::validation(
            "If-Match",
            "If-Match must be the version of the node or edge, as in its ETag",
        ));
    };
    match arguments.insert(EXPECTED.to_owned(), version.into()) {
        Some(other) if other != version && other != number && !other.is_null() => Err(Fault::validation(
            EXPECTED,
            "If-Match and 'expected_version' name two versions; send one",
        )),
        _ => Ok(()),
    }
}

/// Where the caller reaches this gateway: the configured public URL, else the host of its request.
pub(crate) fn base_url(app: &App, parts: &Parts) -> String {
    if let Some(url) = app.public_url.get().filter(|url| !url.is_empty()) {
        return url.clone();
    }
    let header = parts.headers.get(HOST).and_then(|host| host.to_str().ok());
    let host = header
        .or(parts.uri.authority().map(http::uri::Authority::as_str))
        .unwrap_or("localhost");
    // A caller who forges this header gets a broken link, which no other caller sees.
    let forwarded = parts
        .headers
        .get("x-forwarded-proto")
        .is_some_and(|proto| proto == "https");
    let is_secure = forwarded || parts.uri.scheme_str() == Some("https");
    format!("{}://{host}", if is_secure { "https" } else { "http" })
}

pub(crate) fn idempotency_key(headers: &HeaderMap) -> Result<Option<&str>, Fault> {
    let key = headers.get("idempotency-key").map(|value| value.to_str()).transpose();
    key.map_err(|_| Fault::validation("Idempotency-Key", "the header Idempotency-Key must be plain text"))
}

/// `field` is where the caller wrote it.
pub(crate) fn checked_request_id(field: &str, id: &str) -> Result<String, Fault> {
    if id.is_empty() || id.len() > REQUEST_ID_BYTES_MAX {
        let what = format!(
            "the request id has {} bytes; the limit is 1 to {REQUEST_ID_BYTES_MAX}",
            id.len()
        );
        return Err(Fault::validation(field, what));
    }
    Ok(id.to_owned())
}

#[test]
fn a_repeated_parameter_is_refused() {
    let parse = |name: &str| {
        let entry = registry::all().iter().find(|entry| entry.name == name).unwrap();
        query(entry, &entry.routes[0], &Uri::from_static("/?cursor=a&cursor=b")).ok()
    };
    assert!(parse("list_nodes").is_none());
    assert!(parse("graph_diff").is_none());
}
