//! The next turns of a conversation, as a model's input.

use serde::Deserialize;
use serde_json::json;

use super::model::Question;

/// A memory's ID, date and other fields.
const MEMORY_OVERHEAD_BYTES: usize = 80;

#[derive(Default, Deserialize)]
pub(super) struct Batch {
    /// Its turns are excerpts of many conversations, numbered through.
    #[serde(skip)]
    pub(super) is_digest: bool,
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) erasures: Option<u64>,
    #[serde(default)]
    pub(super) left_to_server: bool,
    earlier: Vec<Turn>,
    pub(super) turns: Vec<Turn>,
    pub(super) memories: Vec<Memory>,
    #[serde(default)]
    retired: Vec<Memory>,
    /// Set for episodes: the first so many memories are the project page.
    page_length: Option<usize>,
    #[serde(default)]
    page_bytes_left: u32,
}

#[derive(Clone, Deserialize)]
pub(super) struct Turn {
    pub(super) turn_index: u32,
    pub(super) role: String,
    pub(super) text: String,
    observed_at: String,
    local_date: Option<String>,
    node_ids: Vec<String>,
}

#[derive(Clone, Deserialize)]
pub(super) struct Memory {
    pub(super) id: String,
    pub(super) content: String,
    valid_from: String,
    #[serde(default)]
    valid_to: String,
    origin: String,
    #[serde(default)]
    locked: bool,
    #[serde(default)]
    section: String,
    #[serde(default)]
    evidence_count: u32,
}

fn date(time: &str) -> &str {
    time.split('T').next().unwrap_or_default()
}

impl Batch {
    /// Gives a digest the page and the retired rules that came with one of its parts.
    pub(super) fn add_context_of(&mut self, part: &Self) {
        self.is_digest = true;
        if let Some(length) = part.page_length {
            self.memories = part.memories.iter().take(length).cloned().collect();
            self.page_length = Some(length);
            self.page_bytes_left = part.page_bytes_left;
        }
        for rule in &part.retired {
            if self.retired.iter().all(|known| known.id != rule.id) {
                self.retired.push(rule.clone());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.turns.iter().all(|turn| turn.text.is_empty())
    }

    pub(super) fn has_page(&self) -> bool {
        self.page_length.is_some()
    }

    pub(super) fn to_question(&self, repository_instructions: &str) -> Question {
        let turn = |turn: &Turn| json!({"turn": turn.turn_index, "role": turn.role, "date": date(turn.local_date.as_ref().unwrap_or(&turn.observed_at)), "text": turn.text});
        let memories = (1..).zip(&self.memories).map(|(number, memory): (usize, _)| {
            let mut shown = json!({"id": format!("m{number}"), "origin": memory.origin, "date": date(&memory.valid_from), "content": memory.content});
            if memory.locked {
                shown["locked"] = json!(true);
            }
            if self.is_retirable(memory) {
                shown["retirable"] = json!(true);
            }
            if let Some(length) = self.page_length {
                (shown["on_page"], shown["section"]) = (json!(number <= length), json!(memory.section));
                (shown["size"], shown["confirmed"]) = (json!(memory.content.len()), json!(memory.evidence_count.saturating_sub(1)));
            }
            shown
        });
        let list = |turns: &[Turn]| turns.iter().map(turn).collect::<Vec<_>>();
        // What changes least comes first, so that a provider's cache applies.
        let (mut input, mut instructions) = (json!({}), include_str!("prompt.txt"));
        if self.has_page() {
            instructions = if self.is_digest {
                include_str!("digest_prompt.txt")
            } else {
                include_str!("notes_prompt.txt")
            };
            input["repository_instructions"] = json!(repository_instructions);
        }
        let stable_bytes = input.to_string().len() - 1;
        input["memories"] = memories.collect();
        if !self.retired.is_empty() {
            let retired = |rule: &Memory| json!({"until": date(&rule.valid_to), "content": rule.content});
            input["retired"] = self.retired.iter().map(retired).collect();
        }
        if self.has_page() {
            input["page_bytes_left"] = json!(self.page_bytes_left);
        }
        (input["earlier"], input["turns"]) = (json!(list(&self.earlier)), json!(list(&self.turns)));
        Question {
            instructions: instructions.to_owned(),
            input: input.to_string(),
            stable_bytes,
        }
    }

    /// Drops some context, or leaves the last turn for the next request. Returns whether anything was left to drop.
    pub(super) fn shrink(&mut self, repository_instructions: &mut &str) -> bool {
        let bytes = |turns: &[Turn]| turns.iter().map(|turn| turn.text.len()).sum::<usize>();
        let memories: usize = self
            .memories
            .iter()
            .chain(&self.retired)
            .map(|memory| memory.content.len() + MEMORY_OVERHEAD_BYTES)
            .sum();
        // An exchange stays whole as long as there is context to drop.
        let turns = if self.turns.len() > 2 {
            bytes(&self.turns) / 2
        } else {
            0
        };
        match [memories, bytes(&self.earlier), repository_instructions.len()]
            .into_iter()
            .max()
            .filter(|most| *most > turns)
        {
            Some(most) if most == memories => drop(self.memories.pop().or_else(|| self.retired.pop())),
            Some(most) if most == repository_instructions.len() => {
                *repository_instructions =
                    &repository_instructions[..repository_instructions.floor_char_boundary(most / 2)];
            }
            Some(_) => drop(self.earlier.remove(0)),
            None if self.turns.len() < 2 => return false,
            None => {
                let last_prompt = self
                    .turns
                    .iter()
                    .rposition(|turn| matches!(turn.role.as_str(), "user" | "system"))
                    .filter(|at| *at > 0);
                let end = last_prompt.unwrap_or(self.turns.len() - 1);
                self.to = self.turns[end].turn_index;
                self.turns.truncate(end);
            }
        }
        true
    }

    pub(super) fn is_retirable(&self, memory: &Memory) -> bool {
        memory.origin == "extracted" && self.turns.iter().any(|turn| turn.node_ids.contains(&memory.id))
    }
}
