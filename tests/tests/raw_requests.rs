//! Unusual requests that a release has served. The MCP library parses each one again, so an update of it can start to refuse them.

use anyhow::Result;
use reqwest::Method;
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;

const SERVED: &str = include_str!("../compatibility/mcp-requests.jsonl");

#[tokio::test(flavor = "multi_thread")]
async fn requests_that_a_release_served_are_still_served() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let client = Client::of(&dev)?;
    for line in SERVED.lines() {
        let case: Value = serde_json::from_str(line)?;
        let headers: Option<Vec<(String, String)>> = serde_json::from_value(case["headers"].clone())?;
        let headers = Vec::from_iter(headers.iter().flatten().map(|(name, value)| (&**name, &**value)));
        let message = json!({"jsonrpc": "2.0", "id": 1, "method": case["method"], "params": case["params"]});
        for path in ["/mcp", "/mcp/agent"] {
            let endpoint = client.at(path)?;
            let (status, _, body) = endpoint.send(Method::POST, &headers, &message.to_string()).await?;
            assert!(status.is_success(), "{path} {line}: {status} {body}");
            let result = serde_json::from_str::<Value>(&body)?["result"].take();
            assert!(result.is_object() && result["isError"] != true, "{path} {line}: {body}");
        }
    }

    let versions = ["2025-06-18", "2025-11-25"].map(|version| ("mcp-protocol-version", version));
    let list = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/list"});
    let (status, _, body) = client.send(Method::POST, &versions, &list.to_string()).await?;
    assert_eq!(status, 400, "versions that differ are refused: {body}");
    dev.stop()
}
