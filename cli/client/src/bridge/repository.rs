//! Tells a model the repository of the bridge's directory. Without hooks, it knows at most the folder's name.

use serde_json::{Value, json};
use waggle_domain::base::scope::name_key;

use crate::project::Project;

const STORING_TOOLS: [&str; 3] = ["store_node", "observe_conversation", "decompose_and_store"];

/// The name that hooks record this directory's conversations under. A work tree without a remote has its folder's name, which the
/// tenant may have listed.
pub(crate) fn recorded_in() -> Option<String> {
    let project = Project::of(&std::env::current_dir().ok()?).ok()??;
    let given = std::env::var("WAGGLE_PROJECT")
        .ok()
        .filter(|name| !name.trim().is_empty());
    given.or_else(|| (!project.is_personal || project.is_work_tree).then_some(project.name))
}

/// Adds a sentence to the response to `request`, where one is due. The request itself is never changed.
pub(super) fn annotate(project: &Project, request: &Value, response: &mut Value) {
    let given = request["params"]["arguments"]["project"].as_str().unwrap_or_default();
    let stores = STORING_TOOLS.iter().any(|tool| request["params"]["name"] == *tool);
    let (text, advice) = match request["method"].as_str() {
        Some("initialize") => (response.pointer_mut("/result/instructions"), "Pass that as project"),
        Some("tools/call") if response["result"]["isError"] == true => return,
        Some("tools/call") if stores && (given.trim().is_empty() || project.is_mistaken_as(given)) => (
            response.pointer_mut("/result/content/0/text"),
            "If this is meant for that repository alone, delete it and store it again with that project",
        ),
        Some("tools/call") if project.is_mistaken_as(given) => {
            (response.pointer_mut("/result/content/0/text"), "Pass that as project")
        }
        _ => return,
    };
    if let Some(Value::String(text)) = text {
        *text = format!(
            "{}\n(This directory is the repository {}. {advice}.)",
            text.trim_end(),
            json!(project.name)
        );
    }
}

impl Project {
    /// Whether a name is only its folder's, or the end of its own.
    pub(crate) fn is_mistaken_as(&self, given: &str) -> bool {
        let (given, own) = (name_key(given), name_key(&self.name));
        given != own
            && (own.ends_with(&format!("/{given}"))
                || self.folder.as_deref().is_some_and(|folder| name_key(folder) == given))
    }
}
