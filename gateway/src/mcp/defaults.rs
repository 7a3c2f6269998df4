//! The arguments that a connection's URL gives to every call, as in `/mcp/agent?project=support`.

use std::sync::Arc;

use rmcp::model::Tool;
use url::form_urlencoded;
use waggle_config::limits::SCOPE_PART_BYTES_MAX;

use crate::arguments::Arguments;
use crate::fault::Fault;
use crate::ops::registry;

const NAMES: [&str; 2] = ["project", "agent_id"];

/// Whether a query has nothing but defaults.
pub(crate) fn are_all(query: &str) -> bool {
    form_urlencoded::parse(query.as_bytes()).all(|(name, _)| NAMES.contains(&&*name))
}

/// Other parameters are left to proxies.
pub(super) fn of(uri: &http::Uri) -> Result<Arguments, Fault> {
    let mut defaults = Arguments::new();
    for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
        // Passing over it would give an end user's words to the team.
        if name == "user_id" {
            let what = "a connection's URL takes no 'user_id'; send it with each call, or in the header Waggle-User";
            return Err(Fault::validation(&name, what));
        }
        if !NAMES.contains(&&*name) {
            continue;
        }
        let is_name =
            !value.trim().is_empty() && value.len() <= SCOPE_PART_BYTES_MAX && !value.contains(char::is_control);
        if !is_name || defaults.insert(name.to_string(), value.into()).is_some() {
            let what =
                format!("the connection's URL must give '{name}' once, as a name of 1 to {SCOPE_PART_BYTES_MAX} bytes");
            return Err(Fault::validation(&name, what));
        }
    }
    Ok(defaults)
}

/// Tells a model of the default project, because it would otherwise choose one.
pub(super) fn describe(tools: &mut [Tool], defaults: &Arguments) {
    let Some(project) = defaults.get("project") else { return };
    for tool in tools {
        if registry::find(&tool.name).is_some_and(|entry| entry.takes_defaults())
            && let Some(properties) = Arc::make_mut(&mut tool.input_schema).get_mut("properties")
            && let Some(field) = properties.get_mut("project")
        {
            field["default"] = project.clone();
            field["description"] =
                "Leave it out, unless you mean another project, .all for the whole team, or .personal".into();
        }
    }
}
