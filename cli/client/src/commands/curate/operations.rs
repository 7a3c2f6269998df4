//! From a model's reply to a request. The model sees short names instead of IDs, so it cannot name a memory that it was not
//! sent.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::batch::{Batch, Memory};

/// The limits of `POST /api/curation`.
const OPERATIONS_MAX: usize = 64;
const SUPERSEDED_MAX: usize = 4;
const TEXT_BYTES_MAX: usize = 8_192;
const KINDS: [&str; 6] = ["decision", "rule", "preference", "fact", "todo", "entity"];
const FILES_MAX: usize = 4;
const PATH_BYTES_MAX: usize = 512;
const LISTS: [&str; 5] = ["add", "link", "confirm", "demote", "retire"];
/// Opening braces of a reply at which its object is looked for.
const STARTS_MAX: usize = 32;
const LINK_KINDS: [&str; 3] = ["reason", "dependency", "entity"];
/// Words count as the same if this many characters are.
const STEM_CHARS: usize = 4;
const SHOWN_CHARS_MAX: usize = 200;

/// An operation that the model proposed.
pub(super) struct Proposed {
    /// The list of the request, and its position there unless it is skipped.
    pub(super) list: &'static str,
    pub(super) position: usize,
    pub(super) description: String,
    pub(super) skipped: Option<String>,
}

type Checked = Result<(Value, String), &'static str>;

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default().trim()
}

fn suits_a_digest(add: &Value) -> bool {
    let replaces_nothing = add["supersedes"].is_null() || add["supersedes"] == json!([]);
    replaces_nothing
        && matches!(
            text(add, "kind").to_lowercase().as_str(),
            "rule" | "preference" | "trap"
        )
}

/// The beginnings of the longer words of a text in the Latin alphabet.
fn stems(text: &str) -> impl Iterator<Item = String> {
    let words = text
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| word.len() >= STEM_CHARS);
    words.map(|word| word.split_at(STEM_CHARS).0.to_ascii_lowercase())
}

/// Models put reasoning, a sentence or a code fence around the object.
fn object_in(reply: &str) -> Result<Value> {
    let answer = reply.rsplit("</think>").next().unwrap_or_default();
    let read = |(start, _): (usize, &str)| {
        let value = serde_json::Deserializer::from_str(&answer[start..])
            .into_iter::<Value>()
            .next();
        let value = value
            .transpose()
            .context("the reply is not valid JSON")?
            .unwrap_or_default();
        let lists = LISTS.map(|name| &value[name]);
        let is_expected =
            lists.iter().any(|list| list.is_array()) && lists.iter().all(|list| list.is_array() || list.is_null());
        ensure!(is_expected, "the reply does not have the lists add, link and retire");
        Ok(value)
    };
    let mut attempts = answer.match_indices('{').take(STARTS_MAX).map(read);
    let start: String = answer.trim().chars().take(SHOWN_CHARS_MAX).collect();
    let first = attempts
        .next()
        .with_context(|| format!("the reply has no JSON object: {start:?}"))?;
    first.or_else(|error| attempts.find_map(Result::ok).ok_or(error))
}

/// The passage that a quote means. Models straighten quotation marks, and change case, spacing and emphasis.
fn passage<'a>(text: &'a str, quote: &'a str) -> Option<&'a str> {
    if text.contains(quote) {
        return Some(quote).filter(|quote| !quote.is_empty());
    }
    let letters = |text: &'a str| text.char_indices().filter(|(_, c)| c.is_alphanumeric());
    let (all, wanted): (Vec<_>, Vec<_>) = (letters(text).collect(), letters(quote).collect());
    let is_same = |run: &&[(usize, char)]| run.iter().zip(&wanted).all(|(a, b)| a.1.eq_ignore_ascii_case(&b.1));
    let run = all
        .windows(Some(wanted.len()).filter(|length| *length > 0)?)
        .find(is_same)?;
    text.get(run.first()?.0..run.last().map(|(at, c)| at + c.len_utf8())?)
}

