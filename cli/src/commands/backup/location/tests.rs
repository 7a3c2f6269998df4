//! A location against a small S3 server on loopback that misbehaves as real ones do.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use parking_lot::Mutex;

use super::*;
use crate::commands::backup::errors::refused;

#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Bytes>,
    /// So many requests get this status.
    failing: Option<(StatusCode, usize)>,
    is_write_once: bool,
    is_write_only: bool,
    is_versioned: bool,
    has_conditions: bool,
}

impl Bucket {
    fn answer(&mut self, method: &Method, key: &str, headers: &HeaderMap, body: Bytes) -> (StatusCode, Bytes) {
        if let Some((status, left @ 1..)) = &mut self.failing {
            *left -= 1;
            return (*status, Bytes::new());
        }
        let (exists, is_read) = (self.objects.contains_key(key), method == Method::GET);
        let status = match method.as_str() {
            _ if key.is_empty() => {
                let entry = |key| {
                    format!(
                        "<Contents><Key>{key}</Key><Size>1</Size><LastModified>2027-01-01T00:00:00Z</LastModified></Contents>"
                    )
                };
                let entries: String = self.objects.keys().map(entry).collect();
                return (
                    StatusCode::OK,
                    format!("<ListBucketResult>{entries}</ListBucketResult>").into(),
                );
            }
            _ if (is_read && self.is_write_only) || (!is_read && exists && self.is_write_once) => StatusCode::FORBIDDEN,
            "PUT" if exists && self.has_conditions && headers.contains_key("if-none-match") => {
                StatusCode::PRECONDITION_FAILED
            }
            "PUT" => {
                self.objects.insert(key.to_owned(), body);
                StatusCode::OK
            }
            "DELETE" => {
                self.objects.remove(key);
                StatusCode::NO_CONTENT
            }
            _ if exists => return (StatusCode::OK, self.objects[key].clone()),
            _ => StatusCode::NOT_FOUND,
        };
        (status, Bytes::new())
    }
}

fn serve(bucket: Bucket) -> (Location, Arc<Mutex<Bucket>>) {
    waggle_config::certificates::install_provider();
    let bucket = Arc::new(Mutex::new(bucket));
    let shared = Arc::clone(&bucket);
    let routes = axum::Router::new().fallback(move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
        let mut bucket = shared.lock();
        let key = uri.path().trim_start_matches("/bucket").trim_start_matches('/');
        let (status, body) = bucket.answer(&method, key, &headers, body);
        let version = if bucket.is_versioned { "7" } else { "null" };
        let headers = [
            ("etag", "\"1\""),
            ("last-modified", "Fri, 01 Jan 2027 00:00:00 GMT"),
            ("x-amz-version-id", version),
        ];
        std::future::ready((status, headers, body))
    });
    let mut location = Location::open(".", false).unwrap();
    let listener = location
        .runtime
        .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
        .unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    location.runtime.spawn(async { axum::serve(listener, routes).await });
    let variable = |name: &str| match name {
        "AWS_ENDPOINT_URL" => Some(endpoint.clone()),
        _ => name.contains("ACCESS_KEY").then(|| "dummy".to_owned()),
    };
    let once = object_store::RetryConfig {
        max_retries: 0,
        ..Default::default()
    };
    location.store = Box::new(
        s3::client("bucket", &variable)
            .unwrap()
            .with_retry(once)
            .build()
            .unwrap(),
    );
    location.directory = None;
    (location, bucket)
}

