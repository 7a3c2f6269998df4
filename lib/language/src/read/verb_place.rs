//! Where the verb group of a sentence starts, told by lists and word order.

use super::term::{Term, TermKind};
use super::words::{ADVERBS, BE, DETERMINERS, DO, Form, HAVE, MODALS, PREPOSITIONS, PRONOUNS, is_content};
use crate::read::list::{WordList, list};

/// Imperatives that take a clause: "Make builds fail" tells somebody, "Invite links expire" does not.
const CAUSES: WordList = WordList::new(
    "make let help ensure check verify see watch have keep confirm use add remove fix run tell prove assume say note remember",
);

/// End in "ly" and are nouns or adjectives.
const NO_ADVERBS: WordList = WordList::new(
    "daily weekly monthly yearly hourly nightly quarterly early only family assembly anomaly ally reply supply apply rely \
     fly july italy friendly likely unlikely lovely ugly timely costly deadly",
);

pub(super) fn leading_phrase(terms: &[Term]) -> (usize, usize) {
    let Some(first) = terms.first() else { return (0, 0) };
    // "From now on always squash commits" needs no comma.
    let stress = terms.iter().take(4).position(|t| t.is_one_of(list!("always never")));
    if let Some(at) = stress.filter(|at| *at > 0) {
        let opening: Vec<&str> = terms.iter().take(at).map(|t| t.lower.as_str()).collect();
        if crate::dialogue::PROMISES.contains(&opening.join(" ").as_str()) {
            return (0, at);
        }
    }
    let timed = first.kind == TermKind::Date
        || first.is_one_of(list!("nowadays lately starting"))
        || (first.is_one_of(list!("these")) && terms.get(1).is_some_and(|t| t.is_one_of(list!("days"))));
    let opens = timed
        || first.is_one_of(list!(
            "for in on at as with from since after before during until by instead"
        ));
    if !opens {
        return (0, 0);
    }
    let comma = terms.iter().take(12).position(|t| t.kind == TermKind::Comma);
    // Without a comma: "For caching we use Redis", "After weeks of trials we picked Zotero, not Mendeley".
    let before = comma.unwrap_or(terms.len()).min(10);
    let person =
        (if timed { 1 } else { 2 }..before).find(|i| terms.get(*i).is_some_and(|t| t.is_one_of(list!("we i"))));
    if person.is_some() || comma.is_some() {
        return (0, person.or(comma.map(|at| at + 1)).unwrap_or(0));
    }
    // "As of March 1 the price is $30"
    let dated = (1..terms.len().min(4)).find(|i| !timed && terms.get(*i).is_some_and(|t| t.kind == TermKind::Date));
    dated.map_or((0, 0), |at| (0, at + 1))
}

/// Stands between subject and verb, or between the verbs of a group.
pub(super) fn is_adverb(term: &Term) -> bool {
    let by_ending = || {
        term.kind == TermKind::Word
            && term.lower.len() > 4
            && term.lower.ends_with("ly")
            && term.verb.is_none()
            && !term.is_one_of(NO_ADVERBS)
    };
    term.is_one_of(ADVERBS) || by_ending()
}

/// A plain word that could be a verb, if its place says so.
pub(super) fn may_be_verb(term: &Term) -> bool {
    term.kind == TermKind::Word
        && !term.capital
        && term.lower.chars().all(|c| c.is_ascii_alphabetic() || c == '-')
        && is_content(&term.lower)
        && !term.is_one_of(list!(
            "happy glad nice great good fun available best better sure ready mind able"
        ))
}

fn is_auxiliary(term: &Term) -> bool {
    term.kind == TermKind::Word
        && (term.is_one_of(BE)
            || term.is_one_of(HAVE)
            || term.is_one_of(DO)
            || term.is_one_of(MODALS)
            || term.is_one_of(list!("ought")))
}

