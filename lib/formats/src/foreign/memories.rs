//! Writes the memories of other products as Waggle's JSON backup. Ids are kept or derived from the content, so a second
//! import finds the same records.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::{self, Read, Seek, Write};

use serde_json::{Map, Value, json};
use uuid::Uuid;
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::owner::user_project;
use waggle_domain::base::owner::{PERSONAL, is_end_user, person_of};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::is_shared_name;
use waggle_domain::graph::attributes::Provenance;
use waggle_domain::graph::speaker;

use super::records::walk;
use super::{Detected, Format, Skipped, id_of, list, string, time_of};
use crate::abhi::{Importer, Report, record_of};
use crate::error::ReadError;
use crate::waggle::fields::derived;
use crate::waggle_json::SCHEMA_VERSION_MAX;

/// Links are held until every memory is known. Each costs about 300 bytes.
const LINKS_MAX: usize = 2_000_000;
const LABEL_CHARS_MAX: usize = 80;
const UNKNOWN_START: &str = "1970-01-01T00:00:00Z";
/// Members that become fields of a memory. The others become metadata.
const FIELDS: [&str; 10] = [
    "id",
    "memory",
    "content",
    "title",
    "namespace",
    "tags",
    "categories",
    "created_at",
    "updated_at",
    "metadata",
];

/// The project below which each user of a mem0 export gets their own. `None` if the file has no users, or is imported as the memory of
/// one person or end user.
pub fn application_of_users<'a, R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    chosen: Option<&'a str>,
) -> Result<Option<&'a str>, ReadError> {
    let key = name_key(chosen.unwrap_or_default());
    if detected.format != Format::Mem0 || key == PERSONAL || person_of(&key).is_some() || is_end_user(&key) {
        return Ok(None);
    }
    let mut has_users = false;
    walk(input, detected.layout, &mut |record| {
        has_users |= record.value.is_ok_and(|value| !id_of(&value["user_id"]).is_empty());
        Ok(!has_users)
    })?;
    Ok(has_users.then(|| {
        chosen
            .filter(|name| is_shared_name(name))
            .unwrap_or(Format::Mem0.word())
    }))
}

/// Converts a file with memories. `importer` is only used to validate the records.
///
/// With a `project`, a memory that has a `user_id` goes to that user's own project below it, and any other into it.
pub fn convert_memories<R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    importer: &Importer,
    project: Option<&str>,
    out: &mut dyn Write,
) -> Result<Skipped, ReadError> {
    write!(out, "{{\"schema_version\":{SCHEMA_VERSION_MAX},\"nodes\":[")?;
    let mut writer = Writer {
        out,
        importer,
        format: detected.format,
        project,
        agent: String::new(),
        nodes: HashSet::new(),
        links: BTreeMap::new(),
        mentioned: BTreeSet::new(),
        place: String::new(),
        skipped: Skipped::default(),
    };
    walk(input, detected.layout, &mut |record| {
        writer.place = record.place;
        match record.value {
            Ok(value) => writer.record(record.member, &value)?,
            Err(why) => writer.skip(&why),
        }
        Ok(true)
    })?;
    Ok(writer.finish()?)
}

/// What the file says about one pair of memories and one relationship.
struct Link {
    place: String,
    words: BTreeSet<String>,
    created_at: Option<String>,
}

struct Writer<'a> {
    out: &'a mut dyn Write,
    importer: &'a Importer,
    format: Format,
    project: Option<&'a str>,
    /// The name of a Letta file's first agent, or the first account of Claude.ai.
    agent: String,
    nodes: HashSet<Uuid>,
    links: BTreeMap<(Uuid, Uuid, Relationship), Link>,
    /// Entities that relations name. Those that the file does not define become stubs.
    mentioned: BTreeSet<String>,
    place: String,
    skipped: Skipped,
}

