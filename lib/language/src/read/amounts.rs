//! Values as keys and in words: amounts with what they count, dates, places, and old values without their unit.

use waggle_domain::base::time::Millis;

use super::choice;
use super::dates::day_of;
use super::list::list;
use super::term::{Term, TermKind, terms as read_terms};
use super::token::tokens;
use super::words::PREPOSITIONS;

/// A quantity with the noun it counts and its rate: "100 requests per minute".
pub(super) fn amount(tail: &[Term], quantity: &Term) -> (String, String) {
    let at = tail.iter().position(|t| t.start == quantity.start).unwrap_or(0);
    let mut end = at + 1;
    let mut rate = false;
    while let Some(term) = tail.get(end) {
        let per = term.is_one_of(list!("per")) || term.text == "/";
        let stops = (!per && (term.is_mark() || term.is_one_of(PREPOSITIONS)))
            || term.is_one_of(list!("and or but so because"))
            || term.kind == TermKind::Date;
        if stops {
            break;
        }
        rate |= per;
        end += 1;
    }
    let taken = tail.get(at..end).unwrap_or_default();
    let keys: Vec<&str> = taken
        .iter()
        .filter(|t| !t.is_one_of(list!("a an the each every")) || !rate)
        .map(|t| t.text.as_str())
        .collect();
    let shown: Vec<&str> = taken.iter().map(|t| t.shown.as_str()).collect();
    (keys.join(" "), shown.join(" "))
}

/// A value after "to" or "from": attribute, key, words.
pub(super) fn plain_value(terms: &[Term]) -> Option<(&'static str, String, String)> {
    let at = terms.iter().position(|t| !t.is_one_of(list!("a an the")))?;
    let first = terms.get(at)?;
    match first.kind {
        TermKind::Date => {
            let dates: Vec<&Term> = terms.iter().filter(|t| t.kind == TermKind::Date).collect();
            let keys: Vec<&str> = dates.iter().map(|t| t.text.as_str()).collect();
            let shown: Vec<&str> = dates.iter().map(|t| t.shown.as_str()).collect();
            Some(("when", keys.join(" "), shown.join(" ")))
        }
        TermKind::Quantity => {
            let (value, shown) = amount(terms, first);
            Some(("is", value, shown))
        }
        TermKind::Name => {
            let (named, _) = choice::noun(terms, at);
            named.map(|n| ("where", n.key, n.shown))
        }
        TermKind::Technology | TermKind::Code => {
            let (named, _) = choice::noun(terms, at);
            named.map(|n| ("is", n.value().to_owned(), n.shown))
        }
        _ => None,
    }
}

/// The old value after "not", with the unit of the new one if it names none.
pub(super) fn old_value(old: &[Term], new_shown: &str) -> Option<(String, String)> {
    let at = old.iter().position(|t| t.is_value())?;
    let (_, key, shown) = plain_value(old.get(at..)?)?;
    if key.starts_with("n:")
        && !shown.contains(' ')
        && let Some(found) = unit_from(&shown, new_shown)
    {
        return Some(found);
    }
    Some((key, shown))
}

pub(super) fn unit_from(number: &str, new_shown: &str) -> Option<(String, String)> {
    let (_, unit) = new_shown.split_once(' ')?;
    let text = format!("{number} {unit}");
    let terms = read_terms(&text, &tokens(&text), day_of(Millis(0)));
    let keys: Vec<&str> = terms.iter().map(|t| t.text.as_str()).collect();
    (terms.first()?.kind == TermKind::Quantity).then(|| (keys.join(" "), text.clone()))
}
