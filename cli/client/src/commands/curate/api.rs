//! The three calls by which a curator reaches the conversations: over HTTP, or inside a server's own process.

use anyhow::Result;
use serde_json::Value;

use crate::client::{Client, percent};

#[derive(Clone, Copy)]
pub enum Operation {
    List,
    Read,
    Apply,
}

impl Operation {
    /// In the gateway's registry.
    pub const fn name(self) -> &'static str {
        match self {
            Self::List => "list_uncurated",
            Self::Read => "read_uncurated",
            Self::Apply => "curate",
        }
    }
}

pub trait CurationApi {
    fn call(&self, operation: Operation, arguments: &Value) -> Result<Value>;
}

impl CurationApi for Client {
    fn call(&self, operation: Operation, arguments: &Value) -> Result<Value> {
        match operation {
            Operation::List => self.get(&format!("/api/curation/sessions?{}", query(arguments))),
            Operation::Read => self.post("/api/curation/turns", arguments),
            Operation::Apply => self.post("/api/curation", arguments),
        }
    }
}

fn query(arguments: &Value) -> String {
    let mut pairs = Vec::new();
    for (name, value) in arguments.as_object().into_iter().flatten() {
        match value {
            Value::Null => {}
            Value::String(text) => pairs.push(format!("{name}={}", percent(text))),
            number => pairs.push(format!("{name}={number}")),
        }
    }
    pairs.join("&")
}
