//! Decides whether a sentence states a change plainly enough to close another memory.
//!
//! The verb group and the subject must have a known shape, and nothing around them may limit or retract the change.
//! A sentence that fails is still stored; both memories then stay current.

use waggle_domain::base::kind::Modality;
use waggle_domain::base::statement::USE_OF;
use waggle_domain::base::time::Millis;

use super::Reading;
use super::choice::Choice;
use super::clause::Clause;
use super::compare::HOLDS;
use super::dates::day_of;
use super::list::{WordList, list};
use super::modality::has_phrase;
use super::roles::is_our_group;
use super::term::{Term, TermKind};
use super::words::{BE, DO, HAVE, MODALS, NEGATIONS};

/// Words allowed before the main verb, besides forms of be, have and do.
const BEFORE_VERB: WordList = WordList::new(
    "now already just finally officially recently actually currently eventually then therefore also all please \
     definitely completely fully successfully always \
     to decided chose chosen agreed opted stop stopped quit ended wound up no not longer more",
);
/// Words that make a change partial, conditional, reported or unreal.
const DOUBT: WordList = WordList::new(
    "almost nearly hardly barely partly partially mostly temporarily briefly sometimes often rarely soon some \
     only except but though although yet until once when whenever whether or suppose imagine pretend hypothetically \
     allegedly reportedly according says said claims claimed thinks thought rumor rumour accidentally mistake",
);
/// Words that take a change back, in whichever sentence they appear.
const RETRACTION: WordList = WordList::new("kidding joke joking untrue reverted undid undone rolled");

/// Removes the ends of sentences that do not affirm a change, and the claims that follow from those ends.
pub(super) fn drop_doubtful_ends(reading: &mut Reading) {
    // Slots ignore most operators, so they cannot tell which condition has ended.
    let doubtful = is_retracted(&reading.terms) || reading.terms.iter().any(|t| t.text == "=");
    for sentence in &mut reading.sentences {
        let denied = sentence.clause.as_ref().is_some_and(|c| c.negations > 0 && !c.ended);
        // A plan never closes a memory; its ends only open an update for review.
        let planned = sentence.modality == Modality::Planned && !denied;
        let slots = &mut sentence.slots;
        if slots.ends.is_empty() || planned || (sentence.affirmed && !doubtful) {
            continue;
        }
        slots.ends.clear();
        slots.claims.retain(|claim| {
            if claim.slot_text.starts_with(USE_OF) {
                !claim.negated
            } else {
                claim.value == HOLDS || !denied
            }
        });
    }
}

/// Whether the terms that follow a change take it back.
pub(crate) fn retracts_earlier_change(following: &[Term]) -> bool {
    const RETURNS: [&str; 5] = [
        "switched back",
        "moved back",
        "went back",
        "changed back",
        "migrated back",
    ];
    is_retracted(following) || RETURNS.iter().any(|phrase| has_phrase(following, phrase))
}

fn is_retracted(terms: &[Term]) -> bool {
    const PHRASES: [&str; 6] = [
        "and back",
        "then back",
        "not true",
        "that is false",
        "never happened",
        "scratch that",
    ];
    has(terms, RETRACTION) || PHRASES.iter().any(|phrase| has_phrase(terms, phrase))
}

/// Whether the sentence affirms its change without reservation.
pub(super) fn is_affirmed(terms: &[Term], clause: &Clause, choice: Option<&Choice>, observed_at: Millis) -> bool {
    let head = terms.get(..clause.group.0).unwrap_or_default();
    // The reason for a change does not limit it.
    let tail = terms.get(clause.group.1..).unwrap_or_default();
    let tail = tail
        .split(|t| t.is_one_of(list!("because since so")))
        .next()
        .unwrap_or_default();
    let opening = terms.get(clause.lead.1..clause.subject.0).unwrap_or_default();
    has_plain_verb(terms, clause)
        && (clause.lets || opening.iter().all(|t| t.is_one_of(BEFORE_VERB)))
        && !has(head, DOUBT)
        && !has(head, NEGATIONS)
        && has_plain_tail(tail)
        && !cancels_change(clause, tail)
        && choice.is_none_or(|_| is_own_choice(terms, clause) && !has_future_date(terms, observed_at))
}

fn has(terms: &[Term], words: WordList) -> bool {
    terms.iter().any(|t| t.is_one_of(words))
}

fn has_plain_verb(terms: &[Term], clause: &Clause) -> bool {
    let before = terms.get(clause.group.0..clause.verb_at).unwrap_or_default();
    let known = |t: &Term| [BE, HAVE, DO, BEFORE_VERB].into_iter().any(|words| t.is_one_of(words));
    let obligation = has_phrase(before, "have to") || has_phrase(before, "has to");
    let advice = list!("recommend suggest try consider avoid").has(clause.verb);
    // "No longer" is the only negation that states a change.
    clause.negations == usize::from(clause.ended) && before.iter().all(known) && !obligation && !advice
}

fn has_plain_tail(tail: &[Term]) -> bool {
    let denied = tail.iter().enumerate().any(|(at, term)| {
        // "60 minutes, not 15" names the old value.
        let correction = term.is_one_of(list!("not"))
            && tail
                .get(at + 1)
                .is_some_and(|next| !next.is_one_of(list!("really quite just for in")));
        term.is_one_of(NEGATIONS) && !correction
    });
    !denied && !has(tail, DOUBT) && !has(tail, MODALS) && !has(tail, list!("is was failed later eventually"))
}

/// "We stopped migrating from X to Y" and "we are no longer dropping X" keep X.
fn cancels_change(clause: &Clause, tail: &[Term]) -> bool {
    let stopped = matches!(clause.outer, Some("stop" | "quit"));
    let change = super::choice::is_change_verb(clause.verb)
        || has(tail, list!("instead rather not rid out"))
        || (has(tail, list!("from")) && has(tail, list!("to")));
    if clause.ended {
        stopped || change
    } else {
        stopped && change
    }
}

/// A choice ends "we use X", so it has to be the speaker's own and not, say, another team's.
fn is_own_choice(terms: &[Term], clause: &Clause) -> bool {
    let lead = terms.get(clause.lead.0..clause.lead.1).unwrap_or_default();
    let subject = terms.get(clause.subject.0..clause.subject.1).unwrap_or_default();
    let plain_lead = lead.iter().any(|t| t.kind == TermKind::Date)
        || lead
            .first()
            .is_none_or(|t| t.is_one_of(list!("for instead after since from these nowadays lately")));
    let own = is_our_group(subject)
        || subject
            .iter()
            .all(|t| t.is_one_of(list!("i we the my team company user")))
        || !has(subject, list!("i we us you team company user"));
    plain_lead && own
}

fn has_future_date(terms: &[Term], observed_at: Millis) -> bool {
    let today = day_of(observed_at);
    has(terms, list!("next"))
        || terms
            .iter()
            .filter_map(|t| t.days)
            .any(|(first, _)| Some(first) > today)
}
