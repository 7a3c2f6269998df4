//! The MCP adapter of the operations: tool lists, tool calls, the prompt and the resources.

pub(crate) mod defaults;
pub(crate) mod overview;
pub(crate) mod policy;
mod research;
pub(crate) mod schema;
pub(crate) mod server;

#[cfg(test)]
mod reference_page;

use waggle_formats::mcp::{RESEARCH_PATH, ToolSet};

/// Every MCP path, with the tools that it is built from.
pub(crate) fn endpoints() -> impl Iterator<Item = (&'static str, ToolSet)> {
    ToolSet::SERVED
        .into_iter()
        .map(|set| (set.path(), set))
        .chain([(RESEARCH_PATH, ToolSet::ReadOnly)])
}
