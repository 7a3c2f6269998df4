//! What `waggle memory` prints without `--json`.

use anyhow::Result;
use serde_json::Value;
use waggle_domain::base::owner::{is_end_user, person_of};
use waggle_domain::base::scope::name_key;
use waggle_domain::graph::attributes::{Category, MemoryAttributes};

use crate::client::Client;
use crate::output::{cell, decode, table};
use crate::output::{short_id, text_cell};
use crate::responses::Me;
use crate::responses::Memory;

/// Of a memory's text in a list at a terminal; `waggle memory show` has all of it.
const CELL_CHARS_MAX: usize = 100;

pub(super) fn one_line(text: &str) -> String {
    text_cell(text, CELL_CHARS_MAX)
}

/// Adds the field `kind`, which tells a rule from the concept that it is stored as.
pub(super) fn with_kind(mut record: Value) -> Value {
    let memory: Memory = decode(&record).unwrap_or_default();
    record["kind"] = kind(&memory).into();
    record
}

pub(super) fn state(memory: &Memory) -> &str {
    match memory.state.as_str() {
        "closed" if memory.superseded_by.is_empty() => "retired",
        "closed" => "replaced",
        state => state,
    }
}

fn day(time: &str) -> String {
    time.chars().take("2000-01-01".len()).collect()
}

fn kind(memory: &Memory) -> &str {
    let attributes = MemoryAttributes::from_tags(&memory.tags);
    if !memory.source_name.is_empty() {
        "document"
    } else if attributes.is(Category::Rule) {
        "rule"
    } else if attributes.is(Category::Trap) {
        Category::Trap.tag()
    } else if memory.node_type == "turn" {
        "message"
    } else {
        &memory.node_type
    }
}

fn project(memory: &Memory) -> &str {
    if person_of(&memory.project).is_some() {
        "your personal project"
    } else if memory.project.is_empty() {
        "all projects"
    } else {
        memory.shown_name.as_ref().unwrap_or(&memory.project)
    }
}

fn writer(memory: &Memory) -> String {
    let mut name = memory.written_by.clone();
    // A call for an end user names no writer, whoever makes it.
    if name.is_empty() && is_end_user(&name_key(&memory.project)) {
        name.push_str("the application");
    } else if name.is_empty() {
        name.push_str("you");
    }
    if !memory.written_as.is_empty() {
        name += &format!(" ({})", memory.written_as);
    }
    if !name.contains(&memory.origin_site) {
        name += &format!(" at {}", memory.origin_site);
    }
    name
}

/// The gateway's word for who reads a project. Empty if it does not say.
pub(super) fn access(client: &Client, project: &str) -> String {
    let listed = client.get("/api/me/projects").unwrap_or_default();
    for entry in listed["projects"].as_array().into_iter().flatten() {
        if name_key(&cell(&entry["name"])) == name_key(project) {
            return cell(&entry["access"]);
        }
    }
    String::new()
}

/// One line, then what the memory replaced and what it may replace.
pub(super) fn stored(memory: &Memory, access: &str) -> String {
    let verb = if memory.created { "Stored" } else { "Already stored as" };
    let mut text = format!("{verb} {} in {}.", short_id(&memory.id), project(memory));
    let readers = match (memory.audience.as_str(), access) {
        ("author", _) => "Only you can read it",
        ("repository", "restricted") => "Only its members can read it",
        ("repository", "open" | "read_only") | ("team", _) => "Everybody can read it",
        _ => &memory.readers,
    };
    if !readers.is_empty() {
        text += &format!(" {readers}.");
    }
    text.push('\n');
    let mut replaced = Vec::from_iter(&memory.superseded);
    for conflict in &memory.conflicts {
        if conflict.state == "open" {
            text += &format!("It conflicts with {}.\n", short_id(&conflict.with));
        } else if memory.created && memory.state == "current" && !replaced.contains(&&conflict.with) {
            // The text has stated a change, which settled the conflict at once.
            replaced.push(&conflict.with);
        }
    }
    for id in replaced.into_iter().map(|id| short_id(id)) {
        text += &format!("It replaces {id}. `waggle page restore {id}` brings that back.\n");
    }
    let mut rows = Vec::new();
    for line in &memory.nearest {
        let state = match line.project.as_str() {
            _ if line.retired => "retired".to_owned(),
            "" => "current".to_owned(),
            project => format!("current, with --project {project}"),
        };
        rows.push(vec![
            short_id(&line.id),
            line.age.clone(),
            state,
            one_line(&line.content),
        ]);
    }
    if !rows.is_empty() {
        text += "\nIf it replaces or repeats one of these, add it again with --supersedes ID:\n";
        text += &table(&["ID", "AGE", "STATE", "TEXT"], &rows);
    }
    text
}

