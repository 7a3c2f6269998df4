//! Decides whether a text may be normalized for duplicate detection.
//!
//! The canonical form drops punctuation, case and filler words, which is only safe for prose. Any text that is not
//! recognized as prose (operators, brackets, paths, identifiers, indentation) is compared literally.

use unicode_normalization::UnicodeNormalization;
use waggle_domain::base::statement::{Fingerprint, Statement};

use super::list::{WordList, list};
use super::words::{INTENSIFIERS, MONTHS};

/// Punctuation that may follow a word of prose.
const PUNCTUATION: [char; 9] = [',', '.', '!', '?', ':', ';', '。', '！', '？'];
/// Capitalized units that the canonical form reads correctly. `Mb`, `MW` and `5M` are not among them.
const UNITS: WordList = WordList::new("K KB MB GB TB KiB MiB GiB TiB AM PM USD EUR GBP JPY CHF");

/// Binds the fingerprints of a statement to its literal text, unless it is prose.
///
/// Canonical fingerprints of prose change too: they must not match a memory whose operators older rules dropped.
pub(super) fn protect(statement: &mut Statement, content: &str) {
    let bind = |form: Fingerprint, text: &str| Fingerprint::of("literal", &format!("{:016x}{text}", form.0));
    let literal = literal_form(content).unwrap_or_default();
    if !literal.is_empty() {
        statement.exact = bind(statement.exact, &literal);
    }
    statement.canonical = statement.canonical.map(|form| bind(form, &literal));
    statement.acronym = statement.acronym.map(|form| bind(form, &literal));
    for form in &mut statement.general {
        *form = bind(*form, "");
    }
}

/// The text that a duplicate has to match, or `None` for prose.
///
/// Only repeated spaces, the capital of the first word and a final period are ignored.
fn literal_form(content: &str) -> Option<String> {
    let text: String = content.trim().nfc().collect();
    let words: Vec<&str> = text.split_whitespace().collect();
    let indented = text.lines().any(|line| line.starts_with([' ', '\t']));
    if !indented && is_prose(&words) {
        return None;
    }
    let spaced = if text.contains('\n') {
        text.clone()
    } else {
        words.join(" ")
    };
    let form = spaced
        .strip_suffix(['.', '。'])
        .filter(|rest| !rest.ends_with(['.', ' ', '/']))
        .unwrap_or(&spaced);
    Some(match form.split_once(' ') {
        Some((first, rest)) if first.len() > 1 && first.chars().skip(1).all(char::is_lowercase) => {
            format!("{} {rest}", first.to_lowercase())
        }
        _ => form.to_owned(),
    })
}

fn is_prose(words: &[&str]) -> bool {
    words.iter().all(|word| is_plain_word(bare(word)))
        && words.iter().zip(words.iter().skip(1)).all(|(a, b)| is_plain_pair(a, b))
        && !loses_meaning(words)
}

fn bare(word: &str) -> &str {
    word.strip_suffix(PUNCTUATION).unwrap_or(word)
}

fn is_plain_word(word: &str) -> bool {
    let word = word.strip_prefix(['$', '€', '£', '¥']).unwrap_or(word);
    let word = word.strip_suffix(['%', '€']).unwrap_or(word);
    let plain = word.starts_with(char::is_alphanumeric)
        && word.ends_with(char::is_alphanumeric)
        && word.chars().all(|c| c.is_alphanumeric() || "-'’.,:".contains(c));
    if starts_with_digit(word) {
        let padded = word.strip_prefix('0').is_some_and(starts_with_digit) && !word.contains(':');
        return plain && !padded && is_plain_unit(word.trim_start_matches(|c: char| !c.is_alphabetic()));
    }
    let camel_case = word.chars().take(2).all(char::is_lowercase) && word.contains(char::is_uppercase);
    plain && !camel_case
}

fn starts_with_digit(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_digit())
}

fn is_plain_unit(unit: &str) -> bool {
    let lower = unit.to_lowercase();
    let month = unit.len() >= 3 && MONTHS.iter().any(|month| month.starts_with(&lower));
    unit == lower || unit.len() > 4 || month || UNITS.has(unit)
}

fn is_plain_pair(first: &str, second: &str) -> bool {
    if starts_with_digit(first) && first == bare(first) {
        return is_plain_unit(bare(second));
    }
    let (first, second) = (first.to_lowercase(), bare(second).to_lowercase());
    match first.as_str() {
        "a" => !list!("few little and or to is").has(&second),
        "expire" | "expires" => second != "within",
        "not" | "never" | "cannot" => !INTENSIFIERS.has(&second),
        word if word.ends_with("n't") || word.ends_with("n’t") => !INTENSIFIERS.has(&second),
        // The canonical form does not record which of several sentences is the question.
        word => !word.ends_with(['?', '？']),
    }
}

/// Prose from which the canonical form would drop something significant.
fn loses_meaning(words: &[&str]) -> bool {
    let lower: Vec<String> = words.iter().map(|word| word.to_lowercase()).collect();
    let has = |list: WordList| lower.iter().any(|word| list.has(bare(word)));
    let verdict = lower
        .first()
        .is_some_and(|word| list!("no: no, no. good: right:").has(word));
    let grouping = has(list!("and")) && has(list!("or"));
    // Recurring dates are stored without their year.
    let year = has(list!("birthday birthdays anniversary born yearly annually"))
        && words.iter().any(|word| starts_with_digit(word) && word.len() >= 4);
    verdict || grouping || year || has(list!("being angularjs"))
}
