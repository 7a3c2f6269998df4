//! Applies redaction rules to the texts of one write.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::governance::redaction::{self, Action, CREDENTIALS, NAME_BYTES_MAX};

use super::PLACEHOLDER_PREFIX;
use super::edits::Edits;
use super::erased::{self, ErasedTexts};
use super::rules::Rule;
use crate::foreign::private_ranges;
use crate::json;

/// Maximum number of matches in one write.
pub(super) const MATCHES_MAX: usize = 1_000_000;

type Match<'a> = (Range<usize>, Option<&'a str>);

/// Why a write must not be stored. No message contains any of its text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{field} matches the redaction rule '{rule}', which refuses the write; remove the text and try again")]
    Refused { rule: String, field: String },
    #[error("the write has more than {max} matches of redaction rules; send it in smaller parts", max = MATCHES_MAX)]
    TooManyMatches,
    #[error("redaction timed out at the rule '{0}'; send less text at once, or simplify the rule")]
    Timeout(String),
    #[error("this release cannot run one of the project's redaction rules; apply the policy again")]
    InvalidRule,
}

/// Where the texts of a pass come from, which decides what applies beside the rules that a policy states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Texts {
    /// They are about to be stored for the first time. They lose `<private>` elements, and by default credentials.
    New,
    /// They are stored, and are shown or searched. The default rule applies.
    Shown,
    /// They come from the trash or a peer, and changing them would lose data or make sites differ.
    Stored,
    /// They come from a backup. Credentials stay even if a policy states their rule, as that of an earlier standalone server does.
    Restored,
}

/// One run of the rules over any number of texts.
pub struct Pass<'a> {
    view: &'a PolicyView,
    texts: Texts,
    /// How many `<private>` elements it has left out.
    private: usize,
    rules: BTreeMap<String, Rc<Vec<Rule<'a>>>>,
    is_late: &'a dyn Fn() -> bool,
    /// Whether a refusing rule fails the pass. Otherwise it masks.
    enforces: bool,
    counts: BTreeMap<(&'a str, Action), u64>,
    matches: usize,
    masked: usize,
    /// With the time from which erasures count.
    erased: Option<(Arc<ErasedTexts>, Millis)>,
}

impl<'a> Pass<'a> {
    /// A pass over a write. `is_late` is polled between searches; once it is true, the pass fails.
    pub fn new(view: &'a PolicyView, texts: Texts, is_late: &'a dyn Fn() -> bool) -> Self {
        Self {
            view,
            texts,
            private: 0,
            rules: BTreeMap::new(),
            is_late,
            enforces: true,
            counts: BTreeMap::new(),
            matches: 0,
            masked: 0,
            erased: None,
        }
    }

    /// A pass for reports: it has no time limit, and masks the matches of refusing rules instead of failing.
    pub fn for_report(view: &'a PolicyView) -> Self {
        Self {
            enforces: false,
            ..Self::new(view, Texts::Shown, &never)
        }
    }

    /// From now on, the pass also masks the texts that were erased at or after `since`.
    pub fn mask_erased(&mut self, texts: &Arc<ErasedTexts>, since: Millis) {
        self.erased = (!texts.is_empty()).then(|| (Arc::clone(texts), since));
    }

    /// Matches so far, by rule name and action.
    pub fn counts(&self) -> &BTreeMap<(&'a str, Action), u64> {
        &self.counts
    }

    /// The `<private>` elements among [`Self::masked`].
    pub fn private(&self) -> usize {
        self.private
    }

    /// Places changed so far. Overlapping matches share one.
    pub fn masked(&self) -> usize {
        self.masked
    }

    /// Whether any rule applies to a project. Compiles nothing.
    pub fn covers(&self, project: &str) -> bool {
        self.erased.is_some() || !self.entries(project).is_empty()
    }

    fn entries(&self, project: &str) -> Vec<(Action, &'a str)> {
        let names = self.view.projects.list().names_for_rules(project);
        let (mut entries, has_default) = redaction::entries(&self.view.settings, &names);
        if self.texts == Texts::Restored {
            entries.retain(|entry| *entry != (Action::Mask, CREDENTIALS));
        } else if has_default && self.texts != Texts::Stored {
            entries.push((Action::Mask, CREDENTIALS));
            entries.order_by_key(|(action, _)| *action);
        }
        entries
    }

