//! From turns to the model's input, and from its reply to a request. The model sees short names instead of IDs, so it cannot
//! name a memory that it was not sent.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

/// The limits of `POST /api/curation`.
const OPERATIONS_MAX: usize = 64;
const SUPERSEDED_MAX: usize = 4;
const TEXT_BYTES_MAX: usize = 8_192;
const KINDS: [&str; 6] = ["decision", "rule", "preference", "fact", "todo", "entity"];
const LINK_KINDS: [&str; 3] = ["reason", "dependency", "entity"];
/// Words count as the same if this many characters are.
const STEM_CHARS: usize = 4;
const SHOWN_CHARS_MAX: usize = 200;

#[derive(Deserialize)]
pub(super) struct Batch {
    pub(super) from: u32,
    pub(super) to: u32,
    earlier: Vec<Turn>,
    turns: Vec<Turn>,
    memories: Vec<Memory>,
}

#[derive(Deserialize)]
struct Turn {
    turn_index: u32,
    role: String,
    text: String,
    observed_at: String,
    node_ids: Vec<String>,
}

#[derive(Deserialize)]
struct Memory {
    id: String,
    content: String,
    valid_from: String,
    origin: String,
}

/// An operation that the model proposed.
pub(super) struct Proposed {
    /// The list of the request, and its position there unless it is skipped.
    pub(super) list: &'static str,
    pub(super) position: usize,
    pub(super) description: String,
    pub(super) skipped: Option<String>,
}

type Checked = Result<(Value, String), &'static str>;

fn date(time: &str) -> &str {
    time.split('T').next().unwrap_or_default()
}

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default().trim()
}