pub(super) fn message(entry: &Value) -> String {
    let [id, role, time, conversation, text] =
        ["transcript_id", "role", "observed_at", "session", "content"].map(|field| cell(&entry[field]));
    let (id, day) = (short_id(&id), day(&time));
    format!("{id} is a message of the {role} on {day}, in the conversation {conversation}:\n{text}\n")
}

pub(super) fn hits(memories: &[Memory], me: &Me) -> String {
    let mut rows = Vec::new();
    for memory in memories {
        let mut text = one_line(&memory.content);
        if !matches!(memory.state.as_str(), "" | "current") {
            text = format!("[{}] {text}", state(memory));
        }
        if !memory.replaces.is_empty() {
            text = format!("[replaces: {}] {text}", one_line(&memory.replaces));
        }
        if memory.finished_project {
            text = format!("[finished project] {text}");
        }
        if me.restricts(&memory.project) {
            text = format!("[members only] {text}");
        }
        rows.push(vec![
            short_id(&memory.id),
            kind(memory).to_owned(),
            project(memory).to_owned(),
            writer(memory),
            day(&memory.updated_at),
            text,
        ]);
    }
    table(&["ID", "KIND", "PROJECT", "BY", "UPDATED", "TEXT"], &rows)
}

/// Every text in the pages of a history, since people read it to decide on an erasure. `whole` is the memory, if those cut it.
pub(super) fn history(pages: &[Value], whole: &Value) -> Result<String> {
    let node = match pages.first() {
        Some(first) if whole.is_null() => &first["node"],
        _ => whole,
    };
    let memory: Memory = decode(node)?;
    let id = short_id(&memory.id);
    if memory.deleted {
        return Ok(format!("{id} is deleted.\n"));
    }
    let mut text = format!(
        "{id}: {} in {}, by {}, {}. It is {}.\n\n{}\n\n",
        kind(&memory),
        project(&memory),
        writer(&memory),
        day(&memory.updated_at),
        state(&memory),
        memory.content
    );
    let mut shown = vec![memory.content.clone()];
    let mut add = |name: &str, value: &Value| {
        let words = cell(value);
        if !value.is_null()
            && shown
                .iter()
                .all(|earlier| !earlier.starts_with(words.trim_end_matches('…')))
        {
            text += &format!("{name}: {}\n", words.replace('\n', "\n  "));
            shown.push(words);
        }
    };
    for (name, field) in [
        ("Title", "label"),
        ("Tags", "tags"),
        ("Origin", "source_prompt"),
        ("Metadata", "metadata"),
        ("Valid until", "valid_to"),
    ] {
        add(name, &node[field]);
    }
    for page in pages.iter().chain([whole]) {
        let listed = |name: &str| page[name].as_array().into_iter().flatten();
        for alias in listed("aliases") {
            add("Also worded", &alias["text"]);
        }
        for version in listed("versions") {
            for field in ["content", "label", "tags", "reason"] {
                add(&format!("Version {}, {field}", version["version"]), &version[field]);
            }
        }
        for evidence in listed("evidence_records") {
            add(
                &format!("Said on {}", day(&cell(&evidence["observed_at"]))),
                &evidence["source_text"],
            );
        }
    }
    if !memory.superseded_by.is_empty() {
        text += &format!("Replaced by: {}\n", short_id(&memory.superseded_by));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_stored_memory_names_its_readers_and_conflicts() {
        let conflicts = json!([{"with": "b", "state": "open"}, {"with": "c", "state": "resolved"}]);
        let mut response = json!({"id": "a", "project": "hr", "audience": "repository", "readers": "It is shared"});
        assert_eq!(
            stored(&decode(&response).unwrap(), ""),
            "Already stored as a in hr. It is shared.\n"
        );
        response["created"] = json!(true);
        response["conflicts"] = conflicts;
        assert_eq!(
            stored(&decode(&response).unwrap(), "restricted"),
            "Stored a in hr. Only its members can read it.\nIt conflicts with b.\n"
        );
        response["state"] = json!("current");
        let told = stored(&decode(&response).unwrap(), "");
        assert!(
            told.ends_with("It replaces c. `waggle page restore c` brings that back.\n"),
            "{told}"
        );
    }

    #[test]
    fn an_end_users_memory_is_not_called_the_readers() {
        let by = |project: &str| writer(&decode(&json!({"project": project})).unwrap());
        assert_eq!([by("shop"), by("shop/users/alice")], ["you", "the application"]);
    }
}
