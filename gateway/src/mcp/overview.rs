//! What this build can do, read from the tables that it works by.

use serde_json::{Value, json};

use crate::arguments::FieldKind;
use crate::mcp::schema::tool_list_bytes;
use crate::ops::{ToolSet, registry};

/// Tools with their toolsets, and the toolsets with what their lists cost.
pub fn overview() -> Value {
    let tools: Vec<Value> = registry::tools()
        .map(|tool| {
            let sets: Vec<_> = ToolSet::SERVED
                .into_iter()
                .filter(|set| tool.is_in(*set))
                .map(ToolSet::path)
                .collect();
            // A tool that reads or writes files says which forms in a field of this name.
            let formats = match tool.field("format").map(|field| &field.kind) {
                Some(FieldKind::Word { allowed, .. }) => allowed.as_slice(),
                _ => &[],
            };
            json!({
                "name": tool.name,
                "title": tool.title,
                "scopes": tool.scopes().words(),
                "paths": sets,
                "read_only": tool.is_read_only(),
                "destructive": tool.is_destructive(),
                "formats": formats,
            })
        })
        .collect();
    let sets: Vec<Value> = ToolSet::SERVED
        .into_iter()
        .map(|set| {
            let count = registry::tools().filter(|tool| tool.is_in(set)).count();
            json!({"path": set.path(), "tools": count, "tokens": tool_list_bytes(set).div_ceil(4)})
        })
        .collect();
    json!({"tools": tools, "toolsets": sets})
}