impl Batch {
    /// The turn and the passage that an operation quotes. Models miscount turns more often than they misquote them.
    fn quoted<'a>(&'a self, operation: &'a Value) -> Result<(u32, &'a str), &'static str> {
        let quoting = self
            .turns
            .iter()
            .filter_map(|turn| Some((turn.turn_index, passage(&turn.text, text(operation, "quote"))?)));
        // The user's words come before the answer that repeats them.
        quoting
            .min_by_key(|(index, _)| operation["turn"] != *index)
            .ok_or("its quote is not in the turns that were sent")
    }

    fn citation(&self, operation: &Value) -> Checked {
        let (note, (turn_index, quote)) = (self.memory(operation)?, self.quoted(operation)?);
        Ok((
            json!({"node_id": note.id, "turn_index": turn_index, "quote": quote}),
            note.content.clone(),
        ))
    }

    fn memory(&self, name: &Value) -> Result<&Memory, &'static str> {
        let number = name
            .get("id")
            .unwrap_or(name)
            .as_str()
            .and_then(|name| name.strip_prefix('m')?.parse::<usize>().ok());
        number
            .and_then(|number| self.memories.get(number.checked_sub(1)?))
            .ok_or("it names a memory that was not sent")
    }

    /// The lists of the request, and what became of each operation. Fails if the reply is not the object that was asked for.
    pub(super) fn read_reply(&self, reply: &str) -> Result<(Value, Vec<Proposed>)> {
        let reply = object_in(reply)?;
        let known: BTreeSet<String> = stems(&self.to_question("").input.replace("\\n", " ")).collect();
        let (mut request, mut proposed, mut names) =
            (BTreeMap::<&str, Vec<Value>>::new(), Vec::<Proposed>::new(), Vec::new());
        for given in LISTS {
            let has_lost_addition = proposed.iter().any(|one| one.list == "add" && one.skipped.is_some());
            for operation in reply[given].as_array().into_iter().flatten() {
                let list = match given {
                    "link" => "links",
                    "retire" if self.has_page() && self.retirement(operation).is_err() => "retire_notes",
                    other => other,
                };
                let position = request.get(list).map_or(0, Vec::len);
                let checked = match list {
                    _ if position == OPERATIONS_MAX => Err("there are too many operations"),
                    _ if self.is_digest && (list != "add" || !suits_a_digest(operation)) => {
                        Err("a digest only adds rules, preferences and traps")
                    }
                    "add" => self
                        .addition(operation, &known)
                        .inspect(|_| names.push(text(operation, "id"))),
                    "links" => self.link(operation, &names),
                    "confirm" | "demote" if !self.has_page() => Err("this conversation has no page"),
                    "confirm" => self.citation(operation),
                    _ if has_lost_addition => Err("an addition was refused, and it may have been the replacement"),
                    "demote" => self
                        .memory(operation)
                        .map(|note| (json!(note.id), note.content.clone())),
                    "retire_notes" => self.citation(operation),
                    _ => self.retirement(operation),
                };
                let (description, skipped) = match checked {
                    Ok((value, description)) => {
                        request.entry(list).or_default().push(value);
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
        }
        Ok((json!(request), proposed))
    }

    fn addition(&self, add: &Value, known: &BTreeSet<String>) -> Checked {
        let (content, quote, kind) = (
            text(add, "content"),
            text(add, "quote"),
            text(add, "kind").to_lowercase(),
        );
        if content.is_empty()
            || content.len().max(quote.len()) > TEXT_BYTES_MAX
            || content.contains('\0')
            || !(KINDS.contains(&kind.as_str()) || (kind == "trap" && self.has_page()))
        {
            return Err("it needs a content and a known kind");
        }
        let (turn_index, quote) = self.quoted(add)?;
        // The server compares a note of the page with its evidence, and marks it.
        if !self.has_page() && 3 * stems(content).filter(|stem| known.contains(stem)).count() < stems(content).count() {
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
        let mut value =
            json!({"content": content, "kind": kind, "turn_index": turn_index, "quote": quote, "supersedes": ids});
        if self.has_page() {
            let files = add["files"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let files = files
                .filter(|path| path.len() <= PATH_BYTES_MAX && !path.contains('\0'))
                .take(FILES_MAX);
            (value["files"], value["demoted"]) = (json!(files.collect::<Vec<_>>()), json!(add["page"] == false));
        }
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