    fn rules(&mut self, project: &str) -> Result<Rc<Vec<Rule<'a>>>, Error> {
        if let Some(rules) = self.rules.get(project) {
            return Ok(Rc::clone(rules));
        }
        let rules = Rc::new(Rule::all(self.entries(project))?);
        self.rules.insert(project.to_owned(), Rc::clone(&rules));
        Ok(rules)
    }

    /// Redacts a text in place. `field` names it in errors.
    pub fn text(&mut self, project: &str, field: &str, text: &mut String) -> Result<Edits, Error> {
        self.keyed_text(project, field, "", text)
    }

    /// Redacts serialized JSON in place. If anything changes, the result is canonical.
    pub fn json_text(&mut self, project: &str, field: &str, text: &mut String) -> Result<(), Error> {
        let Ok(mut value) = serde_json::from_str::<Value>(text) else {
            return self.text(project, field, text).map(drop);
        };
        let before = self.masked;
        self.json(project, field, "", &mut value)?;
        if self.masked > before {
            *text = json::canonical(&value);
        }
        Ok(())
    }

    /// Redacts strings, numbers and keys. `key` is the key that holds `value`.
    fn json(&mut self, project: &str, field: &str, key: &str, value: &mut Value) -> Result<(), Error> {
        match value {
            Value::Null | Value::Bool(_) => {}
            Value::String(text) => {
                self.keyed_text(project, field, key, text)?;
            }
            Value::Number(number) => {
                let mut text = number.to_string();
                if !self.keyed_text(project, field, key, &mut text)?.is_empty() {
                    *value = Value::String(text);
                }
            }
            Value::Array(items) => {
                for item in items {
                    self.json(project, field, key, item)?;
                }
            }
            Value::Object(members) => {
                for (mut name, mut member) in std::mem::take(members) {
                    self.json(project, field, &name, &mut member)?;
                    self.text(project, field, &mut name)?;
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

    fn keyed_text(&mut self, project: &str, field: &str, key: &str, text: &mut String) -> Result<Edits, Error> {
        let mut edits = Edits::default();
        let matches = self.matches_to_mask(project, field, key, text)?;
        if matches.is_empty() {
            return Ok(edits);
        }
        let (mut redacted, mut copied) = (String::with_capacity(text.len()), 0);
        for (range, rule) in matches {
            redacted.push_str(&text[copied..range.start]);
            let start = redacted.len();
            match rule {
                Some(rule) => redacted.extend([PLACEHOLDER_PREFIX, rule, "]"]),
                None => self.private += 1,
            }
            copied = range.end;
            edits.push(range, start..redacted.len());
        }
        redacted.push_str(&text[copied..]);
        *text = redacted;
        self.masked += edits.len();
        Ok(edits)
    }

    /// The ranges to replace, in order, each with its rule unless it is private. Every rule sees the original text, and overlapping matches are united.
    fn matches_to_mask(&mut self, project: &str, field: &str, key: &str, text: &str) -> Result<Vec<Match<'a>>, Error> {
        let (rules, is_late) = (self.rules(project)?, self.is_late);
        let mut matches: Vec<Match<'a>> = Vec::new();
        if text.is_empty() {
            return Ok(matches);
        }
        let placeholders = placeholders(&rules, text);
        let private = if self.texts == Texts::New {
            private_ranges(text)
        } else {
            Vec::new()
        };
        matches.extend(private.iter().map(|range| (range.clone(), None)));
        for rule in rules.iter() {
            let action = rule.action;
            let mut candidates = rule.find(text, key);
            loop {
                // One search is linear in the text, but a series of them can be quadratic.
                if is_late() {
                    return Err(Error::Timeout(rule.name.to_owned()));
                }
                let Some(range) = candidates.next() else { break };
                if is_inside(&placeholders, &range)
                    || is_inside(&private, &range)
                    || !rule.accepts(text.get(range.clone()).unwrap_or_default())
                {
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
                    matches.push((range, Some(rule.name)));
                }
            }
        }
        if let Some((texts, since)) = &self.erased {
            let is_kept = |range: &Range<usize>| !is_inside(&placeholders, range) && !is_inside(&private, range);
            for range in texts.find(text, *since, is_kept) {
                self.matches += 1;
                matches.push((range, Some(erased::RULE)));
            }
            if self.matches > MATCHES_MAX {
                return Err(Error::TooManyMatches);
            }
        }
        matches.order_by_key(|(range, _)| range.start);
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
        let is_known = name == erased::RULE || rules.iter().any(|rule| rule.name == name);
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
