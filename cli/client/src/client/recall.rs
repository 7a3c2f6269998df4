//! Recall for commands, which wait while the server loads its index.

use anyhow::Result;
use serde_json::Value;

use super::Client;
use crate::failure::Failure;

/// The server waits for its index for half a minute each time, and a large tenant's may take five minutes.
const ATTEMPTS: u32 = 10;
const LOADING: &str = "the recall index is still loading";

impl Client {
    /// Calls `query_graph` until the tenant's index is loaded.
    pub fn recall(&self, arguments: &Value) -> Result<Value> {
        for _ in 1..ATTEMPTS {
            match self.tool("query_graph", arguments) {
                Err(error)
                    if error
                        .downcast_ref::<Failure>()
                        .is_some_and(|failure| failure.what.contains(LOADING)) =>
                {
                    eprintln!("waiting for the recall index to load");
                }
                other => return Ok(other?.0),
            }
        }
        Ok(self.tool("query_graph", arguments)?.0)
    }
}
