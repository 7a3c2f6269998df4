//! Reading a request body that nobody vouches for: bounded in bytes and time, UTF-8, and nested only so deep.

use std::time::Duration;

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};
use http_body_util::BodyExt;

use crate::fault::Fault;

/// Nesting of JSON that we follow. Arguments are flat; anything deep is an accident or an attack.
const DEPTH_MAX: usize = 64;
/// Values of a body. Two bytes can make one, and each costs about 100 while the body is understood.
const VALUES_MAX: usize = 200_000;
const READ_TIME_MAX: Duration = Duration::from_secs(30);

pub(crate) fn announced_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Reads a whole JSON body, counting as it comes, whatever Content-Length says.
pub(crate) async fn read(headers: &HeaderMap, body: Body, bytes_max: usize) -> Result<Bytes, Fault> {
    if let Some(size) = announced_length(headers)
        && size > bytes_max as u64
    {
        return Err(too_large(bytes_max, &format!("Content-Length is {size}")));
    }
    match tokio::time::timeout(READ_TIME_MAX, collect(body, bytes_max)).await {
        Ok(read) => read,
        Err(_) => Err(Fault::new(
            "malformed_request",
            "the body did not arrive within 30 s; send it again",
        )),
    }
}

async fn collect(mut body: Body, bytes_max: usize) -> Result<Bytes, Fault> {
    let mut read = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Fault::new("malformed_request", "the body broke off; send it again"))?;
        if let Ok(data) = frame.into_data() {
            if read.len() + data.len() > bytes_max {
                return Err(too_large(bytes_max, &format!("more than {bytes_max} bytes came")));
            }
            read.extend_from_slice(&data);
        }
    }
    waggle_formats::json_text::replace_lone_surrogates(&mut read);
    Ok(read.freeze())
}

fn too_large(bytes_max: usize, actual: &str) -> Fault {
    metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "size").increment(1);
    Fault::new(
        "payload_too_large",
        format!("a request body may have {bytes_max} bytes, but {actual}; split the text into several calls"),
    )
}

/// A body is JSON, or does not say what it is.
pub(crate) fn check_content_type(headers: &HeaderMap) -> Result<(), Fault> {
    let encodings = headers.get_all(CONTENT_ENCODING).iter();
    let mut encodings = encodings
        .filter_map(|value| value.to_str().ok())
        .flat_map(|list| list.split(','));
    if encodings.any(|name| {
        matches!(
            name.trim().to_ascii_lowercase().as_str(),
            "gzip" | "zstd" | "br" | "deflate"
        )
    }) {
        return Err(Fault::new(
            "unsupported_media_type",
            "the body must not be compressed; send it without Content-Encoding",
        ));
    }
    let Some(value) = headers.get(CONTENT_TYPE) else {
        return Ok(());
    };
    let essence = value
        .to_str()
        .ok()
        .and_then(|text| text.split(';').next())
        .unwrap_or_default()
        .trim();
    if essence.eq_ignore_ascii_case("application/json") {
        return Ok(());
    }
    Err(Fault::new(
        "unsupported_media_type",
        "the body must be application/json; set Content-Type accordingly",
    ))
}

/// Text of a body that is JSON of bounded depth, as far as a scan can tell.
pub(crate) fn text(bytes: &Bytes) -> Result<&str, Fault> {
    text_within(bytes, VALUES_MAX)
}

/// The same for a body that may have another number of values.
pub(crate) fn text_within(bytes: &Bytes, values_max: usize) -> Result<&str, Fault> {
    let text = std::str::from_utf8(bytes).map_err(|why| {
        Fault::new(
            "malformed_request",
            format!("the body is not UTF-8 at byte {}", why.valid_up_to()),
        )
    })?;
    let (mut depth, mut values, mut in_string, mut escaped) = (0usize, 0usize, false, false);
    for byte in text.bytes() {
        if !in_string && matches!(byte, b',' | b'[' | b'{') {
            values += 1;
        }
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'{' | b'[' if !in_string => {
                depth += 1;
                if depth > DEPTH_MAX {
                    return Err(Fault::new(
                        "malformed_request",
                        format!("JSON is nested deeper than {DEPTH_MAX}"),
                    ));
                }
            }
            b'}' | b']' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    if values > values_max {
        return Err(Fault::new(
            "payload_too_large",
            format!("a body may have {values_max} values, and this has {values}; split it into several calls"),
        ));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn depth_counts_outside_of_strings_only() {
        let deep = |n: usize| Bytes::from(format!("{}{}", "[".repeat(n), "]".repeat(n)));
        assert!(text(&deep(64)).is_ok());
        assert!(text(&deep(65)).is_err());
        assert!(
            text(&Bytes::from(format!(
                "[\"{}\\\"{}\"]",
                "[".repeat(100),
                "{".repeat(100)
            )))
            .is_ok()
        );
        assert!(text(&Bytes::from_static(b"\xff")).is_err());
    }

    #[test]
    fn many_small_values_are_refused_and_long_texts_are_not() {
        let zeros = format!("[{}0]", "0,".repeat(VALUES_MAX));
        let refused = text(&Bytes::from(zeros)).expect_err("too many");
        assert_eq!(refused.code, "payload_too_large");
        assert!(text(&Bytes::from(format!("[\"{}\"]", ",[".repeat(VALUES_MAX)))).is_ok());
    }
}
