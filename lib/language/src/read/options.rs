//! The options behind a verb: what is taken, what for, and what it is taken over.

use super::choice::{Choice, Chosen};
use super::clause::phrases;
use super::named::{noun, text_of};
use super::term::{Term, TermKind};
use super::words::Form;
use crate::read::list::{WordList, list};

/// Words behind an option or its purpose that belong to neither.
const LATER: WordList = WordList::new("now too also again later already today everywhere");

/// The options from term `at` on, with purposes and rejected ones.
pub(super) fn objects(terms: &[Term], at: usize, mut choice: Choice) -> Option<Choice> {
    let mut at = at;
    for _ in 0..8 {
        let (named, end) = noun(terms, at);
        let Some(named) = named else { break };
        let (purposes, next) = purposes(terms, end, terms.len());
        choice.chosen.push(Chosen {
            named,
            purposes,
            range: (at, next),
        });
        at = next;
        at = rejections(terms, at, &mut choice);
        let mut joined = false;
        while terms
            .get(at)
            .is_some_and(|t| t.kind == TermKind::Comma || t.is_one_of(list!("and")))
        {
            joined = true;
            at += 1;
        }
        // "On Blender for modelling and on Krita for textures."
        at += usize::from(joined && terms.get(at).is_some_and(|t| t.is_one_of(list!("on with to"))));
        // "and we ..." starts a clause of its own.
        let verb_follows = terms.get(at).is_some_and(|t| {
            t.is_one_of(super::words::PRONOUNS)
                || t.is_one_of(list!("not never because since so but then"))
                || matches!(t.verb, Some((_, Form::Past))) && !t.capital
        });
        if !joined || verb_follows {
            break;
        }
    }
    if choice.chosen.is_empty() {
        return None;
    }
    let without = choice.chosen.iter().filter(|c| c.purposes.is_empty()).count();
    choice.listed = choice.chosen.len() > 1 && without > 0;
    Some(choice)
}

/// "over y", "instead of y", "rather than y", ", not y".
pub(super) fn rejections(terms: &[Term], at: usize, choice: &mut Choice) -> usize {
    let comma = usize::from(terms.get(at).is_some_and(|t| t.kind == TermKind::Comma));
    let here = at + comma;
    let is = |i: usize, list: WordList| terms.get(here + i).is_some_and(|t| t.is_one_of(list));
    let (skip, ends) = if is(0, list!("over")) {
        (1, false)
    } else if (is(0, list!("instead")) && is(1, list!("of"))) || (is(0, list!("rather")) && is(1, list!("than"))) {
        (2, true)
    } else if is(0, list!("not")) {
        (1, true)
    } else if is(0, list!("than")) {
        (1, false)
    } else {
        return at;
    };
    let (named, end) = noun(terms, here + skip);
    if let Some(named) = named {
        choice.rejected.push(named);
        choice.rejected_ends |= ends;
        // "X instead of Y for the newsletter": for both.
        let (found, end) = purposes(terms, end, terms.len());
        if let Some(chosen) = choice.chosen.last_mut().filter(|c| c.purposes.is_empty()) {
            chosen.purposes = found;
        }
        return end;
    }
    at
}

/// The phrases that say what an option is for, from `from` on without a gap, and where they end.
pub(super) fn purposes(terms: &[Term], from: usize, to: usize) -> (Vec<(String, String)>, usize) {
    let slice = terms.get(..to).unwrap_or_default();
    let (mut found, mut at) = (Vec::new(), from);
    while slice.get(at).is_some_and(|t| t.is_one_of(LATER)) && found.len() < 4 {
        at += 1;
    }
    for (start, end) in phrases(slice, at) {
        if start != at || found.len() >= 4 {
            break;
        }
        let Some(preposition) = slice.get(start) else { break };
        if preposition.is_one_of(list!("over instead rather because since than")) {
            break;
        }
        let inner = slice.get(start + 1..end).unwrap_or_default();
        let closing = inner.iter().rev().take_while(|t| t.is_one_of(LATER)).count();
        let inner = inner.get(..inner.len() - closing).unwrap_or_default();
        at = end;
        // When is no purpose.
        let timed = inner.iter().any(|t| t.kind == TermKind::Date);
        let text = text_of(inner);
        let as_well = preposition.is_one_of(list!("as")) && text == "well";
        if !timed && !as_well && !text.is_empty() {
            found.push((preposition.lower.clone(), text));
        }
    }
    (found, at)
}
