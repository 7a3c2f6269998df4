//! Calls that exist over REST alone. They are rows like those of tools, so that arguments, scopes and limits are checked
//! by the same code, and no list of tools shows them.

use waggle_memory::meta::KeyScopes;

use super::{Hints, ToolKind, ToolSpec};
use crate::mcp::tools::fields;

pub(super) static CALLS: [ToolSpec; 5] = [
    ToolSpec {
        kind: ToolKind::DeleteEdge,
        name: "delete_edge",
        title: "Delete an edge",
        description: "Erase one edge; the nodes at its ends stay as they are.",
        scopes: KeyScopes::GRAPH_WRITE,
        hints: Hints::DESTROYS,
        core: false,
        fields: &[fields::EDGE_ID, fields::EXPECTED_OVER_REST],
    },
    ToolSpec {
        kind: ToolKind::GetEdge,
        name: "get_edge",
        title: "One edge",
        description: "An edge as it is now.",
        scopes: KeyScopes::GRAPH_READ,
        hints: Hints::READS,
        core: false,
        fields: &[fields::EDGE_ID],
    },
    ToolSpec {
        kind: ToolKind::GetNode,
        name: "get_node",
        title: "One node",
        description: "A node as it is now.",
        scopes: KeyScopes::GRAPH_READ,
        hints: Hints::READS,
        core: false,
        fields: &[fields::NODE_ID],
    },
    ToolSpec {
        kind: ToolKind::SplitAlias,
        name: "split_alias",
        title: "Undo a merge",
        description: "Turn one alias of a node into a node of its own, with its evidence.",
        scopes: KeyScopes::GRAPH_WRITE,
        hints: Hints::ADDS,
        core: false,
        fields: &[fields::NODE_ID, fields::ALIAS],
    },
    ToolSpec {
        kind: ToolKind::UpdateEdge,
        name: "update_edge",
        title: "Change an edge",
        description: "Give an edge another weight. Its ends and its relationship are what it is: make another one for those.",
        scopes: KeyScopes::GRAPH_WRITE,
        hints: Hints::ADDS,
        core: false,
        fields: &[fields::EDGE_ID, fields::NEW_WEIGHT, fields::EXPECTED_OVER_REST],
    },
];
