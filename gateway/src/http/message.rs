//! As much of a JSON-RPC message as decides how it is answered: its id, its method, and whether its parameters have the
//! shape that the method needs. The library parses it again, strictly.

use std::collections::BTreeSet;

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, Response, StatusCode};
use serde_json::{Value, json};

use super::answer::{INVALID_PARAMS, INVALID_REQUEST, METHOD_NOT_FOUND, PARSE_ERROR, json_response, rpc_fault};
use crate::body;
use crate::fault::Fault;

pub(super) const PROTOCOL_VERSION: HeaderName = HeaderName::from_static("mcp-protocol-version");
/// The only revision with batches. It has no version header, so a request without one counts as this revision.
const BATCH_VERSION: &str = "2025-03-26";
const BATCH_MESSAGES_MAX: usize = 20;
const VERSION_KEY: &str = "io.modelcontextprotocol/protocolVersion";
/// The first revision without `initialize`.
const FIRST_MODERN: &str = "2026-07-28";
/// Methods that 2026-07-28 removed: with modern metadata they do not exist.
const REMOVED: [&str; 5] = [
    "initialize",
    "ping",
    "logging/setLevel",
    "resources/subscribe",
    "resources/unsubscribe",
];

/// What the gate learned from the body.
pub(super) struct Message {
    pub(super) id: Value,
    pub(super) method: String,
    /// What the library gets.
    pub(super) body: Bytes,
}

/// Keeps one of several equal MCP headers. Some clients set a header that their SDK also sets, and the library refuses every
/// repetition. Values that differ stay, for it to refuse.
fn merge_repeated_headers(headers: &mut HeaderMap) {
    let names = Vec::from_iter(headers.keys().filter(|name| name.as_str().starts_with("mcp-")).cloned());
    for name in names {
        let first = headers[&name].clone();
        if headers.get_all(&name).iter().all(|value| *value == first) {
            headers.insert(name, first);
        }
    }
}

/// Removes `params` or its fields where they are null, and returns whether there were any. Go encodes an empty map or pointer as null,
/// and the library refuses that. Nulls inside `arguments` are the tool's to judge.
fn remove_null_params(message: &mut Value) -> bool {
    let Some(fields) = message.as_object_mut() else {
        return false;
    };
    match fields.get_mut("params") {
        Some(Value::Null) => fields.remove("params").is_some(),
        Some(Value::Object(params)) => {
            let before = params.len();
            params.retain(|_, value| !value.is_null());
            params.len() < before
        }
        _ => false,
    }
}

/// The messages of a batch; None if the body is not a JSON array.
pub(super) fn split_batch(bytes: &Bytes, headers: &HeaderMap) -> Result<Option<Vec<Bytes>>, Fault> {
    let text = bytes
        .trim_ascii_start()
        .starts_with(b"[")
        .then(|| body::text(bytes).ok())
        .flatten();
    let Some(messages) = text.and_then(|text| serde_json::from_str::<Vec<Value>>(text).ok()) else {
        return Ok(None);
    };
    let problem = if headers
        .get(PROTOCOL_VERSION)
        .is_some_and(|version| version != BATCH_VERSION)
    {
        format!("batches exist only in protocol revision {BATCH_VERSION}; send one message in each request")
    } else if !(1..=BATCH_MESSAGES_MAX).contains(&messages.len()) {
        format!(
            "the batch has {} messages; the limit is 1 to {BATCH_MESSAGES_MAX}",
            messages.len()
        )
    } else if messages.iter().any(|message| message["method"] == "initialize") {
        "initialize must not be part of a batch".to_owned()
    } else if has_repeated_id(&messages) {
        "two requests of the batch have the same id".to_owned()
    } else if headers.contains_key("idempotency-key") {
        "one Idempotency-Key cannot identify the calls of a batch; give each a _meta 'waggle/requestId'".to_owned()
    } else {
        return Ok(Some(
            messages.iter().map(|message| message.to_string().into()).collect(),
        ));
    };
    Err(Fault::new("malformed_request", problem))
}

