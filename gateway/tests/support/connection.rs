//! HTTP/1 written by hand, because a client library might open another connection unseen.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const ANSWER_MAX: Duration = Duration::from_secs(10);

/// A connection that is kept for several calls.
pub struct Connection(TcpStream);

impl Connection {
    pub async fn open(address: SocketAddr) -> std::io::Result<Self> {
        TcpStream::connect(address).await.map(Self)
    }

    /// One call; gives the head of its answer in lower case.
    pub async fn ping(&mut self, key: &str) -> std::io::Result<String> {
        let body = r#"{"jsonrpc":"2.0","id":1,"method":"ping"}"#;
        let request = format!(
            "POST /mcp HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {key}\r\ncontent-type: application/json\r\n\
             accept: application/json, text/event-stream\r\nmcp-protocol-version: 2025-11-25\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        self.exchange(request.as_bytes()).await
    }

    /// Writes all of these bytes before it reads, as Python's standard library does.
    pub async fn exchange(&mut self, request: &[u8]) -> std::io::Result<String> {
        self.0.write_all(request).await?;
        let mut read = Vec::new();
        let all = async {
            loop {
                let text = String::from_utf8_lossy(&read).to_lowercase();
                if let Some((head, rest)) = text.split_once("\r\n\r\n") {
                    let length = head
                        .split_once("content-length: ")
                        .and_then(|(_, rest)| rest.lines().next());
                    if rest.len() >= length.and_then(|length| length.parse().ok()).unwrap_or(1) {
                        return Ok(head.to_owned());
                    }
                }
                if self.0.read_buf(&mut read).await? == 0 {
                    return Err(std::io::ErrorKind::UnexpectedEof.into());
                }
            }
        };
        tokio::time::timeout(ANSWER_MAX, all).await?
    }

    /// Whether the other side has ended it.
    pub async fn has_ended(&mut self) -> bool {
        let mut rest = Vec::new();
        let ended = tokio::time::timeout(ANSWER_MAX, self.0.read_to_end(&mut rest)).await;
        ended.is_ok() && rest.is_empty()
    }
}
