//! Recall for commands that need a complete result.

use std::time::Duration;

use anyhow::Result;
use serde_json::Value;

use super::Client;
use crate::failure::{self, Failure};
use crate::output::decode;
use crate::responses::Recall;

/// Seconds that a large tenant's index may take to load.
const ATTEMPTS: u32 = 300;

/// Whether a response was computed from an index that is still loading.
pub(crate) fn is_partial(response: &Value) -> bool {
    decode(response).is_ok_and(|recall: Recall| recall.warnings.iter().any(|text| text.starts_with("index_warming")))
}

impl Client {
    /// Calls `query_graph` until the tenant's index is loaded.
    #[expect(
        clippy::disallowed_methods,
        reason = "polls the server, which announces no end of loading"
    )]
    pub fn recall(&self, arguments: &Value) -> Result<Value> {
        for attempt in 0..ATTEMPTS {
            let (response, _) = self.tool("query_graph", arguments)?;
            if !is_partial(&response) {
                return Ok(response);
            }
            if attempt % 10 == 0 {
                eprintln!("waiting for the recall index to load");
            }
            std::thread::sleep(Duration::from_secs(1));
        }
        let what = format!("the recall index is still loading after {ATTEMPTS} s; try again later");
        Err(Failure::new(failure::GENERAL, what).into())
    }
}
