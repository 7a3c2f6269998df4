//! What agents should know about using memory: the prompt, the resources, and the words of both.

use rmcp::model::{
    ErrorData, GetPromptRequestParams, GetPromptResult, Prompt, PromptArgument, PromptMessage, Resource, Role,
};
use serde_json::Value;
use waggle_config::limits::SCOPE_PART_BYTES_MAX;
use waggle_domain::cluster::meta::KeyScopes;
pub use waggle_formats::mcp::POLICY;

use crate::arguments::unknown_field;

pub(crate) const PROMPT: &str = "waggle_memory_policy";
pub(crate) const POLICY_URI: &str = "graph://memory-policy";
pub(crate) const STATS_URI: &str = "graph://stats";
pub(crate) const RECENT_URI: &str = "graph://recent";

const ARGUMENTS: [&str; 3] = ["project", "agent_id", "session_id"];

pub(crate) fn prompt() -> Prompt {
    let argument = |name: &str, description: &str| {
        PromptArgument::new(name)
            .with_description(description)
            .with_required(false)
    };
    let arguments = vec![
        argument("project", "Project to work in"),
        argument("agent_id", "Name of this agent"),
        argument("session_id", "This session"),
    ];
    Prompt::new(
        PROMPT,
        Some("How and when to use Waggle memory, for the given scope"),
        Some(arguments),
    )
    .with_title("Memory policy")
}

pub(crate) fn get_prompt(request: &GetPromptRequestParams) -> Result<GetPromptResult, ErrorData> {
    if request.name != PROMPT {
        let name: String = request.name.chars().take(64).flat_map(char::escape_debug).collect();
        return Err(ErrorData::invalid_params(
            format!("unknown prompt '{name}'; prompts/list names all"),
            None,
        ));
    }
    let empty = Default::default();
    let given = request.arguments.as_ref().unwrap_or(&empty);
    if let Some(unknown) = given.keys().find(|name| !ARGUMENTS.contains(&name.as_str())) {
        return Err(ErrorData::invalid_params(
            unknown_field(unknown, &ARGUMENTS).text(),
            None,
        ));
    }
    let mut scope = Vec::new();
    for name in ARGUMENTS {
        match given.get(name) {
            None => {}
            Some(Value::String(value)) if value.len() > SCOPE_PART_BYTES_MAX => {
                let what = format!(
                    "argument '{name}' has {} bytes; the limit is {SCOPE_PART_BYTES_MAX}",
                    value.len()
                );
                return Err(ErrorData::invalid_params(what, None));
            }
            // Quoted: a name is data as well.
            Some(Value::String(value)) if !value.is_empty() => {
                scope.push(format!("{name}: {}", Value::from(value.as_str())))
            }
            Some(Value::String(_)) => {}
            Some(_) => {
                return Err(ErrorData::invalid_params(
                    format!("argument '{name}' must be a string"),
                    None,
                ));
            }
        }
    }
    let mut message = POLICY.to_owned();
    if !scope.is_empty() {
        message.push_str("\nThe scope of this conversation:\n");
        message.push_str(&scope.join("\n"));
        message.push('\n');
    }
    Ok(GetPromptResult::new(vec![PromptMessage::new_text(Role::User, message)]).with_description("Memory policy"))
}

/// What reading the tenant's own resources needs.
const READ_SCOPE: KeyScopes = KeyScopes::GRAPH_READ;

/// Those that a credential may read.
pub(crate) fn resources(scopes: KeyScopes) -> Vec<Resource> {
    let resource = |uri: &str, name: &str, title: &str, description: &str| {
        Resource::new(uri, name)
            .with_title(title)
            .with_description(description)
            .with_mime_type("text/plain")
    };
    let policy = resource(
        POLICY_URI,
        "memory-policy",
        "Memory policy",
        "How and when to use memory",
    );
    if !scopes.contains(READ_SCOPE) {
        return vec![policy];
    }
    vec![
        policy,
        resource(
            RECENT_URI,
            "recent",
            "Recent memories",
            "The ten most recently updated current memories",
        ),
        resource(STATS_URI, "stats", "Statistics", "Counts of memories, links and turns"),
    ]
}