fn has_repeated_id(messages: &[Value]) -> bool {
    let mut seen = BTreeSet::new();
    messages
        .iter()
        .filter_map(|message| message.get("id"))
        .any(|id| !seen.insert(id.to_string()))
}

/// Reads as much of the message as decides how it is answered. The library parses it again, strictly.
pub(super) fn understand(
    bytes: &Bytes,
    headers: &mut HeaderMap,
    request_id: &str,
) -> Result<Message, Box<Response<Body>>> {
    let refuse = |number, what: &str, id: Value| {
        Box::new(rpc_fault(
            &Fault::new("malformed_request", what),
            number,
            id,
            request_id,
        ))
    };
    let text = body::text(bytes).map_err(|fault| Box::new(rpc_fault(&fault, PARSE_ERROR, Value::Null, request_id)))?;
    let mut value: Value = serde_json::from_str(text).map_err(|why| {
        let what = format!("the body is not JSON, at line {} column {}", why.line(), why.column());
        refuse(PARSE_ERROR, &what, Value::Null)
    })?;
    merge_repeated_headers(headers);
    let body = if remove_null_params(&mut value) {
        value.to_string().into()
    } else {
        bytes.clone()
    };
    let object = match &value {
        Value::Object(object) => object,
        _ => {
            return Err(refuse(
                INVALID_REQUEST,
                "the body is not a JSON-RPC message",
                Value::Null,
            ));
        }
    };
    let id = object.get("id").cloned().unwrap_or(Value::Null);
    if object.get("jsonrpc").and_then(Value::as_str) != Some("2.0") {
        return Err(refuse(INVALID_REQUEST, "the message has no \"jsonrpc\": \"2.0\"", id));
    }
    let method = object
        .get("method")
        .and_then(Value::as_str)
        .unwrap_or_default()
        .to_owned();
    let version = value
        .pointer("/params/_meta")
        .and_then(|meta| meta.get(VERSION_KEY))
        .and_then(Value::as_str);
    if REMOVED.contains(&method.as_str()) && version.is_some_and(|version| version == FIRST_MODERN) {
        let error = json!({"code": METHOD_NOT_FOUND, "message": format!("{method} does not exist in {FIRST_MODERN}")});
        let body = json!({"jsonrpc": "2.0", "id": id, "error": error});
        return Err(Box::new(json_response(StatusCode::NOT_FOUND, &body)));
    }
    if let Some(what) = wrong_params(&method, value.get("params")) {
        // The library would take the message for one of another method.
        let error = json!({"code": INVALID_PARAMS, "message": what});
        let body = json!({"jsonrpc": "2.0", "id": id, "error": error});
        let status = if version.is_some() {
            StatusCode::BAD_REQUEST
        } else {
            StatusCode::OK
        };
        return Err(Box::new(json_response(status, &body)));
    }
    if method == "initialize" && version.is_none() {
        // The version in the body counts: a handshake is never refused for the header.
        headers.remove(PROTOCOL_VERSION);
    }
    Ok(Message { id, method, body })
}

/// What is wrong with the shape of the parameters, where that decides which method is meant.
fn wrong_params(method: &str, params: Option<&Value>) -> Option<&'static str> {
    let field = |name: &str| params.and_then(|params| params.get(name));
    match method {
        "tools/call" => match (field("name"), field("arguments")) {
            (None, _) => Some("params.name is missing: the name of the tool; tools/list names all"),
            (Some(name), _) if !name.is_string() => Some("params.name must be a string: the name of the tool"),
            (_, None | Some(Value::Object(_))) => None,
            _ => Some("params.arguments must be an object: one field for each argument"),
        },
        "initialize" => match field("protocolVersion") {
            Some(Value::String(_)) => None,
            _ => Some("params.protocolVersion must be a string, such as \"2025-11-25\""),
        },
        _ => None,
    }
}
