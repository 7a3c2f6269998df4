//! A client that is refused before its body has arrived still gets the refusal.

use waggle_domain::cluster::meta::KeyScopes;

use crate::support::Running;
use crate::support::connection::Connection;

/// More than the socket buffers hold, so the client is still writing when the gateway answers.
const BODY_BYTES: usize = 24 << 20;

fn head(path: &str, key: &str, headers: &str) -> String {
    format!(
        "POST {path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {key}\r\ncontent-type: application/json\r\n\
         accept: application/json, text/event-stream\r\n{headers}\r\n"
    )
}

#[tokio::test]
async fn every_early_refusal_reaches_a_client_that_is_still_sending() {
    let gateway = Running::start().await;
    let (key, blanks) = (gateway.key(KeyScopes::GRAPH_READ), " ".repeat(BODY_BYTES));
    let length = format!("content-length: {BODY_BYTES}\r\n");
    let chunks = format!("{BODY_BYTES:x}\r\n{blanks}\r\n0\r\n\r\n");
    for (status, head, body) in [
        (413, head("/mcp", &key, &length), &blanks),
        (413, head("/mcp", &key, "transfer-encoding: chunked\r\n"), &chunks),
        (
            415,
            head("/mcp", &key, &format!("content-encoding: gzip\r\n{length}")),
            &blanks,
        ),
        (401, head("/mcp", "wrong", &length), &blanks),
        (403, head("/api/transcripts/handoff", &key, &length), &blanks),
        (404, head("/nothing", &key, &length), &blanks),
        (
            413,
            head("/mcp", &key, &format!("connection: close\r\n{length}")),
            &blanks,
        ),
    ] {
        let mut connection = Connection::open(gateway.public).await.unwrap();
        let answer = connection.exchange(format!("{head}{body}").as_bytes()).await;
        let is_refused = |answer: &String| answer.starts_with(&format!("http/1.1 {status}"));
        assert!(answer.as_ref().is_ok_and(is_refused), "{head}{answer:?}");
        if format!("{head}{}", answer.unwrap()).contains("connection: close") {
            assert!(connection.has_ended().await, "{head}");
        } else {
            assert!(
                connection.ping(&key).await.unwrap().starts_with("http/1.1 200"),
                "{head}"
            );
        }
    }
}

#[tokio::test]
async fn a_client_that_asks_first_is_not_invited_to_send_a_refused_body() {
    let gateway = Running::start().await;
    let headers = format!("expect: 100-continue\r\ncontent-length: {BODY_BYTES}\r\n");
    let head = head("/mcp", &gateway.key(KeyScopes::GRAPH_READ), &headers);
    let mut connection = Connection::open(gateway.public).await.unwrap();
    let answer = connection.exchange(head.as_bytes()).await.unwrap();
    assert!(answer.starts_with("http/1.1 413"), "{answer}");
    assert!(connection.has_ended().await);
}
