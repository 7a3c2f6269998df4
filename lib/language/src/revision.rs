//! Whether the wording of a later statement shows that an earlier one on its subject no longer holds.

use std::collections::BTreeSet;

use crate::dialogue::has_phrase;
use crate::text::cues::{REPLACEMENT, informative_terms, is_change};
use crate::text::{speaker_of, word_terms};
use crate::values::without_values;

const IRREGULAR_PAST: &str = "ate became began bought broke brought came caught did drank drove fell flew found gave got had \
                              heard held left lost made met paid ran read rode sang sat saw sold spent spoke swam took \
                              taught told was went were won wrote";

/// The later statement is worded as a change of the same thing, or says the same with another value.
pub fn shows_change(later: &str, earlier: &str) -> bool {
    if is_past_event(earlier) {
        return false;
    }
    let (old, new) = (subject(earlier), subject(later));
    if is_one_of_several(earlier) {
        let replaces = has_phrase(later, ["instead of", "no longer", "anymore"]) && !old.is_disjoint(&new);
        return (replaces || is_change(later))
            && old.difference(&new).count() <= usize::from(replaces && old.len() > 2);
    }
    if has_phrase(
        later,
        "also,too,as well,another,a second,a third,in addition,additionally".split(','),
    ) {
        return has_phrase(later, ["switched", "moved", "replaced"]) && !old.is_disjoint(&new);
    }
    if !word_terms(later).is_disjoint(&REPLACEMENT) || has_phrase(later, ["no longer", "no more"]) {
        return true;
    }
    let has_other_value = !(&word_terms(earlier) - &word_terms(&without_values(earlier))).is_subset(&word_terms(later));
    !old.is_disjoint(&new) && (is_change(later) || (has_other_value && old.is_subset(&new)))
}

/// Whether a statement names one of several things that a person can have at once. Only naming it again can end it.
pub fn is_one_of_several(text: &str) -> bool {
    let states = "allergic,allergy,intolerant,have a,have an,has a,has an,own a,own an,i like,i love,i enjoy,i hate,i speak,i play,t eat";
    has_phrase(text, states.split(',')) && !text.contains(|c: char| c.is_ascii_digit())
}

fn subject(text: &str) -> BTreeSet<String> {
    &informative_terms(&without_values(text)) - &word_terms(speaker_of(text).unwrap_or_default())
}

/// Whether a statement tells what happened. A decision or a change is told in the past too, but sets what holds.
pub fn is_past_event(text: &str) -> bool {
    let lower = text.to_lowercase();
    let words = lower.split(|c: char| !c.is_alphanumeric());
    let words: Vec<&str> = words
        .filter(|word| !matches!(*word, "" | "just" | "also" | "finally" | "recently" | "once"))
        .collect();
    let is_past = |verb: &str| {
        (verb.ends_with("ed") && !verb.ends_with("eed")) || IRREGULAR_PAST.split(' ').any(|known| known == verb)
    };
    let tells = words
        .windows(2)
        .any(|pair| matches!(pair, ["i" | "we" | "he" | "she" | "they", verb] if is_past(verb)))
        || has_phrase(
            text,
            "yesterday,ago,was,were,last night,last week,last weekend,last month,last year".split(','),
        );
    let sets =
        "decided,agreed,chose,picked,settled,selected,adopted,went with,set,scheduled,booked,planned,configured,use";
    let is_report = words.iter().take(4).skip(1).any(|word| is_past(word))
        && !has_phrase(text, "is,are,am,s,m,re,has,have,be".split(','))
        && !is_change(text);
    (tells || is_report) && !has_phrase(text, sets.split(',')) && word_terms(text).is_disjoint(&REPLACEMENT)
}

/// Whether a query asks when or how often something happened. Every occasion answers it, however old.
pub fn asks_about_events(query: &str) -> bool {
    let about_time = has_phrase(
        query,
        "when,how often,how many times,how long ago,what date,what day,which day".split(','),
    );
    about_time && has_phrase(query, "did,was,were,have i,have we,times has".split(','))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_outdates() {
        for (earlier, later, outdates) in [
            ("I'm allergic to bee stings.", "I'm allergic to kiwi.", false),
            ("I'm allergic to kiwi.", "I'm now allergic to ear drops.", false),
            ("I'm allergic to kiwi.", "I'm no longer allergic to kiwi.", true),
            ("I have a parrot.", "I now have a tortoise.", false),
            ("I play the oboe.", "I now play the cello too.", false),
            (
                "My trip to Bergen is on 3 May.",
                "My trip to Ghent is on 9 June.",
                false,
            ),
            ("I swam 2 km on Monday.", "I swam 3 km on Friday.", false),
            ("The ferry carried 90 cars.", "The ferry carried 95 cars.", false),
            ("We visited Ghent last year.", "We moved to Ghent.", false),
            ("The mooring fee is 40 euros.", "The mooring fee is 55 euros.", true),
            ("I live in Bergen.", "I live in Ghent now.", true),
            ("We chose oak for the deck.", "We switched to larch.", true),
        ] {
            assert_eq!(shows_change(later, earlier), outdates, "{later}");
        }
    }
}