/// The beginnings of the longer words of a text in the Latin alphabet.
fn stems(text: &str) -> impl Iterator<Item = String> {
    let words = text
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| word.len() >= STEM_CHARS);
    words.map(|word| word.split_at(STEM_CHARS).0.to_ascii_lowercase())
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.turns.iter().all(|turn| turn.text.is_empty())
    }

    pub(super) fn to_input(&self) -> String {
        let turn = |turn: &Turn| json!({"turn": turn.turn_index, "role": turn.role, "date": date(&turn.observed_at), "text": turn.text});
        let memories = (1..).zip(&self.memories).map(|(number, memory): (u32, _)| {
            let mut shown = json!({"id": format!("m{number}"), "origin": memory.origin, "date": date(&memory.valid_from), "content": memory.content});
            if self.is_retirable(memory) {
                shown["retirable"] = json!(true);
            }
            shown
        });
        let list = |turns: &[Turn]| turns.iter().map(turn).collect::<Vec<_>>();
        json!({"memories": memories.collect::<Vec<_>>(), "earlier": list(&self.earlier), "turns": list(&self.turns)})
            .to_string()
    }

    fn is_retirable(&self, memory: &Memory) -> bool {
        memory.origin == "extracted" && self.turns.iter().any(|turn| turn.node_ids.contains(&memory.id))
    }

    fn memory(&self, name: &Value) -> Result<&Memory, &'static str> {
        let number = name
            .as_str()
            .and_then(|name| name.strip_prefix('m')?.parse::<usize>().ok());
        number
            .and_then(|number| self.memories.get(number.checked_sub(1)?))
            .ok_or("it names a memory that was not sent")
    }

    /// The lists of the request, and what became of each operation. Fails if the reply is not the object that was asked for.
    pub(super) fn read_reply(&self, reply: &str) -> Result<(Value, Vec<Proposed>)> {
        // Models put reasoning, a sentence or a code fence around it.
        let answer = reply.rsplit("</think>").next().unwrap_or_default();
        let start = answer.find('{').context("the reply has no JSON object")?;
        let mut values = serde_json::Deserializer::from_str(answer.split_at(start).1).into_iter::<Value>();
        let reply = values
            .next()
            .transpose()
            .context("the reply is not valid JSON")?
            .unwrap_or_default();
        let lists = ["add", "link", "retire"].map(|name| &reply[name]);
        let is_expected =
            lists.iter().any(|list| list.is_array()) && lists.iter().all(|list| list.is_array() || list.is_null());
        ensure!(is_expected, "the reply does not have the lists add, link and retire");

        let known: BTreeSet<String> = stems(&self.to_input().replace("\\n", " ")).collect();
        let (mut request, mut proposed, mut names) = (json!({}), Vec::new(), Vec::new());
        for (list, given) in ["add", "links", "retire"].into_iter().zip(lists) {
            let mut accepted = Vec::new();
            for operation in given.as_array().into_iter().flatten() {
                let checked = match list {
                    _ if accepted.len() == OPERATIONS_MAX => Err("there are too many operations"),
                    "add" => self
                        .addition(operation, &known)
                        .inspect(|_| names.push(text(operation, "id"))),
                    "links" => self.link(operation, &names),
                    _ => self.retirement(operation),
                };
                let position = accepted.len();
                let (description, skipped) = match checked {
                    Ok((value, description)) => {
                        accepted.push(value);
                        (description, None)
                    }
                    Err(why) => (
                        operation.to_string().chars().take(SHOWN_CHARS_MAX).collect(),
                        Some(why.to_owned()),
                    ),
                };
                proposed.push(Proposed {
                    list,
                    position,
                    description,
                    skipped,
                });
            }
            request[list] = Value::Array(accepted);
        }
        Ok((request, proposed))
    }

    fn addition(&self, add: &Value, known: &BTreeSet<String>) -> Checked {
        let (content, quote, kind) = (text(add, "content"), text(add, "quote"), text(add, "kind"));
        if content.is_empty()
            || content.len().max(quote.len()) > TEXT_BYTES_MAX
            || content.contains('\0')
            || !KINDS.contains(&kind)
        {
            return Err("it needs a content and a known kind");
        }
        // Models miscount turns more often than they misquote them.
        let quoting = self
            .turns
            .iter()
            .filter(|turn| !quote.is_empty() && turn.text.contains(quote));
        let turn = quoting.max_by_key(|turn| add["turn"] == turn.turn_index);
        let turn = turn.ok_or("its quote is not in the turns that were sent")?;
        if 3 * stems(content).filter(|stem| known.contains(stem)).count() < stems(content).count() {
            return Err("its content has little to do with the conversation");
        }
        let replaced = match &add["supersedes"] {
            Value::Null => &[],
            Value::Array(names) => names.as_slice(),
            name => std::slice::from_ref(name),
        };
        let replaced = replaced
            .iter()
            .map(|name| self.memory(name))
            .collect::<Result<Vec<_>, _>>()?;
        if replaced.len() > SUPERSEDED_MAX {
            return Err("it supersedes too many memories");
        }
        let ids: Vec<&str> = replaced.iter().map(|old| old.id.as_str()).collect();
        let notes: Vec<String> = replaced
            .iter()
            .map(|old| format!(" (supersedes: {})", old.content))
            .collect();
        let value =
            json!({"content": content, "kind": kind, "turn_index": turn.turn_index, "quote": quote, "supersedes": ids});
        Ok((value, format!("{kind}: {content}{}", notes.concat())))
    }

    fn link(&self, link: &Value, added: &[&str]) -> Checked {
        let kind = text(link, "kind");
        if !LINK_KINDS.contains(&kind) {
            return Err("its kind is unknown");
        }
        let mut value = json!({"kind": kind});
        for (given, end) in [("from", "source"), ("to", "target")] {
            match added
                .iter()
                .position(|name| !name.is_empty() && *name == text(link, given))
            {
                Some(position) => value[format!("{end}_position")] = json!(position),
                None => value[format!("{end}_id")] = json!(self.memory(&link[given])?.id),
            }
        }
        Ok((value, format!("{kind}: {} to {}", text(link, "from"), text(link, "to"))))
    }

    fn retirement(&self, name: &Value) -> Checked {
        let memory = Some(self.memory(name)?).filter(|memory| self.is_retirable(memory));
        let memory = memory.ok_or("it was not extracted from these turns")?;
        Ok((json!(memory.id), memory.content.clone()))
    }
}