#[test]
fn the_probe_finds_what_a_bucket_cannot_do() {
    let probe = |change: fn(&mut Bucket)| {
        let mut bucket = Bucket::default();
        change(&mut bucket);
        let (location, _) = serve(bucket);
        let (found, again) = (location.probe().unwrap(), location.probe().unwrap());
        assert_eq!(found.cannot_delete.is_some(), again.cannot_delete.is_some());
        [
            found.cannot_read.is_some(),
            found.cannot_delete.is_some(),
            found.keeps_versions,
            found.can_fence,
        ]
    };
    assert_eq!(probe(|_| ()), [false; 4]);
    assert_eq!(probe(|it| it.is_write_only = true), [true, false, false, false]);
    assert_eq!(probe(|it| it.is_write_once = true), [false, true, false, false]);
    assert_eq!(probe(|it| it.is_versioned = true), [false, false, true, false]);
    assert_eq!(probe(|it| it.has_conditions = true), [false, false, false, true]);
}

#[test]
fn an_outage_is_waited_out_and_never_called_damage() {
    let (location, bucket) = serve(Bucket::default());
    location.put("b", "file", b"text".to_vec()).unwrap();
    for (status, is_refused) in [(StatusCode::SERVICE_UNAVAILABLE, false), (StatusCode::FORBIDDEN, true)] {
        bucket.lock().failing = Some((status, 2));
        for error in [
            location.get("b", "file", 9).unwrap_err(),
            location.list("").err().unwrap(),
        ] {
            assert_eq!(
                (is_refusal(&error), refused(&error).exit),
                (is_refused, failure::UNAVAILABLE),
                "{error:#}"
            );
        }
    }
    location.set_patient(true);
    bucket.lock().failing = Some((StatusCode::SERVICE_UNAVAILABLE, 1));
    assert_eq!(location.get("b", "file", 9).unwrap().unwrap(), b"text");
    assert_eq!(
        refused(&location.get("b", "file", 3).unwrap_err()).exit,
        failure::CHECK_FAILED
    );
}

#[test]
fn a_log_in_a_write_once_bucket_ends_with_its_last_segment() {
    use crate::commands::backup::follow::writer::{Fence, Writer};
    use crate::commands::backup::manifest::Head;
    let (location, _) = serve(Bucket {
        is_write_once: true,
        ..Bucket::default()
    });
    let mut writer = Writer::new(&location, "b".to_owned(), &[], Fence::Lookup, Head::default());
    for until in 1..=3 {
        writer.head.until = until;
        writer.publish().unwrap();
    }
    let hint = Head::read(&location, "b").unwrap();
    assert_eq!(hint.until, 1);
    let (end, is_unknown) = crate::commands::backup::segment::find_end(&location, "b", hint).unwrap();
    assert_eq!((end.until, end.segments, is_unknown), (3, 2, false));
}

#[test]
fn only_one_of_two_followers_writes_a_segment() {
    use crate::commands::backup::follow::writer::{Fence, Writer};
    use crate::commands::backup::manifest::Head;
    let folder = tempfile::tempdir().unwrap();
    let location = Location::open(folder.path().to_str().unwrap(), false).unwrap();
    assert!(location.probe().unwrap().can_fence);
    let write = |fence, entries: &[u8]| {
        let mut writer = Writer::new(&location, "b".to_owned(), &[], fence, Head::default());
        writer
            .stage(Head::default(), entries)
            .and_then(|()| writer.flush())
            .is_ok()
    };
    // The same bytes are an upload of its own that has arrived late.
    let written = [
        (Fence::Conditional, b"one"),
        (Fence::Conditional, b"one"),
        (Fence::Conditional, b"two"),
        (Fence::Lookup, b"two"),
    ];
    assert_eq!(
        written.map(|(fence, entries)| write(fence, entries)),
        [true, true, false, false]
    );
}

#[test]
fn a_deleted_backup_leaves_no_half_written_file() {
    let folder = tempfile::tempdir().unwrap();
    let location = Location::open(folder.path().to_str().unwrap(), false).unwrap();
    location.put("b", "log-00000001", Vec::new()).unwrap();
    std::fs::write(folder.path().join("b/log-00000002#1"), "half").unwrap();
    crate::commands::backup::manifest::delete(&location, "b").unwrap();
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}