impl Writer<'_> {
    fn skip(&mut self, reason: &str) {
        self.skipped.add(&self.place, reason);
    }

    fn record(&mut self, member: &str, value: &Value) -> io::Result<()> {
        match (member, string(value, "type")) {
            _ if self.format == Format::Letta => return self.letta(member, value),
            _ if self.format == Format::ClaudeMemories => return self.claude(value),
            ("entities", _) | ("", "entity") => return self.entity(value),
            ("relations", _) | ("", "relation") => self.relation(value),
            ("links", _) => {
                let [source, target] = ["source_id", "target_id"].map(|end| self.id(&id_of(&value[end])));
                let created_at = time_of(&value["created_at"]).map(|at| at.to_string());
                self.link(source, target, string(value, "relation"), created_at);
            }
            ("" | "results" | "memories", _) => return self.memory(value),
            // Counts, versions and the like describe the export itself.
            _ if !value.is_object() => {}
            _ => self.skipped.leave_out(member),
        }
        Ok(())
    }

    fn id(&self, given: &str) -> Uuid {
        Uuid::try_parse(given).unwrap_or_else(|_| derived(&format!("{}/{given}", self.format.word())))
    }

    /// Each memory block becomes a note.
    fn letta(&mut self, member: &str, value: &Value) -> io::Result<()> {
        if member == "agents" && self.agent.is_empty() {
            string(value, "name").clone_into(&mut self.agent);
        }
        if member == "files" && value.is_object() {
            self.skipped.leave_out(member);
        }
        let (label, text) = (string(value, "label"), string(value, "value").trim());
        if !matches!(member, "blocks" | "core_memory") || text.is_empty() {
            return Ok(());
        }
        let name = format!("{}/{label}/{}", self.agent, string(value, "created_at"));
        // Several agents of one file may each have a block of this label.
        let is_taken = self.nodes.contains(&self.id(&name));
        let id = self.id(&if is_taken { format!("{name}/{text}") } else { name });
        let node = json!({
            "label": label_of(if label.trim().is_empty() { text } else { label }),
            "content": text,
            "node_type": "note",
            "created_at": time(&value["created_at"]),
            "updated_at": time(&value["updated_at"]),
        });
        self.node(id, node)
    }

    /// Each paragraph of Claude.ai's summaries becomes a memory. A paragraph in bold or italics is the heading of the next ones.
    fn claude(&mut self, value: &Value) -> io::Result<()> {
        if self.nodes.is_empty() {
            string(value, "account_uuid").clone_into(&mut self.agent);
        } else if self.agent != string(value, "account_uuid") {
            self.skip("it belongs to another account; import each person's record with their own key");
            return Ok(());
        }
        let projects = value["project_memories"].as_object().into_iter().flat_map(Map::values);
        for summary in [&value["conversations_memory"]]
            .into_iter()
            .chain(projects)
            .filter(|summary| !summary.is_null())
        {
            let Some(summary) = summary.as_str() else {
                self.skip("a summary is not text");
                continue;
            };
            let mut heading = "";
            let is_heading = |text: &str| {
                text.starts_with(['*', '#'])
                    && !text.starts_with("* ")
                    && !text.trim_matches('*').contains(['*', '\n', '.'])
            };
            let paragraphs = summary.split("\n\n").map(str::trim);
            let mut paragraphs = paragraphs
                .filter(|text| text.contains(char::is_alphanumeric))
                .peekable();
            while let Some(text) = paragraphs.next() {
                if is_heading(text)
                    && paragraphs
                        .peek()
                        .is_some_and(|next| !is_heading(next) || next.get(..2) != text.get(..2))
                {
                    heading = text.trim_matches(['*', '#', ' ']);
                    continue;
                }
                let id = self.id(&format!("{}/{text}", string(value, "account_uuid")));
                let label = label_of(if heading.is_empty() { text } else { heading });
                self.node(id, json!({"label": label, "content": text, "node_type": "note"}))?;
            }
        }
        let others = value.as_object().into_iter().flat_map(Map::keys);
        for name in others.filter(|name| {
            !matches!(
                name.as_str(),
                "conversations_memory" | "project_memories" | "account_uuid"
            )
        }) {
            self.skipped.leave_out(name);
        }
        Ok(())
    }

    /// A record of mem0 or ai-memory.
    fn memory(&mut self, value: &Value) -> io::Result<()> {
        let content = value["memory"].as_str().unwrap_or(string(value, "content"));
        let given = id_of(&value["id"]);
        let id = if given.is_empty() {
            self.id(&format!("{}/{content}", value["user_id"]))
        } else {
            self.id(&given)
        };
        let mut metadata: Map<String, Value> = match &value["metadata"] {
            Value::Object(members) => members.clone(),
            Value::Null => Map::new(),
            other => Map::from_iter([("metadata".to_owned(), other.clone())]),
        };
        for (name, field) in value.as_object().into_iter().flatten() {
            if !FIELDS.contains(&name.as_str()) && !field.is_null() {
                metadata.insert(name.clone(), field.clone());
            }
        }
        if !given.is_empty() && Uuid::try_parse(&given).is_err() {
            metadata.insert("original_id".to_owned(), json!(given));
        }
        let mut tags: Vec<String> = list(value, "tags")
            .iter()
            .chain(list(value, "categories"))
            .map(id_of)
            .collect();
        let user = id_of(&value["user_id"]);
        let mut name = speaker::normalised(string(value, "actor_id")).filter(|name| *name != user);
        if value["role"] == "assistant" {
            tags.push(Provenance::Assistant.tag().to_owned());
            name.get_or_insert_with(|| "assistant".to_owned());
        }
        let project = match self.project {
            Some(project) if !user.is_empty() => user_project(project, &user),
            other => other.unwrap_or(string(value, "namespace")).to_owned(),
        };
        // mem0 leaves out the subject: "Is allergic to peanuts".
        let is_shared = self.project.is_none() && !user.is_empty() && !content.trim().is_empty();
        let words = if is_shared {
            format!("{user}: {content}")
        } else {
            content.to_owned()
        };
        let content = &speaker::attributed(name.as_deref().filter(|_| !words.trim().is_empty()), &words);
        let stated_end = ["expiration_date", "expires_at"]
            .map(|name| &value[name])
            .into_iter()
            .find(|end| !end.is_null());
        let expiry = stated_end.and_then(time_of);
        if stated_end.is_some() && expiry.is_none() {
            self.skipped
                .mention(&self.place, "its expiry is not an ISO 8601 time, so it does not expire");
        }
        let title = string(value, "title").trim();
        let label = if title.is_empty() {
            label_of(content)
        } else {
            title.to_owned()
        };
        let node = json!({
            "label": label,
            "content": content,
            "node_type": "fact",
            "project": project,
            "tags": tags,
            "metadata": metadata,
            "valid_to": expiry.map(|end| time_of(&value["created_at"]).map_or(end, |start| end.max(start.plus(1))).to_string()),
            "created_at": time(&value["created_at"]),
            "updated_at": time(&value["updated_at"]),
        });
        if content.trim().is_empty() {
            self.skipped.mention(&self.place, "the memory has no text");
        } else if self.nodes.contains(&id) {
            self.skip("an earlier memory has the same id");
        } else {
            self.node(id, node)?;
        }
        Ok(())
    }

    /// An entity of the MCP memory server, and a memory for each of its observations.
    fn entity(&mut self, value: &Value) -> io::Result<()> {
        let name = string(value, "name").trim();
        if name.is_empty() {
            self.skip("the entity has no name");
            return Ok(());
        }
        let entity = self.entity_node(name, string(value, "entityType").trim())?;
        for observation in list(value, "observations") {
            let Some(text) = observation.as_str().map(str::trim).filter(|text| !text.is_empty()) else {
                self.skipped.mention(&self.place, "an observation has no text");
                continue;
            };
            // An observation such as "Has one owner" cannot be found without its subject.
            let content = if text.to_lowercase().contains(&name.to_lowercase()) {
                text.to_owned()
            } else {
                format!("{name}: {text}")
            };
            let id = self.id(&format!("observation/{name}\0{text}"));
            self.node(
                id,
                json!({"label": label_of(&content), "content": content, "node_type": "fact"}),
            )?;
            self.link(id, entity, "", None);
        }
        Ok(())
    }

    fn entity_id(&self, name: &str) -> Uuid {
        self.id(&format!("entity/{name}"))
    }

    fn entity_node(&mut self, name: &str, kind: &str) -> io::Result<Uuid> {
        let id = self.entity_id(name);
        let content = if kind.is_empty() {
            name.to_owned()
        } else {
            format!("{name} ({kind})")
        };
        self.node(
            id,
            json!({"label": name, "content": content, "node_type": "entity", "tags": [kind]}),
        )?;
        Ok(id)
    }

    /// A relation between named entities, of the MCP memory server or of mem0's graph.
    fn relation(&mut self, value: &Value) {
        let first = |names: &[&str]| {
            let text = names.iter().find_map(|name| value[*name].as_str());
            text.unwrap_or_default().trim().to_owned()
        };
        let (from, to) = (first(&["from", "source"]), first(&["to", "target", "destination"]));
        if from.is_empty() || to.is_empty() {
            self.skipped.mention(&self.place, "the relation lacks an end");
            return;
        }
        let (source, target) = (self.entity_id(&from), self.entity_id(&to));
        if self.links.len() < LINKS_MAX {
            self.mentioned.extend([from, to]);
        }
        self.link(source, target, &first(&["relationType", "relationship"]), None);
    }

    /// Writes a memory once, if the importer would accept it.
    fn node(&mut self, id: Uuid, mut node: Value) -> io::Result<()> {
        if self.nodes.contains(&id) {
            return Ok(());
        }
        node["id"] = json!(id.to_string());
        if time_of(&node["created_at"]).is_none() {
            // The default, the time of the import, would differ from the stored value on every later import.
            node["valid_from"] = json!(UNKNOWN_START);
        }
        let line = node.to_string();
        if let Err(why) = record_of(
            "nodes.jsonl",
            node,
            &BTreeMap::new(),
            self.importer,
            &mut Report::default(),
        ) {
            self.skip(&why);
            return Ok(());
        }
        let comma = if self.nodes.is_empty() { "" } else { "," };
        self.nodes.insert(id);
        writeln!(self.out, "{comma}{line}")
    }

    fn link(&mut self, source: Uuid, target: Uuid, word: &str, created_at: Option<String>) {
        if self.links.len() >= LINKS_MAX {
            self.skip(&format!("the file has more than {LINKS_MAX} links"));
            return;
        }
        let known = match word.to_lowercase().replace([' ', '-'], "_").as_str() {
            "supersedes" => Some(Relationship::Updates),
            other => other.parse::<Relationship>().ok(),
        };
        // Between entities, "updates" is an ordinary verb and no conflict.
        let known = known.filter(|known| self.format == Format::AiMemory || !known.is_conflict());
        let relationship = known.unwrap_or(Relationship::RelatesTo);
        let key = if relationship.is_symmetric() {
            (source.min(target), source.max(target), relationship)
        } else {
            (source, target, relationship)
        };
        let place = self.place.clone();
        let link = self.links.entry(key).or_insert_with(|| Link {
            place,
            words: BTreeSet::new(),
            created_at,
        });
        if !word.is_empty() && word != relationship.word() {
            link.words.insert(format!("'{word}'"));
        }
    }

    fn finish(mut self) -> io::Result<Skipped> {
        for name in std::mem::take(&mut self.mentioned) {
            self.entity_node(&name, "")?;
        }
        self.out.write_all(b"],\"edges\":[")?;
        let mut comma = "";
        for ((source, target, relationship), link) in std::mem::take(&mut self.links) {
            if source == target || !self.nodes.contains(&source) || !self.nodes.contains(&target) {
                self.skipped
                    .mention(&link.place, "the link does not join two memories of the file");
                continue;
            }
            let mut metadata = json!({});
            if !link.words.is_empty() {
                let words: Vec<String> = link.words.into_iter().collect();
                metadata["reason"] = json!(format!("{} in the imported file", words.join(", ")));
            }
            let edge = json!({
                "id": derived(&format!("{source}/{relationship}/{target}")).to_string(),
                "source_id": source.to_string(),
                "target_id": target.to_string(),
                "relationship": relationship.word(),
                "metadata": metadata,
                "created_at": link.created_at,
            });
            writeln!(self.out, "{comma}{edge}")?;
            comma = ",";
        }
        self.out.write_all(b"]}\n")?;
        self.out.flush()?;
        Ok(self.skipped)
    }
}

/// A numeric time as text. Anything else stays, so that validation names it if it is invalid.
fn time(value: &Value) -> Value {
    time_of(value).map_or_else(|| value.clone(), |at| json!(at.to_string()))
}

fn label_of(content: &str) -> String {
    let line = content.trim().lines().next().unwrap_or_default();
    line.chars().take(LABEL_CHARS_MAX).collect()
}
