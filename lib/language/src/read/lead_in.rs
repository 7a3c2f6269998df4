//! Words before a statement that say nothing: "Reminder:", "Just so you know,".

use super::term::{Term, TermKind};
use crate::read::list::{WordList, list};

/// How many terms at the start are a lead-in that says nothing ("Reminder:", "Remember that", "Actually,").
pub(crate) fn lead_in(terms: &[Term]) -> usize {
    const FREE: &[&str] = &[
        "please remember that",
        "remember that",
        "do not forget that",
        "please do not forget that",
        "never forget that",
        "please note that",
        "note that",
        "keep in mind that",
        "just so you know",
        "for the record",
        "to be clear",
        "by the way",
        "as a reminder",
        "just a reminder",
        "as discussed",
        "in fact",
        "just to confirm",
        "to clarify",
        "actually",
        "understood",
        "ok",
        "okay",
        "btw",
        "fyi",
        "so",
        "yes",
        "yeah",
        "yep",
        "and",
        "but",
        "well",
        "basically",
        "please be aware that",
        "be aware that",
        "quick note",
        "it turn out that",
        "turn out",
        "i want you to remember that",
        "i would like you to remember that",
        "remember",
        "great news",
        "alright",
        "first of all",
        "as of now",
        "of course",
    ];
    const WITH_MARK: &[&str] = &[
        "reminder",
        "note",
        "important",
        "update",
        "correction",
        "decision",
        "no",
        "nope",
        "nah",
        "my bad",
        "no thanks",
        "no thank you",
        "great",
        "sure",
        "right",
        "thank",
        "thanks",
        "hey",
        "hi",
        "hello",
        "heads up",
        "memo",
        "fact",
        "info",
        "perfect",
        "good",
        "cool",
        "nice",
        "remember",
        "context",
        "background",
        "summary",
        "then",
        "however",
        "therefore",
        "anyway",
        "again",
        "sorry",
        "hm",
        "hmm",
        "requirement",
        "constraint",
        "preference",
        "rule",
        "also",
    ];
    // Their first words: most sentences start with none of them.
    const FIRST: WordList = WordList::new(
        "actually again alright also and anyway as background basically be btw but by constraint context cool correction decision do fact first for fyi good great heads hello hey hi hm hmm however i important in info it just keep memo my nah never nice no nope note of ok okay perfect please preference quick remember reminder requirement right rule so sorry summary sure thank thanks then therefore to turn understood update well yeah yep yes",
    );
    let mut skipped = 0;
    for _ in 0..4 {
        let rest = terms.get(skipped..).unwrap_or_default();
        let matched = |phrase: &&str| {
            let mut words = 0;
            let fits = phrase.split(' ').enumerate().all(|(i, w)| {
                words = i + 1;
                rest.get(i).is_some_and(|t| t.lower == w || t.text == w)
            });
            (fits, words)
        };
        let marked = |words: usize| {
            rest.get(words)
                .is_some_and(|t| matches!(t.kind, TermKind::Comma | TermKind::Break | TermKind::Stop))
        };
        if !rest.first().is_some_and(|t| FIRST.has(&t.lower)) {
            break;
        }
        let free = FREE.iter().map(matched).filter(|(fits, _)| *fits).map(|(_, n)| n).max();
        let with_mark = WITH_MARK
            .iter()
            .map(matched)
            .filter(|(fits, n)| *fits && marked(*n))
            .map(|(_, n)| n)
            .max();
        let words = match (free, with_mark) {
            // "Remember to call" is a task, "Remember the Milk" a name; "So far" is none either.
            (Some(1), None)
                if rest.first().is_some_and(|t| t.is_one_of(list!("remember so well yes")))
                    && !marked(1)
                    && !subject_follows(rest) =>
            {
                0
            }
            (a, b) => a.max(b).unwrap_or(0),
        };
        if words == 0 || words >= rest.len() {
            break;
        }
        skipped += words + usize::from(marked(words));
    }
    if terms.get(skipped..).is_none_or(<[Term]>::is_empty) {
        0
    } else {
        skipped
    }
}

fn subject_follows(rest: &[Term]) -> bool {
    rest.get(1).is_some_and(|t| t.is_one_of(list!("i we our my the")))
}