pub(super) fn starts_group(terms: &[Term], base: usize, head: usize, at: usize, lets: bool) -> bool {
    let Some(term) = terms.get(at) else { return false };
    if is_auxiliary(term) {
        // "Do not deploy" and "Have a look" are imperatives, "Are you" is a question.
        let look = term.is_one_of(list!("have"))
            && terms.get(at + 1).is_some_and(|t| t.is_one_of(list!("a another")))
            && terms
                .get(at + 2)
                .is_some_and(|t| t.is_one_of(list!("look go closer quick")));
        return at > head || look || term.is_one_of(list!("do be"));
    }
    let Some((_, form)) = term.verb else {
        // "Never yolo-merge to main."
        return at == head && is_forbidding(terms, at) && may_be_verb(term);
    };
    let next = terms.get(at + 1);
    let next_finite = next.is_some_and(is_auxiliary);
    if at == head {
        return form == Form::Base && (lets || !(next_finite || is_compound(terms, at)));
    }
    let Some(previous) = at.checked_sub(1).and_then(|i| terms.get(i)) else {
        return false;
    };
    // "Our host only supports MySQL", but not "the only supports".
    let only = previous.is_one_of(list!("only"))
        && at
            .checked_sub(2)
            .and_then(|i| terms.get(i))
            .is_some_and(|t| !t.is_one_of(DETERMINERS));
    if previous.is_one_of(DETERMINERS) || (previous.is_one_of(PREPOSITIONS) && !only) || previous.lower == "'s" {
        return false;
    }
    match form {
        Form::Ing | Form::Participle => false,
        Form::Past => true,
        // "Magic links expire after": a plural noun before its verb.
        Form::S => {
            // "Wise for international transfers": the end of a phrase, not a verb.
            let ends_phrase = next.is_none_or(Term::is_mark)
                && terms
                    .get(at.saturating_sub(2).max(base)..at)
                    .is_some_and(|before| before.iter().any(|t| t.is_one_of(PREPOSITIONS)));
            let noun = next_finite || ends_phrase || is_plural_before_verb(terms, at);
            !noun && !previous.is_one_of(list!("i we you they"))
        }
        Form::Base => {
            let subject = terms.get(base..at).unwrap_or_default();
            let last = subject
                .iter()
                .rev()
                .find(|t| !is_adverb(t) && !t.is_one_of(list!("no not longer")));
            let plural = last.is_some_and(|t| {
                t.is_one_of(list!("i we you they people data"))
                    || (matches!(t.kind, TermKind::Word | TermKind::Name)
                        && t.lower.len() > 2
                        && t.lower.ends_with('s')
                        && !t.lower.ends_with("ss"))
            });
            !next_finite && (plural || subject.iter().any(|t| t.is_one_of(list!("and"))))
        }
    }
}

/// "Never" or "always" stands before `at`.
pub(super) fn is_forbidding(terms: &[Term], at: usize) -> bool {
    at.checked_sub(1)
        .and_then(|i| terms.get(i))
        .is_some_and(|t| t.is_one_of(list!("never always")))
}

/// `at` is a plural noun that could be a verb, and its own verb follows: "links expire after".
fn is_plural_before_verb(terms: &[Term], at: usize) -> bool {
    let plural = terms
        .get(at)
        .is_some_and(|t| t.kind == TermKind::Word && t.lower.ends_with('s') && !t.lower.ends_with("ss"));
    let verb = terms
        .get(at + 1)
        .is_some_and(|t| t.kind == TermKind::Word && matches!(t.verb, Some((_, Form::Base))));
    let ends = terms.get(at + 2).is_none_or(|t| {
        t.is_mark()
            || t.is_one_of(PREPOSITIONS)
            || t.is_one_of(DETERMINERS)
            || matches!(t.kind, TermKind::Date | TermKind::Quantity)
            || matches!(t.verb, Some((_, Form::Ing)))
    });
    plural && verb && ends
}

/// "Deploy time is 5 minutes", "Invite links expire in 7 days": the first word is no imperative, a verb follows its noun
/// phrase.
fn is_compound(terms: &[Term], at: usize) -> bool {
    if is_plural_before_verb(terms, at + 1) && !terms.get(at).is_some_and(|t| t.is_one_of(CAUSES)) {
        return true;
    }
    for term in terms.iter().skip(at + 1).take(4) {
        if is_auxiliary(term) {
            return true;
        }
        let opens =
            term.is_mark() || term.is_one_of(DETERMINERS) || term.is_one_of(PREPOSITIONS) || term.is_one_of(PRONOUNS);
        if opens || term.is_one_of(list!("and or but that whether if sure")) {
            return false;
        }
    }
    false
}
