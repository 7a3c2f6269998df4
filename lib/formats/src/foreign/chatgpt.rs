//! ChatGPT exports. A conversation is a tree, because edits and regenerated answers branch off.

use std::collections::HashSet;
use std::io::{self, Read, Seek, Write};

use serde_json::{Map, Value};
use waggle_compress::{Capped, Caps};
use waggle_domain::base::kind::Role;
use zip::ZipArchive;

use super::messages::{Writer, bounded_id, role_of};
use super::{Skipped, string};
use crate::error::ReadError;
use crate::limits::{FILE_BYTES_MAX, RATIO_MAX};
use crate::waggle::fields::derived;

/// Copies `conversations.json`, or its numbered parts, out of an export ZIP. Returns whether there was any.
pub fn unpack_chatgpt<R: Read + Seek>(input: R, out: impl Write) -> Result<bool, ReadError> {
    unpack(input, out, is_conversations_file)
}

/// Copies `memories.json` out of an export ZIP, and names the files that are neither that nor conversations.
pub fn unpack_memories<R: Read + Seek>(input: R, out: impl Write) -> Result<Skipped, ReadError> {
    let mut skipped = Skipped::default();
    unpack(input, out, |path| {
        let is_wanted = path.rsplit('/').next() == Some("memories.json");
        if !is_wanted && !is_conversations_file(path) && !path.ends_with('/') {
            skipped.mention(path, "is neither conversations nor memories");
        }
        is_wanted
    })?;
    Ok(skipped)
}

/// Whether a ZIP is readable, and has nothing of a backup or of notes.
pub fn is_unknown_archive<R: Read + Seek>(input: R) -> bool {
    let is_known = |name: &str| {
        ["manifest.json", ".jsonl", ".md", "vault.json"]
            .iter()
            .any(|end| name.to_lowercase().ends_with(end))
    };
    ZipArchive::new(input).is_ok_and(|zip| !zip.file_names().flatten().any(|name| is_known(&name)))
}

fn unpack<R: Read + Seek>(
    input: R,
    mut out: impl Write,
    mut is_wanted: impl FnMut(&str) -> bool,
) -> Result<bool, ReadError> {
    let Ok(mut zip) = ZipArchive::new(input) else {
        return Ok(false);
    };
    let mut parts: Vec<(String, usize)> = (0..zip.len())
        .filter_map(|index| Some((zip.name_for_index(index)?.ok()?.into_owned(), index)))
        .filter(|(path, _)| is_wanted(path))
        .collect();
    parts.sort();
    let mut left = FILE_BYTES_MAX;
    for (_, index) in &parts {
        let member = zip.by_index(*index).map_err(io::Error::other)?;
        let packed = member.compressed_size();
        let caps = Caps {
            output_bytes: left,
            ratio: RATIO_MAX,
        };
        let copied = io::copy(&mut Capped::new(member, packed, caps), &mut out)?;
        left = left.saturating_sub(copied);
    }
    Ok(!parts.is_empty())
}

fn is_conversations_file(path: &str) -> bool {
    let name = path.split_once('/').map_or(path, |(_, below)| below);
    let number = name
        .strip_prefix("conversations")
        .and_then(|rest| rest.strip_suffix(".json"));
    number.is_some_and(|number| number.bytes().all(|byte| byte == b'-' || byte.is_ascii_digit()))
}

/// Writes the branch that the user last saw.
pub(super) fn read(conversation: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let Some(mapping) = conversation["mapping"].as_object() else {
        writer.skip("the conversation has no mapping");
        return Ok(());
    };
    let created = &conversation["create_time"];
    let ids = [string(conversation, "id"), string(conversation, "conversation_id")];
    writer.current.session_id = match ids.into_iter().find(|id| !id.is_empty()) {
        Some(id) => bounded_id(id.to_owned()),
        None => derived(&format!("chatgpt/{created}/{}", string(conversation, "title"))).to_string(),
    };

    let (mut branch, mut visited) = (Vec::new(), HashSet::new());
    let mut id = last_node(conversation, mapping);
    while let Some(node) = mapping.get(id)
        && visited.insert(id)
    {
        branch.push((id, &node["message"]));
        id = string(node, "parent");
    }
    for (id, node) in mapping {
        if !visited.contains(id.as_str()) && node["message"].is_object() {
            writer.skipped.leave_out("messages_of_other_branches");
        }
    }

    for (id, message) in branch.into_iter().rev().filter(|(_, message)| message.is_object()) {
        let is_hidden = message["metadata"]["is_visually_hidden_from_conversation"].as_bool() == Some(true);
        let is_call = !matches!(string(message, "recipient"), "" | "all");
        let role = match role_of(string(&message["author"], "role")) {
            Some(Role::Assistant) if is_call => Role::Tool,
            Some(Role::User | Role::Assistant) if is_hidden => Role::System,
            role => role.unwrap_or(Role::System),
        };
        let time = message.get("create_time").filter(|time| !time.is_null());
        writer.message(role, &message["content"], id, time.unwrap_or(created))?;
    }
    writer.end_conversation();
    Ok(())
}

/// `current_node`, or else the newest leaf.
fn last_node<'a>(conversation: &'a Value, mapping: &'a Map<String, Value>) -> &'a str {
    let current = string(conversation, "current_node");
    if mapping.contains_key(current) {
        return current;
    }
    let parents: HashSet<&str> = mapping.values().map(|node| string(node, "parent")).collect();
    mapping
        .iter()
        .filter(|(id, _)| !parents.contains(id.as_str()))
        .max_by_key(|(_, node)| super::time_of(&node["message"]["create_time"]))
        .map_or("", |(id, _)| id.as_str())
}
