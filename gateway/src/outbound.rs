//! Reads JSON from another server.

use http::StatusCode;
use serde_json::Value;

pub(crate) const NOT_JSON: &str = "not JSON";

/// The body of an error status may be anything, and is null then.
pub(crate) async fn json(request: reqwest::RequestBuilder, bytes_max: usize) -> Result<(StatusCode, Value), String> {
    let (mut response, mut body) = (request.send().await.map_err(|error| root_cause(&error))?, Vec::new());
    while let Some(chunk) = response.chunk().await.map_err(|error| root_cause(&error))? {
        if body.len() + chunk.len() > bytes_max {
            return Err(format!("the response exceeds {bytes_max} bytes"));
        }
        body.extend_from_slice(&chunk);
    }
    match serde_json::from_slice(&body) {
        Err(error) if response.status().is_success() => Err(format!("{NOT_JSON}: {error}")),
        parsed => Ok((response.status(), parsed.unwrap_or_default())),
    }
}

fn root_cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}
