//! Applies redaction rules to the texts of one write.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use serde_json::Value;
use waggle_domain::governance::policy::Policies;
use waggle_domain::governance::redaction::{Action, NAME_BYTES_MAX};

use super::PLACEHOLDER_PREFIX;
use super::edits::Edits;
use super::rules::{Rule, covers};
use crate::json;

/// Maximum number of matches in one write.
pub(super) const MATCHES_MAX: usize = 1_000_000;

/// Why a write must not be stored. No message contains any of its text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{field} matches the redaction rule '{rule}', which refuses the write; remove the text and try again")]
    Refused { rule: String, field: String },
    #[error("the write has more than {max} matches of redaction rules; send it in smaller parts", max = MATCHES_MAX)]
    TooManyMatches,
    #[error("redaction timed out at the rule '{0}'; send less text at once, or simplify the rule")]
    Timeout(String),
    #[error("this release cannot run one of the namespace's redaction rules; apply the policy again")]
    InvalidRule,
}

/// One run of the rules over any number of texts.
pub struct Pass<'a> {
    policies: &'a Policies,
    rules: BTreeMap<String, Rc<Vec<Rule<'a>>>>,
    is_late: &'a dyn Fn() -> bool,
    /// Whether a refusing rule fails the pass. Otherwise it masks.
    enforces: bool,
    counts: BTreeMap<(&'a str, Action), u64>,
    matches: usize,
    masked: usize,
}

impl<'a> Pass<'a> {
    /// A pass over a write. `is_late` is polled between searches; once it is true, the pass fails.
    pub fn new(policies: &'a Policies, is_late: &'a dyn Fn() -> bool) -> Self {
        Self {
            policies,
            rules: BTreeMap::new(),
            is_late,
            enforces: true,
            counts: BTreeMap::new(),
            matches: 0,
            masked: 0,
        }
    }

    /// A pass for reports: it has no time limit, and masks the matches of refusing rules instead of failing.
    pub fn for_report(policies: &'a Policies) -> Self {
        Self {
            enforces: false,
            ..Self::new(policies, &never)
        }
    }

    /// Matches so far, by rule name and action.
    pub fn counts(&self) -> &BTreeMap<(&'a str, Action), u64> {
        &self.counts
    }

    /// Placeholders written so far. Overlapping matches share one.
    pub fn masked(&self) -> usize {
        self.masked
    }

    pub fn covers(&self, namespace: &str) -> bool {
        covers(self.policies, namespace)
    }

