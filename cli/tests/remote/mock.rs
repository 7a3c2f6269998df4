//! A stand-in for Google's token endpoint and the Drive API v3, written from their documentation. It holds one file.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::runtime::Runtime;

pub(super) const FILE_ID: &str = "1a2B3c4D5e6F7g8H9i0J-k_L";
pub(super) const CODE: &str = "the-code";
const REFRESH_TOKEN: &str = "the/refresh token";

#[derive(Default)]
pub(super) struct Google {
    url: String,
    /// The PKCE challenge of the sign-in URL.
    pub(super) challenge: String,
    /// Only the newest access token is valid.
    tokens: u32,
    /// The statuses that the next Drive requests fail with, last first. A 503 keeps half of an uploaded chunk.
    pub(super) faults: Vec<Option<u16>>,
    pub(super) metadata: Value,
    pub(super) content: Vec<u8>,
    size: usize,
    pub(super) permission: Value,
}

pub(super) struct Mock {
    pub(super) url: String,
    google: Arc<Mutex<Google>>,
    _runtime: Runtime,
}

impl Mock {
    pub(super) fn start() -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"));
        let listener = listener.expect("listen");
        let url = format!("http://{}", listener.local_addr().expect("its address"));
        let google = Arc::new(Mutex::new(Google {
            url: url.clone(),
            ..Google::default()
        }));
        let routes = Router::new().fallback(handle).with_state(Arc::clone(&google));
        drop(runtime.spawn(axum::serve(listener, routes).into_future()));
        Self {
            url,
            google,
            _runtime: runtime,
        }
    }

    pub(super) fn google(&self) -> MutexGuard<'_, Google> {
        self.google.lock().expect("the mock did not panic")
    }
}

pub(super) fn parameters(query: &str) -> HashMap<String, String> {
    let url = reqwest::Url::parse(&format!("http://127.0.0.1/?{query}")).expect("a query");
    url.query_pairs().into_owned().collect()
}

async fn handle(
    State(google): State<Arc<Mutex<Google>>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let mut google = google.lock().expect("the mock did not panic");
    if uri.path() == "/token" {
        google.token(&parameters(&String::from_utf8_lossy(&body)))
    } else {
        google.drive(&method, &uri, &headers, &body)
    }
}

fn error(status: u16) -> Response {
    let reason = if status == 403 {
        "userRateLimitExceeded"
    } else {
        "other"
    };
    let body = json!({"error": {"code": status, "message": "refused by the mock", "errors": [{"reason": reason}]}});
    let status = StatusCode::from_u16(status).expect("a status");
    (status, [("retry-after", "0")], Json(body)).into_response()
}

impl Google {
    fn token(&mut self, form: &HashMap<String, String>) -> Response {
        let is_new = form["grant_type"] == "authorization_code";
        let is_valid = if is_new {
            form["code"] == CODE && URL_SAFE_NO_PAD.encode(Sha256::digest(&form["code_verifier"])) == self.challenge
        } else {
            form["refresh_token"] == REFRESH_TOKEN
        };
        if !is_valid || form["client_secret"] != "test-secret" {
            return (StatusCode::BAD_REQUEST, Json(json!({"error": "invalid_grant"}))).into_response();
        }
        self.tokens += 1;
        let refresh = is_new.then_some(REFRESH_TOKEN);
        Json(json!({"access_token": self.tokens.to_string(), "refresh_token": refresh})).into_response()
    }

    fn drive(&mut self, method: &Method, uri: &Uri, headers: &HeaderMap, body: &[u8]) -> Response {
        let header = |name: &str| headers[name].to_str().expect("text").to_owned();
        if header("authorization") != format!("Bearer {}", self.tokens) {
            return error(401);
        }
        if let Some(status) = self.faults.pop().flatten() {
            match status {
                401 => self.tokens += 1,
                503 => self.content.extend_from_slice(&body[..body.len() / 2]),
                _ => {}
            }
            return error(status);
        }
        let query = parameters(uri.query().unwrap_or_default());
        let file = json!({"id": FILE_ID, "webViewLink": format!("https://drive.google.com/file/d/{FILE_ID}/view")});
        match (method.as_str(), uri.path().replace(FILE_ID, "ID").as_str()) {
            // As in a shared drive.
            (_, path) if path.contains("/v3/") && !query.contains_key("supportsAllDrives") => error(404),
            ("GET", "/drive/v3/files") if !query.contains_key("includeItemsFromAllDrives") => {
                Json(json!({"files": []})).into_response()
            }
            ("POST", "/upload/drive/v3/files") if query["uploadType"] == "resumable" => {
                self.metadata = serde_json::from_slice(body).expect("JSON");
                self.size = header("x-upload-content-length").parse().expect("a number");
                [("location", format!("{}/session", self.url))].into_response()
            }
            ("PUT", "/session") => {
                let (at, size) = (self.content.len(), self.size);
                let expected = match body.len() {
                    0 => format!("bytes */{size}"),
                    length => format!("bytes {at}-{}/{size}", at + length - 1),
                };
                if header("content-range") != expected {
                    return error(400);
                }
                self.content.extend_from_slice(body);
                let incomplete = StatusCode::PERMANENT_REDIRECT;
                match self.content.len() {
                    0 => incomplete.into_response(),
                    length if length == size => Json(file).into_response(),
                    length => (incomplete, [("range", format!("bytes=0-{}", length - 1))]).into_response(),
                }
            }
            ("GET", "/drive/v3/files") if !query.contains_key("pageToken") => {
                Json(json!({"files": [], "nextPageToken": "page 2"})).into_response()
            }
            ("GET", "/drive/v3/files") => {
                let name = self.metadata["name"].as_str().unwrap_or_default().replace('\'', "\\'");
                let is_found = query["q"].starts_with(&format!("name = '{name}' and "));
                Json(json!({"files": Vec::from_iter(is_found.then_some(file))})).into_response()
            }
            ("GET", "/drive/v3/files/ID") if query.contains_key("alt") => self.content.clone().into_response(),
            ("GET", "/drive/v3/files/ID") => Json(file).into_response(),
            ("POST", "/drive/v3/files/ID/permissions") => {
                self.permission = serde_json::from_slice(body).expect("JSON");
                Json(json!({"id": "anyoneWithLink"})).into_response()
            }
            _ => error(404),
        }
    }
}
