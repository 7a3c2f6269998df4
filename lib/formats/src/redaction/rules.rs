//! The compiled redaction rules of a project.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use regex::{Regex, RegexBuilder};
use waggle_domain::governance::redaction::{Action, COMPILED_BYTES_MAX, parse};

use super::pass::Error;
use crate::secrets::of_value;

/// The cache is emptied when it holds this many regexes.
const CACHED_MAX: usize = 512;
/// How often a candidate for the Luhn check is shortened.
const LUHN_GROUPS_MAX: usize = 8;

/// Compiled regexes by source. Compiling one costs more than a write.
static CACHE: Mutex<BTreeMap<String, Arc<Regex>>> = Mutex::new(BTreeMap::new());

pub(super) struct Rule<'a> {
    pub(super) name: &'a str,
    pub(super) action: Action,
    regex: Option<Arc<Regex>>,
    luhn: bool,
}

impl<'a> Rule<'a> {
    /// The rules that these entries of a policy stand for.
    pub(super) fn all(entries: Vec<(Action, &'a str)>) -> Result<Vec<Self>, Error> {
        let mut rules = Vec::new();
        for (action, entry) in entries {
            for definition in parse(entry).map_err(|_| Error::InvalidRule)? {
                rules.push(Self {
                    name: definition.name,
                    action,
                    regex: definition.regex.map(compile).transpose()?,
                    luhn: definition.luhn,
                });
            }
        }
        Ok(rules)
    }

    /// The candidates in `text`, to be confirmed by [`Self::accepts`]. `key` is the JSON key whose value `text` is.
    pub(super) fn find<'t>(&'t self, text: &'t str, key: &str) -> Box<dyn Iterator<Item = Range<usize>> + 't> {
        match &self.regex {
            Some(regex) if self.luhn => Box::new(luhn_candidates(regex, text)),
            Some(regex) => Box::new(regex.find_iter(text).map(|found| found.range())),
            None => Box::new(of_value(text, key).into_iter().map(|secret| secret.start..secret.end)),
        }
    }

    pub(super) fn accepts(&self, candidate: &str) -> bool {
        !candidate.is_empty() && (!self.luhn || passes_luhn(candidate))
    }
}

/// A greedy match may take the digits beside a card number with it, such as an expiry date. So every group of digits starts a
/// candidate, and each candidate is shortened group by group until it passes the check.
fn luhn_candidates<'t>(regex: &'t Regex, text: &'t str) -> impl Iterator<Item = Range<usize>> + 't {
    let mut from = 0;
    std::iter::from_fn(move || {
        let found = regex.find_at(text.get(from..).map(|_| text)?, from)?;
        let is_group_end = |at: &usize| {
            let digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
            *at == found.end() || (digit(at - 1) && !digit(*at))
        };
        let ends = (found.start() + 1..=found.end()).filter(is_group_end);
        let is_card = |end: &usize| {
            let shortened = || regex.find_at(&text[..*end], found.start());
            passes_luhn(&text[found.start()..*end])
                && (*end == found.end() || shortened().is_some_and(|again| again.range() == (found.start()..*end)))
        };
        let card = ends.clone().rev().take(LUHN_GROUPS_MAX).find(is_card);
        // Candidates may overlap: one in ten passes by chance, and could end in the middle of the real number.
        from = ends
            .min()
            .unwrap_or_else(|| text.ceil_char_boundary(found.end() + 1).max(from + 1));
        Some(found.start()..card.unwrap_or(found.start()))
    })
}

fn compile(source: &str) -> Result<Arc<Regex>, Error> {
    let cached = CACHE
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .get(source)
        .cloned();
    if let Some(regex) = cached {
        return Ok(regex);
    }
    let compiled = RegexBuilder::new(source).size_limit(COMPILED_BYTES_MAX).build();
    let regex = Arc::new(compiled.map_err(|_| Error::InvalidRule)?);
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(source.to_owned(), Arc::clone(&regex));
    Ok(regex)
}

/// The checksum of card numbers. Characters other than digits are ignored.
fn passes_luhn(text: &str) -> bool {
    let digits = text.chars().rev().filter_map(|c| c.to_digit(10));
    let mut sum: u32 = 0;
    for (digit, weight) in digits.zip([1_u32, 2].into_iter().cycle()) {
        let product = digit * weight;
        sum = (sum + product / 10 + product % 10) % 10;
    }
    sum == 0
}