    fn rules(&mut self, namespace: &str) -> Result<Rc<Vec<Rule<'a>>>, Error> {
        if let Some(rules) = self.rules.get(namespace) {
            return Ok(Rc::clone(rules));
        }
        let rules = Rc::new(Rule::all(self.policies, namespace)?);
        self.rules.insert(namespace.to_owned(), Rc::clone(&rules));
        Ok(rules)
    }

    /// Redacts a text in place. `field` names it in errors.
    pub fn text(&mut self, namespace: &str, field: &str, text: &mut String) -> Result<Edits, Error> {
        self.keyed_text(namespace, field, "", text)
    }

    /// Redacts serialized JSON in place. If anything changes, the result is canonical.
    pub fn json_text(&mut self, namespace: &str, field: &str, text: &mut String) -> Result<(), Error> {
        let Ok(mut value) = serde_json::from_str::<Value>(text) else {
            return self.text(namespace, field, text).map(drop);
        };
        let before = self.masked;
        self.json(namespace, field, "", &mut value)?;
        if self.masked > before {
            *text = json::canonical(&value);
        }
        Ok(())
    }

    /// Redacts strings, numbers and keys. `key` is the key that holds `value`.
    fn json(&mut self, namespace: &str, field: &str, key: &str, value: &mut Value) -> Result<(), Error> {
        match value {
            Value::Null | Value::Bool(_) => {}
            Value::String(text) => {
                self.keyed_text(namespace, field, key, text)?;
            }
            Value::Number(number) => {
                let mut text = number.to_string();
                if !self.keyed_text(namespace, field, key, &mut text)?.is_empty() {
                    *value = Value::String(text);
                }
            }
            Value::Array(items) => {
                for item in items {
                    self.json(namespace, field, key, item)?;
                }
            }
            Value::Object(members) => {
                for (mut name, mut member) in std::mem::take(members) {
                    self.json(namespace, field, &name, &mut member)?;
                    self.text(namespace, field, &mut name)?;
                    // Different keys can end up with the same placeholder, and neither value may be lost.
                    let (mut unique, mut number) = (name.clone(), members.len());
                    while members.contains_key(&unique) {
                        number += 1;
                        unique = format!("{name}#{number}");
                    }
                    members.insert(unique, member);
                }
            }
        }
        Ok(())
    }

    fn keyed_text(&mut self, namespace: &str, field: &str, key: &str, text: &mut String) -> Result<Edits, Error> {
        let mut edits = Edits::default();
        let matches = self.matches_to_mask(namespace, field, key, text)?;
        if matches.is_empty() {
            return Ok(edits);
        }
        let (mut redacted, mut copied) = (String::with_capacity(text.len()), 0);
        for (range, rule) in matches {
            redacted.push_str(&text[copied..range.start]);
            let start = redacted.len();
            redacted.extend([PLACEHOLDER_PREFIX, rule, "]"]);
            copied = range.end;
            edits.push(range, start..redacted.len());
        }
        redacted.push_str(&text[copied..]);
        *text = redacted;
        self.masked += edits.len();
        Ok(edits)
    }

    /// The ranges to replace, in order. Every rule sees the original text, and overlapping matches are united.
    fn matches_to_mask(
        &mut self,
        namespace: &str,
        field: &str,
        key: &str,
        text: &str,
    ) -> Result<Vec<(Range<usize>, &'a str)>, Error> {
        let (rules, is_late) = (self.rules(namespace)?, self.is_late);
        let mut matches: Vec<(Range<usize>, &'a str)> = Vec::new();
        if text.is_empty() {
            return Ok(matches);
        }
        let placeholders = placeholders(&rules, text);
        for rule in rules.iter() {
            let action = rule.action;
            let mut candidates = rule.find(text, key);
            loop {
                // One search is linear in the text, but a series of them can be quadratic.
                if is_late() {
                    return Err(Error::Timeout(rule.name.to_owned()));
                }
                let Some(range) = candidates.next() else { break };
                if is_inside(&placeholders, &range) || !rule.accepts(text.get(range.clone()).unwrap_or_default()) {
                    continue;
                }
                *self.counts.entry((rule.name, action)).or_default() += 1;
                self.matches += 1;
                if action == Action::Refuse && self.enforces {
                    return Err(Error::Refused {
                        rule: rule.name.to_owned(),
                        field: field.to_owned(),
                    });
                }
                if self.matches > MATCHES_MAX {
                    return Err(Error::TooManyMatches);
                }
                if action != Action::Flag {
                    matches.push((range, rule.name));
                }
            }
        }
        matches.sort_by_key(|(range, _)| range.start);
        matches.dedup_by(|(next, _), (kept, _)| {
            let overlaps = next.start < kept.end;
            if overlaps {
                kept.end = kept.end.max(next.end);
            }
            overlaps
        });
        Ok(matches)
    }
}

fn never() -> bool {
    false
}

/// The placeholders of an earlier pass. Only the names of rules count, so that a secret cannot pose as a placeholder.
fn placeholders(rules: &[Rule<'_>], text: &str) -> Vec<Range<usize>> {
    let placeholder_at = |start: usize| {
        let name_start = start + PLACEHOLDER_PREFIX.len();
        let rest = text.get(name_start..)?;
        let length = rest.bytes().take(NAME_BYTES_MAX + 1).position(|byte| byte == b']')?;
        let name = rest.get(..length)?;
        let is_known = rules.iter().any(|rule| rule.name == name);
        is_known.then_some(start..name_start + length + 1)
    };
    text.match_indices(PLACEHOLDER_PREFIX)
        .filter_map(|(start, _)| placeholder_at(start))
        .collect()
}

fn is_inside(placeholders: &[Range<usize>], range: &Range<usize>) -> bool {
    let next = placeholders.partition_point(|placeholder| placeholder.end < range.end);
    placeholders
        .get(next)
        .is_some_and(|placeholder| placeholder.start <= range.start)
}
